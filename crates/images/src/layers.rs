//! Finding files in an image without unpacking it.
//!
//! An image is a pile of archives. What a higher one has or removes hides what is below it. Links are followed
//! within the image, so nothing here ever touches a path of this machine.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::ops::ControlFlow::{self, Break, Continue};

use multibeam_files::walk_tar;

use crate::limits::{FILE, HEADER, SUITE_LAYERS};
use crate::unpack::{Budget, too_much};

/// How many links lead to a file at most, as in Linux.
const HOPS: usize = 40;

/// What one layer has and removes.
#[derive(Debug, Default)]
pub(crate) struct Layer {
    entries: BTreeMap<String, Entry>,
    /// Removed in the layers below.
    removed: BTreeSet<String>,
    /// Folders that have nothing of the layers below.
    emptied: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    /// A file, with its number in the archive.
    File(u64),
    Folder,
    Symbolic(String),
    /// The same file as another one of this layer, or of one below.
    Hard(String),
    Other,
}

/// Where a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// In this layer, counted from the top, with this number in its archive.
    At(usize, u64),
    /// The image does not have it.
    Missing,
    /// The next layer has to be read to know.
    Deeper,
}

enum Look<'a> {
    At(usize, &'a Entry),
    Missing,
    Deeper,
}

impl Layer {
    /// Lists an archive that may be compressed.
    pub(crate) fn read(packed: impl Read, budget: &mut Budget) -> io::Result<Self> {
        let (mut layer, mut numbers) = (Self::default(), 0..);
        budget.unpack(packed, |archive, budget| {
            walk_tar(archive, HEADER, |entry| {
                budget.count_entry(&entry)?;
                let number = numbers.next().unwrap_or_default();
                if entry.size > FILE {
                    return Err(too_much(format_args!("files of at most {} GiB", FILE >> 30)));
                }
                let Some(path) = clean(entry.path) else { return Ok(()) };
                let target = || String::from_utf8_lossy(entry.target).into_owned();
                let found = match entry.kind {
                    tar::EntryType::Regular
                    | tar::EntryType::Continuous
                    | tar::EntryType::GNUSparse => Entry::File(number),
                    tar::EntryType::Directory => Entry::Folder,
                    tar::EntryType::Symlink => Entry::Symbolic(target()),
                    tar::EntryType::Link => Entry::Hard(follow("", &target())),
                    _ => Entry::Other,
                };
                layer.add(path, found, budget)
            })
        })?;
        Ok(layer)
    }

    fn add(&mut self, path: String, entry: Entry, budget: &mut Budget) -> io::Result<()> {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", &path));
        if name == ".wh..wh..opq" {
            self.emptied.insert(folder.to_owned());
        } else if let Some(name) = name.strip_prefix(".wh.") {
            self.removed.insert(join(folder, name));
        } else {
            // Not every archive lists the folders of its files. Above one that is known, all are.
            for folder in path.rmatch_indices('/').map(|(end, _)| &path[..end]) {
                if self.entries.contains_key(folder) {
                    break;
                }
                budget.count(folder.len())?;
                self.entries.insert(folder.to_owned(), Entry::Folder);
            }
            self.entries.insert(path, entry);
        }
        Ok(())
    }

    /// Whether nothing of the layers below can be seen at a path.
    fn hides(&self, path: &str) -> bool {
        let no_folder =
            |folder| self.entries.get(folder).is_some_and(|entry| *entry != Entry::Folder);
        self.removed.contains(path)
            || above(path).any(|folder| {
                self.removed.contains(folder) || self.emptied.contains(folder) || no_folder(folder)
            })
    }
}

/// Finds a file in the layers that have been read, the highest first. `whole` says that these are all. The
/// bytes of each path that is looked up are taken from `lookups`. When none are left, nothing is found.
pub(crate) fn find(layers: &[Layer], whole: bool, path: &str, lookups: &mut usize) -> Found {
    let mut path = path.to_owned();
    for _ in 0..HOPS {
        match walk(layers, whole, &path, lookups) {
            Break(found) => return found,
            Continue(next) => path = next,
        }
    }
    Found::Missing
}

