//! Finds files in a container image's layers without unpacking them.
//!
//! An image is a stack of tar archives. Entries and whiteouts in upper layers hide those below. Links are resolved
//! within the image, so no host path is ever accessed.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::ops::ControlFlow::{self, Break, Continue};

use multibeam_files::walk_tar;

use crate::limits::{MAX_FILE_BYTES, MAX_HEADER_BYTES, MAX_SUITE_LAYER_BYTES};
use crate::unpack::{UnpackBudget, limit_exceeded};

/// The maximum length of a chain of links, as in Linux.
const MAX_LINK_DEPTH: usize = 40;

/// The entries and whiteouts of one layer.
#[derive(Debug, Default)]
pub(crate) struct Layer {
    entries: BTreeMap<String, Entry>,
    /// Paths that this layer deletes from the layers below.
    whiteouts: BTreeSet<String>,
    /// Directories whose contents in the layers below are hidden.
    opaque_dirs: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    /// A regular file, with the index of its entry in the tar archive.
    File(u64),
    Directory,
    Symlink(String),
    /// A hard link to this path, which is in the same layer or in a lower one.
    HardLink(String),
    Other,
}

/// The result of searching the layers for a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileLookup {
    /// The layer's index from the top, and the entry's index in that layer.
    Found(usize, u64),
    /// The image does not have it.
    Missing,
    /// The result depends on a layer that has not been read yet.
    NeedsNextLayer,
}

enum EntryLookup<'a> {
    Found(usize, &'a Entry),
    Missing,
    NeedsNextLayer,
}

impl Layer {
    /// Reads the list of entries from a layer's tar archive, which may be compressed.
    pub(crate) fn read(packed: impl Read, budget: &mut UnpackBudget) -> io::Result<Self> {
        let mut layer = Self::default();
        let mut entry_indexes = 0..;
        budget.unpack(packed, |archive, budget| {
            walk_tar(archive, MAX_HEADER_BYTES, |entry| {
                budget.count_entry(&entry)?;
                let entry_index = entry_indexes.next().unwrap_or_default();
                if entry.size > MAX_FILE_BYTES {
                    return Err(limit_exceeded(format_args!(
                        "files of at most {} GiB",
                        MAX_FILE_BYTES >> 30
                    )));
                }
                let Some(path) = normalize_path(entry.path) else { return Ok(()) };
                let target = || String::from_utf8_lossy(entry.target).into_owned();
                let parsed = match entry.kind {
                    tar::EntryType::Regular
                    | tar::EntryType::Continuous
                    | tar::EntryType::GNUSparse => Entry::File(entry_index),
                    tar::EntryType::Directory => Entry::Directory,
                    tar::EntryType::Symlink => Entry::Symlink(target()),
                    tar::EntryType::Link => Entry::HardLink(resolve_link("", &target())),
                    _ => Entry::Other,
                };
                layer.add(path, parsed, budget)
            })
        })?;
        Ok(layer)
    }

    fn add(&mut self, path: String, entry: Entry, budget: &mut UnpackBudget) -> io::Result<()> {
        let (dir, name) = path.rsplit_once('/').unwrap_or(("", &path));
        if name == ".wh..wh..opq" {
            self.opaque_dirs.insert(dir.to_owned());
        } else if let Some(name) = name.strip_prefix(".wh.") {
            self.whiteouts.insert(join(dir, name));
        } else {
            // Archives may omit parent directories. If one is already recorded, so are its ancestors.
            for dir in path.rmatch_indices('/').map(|(end, _)| &path[..end]) {
                if self.entries.contains_key(dir) {
                    break;
                }
                budget.count_name(dir.len())?;
                self.entries.insert(dir.to_owned(), Entry::Directory);
            }
            self.entries.insert(path, entry);
        }
        Ok(())
    }

