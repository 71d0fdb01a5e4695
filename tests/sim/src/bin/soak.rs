//! Runs simulation seeds for `SOAK_MINUTES` (by default 60), starting at `SOAK_FROM`. Stops at the first seed that
//! breaks a rule.

use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use multibeam_sim::{run_all, trace};

/// The first seed by default. The tests do not use seeds from here on.
const DEFAULT_FIRST_SEED: u64 = 1_000_000;

/// The seconds between two lines of progress.
const PROGRESS_INTERVAL_SECS: u64 = 60;

/// How many lines of a failed seed's trace are shown.
const TRACE_TAIL_LINES: usize = 200;

fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

fn main() -> ExitCode {
    let minutes = env_number("SOAK_MINUTES").unwrap_or(60);
    let from = env_number("SOAK_FROM").unwrap_or(DEFAULT_FIRST_SEED);
    let start = Instant::now();
    let last_reported = AtomicU64::new(0);
    let should_continue = |done: u64, _: &_| {
        let elapsed = start.elapsed();
        let due = elapsed.as_secs() / PROGRESS_INTERVAL_SECS;
        if due > last_reported.swap(due, Ordering::Relaxed) {
            println!("{done} seeds in {} s", elapsed.as_secs());
        }
        elapsed < Duration::from_secs(60 * minutes)
    };
    let (counts, broken) = run_all(from..u64::MAX, should_continue);
    println!("{counts}");
    let Some((seed, reason)) = broken else { return ExitCode::SUCCESS };
    let (_, lines) = trace(seed, None);
    for line in &lines[lines.len().saturating_sub(TRACE_TAIL_LINES)..] {
        println!("{line}");
    }
    println!(
        "seed {seed}: {reason}\n(hint: SIM_SEED={seed} cargo test -p multibeam-sim --test it simulation:: -- --nocapture)"
    );
    ExitCode::FAILURE
}
