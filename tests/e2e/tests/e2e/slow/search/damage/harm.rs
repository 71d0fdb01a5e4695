//! The ways in which disks, networks, and scripts corrupt files.

use std::fs;
use std::path::{Path, PathBuf};

use fastrand::Rng;

use crate::support::github::prepare;

/// What was done, for the message of a failure.
#[derive(Debug)]
#[expect(dead_code, reason = "the texts are only printed")]
pub(super) enum Corruption {
    Bytes(String),
    /// A file or a directory was dropped or doubled.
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

/// Flips a bit, cuts the end off, or drops, doubles, or clears a part.
pub(super) fn harm_bytes(bytes: &mut Vec<u8>, random: &mut Rng) -> Corruption {
    Corruption::Bytes(change(bytes, random))
}

fn change(bytes: &mut Vec<u8>, random: &mut Rng) -> String {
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
    let line =
        |at: usize| bytes[..at].iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    let part = match random.u8(..3) {
        0 => line(start)..line(end),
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

/// Harms a file below a directory, or drops or doubles a file or a directory. The directories at the top stay: nothing
/// can show that all of a try or of a night is gone.
pub(super) fn harm_tree(root: &Path, random: &mut Rng) -> Corruption {
    let mut all = paths(root);
    let is_hidden = |path: &PathBuf| path.iter().any(|part| part == ".multibeam");
    if random.u8(..4) > 0 {
        all.retain(|path| !is_hidden(path));
    }
    let kind = random.u8(..6);
    all.retain(|path| match kind {
        0 => path.parent() != Some(root),
        1 => true,
        _ => path.is_file(),
    });
    let path = random.choice(all).unwrap();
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
            let what = change(&mut bytes, random);
            fs::write(&path, bytes).unwrap();
            Corruption::Bytes(format!("{what} in {name}"))
        }
    }
}
