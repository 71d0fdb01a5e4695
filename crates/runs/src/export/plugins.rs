//! Converts the results of a plugin to the tree of items in Sonobuoy's `sonobuoy_results.yaml`.

use std::path::{Path, PathBuf};

use multibeam_reader::plugins::{file_item, result_files};
use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::{Driver, PluginJson, PodJson, ResultFormat};
use multibeam_text::format_error_chain;

/// The size limit for the texts of all tests of a plugin, so that the summary of many nodes can still be read.
const MAX_DETAILS_BYTES: usize = 32 << 20;

/// The path, relative to the plugin's directory, of the file that says why a pod has no results.
pub(super) fn pod_error_path(pod: &PodJson) -> String {
    format!("errors/{}/error.json", pod.node)
}

/// The child items of a plugin: one for each file of a Job, or for each node of a DaemonSet.
pub(super) fn plugin_result_items(directory: &Path, plugin: &PluginJson) -> Vec<SonobuoyItem> {
    let mut bytes_left = MAX_DETAILS_BYTES;
    let mut placed_item = |file: &PathBuf| {
        let path = file.strip_prefix(directory).unwrap_or(file).to_string_lossy();
        let mut item = file_item(plugin.result_format, file).with("file", &path);
        limit_details(&mut item, &mut bytes_left);
        if plugin.result_format == ResultFormat::Raw { item } else { item.with("type", "file") }
    };
    let mut pods: Vec<_> = plugin
        .pods
        .iter()
        .map(|pod| match (&pod.error, result_files(directory, plugin, &pod.node)) {
            (Some(error), _) => vec![failure_item(error).with("file", &pod_error_path(pod))],
            (None, Ok(files)) => files.iter().map(&mut placed_item).collect(),
            (None, Err(error)) => vec![failure_item(&format_error_chain(&error))],
        })
        .collect();
    if !plugin.has_complete_results()
        && !pods.iter().flatten().flat_map(SonobuoyItem::leaves).any(SonobuoyItem::has_failed)
    {
        let failure = failure_item(plugin.cause.as_deref().unwrap_or("the plugin has not ended"));
        if pods.is_empty() {
            return vec![failure];
        }
        // `sonobuoy status` has a row for each node, and none for the plugin as a whole.
        pods.iter_mut().for_each(|items| items.push(failure.clone()));
    }
    let node_item = |(pod, items): (&PodJson, _)| {
        SonobuoyItem::with_children(&pod.node, items).with("type", "node")
    };
    match plugin.driver {
        Driver::Job => pods.into_iter().flatten().collect(),
        Driver::DaemonSet => plugin.pods.iter().zip(pods).map(node_item).collect(),
    }
}

fn failure_item(reason: &str) -> SonobuoyItem {
    let status = if reason.starts_with("timeout") { "timeout" } else { "failed" };
    SonobuoyItem::missing_result(reason, status)
}

/// Replaces the texts that exceed `bytes_left` with a mark.
fn limit_details(item: &mut SonobuoyItem, bytes_left: &mut usize) {
    for value in item.details.values_mut() {
        match bytes_left.checked_sub(value.as_str().map_or(0, str::len)) {
            Some(rest) => *bytes_left = rest,
            None => *value = "[…]".into(),
        }
    }
    item.items.iter_mut().for_each(|child| limit_details(child, bytes_left));
}

#[cfg(test)]
mod tests {
    use multibeam_model::outcome::Verdict;

    use super::*;

    /// The items of a DaemonSet whose nodes have these JUnit files.
    fn nodes(files: &[&str], verdict: Verdict) -> Vec<SonobuoyItem> {
        let directory = tempfile::tempdir().unwrap();
        let pods = files.iter().enumerate().map(|(number, content)| {
            let results = directory.path().join(format!("results/{number}"));
            std::fs::create_dir_all(&results).unwrap();
            std::fs::write(results.join("junit.xml"), content).unwrap();
            PodJson { node: number.to_string(), ..PodJson::default() }
        });
        let plugin = PluginJson {
            driver: Driver::DaemonSet,
            result_format: ResultFormat::Junit,
            verdict: Some(verdict),
            pods: pods.collect(),
            ..PluginJson::default()
        };
        plugin_result_items(directory.path(), &plugin)
    }

    #[test]
    fn no_node_passes_for_results_that_are_missing() {
        let statuses = |files: &[&str], verdict| {
            Vec::from_iter(nodes(files, verdict).into_iter().map(|node| node.status))
        };
        let (empty, good) = ("<testsuite/>", "<testsuite><testcase name='a'/></testsuite>");
        let broken = "<testsuite><error/><testcase name='a'/></testsuite>";
        assert_eq!(statuses(&[empty, empty], Verdict::Incomplete), ["failed", "failed"]);
        assert_eq!(statuses(&[empty, good], Verdict::Passed), ["passed", "passed"]);
        assert_eq!(statuses(&[good, broken], Verdict::Incomplete), ["passed", "failed"]);
    }

    #[test]
    fn the_texts_of_all_nodes_share_one_limit() {
        let case = format!(
            "<testcase name='a'><system-out>{}</system-out></testcase>",
            "x".repeat(100 << 10)
        );
        let file = format!("<testsuite>{}</testsuite>", case.repeat(30));
        let nodes = nodes(&[file.as_str(); 12], Verdict::Passed);
        let output = |node: &SonobuoyItem| node.leaves()[0].details["system-out"].clone();
        assert_eq!(output(&nodes[0]).as_str().unwrap().len(), 100 << 10);
        assert_eq!((output(&nodes[11]), &*nodes[11].status), ("[…]".into(), "passed"));
    }
}
