//! Test fixtures for the views: runs that are scripted as sequences of events.

use std::time::Duration;

use multibeam_model::event::{Event, EventKind, Phase, Work};
use multibeam_model::ids::{
    AttemptId, ClusterId, GroupId, ProcessId, ProcessNumber, RunId, SessionId, TargetId,
};
use multibeam_model::outcome::SpecState;
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;

/// The start time of every scripted run. It is not a round number, to expose rounding errors.
const START_NANOS: i64 = 1_767_225_600_123_456_789;

/// The timestamp `secs` seconds after the start of a scripted run.
pub fn at(secs: f64) -> Timestamp {
    Timestamp(START_NANOS + (secs * 1e9) as i64)
}

/// A scripted run: a builder for a sequence of events.
#[derive(Debug)]
pub struct ScriptedRun {
    /// The events so far, in order.
    pub events: Vec<Event>,
    now: f64,
    latest_group_id: u32,
}

impl ScriptedRun {
    /// Starts a run. Each element of `targets` is a target's name and the names of its clusters.
    pub fn new(targets: &[(&str, &[&str])]) -> Self {
        let mut clusters: Vec<String> = Vec::new();
        let mut clusters_by_target = Vec::new();
        for (_, names) in targets {
            let mut cluster_ids = Vec::new();
            for name in *names {
                let existing = clusters.iter().position(|existing| existing == name);
                let index = existing.unwrap_or_else(|| {
                    clusters.push((*name).to_owned());
                    clusters.len() - 1
                });
                cluster_ids.push(ClusterId(index as u32));
            }
            clusters_by_target.push(cluster_ids);
        }
        let mut run = Self { events: Vec::new(), now: 0.0, latest_group_id: 0 };
        run.push_event(EventKind::RunStarted {
            run: RunId::from("20260101-000000-ab12"),
            name: "nightly".to_owned(),
            certified: false,
            targets: targets.iter().map(|(name, _)| (*name).to_owned()).collect(),
            clusters,
            serves: clusters_by_target,
            since: at(0.0),
            resumed: false,
        });
        run
    }

    /// Sets the time of the following events, in seconds since the start.
    pub fn at(&mut self, secs: f64) -> &mut Self {
        self.now = secs;
        self
    }

    /// Adds an event.
    pub fn push_event(&mut self, kind: EventKind) -> &mut Self {
        self.events.push(Event { at: at(self.now), what: kind });
        self
    }

    /// Marks a target as prepared, with its spec counts and expected duration.
    pub fn prepared(&mut self, target: u32, selected: u32, serial: u32, secs: u64) -> &mut Self {
        self.push_event(EventKind::TargetPrepared {
            target: TargetId(target),
            selected,
            total: selected * 2,
            serial,
            done: 0,
            expected: Duration::from_secs(secs),
            work: Work::default(),
            since: at(self.now),
        })
    }

    /// Adds a forecast that a target has `secs` seconds left.
    pub fn outlook(&mut self, target: u32, secs: u64) -> &mut Self {
        let left = Duration::from_secs(secs);
        self.push_event(EventKind::Outlook { target: TargetId(target), left })
    }

    /// A worker joins.
    pub fn joined(&mut self, cluster: u32, slots: u32) -> &mut Self {
        let worker = format!("w{cluster}");
        self.push_event(EventKind::WorkerJoined { worker, cluster: ClusterId(cluster), slots })
    }

    /// Opens a session (one Ginkgo run on one cluster) in its parallel phase.
    pub fn session(
        &mut self,
        session: u32,
        target: u32,
        cluster: u32,
        processes: u32,
    ) -> &mut Self {
        self.push_event(EventKind::SessionOpened {
            session: SessionId(session),
            target: TargetId(target),
            cluster: ClusterId(cluster),
            processes,
        })
        .phase(session, Phase::Parallel)
    }

