//! Paths in a run file.

use std::path::{Component, Path, PathBuf};

/// Resolves a path in a run file that lies in `directory`.
pub(super) fn absolute(directory: &Path, path: &str) -> PathBuf {
    // Only "." is removed: ".." may lead through a symbolic link.
    directory.join(path).components().filter(|part| *part != Component::CurDir).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absolute_paths_stay_and_dots_go() {
        let directory = Path::new("/runs/here");
        assert_eq!(absolute(directory, "/bin/e2e"), Path::new("/bin/e2e"));
        assert_eq!(absolute(directory, "./a/./b"), Path::new("/runs/here/a/b"));
        assert_eq!(absolute(directory, "."), Path::new("/runs/here"));
    }
}
