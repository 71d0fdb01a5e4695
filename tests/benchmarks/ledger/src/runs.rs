//! The coordinator's part: creates runs, and assigns the groups whose reports are then sent.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use multibeam_model::command::{Change, Command, Decision, Reply, Report};
use multibeam_model::record::RunRecord;
use multibeam_model::run::{ClusterSpec, Limits, RunSpec, SuiteSpec, TargetSpec};
use multibeam_model::{
    AttemptId, ClusterId, Epoch, GroupId, ProcessId, ProcessNumber, RunId, SessionId, SpecIndex,
    SpecState, TargetId, Timestamp, WorkerId,
};
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::aggregator::v1::{ProposeRequest, ReadRunRequest};
use multibeam_rt::backoff::{Backoff, retry};
use multibeam_rt::clock::wall_ns;
use multibeam_rt::endpoints::Endpoints;

use crate::Outcome;
use crate::group::CLUSTER;

/// The number of groups in a run, about as many as a certified run selects.
const GROUPS: u32 = 400;

/// The number of processes that run them.
const PROCESSES: u32 = 8;

const TARGET: TargetId = TargetId(0);
const SESSION: SessionId = SessionId(0);

/// Creates runs, and assigns their groups.
pub(crate) struct Coordinator {
    client: LedgerClient<Endpoints>,
    epoch: Epoch,
    runs_created: u32,
    /// Attempts that are assigned and not used yet.
    free: Vec<OpenAttempt>,
}

/// An attempt that waits for its only report.
#[derive(Clone)]
pub(crate) struct OpenAttempt {
    run: RunId,
    group: u32,
}

impl Coordinator {
    pub(crate) async fn become_active(client: LedgerClient<Endpoints>) -> Outcome<Self> {
        let mut this = Self { client, epoch: Epoch(0), runs_created: 0, free: Vec::new() };
        let (coordinator, at) = ("bench".to_owned(), Timestamp(wall_ns()));
        let claim = Command::Claim { coordinator, at, take_over: true };
        match this.propose(vec![claim]).await?[..] {
            [Reply::Claimed(epoch)] => this.epoch = epoch,
            ref other => return Err(format!("the reply to the claim is {other:?}").into()),
        }
        Ok(this)
    }

    /// Attempts that wait for their reports. Creates as many runs as necessary.
    pub(crate) async fn hand_out(&mut self, count: usize) -> Outcome<Vec<OpenAttempt>> {
        while self.free.len() < count {
            self.create_run().await?;
        }
        Ok(self.free.drain(..count).collect())
    }

    async fn create_run(&mut self) -> Outcome<()> {
        self.runs_created += 1;
        let run = run_id(self.runs_created);
        let spec = serde_json::to_vec(&run_spec(vec![CLUSTER.to_owned()], PROCESSES))?;
        let at = Timestamp(wall_ns());
        let decide = |decision| Command::Run {
            run: run.clone(),
            change: Change::Decide { epoch: self.epoch, decision },
        };
        let (digest, catalog) = ("0".repeat(64), vec![0; 64]);
        let mut commands = vec![
            Command::CreateRun { run: run.clone(), spec, seed: 1, at },
            decide(Decision::AdmitCatalog { target: TARGET, digest, catalog, at }),
            decide(Decision::OpenSession {
                session: SESSION,
                target: TARGET,
                cluster: ClusterId(0),
            }),
        ];
        commands.extend((0..GROUPS).map(|group| {
            let number = ProcessNumber(1 + group % PROCESSES);
            decide(Decision::HandOut {
                attempt: attempt(group),
                process: ProcessId { session: SESSION, number, incarnation: 1 },
                worker: WorkerId::from("worker-bench-20261128-7f3a"),
                reports: 1,
            })
        }));
        let replies = self.propose(commands).await?;
        // If the leader ended during an earlier attempt of the call, that one may have taken effect.
        let good = |reply: &Reply| matches!(reply, Reply::Done | Reply::Duplicate);
        if let Some(bad) = replies.iter().find(|reply| !good(reply)) {
            return Err(format!("the reply to an assignment is {bad:?}").into());
        }
        self.free.extend((0..GROUPS).map(|group| OpenAttempt { run: run.clone(), group }));
        Ok(())
    }

