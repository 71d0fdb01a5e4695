//! Reads conformance results from tar archives, plain or compressed, in a single pass.

mod guard;

use std::cell::Cell;
use std::io::{self, BufReader, Read};
use std::path::Path;

use multibeam_files::{
    ArchiveFormat, ByteCountingReader, Entry, Gzip, read_head, safe_entry_path, skip_padding,
    walk_tar,
};
use tar::EntryType;

use super::collector::EvidenceCollector;
use super::{EntryFault, InputError};
use crate::evidence::{Evidence, FileKind};
use crate::limits::MAX_ENTRY_HEADER_BYTES;
use guard::DecompressionGuard;

/// How much of an entry's name is shown in a message.
const MAX_DISPLAYED_NAME_CHARS: usize = 120;

/// The base-2 logarithm of the memory that a zstd stream may use. The usual compression levels need less.
const ZSTD_WINDOW_LOG_MAX: u32 = 25;

/// How many bytes are needed to recognise an archive: a block of a tar file.
const DETECTION_BYTES: u64 = 512;

/// Called for each entry with the path, size, and content of a file, or with `None` for a directory. For a link, it
/// gets the path and an error, and may ignore that.
pub(super) type Visitor<'a> = &'a mut dyn FnMut(
    Result<Option<(&str, u64, &mut dyn Read)>, (&str, InputError)>,
) -> Result<(), InputError>;

/// Reads an archive. Returns `None` if the stream is not an archive.
pub(super) fn read(
    input: impl Read,
    display_path: &str,
) -> Result<Option<Vec<Evidence>>, InputError> {
    let mut collector = EvidenceCollector::new(display_path.to_owned());
    let is_archive = visit_entries(input, display_path, &mut |entry| match entry {
        Ok(Some((path, size, content))) => {
            collector.add_entry(path, FileKind::File, size, || Ok(content))
        }
        Ok(None) => collector.count_entry(),
        Err((_, error)) => Err(error),
    })?;
    is_archive.then(|| collector.finish(Path::new(""))).transpose()
}

/// Calls the visitor for each entry. Returns false if the stream is not an archive.
pub(super) fn visit_entries(
    mut input: impl Read,
    display_path: &str,
    visitor: Visitor<'_>,
) -> Result<bool, InputError> {
    let io_error = |source| InputError::Io { path: display_path.to_owned(), source };
    let head = read_head(&mut input, DETECTION_BYTES).map_err(io_error)?;
    let format = ArchiveFormat::from_head(&head);
    let compressed_bytes = &Cell::new(0);
    let compressed = ByteCountingReader(io::Cursor::new(head).chain(input), compressed_bytes);
    match format {
        // For a plain archive, only the guard's size limit matters: the compression ratio is always 1.
        Some(ArchiveFormat::Tar) => {
            // A plain archive has no checksum. Truncation between two files shows only as a missing end marker, in
            // which case `walk` returns 0.
            if walk(DecompressionGuard::new(compressed, compressed_bytes), display_path, visitor)?
                == 0
            {
                return Err(archive_error(io::Error::other("it is cut off"), display_path));
            }
        }
        Some(ArchiveFormat::Gzip) => {
            walk(
                DecompressionGuard::new(Gzip::new(BufReader::new(compressed)), compressed_bytes),
                display_path,
                visitor,
            )?;
        }
        Some(ArchiveFormat::Zstd) => {
            let corrupt_error =
                |source| InputError::Archive { path: display_path.to_owned(), source };
            let mut decoder = zstd::Decoder::new(compressed).map_err(corrupt_error)?;
            decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).map_err(corrupt_error)?;
            walk(DecompressionGuard::new(decoder, compressed_bytes), display_path, visitor)?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Visits all entries, and returns the number of trailing zero bytes that the tar parser left unread. A tar file ends
/// with two blocks of zeros, and the parser reads only the first, so 0 means an incomplete end marker.
fn walk(
    mut input: impl Read,
    display_path: &str,
    visitor: Visitor<'_>,
) -> Result<usize, InputError> {
    walk_tar(&mut input, MAX_ENTRY_HEADER_BYTES, |entry| {
        visit_entry(entry, visitor, display_path).map_err(io::Error::other)
    })
    // Read to the end of the stream, because only there does the decoder verify the checksum.
    .and_then(|()| skip_padding(input))
    .map_err(|error| error.downcast().unwrap_or_else(|error| archive_error(error, display_path)))
}

/// Passes an entry to the visitor. Rejects links, devices, sparse files, and paths that escape the archive.
fn visit_entry(
    entry: Entry<'_>,
    visitor: Visitor<'_>,
    display_path: &str,
) -> Result<(), InputError> {
    let name = String::from_utf8_lossy(entry.path).into_owned();
    let error = |fault| {
        let entry = name.chars().take(MAX_DISPLAYED_NAME_CHARS).collect();
        InputError::Entry { path: display_path.to_owned(), entry, fault }
    };
    let refuse = |fault| Err(error(fault));
    let Some(relative_path) = safe_entry_path(&name) else { return refuse(EntryFault::Path) };
    match entry.kind {
        EntryType::Regular | EntryType::Continuous => {
            visitor(Ok(Some((&relative_path, entry.size, entry.content))))
                .map_err(|error| attribute_to_archive(error, display_path))
        }
        EntryType::Directory | EntryType::XGlobalHeader => visitor(Ok(None)),
        EntryType::Symlink | EntryType::Link => {
            visitor(Err((&relative_path, error(EntryFault::Link))))
        }
        EntryType::GNUSparse => refuse(EntryFault::Sparse),
        _ => refuse(EntryFault::Device),
    }
}

/// Turns an error about an entry into one about the archive.
fn attribute_to_archive(error: InputError, display_path: &str) -> InputError {
    match error {
        InputError::Io { source, .. } => archive_error(source, display_path),
        error => error,
    }
}

/// The error for a limit that was reached, or else for a damaged archive.
fn archive_error(source: io::Error, display_path: &str) -> InputError {
    let path = display_path.to_owned();
    match guard::find_limit_cause(&source) {
        Some(limit) => InputError::Limit { path, what: limit.to_string() },
        None => InputError::Archive { path, source },
    }
}

#[cfg(test)]
mod tests;