    /// Whether this layer hides `path` in the layers below.
    fn hides(&self, path: &str) -> bool {
        let is_non_directory =
            |dir| self.entries.get(dir).is_some_and(|entry| *entry != Entry::Directory);
        self.whiteouts.contains(path)
            || ancestors(path).any(|dir| {
                self.whiteouts.contains(dir)
                    || self.opaque_dirs.contains(dir)
                    || is_non_directory(dir)
            })
    }
}

/// Finds a file in `layers`: the layers read so far, topmost first.
///
/// `lookup_budget` bounds the work that an image with many links can cause. Each lookup subtracts the length of its
/// path, and the file counts as missing once the budget is zero.
pub(crate) fn find_file(
    layers: &[Layer],
    has_all_layers: bool,
    path: &str,
    lookup_budget: &mut usize,
) -> FileLookup {
    let mut path = path.to_owned();
    for _ in 0..MAX_LINK_DEPTH {
        match walk(layers, has_all_layers, &path, lookup_budget) {
            Break(result) => return result,
            Continue(next) => path = next,
        }
    }
    FileLookup::Missing
}

/// Looks up `path` component by component. Returns `Continue` with the resolved path at the first symbolic link, or
/// else `Break` with the result.
fn walk(
    layers: &[Layer],
    has_all_layers: bool,
    path: &str,
    lookup_budget: &mut usize,
) -> ControlFlow<FileLookup, String> {
    let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
    for (prefix, rest) in ends.map(|end| path.split_at(end)) {
        let (layer, entry) = match resolve_entry(layers, has_all_layers, prefix, lookup_budget) {
            EntryLookup::Found(layer, entry) => (layer, entry),
            EntryLookup::Missing => return Break(FileLookup::Missing),
            EntryLookup::NeedsNextLayer => return Break(FileLookup::NeedsNextLayer),
        };
        match entry {
            Entry::Directory if !rest.is_empty() => {}
            Entry::File(entry_index) if rest.is_empty() => {
                return Break(FileLookup::Found(layer, *entry_index));
            }
            Entry::Symlink(target) => {
                return Continue(format!("{}{rest}", resolve_link(prefix, target)));
            }
            _ => break,
        }
    }
    Break(FileLookup::Missing)
}

/// Looks up `path`, following hard links.
fn resolve_entry<'a>(
    layers: &'a [Layer],
    has_all_layers: bool,
    path: &str,
    lookup_budget: &mut usize,
) -> EntryLookup<'a> {
    let mut result = find_entry(layers, 0, has_all_layers, path, lookup_budget);
    for _ in 0..MAX_LINK_DEPTH {
        let EntryLookup::Found(layer, Entry::HardLink(target)) = result else { return result };
        result = find_entry(layers, layer, has_all_layers, target, lookup_budget);
    }
    EntryLookup::Missing
}

/// Looks up `path` in the layer with index `from`, and those below it.
fn find_entry<'a>(
    layers: &'a [Layer],
    from: usize,
    has_all_layers: bool,
    path: &str,
    lookup_budget: &mut usize,
) -> EntryLookup<'a> {
    for (layer_index, layer) in layers.iter().enumerate().skip(from) {
        *lookup_budget = lookup_budget.saturating_sub(path.len() + 1);
        if *lookup_budget == 0 {
            return EntryLookup::Missing;
        }
        if let Some(entry) = layer.entries.get(path) {
            return EntryLookup::Found(layer_index, entry);
        }
        if layer.hides(path) {
            return EntryLookup::Missing;
        }
    }
    if has_all_layers { EntryLookup::Missing } else { EntryLookup::NeedsNextLayer }
}

/// Why a file could not be copied.
#[derive(Debug)]
pub(crate) enum ExtractError {
    Reading(io::Error),
    Writing(io::Error),
}

