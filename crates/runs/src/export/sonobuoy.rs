//! Exports a target as a Sonobuoy archive, with its suite results, plugin results, and cluster snapshots.

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};

use multibeam_files::{OutputDir, WalkError, walk};
use multibeam_reader::RunResults;
use multibeam_reader::exported::{ExportRecord, FILE_NAME, SONOBUOY_DIR};
use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_format::export::ExportMetadata;
use multibeam_run_format::export::sonobuoy::{
    CLUSTER_HEALTH_PATH, E2E_PLUGIN, E2E_POD, Files, SonobuoyItem, Tarball,
};
use multibeam_run_format::layout::{E2E_LOG, JUNIT, REPORT_JSON};
use multibeam_run_format::plugins::{LOGS, PLUGIN_RESULTS_DIR, PLUGINS, PluginJson, is_log_file};
use multibeam_run_format::{ArchiveInput, ExportError, TargetJson};
use multibeam_support::error::Error;
use multibeam_support::files::{private_temp_dir, write_creating_dirs, write_error};
use serde_json::json;

use super::plugins::{plugin_result_items, pod_error_path};
use crate::snapshots;

/// The plugin with which Sonobuoy collects the systemd journals of nodes.
const JOURNAL_PLUGIN: &str = "systemd-logs";

/// Writes a target's results as a Sonobuoy archive in `output_dir`, and returns the archive's path.
/// With `journals_as_plugin`, node journals appear as the results of a `systemd-logs` plugin that passed. Otherwise
/// they stay among the snapshot files. The logs of plugins are filed under `namespace`.
///
/// # Errors
/// When its files cannot be read, or the archive cannot be written.
pub fn sonobuoy_archive(
    results: &RunResults,
    target: &TargetJson,
    record: Option<&ExportRecord>,
    journals_as_plugin: bool,
    namespace: &str,
    output_dir: &Path,
) -> Result<PathBuf, Error> {
    results.verify_checksums(|_| true)?;
    let metadata = &ExportMetadata::of_any(&results.summary, target);
    let open = |name| results.open_target_file(target, name);
    let suite_files = match target.suite {
        Some(_) => Some((open(REPORT_JSON)?, open(E2E_LOG)?, open(JUNIT)?)),
        None => None,
    };
    let snapshots = snapshots::snapshots_of_target(&results.directory, target);
    let first_snapshot = snapshots.first().map(|(_, directory)| directory.as_path());
    let directory = results.directory.join(&target.dir);
    let plugins = read_plugin_records(&directory)?;
    // The suite's results are exported as the plugin `e2e`, so a user's plugin with that name is renamed.
    let name = |plugin: &'_ PluginJson| match plugin.name.as_str() {
        E2E_PLUGIN if suite_files.is_some() => format!("{E2E_PLUGIN}-plugin"),
        name => name.to_owned(),
    };
    let user_plugin_names: Vec<_> = plugins.iter().map(name).collect();
    let exports_journals =
        journals_as_plugin && !user_plugin_names.iter().any(|name| name == JOURNAL_PLUGIN);
    let journals = match first_snapshot {
        Some(snapshot) if exports_journals => snapshots::node_journals(snapshot),
        _ => Vec::new(),
    };
    let is_empty = suite_files.is_none() && plugins.is_empty();
    let mut all_plugin_names = Vec::new();
    if suite_files.is_some() || is_empty {
        all_plugin_names.push(E2E_PLUGIN);
    }
    all_plugin_names.extend(user_plugin_names.iter().map(String::as_str));
    if !journals.is_empty() {
        all_plugin_names.push(JOURNAL_PLUGIN);
    }

    let pod_logs = format!("podlogs/{}", namespace.replace(['/', '.'], "-"));
    let file_name = format!("{}.tar.gz", target.dir);
    let path = output_dir.join(&file_name);
    let is_among_results = std::path::absolute(output_dir)
        .ok()
        .zip(std::path::absolute(&results.directory).ok())
        .is_some_and(|(output_dir, run_dir)| output_dir.starts_with(run_dir));
    fs::create_dir_all(output_dir).map_err(|error| write_error(output_dir, error))?;
    let staging = if is_among_results { None } else { Some(private_temp_dir(output_dir)?) };
    let staged = staging.as_ref().map(|staging| staging.path().join(&file_name));
    write_creating_dirs(staged.as_ref().unwrap_or(&path), |out| {
        let has_health =
            first_snapshot.is_some_and(|directory| directory.join(CLUSTER_HEALTH_PATH).is_file());
        let mut tarball = Tarball::begin(metadata, &all_plugin_names, namespace, has_health, out)?;
        if let Some(((report, _), (mut log, log_bytes), (mut junit, junit_bytes))) = suite_files {
            tarball.add_suite(Files {
                report: &mut BufReader::new(report),
                log: ArchiveInput { name: E2E_LOG, bytes: log_bytes, content: &mut log },
                junit: ArchiveInput { name: JUNIT, bytes: junit_bytes, content: &mut junit },
            })?;
            let (mut log, bytes) =
                open(E2E_LOG).map_err(|error| io::Error::other(error.to_string()))?;
            let path = format!("{pod_logs}/{E2E_POD}/logs/{E2E_PLUGIN}.txt");
            tarball
                .add_suite_log(&path, ArchiveInput { name: E2E_LOG, bytes, content: &mut log })?;
        }
        if is_empty {
            tarball.add_plugin_definition(
                E2E_PLUGIN,
                "Job",
                "junit",
                json!({"name": E2E_PLUGIN}),
            )?;
            tarball.add_plugin_results(
                E2E_PLUGIN,
                vec![SonobuoyItem::missing_result("the run is incomplete", "failed")],
            )?;
        }
        if let Some(record) = record {
            tarball.archive.add_json(&format!("{SONOBUOY_DIR}/{FILE_NAME}"), record)?;
        }
        for (name, plugin) in user_plugin_names.iter().zip(&plugins) {
            add_plugin(&mut tarball, &directory, name, plugin, &pod_logs)?;
        }
        add_journals(&mut tarball, &journals)?;
        for (index, (cluster, directory)) in snapshots.iter().enumerate() {
            // Sonobuoy's layout has room for one cluster's snapshot, so further snapshots go into subdirectories.
            let prefix = if index == 0 { String::new() } else { format!("clusters/{cluster}/") };
            add_tree(&mut tarball, directory, &prefix, &|file| {
                journals.iter().all(|(_, journal)| *journal != file)
            })?;
        }
        tarball.archive.end()
    })?;
    if let Some(staged) = staged {
        OutputDir::for_run(output_dir, &results.summary.run).move_in(file_name, &staged)?;
    }
    Ok(path)
}

