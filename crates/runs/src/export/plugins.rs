//! Converts the results of a plugin to the tree of items in Sonobuoy's `sonobuoy_results.yaml`.

use std::path::{Path, PathBuf};

use multibeam_reader::plugins::{file_item, result_files};
use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::{Driver, PluginJson, PodJson, ResultFormat};
use multibeam_text::format_error_chain;

/// The path, relative to the plugin's directory, of the file that says why a pod has no results.
pub(super) fn pod_error_path(pod: &PodJson) -> String {
    format!("errors/{}/error.json", pod.node)
}

/// The child items of a plugin: one for each file of a Job, or for each node of a DaemonSet.
pub(super) fn plugin_result_items(directory: &Path, plugin: &PluginJson) -> Vec<SonobuoyItem> {
    let mut items = Vec::new();
    for pod in &plugin.pods {
        let files = match (&pod.error, result_files(directory, plugin, &pod.node)) {
            (Some(error), _) => vec![failure_item(error).with("file", &pod_error_path(pod))],
            (None, Ok(files)) => {
                let item = |file: &PathBuf| placed_file_item(directory, plugin.result_format, file);
                files.iter().map(item).collect()
            }
            (None, Err(error)) => vec![failure_item(&format_error_chain(&error))],
        };
        match plugin.driver {
            Driver::Job => items.extend(files),
            Driver::DaemonSet => {
                items.push(SonobuoyItem::with_children(&pod.node, files).with("type", "node"))
            }
        }
    }
    if !plugin.has_complete_results()
        && !items.iter().flat_map(SonobuoyItem::leaves).any(SonobuoyItem::has_failed)
    {
        items.push(failure_item(plugin.cause.as_deref().unwrap_or("the plugin has not ended")));
    }
    items
}

fn failure_item(reason: &str) -> SonobuoyItem {
    let status = if reason.starts_with("timeout") { "timeout" } else { "failed" };
    SonobuoyItem::missing_result(reason, status)
}

fn placed_file_item(directory: &Path, format: ResultFormat, file: &Path) -> SonobuoyItem {
    let path = file.strip_prefix(directory).unwrap_or(file).to_string_lossy();
    let item = file_item(format, file).with("file", &path);
    if format == ResultFormat::Raw { item } else { item.with("type", "file") }
}
