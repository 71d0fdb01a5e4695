//! The temporary directory of `multibeam merge`, which is deleted even if the process is killed.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use multibeam_images::LockedTempDir;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};

/// A shell script that deletes the directory when its stdin closes, which happens when this process exits.
const CLEANUP_SCRIPT: &str = r#"trap '' HUP INT TERM; read -r _; rm -rf -- "$1""#;

/// A hidden temporary directory. It can be left behind if there is no shell or the machine crashes. Creating another
/// such directory in the same parent deletes the leftover.
pub(super) struct MergeScratchDir {
    directory: LockedTempDir,
    /// Declared last, so that it is killed only after `directory` has deleted itself.
    _cleanup: Option<CleanupProcess>,
}

struct CleanupProcess(Child);

impl MergeScratchDir {
    pub(super) fn new(parent: &Path) -> Result<Self, Error> {
        let directory = LockedTempDir::new(parent).or_fail(ErrorKind::Environment)?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", CLEANUP_SCRIPT, "sh"]).arg(directory.path()).process_group(0);
        // The shell inherits stdout, so a caller that reads stdout to EOF also waits for the cleanup.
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
