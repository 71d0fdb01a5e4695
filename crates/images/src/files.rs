//! Reads files from a directory or a tar archive through one interface.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use multibeam_files::{read_at_most, read_head, walk_tar_seeking};
use multibeam_text::with_hint;
use sha2::{Digest as _, Sha256};

use crate::layers::{normalize_path, resolve_link};
use crate::limits::{MAX_ARCHIVE_BYTES, MAX_HEADER_BYTES, MAX_JSON_BYTES};
use crate::manifest::Digest;
use crate::unpack::{Compression, UnpackBudget, detect_compression, limit_exceeded};

/// The size of a header in a tar archive.
const TAR_BLOCK: u64 = 512;

/// The maximum length of a chain of links in an archive.
const MAX_LINK_DEPTH: usize = 40;

/// A file, or a part of one.
#[derive(Clone, Debug)]
pub(crate) struct FileSlice {
    file: Arc<File>,
    start: u64,
    len: u64,
}

/// Reads a [`FileSlice`] sequentially.
#[derive(Debug)]
pub(crate) struct FileSliceReader {
    slice: FileSlice,
    position: u64,
}

/// A directory, or an archive that is read like one.
#[derive(Debug)]
pub(crate) enum FileTree {
    Directory(PathBuf),
    Archive { file: Arc<File>, members: BTreeMap<String, ArchiveMember> },
}

#[derive(Debug)]
pub(crate) enum ArchiveMember {
    Data { start: u64, len: u64 },
    Link(String),
}

impl FileSlice {
    pub(crate) fn from_file(file: File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self { file: Arc::new(file), start: 0, len })
    }

    /// Opens a regular file. A pipe or a device could block forever.
    fn open(path: &Path) -> io::Result<Self> {
        if !fs::metadata(path)?.is_file() {
            return Err(io::Error::other("expected a regular file"));
        }
        Self::from_file(File::open(path)?)
    }

    /// The slice's `(device, inode, offset)`, which is the same whichever name or link it was opened through.
    pub(crate) fn identity(&self) -> io::Result<(u64, u64, u64)> {
        self.file.metadata().map(|file| (file.dev(), file.ino(), self.start))
    }

    /// Fails if the slice is longer than `max_bytes`.
    pub(crate) fn check_size(self, max_bytes: u64) -> io::Result<Self> {
        if self.len > max_bytes {
            return Err(limit_exceeded(format_args!("at most {max_bytes} bytes")));
        }
        Ok(self)
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn reader(&self) -> FileSliceReader {
        FileSliceReader { slice: self.clone(), position: 0 }
    }

    /// Reads all of a small file. A larger one is an error.
    pub(crate) fn read_to_vec(&self) -> io::Result<Vec<u8>> {
        read_head(self.clone().check_size(MAX_JSON_BYTES)?.reader(), MAX_JSON_BYTES)
    }

    pub(crate) fn compression(&self) -> io::Result<Option<Compression>> {
        Ok(detect_compression(&read_head(self.reader(), 4)?))
    }

    pub(crate) fn digest(&self) -> io::Result<Digest> {
        let mut hash = Sha256::new();
        let mut reader = self.reader();
        let mut buffer = vec![0; 1 << 16];
        loop {
            match reader.read(&mut buffer)? {
                0 => return Ok(Digest::from_hasher(hash)),
                read => hash.update(&buffer[..read]),
            }
        }
    }
}

impl Read for FileSliceReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let remaining = usize::try_from(self.slice.len - self.position).unwrap_or(usize::MAX);
        let length = buffer.len().min(remaining);
        let read =
            self.slice.file.read_at(&mut buffer[..length], self.slice.start + self.position)?;
        self.position += read as u64;
        Ok(read)
    }
}

