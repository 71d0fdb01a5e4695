//! Tracks specs whose names change from run to run, for example because they contain a build number.

use crate::results::Failure;
use multibeam_reader::message::mask_variable_parts;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::gaps::unpack_names;

use crate::results::{Cell, ColumnResults, Outcome, Results, TextId};

/// Maps the former names of specs to their newest names.
#[derive(Default)]
pub(crate) struct Renames(BTreeMap<TextId, TextId>);

impl Renames {
    pub(crate) fn newest_name(&self, name: TextId) -> TextId {
        self.0.get(&name).copied().unwrap_or(name)
    }
}

/// Detects renames by pairing the specs that disappear in a run with the specs that appear in it. Two specs are paired
/// if their names differ only in words with digits. They are also paired if they have the same source line, unless both
/// failed with different messages. `runs` is sorted newest first.
pub(crate) fn detect_renames(runs: &[&ColumnResults], results: &Results) -> Renames {
    let runs: Vec<_> =
        runs.iter().filter(|run| run.metadata.is_some() && specs(run).next().is_some()).collect();
    let mut renames = Renames::default();
    let mut later_names = BTreeSet::new();
    for (new, old) in runs.iter().zip(runs.iter().skip(1)) {
        later_names.extend(specs(new).map(|cell| cell.test));
        let mut removed_and_added = [only_in(old, new, results), only_in(new, old, results)];
        removed_and_added[0].retain(|cell| !later_names.contains(&cell.test));
        let by_name = take_pairs(&mut removed_and_added, |cell| {
            let words = results.text(cell.test).split_whitespace();
            words
                .filter(|word| !word.contains(|character: char| character.is_ascii_digit()))
                .collect::<Vec<_>>()
        });
        let masked = |failure: Failure| mask_variable_parts(results.text(failure.message));
        let by_line = take_pairs(&mut removed_and_added, |cell| cell.location).into_iter();
        let by_line = by_line.filter(|(old, new)| match (old.outcome, new.outcome) {
            (Outcome::Failed(old), Outcome::Failed(new)) => masked(old) == masked(new),
            _ => true,
        });
        // Names that differ only in digits can be different specs, such as IPv4 and IPv6 variants. If the new spec has
        // another source line and is skipped, do not pair them, or the old spec would be reported as having started to
        // skip.
        let by_name = by_name.into_iter().filter(|(old, new)| {
            old.location == new.location || !matches!(new.outcome, Outcome::Skipped(_))
        });
        for (old, new) in by_name.chain(by_line) {
            renames.0.insert(old.test, renames.newest_name(new.test));
        }
    }
    renames
}

fn specs(run: &ColumnResults) -> impl Iterator<Item = &Cell> {
    run.cells.iter().filter(|cell| cell.location.is_some())
}

/// The specs of `run` that `other` does not list at all: not as selected, filtered, or pending.
fn only_in<'a>(run: &'a ColumnResults, other: &ColumnResults, results: &Results) -> Vec<&'a Cell> {
    let selected: BTreeSet<_> = specs(other).map(|cell| cell.test).collect();
    let mut unique: Vec<_> = specs(run).filter(|cell| !selected.contains(&cell.test)).collect();
    if !unique.is_empty() {
        let excluded: BTreeSet<_> = [other.filtered, other.pending]
            .into_iter()
            .flat_map(|names| unpack_names(results.text(names)))
            .collect();
        unique.retain(|cell| !excluded.contains(results.text(cell.test)));
    }
    unique
}

/// Pairs removed specs (`sides[0]`) with added specs (`sides[1]`) that have the same key, in name order, and takes them
/// out of `sides`. A key is used only if it occurs equally often on both sides.
fn take_pairs<'a, K: Ord>(
    sides: &mut [Vec<&'a Cell>; 2],
    key: impl Fn(&Cell) -> K,
) -> Vec<(&'a Cell, &'a Cell)> {
    let mut by_key: BTreeMap<K, [Vec<&Cell>; 2]> = BTreeMap::new();
    for (side, cells) in sides.iter().enumerate() {
        cells.iter().for_each(|cell| by_key.entry(key(cell)).or_default()[side].push(cell));
    }
    by_key.retain(|_, [old, new]| old.len() == new.len());
    sides.iter_mut().for_each(|cells| cells.retain(|cell| !by_key.contains_key(&key(cell))));
    by_key.into_values().flat_map(|[old, new]| old.into_iter().zip(new)).collect()
}
