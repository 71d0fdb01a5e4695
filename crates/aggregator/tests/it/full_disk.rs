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

/// The exit status of the child if the disk is full and it has said so.
const FULL: i32 = 43;

/// The child: writes until the disk is full, and prints the last entry of each write.
#[test]
fn child() {
    let Ok(dir) = std::env::var(DIR) else { return };
    let mut store = Store::open(dir).unwrap_or_else(refuse);
    let mut last = store.recovered().unwrap().last;
    loop {
        store.write(&write(last + 1..=last + 2)).unwrap_or_else(refuse);
        last += 2;
        println!("\nwritten {last}");
    }
}

fn refuse<T>(error: StoreError) -> T {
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
    let news = lines.filter_map(|line| line.strip_prefix("written ")?.parse::<u64>().ok());
    for (writes, last) in (1..).zip(news) {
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
    let rooms = (0..16).map(|page| page * 4).chain((1..16).map(|step| 64 + step * 96));
    for (round, room) in rooms.enumerate() {
        copy(&good, &dir);
        let free = nix::sys::statvfs::statvfs(&small).unwrap();
        let free = free.blocks_available() * free.fragment_size();
        fs::write(&ballast, vec![1; free as usize - (room << 10)]).unwrap();
        let mut last = LAST;
        for start in 0..3 {
            let kill = ((round + start) % 3 == 0).then_some(1 + round % 4);
            last = fill_up(&dir, kill).unwrap_or(last).max(last);
        }
        fs::remove_file(&ballast).unwrap();
        let mut store = Store::open(&dir).unwrap_or_else(|error| panic!("{room} KiB: {error}"));
        let last_index = store.recovered().unwrap().last;
        assert!(last_index >= last, "{room} KiB: it ends at {last_index}, not at {last}");
        let reader = store.reader();
        for index in 41..=last_index {
            assert_eq!(reader.entry(index).unwrap(), Some(entry(index)), "{room} KiB");
        }
        store.write(&write(last_index + 1..=last_index + 5)).unwrap();
        drop((store, reader));
        assert!(check(&dir).unwrap().is_sound(), "{room} KiB");
        fs::remove_dir_all(&dir).unwrap();
    }
    drop(disk);
}

/// What remains of a start that has no space for the storage engine's own snapshot, or is killed there.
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
