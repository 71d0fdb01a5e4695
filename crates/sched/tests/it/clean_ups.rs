//! Tests of a coordinator that dies before it has cleaned up after a lost attempt.

use std::time::Duration;

use multibeam_model::record::{
    AttemptRecord, AttemptState, GroupRecord, ProcessRecord, RunRecord, SessionRecord, TargetRecord,
};
use multibeam_model::{ClusterId, Epoch, GroupId, LossCause, SessionId, TargetId, Timestamp};
use multibeam_sched::{Input, RecoveredRun};

use crate::rig::{Rig, parallel, process};

/// A run whose only attempt was lost with its worker. `ended` is the process's end as recorded in the ledger.
fn record(ended: Option<bool>) -> RunRecord {
    let attempt = AttemptRecord {
        number: 1,
        process: process("s1p1"),
        worker: "gone".into(),
        epoch: Epoch(1),
        handed_out: 1,
        reports: 1,
        state: AttemptState::Lost(LossCause::WorkerLost { worker: "gone".to_owned() }),
        received: Default::default(),
        late: Default::default(),
    };
    let groups = [(GroupId(0), GroupRecord { attempts: vec![attempt], given_up: None })].into();
    let first = ProcessRecord { worker: "gone".into(), total: 2, share: Vec::new(), ended };
    let session = SessionRecord {
        target: TargetId(0),
        cluster: ClusterId(0),
        closed: ended,
        facts: Vec::new(),
        processes: [(process("s1p1"), first)].into(),
        nodes: Default::default(),
    };
    RunRecord {
        run: "r".into(),
        spec: Vec::new(),
        seed: 1,
        created: Timestamp(0),
        cancelled: None,
        resumed: Vec::new(),
        ended: None,
        targets: [(TargetId(0), TargetRecord { groups, ..TargetRecord::default() })].into(),
        sessions: [(SessionId(1), session)].into(),
        cleaned: Vec::new(),
        parts: Default::default(),
    }
}

fn take_over(ended: Option<bool>) -> Rig {
    recovered_rig(RecoveredRun::take_over(&record(ended), Duration::from_secs(71)))
}

fn recovered_rig(recovered: RecoveredRun) -> Rig {
    let mut rig = Rig::with_config(Rig::new(&[&[0]], 1).config, Some(recovered));
    rig.plan(0, vec![parallel(0, 5)]);
    rig
}

#[test]
fn the_next_coordinator_repeats_the_clean_up_before_the_next_attempt() {
    let mut rig = take_over(Some(false));
    rig.worker("w", 0, 1);
    rig.expect_outputs(["clean up s1p1"]);
    rig.send(Input::CleanedUp { process: process("s1p1") });
    rig.expect_outputs(["open s2 t0 c0", "start s2p1 on w total 2"]);
}

#[test]
fn the_loss_alone_shows_that_the_process_is_dead() {
    let mut rig = take_over(None);
    rig.worker("w", 0, 1);
    rig.expect_outputs(["clean up s1p1"]);
}

#[test]
fn after_a_resume_a_new_worker_runs_the_clean_up() {
    let mut rig = recovered_rig(RecoveredRun::from_record(&record(Some(false))));
    rig.worker("new", 0, 1);
    rig.expect_outputs(["clean up s1p1"]);
    rig.send(Input::CleanedUp { process: process("s1p1") });
    rig.expect_outputs(["open s2 t0 c0", "start s2p1 on new total 2"]);
}

#[test]
fn a_result_from_elsewhere_does_not_show_that_the_cluster_of_a_lost_worker_is_clean() {
    let mut record = record(Some(false));
    let target = record.targets.get_mut(&TargetId(0)).unwrap();
    let attempts = &mut target.groups.get_mut(&GroupId(0)).unwrap().attempts;
    let (process, state) = (process("s2p1"), AttemptState::Sealed);
    attempts.push(AttemptRecord { number: 2, process, state, ..attempts[0].clone() });
    let dead = RecoveredRun::from_record(&record).uncleaned.into_keys();
    assert_eq!(dead.map(|(_, process)| process.to_string()).collect::<Vec<_>>(), ["s1p1"]);
}
