//! Reads the context files of a target, which describe its clusters and the reasons for skipped specs.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_run_format::context::{
    CLUSTER_FACT_PREFIX, CONTEXT_JSON, CONTEXT_JSON_FORMAT, SHARD_DIRECTORY_PREFIX, TargetContext,
};

use crate::files::{file_name_lossy, read_file_with_limit};
use crate::limits::MAX_CONTEXT_BYTES;
use crate::model::TargetRun;

/// Reads the context files in a target's directory and its shard subdirectories. The files are only informative, so
/// unreadable ones are ignored.
pub fn read_contexts(directory: &Path) -> Vec<TargetContext> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let shards = entries
        .map(|entry| entry.path())
        .filter(|path| file_name_lossy(path).starts_with(SHARD_DIRECTORY_PREFIX));
    let mut directories: Vec<PathBuf> = shards.chain([directory.to_owned()]).collect();
    directories.sort();
    directories.iter().filter_map(|dir| read(&dir.join(CONTEXT_JSON))).collect()
}

/// Adds the contexts in the directory of a target to its results.
pub(crate) fn add_contexts_from_dir(target: &mut TargetRun, directory: &Path) {
    let mut merged = TargetContext::default();
    for context in read_contexts(directory) {
        merged.add_cluster(context.cluster_facts);
        merged.skips = context.skips;
    }
    add_context(target, merged);
}

/// Copies a context into its target's results: the properties of the clusters ("facts"), and the reasons for skipped
/// specs.
fn add_context(target: &mut TargetRun, context: TargetContext) {
    for (fact, values) in context.cluster_facts {
        let values: Vec<String> = values.into_iter().collect();
        target.facts.insert(format!("{CLUSTER_FACT_PREFIX}{fact}"), values.join("\n"));
    }
    target.roster.set_explained_skips(context.skips);
}

fn read(path: &Path) -> Option<TargetContext> {
    path.symlink_metadata().ok().filter(fs::Metadata::is_file)?;
    let context: TargetContext =
        serde_json::from_slice(&read_file_with_limit(path, MAX_CONTEXT_BYTES).ok()?).ok()?;
    (context.format == CONTEXT_JSON_FORMAT).then_some(context)
}
