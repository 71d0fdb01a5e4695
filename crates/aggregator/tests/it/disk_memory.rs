//! Reading, writing, and receiving a large log does not load it into memory.

use bytes::Bytes;
use multibeam_aggregator::store::{Disk, Store, backup, check, restore};
use multibeam_fixtures::process::{peak_kib, ran_in_child};
use multibeam_ledger::node::disk::{EntryKind, HardState, LogEntry, LogWrite, SnapshotInstall};

use crate::model::*;

/// Entries of three sizes: reports with much output, ordinary ones, and assignments.
const SIZES: [(u64, usize); 3] = [(300, 300_000), (10_000, 1500), (30_000, 300)];

/// Peak memory limit in kilobytes, for a 114 MB log plus 90 MB of staged entries. Usage varies by about 20 MB between
/// runs.
const MAX_KB: u64 = 140 << 10;

fn random_entry(rng_state: &mut u64, index: u64, length: usize) -> LogEntry {
    let mut draw = || {
        *rng_state ^= *rng_state << 13;
        *rng_state ^= *rng_state >> 7;
        *rng_state ^= *rng_state << 17;
        *rng_state as u8
    };
    let data = Bytes::from_iter((0..length).map(|_| draw()));
    LogEntry { index, term: 1, kind: EntryKind::Command, data }
}

#[test]
fn slow_a_large_log_stays_on_disk() {
    if ran_in_child() {
        return;
    }
    let temp = tempfile::tempdir().unwrap();
    let (original_dir, restored_dir) = (temp.path().join("one"), temp.path().join("two"));
    let mut store = Store::open(&original_dir).unwrap();
    bootstrap(&mut store, 1);
    let mut rng_state = 1_u64;
    let mut last = 1;
    for (count, length) in SIZES {
        let batch = (400_000 / length as u64).clamp(1, 500);
        for _ in 0..count / batch {
            let entries: Vec<_> = (last + 1..=last + batch)
                .map(|i| random_entry(&mut rng_state, i, length))
                .collect();
            last += batch;
            let hard = Some(HardState { term: 1, vote: 1, commit: last });
            store.write(&LogWrite { entries, hard, sync: true }).unwrap();
        }
    }
    drop(store);
    let wrote = peak_kib();
    let mut store = Store::open(&original_dir).unwrap();
    let reader = store.reader();
    let bytes: usize = (2..=last).map(|i| reader.entry(i).unwrap().unwrap().data.len()).sum();
    assert!(bytes > 110_000_000, "{bytes}");
    let read = peak_kib();
    // A snapshot from another node replaces the log.
    for first in (2..302).step_by(10) {
        let entries: Vec<_> =
            (first..first + 10).map(|i| random_entry(&mut rng_state, i, 300_000)).collect();
        store.stage(&entries).unwrap();
    }
    let staged = peak_kib();
    let install =
        SnapshotInstall { base: base(last, 1), state: state(5), hard: HardState::default() };
    store.install(&install).unwrap();
    let installed = peak_kib();
    // Drop most entries, so that the rest of this test is quick.
    store.retain(&(2..500).collect::<Vec<_>>()).unwrap();
    while store.tidy().unwrap() {}
    drop((store, reader));
    let tidied = peak_kib();
    let report = check(&original_dir).unwrap();
    assert!(report.is_intact() && report.summary.kept == 498, "{report:?}");
    let file = temp.path().join("backup");
    backup(&original_dir, std::io::BufWriter::new(std::fs::File::create(&file).unwrap())).unwrap();
    let input = std::io::BufReader::new(std::fs::File::open(&file).unwrap());
    assert_eq!(restore(input, &restored_dir, None).unwrap(), report.summary);
    let peak = peak_kib();
    let steps = format!(
        "{wrote} written, {read} read, {staged} staged, {installed} installed, {tidied} tidied, {peak}"
    );
    assert!(peak < MAX_KB, "the process has had, in kB: {steps}");
    println!("kB: {steps}");
}