impl FileTree {
    /// Opens an archive that is not compressed.
    pub(crate) fn archive(file: File) -> io::Result<Self> {
        let mut members = BTreeMap::new();
        let len = file.metadata()?.len();
        let mut budget = UnpackBudget::new(MAX_ARCHIVE_BYTES);
        walk_tar_seeking(&file, MAX_HEADER_BYTES, |entry| {
            budget.count_entry(&entry)?;
            let Some(name) = normalize_path(entry.path) else { return Ok(()) };
            let member = match entry.kind {
                tar::EntryType::Regular | tar::EntryType::Continuous => {
                    if entry.start.saturating_add(entry.size) > len {
                        return Err(io::Error::other("it ends in the middle of a file"));
                    }
                    ArchiveMember::Data { start: entry.start, len: entry.size }
                }
                tar::EntryType::Symlink | tar::EntryType::Link => {
                    // Hard link targets are relative to the archive's root.
                    let from = if entry.kind == tar::EntryType::Link { "" } else { &name };
                    ArchiveMember::Link(resolve_link(from, &String::from_utf8_lossy(entry.target)))
                }
                _ => return Ok(()),
            };
            members.insert(name, member);
            Ok(())
        })?;
        Ok(Self::Archive { file: Arc::new(file), members })
    }

    /// Opens a file.
    pub(crate) fn open(&self, name: &str) -> io::Result<FileSlice> {
        // A path from a manifest must not escape the directory.
        let name = normalize_path(name.as_bytes()).ok_or(io::ErrorKind::NotFound)?;
        let (file, members) = match self {
            Self::Directory(dir) => return FileSlice::open(&dir.join(name)),
            Self::Archive { file, members } => (file, members),
        };
        let mut name = &name;
        for _ in 0..MAX_LINK_DEPTH {
            match members.get(name) {
                Some(ArchiveMember::Data { start, len }) => {
                    return Ok(FileSlice { file: Arc::clone(file), start: *start, len: *len });
                }
                Some(ArchiveMember::Link(target)) => name = target,
                None => break,
            }
        }
        Err(io::ErrorKind::NotFound.into())
    }
}

/// Reads a configuration file, with a size limit.
pub(crate) fn read_small_file(path: &Path) -> io::Result<Vec<u8>> {
    read_at_most(File::open(path)?, MAX_JSON_BYTES)?
        .ok_or_else(|| limit_exceeded(format_args!("at most {MAX_JSON_BYTES} bytes")))
}

/// Opens an archive. A compressed one is first decompressed into `scratch`.
pub(crate) fn open_archive(path: &Path, scratch: &Path) -> io::Result<FileTree> {
    let archive = FileSlice::open(path)?;
    if archive.compression()?.is_none() {
        require_tar(path, &read_head(archive.reader(), TAR_BLOCK)?)?;
        return FileTree::archive(File::open(path)?);
    }
    let plain = scratch.join("archive.tar");
    let mut copy = BufWriter::with_capacity(1 << 18, File::create_new(&plain)?);
    UnpackBudget::new(MAX_ARCHIVE_BYTES)
        .unpack(archive.reader(), |content, _| io::copy(content, &mut copy))?;
    copy.flush()?;
    require_tar(path, &read_head(File::open(&plain)?, TAR_BLOCK)?)?;
    FileTree::archive(File::open(plain)?)
}

/// Fails with a helpful message unless `start`, the first block of the file, looks like a tar header.
fn require_tar(path: &Path, start: &[u8]) -> io::Result<()> {
    let is_full_block = start.len() as u64 == TAR_BLOCK;
    let is_empty = start.iter().all(|byte| *byte == 0);
    if is_empty || is_full_block && tar::Header::from_byte_slice(start).cksum().is_ok() {
        return Ok(());
    }
    Err(io::Error::other(if start.starts_with(b"\x7fELF") || start.starts_with(b"#!") {
        let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        let directory = directory.unwrap_or(Path::new(".")).display();
        with_hint(
            "it is a binary, not an image archive",
            format!("name its directory, {directory}, or pass it to --suite"),
        )
    } else {
        "it is not a tar archive".to_owned()
    }))
}
