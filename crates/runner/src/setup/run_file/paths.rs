//! Resolves relative paths in a run file.

use std::path::{Component, Path, PathBuf};

/// Resolves `path` against `directory`, which contains the run file.
pub(super) fn resolve_path(directory: &Path, path: &str) -> PathBuf {
    // Only "." is removed: ".." may lead through a symbolic link.
    directory.join(path).components().filter(|part| *part != Component::CurDir).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absolute_paths_are_kept_and_dot_components_are_removed() {
        let directory = Path::new("/runs/here");
        assert_eq!(resolve_path(directory, "/bin/e2e"), Path::new("/bin/e2e"));
        assert_eq!(resolve_path(directory, "./a/./b"), Path::new("/runs/here/a/b"));
        assert_eq!(resolve_path(directory, "."), Path::new("/runs/here"));
    }
}
