//! `sonobuoy status`: shows the current run in Sonobuoy's table or JSON format, which scripts parse.

use multibeam_model::outcome::Verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, IsTerminal as _, Write};
use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::report::GoTime;

use multibeam_reader::OwnRun;
use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::{JOB_NODE_NAME, PluginState};

use multibeam_run_format::TargetJson;
use multibeam_run_format::summary::TargetSummary;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_text::sanitize_line;
use serde::Serialize;

use super::archive::ArchiveSummaries;
use super::child_process::{is_stdout_closed, print_escaped};
use super::current_run::{CurrentRun, CurrentRunLink};

const RUNNING: &str = "running";
const COMPLETE: &str = "complete";
const FAILED: &str = "failed";

/// How often `--wait` looks at the run, as Sonobuoy does.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(20);

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Status {
    plugins: Vec<Plugin>,
    status: &'static str,
    tar_info: TarInfo,
}

/// The archive of a run.
#[derive(Default, Serialize)]
struct TarInfo {
    name: String,
    created: GoTime,
    sha256: String,
    size: u64,
}

/// A plugin on a node.
#[derive(Default, Serialize)]
#[serde(rename_all = "kebab-case")]
struct Plugin {
    plugin: String,
    node: String,
    status: &'static str,
    result_status: String,
    result_counts: Option<BTreeMap<String, usize>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    progress: Option<Progress>,
}

#[derive(Serialize)]
struct Progress {
    name: &'static str,
    node: &'static str,
    timestamp: String,
    msg: &'static str,
    total: usize,
    /// The number of finished specs, excluding failed ones.
    completed: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failures: Vec<String>,
}

pub(super) async fn show(
    run_link: &CurrentRunLink,
    json: bool,
    show_all: bool,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let run = run_link.require_run()?;
    let (status, error) = if run.is_in_progress() {
        (Status::without_archive(plugins_in_progress(&run).await, RUNNING), None)
    } else {
        match run.results() {
            Ok(run_results) => (ended_status(run_link, &run_results)?, None),
            Err(error) => (Status::without_archive(Vec::new(), FAILED), Some(error)),
        }
    };
    if json && !show_all {
        print_escaped(out, &format!("{}\n", serde_json::to_string(&status).unwrap_or_default()))?;
    } else {
        print_escaped(out, &table(&status, show_all))?;
    }
    error.map_or(Ok(status.status != FAILED), Err)
}

impl Status {
    fn without_archive(plugins: Vec<Plugin>, status: &'static str) -> Self {
        Self { plugins, status, tar_info: TarInfo::default() }
    }
}

/// The output of `--wait`: each new line of the status table, after the time of day.
#[derive(Default)]
pub(super) struct ProgressLines {
    seen: BTreeSet<String>,
}

impl ProgressLines {
    /// Returns only if the output is closed. On a terminal, Multibeam's live view shows the progress instead.
    pub(super) async fn print_while_running(
        &mut self,
        run: &CurrentRun,
        out: &mut dyn Write,
    ) -> Error {
        while !is_stdout_closed() {
            if run.is_in_progress() && !io::stdout().is_terminal() {
                let status = Status::without_archive(plugins_in_progress(run).await, RUNNING);
                if let Err(error) = self.print(&status, out) {
                    return error;
                }
            }
            tokio::time::sleep(PROGRESS_INTERVAL).await;
        }
        Error::environment("the output was closed; the run continues")
    }

    pub(super) fn print_end(
        &mut self,
        run_link: &CurrentRunLink,
        results: &OwnRun,
        out: &mut dyn Write,
    ) -> Result<bool, Error> {
        self.print(&ended_status(run_link, results)?, out)
    }

    fn print(&mut self, status: &Status, out: &mut dyn Write) -> Result<bool, Error> {
        let table = table(status, true);
        let time = jiff::Zoned::now().strftime("%H:%M:%S");
        let new = table.lines().filter(|line| self.seen.insert(line.replace(' ', "")));
        print_escaped(out, &new.map(|line| format!("{time} {line}\n")).collect::<String>())
    }
}

async fn plugins_in_progress(run: &CurrentRun) -> Vec<Plugin> {
    // Plugins run after the suite, which then has only its files.
    let suite = run.open().await.and_then(|opened| match &opened.own {
        Some(own) => suite_summary(own),
        None => opened.summary.targets.into_iter().next(),
    });
    let mut rows: Vec<Plugin> = suite.iter().map(e2e_plugin_row).collect();
    for (_, plugin) in run.plugins() {
        let status = if plugin.state == PluginState::Ended { COMPLETE } else { RUNNING };
        let pods = plugin.pods.iter();
        let nodes = pods.map(|pod| (&*pod.node, if pod.error.is_some() { FAILED } else { status }));
        let unplaced = plugin.pods.is_empty().then_some((JOB_NODE_NAME, status));
        rows.extend(nodes.chain(unplaced).map(|(node, status)| Plugin {
            plugin: plugin.name.clone(),
            node: node.to_owned(),
            status,
            ..Plugin::default()
        }));
    }
    rows
}

/// The run's only target, without the tests of its plugins. `None` if it has no suite.
fn suite_summary(own: &OwnRun) -> Option<TargetSummary> {
    let run = &own.files.summary;
    let target = run.targets.first().filter(|target| target.specs.is_some())?;
    let with_nodes =
        TargetJson { failed_nodes: own.record.targets[0].failed_nodes.clone(), ..target.clone() };
    Some(TargetSummary::from_run_json(run, &with_nodes, own.state))
}

