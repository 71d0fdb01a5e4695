//! `sonobuoy status`: shows the current run in Sonobuoy's table or JSON format, which scripts parse.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_reader::RunResults;
use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::{JOB_NODE_NAME, PluginState};
use multibeam_run_format::status::status_from_run_json;
use multibeam_run_format::summary::Summary;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_text::sanitize_line;
use serde::Serialize;
use serde_json::{Value, json};

use super::archive::ArchiveSummaries;
use super::child_process::print_escaped;
use super::current_run::{CurrentRun, CurrentRunLink, ensure_archive};

const RUNNING: &str = "running";
const COMPLETE: &str = "complete";
const FAILED: &str = "failed";

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Status {
    plugins: Vec<Plugin>,
    status: &'static str,
    tar_info: Value,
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
    let tar_info = json!({"name": "", "created": "0001-01-01T00:00:00Z", "sha256": "", "size": 0});
    let (status, error) = if run.is_in_progress() {
        (Status { plugins: plugins_in_progress(&run).await, status: RUNNING, tar_info }, None)
    } else {
        match run.results() {
            Ok(run_results) => (final_status(&run_results)?, None),
            Err(error) => (Status { plugins: Vec::new(), status: FAILED, tar_info }, Some(error)),
        }
    };
    if json && !show_all {
        print_escaped(out, &format!("{}\n", serde_json::to_string(&status).unwrap_or_default()))?;
    } else {
        print_escaped(out, &table(&status, show_all))?;
    }
    error.map_or(Ok(status.status != FAILED), Err)
}

async fn plugins_in_progress(run: &CurrentRun) -> Vec<Plugin> {
    // Plugins run after the suite. By then the suite has no live status, so read its status from the result files.
    let stored_status = || {
        let summary = RunResults::try_in_directory(run.directory.path())?.summary;
        summary
            .targets
            .iter()
            .any(|target| target.suite.is_some())
            .then(|| status_from_run_json(&summary))
    };
    let status = run.status().await.or_else(stored_status);
    let mut rows = Vec::from_iter(
        status.and_then(|status| e2e_plugin_row(&Summary::from_live_status(Cow::Owned(status)))),
    );
    for (_, plugin) in run.plugins() {
        let status = if plugin.state == PluginState::Ended { COMPLETE } else { RUNNING };
        let nodes = plugin.pods.iter().map(|pod| pod.node.as_str());
        rows.extend(nodes.chain(plugin.pods.is_empty().then_some(JOB_NODE_NAME)).map(|node| {
            Plugin {
                plugin: plugin.name.clone(),
                node: node.to_owned(),
                status,
                ..Plugin::default()
            }
        }));
    }
    rows
}

/// The row of the plugin e2e, with the progress of the suite.
fn e2e_plugin_row(summary: &Summary<'_>) -> Option<Plugin> {
    let target = summary.status.targets.first()?;
    Some(Plugin {
        plugin: "e2e".to_owned(),
        node: JOB_NODE_NAME.to_owned(),
        status: if target.verdict.is_some() { COMPLETE } else { RUNNING },
        progress: Some(Progress::new(summary)),
        ..Plugin::default()
    })
}

impl Progress {
    /// The progress of the first target.
    fn new(summary: &Summary<'_>) -> Self {
        let counts = summary.targets[0].counts;
        let failures = summary.failures(0).map(|failure| failure.spec.clone()).collect();
        let completed = counts.finished().saturating_sub(counts.failed.saturating_add(counts.lost));
        let (total, completed) = (counts.selected() as usize, completed as usize);
        Self { name: "e2e", node: JOB_NODE_NAME, msg: "", total, completed, failures }
    }

    fn text(&self) -> String {
        let (passed, failed) = (self.completed, self.failures.len());
        let remaining = self.total.saturating_sub(passed + failed);
        format!("Passed:{passed:3}, Failed:{failed:3}, Remaining:{remaining:3}")
    }
}

fn final_status(run_results: &RunResults) -> Result<Status, Error> {
    let (path, name) = ensure_archive(run_results)?;
    let summaries = ArchiveSummaries::read(&path)?;
    let summary =
        Summary::from_run_json(&run_results.summary, run_results.state(), &RunStatus::default());
    let mut plugins = Vec::new();
    for plugin in summaries.plugins()? {
        let results = summaries.results(&plugin)?;
        let is_node =
            |item: &&SonobuoyItem| item.meta.get("type").is_some_and(|kind| kind == "node");
        let mut nodes = Vec::from_iter(
            results.items.iter().filter(is_node).map(|node| (node.name.as_str(), node)),
        );
        if nodes.is_empty() {
            nodes.push((JOB_NODE_NAME, &results));
        }
        let target = run_results.summary.targets.first().filter(|_| plugin == "e2e");
        plugins.extend(nodes.into_iter().map(|(node, item)| Plugin {
            plugin: plugin.clone(),
            node: node.to_owned(),
            status: COMPLETE,
            result_status: item.status.clone(),
            result_counts: Some(item.counts()),
            progress:
                target.filter(|target| target.specs.is_some()).map(|_| Progress::new(&summary)),
        }));
    }
    let (sha256, size) =
        digest(&path).map_err(|error| Error::from_error_text(ErrorKind::Environment, &error))?;
    let tar_info =
        json!({"name": name, "created": run_results.summary.ended, "sha256": sha256, "size": size});
    // As in Sonobuoy, failed tests are a result, and not a failure of the run.
    let is_complete =
        matches!(run_results.summary.verdict, Some(Verdict::Passed | Verdict::Failed));
    Ok(Status { plugins, status: if is_complete { COMPLETE } else { FAILED }, tar_info })
}

fn digest(path: &Path) -> std::io::Result<(String, u64)> {
    let file = File::open(path)?;
    Ok((multibeam_reader::checksums::sha256(&file)?, file.metadata()?.len()))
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
        String::from_iter(row.iter().zip(widths).map(|(cell, width)| format!("{cell:>width$}")))
            + "\n"
    };
    // Scripts match the start of these sentences, so keep Sonobuoy's wording there.
    let footer = match status.status {
        RUNNING => "Sonobuoy is still running (Multibeam does the work).",
        COMPLETE => {
            "Sonobuoy has completed (Multibeam did the work). `sonobuoy retrieve` fetches the results."
        }
        _ => "Sonobuoy has failed (Multibeam did the work). The run is incomplete.",
    };
    format!("{}\n{footer}\n", String::from_iter(rows.iter().map(line)))
}
