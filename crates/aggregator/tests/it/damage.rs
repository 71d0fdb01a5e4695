//! Tests a store with corrupted files. Reads must return the written data or a clear error: never an older log or vote,
//! a hang, or an uncaught panic.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Process, Stdio};
use std::time::{Duration, Instant};

use crate::disk::*;
use multibeam_aggregator::StoreError;
use multibeam_aggregator::store::{Disk, Store, check};
use multibeam_fixtures::SmallDisk;

const DIR: &str = "MULTIBEAM_TEST_DAMAGED_DIR";

/// The exit status of a child process that reported the directory as damaged.
const REFUSED: i32 = 42;

/// Child process: verifies a damaged directory, then writes to it. Damage may break sled's threads, so each case runs
/// in its own process.
#[test]
fn child() {
    let Ok(dir) = std::env::var(DIR) else { return };
    let dir = Path::new(&dir);
    verify(dir).unwrap_or_else(exit_damaged);
    // Either the node can continue with what was read, or the damage shows here.
    let mut store = Store::open(dir).unwrap_or_else(exit_damaged);
    let written = (LAST + 1..LAST + 60).try_for_each(|index| store.write(&write(index..=index)));
    written.unwrap_or_else(exit_damaged);
    drop(store);
    let store = Store::open(dir).unwrap_or_else(exit_damaged);
    let reader = store.reader();
    for index in LAST + 1..LAST + 60 {
        assert_eq!(reader.entry(index).unwrap(), Some(entry(index)));
    }
}

/// Asserts that `error` reports damage, and exits the child process.
fn exit_damaged<T>(error: StoreError) -> T {
    assert!(matches!(error, StoreError::Damaged { .. }), "{error:?}");
    std::process::exit(REFUSED);
}

/// A damaged copy of a data directory, and the child process that reads it.
struct Case {
    name: String,
    dir: PathBuf,
    child: Child,
}

impl Case {
    fn start(good: &Path, name: String, damage: impl FnOnce(&Path)) -> Self {
        let dir = good.with_file_name(name.replace(' ', "-"));
        copy(good, &dir);
        damage(&dir);
        let child = Process::new(std::env::current_exe().unwrap())
            .args(["--exact", "damage::child"])
            .env(DIR, &dir)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { name, dir, child }
    }