/// The row of the plugin e2e. It has no progress until the specs are known, because "Remaining: 0" reads as the end.
fn e2e_plugin_row(target: &TargetSummary) -> Plugin {
    Plugin {
        plugin: "e2e".to_owned(),
        node: JOB_NODE_NAME.to_owned(),
        status: if target.verdict.is_some() { COMPLETE } else { RUNNING },
        progress: target.is_prepared.then(|| Progress::new(target)),
        ..Plugin::default()
    }
}

impl Progress {
    fn new(target: &TargetSummary) -> Self {
        let counts = target.counts;
        let failures = target.real_failures().map(|failure| failure.name.clone()).collect();
        let completed = counts.passed.saturating_add(counts.done_before);
        let total = counts.selected() as usize;
        let completed = completed as usize;
        let msg = if target.verdict.is_some() { "Test Suite completed" } else { "" };
        let timestamp = jiff::Timestamp::now().to_string();
        Self { name: "e2e", node: JOB_NODE_NAME, timestamp, msg, total, completed, failures }
    }

    fn text(&self) -> String {
        let passed = self.completed;
        let failed = self.failures.len();
        let remaining = self.total.saturating_sub(passed + failed);
        format!("Passed:{passed:3}, Failed:{failed:3}, Remaining:{remaining:3}")
    }
}

/// Whether the run was cancelled or lost its cluster. Sonobuoy's commands fail only then.
pub(super) fn is_cut_off(results: &OwnRun) -> bool {
    results.record.cancelled_by.is_some() || results.record.verdict == Some(Verdict::Environment)
}

/// As in Sonobuoy, a plugin has failed if it did not deliver its results, and failed tests are such a result.
fn ended_status(run_link: &CurrentRunLink, run_results: &OwnRun) -> Result<Status, Error> {
    let (path, name) = run_link.ensure_archive(run_results)?;
    let summaries = ArchiveSummaries::read(&path)?;
    let suite = suite_summary(run_results);
    let mut plugins = Vec::new();
    for plugin in summaries.plugins()? {
        let results = summaries.results(&plugin)?;
        let is_node =
            |item: &&SonobuoyItem| item.meta.get("type").is_some_and(|kind| kind == "node");
        let mut nodes: Vec<_> =
            results.items.iter().filter(is_node).map(|node| (node.name.as_str(), node)).collect();
        if nodes.is_empty() {
            nodes.push((JOB_NODE_NAME, &results));
        }
        let target = if plugin == "e2e" { suite.as_ref() } else { None };
        plugins.extend(nodes.into_iter().map(|(node, item)| Plugin {
            plugin: plugin.clone(),
            node: node.to_owned(),
            status: if item.items.iter().any(SonobuoyItem::is_missing_result) {
                FAILED
            } else {
                COMPLETE
            },
            result_status: item.status.clone(),
            result_counts: Some(item.counts()),
            progress: target.map(Progress::new),
        }));
    }
    let (sha256, size) =
        digest(&path).map_err(|error| Error::from_error_text(ErrorKind::Environment, &error))?;
    let tar_info =
        TarInfo { name, created: run_results.record.ended.unwrap_or_default(), sha256, size };
    plugins.sort_by(|a, b| (&a.plugin, &a.node).cmp(&(&b.plugin, &b.node)));
    Ok(Status {
        plugins,
        status: if is_cut_off(run_results) { FAILED } else { COMPLETE },
        tar_info,
    })
}

fn digest(path: &Path) -> std::io::Result<(String, u64)> {
    let file = File::open(path)?;
    Ok((multibeam_files::sha256(&file)?, file.metadata()?.len()))
}

fn table(status: &Status, show_all: bool) -> String {
    let header = if show_all {
        ["PLUGIN", "NODE", "STATUS", "RESULT", "PROGRESS"]
    } else {
        ["PLUGIN", "STATUS", "RESULT", "COUNT", "PROGRESS"]
    };
    let mut rows = vec![header.map(str::to_owned)];
    for entry in &status.plugins {
        let progress = entry.progress.as_ref().map(Progress::text).unwrap_or_default();
        let has_same_result = |other: &&Plugin| {
            (&other.plugin, &other.result_status) == (&entry.plugin, &entry.result_status)
        };
        let count = status.plugins.iter().filter(has_same_result).count().to_string();
        let row: [&str; 5] = if show_all {
            [&entry.plugin, &entry.node, entry.status, &entry.result_status, &progress]
        } else {
            [&entry.plugin, entry.status, &entry.result_status, &count, &progress]
        };
        let row = row.map(sanitize_line);
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
    let width = |column: usize| rows.iter().map(|row| row[column].len() + 3).max().unwrap_or(0);
    let widths = [0, 1, 2, 3, 4].map(width);
    let line = |row: &[String; 5]| {
        row.iter().zip(widths).map(|(cell, width)| format!("{cell:>width$}")).collect::<String>()
            + "\n"
    };
    // Scripts match these sentences.
    let footer = match status.status {
        RUNNING => {
            "Sonobuoy is still running. Runs can take 60 minutes or more depending on cluster and plugin configuration."
        }
        COMPLETE => "Sonobuoy has completed. Use `sonobuoy retrieve` to get results.",
        _ => "Sonobuoy has failed. You can see what happened with `sonobuoy logs`.",
    };
    let table: String = rows.iter().map(line).collect();
    format!("{table}\n{footer}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_no_progress_until_the_specs_are_known() {
        let progress = |is_prepared, not_run| {
            let mut target = TargetSummary { is_prepared, ..TargetSummary::default() };
            target.counts.not_run = not_run;
            let row = e2e_plugin_row(&target);
            row.progress.as_ref().map(Progress::text)
        };
        assert_eq!(progress(false, 0), None);
        assert_eq!(progress(true, 3).unwrap(), "Passed:  0, Failed:  0, Remaining:  3");
    }
}