/// Adds a plugin's files to the archive under `name`.
fn add_plugin(
    tarball: &mut Tarball<'_, impl Write>,
    target_dir: &Path,
    name: &str,
    plugin: &PluginJson,
    pod_logs: &str,
) -> Result<(), ExportError> {
    let directory = target_dir.join(PLUGINS).join(&plugin.name);
    let prefix = format!("plugins/{name}");
    let [driver, format] = [format!("{:?}", plugin.driver), format!("{:?}", plugin.result_format)];
    tarball.add_plugin_definition(
        name,
        &driver,
        &format.to_lowercase(),
        json!({"name": "plugin", "image": plugin.image}),
    )?;
    for pod in &plugin.pods {
        let logs = format!("{pod_logs}/{}/logs/", plugin.sonobuoy_pod_name(&pod.node));
        add_tree(tarball, &directory.join(LOGS).join(&pod.node), &logs, &is_log_file)?;
        if let Some(error) = &pod.error {
            // `sonobuoy results` copies this file among its lines of JSON.
            let line = format!("{}\n", json!({"error": error}));
            tarball.archive.add_text(&format!("{prefix}/{}", pod_error_path(pod)), &line)?;
        }
    }
    let results = format!("{prefix}/{PLUGIN_RESULTS_DIR}/");
    add_tree(tarball, &directory.join(PLUGIN_RESULTS_DIR), &results, &|_| true)?;
    tarball.add_plugin_results(name, plugin_result_items(&directory, plugin))
}

fn add_journals(
    tarball: &mut Tarball<'_, impl Write>,
    journals: &[(String, PathBuf)],
) -> Result<(), ExportError> {
    if journals.is_empty() {
        return Ok(());
    }
    tarball.add_plugin_definition(
        JOURNAL_PLUGIN,
        "DaemonSet",
        "raw",
        json!({"name": JOURNAL_PLUGIN}),
    )?;
    let mut nodes = Vec::new();
    for (node, journal) in journals {
        let file = format!("results/{node}/systemd_logs");
        add_file(tarball, journal, &format!("plugins/{JOURNAL_PLUGIN}/{file}"))?;
        let item = SonobuoyItem::new("systemd_logs", "passed").with("file", &file);
        nodes.push(SonobuoyItem::with_children(node, vec![item]).with("type", "node"));
    }
    tarball.add_plugin_results(JOURNAL_PLUGIN, nodes)
}

/// Adds the files below `directory` that `include` accepts, if the directory exists. `prefix` is empty, or ends with a
/// slash. Symlinks are skipped.
fn add_tree(
    tarball: &mut Tarball<'_, impl Write>,
    directory: &Path,
    prefix: &str,
    include: &dyn Fn(&Path) -> bool,
) -> Result<(), ExportError> {
    if !directory.try_exists()? {
        return Ok(());
    }
    for entry in walk(directory) {
        let entry = entry.map_err(|error| WalkError::from(error).source)?;
        if entry.file_type().is_file() && include(entry.path()) {
            add_file(
                tarball,
                entry.path(),
                &format!("{prefix}{}", entry.relative_path().display()),
            )?;
        }
    }
    Ok(())
}

fn add_file(
    tarball: &mut Tarball<'_, impl Write>,
    path: &Path,
    name: &str,
) -> Result<(), ExportError> {
    let mut file = File::open(path)?;
    let bytes = file.metadata()?.len();
    tarball
        .archive
        .add_file(name, ArchiveInput { name: "a file of the run", bytes, content: &mut file })
}
