//! A simple reference model of a disk, and the operations that tests apply to it and to real disks.
#![allow(unreachable_pub, reason = "it is a module of several tests")]

use std::collections::BTreeMap;

use bytes::Bytes;
use multibeam_aggregator::store::{Disk, Identity};
use multibeam_ledger::Ledger;
use multibeam_ledger::node::disk::{
    CompactedSnapshot, DiskContents, EntryKind, HardState, LogEntry, LogStart, LogWrite,
    Membership, NodeId, SnapshotBase, SnapshotInstall,
};
use multibeam_ledger::node::members::Member;

/// The expected contents of a disk.
#[derive(Clone, Default)]
pub struct Model {
    pub contents: DiskContents,
    pub log: BTreeMap<u64, LogEntry>,
    pub kept: BTreeMap<u64, LogEntry>,
    staged: BTreeMap<u64, LogEntry>,
    pub term: u64,
}

#[derive(Clone, Debug)]
pub enum Step {
    Write {
        back: u64,
        lengths: Vec<usize>,
        new_term: bool,
        sync: bool,
    },
    Compact {
        base: u64,
        start: u64,
        every: u64,
        prepared: usize,
    },
    /// Prepares the snapshot for a compaction that never happens.
    Prepare {
        base: u64,
        slices: usize,
    },
    Forget {
        every: u64,
    },
    Retain {
        every: u64,
    },
    Stage {
        ahead: u64,
        every: u64,
        length: usize,
    },
    Unstage,
    Install {
        ahead: u64,
    },
    Tidy {
        slices: usize,
    },
    Reopen,
}

pub fn entry(index: u64, term: u64, length: usize, salt: u64) -> LogEntry {
    let byte = |offset: usize| (offset as u64 * (index + term * 7 + salt) % 251) as u8;
    let kind = if length.is_multiple_of(7) { EntryKind::Members } else { EntryKind::Command };
    LogEntry { index, term, kind, data: Bytes::from_iter((0..length).map(byte)) }
}

pub fn base(index: u64, term: u64) -> SnapshotBase {
    let voters = (1..=index % 4).map(NodeId).collect();
    SnapshotBase { index, term, membership: Membership { voters, ..Membership::default() } }
}

/// A state whose size depends on the index; empty at 0.
pub fn state(index: u64) -> Vec<u8> {
    if index == 0 {
        return Vec::new();
    }
    let address = "a".repeat((index * 29_989 % 1_000_000) as usize);
    Ledger::with_founding_members(BTreeMap::from([(NodeId(index), Member { address })])).snapshot()
}

impl Model {
    fn term_of(&self, index: u64) -> u64 {
        match self.log.get(&index) {
            Some(entry) => entry.term,
            None if index + 1 == self.contents.start.first => self.contents.start.before,
            None => self.contents.base.term,
        }
    }

    fn update_terms(&mut self) {
        let mut terms: Vec<(u64, u64)> = Vec::new();
        for entry in self.log.values() {
            if terms.last().is_none_or(|(_, term)| *term != entry.term) {
                terms.push((entry.index, entry.term));
            }
        }
        self.contents.terms = terms;
    }

    fn compaction(&self, ahead: u64, start: u64, every: u64) -> Option<CompactedSnapshot> {
        let index = (self.contents.base.index + ahead).min(self.contents.last);
        let first = (self.contents.start.first + start).min(index + 1);
        let keep = (self.contents.start.first..first).filter(|i| i.is_multiple_of(every));
        (index > 0).then(|| CompactedSnapshot {
            base: base(index, self.term_of(index)),
            state: state(index),
            start: LogStart { first, before: self.term_of(first - 1) },
            keep: keep.collect(),
        })
    }

