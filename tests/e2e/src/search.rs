//! Runs property tests. Each case is generated from a seed, so a failure can be reproduced.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use fastrand::Rng;

/// A soak ends early after this many failures, since they most likely have one cause.
const MAX_FAILURES: usize = 20;

/// Calls `check` with the seeds `0..cases`, and panics with the seeds for which it has panicked.
///
/// `MULTIBEAM_SEARCH_SEED` names a single seed instead. With `SOAK_MINUTES`, the test starts at that seed or at a
/// random one, and continues for that long.
pub fn search(name: &str, cases: u64, mut check: impl FnMut(&mut Rng)) {
    let search = Search::new(name, cases);
    search.work(&mut check);
    search.conclude();
}

/// Like [`search`], for cases that mostly wait: one of them runs for each CPU.
pub fn search_side_by_side(name: &str, cases: u64, check: fn(&mut Rng)) {
    let search = Search::new(name, cases);
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().unwrap().get() {
            scope.spawn(|| search.work(check));
        }
    });
    search.conclude();
}

struct Search<'a> {
    name: &'a str,
    soak: Option<Duration>,
    started: Instant,
    first: u64,
    untried: Mutex<Range<u64>>,
    failed: Mutex<Vec<u64>>,
}

impl<'a> Search<'a> {
    fn new(name: &'a str, cases: u64) -> Self {
        let soak = env_number("SOAK_MINUTES").map(|minutes| Duration::from_secs(60 * minutes));
        let seeds = match (env_number("MULTIBEAM_SEARCH_SEED"), soak) {
            (Some(seed), None) => seed..seed + 1,
            (None, None) => 0..cases,
            (seed, Some(_)) => seed.unwrap_or_else(|| fastrand::u64(..1 << 32))..u64::MAX,
        };
        let (started, first) = (Instant::now(), seeds.start);
        Self { name, soak, started, first, untried: Mutex::new(seeds), failed: Mutex::default() }
    }

    /// Checks seeds until the search is over.
    fn work(&self, mut check: impl FnMut(&mut Rng)) {
        while self.soak.is_none_or(|soak| self.started.elapsed() < soak)
            && self.failed.lock().unwrap().len() < MAX_FAILURES
        {
            let Some(seed) = self.untried.lock().unwrap().next() else { break };
            if catch_unwind(AssertUnwindSafe(|| check(&mut Rng::with_seed(seed)))).is_err() {
                eprintln!("{}: seed {seed} has failed", self.name);
                self.failed.lock().unwrap().push(seed);
            }
        }
    }

    fn conclude(self) {
        let Self { name, first, .. } = self;
        let tried = self.untried.into_inner().unwrap().start - first;
        let (failed, seconds) =
            (self.failed.into_inner().unwrap(), self.started.elapsed().as_secs());
        eprintln!(
            "{name}: {tried} cases from seed {first} in {seconds} s, {} failed",
            failed.len()
        );
        assert!(
            failed.is_empty(),
            "{name}: {failed:?} (hint: repeat one with MULTIBEAM_SEARCH_SEED)"
        );
    }
}

fn env_number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} should be a number, but is {text:?}")))
}
