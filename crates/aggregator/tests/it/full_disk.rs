//! Tests that a disk filling up during start-up, writing, or a restart does not damage the ledger, even if the process
//! is killed at that moment. Once space is freed, all acknowledged data is intact.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command as Process, Stdio};

use crate::disk::*;
use multibeam_aggregator::StoreError;
use multibeam_aggregator::store::{Disk, Store, check};
use multibeam_fixtures::SmallDisk;

const DIR: &str = "MULTIBEAM_TEST_FULL_DIR";

/// The exit status of a child process that reported a full disk.
const FULL: i32 = 43;

/// The child: writes until the disk is full, and prints the last entry of each write.
#[test]
fn child() {
    let Ok(dir) = std::env::var(DIR) else { return };
    let mut store = Store::open(dir).unwrap_or_else(exit_disk_full);
    let mut last = store.recovered().unwrap().last;
    loop {
        store.write(&write(last + 1..=last + 2)).unwrap_or_else(exit_disk_full);
        last += 2;
        println!("\nwritten {last}");
    }
}

fn exit_disk_full<T>(error: StoreError) -> T {
    assert!(matches!(error, StoreError::DiskFull { .. }), "{error:?}");
    std::process::exit(FULL);
}

/// Starts the child until its disk is full, or kills it after some writes. Returns the last entry it wrote.
fn fill_up(dir: &Path, kill_after: Option<usize>) -> Option<u64> {
    let mut child = Process::new(std::env::current_exe().unwrap())
        .args(["--exact", "full_disk::child", "--nocapture"])
        .env(DIR, dir)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
    let mut written = None;
    let written_indexes =
        lines.filter_map(|line| line.strip_prefix("written ")?.parse::<u64>().ok());
    for (writes, last) in (1..).zip(written_indexes) {
        written = Some(last);
        if kill_after == Some(writes) {
            child.kill().unwrap();
        }
    }
    let status = child.wait().unwrap();
    assert!(status.code().is_none_or(|code| code == FULL), "{status}");
    written
}

#[test]
fn slow_a_disk_that_is_full_at_any_moment_damages_no_ledger() {
    let temp = tempfile::tempdir().unwrap();
    let small = temp.path().join("small");
    fs::create_dir(&small).unwrap();
    let Some(disk) = SmallDisk::mount(&small, "64m") else { return };
    let good = temp.path().join("good");
    fill(&good);
    let (dir, ballast) = (small.join("ledger"), small.join("ballast"));
    // From no space at all to enough for a start and some writes, in pages.
    let free_sizes_kib = (0..16).map(|page| page * 4).chain((1..16).map(|step| 64 + step * 96));
    for (round, free_kib) in free_sizes_kib.enumerate() {
        copy(&good, &dir);
        let free = nix::sys::statvfs::statvfs(&small).unwrap();
        let free = free.blocks_available() * free.fragment_size();
        fs::write(&ballast, vec![1; free as usize - (free_kib << 10)]).unwrap();
        let mut last = LAST;
        for start in 0..3 {
            let kill = ((round + start) % 3 == 0).then_some(1 + round % 4);
            last = fill_up(&dir, kill).unwrap_or(last).max(last);
        }
        fs::remove_file(&ballast).unwrap();
        let mut store = Store::open(&dir).unwrap_or_else(|error| panic!("{free_kib} KiB: {error}"));
        let last_index = store.recovered().unwrap().last;
        assert!(last_index >= last, "{free_kib} KiB: it ends at {last_index}, not at {last}");
        let reader = store.reader();
        for index in 41..=last_index {
            assert_eq!(reader.entry(index).unwrap(), Some(entry(index)), "{free_kib} KiB");
        }
        store.write(&write(last_index + 1..=last_index + 5)).unwrap();
        drop((store, reader));
        assert!(check(&dir).unwrap().is_intact(), "{free_kib} KiB");
        fs::remove_dir_all(&dir).unwrap();
    }
    drop(disk);
}

/// sled leaves such a file if it runs out of space, or is killed, while writing its own snapshot at start-up.
#[test]
fn an_unfinished_snapshot_of_the_engine_is_not_damage() {
    let temp = tempfile::tempdir().unwrap();
    let good = temp.path().join("good");
    fill(&good);
    let finished = fs::read_dir(good.join("log")).unwrap().flatten();
    let finished = finished
        .map(|file| file.path())
        .find(|path| path.file_name().unwrap().to_str().unwrap().starts_with("snap."));
    let whole = finished.map(|path| fs::read(path).unwrap()).unwrap_or(vec![7; 300]);
    for length in [0, 5, 100, whole.len()] {
        let dir = temp.path().join(format!("cut-{length}"));
        copy(&good, &dir);
        let unfinished = dir.join("log/snap.7FFFFFFFFFFFFFFF.generating");
        fs::write(&unfinished, &whole[..length.min(whole.len())]).unwrap();
        verify(&dir).unwrap();
        assert!(!unfinished.exists());
    }
}
