//! Fuzzing without a fuzzer: the same damaged seeds in every run.

use std::collections::BTreeSet;
use std::panic::catch_unwind;

use fastrand::Rng;

use crate::{TARGETS, Target, seeds};

pub(crate) fn check_damaged_seeds(name: &str, inputs: usize) {
    let target = Target::named(name).unwrap();
    let seeds = target.seeds().unwrap();
    // A seed that is refused at once would leave the rest of its decoder untested.
    assert!(!seeds.is_empty(), "{name} has no seeds");
    for seed in &seeds {
        assert!(target.check(seed), "{name} refuses its seed b\"{}\"", seed.escape_ascii());
    }
    // A target that accepts these would accept a broken seed too.
    for junk in ["", "junk", "{}", "[{}]", r#"{"a": 1}"#] {
        assert!(!target.check(junk.as_bytes()), "{name} accepts {junk:?}");
    }
    let mut rng = Rng::with_seed(0);
    for input in seeds.iter().cycle().take(inputs).map(|seed| damage(seed, &mut rng)) {
        let has_passed = catch_unwind(|| target.check(&input)).is_ok();
        assert!(has_passed, "{name} fails with b\"{}\"", input.escape_ascii());
    }
}

/// The seed with up to three changes. More would leave little that a decoder can read.
fn damage(seed: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut input = seed.to_vec();
    for _ in 0..rng.usize(1..=3) {
        if input.is_empty() {
            break;
        }
        let at = rng.usize(..input.len());
        let piece = at..input.len().min(at + rng.usize(1..=16));
        match rng.u8(..6) {
            0 => input[at] ^= 1 << rng.u8(..8),
            1 => input[at] = rng.u8(..),
            // In binary formats, this makes lengths huge.
            2 => input[piece].fill(0xff),
            3 => drop(input.drain(piece)),
            4 => drop(input.splice(at..at, input[piece].to_vec())),
            _ => input.truncate(at),
        }
    }
    input
}

#[test]
fn every_file_in_targets_is_a_target() {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/targets")).unwrap();
    assert_eq!(files.count(), TARGETS.len());
}

#[test]
#[should_panic = "greedy has allocated 2000 bytes"]
fn a_decoder_that_allocates_too_much_fails() {
    let check = |input: &[u8]| std::hint::black_box(input.repeat(1000)).is_empty();
    Target { name: "greedy", check, seeds: || Ok(Vec::new()), max_bytes: 1999 }.check(b"ab");
}

#[test]
fn the_seeds_cover_every_snapshot_format() {
    let formats: BTreeSet<u8> = seeds::ledger::snapshots().iter().map(|state| state[0]).collect();
    assert_eq!(formats, (2..=multibeam_ledger::SNAPSHOT_FORMAT).collect());
}
