//! Whatever interrupts a step of an `Ordered` container, each spec has the same ending in every output.

use fastrand::Rng;
use multibeam_e2e::search_side_by_side;

use crate::support::interrupted::{Case, Event};

const CASES: u64 = 12;

#[test]
fn each_step_has_its_own_ending() {
    search_side_by_side("interruptions", CASES, |rng| random_case(rng).check());
}

fn random_case(rng: &mut Rng) -> Case {
    use Event::{Abort, Cancel, ClusterLoss, Kill, Outage, Stop, TimeLimit};
    let event =
        rng.choice([Stop, Stop, Cancel, Abort, TimeLimit, Outage, ClusterLoss, Kill]).unwrap();
    let continues_on_failure = rng.bool();
    let actions =
        if continues_on_failure { &["pass", "skip", "fail"][..] } else { &["pass", "skip"] };
    Case {
        event,
        earlier_steps: (0..rng.u8(..3)).map(|_| *rng.choice(actions).unwrap()).collect(),
        later_steps: rng.usize(..3),
        has_pending_step: rng.u8(..4) == 0,
        other_specs: rng.usize(..3),
        continues_on_failure,
        is_serial: rng.bool(),
        has_failed: matches!(event, Stop | TimeLimit) && rng.u8(..3) == 0,
        has_skipping_cluster: rng.bool(),
        processes: rng.u32(1..=2),
    }
}
