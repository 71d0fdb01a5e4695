//! The gate agrees with a small model on generated histories of a nightly matrix.

use std::collections::BTreeSet;
use std::fs;

use fastrand::Rng;
use multibeam_e2e::search;

use crate::support::generated::GeneratedSuite;
use crate::support::matrix::{FIRST_ORDERED, NightlyRun, SPECS};
use crate::support::storage::Storage;

const CELLS: [&str; 3] = ["ebpf", "iptables", "ipvs"];

type Cell = &'static str;

/// An event that affects a range of consecutive nights.
#[derive(Clone, Copy, Debug)]
enum Event {
    Fails(Cell, usize),
    MostFail(Cell),
    Skips(Cell, usize),
    Vanishes(usize),
    MostVanish,
    NarrowFocus,
    BuildNumbers,
    Known(usize),
    MostKnown,
    NotInRunFile(Cell),
    NoResults(Cell),
    Killed,
    MergedAgain,
    LateJob,
}

#[derive(Clone, Debug)]
struct Case {
    /// The nights that are not pruned.
    nights: std::ops::Range<usize>,
    events: Vec<(std::ops::Range<usize>, Event)>,
    has_notes_flag: bool,
    /// How the runs are stored, in turn.
    storages: [Storage; 2],
}

#[test]
fn the_gate_agrees_with_its_model() {
    search("gate", 300, |rng| {
        let mut case = Case::new(rng, 20);
        if case.mismatch(false).is_some() {
            for index in (0..case.events.len()).rev() {
                let mut smaller = case.clone();
                smaller.events.remove(index);
                case = if smaller.mismatch(false).is_some() { smaller } else { case };
            }
            panic!("{case:?}: {}", case.mismatch(false).unwrap());
        }
    });
}

#[test]
fn the_gate_agrees_with_its_model_on_real_runs() {
    search("real gate", 3, |rng| {
        let case = Case::new(rng, 4);
        assert_eq!(case.mismatch(true), None, "{case:?}");
    });
}

impl Case {
    fn new(rng: &mut Rng, max_nights: usize) -> Self {
        let (count, events) = (rng.usize(3..=max_nights), rng.usize(1..7));
        let events = Vec::from_iter((0..events).map(|_| {
            let (cell, spec) = (
                CELLS[rng.usize(..3)],
                rng.choice([0, 0, 1, 5, FIRST_ORDERED, FIRST_ORDERED, 13]).unwrap(),
            );
            let event = match rng.u8(..18) {
                0 => Event::MostFail(cell),
                1 => Event::Skips(cell, rng.usize(2..FIRST_ORDERED)),
                2 => Event::Vanishes(rng.usize(2..FIRST_ORDERED)),
                3 => Event::MostVanish,
                4 => Event::NarrowFocus,
                5 => Event::BuildNumbers,
                6 | 7 => Event::Known(spec),
                8 => Event::MostKnown,
                9 => Event::NotInRunFile(CELLS[rng.usize(1..3)]),
                10 => Event::NoResults(cell),
                11 => Event::Killed,
                12 => Event::MergedAgain,
                13 => Event::LateJob,
                _ => Event::Fails(cell, spec),
            };
            let from = [0, count - 1, rng.usize(..count), rng.usize(..count)][rng.usize(..4)];
            (from..[from + 1, from + 3, count, count][rng.usize(..4)], event)
        }));
        let first = if rng.u8(..4) == 0 { rng.usize(..count) } else { 0 };
        let has_notes_flag = rng.bool();
        let storages = [(); 2].map(|()| rng.choice(Storage::ALL).unwrap());
        Self { nights: first..count, events, has_notes_flag, storages }
    }

    fn night(&self, number: usize) -> NightlyRun {
        let mut night = NightlyRun {
            cells: CELLS.map(|cell| (cell, vec![b'P'; SPECS.len()])).into(),
            ..NightlyRun::default()
        };
        for (_, event) in self.events.iter().filter(|(nights, _)| nights.contains(&number)) {
            let mut set = |only: Option<Cell>, specs: std::ops::Range<usize>, letter| {
                let cells = night
                    .cells
                    .iter_mut()
                    .filter(|(cell, _)| only.is_none_or(|only| only == **cell));
                let letters =
                    cells.filter_map(|(_, letters)| letters.get_mut(specs.clone())).flatten();
                letters.filter(|old| !b"-f".contains(old)).for_each(|old| *old = letter);
            };
            match *event {
                Event::Fails(cell, spec) => set(Some(cell), spec..spec + 1, b'F'),
                Event::MostFail(cell) => set(Some(cell), 2..FIRST_ORDERED, b'F'),
                Event::Skips(cell, spec) => set(Some(cell), spec..spec + 1, b'S'),
                Event::Vanishes(spec) => set(None, spec..spec + 1, b'-'),
                Event::MostVanish => set(None, 2..SPECS.len(), b'-'),
                Event::NarrowFocus => set(None, 2..SPECS.len(), b'f'),
                Event::BuildNumbers => night.build = Some(number),
                Event::Known(spec) => night.known_failures.extend([spec]),
                Event::MostKnown => night.known_failures.extend(2..FIRST_ORDERED),
                Event::NotInRunFile(cell) => night.cells.retain(|name, _| *name != cell),
                Event::NoResults(cell) => {
                    night.cells.get_mut(cell).into_iter().for_each(Vec::clear)
                }
                Event::Killed => night.is_killed = true,
                Event::MergedAgain => night.repeats = 2,
                Event::LateJob => night.has_late_job = true,
            }
        }
        for letters in night.cells.values_mut() {
            if night.is_killed {
                letters.clear();
            } else if letters.get(FIRST_ORDERED) == Some(&b'F') {
                letters[FIRST_ORDERED + 1..].fill(b'H');
            }
        }
        night
    }

