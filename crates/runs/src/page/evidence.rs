//! Reads a target's evidence for the HTML report: the cluster state that workers captured when specs failed.

use std::path::Path;

use multibeam_evidence::record::{EVIDENCE_DIR, Evidence, FailedSpecEvidence};
use multibeam_files::files_below;
use multibeam_html_report::evidence::TargetEvidence;
use multibeam_support::files::read_limited;

use crate::files::read_lost_worker_files;

/// The size limit for one `evidence.json`.
const MAX_FILE_BYTES: usize = 4 << 20;

/// The size limit for all `evidence.json` files of a target together.
const MAX_TOTAL_BYTES: usize = 128 << 20;

/// Reads the evidence of a target and its shards. Unreadable files are skipped.
pub(super) fn read_failure_evidence(target_dir: &Path) -> TargetEvidence {
    let entries = std::fs::read_dir(target_dir).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let mut shards =
        Vec::from_iter(names.filter(|name| name.starts_with("shard-")).map(Some).chain([None]));
    shards.sort();
    let (mut evidence, mut remaining_bytes) = (TargetEvidence::default(), MAX_TOTAL_BYTES);
    let lost_worker_files = read_lost_worker_files(target_dir);
    for shard in shards {
        let root = Path::new(shard.as_deref().unwrap_or_default()).join(EVIDENCE_DIR);
        for path in files_below(&target_dir.join(&root)).map(|file| root.join(file)) {
            // If several files were named `evidence.json`, a number was inserted before the extension, so match only
            // the prefix and the suffix.
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if !name.starts_with("evidence.") || !name.ends_with(".json") {
                continue;
            }
            let bytes = read_limited(&target_dir.join(&path), MAX_FILE_BYTES.min(remaining_bytes))
                .unwrap_or_default();
            remaining_bytes -= bytes.len();
            match Evidence::read(&bytes) {
                Ok(mut file) => {
                    file.cluster.extend(shard.as_ref().map(|shard| format!("-{shard}")));
                    let directory = path.parent().unwrap_or(&root);
                    if let Some(spec) = file.spec.as_mut().filter(|_| lost_worker_files.is_some()) {
                        mark_missing(spec, &target_dir.join(directory));
                    }
                    evidence.add(&directory.to_string_lossy(), file);
                }
                Err(error) => {
                    tracing::warn!(%error, path = %path.display(), "evidence is left out")
                }
            }
        }
    }
    evidence.with_lost_files(lost_worker_files)
}

/// Keeps the HTML report from linking to missing files.
fn mark_missing(spec: &mut FailedSpecEvidence, directory: &Path) {
    let missing = spec.files.extract_if(.., |file| !directory.join(file).exists());
    spec.gaps.extend(missing.map(|file| format!("{file} was not in the ledger, and is lost")));
}
