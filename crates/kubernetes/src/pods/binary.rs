//! Reads and compresses the `multibeam` binary, so that it can be copied into worker pods.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use multibeam_text::Hinted;
use sha2::{Digest, Sha256};
use tokio::sync::OnceCell;

use crate::diagnosis::host::{Executable, LAUNCHER_SCRIPT, LIBRARY_DIR};

/// The temporary name of the binary, or its launcher script, until it has been tested in the pod.
const STAGING_NAME: &str = "new";

/// A Linux binary that can be copied into pods.
#[derive(Debug)]
pub struct WorkerBinary {
    executable: Executable,
    /// The architecture that it is for, as Kubernetes calls it.
    pub architecture: &'static str,
    /// The compressed binary. Compression is slow, so it is deferred until the first pod needs it.
    compressed: OnceCell<CompressedFile>,
    /// This host's libraries, compressed. Prepared only if the binary fails to start with the libraries of a pod's
    /// image.
    libraries: OnceCell<Vec<CompressedFile>>,
}

/// A file, ready to be sent.
#[derive(Debug)]
pub(super) struct CompressedFile {
    /// The file's path below the directory of the worker.
    pub(super) name: String,
    /// Compressed with gzip.
    pub(super) bytes: Bytes,
    /// The SHA-256 of the uncompressed file, in hex.
    pub(super) sha256: String,
}

/// A file cannot be copied into pods.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum WorkerBinaryError {
    /// The file cannot be read.
    #[message("cannot read the binary {}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error of the file system.
        #[source]
        source: io::Error,
    },
    /// The binary is for another OS or architecture.
    #[message(
        "{} is not a Linux binary for amd64 or arm64, which worker pods need",
        path.display()
    )]
    #[hint("name one with pods.program in the run file")]
    Foreign {
        /// The file.
        path: PathBuf,
    },
}

impl WorkerBinary {
    /// The binary at `path`.
    ///
    /// # Errors
    /// If it cannot be read, or cannot run in a pod.
    pub fn at(path: &Path) -> Result<Self, WorkerBinaryError> {
        Self::new(Executable::at(path))
    }

    /// The current process's binary.
    ///
    /// # Errors
    /// As [`WorkerBinary::at`].
    pub fn current() -> Result<Self, WorkerBinaryError> {
        Self::new(Executable::current())
    }

    fn new(executable: Executable) -> Result<Self, WorkerBinaryError> {
        let path = executable.file();
        let head = File::open(path).and_then(|file| multibeam_files::read_head(file, 64));
        let head =
            head.map_err(|source| WorkerBinaryError::Unreadable { path: path.to_owned(), source })?;
        let architecture = architecture(&head)
            .ok_or_else(|| WorkerBinaryError::Foreign { path: path.to_owned() })?;
        Ok(Self {
            executable,
            architecture,
            compressed: OnceCell::new(),
            libraries: OnceCell::new(),
        })
    }

    /// The compressed binary.
    pub(super) async fn compressed(&self) -> Result<&CompressedFile, WorkerBinaryError> {
        let work = |binary: &Executable| {
            compress_file(STAGING_NAME.to_owned(), &std::fs::read(binary.file())?)
        };
        self.compressed.get_or_try_init(|| self.run_blocking(work)).await
    }

    /// The binary's loader and libraries from this host, and its launcher script. Empty if the binary is static, or
    /// does not run on this host either.
    pub(super) async fn libraries(&self) -> Result<&[CompressedFile], WorkerBinaryError> {
        let work = |binary: &Executable| {
            let mut packed = Vec::new();
            for (name, file) in binary.libraries(&BTreeMap::new()).unwrap_or_default() {
                packed.push(compress_file(format!("{LIBRARY_DIR}/{name}"), &std::fs::read(file)?)?);
            }
            if !packed.is_empty() {
                packed.push(compress_file(STAGING_NAME.to_owned(), LAUNCHER_SCRIPT.as_bytes())?);
            }
            Ok(packed)
        };
        self.libraries.get_or_try_init(|| self.run_blocking(work)).await.map(Vec::as_slice)
    }

    async fn run_blocking<T: Send + 'static>(
        &self,
        work: fn(&Executable) -> io::Result<T>,
    ) -> Result<T, WorkerBinaryError> {
        let binary = self.executable.clone();
        let result = tokio::task::spawn_blocking(move || work(&binary)).await;
        let path = self.executable.file().to_owned();
        result
            .map_err(io::Error::other)
            .flatten()
            .map_err(|source| WorkerBinaryError::Unreadable { path, source })
    }
}

pub(super) fn compress_file(name: String, content: &[u8]) -> io::Result<CompressedFile> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
    packer.write_all(content)?;
    let sha256 = hex::encode(Sha256::digest(content));
    Ok(CompressedFile { name, bytes: packer.finish()?.into(), sha256 })
}

/// The architecture of an ELF file.
fn architecture(binary: &[u8]) -> Option<&'static str> {
    let machine = binary.strip_prefix(b"\x7fELF")?.get(14..16)?;
    match machine {
        [62, 0] => Some("amd64"),
        [183, 0] => Some("arm64"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_architecture_is_read_from_the_elf_header() {
        let this = std::env::current_exe().unwrap();
        let expected = if cfg!(target_arch = "x86_64") { "amd64" } else { "arm64" };
        assert_eq!(WorkerBinary::at(&this).unwrap().architecture, expected);
        let mut head = b"\x7fELF".to_vec();
        head.resize(64, 0);
        head[18] = 8;
        assert_eq!(architecture(&head), None, "a processor that has no image");
        let script = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(script.path(), "#!/bin/sh\n").unwrap();
        assert!(matches!(WorkerBinary::at(script.path()), Err(WorkerBinaryError::Foreign { .. })));
    }
}
