//! Converts the results of a plugin to the tree of items in Sonobuoy's `sonobuoy_results.yaml`.

use std::path::Path;

use multibeam_reader::Outcome;
use multibeam_reader::plugins::{file_tests, result_files};
use multibeam_reader::{Test, sonobuoy_results};
use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::{Driver, PluginJson, PodJson, ResultFormat};
use multibeam_support::files::read_limited;
use multibeam_text::format_error_chain;

/// The size limit for copying the item tree of a result file in Sonobuoy's `manual` format into the export.
const MAX_MANUAL_RESULT_BYTES: usize = multibeam_reader::limits::MAX_MANUAL_FILE_BYTES as usize;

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
                files.iter().map(|file| file_item(directory, plugin, file)).collect()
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

fn file_item(directory: &Path, plugin: &PluginJson, file: &Path) -> SonobuoyItem {
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let original_tree =
        || sonobuoy_results(&read_limited(file, MAX_MANUAL_RESULT_BYTES).ok()?).ok();
    let item = match (plugin.result_format, file_tests(plugin, file)) {
        (ResultFormat::Raw, _) => SonobuoyItem::new(name, "passed"),
        (_, Err(error)) => {
            SonobuoyItem::with_children(name, vec![failure_item(&format_error_chain(&error))])
        }
        (format, Ok(tests)) => match (format == ResultFormat::Manual).then(original_tree).flatten()
        {
            Some(tree) if tree.items.is_empty() => SonobuoyItem { name, ..tree },
            Some(tree) => SonobuoyItem {
                details: tree.details,
                ..SonobuoyItem::with_children(name, tree.items)
            },
            None => SonobuoyItem::with_children(name, tests.iter().map(test_item).collect()),
        },
    };
    let path = file.strip_prefix(directory).unwrap_or(file).to_string_lossy();
    item.with("file", &path).with("type", "file")
}

/// As in Sonobuoy, a test has no class or package in its name, and a failure has its text after its message.
fn test_item(test: &Test) -> SonobuoyItem {
    let name = test.unqualified_name();
    match test.outcome {
        Outcome::Passed | Outcome::Flaked => SonobuoyItem::new(name, "passed"),
        Outcome::Skipped(_) => SonobuoyItem::new(name, "skipped"),
        Outcome::Interrupted => SonobuoyItem::new(name, "unknown"),
        Outcome::Failed { .. } => {
            let first = test.failed_attempt().and_then(|attempt| attempt.failures.first());
            let text = format!("{} {}", test.message(), first.map_or("", |first| &first.stack));
            SonobuoyItem {
                details: [("failure".to_owned(), text.trim().into())].into(),
                ..SonobuoyItem::new(name, "failed")
            }
        }
    }
}
