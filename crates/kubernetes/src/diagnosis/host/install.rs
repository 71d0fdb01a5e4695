//! Installs the `multibeam` binary in a directory, with its loader and libraries if it needs them.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_files::AtomicFile;

use super::Executable;

/// The file name of the binary, and of its launcher script.
const BINARY_NAME: &str = "multibeam";

/// The directory next to the [`LAUNCHER_SCRIPT`] that holds the binary, the loader, and the libraries.
pub(crate) const LIBRARY_DIR: &str = "multibeam.lib";

/// The script that starts the binary with the bundled loader. The script passes absolute paths, because the binary
/// reuses them to start copies of itself in other working directories.
pub(crate) const LAUNCHER_SCRIPT: &str = r#"#!/bin/sh
lib=${0%/*}/multibeam.lib
case $lib in /*) ;; *) lib=$PWD/$lib ;; esac
exec "$lib/ld.so" --library-path "$lib" "$lib/multibeam" "$@"
"#;

impl Executable {
    /// Copies the binary into a directory, as `multibeam`. If it runs with a bundled loader and libraries, they are
    /// copied too, and `multibeam` is a launcher script.
    ///
    /// # Errors
    /// If a file cannot be read or written.
    pub fn install(&self, directory: &Path) -> io::Result<()> {
        let copy = |from: &Path, to: &Path| {
            let from = File::open(from)?;
            replace(to, &from, from.metadata()?.permissions())
        };
        if !self.has_explicit_loader() {
            return copy(self.file(), &directory.join(BINARY_NAME));
        }
        let lib = directory.join(LIBRARY_DIR);
        fs::create_dir_all(&lib)?;
        for (name, file) in self.libraries(&BTreeMap::new()).map_err(io::Error::other)? {
            copy(&file, &lib.join(name))?;
        }
        copy(self.file(), &lib.join(BINARY_NAME))?;
        replace(
            &directory.join(BINARY_NAME),
            LAUNCHER_SCRIPT.as_bytes(),
            Permissions::from_mode(0o755),
        )
    }
}

/// Replaces `path` by renaming a new file, because a running binary cannot be overwritten.
fn replace(path: &Path, mut content: impl io::Read, mode: Permissions) -> io::Result<()> {
    AtomicFile::new(path, path.with_file_name(".multibeam.new"))
        .write_with(|new| io::copy(&mut content, new).and_then(|_| new.set_permissions(mode)))
}
