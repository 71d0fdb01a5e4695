//! The folder in which `merge` works. It does not outlive the process, however that ends.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use multibeam_images::internal::LockedTempDir as Folder;

use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// A shell script that waits for the end of its input, which comes when this process ends, and removes the folder.
const CLEANUP_SCRIPT: &str = r#"trap '' HUP INT TERM; read -r _; rm -rf -- "$1""#;

/// A hidden folder. If it stays all the same, because there is no shell or the machine went down, the next one that is
/// made beside it removes it.
pub(super) struct MergeScratchDir {
    directory: Folder,
    /// It is dropped after the folder, which removes itself.
    _cleanup: Option<CleanupProcess>,
}

struct CleanupProcess(Child);

impl MergeScratchDir {
    pub(super) fn new(parent: &Path) -> Result<Self, Error> {
        let directory = Folder::new(parent).or_fail(ErrorKind::Environment)?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", CLEANUP_SCRIPT, "sh"]).arg(directory.path()).process_group(0);
        // It shares the output, so whoever reads that to its end also waits for it.
        let cleanup = shell.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().ok();
        Ok(Self { directory, _cleanup: cleanup.map(CleanupProcess) })
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }
}

impl Drop for CleanupProcess {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
