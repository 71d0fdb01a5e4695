//! Generates the results of many nightly runs, to inspect and benchmark a large grid:
//! `cargo run -p multibeam-bench-grid -- DIRECTORY RUNS TARGETS`
//!
//! The tests have the names and usual durations of real conformance tests, and the real scheduler runs them in virtual
//! time. The failures are made up.
#![allow(clippy::unwrap_used, reason = "a tool for developers")]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use multibeam_conformance::catalog::{Catalog, Test};
use multibeam_durations::{DurationEstimator, History};
use multibeam_forecast::{
    ClusterScenario, ProcessOverheads, Scenario, SeededRng, TargetScenario, simulate,
};
use multibeam_model::plan::{GroupPlan, TargetPlan};
use multibeam_model::run::Concurrency;
use multibeam_model::{ClusterId, GroupId, TargetId};
use serde_json::{Value, json};

const DAY: Duration = Duration::from_secs(86_400);

struct NightlyRunGenerator {
    tests: Vec<Test>,
    scenario: Scenario,
    rng: SeededRng,
}

fn main() {
    let mut args = std::env::args().skip(1);
    let results = PathBuf::from(args.next().expect("a directory for the results"));
    let mut number = |default: u32| args.next().map_or(default, |arg| arg.parse().unwrap());
    let (runs, targets) = (number(200), number(1).min(9) as usize);
    let list = Catalog::built_in(Catalog::built_in_minors().into_iter().max().unwrap()).unwrap();
    let mut tests: Vec<Test> = list.tests().take(450).cloned().collect();
    tests.sort_by_key(|test| test.has_tag("Serial"));
    let mut generator =
        NightlyRunGenerator { scenario: scenario(&tests), tests, rng: SeededRng(1) };
    let midnight = Timestamp::from_second(Timestamp::now().as_second() / 86_400 * 86_400).unwrap();
    for age in 0..runs {
        let started = midnight - DAY * age;
        let run = started.strftime("%Y%m%d-%H%M%S-0000").to_string();
        let directory = results.join(&run);
        let targets: Vec<Value> =
            (0..targets).map(|index| generator.target(&directory, index, age, started)).collect();
        let summary = json!({
            "format": 1, "run": run, "name": "nightly", "notCertifiable": [], "started": started.to_string(),
            "ended": targets.iter().map(|target| target["ended"].as_str()).max(),
            "verdict": targets.iter().map(|target| target["verdict"].as_str()).min(),
            "resumed": [], "seed": 1, "matrixJunit": false, "targets": targets, "cleaned": [],
        });
        fs::write(directory.join("run.json"), summary.to_string()).unwrap();
    }
}

/// One cluster with eight processes.
fn scenario(tests: &[Test]) -> Scenario {
    let durations = DurationEstimator::of(&History::default(), &BTreeMap::new());
    let groups = (0..).zip(tests).map(|(id, test)| GroupPlan {
        id: GroupId(id),
        serial: test.has_tag("Serial"),
        reports: 1,
        expected: durations.expected_duration(&test.text),
        twin: None,
        avoid_first: false,
        limit: None,
        tag_limits: Vec::new(),
    });
    let plan = TargetPlan { target: TargetId(0), groups: groups.collect() };
    let (name, clusters) = ("target".to_owned(), vec![ClusterId(0)]);
    Scenario {
        targets: vec![TargetScenario { name, clusters, plan, spread: BTreeMap::new() }],
        clusters: vec![ClusterScenario::new("cluster", 8)],
        costs: ProcessOverheads::default(),
        concurrency: Concurrency::default(),
    }
}

impl NightlyRunGenerator {
    /// Writes the report of a target in the run of `age` days ago, and gives its summary.
    fn target(&mut self, run: &Path, index: usize, age: u32, started: Timestamp) -> Value {
        let (cni, mode) = (
            ["calico", "cilium", "flannel"][index / 3],
            ["ipvs", "iptables", "nftables"][index % 3],
        );
        let name = format!("{cni}-{mode}");
        let groups = self.scenario.targets[0].plan.groups.iter();
        let durations = groups.map(|group| {
            ((TargetId(0), group.id), group.expected.mul_f64(self.rng.log_normal(0.2)))
        });
        let schedule = simulate(&self.scenario, &durations.collect()).unwrap();
        let is_broken = age > 0 && self.rng.unit() < 0.02;
        let time = |after: Duration| (started + after).to_string();
        let specs = schedule.bars.iter().map(|bar| {
            let (text, chance) = (&self.tests[bar.group.0 as usize].text, self.rng.unit());
            let message = match bar.group.0 {
                _ if is_broken && chance < 0.8 => "etcdserver: request timed out",
                _ if mode == "ipvs" && age < 4 && text.contains("session affinity") => "the requests of one client went to 3 endpoints",
                50 if (8..14).contains(&age) => "the webhook was not called",
                test if test % 97 == 3 && chance < 0.05 => "timed out waiting for the pod to be ready",
                _ => "",
            };
            json!({
                "LeafNodeType": "It", "LeafNodeText": text, "ParallelProcess": bar.process.number.0,
                "StartTime": time(bar.from), "EndTime": time(bar.to), "RunTime": bar.length().as_nanos(),
                "State": if message.is_empty() { "passed" } else { "failed" }, "Failure": {"Message": message},
            })
        });
        let specs: Vec<Value> = specs.collect();
        let has_failed = specs.iter().any(|spec| spec["State"] == "failed");
        fs::create_dir_all(run.join(&name)).unwrap();
        let report = json!([{"SuiteDescription": "Kubernetes e2e suite", "SpecReports": specs}]);
        fs::write(run.join(&name).join("report.json"), report.to_string()).unwrap();
        json!({
            "name": name, "dir": name, "labels": {"cni": cni, "kube-proxy": mode}, "clusters": [name],
            "verdict": if has_failed { "failed" } else { "passed" },
            "started": time(Duration::ZERO), "ended": time(schedule.end()),
            "suite": {
                "digest": "", "catalogDigest": "", "ginkgo": "2.34.0", "arguments": [],
                "version": if age < 4 { "v1.37.1" } else { "v1.37.0" },
            },
            "failures": [], "sessions": [], "lostAttempts": [],
        })
    }
}
