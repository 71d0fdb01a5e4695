//! Tests of scheduling while full passes are deferred, as in runs with many processes.

use std::time::Duration;

use crate::rig::{Rig, attempt, parallel};
use multibeam_model::link::ProcessEvent;
use multibeam_sched::Input;

/// The longest that an idle process waits for a full pass.
const MAX_IDLE_WAIT: Duration = Duration::from_millis(100);

/// Two clusters with one process each, and `groups` groups of 25 s. Each process is running one.
fn two_clusters(groups: u32) -> Rig {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.defer_full_passes();
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    rig.plan(0, (0..groups).map(|id| parallel(id, 25)).collect());
    rig.request_group("s1p1");
    rig.request_group("s2p1");
    rig.started("s1p1", "g0#1");
    rig.started("s2p1", "g1#1");
    rig
}

#[test]
fn a_stale_horizon_withholds_no_group_from_an_idle_process() {
    let mut rig = two_clusters(4);
    rig.wait(24);
    rig.send(Input::Tick);
    rig.clear_outputs();
    // As of the pass at 24 s the other process should have been free long ago. It still is not.
    rig.wait(12);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g2#1 to s1p1"]);
}

#[test]
fn a_returned_group_is_reassigned_soon() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.defer_full_passes();
    rig.worker("w", 0, 2);
    rig.plan(0, [20, 20, 5, 5, 5].into_iter().zip(0..).map(|(s, id)| parallel(id, s)).collect());
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    rig.wait(20);
    rig.sealed("s1p2", "g1#1");
    for short in ["g3#1", "g4#1"] {
        rig.started("s1p2", short);
        rig.wait(5);
        rig.sealed("s1p2", short);
    }
    rig.clear_outputs();
    // No group is left for s1p2, and g2 is queued behind a late group.
    assert!(rig.wait_until_due() <= MAX_IDLE_WAIT);
    rig.expect_outputs(["g2#1 back from s1p1"]);
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.expect_outputs(["return g2#1"]);
    assert!(rig.wait_until_due() <= MAX_IDLE_WAIT);
    rig.expect_outputs(["g2#2 to s1p2"]);
}
