//! Reads what a target of Multibeam ran on, and why it leaves specs out.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_results::context::{CLUSTER_FACT, CONTEXT_JSON, Context, FORMAT, SHARD_FOLDER};

use crate::files::{name, read_small};
use crate::limits::CONTEXT;
use crate::model::TargetRun;

/// The contexts in the directory of a target, and in those of its shards. They only explain results, so a file that
/// cannot be read is ignored.
pub fn contexts(directory: &Path) -> Vec<Context> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let shards =
        entries.map(|entry| entry.path()).filter(|path| name(path).starts_with(SHARD_FOLDER));
    let mut folders: Vec<PathBuf> = shards.chain([directory.to_owned()]).collect();
    folders.sort();
    folders.iter().filter_map(|folder| read(&folder.join(CONTEXT_JSON))).collect()
}

/// Adds the contexts in the directory of a target to its results.
pub(crate) fn add(target: &mut TargetRun, directory: &Path) {
    let mut sum = Context::default();
    for context in contexts(directory) {
        sum.add_cluster(context.cluster);
        sum.skips = context.skips;
    }
    add_context(target, sum);
}

/// Adds a context to the results of its target.
pub fn add_context(target: &mut TargetRun, context: Context) {
    for (what, values) in context.cluster {
        let values: Vec<String> = values.into_iter().collect();
        target.facts.insert(format!("{CLUSTER_FACT}{what}"), values.join("\n"));
    }
    target.roster.explain(context.skips);
}

fn read(path: &Path) -> Option<Context> {
    path.symlink_metadata().ok().filter(fs::Metadata::is_file)?;
    let context: Context = serde_json::from_slice(&read_small(path, CONTEXT).ok()?).ok()?;
    (context.format == FORMAT).then_some(context)
}