    /// How many reports are sealed in all runs, according to the member behind this client.
    pub(crate) async fn sealed(&self, client: &LedgerClient<Endpoints>) -> Outcome<usize> {
        let mut sealed = 0;
        for run in (1..=self.runs_created).map(run_id) {
            let answer = retry(Backoff::SERVICE, || {
                let (mut client, run) = (client.clone(), run.0.clone());
                async move { client.read_run(ReadRunRequest { run, ..Default::default() }).await }
            });
            let record = RunRecord::decode(&answer.await?.into_inner().record)?;
            let groups = record.targets.values().flat_map(|target| target.groups.values());
            sealed += groups.filter(|group| group.sealed().is_some()).count();
        }
        Ok(sealed)
    }

    async fn propose(&self, commands: Vec<Command>) -> Outcome<Vec<Reply>> {
        let commands: Vec<Bytes> = commands.iter().map(|command| command.encode().into()).collect();
        let answer = retry(Backoff::SERVICE, || {
            let (mut client, commands) = (self.client.clone(), commands.clone());
            async move { client.propose(ProposeRequest { commands }).await }
        });
        let replies = answer.await?.into_inner().replies;
        Ok(replies.iter().map(|reply| Reply::decode(reply)).collect::<Result<_, _>>()?)
    }
}

impl OpenAttempt {
    /// The report of this attempt's only spec, as the worker sends it.
    pub(crate) fn report(self, payload: &[u8]) -> Bytes {
        report(self.run, attempt(self.group), payload)
    }
}

/// The report of an attempt's only spec, as the worker sends it. The spec has the number of its group.
pub(crate) fn report(run: RunId, attempt: AttemptId, payload: &[u8]) -> Bytes {
    let report = Report {
        attempt,
        ordinal: 0,
        spec: SpecIndex(attempt.group.0),
        state: SpecState::Passed,
        explained: false,
        cluster_lost: false,
        payload: payload.to_vec(),
    };
    Command::Run { run, change: Change::Report(report) }.encode().into()
}

fn run_id(number: u32) -> RunId {
    RunId(format!("20261128-000000-{number:06}"))
}

fn attempt(group: u32) -> AttemptId {
    AttemptId { target: TARGET, group: GroupId(group), number: 1 }
}

/// A run with one target on these clusters. Each has one worker with this many processes.
pub(crate) fn run_spec(clusters: Vec<String>, processes: u32) -> RunSpec {
    let suite = SuiteSpec {
        binary: "e2e.test".to_owned(),
        args: Vec::new(),
        env: BTreeMap::new(),
        working_dir: None,
        focus: vec![r"\[Conformance\]".to_owned()],
        skip: Vec::new(),
        label_filter: None,
        timeout: Duration::from_secs(24 * 60 * 60),
        ..SuiteSpec::default()
    };
    let cluster_indexes = (0..).zip(&clusters).map(|(index, _)| index).collect();
    let cluster =
        |name| ClusterSpec { name, kubeconfig: None, context: None, workers: 1, processes };
    let target = TargetSpec {
        name: "v1.36".to_owned(),
        dir_name: "v1.36".to_owned(),
        labels: BTreeMap::new(),
        suite,
        suite_digest: None,
        clusters: cluster_indexes,
    };
    RunSpec {
        mode: None,
        name: "bench".to_owned(),
        certified: true,
        rerun_of: None,
        fail_fast: false,
        seed: Some(1),
        targets: vec![target],
        clusters: clusters.into_iter().map(cluster).collect(),
        limits: Limits::default(),
        matrix_junit: false,
        disruptive_specs: multibeam_model::run::DisruptiveSpecs::Allowed,
        known_failures: Vec::new(),
        has_checked_filters: false,
        pods: None,
    }
}
