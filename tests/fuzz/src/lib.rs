//! A fuzz target for each decoder of untrusted input. A target panics if its decoder violates an invariant, or
//! allocates much more than the size of its input.
//!
//! `make test` gives each target a fixed set of damaged seeds. `make fuzz` runs the targets with
//! libFuzzer, which is guided by coverage and needs a build of its own.

mod parts;
mod seeds;
mod targets;
#[cfg(test)]
mod tests;

use std::io;

use multibeam_fixtures::images;
use seeds::{files, ledger, messages, stored, suite};

/// Gives each module in `targets` an entry in [`TARGETS`] and a test.
macro_rules! targets {
    ($($name:ident: $inputs:literal inputs, $mebibytes:literal MiB, from $seeds:expr;)*) => {
        const TARGETS: &[Target] = &[$(Target {
            name: stringify!($name),
            check: targets::$name::check,
            seeds: || Ok($seeds),
            max_bytes: $mebibytes << 20,
        }),*];

        #[cfg(test)]
        mod damaged_seeds {
            $(#[test]
            fn $name() {
                crate::tests::check_damaged_seeds(stringify!($name), $inputs);
            })*
        }
    };
}

// Each test has as many inputs as fit into a few seconds. An input has a few kilobytes, and a
// parser's first guess at a length takes at most 1 MiB, so 64 MiB is far more than a decoder needs.
targets! {
    admission: 10_000 inputs, 64 MiB, from suite::admissions()?;
    archive: 1_000 inputs, 64 MiB, from files::archives()?;
    audit: 10_000 inputs, 64 MiB, from files::AUDIT.map(Vec::from).into();
    // The buffers of a ledger's store are large.
    backup: 200 inputs, 256 MiB, from vec![ledger::backup()?];
    command: 5_000 inputs, 64 MiB, from vec![ledger::joined_entries()];
    // The names in a layer may take 32 MiB, and their maps as much again.
    image: 1_000 inputs, 256 MiB, from images::images()?;
    junit: 5_000 inputs, 64 MiB, from vec![files::JUNIT.into()];
    link_message: 50_000 inputs, 64 MiB, from messages::link_messages();
    log: 1_000 inputs, 64 MiB, from vec![files::LOG.into()];
    raft_envelope: 50_000 inputs, 64 MiB, from messages::raft_messages();
    records: 20_000 inputs, 64 MiB, from stored::records()?;
    redact: 1_000 inputs, 64 MiB, from files::with_secrets()?;
    results: 1_000 inputs, 64 MiB, from files::results();
    rpc: 1_000 inputs, 64 MiB, from vec![suite::RPC_CALLS.into()];
    run_record: 30_000 inputs, 64 MiB, from ledger::run_records();
    snapshot: 30_000 inputs, 64 MiB, from ledger::snapshots();
    spec_report: 3_000 inputs, 64 MiB, from suite::reports();
    state_parts: 10_000 inputs, 64 MiB, from vec![messages::state_parts()];
    submit: 20_000 inputs, 64 MiB, from messages::submissions();
}

/// A decoder, with the invariants that it must uphold.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    name: &'static str,
    check: fn(&[u8]) -> bool,
    seeds: fn() -> io::Result<Vec<Vec<u8>>>,
    max_bytes: u64,
}

impl Target {
    /// The target whose module has this name.
    pub fn named(name: &str) -> Option<Self> {
        TARGETS.iter().copied().find(|target| target.name == name)
    }

    /// Valid inputs.
    ///
    /// # Errors
    /// If temporary files cannot be written.
    pub fn seeds(&self) -> io::Result<Vec<Vec<u8>>> {
        (self.seeds)()
    }

    /// Gives the decoder an input. Returns whether the decoder has accepted it.
    ///
    /// # Panics
    /// If the decoder breaks a rule. Only what this thread allocates for this input is counted;
    /// libFuzzer limits the memory of the whole process too.
    pub fn check(&self, input: &[u8]) -> bool {
        let mut is_accepted = false;
        let allocated = allocation_counter::measure(|| is_accepted = (self.check)(input)).bytes_max;
        assert!(allocated <= self.max_bytes, "{} has allocated {allocated} bytes", self.name);
        is_accepted
    }
}
