//! A nightly matrix with a failure of each kind, for the tests of all output formats.

use std::collections::BTreeMap;

use multibeam_model::outcome::SpecState;

use crate::compare::{Comparison, compare};
use multibeam_reader::outcomes::{Outcome, Run, Target};

const IPVS_FAILING_SPEC: &str = "[sig-network] Services should serve [Conformance]";

fn failed(message: &str) -> Outcome {
    Outcome::Failed { state: SpecState::Failed, message: message.to_owned() }
}

/// Three CNIs × three modes of kube-proxy. `night` is 0, 1, or 2; more specs fail in the last one.
pub(crate) fn run(night: i64) -> Run {
    let mut targets = Vec::new();
    for cni in ["calico", "cilium", "flannel"] {
        for mode in ["iptables", "ipvs", "nftables"] {
            let index = targets.len();
            let labels = [("cni", cni), ("kube-proxy", mode)];
            let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let mut target = Target {
                name: format!("{cni}-{mode}"),
                labels: BTreeMap::from(labels),
                ..Target::default()
            };
            let mut add = |spec: &str, is_failed: bool, message: &str| {
                let outcome = if is_failed { failed(message) } else { Outcome::Passed };
                target.add(spec.to_owned(), outcome);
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
            if cni == "cilium" {
                add("[sig-network] Only with Cilium", false, "");
            } else {
                let skipped = Outcome::Skipped;
                target.add("[sig-network] Only with Cilium".to_owned(), skipped);
            }
            targets.push(target);
        }
    }
    Run { id: format!("night-{night}"), started: night, targets }
}

/// Compares the last nightly run, with the two before it as history.
pub(crate) fn nightly() -> Comparison {
    compare(&[run(2)], &[run(0), run(1)], None).unwrap()
}
