//! Kills a process with SIGKILL during varied disk operations, and checks that everything acknowledged as durable
//! survives, with no operation half done.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command as Process, Stdio};

use crate::model::*;
use multibeam_aggregator::store::{Disk, MemoryDisk, Store, check};

const DIR: &str = "MULTIBEAM_TEST_DISK_DIR";
const INCARNATIONS: &str = "MULTIBEAM_TEST_DISK_LIVES";

/// Generates step `number` of the child process that uses `seed`.
fn step(seed: u64, number: usize) -> Step {
    let mut rng_state = seed.wrapping_add(number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mut draw = |bound: u64| {
        rng_state ^= rng_state << 13;
        rng_state ^= rng_state >> 7;
        rng_state ^= rng_state << 17;
        rng_state % bound
    };
    draw(2);
    match draw(20) {
        0..=11 => {
            let back = draw(20).saturating_sub(15);
            let large = if draw(6) == 0 { 60_000 } else { 700 };
            let lengths = (0..draw(8)).map(|_| draw(large) as usize).collect();
            Step::Write { back, lengths, new_term: draw(8) == 0, sync: draw(4) > 0 }
        }
        12 => Step::Compact { base: draw(30), start: draw(30), every: 1 + draw(3), prepared: 0 },
        13 => Step::Compact { base: draw(30), start: draw(30), every: 1 + draw(3), prepared: 2 },
        14 => Step::Forget { every: 2 + draw(4) },
        15 | 16 => {
            Step::Stage { ahead: draw(10), every: 1 + draw(3), length: draw(20_000) as usize }
        }
        18 => Step::Prepare { base: draw(30), slices: 2 },
        17 => Step::Install { ahead: draw(12) },
        _ => Step::Tidy { slices: 3 },
    }
}

/// Whether a step is durable if the process is killed after it.
fn syncs(step: &Step) -> bool {
    match step {
        Step::Write { sync, .. } => *sync,
        Step::Compact { .. } | Step::Install { .. } => true,
        _ => false,
    }
}

/// Computes the state left by a series of killed processes, each given as a seed and a step count.
fn replay(incarnations: &[(u64, usize)]) -> (Model, MemoryDisk) {
    let mut disk = MemoryDisk::default();
    let mut model = bootstrap(&mut disk, 1);
    for &(seed, steps) in incarnations {
        for number in 0..steps {
            model.step(&step(seed, number), &mut disk);
        }
        model.step(&Step::Reopen, &mut disk);
        disk.restart();
    }
    (model, disk)
}

/// Child process: applies steps to the store until it is killed, and prints the number of each finished step. Does
/// nothing in a normal test run.
#[test]
fn child() {
    let (Ok(dir), Ok(incarnations)) = (std::env::var(DIR), std::env::var(INCARNATIONS)) else {
        return;
    };
    let number = |text: &str| text.parse::<u64>().unwrap();
    let incarnations: Vec<(u64, usize)> = incarnations
        .split(',')
        .map(|incarnation| incarnation.split_once(':').unwrap())
        .map(|(seed, steps)| (number(seed), number(steps) as usize))
        .collect();
    let ((seed, _), before) = incarnations.split_last().unwrap();
    let (mut model, _) = replay(before);
    let mut disk = Store::open(dir).unwrap();
    for number in 0..usize::MAX {
        model.step(&step(*seed, number), &mut disk);
        println!("\ndone {number}");
    }
}

/// Starts the child and kills it. Returns how many steps it had reported as done.
fn run_and_kill(dir: &Path, incarnations: &[(u64, usize)], after: usize) -> usize {
    let incarnations: Vec<_> =
        incarnations.iter().map(|(seed, steps)| format!("{seed}:{steps}")).collect();
    let mut child = Process::new(std::env::current_exe().unwrap())
        .args(["--exact", "disk_kill::child", "--nocapture"])
        .env(DIR, dir)
        .env(INCARNATIONS, incarnations.join(","))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut done = 0;
    for line in BufReader::new(child.stdout.take().unwrap()).lines() {
        let Ok(line) = line else { break };
        let Some(number) = line.strip_prefix("done ") else { continue };
        done = number.parse::<usize>().unwrap() + 1;
        if done == after {
            // Keep reading: steps still reported in the pipe have finished too.
            child.kill().unwrap();
        }
    }
    let status = child.wait().unwrap();
    assert!(done >= after, "the child ended by itself: {status}");
    done
}

#[test]
fn slow_durable_writes_survive_sigkill() {
    let temp = tempfile::tempdir().unwrap();
    bootstrap(&mut Store::open(temp.path()).unwrap(), 1);
    let mut incarnations = Vec::new();
    let base: u64 = std::env::var("SEED").map_or(11, |seed| seed.parse().unwrap());
    for (round, after) in [1, 40, 7, 90, 3, 200, 25, 60, 2, 130].into_iter().enumerate() {
        let seed = base.wrapping_mul(1000) + round as u64;
        incarnations.push((seed, 0));
        let done = run_and_kill(temp.path(), &incarnations, after);
        incarnations.pop();

        // The store must match the model after some step between the last synced one and the one in progress.
        let (mut model, mut memory) = replay(&incarnations);
        let mut histories = vec![model.clone()];
        let mut durable = 0;
        for number in 0..=done {
            let step = step(seed, number);
            model.step(&step, &mut memory);
            histories.push(model.clone());
            if number < done && syncs(&step) {
                durable = number + 1;
            }
        }
        assert!(check(temp.path()).unwrap().is_intact());
        let mut disk = Store::open(temp.path()).unwrap();
        let matching_step =
            (durable..histories.len()).rev().find(|&at| histories[at].matches_disk(&disk));
        let matching_step = matching_step.unwrap_or_else(|| {
            panic!("round {round}: not as after any of {durable}..={}", done + 1)
        });
        // Tidying the recovered store does not change its contents.
        while disk.tidy().unwrap() {}
        assert!(histories[matching_step].matches_disk(&disk));
        incarnations.push((seed, matching_step));
    }
}
