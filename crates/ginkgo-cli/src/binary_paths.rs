//! Where the binaries of a run lie: in the directories of their packages, as under `ginkgo`, because suites look for files
//! beside their program.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use multibeam_runner::Notices;
use multibeam_runner::suites::cache;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use nix::unistd::{AccessFlags, access};

use crate::cache::path_hash;
use crate::packages::Package;

/// Keeps other commands from replacing or removing the binaries of this one, until it is dropped.
pub(crate) struct BinaryPaths<'a> {
    /// A file in the cache in which one byte is locked for each package.
    lock_file: Option<File>,
    scratch_dir: &'a Path,
    notices: Notices,
}

impl<'a> BinaryPaths<'a> {
    pub(crate) fn new(scratch: &'a Path, notices: Notices) -> Self {
        let locks = File::create(cache::directory(&notices).join("ginkgo-binaries.lock")).ok();
        Self { lock_file: locks, scratch_dir: scratch, notices }
    }

    /// The path for the binary of a package.
    pub(crate) fn claim(&self, package: &Package) -> PathBuf {
        let Package { directory, name, display_path, number, .. } = package;
        let binary_name = format!("{name}.test");
        if is_read_only(directory) {
            self.notices.warn(format_args!(
                "{display_path} is read-only, so its binary lies elsewhere, beside links to its files"
            ));
            let mirror = self.scratch_dir.join(number.to_string());
            // If this fails, the build says why.
            let _ = fs::create_dir(&mirror);
            let entries = fs::read_dir(directory).into_iter().flatten().flatten();
            for entry in entries.filter(|entry| entry.file_name() != *binary_name) {
                let _ = symlink(entry.path(), mirror.join(entry.file_name()));
            }
            mirror.join(binary_name)
        } else if self.try_lock_package(directory) {
            directory.join(binary_name)
        } else {
            directory.join(format!(
                "{name}{}.test",
                self.scratch_dir.file_name().unwrap_or_default().display()
            ))
        }
    }

    /// Returns `false` if another command has the lock.
    fn try_lock_package(&self, directory: &Path) -> bool {
        let byte_range = libc::flock {
            l_type: libc::F_WRLCK as _,
            l_whence: libc::SEEK_SET as _,
            l_start: path_hash(&directory.canonicalize().unwrap_or_default()).into(),
            l_len: 1,
            l_pid: 0,
        };
        self.lock_file.as_ref().is_none_or(|locks| {
            fcntl(locks, FcntlArg::F_OFD_SETLK(&byte_range)) != Err(Errno::EAGAIN)
        })
    }
}

pub(crate) fn is_read_only(directory: &Path) -> bool {
    access(directory, AccessFlags::W_OK).is_err()
}