/// Copies the entry at `entry_index` out of a layer that [`Layer::read`] has validated.
pub(crate) fn extract_file(
    packed: impl Read,
    entry_index: u64,
    output: &mut impl Write,
) -> Result<(), ExtractError> {
    let copy =
        |archive: &mut dyn Read, _: &mut UnpackBudget| Ok(copy_entry(archive, entry_index, output));
    UnpackBudget::new(MAX_SUITE_LAYER_BYTES).unpack(packed, copy).map_err(ExtractError::Reading)?
}

fn copy_entry(
    archive: impl Read,
    entry_index: u64,
    output: &mut impl Write,
) -> Result<(), ExtractError> {
    let mut archive = tar::Archive::new(archive);
    let mut entries = (0..).zip(archive.entries().map_err(ExtractError::Reading)?);
    let Some((_, entry)) = entries.find(|(at, _)| *at == entry_index) else {
        return Err(ExtractError::Reading(io::ErrorKind::UnexpectedEof.into()));
    };
    let mut entry = entry.map_err(ExtractError::Reading)?;
    let mut buffer = vec![0; 1 << 16];
    loop {
        match entry.read(&mut buffer).map_err(ExtractError::Reading)? {
            0 => return Ok(()),
            read => output.write_all(&buffer[..read]).map_err(ExtractError::Writing)?,
        }
    }
}

/// Removes empty and `.` components. Returns `None` if the path is empty, contains `..`, or is not UTF-8.
pub(crate) fn normalize_path(path: &[u8]) -> Option<String> {
    let path = std::str::from_utf8(path).ok()?;
    let parts: Vec<&str> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
    (!parts.is_empty() && !parts.contains(&"..")).then(|| parts.join("/"))
}

/// Resolves `target` relative to the path `link`. `..` stops at the root.
pub(crate) fn resolve_link(link: &str, target: &str) -> String {
    let dir = link.rsplit_once('/').map_or("", |(dir, _)| dir);
    let dir = if target.starts_with('/') { "" } else { dir };
    let mut path: Vec<&str> = dir.split('/').filter(|part| !part.is_empty()).collect();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(path.pop()),
            part => path.push(part),
        }
    }
    path.join("/")
}

/// The parent directories of a path, including the root (`""`).
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    [""].into_iter().chain(path.match_indices('/').map(|(end, _)| &path[..end]))
}

