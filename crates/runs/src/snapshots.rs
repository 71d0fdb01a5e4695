//! Finds the snapshots of clusters among a run's files.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_kubernetes::snapshot::{INDEX_FILE, JOURNAL_FILE};
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::is_single_path_component;

/// A run's snapshot directory, with a subdirectory for each cluster. No target can have this name.
pub const SNAPSHOTS_DIR: &str = "_snapshot";

/// The finished snapshots of a target's clusters, with their names.
pub(crate) fn snapshots_of_target<'a>(
    run: &Path,
    target: &'a TargetJson,
) -> Vec<(&'a str, PathBuf)> {
    let names =
        target.clusters.iter().map(String::as_str).filter(|name| is_single_path_component(name));
    let snapshots = names.map(|name| (name, run.join(SNAPSHOTS_DIR).join(name)));
    snapshots.filter(|(_, directory)| directory.join(INDEX_FILE).is_file()).collect()
}

/// The journals in a snapshot, with the names of their nodes.
pub(crate) fn node_journals(snapshot: &Path) -> Vec<(String, PathBuf)> {
    let nodes = fs::read_dir(snapshot.join("hosts")).into_iter().flatten().flatten();
    let candidates = nodes.map(|node| {
        (node.file_name().to_string_lossy().into_owned(), node.path().join(JOURNAL_FILE))
    });
    let mut existing: Vec<_> = candidates
        .filter(|(_, file)| file.symlink_metadata().is_ok_and(|meta| meta.is_file()))
        .collect();
    existing.sort();
    existing
}
