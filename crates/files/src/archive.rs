//! Walks the entries of an untrusted tar archive. The caller validates each entry.
//!
//! The `tar` library reads long names and extended headers into memory, whatever their size. This module therefore
//! gives the library a reader that fails when a header is too large.

use std::cell::Cell;
use std::io::{self, Read, Seek, SeekFrom};

use tar::{Archive, Entries, EntryType};

/// An entry of a tar archive.
#[non_exhaustive]
pub struct Entry<'a> {
    /// Whether the entry is a file, a directory, a link, or something else.
    pub kind: EntryType,
    /// The raw path. It may point outside the archive's root.
    pub path: &'a [u8],
    /// The target of a link.
    pub target: &'a [u8],
    /// The bytes of headers and padding since the content of the previous entry.
    pub header_size: u64,
    /// The offset of the content in the archive.
    pub start: u64,
    /// The size of the content.
    pub size: u64,
    /// The content. Unread bytes are skipped.
    pub content: &'a mut dyn Read,
}

/// The headers of an entry exceed the limit. A walk returns this inside an [`io::Error`].
#[derive(Debug, thiserror::Error)]
#[error("expected at most {} MiB in a file's header, got more", .0 >> 20)]
pub struct HeaderTooLarge(u64);

/// Calls `visit` for each entry, and stops at the first error. An entry's headers may have at most `max_header` bytes.
///
/// The walk stops at the archive's end marker. To verify a compressed archive's checksum, the caller must read the rest
/// of `input`.
pub fn walk_tar(
    input: impl Read,
    max_header: u64,
    visit: impl FnMut(Entry<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let limit = &HeaderLimit { max_header, ..HeaderLimit::default() };
    walk(Archive::new(HeaderLimitedReader { input, limit }).entries()?, limit, visit)
}

/// An entry's path without empty and `.` components; `None` if it leads out of the archive, here or on Windows, where a
/// backslash is a separator.
pub fn safe_entry_path(name: &str) -> Option<String> {
    let escapes = name.starts_with('/') || name.split(['/', '\\']).any(|part| part == "..");
    let parts = name.split('/').filter(|part| !matches!(*part, "" | "."));
    (!escapes).then(|| parts.collect::<Vec<_>>().join("/"))
}

/// Like [`walk_tar`], but seeks past the content that `visit` does not read.
pub fn walk_tar_seeking(
    input: impl Read + Seek,
    max_header: u64,
    visit: impl FnMut(Entry<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let limit = &HeaderLimit { max_header, ..HeaderLimit::default() };
    walk(Archive::new(HeaderLimitedReader { input, limit }).entries_with_seek()?, limit, visit)
}

fn walk(
    entries: Entries<'_, impl Read>,
    limit: &HeaderLimit,
    mut visit: impl FnMut(Entry<'_>) -> io::Result<()>,
) -> io::Result<()> {
    for entry in entries {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        let start = limit.position.get();
        let size = entry.size();
        let stored_size = if kind.is_gnu_sparse() { entry.header().entry_size()? } else { size };
        let header_size = start.saturating_sub(limit.header_start.get());
        limit.header_start.set(start.saturating_add(stored_size));
        let path = &entry.path_bytes().into_owned();
        let target = &entry.link_name_bytes().unwrap_or_default().into_owned();
        visit(Entry { kind, path, target, header_size, start, size, content: &mut entry })?;
        // Reject a sparse file with a PAX header. That header can override `stored_size`, so the offset of the next
        // header, on which the limit depends, would be unknown.
        if kind.is_gnu_sparse() && entry.pax_extensions()?.is_some() {
            return Err(io::Error::other("a sparse file has an extended header"));
        }
    }
    Ok(())
}

/// How far an archive may be read: `max_header` bytes beyond the start of the next header.
#[derive(Default)]
struct HeaderLimit {
    max_header: u64,
    header_start: Cell<u64>,
    position: Cell<u64>,
}

/// A reader that fails beyond a [`HeaderLimit`].
struct HeaderLimitedReader<'a, R> {
    input: R,
    limit: &'a HeaderLimit,
}

impl<R: Read> Read for HeaderLimitedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let HeaderLimit { max_header, header_start, position } = self.limit;
        if position.get() > header_start.get().saturating_add(*max_header) {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, HeaderTooLarge(*max_header)));
        }
        let count = self.input.read(buffer)?;
        position.set(position.get() + count as u64);
        Ok(count)
    }
}

impl<R: Seek> Seek for HeaderLimitedReader<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = self.input.seek(to)?;
        self.limit.position.set(position);
        Ok(position)
    }
}