/// Walks along a path. At a symbolic link, returns the path to continue with.
fn walk(
    layers: &[Layer],
    whole: bool,
    path: &str,
    lookups: &mut usize,
) -> ControlFlow<Found, String> {
    let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
    for (here, rest) in ends.map(|end| path.split_at(end)) {
        let (layer, entry) = match settled(layers, whole, here, lookups) {
            Look::At(layer, entry) => (layer, entry),
            Look::Missing => return Break(Found::Missing),
            Look::Deeper => return Break(Found::Deeper),
        };
        match entry {
            Entry::Folder if !rest.is_empty() => {}
            Entry::File(number) if rest.is_empty() => return Break(Found::At(layer, *number)),
            Entry::Symbolic(target) => return Continue(format!("{}{rest}", follow(here, target))),
            _ => break,
        }
    }
    Break(Found::Missing)
}

/// What is at a path, with hard links followed.
fn settled<'a>(layers: &'a [Layer], whole: bool, path: &str, lookups: &mut usize) -> Look<'a> {
    let mut found = look(layers, 0, whole, path, lookups);
    for _ in 0..HOPS {
        let Look::At(layer, Entry::Hard(target)) = found else { return found };
        found = look(layers, layer, whole, target, lookups);
    }
    Look::Missing
}

/// What is at a path, from some layer down.
fn look<'a>(
    layers: &'a [Layer],
    from: usize,
    whole: bool,
    path: &str,
    lookups: &mut usize,
) -> Look<'a> {
    for (number, layer) in layers.iter().enumerate().skip(from) {
        *lookups = lookups.saturating_sub(path.len() + 1);
        if *lookups == 0 {
            return Look::Missing;
        }
        if let Some(entry) = layer.entries.get(path) {
            return Look::At(number, entry);
        }
        if layer.hides(path) {
            return Look::Missing;
        }
    }
    if whole { Look::Missing } else { Look::Deeper }
}

/// Why a file could not be copied.
#[derive(Debug)]
pub(crate) enum Stopped {
    Reading(io::Error),
    Writing(io::Error),
}

/// Copies the file with a number out of a layer, whose headers [`Layer::read`] has accepted.
pub(crate) fn copy(packed: impl Read, number: u64, to: &mut impl Write) -> Result<(), Stopped> {
    let copy = |archive: &mut dyn Read, _: &mut Budget| Ok(copy_entry(archive, number, to));
    Budget::new(SUITE_LAYERS).unpack(packed, copy).map_err(Stopped::Reading)?
}

fn copy_entry(archive: impl Read, number: u64, to: &mut impl Write) -> Result<(), Stopped> {
    let mut archive = tar::Archive::new(archive);
    let mut entries = (0..).zip(archive.entries().map_err(Stopped::Reading)?);
    let Some((_, entry)) = entries.find(|(at, _)| *at == number) else {
        return Err(Stopped::Reading(io::ErrorKind::UnexpectedEof.into()));
    };
    let mut entry = entry.map_err(Stopped::Reading)?;
    let mut buffer = vec![0; 1 << 16];
    loop {
        match entry.read(&mut buffer).map_err(Stopped::Reading)? {
            0 => return Ok(()),
            read => to.write_all(&buffer[..read]).map_err(Stopped::Writing)?,
        }
    }
}

/// A path in an archive, without `./` and the like. One with `..` or with other bytes than text has no use.
pub(crate) fn clean(path: &[u8]) -> Option<String> {
    let path = std::str::from_utf8(path).ok()?;
    let parts: Vec<&str> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
    (!parts.is_empty() && !parts.contains(&"..")).then(|| parts.join("/"))
}

/// Where a link at a path leads. Nothing is above the top.
pub(crate) fn follow(link: &str, target: &str) -> String {
    let folder = link.rsplit_once('/').map_or("", |(folder, _)| folder);
    let folder = if target.starts_with('/') { "" } else { folder };
    let mut path: Vec<&str> = folder.split('/').filter(|part| !part.is_empty()).collect();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(path.pop()),
            part => path.push(part),
        }
    }
    path.join("/")
}

