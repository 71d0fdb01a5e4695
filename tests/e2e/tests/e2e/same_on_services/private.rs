//! Other users of a host can read nothing that services write about runs.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_e2e::{Scratch, suites, zoo};
use nix::sys::signal::Signal;

use crate::support::lab::mode;
use crate::support::system::System;

/// The files at or below a path that another user could read, except for empty ones.
fn files_readable_by_others(path: &Path) -> Vec<PathBuf> {
    if mode(path) & 0o044 == 0 {
        return Vec::new();
    }
    let Ok(entries) = fs::read_dir(path) else {
        return Vec::from_iter((fs::metadata(path).unwrap().len() > 0).then(|| path.to_owned()));
    };
    entries.flat_map(|entry| files_readable_by_others(&entry.unwrap().path())).collect()
}

#[test]
fn ledgers_backups_and_output_are_private_even_in_open_directories() {
    let scratch = Scratch::new();
    // These directories are world-readable, like mounted volumes. Workers create `a-1` and `a-2` themselves.
    for name in ["ledger", "b-1", "volume"] {
        let path = scratch.path().join(name);
        fs::create_dir(&path).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let system = System::start(&scratch);
    let file = zoo(suites::NEWEST).env("DB_PASSWORD", "not-a-real-password");
    let _ = system.finish(&system.submit(file.target("t", &["a", "b"])), 1);
    system.aggregator_program.signal(Signal::SIGTERM);
    let _ = system.aggregator_program.wait().expect(0);
    let _ = scratch.run(["aggregator", "backup", "ledger", "backup"]).expect(0);
    for directory in ["new", "volume"] {
        let _ = scratch.run(["aggregator", "restore", directory, "--from", "backup"]).expect(0);
    }

    let paths = ["backup", "ledger", "new", "volume", "a-1", "a-2", "b-1", "cache"];
    let mut readable = paths
        .map(|relative_path| files_readable_by_others(&scratch.path().join(relative_path)))
        .concat();
    // These files contain only numbers.
    readable.retain(|file| !["FORMAT", "MARK", "MEMBERS"].iter().any(|name| file.ends_with(name)));
    assert_eq!(readable, Vec::<PathBuf>::new());
}
