//! A fuzz target for each decoder of bytes from outside. A target panics if its decoder breaks a
//! rule, or allocates much more than its input.
//!
//! `make test` gives each target a fixed set of damaged seeds. `make fuzz` runs the targets with
//! libFuzzer, which is guided by coverage and needs a build of its own.

mod parts;
mod seeds;
mod targets;
#[cfg(test)]
mod tests;

use std::io;

/// Gives each module in `targets` an entry in [`TARGETS`] and a test.
macro_rules! targets {
    ($($name:ident: $inputs:literal inputs, $mebibytes:literal MiB;)*) => {
        const TARGETS: &[Target] = &[$(Target {
            name: stringify!($name),
            check: targets::$name::check,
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
    admission: 10_000 inputs, 64 MiB;
    archive: 1_000 inputs, 64 MiB;
    audit: 10_000 inputs, 64 MiB;
    // The buffers of a ledger's store are large.
    backup: 200 inputs, 256 MiB;
    command: 5_000 inputs, 64 MiB;
    // The names in a layer may take 32 MiB, and their maps as much again.
    image: 1_000 inputs, 256 MiB;
    junit: 5_000 inputs, 64 MiB;
    link_message: 50_000 inputs, 64 MiB;
    log: 1_000 inputs, 64 MiB;
    raft_envelope: 50_000 inputs, 64 MiB;
    redact: 1_000 inputs, 64 MiB;
    results: 1_000 inputs, 64 MiB;
    rpc: 1_000 inputs, 64 MiB;
    run_record: 30_000 inputs, 64 MiB;
    snapshot: 30_000 inputs, 64 MiB;
    spec_report: 3_000 inputs, 64 MiB;
    state_parts: 10_000 inputs, 64 MiB;
    submit: 20_000 inputs, 64 MiB;
}

/// A decoder, with the rules that it has to keep.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    name: &'static str,
    check: fn(&[u8]),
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
        seeds::for_target(self.name)
    }

    /// Gives the decoder an input.
    ///
    /// # Panics
    /// If the decoder breaks a rule. Only what this thread allocates for this input is counted;
    /// libFuzzer limits the memory of the whole process too.
    pub fn check(&self, input: &[u8]) {
        let allocated = allocation_counter::measure(|| (self.check)(input)).bytes_max;
        assert!(allocated <= self.max_bytes, "{} has allocated {allocated} bytes", self.name);
    }
}
