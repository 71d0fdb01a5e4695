//! Implements `sonobuoy results`: prints the content of a results archive in Sonobuoy's formats, which scripts parse.

use std::fmt::Write as _;
use std::io::{self, Write};

use multibeam_run_format::export::sonobuoy::{CLUSTER_HEALTH_PATH, SonobuoyItem};
use multibeam_support::error::Error;
use multibeam_text::{sanitize_line, sanitize_lines};
use serde_json::Value;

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
    let file = if plugin == HEALTH_PLUGIN {
        summaries.file(CLUSTER_HEALTH_PATH)?
    } else {
        summaries.results_file(plugin)?
    };
    let file = String::from_utf8_lossy(file);
    let tree = || {
        let (root, name) = (summaries.results(plugin)?, query.node.as_deref());
        let Some(name) = name else { return Ok(root) };
        find(&root, name)
            .cloned()
            .ok_or_else(|| Error::input(format!("{plugin} has no item {name:?}")))
    };
    match (query.mode, plugin) {
        (ResultsMode::Readable, _) => {
            print_escaped(out, &file.replace("\\n", "\n").replace("\\t", "\t"))
        }
        (ResultsMode::Dump, _) | (ResultsMode::Detailed, HEALTH_PLUGIN) => {
            print_escaped(out, &file)
        }
        (ResultsMode::Report, HEALTH_PLUGIN) => print_escaped(
            out,
            &sanitize_lines(&health_report(&summaries.json(CLUSTER_HEALTH_PATH)?)),
        ),
        (ResultsMode::Report, _) => print_escaped(out, &counts_report(&tree()?)),
        (ResultsMode::Detailed, _) => print_details(&tree()?, &[], plugin, query, out),
    }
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
    let (passed, failed, skipped) =
        (take_count("passed"), take_count("failed") + take_count("timeout"), take_count("skipped"));
    let (name, status) = (sanitize_line(&item.name), sanitize_line(&item.status));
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
        return print_escaped(out, &(line + "\n"));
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

/// Renders the health of nodes and pods as Sonobuoy does. Sonobuoy's JSON uses the keys `healthy_nodes` and
/// `total_nodes` for pods too.
fn health_report(cluster: &Value) -> String {
    let as_string = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut text =
        format!("Run Details:\nAPI Server version: {}\n", as_string(&cluster["api_version"]));
    for (key, title, kind) in [("node_health", "Node", "nodes"), ("pod_health", "Pods", "pods")] {
        let number = |name: &str| cluster[key][name].as_u64().unwrap_or(0);
        let (healthy, total) = (number("healthy_nodes"), number("total_nodes"));
        let percent_text =
            healthy.saturating_mul(100).checked_div(total).map(|percent| format!(" ({percent}%)"));
        if kind == "nodes" || total > 0 {
            let _ = writeln!(
                text,
                "{title} health: {healthy}/{total}{}",
                percent_text.unwrap_or_default()
            );
        }
        let details = cluster[key]["details"].as_array().into_iter().flatten();
        let mut lines =
            Vec::from_iter(details.filter(|item| item["healthy"] != true).map(|item| {
                let [namespace, name, ready, reason, message] =
                    ["namespace", "name", "ready", "reason", "message"]
                        .map(|key| as_string(&item[key]));
                let name = if kind == "pods" { format!("{namespace}/{name}") } else { name };
                format!("{name} Ready:{ready}: {reason}: {message}\n")
            }));
        lines.sort();
        if !lines.is_empty() {
            let end = if kind == "nodes" { "\n" } else { "" };
            let _ = write!(text, "Details for failed {kind}:\n{}{end}", lines.concat());
        }
    }
    text
}
