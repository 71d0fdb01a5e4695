//! Implements `sonobuoy results`: prints the content of a results archive in Sonobuoy's formats, which scripts parse.

use std::fmt::Write as _;
use std::io::{self, Write};

use multibeam_run_format::export::sonobuoy::{CLUSTER_HEALTH_PATH, SonobuoyItem, to_yaml};
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_text::{sanitize_line, sanitize_lines};

use super::archive::{ArchiveSummaries, visit_archive_file};
use super::child_process::print_escaped;
use crate::request::{ResultsMode, ResultsQuery};

/// The name of the pseudo-plugin under which the cluster's health is shown.
const HEALTH_PLUGIN: &str = "sonobuoy";

pub(super) fn show(query: &ResultsQuery, out: &mut dyn Write) -> Result<bool, Error> {
    let summaries = ArchiveSummaries::read(&query.archive)?;
    let plugins = match &query.plugin {
        Some(plugin) => vec![plugin.clone()],
        None => [summaries.plugins()?, vec![HEALTH_PLUGIN.to_owned()]].concat(),
    };
    // An error in one plugin must not hide the other plugins.
    let mut result = Ok(true);
    for (index, plugin) in plugins.iter().enumerate() {
        if index > 0 {
            print_escaped(out, "\n")?;
        }
        result = show_plugin(&summaries, plugin, query, out).and(result);
    }
    result
}

fn show_plugin(
    summaries: &ArchiveSummaries,
    plugin: &str,
    query: &ResultsQuery,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let tree = || {
        let root = summaries.results(plugin)?;
        let name = query.node.as_deref();
        let Some(name) = name else { return Ok(root) };
        find(&root, name)
            .cloned()
            .ok_or_else(|| Error::input(format!("{plugin} has no item {name:?}")))
    };
    let yaml = || {
        if plugin == HEALTH_PLUGIN {
            return Ok(to_yaml(&summaries.health()?).or_fail(ErrorKind::Input)? + "\n");
        }
        // Multibeam 0.8 wrote this file as JSON, in which a search for `status: failed` finds nothing.
        match summaries.results_file(plugin)? {
            [b'{', ..] => to_yaml(&summaries.results(plugin)?).or_fail(ErrorKind::Input),
            file => Ok(String::from_utf8_lossy(file).into_owned()),
        }
    };
    let text = match (query.mode, plugin) {
        (ResultsMode::Readable, _) => yaml()?.replace("\\n", "\n").replace("\\t", "\t"),
        (ResultsMode::Dump, _) => yaml()?,
        (ResultsMode::Report, HEALTH_PLUGIN) => sanitize_lines(&summaries.health()?.report()),
        (ResultsMode::Report, _) => counts_report(&tree()?),
        (ResultsMode::Detailed, HEALTH_PLUGIN) => {
            String::from_utf8_lossy(summaries.file(CLUSTER_HEALTH_PATH)?).into_owned()
        }
        (ResultsMode::Detailed, _) => return print_details(&tree()?, &[], plugin, query, out),
    };
    print_escaped(out, &text)
}

fn find<'a>(item: &'a SonobuoyItem, name: &str) -> Option<&'a SonobuoyItem> {
    (item.name == name)
        .then_some(item)
        .or_else(|| item.items.iter().find_map(|child| find(child, name)))
}

fn counts_report(item: &SonobuoyItem) -> String {
    let mut counts = item.counts();
    let total: usize = counts.values().sum();
    let mut take_count = |status| counts.remove(status).unwrap_or(0);
    let passed = take_count("passed");
    let failed = take_count("failed") + take_count("timeout");
    let skipped = take_count("skipped");
    let name = sanitize_line(&item.name);
    let status = sanitize_line(&item.status);
    let mut text = format!(
        "Plugin: {name}\nStatus: {status}\nTotal: {total}\nPassed: {passed}\nFailed: {failed}\nSkipped: {skipped}\n"
    );
    text.extend(
        counts.iter().map(|(status, count)| format!("{}: {count}\n", sanitize_line(status))),
    );
    if failed > 0 {
        text += "\nFailed tests:\n";
    }
    for test in item.leaves().into_iter().filter(|test| test.has_failed()) {
        let _ = writeln!(
            text,
            "{}",
            sanitize_line(test.name.strip_prefix("[It]").unwrap_or(&test.name))
        );
    }
    text
}

/// Prints each test as JSON, and the content of each item that refers to a file. `parents` has the names of the item's
/// ancestors.
fn print_details(
    item: &SonobuoyItem,
    parents: &[&str],
    plugin: &str,
    query: &ResultsQuery,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let path = [parents, &[&item.name]].concat();
    if !item.items.is_empty() {
        item.items
            .iter()
            .try_for_each(|child| print_details(child, &path, plugin, query, out).map(drop))?;
        return Ok(true);
    }
    let Some(file) = item.meta.get("file").filter(|file| !file.is_empty()) else {
        let mut test = item.clone();
        test.meta.insert("path".to_owned(), parents.join("|"));
        let line = serde_json::to_string(&test).map_err(|error| Error::input(error.to_string()))?;
        return print_escaped(out, &(escape_as_go(&line) + "\n"));
    };
    if !query.skip_prefix {
        print_escaped(out, &format!("{} ", sanitize_line(&path.join("|"))))?;
    }
    let name = format!("plugins/{plugin}/{}", file.replace('\\', "/"));
    let mut copy = |content: &mut dyn io::Read| match io::copy(content, out) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
        _ => Ok(()),
    };
    if !visit_archive_file(&query.archive, &name, &mut copy)? {
        return Err(Error::input(format!("the archive has no {name}")));
    }
    print_escaped(out, "")
}

/// Escapes what Go's JSON encoder escapes, because scripts match its lines as text.
fn escape_as_go(json: &str) -> String {
    ['<', '>', '&', '\u{2028}', '\u{2029}'].into_iter().fold(json.to_owned(), |json, special| {
        json.replace(special, &format!("\\u{:04x}", u32::from(special)))
    })
}