    /// A session enters a phase.
    pub fn phase(&mut self, session: u32, phase: Phase) -> &mut Self {
        self.push_event(EventKind::PhaseBegan { session: SessionId(session), phase })
    }

    /// Starts a spec on a process.
    pub fn start(&mut self, session: u32, process: u32, spec: &str) -> &mut Self {
        self.latest_group_id += 1;
        let (attempt, process) = (self.attempt(session), process_id(session, process));
        let cluster = self.cluster(session);
        self.push_event(EventKind::SpecStarted { attempt, process, cluster, spec: spec.to_owned() })
    }

    /// Finishes the latest attempt, on process 1 of the session.
    pub fn done(&mut self, session: u32, spec: &str, state: SpecState, message: &str) -> &mut Self {
        let (attempt, cluster) = (self.attempt(session), self.cluster(session));
        self.push_event(EventKind::SpecDone {
            attempt,
            process: process_id(session, 1),
            cluster,
            spec: spec.to_owned(),
            state,
            expected: std::time::Duration::ZERO,
            run_time: Duration::from_millis(3_240),
            message: message.to_owned(),
            selected: true,
        })
    }

    /// Adds `number` specs that pass.
    pub fn pass(&mut self, session: u32, number: usize) -> &mut Self {
        for _ in 0..number {
            self.latest_group_id += 1;
            self.done(session, "a spec that passes", SpecState::Passed, "");
        }
        self
    }

    /// The id of the most recently started spec attempt, for the target that `session` runs.
    pub fn attempt(&self, session: u32) -> AttemptId {
        let (target, _) = self.target_and_cluster(session);
        AttemptId { target, group: GroupId(self.latest_group_id), number: 1 }
    }

    /// The status after all events.
    pub fn status(&self) -> RunStatus {
        let mut status = RunStatus::default();
        for event in &self.events {
            status.apply(event);
        }
        status
    }

    fn cluster(&self, session: u32) -> ClusterId {
        self.target_and_cluster(session).1
    }

    fn target_and_cluster(&self, session_id: u32) -> (TargetId, ClusterId) {
        let ids = self.events.iter().find_map(|event| match event.what {
            EventKind::SessionOpened { session, target, cluster, .. }
                if session.0 == session_id =>
            {
                Some((target, cluster))
            }
            _ => None,
        });
        ids.expect("a story opens its sessions")
    }
}

fn process_id(session: u32, number: u32) -> ProcessId {
    ProcessId { session: SessionId(session), number: ProcessNumber(number), incarnation: 1 }
}

/// A run in progress, with three targets of two clusters each.
pub fn busy_run() -> ScriptedRun {
    let mut run = ScriptedRun::new(&[
        ("v1.36 / cilium", &["a1", "a2"]),
        ("v1.35 / cilium", &["b1", "b2"]),
        ("v1.34 / calico", &["c1", "c2"]),
    ]);
    for cluster in 0..6 {
        run.joined(cluster, 4);
    }
    run.at(2.0).prepared(0, 402, 30, 900).prepared(1, 400, 30, 900).prepared(2, 398, 28, 900);
    for cluster in 0..6 {
        run.session(cluster + 1, cluster / 2, cluster, 4);
    }
    run.at(60.0).pass(1, 100).pass(2, 60).pass(3, 240).pass(5, 12);
    run.start(1, 2, "[sig-apps] StatefulSet Basic StatefulSet functionality [StatefulSetBasic] should perform rolling updates and roll backs of template modifications [Conformance]");
    run.at(200.0);
    run.start(2, 1, "[sig-network] DNS should provide DNS for services [Conformance]");
    run.start(3, 1, "[sig-node] Pods should be restarted with a /healthz http liveness probe");
    run.done(
        3,
        "[sig-node] Probing container should fail",
        SpecState::Failed,
        "Timed out after 300s.\nExpected\n    <bool>: false\nto be true",
    );
    run.at(230.0).phase(4, Phase::Serial).outlook(0, 578).outlook(1, 273).outlook(2, 672);
    run
}
