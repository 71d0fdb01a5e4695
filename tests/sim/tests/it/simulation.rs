//! Runs thousands of random worlds. In each of them, all rules must hold, and the run must end.
//! `SIM_SEED=n` runs one seed and shows the last lines of its trace, `SIM_TAIL=n` sets how many, and
//! `SIM_SEEDS=n` sets the number of seeds.

use multibeam_sim::{EventCounts, run_all, trace};

/// The number of seeds in one test run.
const SEEDS: u64 = 4_000;

fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Shows how a seed ended.
fn replay(seed: u64) {
    let (outcome, lines) = trace(seed, None);
    let tail = usize::try_from(env_number("SIM_TAIL").unwrap_or(80)).unwrap();
    for line in &lines[lines.len().saturating_sub(tail)..] {
        println!("{line}");
    }
    println!("seed {seed} took {:?} of virtual time\n{}", outcome.took, outcome.counts);
    assert_eq!(outcome.broken, None, "seed {seed}");
}

/// Faults and rare paths. At least one seed must take each of them, or the test proves less than it seems.
const PATHS: &[&str] = &[
    "active coordinator crashed",
    "active coordinator cut off",
    "active coordinator paused",
    "assignment refused",
    "call repeated at another node",
    "cancel outlived its coordinator",
    "cancelled",
    "claim refused",
    "clean-up",
    "cluster not ready",
    "cluster set aside",
    "conflict suffix replaced",
    "continued before its report was durable",
    "coordinator fenced",
    "coordinator not sure that it is active",
    "group given up",
    "group taken back",
    "idle process outlives its session",
    "killed at the end of the lease",
    "leader and active coordinator paused",
    "leader change",
    "leader crashed",
    "leader cut off",
    "log compacted",
    "loss voided",
    "lost: cluster",
    "lost: killed",
    "lost: process",
    "lost: worker",
    "message cut off",
    "message duplicated",
    "message lost",
    "new connection to the same coordinator",
    "node crashed",
    "node paused",
    "not the leader",
    "offer ended",
    "old coordinator ignored",
    "order arrived twice",
    "partition",
    "process 1 restarted",
    "process added",
    "process adopted",
    "process restarted",
    "processes of an old epoch ended",
    "read answered",
    "read refused",
    "report after the loss",
    "report waited for an earlier one",
    "results from several clusters",
    "run ended by its environment",
    "run failed",
    "run incomplete",
    "run passed",
    "run taken over",
    "running group adopted",
    "sealed after a loss",
    "serial phase",
    "session lost",
    "session reopened",
    "shipped after the end of its process",
    "skip not tried on a cluster",
    "slow disk",
    "slow network",
    "snapshot installed",
    "snapshot not needed",
    "snapshot sent",
    "snapshot transfer aborted",
    "spec killed its process",
    "spec lost because of its cluster",
    "specs not run",
    "started after the end of the lease",
    "stopped because of a full disk",
    "stream broken",
    "streams reset",
    "suite process killed",
    "takeover by force",
    "takeover",
    "two active coordinators for a moment",
    "unsynced writes lost",
    "worker asleep during an acknowledgement",
    "worker given up",
    "worker killed",
    "worker left",
    "worker left a hung coordinator behind one address",
    "worker paused",
    "worker reconnected",
    "worker started again under a new id",
];

#[test]
fn slow_the_rules_hold_in_every_world() {
    if let Some(seed) = env_number("SIM_SEED") {
        return replay(seed);
    }
    let seeds = env_number("SIM_SEEDS").unwrap_or(SEEDS);
    let (counts, broken) = run_all(0..seeds, |_, _| true);
    println!("{counts}");
    if let Some((seed, violation)) = broken {
        let (_, lines) = trace(seed, None);
        for line in &lines[lines.len().saturating_sub(60)..] {
            println!("{line}");
        }
        panic!("seed {seed}: {violation}");
    }
    if seeds >= SEEDS {
        check_paths(&counts);
    }
}

fn check_paths(counts: &EventCounts) {
    let missed: Vec<&&str> = PATHS.iter().filter(|path| counts.times(path) == 0).collect();
    assert!(missed.is_empty(), "no seed took these paths: {missed:?}");
}

#[test]
fn slow_the_same_seed_gives_the_same_trace() {
    for seed in 0..40 {
        assert!(trace(seed, None).1 == trace(seed, None).1, "seed {seed}");
    }
}