    /// Applies one step to the model and to a disk.
    pub fn step(&mut self, step: &Step, disk: &mut dyn Disk) {
        match step {
            Step::Write { back, lengths, new_term, sync } => {
                let first = (self.contents.last + 1)
                    .saturating_sub(*back)
                    .max(self.contents.base.index + 1);
                // Entries are replaced only by those of a later term, as in raft.
                if *new_term || first <= self.contents.last {
                    self.term += 1;
                }
                let make = |(index, length): (u64, &usize)| entry(index, self.term, *length, 0);
                let entries: Vec<_> = (first..).zip(lengths).map(make).collect();
                let hard = HardState {
                    term: self.term,
                    vote: self.term % 3,
                    commit: self.contents.hard.commit + u64::from(*new_term),
                };
                disk.write(&LogWrite { entries: entries.clone(), hard: Some(hard), sync: *sync })
                    .unwrap();
                self.contents.hard = hard;
                if let Some(last) = entries.last() {
                    self.contents.last = last.index;
                    self.log.split_off(&first);
                }
                self.log.extend(entries.into_iter().map(|entry| (entry.index, entry)));
            }
            Step::Compact { base: ahead, start, every, prepared } => {
                let Some(compact) = self.compaction(*ahead, *start, *every) else {
                    return;
                };
                prepare(disk, &compact, *prepared);
                disk.compact(&compact).unwrap();
                let log = self.log.split_off(&compact.start.first);
                let old = std::mem::replace(&mut self.log, log);
                self.kept.extend(old.into_iter().filter(|(i, _)| compact.keep.contains(i)));
                self.contents.base = compact.base;
                self.contents.state = compact.state;
                self.contents.start = compact.start;
            }
            Step::Prepare { base: ahead, slices } => {
                if let Some(compact) = self.compaction(*ahead, 0, 1) {
                    prepare(disk, &compact, *slices);
                }
            }
            Step::Forget { every } => {
                let forgotten: Vec<_> =
                    (0..=self.contents.last).filter(|i| i.is_multiple_of(*every)).collect();
                disk.forget(&forgotten).unwrap();
                self.kept.retain(|index, _| !forgotten.contains(index));
            }
            Step::Retain { every } => {
                let retained: Vec<_> =
                    (0..=self.contents.last).filter(|i| i.is_multiple_of(*every)).collect();
                disk.retain(&retained).unwrap();
                self.kept.retain(|index, _| retained.contains(index));
            }
            Step::Stage { ahead, every, length } => {
                let first = self.contents.start.first;
                let indexes =
                    (first..=self.contents.last + ahead).filter(|i| i.is_multiple_of(*every));
                let entries: Vec<_> = indexes.map(|i| entry(i, self.term, *length, 1)).collect();
                disk.stage(&entries).unwrap();
                self.staged.extend(entries.into_iter().map(|entry| (entry.index, entry)));
            }
            Step::Unstage => {
                disk.unstage().unwrap();
                self.staged.clear();
            }
            Step::Install { ahead } => {
                let index = self.contents.base.index + 1 + ahead;
                self.term += 1;
                let hard = HardState { term: self.term, vote: 0, commit: index };
                let install =
                    SnapshotInstall { base: base(index, self.term), state: state(index), hard };
                disk.install(&install).unwrap();
                self.kept.append(&mut self.log);
                self.kept.append(&mut self.staged);
                self.kept.split_off(&(index + 1));
                let start = LogStart { first: index + 1, before: self.term };
                let SnapshotInstall { base, state, hard } = install;
                self.contents =
                    DiskContents { base, state, hard, start, terms: Vec::new(), last: index };
            }
            Step::Tidy { slices } => {
                for _ in 0..*slices {
                    disk.tidy().unwrap();
                }
            }
            Step::Reopen => self.staged.clear(),
        }
        self.update_terms();
    }

    /// Whether a disk contains the same as the model.
    pub fn matches_disk(&self, disk: &dyn Disk) -> bool {
        let reader = disk.reader();
        let same = |index| {
            let expected = self.log.get(&index).or_else(|| self.kept.get(&index));
            reader.entry(index).unwrap().as_ref() == expected
        };
        disk.recovered().unwrap() == self.contents && (0..self.contents.last + 22).all(same)
    }

    pub fn assert_matches_disk(&self, disk: &dyn Disk) {
        assert_eq!(disk.recovered().unwrap(), self.contents);
        let reader = disk.reader();
        for index in 0..self.contents.last + 22 {
            let expected = self.log.get(&index).or_else(|| self.kept.get(&index));
            assert!(reader.entry(index).unwrap().as_ref() == expected, "entry {index}");
        }
        assert!(reader.entry(u64::MAX).unwrap().is_none());
    }
}

/// Prepares at most this many slices.
fn prepare(disk: &mut dyn Disk, compact: &CompactedSnapshot, slices: usize) {
    for _ in 0..slices {
        if !disk.prepare(compact).unwrap() {
            break;
        }
        // Tidying must not delete prepared slices.
        disk.tidy().unwrap();
    }
}

pub fn identity() -> Identity {
    Identity { node: NodeId(2), group: "a group".to_owned() }
}

pub fn bootstrap(disk: &mut dyn Disk, index: u64) -> Model {
    assert_eq!(disk.identity(), None);
    assert_eq!(disk.recovered().unwrap(), DiskContents::default());
    let term = u64::from(index > 0);
    disk.found(&identity(), &base(index, term), &state(index)).unwrap();
    let contents = DiskContents {
        base: base(index, term),
        state: state(index),
        hard: HardState { term, vote: 0, commit: index },
        start: LogStart { first: index + 1, before: term },
        terms: Vec::new(),
        last: index,
    };
    Model { contents, term, ..Model::default() }
}
