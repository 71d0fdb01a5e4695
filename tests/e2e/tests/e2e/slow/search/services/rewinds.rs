//! A sole aggregator goes back to an older copy of its ledger, while coordinators and workers keep running.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use multibeam_e2e::{Results, search_side_by_side, wait_for};
use serde_json::json;

use crate::support::generated::{GeneratedSuite, it, marked};
use crate::support::system::System;

const CASES: u64 = 4;

/// How the older copy is made, and how it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rewind {
    /// A snapshot of the disk.
    Disk,
    /// A backup that is restored into a directory.
    OfflineRestore,
    /// A backup that is restored into a new, running aggregator. That cancels the run.
    OnlineRestore,
}

#[derive(Debug)]
struct Plan {
    rewind: Rewind,
    specs: usize,
    coordinators: usize,
    /// From the first spec until the copy.
    until_copy: Duration,
    /// How often the active coordinator is replaced after the copy.
    takeovers: usize,
    /// Whether the aggregator restarts after the copy, and so begins a term that the copy lacks.
    restarts: bool,
    /// From then until the copy returns.
    until_rewind: Duration,
    /// Whether the same copy returns once more, this long after the first time.
    again: Option<Duration>,
}

#[test]
fn services_notice_a_ledger_that_goes_back() {
    search_side_by_side("rewinds", CASES, check);
}

fn check(rng: &mut Rng) {
    let (seed, plan) = (rng.get_seed(), Plan::new(rng));
    eprintln!("seed {seed}: {plan:?}");
    let mut spec = |number| {
        let spec = it(&format!("spec {number}"), &[&format!("wait={}ms", rng.u32(100..3000))]);
        if number > 0 && rng.u8(..6) == 0 { marked("Serial", spec) } else { spec }
    };
    let suite = GeneratedSuite::without_test_main(&Vec::from_iter((0..plan.specs).map(&mut spec)));
    let mut system = System::with_coordinators(&suite.scratch, plan.coordinators);
    let limits = json!({"grace": "2s", "lease": "10s", "heartbeat": "1s", "attempts": 5});
    let file = suite.file().set(&["limits"], limits).target("t", &["a"]);
    let run = system.submit(file.clone());
    wait_for("a spec", || suite.runs_of("It").pop());
    plan.play(&mut system, &suite);

    let listed = system.wait_until_listed_as_ended(&run);
    let _ = system.run(&["results", &run, "--to", "fetched"]);
    let target = Results::at(suite.scratch.path().join("fetched")).target("t");
    assert_eq!(listed["verdict"], target["verdict"], "seed {seed}");
    if target["verdict"] == "passed" {
        assert_eq!(
            target["specs"]["states"],
            json!({"passed": plan.specs}),
            "seed {seed}: a false pass"
        );
    } else {
        // If only reports are lost, and no decision, the coordinator learns of it with its verdict.
        let cause =
            if plan.rewind == Rewind::OnlineRestore { "cancelled" } else { "the ledger lacks" };
        assert!(target["cause"].to_string().contains(cause), "seed {seed}: {target}");
    }
    let next = system.submit(file.set(&["suite", "focus"], ["spec 0$"]));
    assert_eq!(system.wait_until_listed_as_ended(&next)["verdict"], "passed", "seed {seed}");
    for service in system.workers.iter().chain(system.coordinator_programs.iter().flatten()) {
        assert!(!service.stderr().contains("panicked"), "seed {seed}: {}", service.stderr());
    }
}

impl Plan {
    fn new(rng: &mut Rng) -> Self {
        let mut up_to = |seconds: f64| Duration::from_secs_f64(seconds * rng.f64());
        let (until_copy, until_rewind, again) = (up_to(3.0), up_to(3.0), up_to(4.0));
        Self {
            rewind: [Rewind::Disk, Rewind::Disk, Rewind::OfflineRestore, Rewind::OnlineRestore]
                [rng.usize(..4)],
            specs: rng.usize(3..=12),
            coordinators: rng.usize(1..=2),
            until_copy,
            takeovers: [0, 0, 1, 3][rng.usize(..4)],
            restarts: rng.u8(..3) == 0,
            until_rewind,
            again: (rng.u8(..3) == 0).then_some(again),
        }
    }

    fn play(&self, system: &mut System<'_>, suite: &GeneratedSuite) {
        sleep(self.until_copy);
        match self.rewind {
            Rewind::Disk => system.copy_disk("ledger", "copy"),
            _ => drop(system.operate(&["backup", "copy"]).expect(0)),
        }
        for _ in 0..self.takeovers {
            system.replace_coordinator();
            system.coordinator(0).wait_for_text("worker joined");
        }
        if self.restarts {
            system.replace_aggregator("ledger", || {});
        }
        for (data, pause) in
            ["first", "second"].into_iter().zip([self.until_rewind].into_iter().chain(self.again))
        {
            sleep(pause);
            system.replace_aggregator(data, || match self.rewind {
                Rewind::Disk => {
                    let mut copy = std::process::Command::new("cp");
                    assert!(
                        copy.args(["-a", "copy", data])
                            .current_dir(suite.scratch.path())
                            .status()
                            .unwrap()
                            .success()
                    );
                }
                Rewind::OfflineRestore => drop(
                    suite.scratch.run(["aggregator", "restore", data, "--from", "copy"]).expect(0),
                ),
                Rewind::OnlineRestore => {}
            });
            if self.rewind == Rewind::OnlineRestore {
                let _ = system.operate(&["restore", "--from", "copy"]).expect(0);
            }
        }
    }
}
