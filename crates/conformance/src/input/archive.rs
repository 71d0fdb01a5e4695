//! Reads tar archives, plain or compressed, once from beginning to end.

mod guard;

use std::cell::Cell;
use std::io::{self, BufReader, Read};
use std::path::{Component, Path};

use multibeam_files::{Counted, Entry, Gzip, read_head, skip_padding, walk_tar};
use tar::EntryType;

use super::collector::{Collector, Reading};
use super::{EntryFault, InputError};
use crate::evidence::{Evidence, FileKind};
use crate::limits::HEADERS;
use guard::Guard;

/// How much of an entry's name is shown in a message.
const SHOWN: usize = 120;

/// The base-2 logarithm of the memory that a zstd stream may use. The usual compression levels need less.
const ZSTD_WINDOW: u32 = 25;

/// How many bytes are needed to recognise an archive: a block of a tar file.
const HEAD: u64 = 512;

/// How an archive is compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Compression {
    None,
    Gzip,
    Zstd,
}

impl Compression {
    /// The compression according to the first bytes; `None` if it is not an archive.
    fn from_head(head: &[u8]) -> Option<Self> {
        match head {
            [0x1f, 0x8b, ..] => Some(Self::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Self::Zstd),
            _ if head.get(257..262) == Some(b"ustar") => Some(Self::None),
            _ => None,
        }
    }
}

/// Gets each entry: the path, size, and content of a file, or `None` for a directory.
pub(super) type Visitor<'a> =
    &'a mut dyn FnMut(Option<(&str, u64, &mut dyn Read)>) -> Result<(), InputError>;

/// Reads an archive. Returns `None` if the stream does not begin like one.
pub(super) fn read(
    input: impl Read,
    shown: &str,
    reading: Reading,
) -> Result<Option<Vec<Evidence>>, InputError> {
    let mut collector = Collector::new(shown.to_owned(), reading);
    let is_archive = visit(input, shown, &mut |entry| match entry {
        Some((path, size, content)) => collector.entry(path, FileKind::File, size, || Ok(content)),
        None => collector.count_entry(),
    })?;
    is_archive.then(|| collector.finish(Path::new(""))).transpose()
}

/// Shows all entries to a visitor. Returns false if the stream does not begin like an archive.
pub(super) fn visit(
    mut input: impl Read,
    shown: &str,
    visitor: Visitor<'_>,
) -> Result<bool, InputError> {
    let io = |source| InputError::Io { path: shown.to_owned(), source };
    let head = read_head(&mut input, HEAD).map_err(io)?;
    let Some(compression) = Compression::from_head(&head) else { return Ok(false) };
    let counter = &Cell::new(0);
    let compressed = Counted(io::Cursor::new(head).chain(input), counter);
    match compression {
        // A plain archive is not decompressed, so the ratio is always 1.
        Compression::None => {
            // It has no checksum, so only its end mark shows that it was not cut between two files.
            if walk(Guard::new(compressed, counter), shown, visitor)? == 0 {
                return Err(explain(io::Error::other("it is cut off"), shown));
            }
        }
        Compression::Gzip => {
            walk(Guard::new(Gzip::new(BufReader::new(compressed)), counter), shown, visitor)?;
        }
        Compression::Zstd => {
            let broken = |source| InputError::Archive { path: shown.to_owned(), source };
            let mut decoder = zstd::Decoder::new(compressed).map_err(broken)?;
            decoder.window_log_max(ZSTD_WINDOW).map_err(broken)?;
            walk(Guard::new(decoder, counter), shown, visitor)?;
        }
    }
    Ok(true)
}

/// Visits all entries, and returns the number of zeros behind the first block of the end mark.
fn walk(mut input: impl Read, shown: &str, visitor: Visitor<'_>) -> Result<usize, InputError> {
    walk_tar(&mut input, HEADERS, |entry| member(entry, visitor, shown).map_err(io::Error::other))
        // The checksum of a compressed archive is only compared at the end of the stream.
        .and_then(|()| skip_padding(input))
        .map_err(|error| error.downcast().unwrap_or_else(|error| explain(error, shown)))
}

/// Shows an entry to the visitor, unless it is of a kind or has a path that results never have.
fn member(entry: Entry<'_>, visitor: Visitor<'_>, shown: &str) -> Result<(), InputError> {
    let name = String::from_utf8_lossy(entry.path).into_owned();
    let refuse = |fault| {
        let entry = name.chars().take(SHOWN).collect();
        Err(InputError::Entry { path: shown.to_owned(), entry, fault })
    };
    let mut inside = Vec::new();
    for component in Path::new(&name).components() {
        match component {
            Component::Normal(part) => inside.push(part.to_string_lossy()),
            Component::CurDir => {}
            _ => return refuse(EntryFault::Path),
        }
    }
    // On Windows, where the archive may come from or be unpacked, a backslash is a separator.
    if inside.iter().any(|part| part.split('\\').any(|part| part == "..")) {
        return refuse(EntryFault::Path);
    }
    let inside = inside.join("/");
    match entry.kind {
        EntryType::Regular | EntryType::Continuous => {
            visitor(Some((&inside, entry.size, entry.content)))
                .map_err(|error| within(error, shown))
        }
        EntryType::Directory | EntryType::XGlobalHeader => visitor(None),
        EntryType::Symlink | EntryType::Link => refuse(EntryFault::Link),
        EntryType::GNUSparse => refuse(EntryFault::Sparse),
        _ => refuse(EntryFault::Device),
    }
}

/// Turns an error about an entry into one about the archive.
fn within(error: InputError, shown: &str) -> InputError {
    match error {
        InputError::Io { source, .. } => explain(source, shown),
        error => error,
    }
}

/// The error for a limit that was reached, or else for a damaged archive.
fn explain(source: io::Error, shown: &str) -> InputError {
    let path = shown.to_owned();
    match guard::limit_of(&source) {
        Some(limit) => InputError::Limit { path, what: limit.to_string() },
        None => InputError::Archive { path, source },
    }
}

#[cfg(test)]
mod tests;
