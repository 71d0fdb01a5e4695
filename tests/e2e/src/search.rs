//! Runs property tests. Each case is generated from a seed, so a failure can be reproduced.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use fastrand::Rng;

/// A soak ends early after this many failures, since they most likely have one cause.
const MAX_FAILURES: usize = 20;

/// Calls `check` with the seeds `0..cases`, and panics with the seeds for which it has panicked.
///
/// `MULTIBEAM_SEARCH_SEED` names a single seed instead. With `SOAK_MINUTES`, the test starts at that seed or at a
/// random one, and continues for that long.
pub fn search(name: &str, cases: u64, mut check: impl FnMut(&mut Rng)) {
    let soak = env_number("SOAK_MINUTES").map(|minutes| Duration::from_secs(60 * minutes));
    let seeds: Range<u64> = match (env_number("MULTIBEAM_SEARCH_SEED"), soak) {
        (Some(seed), None) => seed..seed + 1,
        (None, None) => 0..cases,
        (seed, Some(_)) => seed.unwrap_or_else(|| fastrand::u64(..1 << 32))..u64::MAX,
    };
    let (first, started) = (seeds.start, Instant::now());
    let mut tried = 0;
    let mut failed = Vec::new();
    for seed in seeds {
        if soak.is_some_and(|soak| started.elapsed() >= soak) || failed.len() == MAX_FAILURES {
            break;
        }
        tried += 1;
        if catch_unwind(AssertUnwindSafe(|| check(&mut Rng::with_seed(seed)))).is_err() {
            eprintln!("{name}: seed {seed} has failed");
            failed.push(seed);
        }
    }
    let seconds = started.elapsed().as_secs();
    eprintln!("{name}: {tried} cases from seed {first} in {seconds} s, {} failed", failed.len());
    assert!(failed.is_empty(), "{name}: {failed:?} (hint: repeat one with MULTIBEAM_SEARCH_SEED)");
}

fn env_number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} should be a number, but is {text:?}")))
}
