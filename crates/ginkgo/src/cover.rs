//! Merges Go coverage profiles as `ginkgo -p` does.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use multibeam_text::Hinted;
use thiserror::Error;

/// Why profiles cannot be merged.
#[derive(Debug, Error, PartialEq, Eq, Hinted)]
#[non_exhaustive]
pub enum CoverError {
    /// The file is not a profile, or it is incomplete.
    #[message("expected a coverage profile, but line {line} is something else")]
    Line {
        /// The line, from 1.
        line: usize,
    },
    /// The profiles have different coverage modes.
    #[message("expected coverage profiles of one mode")]
    #[hint("give each target its own file")]
    Modes,
}

/// A block of code: its file, the line and column of its start and of its end, and its number of statements.
type Block<'a> = (&'a str, [u32; 5]);

/// Merges profiles, with blocks sorted by file and position. Empty texts are ignored.
///
/// # Errors
/// [`CoverError`].
pub fn merge(profiles: &[&str]) -> Result<String, CoverError> {
    let mut mode = None;
    let mut counts: BTreeMap<Block<'_>, u64> = BTreeMap::new();
    for profile in profiles {
        let mut lines = profile.lines();
        let Some(first) = lines.next() else { continue };
        let profile_mode = first.strip_prefix("mode: ").ok_or(CoverError::Line { line: 1 })?;
        if *mode.get_or_insert(profile_mode) != profile_mode {
            return Err(CoverError::Modes);
        }
        for (line, text) in (2..).zip(lines) {
            let (block, count) = parse_line(text).ok_or(CoverError::Line { line })?;
            let sum = counts.entry(block).or_default();
            *sum = if profile_mode == "set" { *sum | count } else { sum.saturating_add(count) };
        }
    }
    let mut out = mode.map(|mode| format!("mode: {mode}\n")).unwrap_or_default();
    for ((file, [line, column, end_line, end_column, statements]), count) in counts {
        // Writing to a string cannot fail.
        let _ =
            writeln!(out, "{file}:{line}.{column},{end_line}.{end_column} {statements} {count}");
    }
    Ok(out)
}

/// Reads `file.go:3.24,3.38 1 7`.
fn parse_line(line: &str) -> Option<(Block<'_>, u64)> {
    let (file, numbers) = line.rsplit_once(':')?;
    let (block, count) = numbers.rsplit_once(' ')?;
    let block: Option<Vec<u32>> = block.split(['.', ',', ' ']).map(|n| n.parse().ok()).collect();
    Some(((file, block?.try_into().ok()?), count.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_added_and_sets_are_joined() {
        for (mode, both) in [("set", 1), ("count", 2), ("atomic", 2)] {
            let one = format!("mode: {mode}\nb c:d.go:10.1,11.2 3 1\nb c:d.go:9.1,9.5 1 0\n");
            let two = format!("mode: {mode}\nb c:d.go:10.1,11.2 3 1\na.go:1.1,1.5 1 1\n");
            let sum = format!(
                "mode: {mode}\na.go:1.1,1.5 1 1\nb c:d.go:9.1,9.5 1 0\nb c:d.go:10.1,11.2 3 {both}\n"
            );
            assert_eq!(merge(&[&one, "", &two]), Ok(sum));
        }
    }

    #[test]
    fn other_texts_are_refused() {
        assert_eq!(merge(&["mode: set\n", "mode: count\n"]), Err(CoverError::Modes));
        assert_eq!(merge(&["hello"]), Err(CoverError::Line { line: 1 }));
        assert_eq!(merge(&["mode: set\na.go:1.1,1.5 1"]), Err(CoverError::Line { line: 2 }));
    }
}