fn join(dir: &str, name: &str) -> String {
    if dir.is_empty() { name.to_owned() } else { format!("{dir}/{name}") }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;

    fn find(layers: &[Layer], has_all_layers: bool, path: &str) -> FileLookup {
        super::find_file(layers, has_all_layers, path, &mut 10_000)
    }

    /// Builds a layer from lines: `path` is a file, `path/` a directory, `path -> target` a symlink, and
    /// `path = target` a hard link.
    fn layer(lines: &[&str]) -> Layer {
        let mut layer = Layer::default();
        for (number, line) in (0..).zip(lines) {
            let (path, entry) = if let Some((path, target)) = line.split_once(" -> ") {
                (path, Entry::Symlink(target.to_owned()))
            } else if let Some((path, target)) = line.split_once(" = ") {
                (path, Entry::HardLink(target.to_owned()))
            } else if let Some(path) = line.strip_suffix('/') {
                (path, Entry::Directory)
            } else {
                (*line, Entry::File(number))
            };
            layer.add(path.to_owned(), entry, &mut UnpackBudget::new(0)).unwrap();
        }
        layer
    }

    fn find_in(layers: &[&[&str]], path: &str) -> FileLookup {
        let layers: Vec<Layer> = layers.iter().map(|lines| layer(lines)).collect();
        find(&layers, true, path)
    }

    #[test]
    fn the_highest_layer_wins_and_the_last_entry_in_it() {
        assert_eq!(find_in(&[&["x"], &["a/b", "a/b"], &["a/b"]], "a/b"), FileLookup::Found(1, 1));
        assert_eq!(find_in(&[&["a/"], &["a/b"]], "a/b"), FileLookup::Found(1, 0));
        assert_eq!(find_in(&[&["a/c"]], "a/b"), FileLookup::Missing);
        assert_eq!(find_in(&[&["a/b/"]], "a/b"), FileLookup::Missing);
    }

    #[test]
    fn whiteouts_hide_files_in_lower_layers() {
        for top in [&["a/.wh.b"][..], &[".wh.a"], &["a/.wh..wh..opq"], &[".wh..wh..opq"], &["a"]] {
            assert_eq!(find_in(&[top, &["a/b"]], "a/b"), FileLookup::Missing, "{top:?}");
        }
        let again = find_in(&[&[".wh.a", "a/b"], &["a/b"]], "a/b");
        assert_eq!(again, FileLookup::Found(0, 1), "removed below, and made again");
        let between = find_in(&[&["a/c"], &["a"], &["a/b"]], "a/b");
        assert_eq!(between, FileLookup::Missing, "the folder was a file in between");
    }

    #[test]
    fn links_are_followed_within_the_image() {
        for (lines, path) in [
            (&["bin -> usr/bin", "usr/bin/x"][..], "bin/x"),
            (&["a/b -> ../c/d", "c/d"], "a/b"),
            (&["a -> /../../b", "b"], "a"),
            (&["a = c/b", "c/b"], "a"),
            (&["a = l", "b", "l -> b"], "a"),
        ] {
            assert!(matches!(find_in(&[lines], path), FileLookup::Found(0, _)), "{lines:?}");
        }
        assert_eq!(
            find_in(&[&["a = b"], &["b"]], "a"),
            FileLookup::Found(1, 0),
            "in the layer below"
        );
        assert_eq!(find_in(&[&["a -> b", "b -> a"]], "a"), FileLookup::Missing);
        assert_eq!(find_in(&[&["a = b", "b = a"]], "a"), FileLookup::Missing);
        assert_eq!(find_in(&[&["a -> missing"]], "a"), FileLookup::Missing);
    }

    #[test]
    fn no_more_layers_are_read_than_needed() {
        let top = [layer(&["a/b", "a/.wh.c"])];
        assert_eq!(find(&top, false, "a/b"), FileLookup::Found(0, 0));
        assert_eq!(find(&top, false, "a/c"), FileLookup::Missing);
        assert_eq!(find(&top, false, "a/d"), FileLookup::NeedsNextLayer);
    }

    /// An archive with a directory, a file, and links.
    fn archive() -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        let long = "n".repeat(150);
        for (kind, name, target) in [
            (tar::EntryType::Directory, "a", ""),
            (tar::EntryType::Regular, "a/b", ""),
            (tar::EntryType::Symlink, "c", "a"),
            (tar::EntryType::Link, &long, "a/b"),
        ] {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(kind);
            header.set_size(0);
            match target {
                "" => builder.append_data(&mut header, name, io::empty()).unwrap(),
                target => builder.append_link(&mut header, name, target).unwrap(),
            }
        }
        builder.into_inner().unwrap()
    }

    proptest! {
        #[test]
        fn damaged_archives_do_no_harm(changes in vec((any::<Index>(), any::<u8>()), 0..6)) {
            let mut bytes = archive();
            for (at, byte) in changes {
                let at = at.index(bytes.len());
                bytes[at] = byte;
            }
            let _ = extract_file(&*bytes, 1, &mut io::sink());
            if let Ok(layer) = Layer::read(&*bytes, &mut UnpackBudget::new(MAX_SUITE_LAYER_BYTES)) {
                let layers = [layer];
                for path in ["a/b", "c/b", "x"] {
                    prop_assert_ne!(find(&layers, true, path), FileLookup::NeedsNextLayer);
                }
            }
        }
    }

    #[test]
    fn paths_cannot_leave_the_image() {
        assert_eq!(normalize_path(b"./usr//bin/"), Some("usr/bin".to_owned()));
        for path in [&b"../x"[..], b"a/../../x", b"", b"./", b"\xff"] {
            assert_eq!(normalize_path(path), None);
        }
    }
}
