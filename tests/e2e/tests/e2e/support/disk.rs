//! Simulates disks that stall or lack a feature. `disk.c` lists the variants.

use std::path::PathBuf;
use std::process::Command;

use multibeam_e2e::{Scratch, wait_for};

/// The message that a run prints while its disk stalls.
pub(crate) const WAITING: &str = "waiting for the disk";

/// The disk of the programs that are started with [`Self::variables`].
pub(crate) struct Disk {
    library: PathBuf,
    stall: PathBuf,
}

impl Disk {
    pub(crate) fn new(scratch: &Scratch) -> Self {
        let source = scratch.write("disk.c", include_str!("disk.c"));
        let library = source.with_extension("so");
        let mut cc = Command::new("cc");
        cc.args(["-std=gnu23", "-shared", "-fPIC", "-Wall", "-Werror", "-o"])
            .args([&library, &source])
            .arg("-ldl");
        assert!(cc.status().unwrap().success());
        Self { library, stall: scratch.path().join("stall") }
    }

    /// The variable assignments to put before a command line.
    pub(crate) fn variables(&self) -> String {
        format!("LD_PRELOAD={} DISK_STALL={}", self.library.display(), self.stall.display())
    }

    pub(crate) fn stall(&self) {
        std::fs::write(&self.stall, "").unwrap();
    }

    /// Waits until the stall holds up a call that `disk.c` reports.
    pub(crate) fn wait_until_felt(&self) {
        wait_for("a stalled call", || self.stall.with_extension("seen").exists().then_some(()));
    }

    pub(crate) fn recover(&self) {
        std::fs::remove_file(&self.stall).unwrap();
    }
}
