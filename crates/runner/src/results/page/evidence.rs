//! Reads the evidence of a target for the run's page: what workers saw in the cluster when specs failed.

use std::path::Path;

use multibeam_evidence::record::{FOLDER, Record, Spec};
use multibeam_report::evidence::Collected;
use multibeam_rt::walk::files_below;

use crate::results::runs::files::lost;
use crate::support::files::read;

/// The most bytes of one `evidence.json`.
const MAX_FILE_BYTES: usize = 4 << 20;

/// The most bytes of all such files in a target together.
const MAX_TOTAL_BYTES: usize = 128 << 20;

/// The evidence of a target, also that of its shards. Files that cannot be read are left out.
pub(super) fn collected(target: &Path) -> Collected {
    let entries = std::fs::read_dir(target).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let mut shards =
        Vec::from_iter(names.filter(|name| name.starts_with("shard-")).map(Some).chain([None]));
    shards.sort();
    let (mut all, mut left) = (Collected::default(), MAX_TOTAL_BYTES);
    let lost = lost(target);
    for shard in shards {
        let root = Path::new(shard.as_deref().unwrap_or_default()).join(FOLDER);
        for path in files_below(&target.join(&root)).map(|file| root.join(file)) {
            // A second file with the same name has a number.
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if !name.starts_with("evidence.") || !name.ends_with(".json") {
                continue;
            }
            let bytes = read(&target.join(&path), MAX_FILE_BYTES.min(left)).unwrap_or_default();
            left -= bytes.len();
            match Record::read(&bytes) {
                Ok(mut file) => {
                    file.evidence.cluster.extend(shard.as_ref().map(|shard| format!("-{shard}")));
                    let folder = path.parent().unwrap_or(&root);
                    if let Some(spec) = file.evidence.spec.as_mut().filter(|_| lost.is_some()) {
                        mark_missing(spec, &target.join(folder));
                    }
                    all.add_record(&folder.to_string_lossy(), file);
                }
                Err(error) => {
                    tracing::warn!(%error, path = %path.display(), "evidence is left out")
                }
            }
        }
    }
    all.with_lost(lost)
}

/// Keeps the page from linking to files that are gone.
fn mark_missing(spec: &mut Spec, folder: &Path) {
    let gone = spec.files.extract_if(.., |file| !folder.join(file).exists());
    spec.gaps.extend(gone.map(|file| format!("{file} was not in the ledger, and is lost")));
}