    fn mismatch(&self, is_real: bool) -> Option<String> {
        let suite = GeneratedSuite::new(&[]);
        let nights = Vec::from_iter(self.nights.clone().map(|number| self.night(number)));
        for (number, night) in nights.iter().enumerate() {
            if is_real {
                night.run(&suite);
            } else {
                night.write(&suite, number);
            }
        }
        fs::write(suite.scratch.path().join("notes"), nights.last()?.notes()).unwrap();
        let notes = if self.has_notes_flag { "--notes notes" } else { "" };
        let root = suite.scratch.path();
        let runs = fs::read_dir(root.join("history")).unwrap().map(|entry| entry.unwrap().path());
        let runs = BTreeSet::from_iter(runs.filter(|path| path.is_dir()));
        for (run, storage) in runs.iter().zip(self.storages.iter().cycle()) {
            storage.store(run, &root.join("stored"));
        }
        let reader =
            self.storages.into_iter().find(|candidate| *candidate == Storage::OfAnotherUser);
        let reader = reader.unwrap_or(Storage::AsItIs);
        let output = reader.start(&suite, &format!("grid stored --gate {notes}")).wait();
        let (expected, actual) = (model(&nights), output.code());
        (actual != expected).then(|| {
            format!("expected {expected}, got {actual}\n{}{}", output.stdout, output.stderr)
        })
    }
}

/// The exit status of the gate, according to the manual.
fn model(nights: &[NightlyRun]) -> i32 {
    let NightlyRun { cells, known_failures: known, .. } = nights.last().unwrap();
    let unlisted_specs = || (0..SPECS.len()).filter(|spec| !known.contains(spec));
    let count =
        |run: &[u8], letters: &[u8]| run.iter().filter(|letter| letters.contains(letter)).count();
    let is_broken = |run: &[u8]| {
        let failed = unlisted_specs().filter(|spec| run.get(*spec) == Some(&b'F')).count();
        run.is_empty()
            || [count(run, b"PF"), count(run, b"P") + failed]
                .iter()
                .any(|all| *all >= 10 && failed * 2 > *all)
    };
    let has_failed = |cell: &Cell| {
        // The newest comes first.
        let runs = Vec::from_iter(nights.iter().rev().filter_map(|night| night.cells.get(cell)));
        let with_results = Vec::from_iter(runs.iter().filter(|run| !run.is_empty()));
        let Some(newest) = with_results.first() else { return false };
        let has_run = |spec: usize| {
            BTreeSet::from_iter(
                (0..with_results.len()).filter(|index| b"PF".contains(&with_results[*index][spec])),
            )
        };
        let has_shrunk = (0..with_results.len()).any(|index| {
            let existed = |spec| {
                has_run(spec).range(..=index).count() * has_run(spec).range(index..).count() > 0
            };
            let removed =
                unlisted_specs().filter(|spec| newest[*spec] == b'-' && existed(*spec)).count();
            count(newest, b"PFH") * 2 < count(with_results[index], b"PFH")
                && removed * 2 > count(with_results[index], b"PFH")
        });
        let fails_gate = |spec: usize| {
            let results = (0..runs.len())
                .filter(|index| !is_broken(runs[*index]) && b"PF".contains(&runs[*index][spec]));
            let failures = Vec::from_iter(results.take_while(|index| runs[*index][spec] == b'F'));
            let is_consistent = failures.len() >= 3 && failures[0] < 10;
            let is_new = is_consistent
                && runs[failures[failures.len() - 1] + 1..].iter().any(|run| !is_broken(run));
            let idle = has_run(spec)
                .first()
                .copied()
                .or(with_results.iter().rposition(|run| run[spec] == b'H').map(|index| index + 1));
            is_new
                || match newest[spec] {
                    b'S' | b'f' => !has_run(spec).is_empty(),
                    b'H' => is_consistent || known.contains(&FIRST_ORDERED) || idle >= Some(3),
                    b'-' => has_shrunk,
                    _ => is_consistent,
                }
        };
        unlisted_specs().any(fails_gate)
    };
    if cells.keys().any(has_failed) {
        1
    } else if cells.values().any(|run| is_broken(run)) {
        2
    } else {
        0
    }
}
