//! Converts the results of a plugin to the tree of items in Sonobuoy's `sonobuoy_results.yaml`.

use std::path::Path;

use multibeam_reader::outcomes::Outcome;
use multibeam_reader::plugins::{file_tests, result_files};
use multibeam_reader::{Role, Test, sonobuoy_results};
use multibeam_results::export::sonobuoy::Item;
use multibeam_results::plugins::{Driver, PluginJson, PodJson, ResultFormat};

use crate::support::error::with_causes;
use crate::support::files::read;

/// Result files in Sonobuoy's `manual` format keep their original item tree up to this size.
const MAX_MANUAL_RESULT_BYTES: usize = multibeam_reader::limits::MAX_MANUAL_FILE_BYTES as usize;

/// The path, relative to the plugin's directory, of the file that says why a pod has no results.
pub(super) fn pod_error_path(pod: &PodJson) -> String {
    format!("errors/{}/error.json", pod.node)
}

/// The child items of a plugin: one for each file of a Job, or for each node of a DaemonSet.
pub(super) fn plugin_result_items(directory: &Path, plugin: &PluginJson) -> Vec<Item> {
    let mut items = Vec::new();
    for pod in &plugin.pods {
        let files = match (&pod.error, result_files(directory, plugin, &pod.node)) {
            (Some(error), _) => vec![failure_item(error).with("file", &pod_error_path(pod))],
            (None, Ok(files)) => {
                files.iter().map(|file| file_item(directory, plugin, file)).collect()
            }
            (None, Err(error)) => vec![failure_item(&with_causes(&error))],
        };
        match plugin.driver {
            Driver::Job => items.extend(files),
            Driver::DaemonSet => {
                items.push(Item::with_children(&pod.node, files).with("type", "node"))
            }
        }
    }
    if !plugin.is_whole() && !items.iter().flat_map(Item::leaves).any(Item::has_failed) {
        items.push(failure_item(plugin.cause.as_deref().unwrap_or("the plugin has not ended")));
    }
    items
}

fn failure_item(reason: &str) -> Item {
    let status = if reason.starts_with("timeout") { "timeout" } else { "failed" };
    Item { details: [("error".to_owned(), reason.into())].into(), ..Item::new(reason, status) }
}

fn file_item(directory: &Path, plugin: &PluginJson, file: &Path) -> Item {
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let original_tree = || sonobuoy_results(&read(file, MAX_MANUAL_RESULT_BYTES).ok()?).ok();
    let item = match (plugin.result_format, file_tests(plugin, file)) {
        (ResultFormat::Raw, _) => Item::new(name, "passed"),
        (_, Err(error)) => Item::with_children(name, vec![failure_item(&with_causes(&error))]),
        (format, Ok(tests)) => match (format == ResultFormat::Manual).then(original_tree).flatten()
        {
            Some(tree) if tree.items.is_empty() => Item { name, ..tree },
            Some(tree) => Item { details: tree.details, ..Item::with_children(name, tree.items) },
            None => Item::with_children(name, tests.into_iter().filter_map(test_item).collect()),
        },
    };
    let path = file.strip_prefix(directory).unwrap_or(file).to_string_lossy();
    item.with("file", &path).with("type", "file")
}

fn test_item(test: Test) -> Option<Item> {
    let is_counted = test.role == Role::Test || test.has_failed();
    is_counted.then(|| match test.outcome {
        Outcome::Passed | Outcome::Flaked => Item::new(test.name, "passed"),
        Outcome::Skipped => Item::new(test.name, "skipped"),
        Outcome::Interrupted => Item::new(test.name, "unknown"),
        Outcome::Failed { message, .. } => Item {
            details: [("failure".to_owned(), message.into())].into(),
            ..Item::new(test.name, "failed")
        },
    })
}
