//! Chooses the paths of compiled test binaries. As with `ginkgo`, they go into their package directories, because
//! suites look for files beside their executable.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use multibeam_support::cache;
use multibeam_support::notice::Notices;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use nix::unistd::{AccessFlags, access};

use crate::cache::path_hash;
use crate::packages::Package;

/// Assigns output paths to test binaries. While this value lives, it holds locks that keep other `multibeam ginkgo`
/// invocations from replacing or removing the binaries.
pub(crate) struct BinaryPaths<'a> {
    /// A shared file in the cache. Locking a package means locking one byte of this file, at the offset given by the
    /// hash of the package's path.
    lock_file: Option<File>,
    scratch_dir: &'a Path,
    notices: Notices,
}

impl<'a> BinaryPaths<'a> {
    pub(crate) fn new(scratch_dir: &'a Path, notices: Notices) -> Self {
        let lock_file = File::create(cache::directory(&notices).join("ginkgo-binaries.lock")).ok();
        Self { lock_file, scratch_dir, notices }
    }

    /// Reserves a path for a package's binary. A read-only package is mirrored with symlinks in the scratch directory.
    /// If another invocation has locked the package, the binary gets a unique name.
    pub(crate) fn reserve_path(&self, package: &Package) -> PathBuf {
        let Package { directory, name, display_path, number, .. } = package;
        let binary_name = format!("{name}.test");
        if is_read_only(directory) {
            self.notices.warn(format_args!(
                "{display_path} is read-only, so its binary lies elsewhere, beside links to its files"
            ));
            let mirror = self.scratch_dir.join(number.to_string());
            // If the directory cannot be created, the build fails later and reports the error.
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
        self.lock_file.as_ref().is_none_or(|lock_file| {
            fcntl(lock_file, FcntlArg::F_OFD_SETLK(&byte_range)) != Err(Errno::EAGAIN)
        })
    }
}

pub(crate) fn is_read_only(directory: &Path) -> bool {
    access(directory, AccessFlags::W_OK).is_err()
}
