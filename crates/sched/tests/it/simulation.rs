//! Random runs with random faults in virtual time: the rules hold, and every run ends. `SIM_SEED=n` runs one
//! seed, and `SIM_SEEDS=n` sets how many are run.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::sim::world::World;

fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

pub(crate) fn seeds() -> std::ops::Range<u64> {
    env_number("SIM_SEED").map_or(0..env_number("SIM_SEEDS").unwrap_or(1000), |seed| seed..seed + 1)
}

fn run(seed: u64) -> World {
    finish(World::new(seed), seed)
}

pub(crate) fn finish(mut world: World, seed: u64) -> World {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| world.run())) {
        let tail = world.trace.len().saturating_sub(60);
        for line in &world.trace[tail..] {
            eprintln!("{line}");
        }
        eprintln!("seed = {seed}, at {} us", world.now.0);
        std::panic::resume_unwind(panic);
    }
    world
}

#[test]
fn slow_rules_hold_under_faults() {
    if let Some(seed) = env_number("SIM_SEED") {
        run(seed);
        return;
    }
    let mut coverage: BTreeMap<&str, u32> = BTreeMap::new();
    for seed in seeds() {
        for (situation, count) in run(seed).coverage {
            *coverage.entry(situation).or_default() += count;
        }
    }
    println!("{coverage:#?}");
    for path in [
        "a full pass deferred",
        "cancelled",
        "cause: aborted",
        "cause: before-suite",
        "cause: cancelled",
        "cause: fail-fast",
        "cause: no cluster",
        "cause: refused",
        "clean-up",
        "clean-up by another worker needed",
        "cluster given up",
        "concurrency adapted",
        "commit refused",
        "forced",
        "given up",
        "late process",
        "loss voided",
        "lost to the cluster twice",
        "lost: cluster",
        "lost: hung",
        "lost: killed",
        "lost: process",
        "lost: worker",
        "others beside a full tag limit",
        "overlapped",
        "passed",
        "process 1 again",
        "process again",
        "ran alone",
        "restart",
        "recalled",
        "returned",
        "returned unbegun",
        "seal unheard",
        "serial",
        "serial seal unheard",
        "session lost",
        "session reopened",
        "taken back",
        "taken back too late",
        "takeover",
        "takeover: a process never started",
        "takeover: a queued attempt adopted",
        "takeover: a running attempt adopted",
        "takeover: a serial phase adopted",
        "takeover: a stopped process adopted",
        "takeover: a worker lost its lease",
        "takeover: a worker never came",
        "takeover: an ended process listed",
        "takeover: an order never arrived",
        "takeover: nothing was open",
        "takeover: of a cancelled run",
        "takeover: an inventory sent twice",
        "unready",
    ] {
        assert!(coverage.contains_key(path), "no seed went through: {path}");
    }
}

#[test]
fn the_same_seed_gives_the_same_outputs() {
    for seed in 0..60 {
        assert_eq!(run(seed).trace, run(seed).trace, "seed = {seed}");
    }
}

/// The target drains while a full pass is deferred, and its process 1 is alone by then. It must be stopped
/// before it is sent on to a serial share without attempts.
#[test]
fn a_process_1_that_must_stop_does_not_continue_first() {
    run(1241);
}
