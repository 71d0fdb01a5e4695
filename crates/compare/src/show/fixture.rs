//! A nightly matrix with a failure of each kind, for the tests of all output formats.

use multibeam_model::Timestamp;
use multibeam_model::outcome::SpecState;
use multibeam_reader::{Outcome, ReportedRunStatus, Run, TargetRun, Test, TestRole};

use crate::compare::{Comparison, compare};

const IPVS_FAILING_SPEC: &str = "[sig-network] Services should serve [Conformance]";

pub(crate) fn spec(name: &str, outcome: Outcome) -> Test {
    Test::new(name.to_owned(), TestRole::Test, outcome)
}

pub(crate) fn failed(name: &str, message: &str) -> Test {
    spec(name, Outcome::failure(SpecState::Failed)).with_failure(message, None)
}

pub(crate) fn target_with(name: &str, labels: &[(&str, &str)], mut tests: Vec<Test>) -> TargetRun {
    let mut target = TargetRun::default();
    tests.sort_by(|a, b| a.id().cmp(&b.id()));
    target.labels =
        labels.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    (target.name, target.tests) = (name.to_owned(), tests);
    target.end = target.status_with(ReportedRunStatus::Nothing);
    target
}

pub(crate) fn run(id: &str, started: i64, targets: Vec<TargetRun>) -> Run {
    let mut run = Run::default();
    (run.id, run.name, run.started, run.targets) =
        (id.to_owned(), id.to_owned(), Some(Timestamp(started)), targets);
    run
}

/// Three CNIs × three modes of kube-proxy. `night` is 0, 1, or 2; more specs fail in the last one.
fn night(night: i64) -> Run {
    let mut targets = Vec::new();
    for cni in ["calico", "cilium", "flannel"] {
        for mode in ["iptables", "ipvs", "nftables"] {
            let index = targets.len();
            let mut tests = Vec::new();
            let mut add = |name: &str, is_failed: bool, message: &str| {
                tests.push(if is_failed {
                    failed(name, message)
                } else {
                    spec(name, Outcome::Passed)
                });
            };
            let is_last_night = night == 2;
            let timeout_message =
                format!("Timed out after 300.00{index}s.\nExpected pod web-{index} to be ready");
            add(IPVS_FAILING_SPEC, is_last_night && mode == "ipvs", &timeout_message);
            add(
                "[sig-network] Services should forget",
                is_last_night && mode == "ipvs",
                &timeout_message,
            );
            add("[sig-node] Pods should <b>be</b> steady", true, "exit 1 & \x1b[1mmore\x1b[0m");
            add("[sig-apps] Odd", index == 0 || index == 8, "odd");
            add("[sig-apps] Wavering", night == 1 && index == 3, "once");
            add("[sig-apps] Passes", false, "");
            tests.push(spec(
                "[sig-network] Only with Cilium",
                if cni == "cilium" { Outcome::Passed } else { Outcome::SKIPPED },
            ));
            targets.push(target_with(
                &format!("{cni}-{mode}"),
                &[("cni", cni), ("kube-proxy", mode)],
                tests,
            ));
        }
    }
    run(&format!("night-{night}"), night, targets)
}

/// Compares the last nightly run, with the two before it as history.
pub(crate) fn nightly() -> Comparison {
    compare(&[night(2)], &[night(0), night(1)], None).unwrap()
}
