//! Writes kubeconfigs and token files atomically, with restrictive permissions.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use kube::config::Kubeconfig;
use multibeam_files::AtomicFile;

use crate::client::error::ClusterError;

pub(crate) fn write_kubeconfig(
    cluster: &str,
    kubeconfig: &Kubeconfig,
    dir: &Path,
) -> Result<PathBuf, ClusterError> {
    // JSON is valid YAML, so no YAML writer is needed.
    let json = serde_json::to_vec_pretty(kubeconfig).map_err(io::Error::other);
    let cluster = cluster.to_owned();
    let path = dir.join("kubeconfig");
    match json.and_then(|json| replace_file(&path, &json, 0o600)) {
        Ok(()) => Ok(path),
        Err(source) => Err(ClusterError::WriteKubeconfig { cluster, path, source }),
    }
}

/// Replaces the file atomically, so that readers see either the old or the new content.
pub(crate) fn replace_file(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    AtomicFile::new(path, path.with_added_extension("partial")).mode(mode).synced().write(content)
}

/// Why renewed tokens cannot be written to the user's kubeconfig.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReplaceError {
    #[error("{} ({source})", .file.display())]
    Io { file: PathBuf, source: io::Error },
    #[error("the old ones cannot be found in it")]
    NotFound,
}

/// Applies the `(old, new)` string replacements to the user's kubeconfig files, and preserves everything else,
/// including comments. Holds kubectl's lock file while writing.
pub(crate) fn replace_in_kubeconfigs(
    files: &[PathBuf],
    replacements: &[(&str, &str)],
) -> Result<(), ReplaceError> {
    let changes = replacements.iter().filter(|(old, new)| !old.is_empty() && old != new);
    let changes: Vec<_> = changes.collect();
    let mut is_replaced = changes.is_empty();
    // A pipe cannot be written back.
    for file in files.iter().filter(|file| file.is_file()) {
        let failed = |source| ReplaceError::Io { file: file.clone(), source };
        let old = crate::client::bounded_file::read_text(file).map_err(failed)?;
        let new = changes.iter().fold(old.clone(), |text, (old, new)| text.replace(old, new));
        if new == old {
            continue;
        }
        is_replaced = true;
        // Preserve a symbolic link by replacing its target.
        let target = fs::canonicalize(file).map_err(failed)?;
        let mode = fs::metadata(&target).map_err(failed)?.permissions().mode();
        let lock = target.with_added_extension("lock");
        OpenOptions::new().write(true).create_new(true).open(&lock).map_err(failed)?;
        let write_result = replace_file(&target, new.as_bytes(), mode & 0o777);
        let unlock_result = fs::remove_file(&lock);
        write_result.and(unlock_result).map_err(failed)?;
    }
    if is_replaced { Ok(()) } else { Err(ReplaceError::NotFound) }
}