    /// Waits for the child, and returns whether it detected the damage.
    fn finish(mut self) -> bool {
        let started = Instant::now();
        let status = loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            if started.elapsed() > Duration::from_secs(120) {
                self.child.kill().unwrap();
                panic!("{}: it hangs", self.name);
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        if !status.success() && status.code() != Some(REFUSED) {
            let output = std::io::read_to_string(self.child.stdout.take().unwrap()).unwrap();
            panic!("{}: {status}\n{output}", self.name);
        }
        fs::remove_dir_all(&self.dir).unwrap();
        !status.success()
    }
}

fn overwrite(file: &Path, at: u64, change: impl Fn(u8) -> u8, length: usize) {
    let file = OpenOptions::new().read(true).write(true).open(file).unwrap();
    let mut bytes = vec![0; length];
    let length = file.read_at(&mut bytes, at).unwrap();
    bytes[..length].iter_mut().for_each(|byte| *byte = change(*byte));
    file.write_all_at(&bytes[..length], at).unwrap();
}

/// The relative path and length of each file in `dir`.
fn file_lengths(dir: &Path) -> Vec<(PathBuf, u64)> {
    let names = files(dir).into_keys();
    let relative = names.map(|path| path.strip_prefix(dir).unwrap().to_owned());
    relative.map(|path| (path.clone(), fs::metadata(dir.join(path)).unwrap().len())).collect()
}

fn next_random(seed: &mut u64) -> u64 {
    *seed ^= *seed << 13;
    *seed ^= *seed >> 7;
    *seed ^= *seed << 17;
    *seed
}

#[test]
fn slow_random_corruption_is_detected_or_harmless() {
    let temp = tempfile::tempdir().unwrap();
    let good = temp.path().join("good");
    fill(&good);
    verify(&good).unwrap();
    let targets = file_lengths(&good);
    let mut seed = std::env::var("SEED").map_or(0x9e37_79b9_7f4a_7c15, |s| s.parse().unwrap());
    let mut noticed = 0;
    let mut running = std::collections::VecDeque::new();
    for number in 0..100 {
        let draw = next_random(&mut seed);
        // Nine of ten cases corrupt the largest file.
        let (file, length) = match number % 10 {
            0 => targets[draw as usize % targets.len()].clone(),
            _ => targets.iter().max_by_key(|(_, length)| *length).unwrap().clone(),
        };
        if length == 0 {
            continue;
        }
        let at = next_random(&mut seed) % length;
        let bytes = if number % 2 == 0 { 1 } else { 64 };
        let name = format!("damage {number} of {bytes} in {} at {at}", file.display());
        let name = name.replace('/', "_");
        let bit = 1 << (draw % 8);
        running.push_back(Case::start(&good, name, |dir| {
            let change = |byte| if bytes == 1 { byte ^ bit } else { 0xa5 };
            overwrite(&dir.join(&file), at, change, bytes);
        }));
        if running.len() == 3 {
            noticed += usize::from(running.pop_front().unwrap().finish());
        }
    }
    noticed += running.into_iter().filter_map(|case| case.finish().then_some(())).count();
    println!("{noticed} of 100 were noticed");
    assert!(noticed > 10, "{noticed}");
}

#[test]
fn slow_a_cut_off_file_is_an_error_or_harmless() {
    let temp = tempfile::tempdir().unwrap();
    let good = temp.path().join("good");
    fill(&good);
    let length = fs::metadata(good.join("log/db")).unwrap().len();
    let mut seed = 77;
    for cut in [0, 1, 20, 512 << 10, length / 2, length - 1]
        .into_iter()
        .chain(std::iter::repeat_with(|| next_random(&mut seed) % length).take(8))
    {
        let case = Case::start(&good, format!("cut at {cut}"), |dir| {
            let db = OpenOptions::new().write(true).open(dir.join("log/db")).unwrap();
            db.set_len(cut).unwrap();
        });
        let noticed = case.finish();
        assert!(noticed || cut >= length / 2, "cut at {cut} of {length}");
    }
}

/// Damage found by a reader is reported to the store's owner. See also `damage_that_a_read_finds_stops_the_ledger`.
#[test]
fn damage_under_an_open_store_is_reported_to_its_owner() {
    let temp = tempfile::tempdir().unwrap();
    fill(temp.path());
    let store = Store::open(temp.path()).unwrap();
    assert!(store.damage().is_none());
    let db = temp.path().join("log/db");
    let length = fs::metadata(&db).unwrap().len();
    overwrite(&db, 0, |_| 0xa5, usize::try_from(length).unwrap());
    let reader = store.reader();
    assert!((31..=LAST).any(|index| reader.entry(index).is_err()));
    assert!(matches!(store.damage(), Some(StoreError::Damaged { .. })));
    // What sled would write when it is closed does not matter.
    std::mem::forget(store);
}

#[test]
fn missing_files_are_noticed() {
    let temp = tempfile::tempdir().unwrap();
    let good = temp.path().join("good");
    fill(&good);
    for missing in ["log", "log/db"] {
        let case = Case::start(&good, format!("without {}", missing.replace('/', "_")), |dir| {
            let path = dir.join(missing);
            let removed =
                if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
            removed.unwrap();
        });
        assert!(case.finish(), "nobody noticed that {missing} is missing");
    }
}

/// Simulates a power loss during an unacknowledged write. Earlier writes must survive, and the torn write must be
/// applied completely or not at all.
#[test]
fn slow_a_torn_last_write_is_no_damage() {
    let temp = tempfile::tempdir().unwrap();
    let good = temp.path().join("good");
    fill(&good);
    let before = fs::read(good.join("log/db")).unwrap();
    let more = temp.path().join("more");
    copy(&good, &more);
    let mut store = Store::open(&more).unwrap();
    store.write(&write(LAST + 1..=LAST + 20)).unwrap();
    // As after a kill: what sled writes when it is closed is missing.
    let after = fs::read(more.join("log/db")).unwrap();
    drop(store);
    let mut seed = 5;
    let (mut whole, mut none) = (0, 0);
    for round in 0..20 {
        let dir = temp.path().join(format!("torn{round}"));
        copy(&good, &dir);
        // Pages of 4096 bytes get to the disk in any order.
        let mut torn = after.clone();
        let pages = torn.len().div_ceil(4096);
        for page in 0..pages {
            let range = page * 4096..((page + 1) * 4096).min(torn.len());
            let lost = round > 0 && next_random(&mut seed) % 20 < round;
            if lost {
                for at in range {
                    torn[at] = before.get(at).copied().unwrap_or(0);
                }
            }
        }
        fs::write(dir.join("log/db"), torn).unwrap();
        let store = Store::open(&dir).unwrap();
        let recovered = store.recovered().unwrap();
        assert!([LAST, LAST + 20].contains(&recovered.last), "a part of a write: {recovered:?}");
        let reader = store.reader();
        for index in (3..31).step_by(3).chain(31..=recovered.last) {
            assert_eq!(reader.entry(index).unwrap(), Some(entry(index)));
        }
        whole += usize::from(recovered.last > LAST);
        none += usize::from(recovered.last == LAST);
    }
    assert!(whole > 0 && none > 0, "{whole} {none}");
}

#[test]
fn a_full_disk_is_reported_and_loses_nothing() {
    let temp = tempfile::tempdir().unwrap();
    let small = temp.path().join("small");
    fs::create_dir(&small).unwrap();
    let Some(disk) = SmallDisk::mount(&small, "12m") else { return };
    let dir = small.join("ledger");
    fill(&dir);
    let mut store = Store::open(&dir).unwrap();
    let mut last = LAST;
    let error = loop {
        match store.write(&write(last + 1..=last + 5)) {
            Ok(()) => last += 5,
            Err(error) => break error,
        }
        assert!(last < 10_000, "it never gets full");
    };
    assert!(matches!(&error, StoreError::DiskFull { dir: at } if *at == dir), "{error:?}");
    assert!(error.to_string().contains("free some"), "{error}");
    let again = store.write(&write(last + 1..=last + 5)).unwrap_err();
    assert!(matches!(again, StoreError::Broken { .. }), "{again}");
    drop(store);
    // There is space for a start, but not for a copy.
    let full = check(&dir);
    assert!(matches!(full, Err(StoreError::DiskFull { .. })), "{full:?}");
    disk.resize("64m");
    let mut store = Store::open(&dir).unwrap();
    let last_index = store.recovered().unwrap().last;
    assert!(last_index >= last, "{last_index} of {last}");
    store.write(&write(last_index + 1..=last_index + 5)).unwrap();
    drop(store);
    assert!(check(&dir).unwrap().is_intact());
}
