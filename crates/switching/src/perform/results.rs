//! `sonobuoy results`, with the lines that scripts look for.

use std::fmt::Write as _;
use std::io::{self, Write};

use multibeam_results::export::sonobuoy::{HEALTH, Item};
use multibeam_runner::Error;
use multibeam_text::{clean, clean_lines};
use serde_json::Value;

use super::archive::{Summaries, with_file};
use super::call::say;
use crate::request::{ResultsMode, ResultsQuery};

/// The health of the cluster is shown like a plugin with this name.
const CLUSTER: &str = "sonobuoy";

pub(super) fn show(query: &ResultsQuery, out: &mut dyn Write) -> Result<bool, Error> {
    let summaries = Summaries::read(&query.archive)?;
    let plugins = match &query.plugin {
        Some(plugin) => vec![plugin.clone()],
        None => [summaries.plugins()?, vec![CLUSTER.to_owned()]].concat(),
    };
    // What is wrong with one plugin does not hide the others.
    let mut shown = Ok(true);
    for (index, plugin) in plugins.iter().enumerate() {
        if index > 0 {
            say(out, "\n")?;
        }
        shown = show_plugin(&summaries, plugin, query, out).and(shown);
    }
    shown
}

fn show_plugin(
    summaries: &Summaries,
    plugin: &str,
    query: &ResultsQuery,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let file =
        if plugin == CLUSTER { summaries.file(HEALTH)? } else { summaries.results_file(plugin)? };
    let file = String::from_utf8_lossy(file);
    let tree = || {
        let (root, name) = (summaries.results(plugin)?, query.node.as_deref());
        let Some(name) = name else { return Ok(root) };
        find(&root, name)
            .cloned()
            .ok_or_else(|| Error::input(format!("{plugin} has no item {name:?}")))
    };
    match (query.mode, plugin) {
        (ResultsMode::Readable, _) => say(out, &file.replace("\\n", "\n").replace("\\t", "\t")),
        (ResultsMode::Dump, _) | (ResultsMode::Detailed, CLUSTER) => say(out, &file),
        (ResultsMode::Report, CLUSTER) => say(out, &clean_lines(&health(&summaries.json(HEALTH)?))),
        (ResultsMode::Report, _) => say(out, &report(&tree()?)),
        (ResultsMode::Detailed, _) => details(&tree()?, &[], plugin, query, out),
    }
}

fn find<'a>(item: &'a Item, name: &str) -> Option<&'a Item> {
    (item.name == name)
        .then_some(item)
        .or_else(|| item.items.iter().find_map(|child| find(child, name)))
}

fn report(item: &Item) -> String {
    let mut counts = item.counts();
    let total: usize = counts.values().sum();
    let mut take = |status| counts.remove(status).unwrap_or(0);
    let (passed, failed, skipped) =
        (take("passed"), take("failed") + take("timeout"), take("skipped"));
    let (name, status) = (clean(&item.name), clean(&item.status));
    let mut text = format!(
        "Plugin: {name}\nStatus: {status}\nTotal: {total}\nPassed: {passed}\nFailed: {failed}\nSkipped: {skipped}\n"
    );
    text.extend(counts.iter().map(|(status, count)| format!("{}: {count}\n", clean(status))));
    if failed > 0 {
        text += "\nFailed tests:\n";
    }
    for test in item.leaves().into_iter().filter(|test| test.has_failed()) {
        let _ = writeln!(text, "{}", clean(test.name.strip_prefix("[It]").unwrap_or(&test.name)));
    }
    text
}

/// Prints each test as JSON, and the content of each item that stands for a file. `above` are the names of its parents.
fn details(
    item: &Item,
    above: &[&str],
    plugin: &str,
    query: &ResultsQuery,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let path = [above, &[&item.name]].concat();
    if !item.items.is_empty() {
        item.items
            .iter()
            .try_for_each(|child| details(child, &path, plugin, query, out).map(drop))?;
        return Ok(true);
    }
    let Some(file) = item.meta.get("file").filter(|file| !file.is_empty()) else {
        let mut test = item.clone();
        test.meta.insert("path".to_owned(), above.join("|"));
        let line = serde_json::to_string(&test).map_err(|error| Error::input(error.to_string()))?;
        return say(out, &(line + "\n"));
    };
    if !query.skip_prefix {
        say(out, &format!("{} ", clean(&path.join("|"))))?;
    }
    let name = format!("plugins/{plugin}/{}", file.replace('\\', "/"));
    let mut copy = |content: &mut dyn io::Read| match io::copy(content, out) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
        _ => Ok(()),
    };
    if !with_file(&query.archive, &name, &mut copy)? {
        return Err(Error::input(format!("the archive has no {name}")));
    }
    say(out, "")
}

fn health(cluster: &Value) -> String {
    let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut text = format!("Run Details:\nAPI Server version: {}\n", word(&cluster["api_version"]));
    for (key, title, kind) in [("node_health", "Node", "nodes"), ("pod_health", "Pods", "pods")] {
        let number = |name: &str| cluster[key][name].as_u64().unwrap_or(0);
        let (healthy, total) = (number("healthy_nodes"), number("total_nodes"));
        let share =
            healthy.saturating_mul(100).checked_div(total).map(|percent| format!(" ({percent}%)"));
        if kind == "nodes" || total > 0 {
            let _ =
                writeln!(text, "{title} health: {healthy}/{total}{}", share.unwrap_or_default());
        }
        let details = cluster[key]["details"].as_array().into_iter().flatten();
        let mut lines =
            Vec::from_iter(details.filter(|item| item["healthy"] != true).map(|item| {
                let [namespace, name, ready, reason, message] =
                    ["namespace", "name", "ready", "reason", "message"].map(|key| word(&item[key]));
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
