//! Tests of the timeouts after which clusters, workers, and targets are given up.

use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{ClusterId, WorkerId};
use multibeam_sched::Input;

use crate::rig::{Rig, parallel};

#[test]
fn an_unready_cluster_gets_nothing_and_is_given_up() {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.clear_outputs();
    let cluster = ClusterId(0);
    rig.send(Input::ClusterReady { cluster, ready: false, detail: String::new() });
    rig.request_group("s1p1");
    rig.expect_outputs([]);
    rig.worker("b", 1, 1);
    rig.expect_outputs(["open s2 t0 c1", "start s2p1 on b total 2"]);
    rig.wait(299);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["given up c0", "stop s1p1 Kill"]);
    rig.died("s1p1");
    rig.expect_outputs(["close s1"]);
    rig.send(Input::ClusterReady { cluster, ready: true, detail: String::new() });
    rig.expect_outputs([]);
}

#[test]
fn without_a_worker_the_target_ends() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.send(Input::Tick);
    rig.wait(599);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["end t0 incomplete (environment)", "end of run incomplete (environment)"]);
}

#[test]
fn a_worker_that_never_prepares_is_not_waited_for_for_ever() {
    let mut rig = Rig::new(&[&[0]], 1);
    let worker = WorkerId::from("w");
    rig.send(Input::WorkerJoined { worker, cluster: ClusterId(0), slots: 2 });
    rig.expect_outputs([]);
    // First the preparation timeout passes, then the no-worker timeout.
    rig.wait(599);
    rig.expect_outputs([]);
    rig.wait(2);
    rig.expect_outputs([]);
    rig.wait(599);
    rig.expect_outputs([]);
    rig.wait(2);
    rig.expect_outputs(["end t0 incomplete (environment)", "end of run incomplete (environment)"]);
}

#[test]
fn leases_that_expire_before_anything_has_run_do_not_exclude_the_cluster() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.clear_outputs();
    for session in 1..=5 {
        rig.ended_abnormally(&format!("s{session}p1"), ProcessEnd::LeaseExpired);
        let (closed, next) = (format!("close s{session} lost"), session + 1);
        let opened = format!("open s{next} t0 c0");
        let started = format!("start s{next}p1 on w total 2");
        rig.expect_outputs([closed.as_str(), opened.as_str(), started.as_str()]);
    }
}
