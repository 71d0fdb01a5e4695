//! The ways in which disks, networks, and scripts corrupt files.

use std::fs;
use std::path::{Path, PathBuf};

use fastrand::Rng;

use crate::support::github::prepare;

/// Describes the corruption that was applied, for failure messages.
#[derive(Debug)]
#[expect(dead_code, reason = "the texts are only printed")]
pub(super) enum Corruption {
    Bytes(String),
    /// A file or a directory was deleted or duplicated.
    Tree(String),
}

/// All files and directories below a directory, sorted.
pub(super) fn paths(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    let mut all = Vec::from_iter(entries.map(|entry| entry.unwrap().path()));
    all.extend(all.iter().flat_map(|path| paths(path)).collect::<Vec<_>>());
    all.sort();
    all
}

/// Flips a bit, truncates, or deletes, duplicates, or zeroes a range.
pub(super) fn corrupt_bytes(bytes: &mut Vec<u8>, random: &mut Rng) -> Corruption {
    Corruption::Bytes(mutate(bytes, random))
}

fn mutate(bytes: &mut Vec<u8>, random: &mut Rng) -> String {
    let size = bytes.len();
    if size == 0 {
        bytes.push(0);
        return "a zero".to_owned();
    }
    // Headers, checksums, and indexes are small, and at the ends.
    let start = match random.u8(..8) {
        0 => random.usize(..size.min(512)),
        1 => size - 1 - random.usize(..size.min(2048)),
        _ => random.usize(..size),
    };
    let scale = random.u32(..16);
    let end = size.min(start + random.usize(1..=1 << scale));
    // Whole lines and whole blocks leave a file well-formed more often.
    let line_start = |offset: usize| {
        bytes[..offset].iter().rposition(|byte| *byte == b'\n').map_or(0, |offset| offset + 1)
    };
    let part = match random.u8(..3) {
        0 => line_start(start)..line_start(end),
        1 => start / 512 * 512..end.next_multiple_of(512).min(size),
        _ => start..end,
    };
    match random.u8(..7) {
        0 => {
            bytes.truncate(part.start);
            format!("a cut at {} of {size}", part.start)
        }
        1 => {
            bytes.drain(part.clone());
            format!("dropping {part:?} of {size}")
        }
        2 => {
            let copy = bytes[part.clone()].to_vec();
            bytes.splice(part.end..part.end, copy);
            format!("doubling {part:?} of {size}")
        }
        3 => {
            bytes[part.clone()].fill(0);
            format!("clearing {part:?} of {size}")
        }
        _ => {
            let bit = random.u8(..8);
            bytes[start] ^= 1 << bit;
            format!("flipping bit {bit} at {start} of {size}")
        }
    }
}

/// Corrupts a file below `root`, or deletes or duplicates a file or a directory. Top-level directories are never
/// deleted: the loss of an entire retry or nightly run is undetectable.
pub(super) fn corrupt_tree(root: &Path, random: &mut Rng) -> Corruption {
    let mut candidates = paths(root);
    let is_hidden = |path: &PathBuf| path.iter().any(|part| part == ".multibeam");
    if random.u8(..4) > 0 {
        candidates.retain(|path| !is_hidden(path));
    }
    let kind = random.u8(..6);
    candidates.retain(|path| match kind {
        0 => path.parent() != Some(root),
        1 => true,
        _ => path.is_file(),
    });
    let path = random.choice(candidates).unwrap();
    let name = path.strip_prefix(root).unwrap().display().to_string();
    match kind {
        0 => {
            prepare(root, &format!("rm -r '{name}'"));
            Corruption::Tree(format!("dropping {name}"))
        }
        1 => {
            let copy = format!("copy-of-{}", path.file_name().unwrap().display());
            prepare(root, &format!("cp -a '{name}' '{}'", path.with_file_name(copy).display()));
            Corruption::Tree(format!("doubling {name}"))
        }
        _ => {
            let mut bytes = fs::read(&path).unwrap();
            let description = mutate(&mut bytes, random);
            fs::write(&path, bytes).unwrap();
            Corruption::Bytes(format!("{description} in {name}"))
        }
    }
}
