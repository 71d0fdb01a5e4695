//! A private directory for files with secrets: the kubeconfig and token for suite processes, or their unredacted
//! output.
//!
//! The directory is under the system's temporary directory, never next to the process output, which users share. It is
//! removed when the worker exits, even after `kill -9`. After a power failure, the next worker removes it.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

const PREFIX: &str = "multibeam-credentials-";

/// A directory that containers can write to, even if their root file system is read-only.
const SHARED_MEMORY_DIR: &str = "/dev/shm";

/// A directory that only this user can enter.
#[derive(Debug)]
pub(super) struct CredentialsDirectory {
    directory: TempDir,
    /// A shell that removes the directory when its stdin closes, as it does when the worker is killed.
    remover: Option<Child>,
    /// Tells other workers, and systemd's cleaner of temporary files, that the directory is in use.
    _lock: File,
}

impl CredentialsDirectory {
    pub(super) fn create() -> io::Result<Self> {
        let temporary = std::path::absolute(std::env::temp_dir())?;
        Self::create_in(&temporary)
            .or_else(|error| Self::create_in(Path::new(SHARED_MEMORY_DIR)).map_err(|_| error))
    }

    fn create_in(parent: &Path) -> io::Result<Self> {
        remove_abandoned(parent);
        let mut builder = tempfile::Builder::new();
        builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700));
        let directory = builder.tempdir_in(parent)?;
        let lock = File::open(directory.path())?;
        // Ignore errors: some network file systems cannot lock directories. There, other workers cannot take the lock
        // either, so they never remove the directory.
        let _ = lock.lock();
        // In a container image without a shell, spawning fails. That is harmless: temporary files are deleted with the
        // container.
        let remover = Command::new("/bin/sh")
            .args(["-c", r#"read -r _; rm -rf -- "$0""#])
            .arg(directory.path())
            .current_dir("/")
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        Ok(Self { directory, remover: remover.ok(), _lock: lock })
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }
}

impl Drop for CredentialsDirectory {
    fn drop(&mut self) {
        if let Some(mut remover) = self.remover.take() {
            // `wait` closes the shell's stdin.
            let _ = remover.wait();
        }
    }
}

/// Removes this user's directories that no worker has locked.
fn remove_abandoned(parent: &Path) {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    let candidates =
        entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
    let paths: Vec<PathBuf> = candidates.map(|entry| entry.path()).collect();
    for path in paths {
        let user = nix::unistd::geteuid().as_raw();
        let is_owned_by_user =
            fs::symlink_metadata(&path).is_ok_and(|meta| meta.is_dir() && meta.uid() == user);
        // Skip empty directories: another worker may have just created one, and not locked it yet.
        let has_files = || fs::read_dir(&path).is_ok_and(|mut files| files.next().is_some());
        if is_owned_by_user
            && has_files()
            && File::open(&path).is_ok_and(|dir| dir.try_lock().is_ok())
        {
            let _ = fs::remove_dir_all(&path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_credentials_are_removed() {
        let parent = tempfile::tempdir().unwrap();
        let in_use = CredentialsDirectory::create_in(parent.path()).unwrap();
        assert_eq!(fs::metadata(in_use.path()).unwrap().mode() & 0o777, 0o700);
        let [abandoned, foreign] = [PREFIX, "other"].map(|name| parent.path().join(name));
        for directory in [&abandoned, &foreign, in_use.path()] {
            fs::create_dir_all(directory).unwrap();
            fs::write(directory.join("token"), "sesame").unwrap();
        }
        drop(CredentialsDirectory::create_in(parent.path()).unwrap());
        assert!(!abandoned.exists());
        assert!(foreign.exists());
        assert!(in_use.path().join("token").exists());
        drop(in_use);
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 1);
    }
}