/// The folders above a path, the top (`""`) included.
fn above(path: &str) -> impl Iterator<Item = &str> {
    [""].into_iter().chain(path.match_indices('/').map(|(end, _)| &path[..end]))
}

fn join(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;

    fn find(layers: &[Layer], whole: bool, path: &str) -> Found {
        super::find(layers, whole, path, &mut 10_000)
    }

    /// A layer out of `path`, `path/`, `path -> target`, and `path = target`. Files are numbered.
    fn layer(lines: &[&str]) -> Layer {
        let mut layer = Layer::default();
        for (number, line) in (0..).zip(lines) {
            let (path, entry) = if let Some((path, target)) = line.split_once(" -> ") {
                (path, Entry::Symbolic(target.to_owned()))
            } else if let Some((path, target)) = line.split_once(" = ") {
                (path, Entry::Hard(target.to_owned()))
            } else if let Some(path) = line.strip_suffix('/') {
                (path, Entry::Folder)
            } else {
                (*line, Entry::File(number))
            };
            layer.add(path.to_owned(), entry, &mut Budget::new(0)).unwrap();
        }
        layer
    }

    fn found(layers: &[&[&str]], path: &str) -> Found {
        let layers: Vec<Layer> = layers.iter().map(|lines| layer(lines)).collect();
        find(&layers, true, path)
    }

    #[test]
    fn the_highest_layer_wins_and_the_last_entry_in_it() {
        assert_eq!(found(&[&["x"], &["a/b", "a/b"], &["a/b"]], "a/b"), Found::At(1, 1));
        assert_eq!(found(&[&["a/"], &["a/b"]], "a/b"), Found::At(1, 0));
        assert_eq!(found(&[&["a/c"]], "a/b"), Found::Missing);
        assert_eq!(found(&[&["a/b/"]], "a/b"), Found::Missing);
    }

    #[test]
    fn what_was_removed_is_missing() {
        for top in [&["a/.wh.b"][..], &[".wh.a"], &["a/.wh..wh..opq"], &[".wh..wh..opq"], &["a"]] {
            assert_eq!(found(&[top, &["a/b"]], "a/b"), Found::Missing, "{top:?}");
        }
        let again = found(&[&[".wh.a", "a/b"], &["a/b"]], "a/b");
        assert_eq!(again, Found::At(0, 1), "removed below, and made again");
        let between = found(&[&["a/c"], &["a"], &["a/b"]], "a/b");
        assert_eq!(between, Found::Missing, "the folder was a file in between");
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
            assert!(matches!(found(&[lines], path), Found::At(0, _)), "{lines:?}");
        }
        assert_eq!(found(&[&["a = b"], &["b"]], "a"), Found::At(1, 0), "in the layer below");
        assert_eq!(found(&[&["a -> b", "b -> a"]], "a"), Found::Missing);
        assert_eq!(found(&[&["a = b", "b = a"]], "a"), Found::Missing);
        assert_eq!(found(&[&["a -> missing"]], "a"), Found::Missing);
    }

    #[test]
    fn no_more_layers_are_read_than_needed() {
        let top = [layer(&["a/b", "a/.wh.c"])];
        assert_eq!(find(&top, false, "a/b"), Found::At(0, 0));
        assert_eq!(find(&top, false, "a/c"), Found::Missing);
        assert_eq!(find(&top, false, "a/d"), Found::Deeper);
    }

    /// An archive with a folder, a file, and links.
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
            let _ = copy(&*bytes, 1, &mut io::sink());
            if let Ok(layer) = Layer::read(&*bytes, &mut Budget::new(SUITE_LAYERS)) {
                let layers = [layer];
                for path in ["a/b", "c/b", "x"] {
                    prop_assert_ne!(find(&layers, true, path), Found::Deeper);
                }
            }
        }
    }

    #[test]
    fn paths_cannot_leave_the_image() {
        assert_eq!(clean(b"./usr//bin/"), Some("usr/bin".to_owned()));
        for path in [&b"../x"[..], b"a/../../x", b"", b"./", b"\xff"] {
            assert_eq!(clean(path), None);
        }
    }
}
