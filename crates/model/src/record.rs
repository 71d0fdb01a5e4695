//! The ledger's record of a run, from which a new coordinator takes over and reports are generated. The ledger's state
//! machine uses the same types, so reading a run needs no conversion.
//!
//! A group is a single spec or an Ordered container, and an attempt is one execution of a group. A session is one
//! Ginkgo run on one cluster.

mod endings;
mod provisional;
mod reports;
mod results;
mod wire;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::command::{ReportId, SuiteNode};
use crate::ids::{
    AttemptId, ClusterId, Epoch, GroupId, ProcessId, RunId, SessionId, SpecIndex, TargetId,
    WorkerId,
};
use crate::link::SessionFact;
use crate::outcome::{LossCause, NotRunCause, SpecState, Verdict};
use crate::time::Timestamp;

pub use endings::EndedSpec;
pub use reports::Reports;
pub use results::SKIP_RETRY_FORMAT;
pub use wire::{RECORD_FORMAT, RecordError};

/// Refers to a payload that the ledger does not hold in memory, by the log entry that contains it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PayloadRef {
    /// The command's index in the log. Indices grow with time, over all runs.
    pub index: u64,
}

/// One run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The run's id.
    pub run: RunId,
    /// The [`crate::run::RunSpec`] as JSON.
    #[serde(with = "serde_bytes")]
    pub spec: Vec<u8>,
    /// The seed of every process.
    pub seed: i64,
    /// When the run was created.
    pub created: Timestamp,
    /// Set while the run is cancelled. A later resume clears it.
    pub cancelled: Option<CancellationRecord>,
    /// When the run was resumed, in order.
    pub resumed: Vec<Timestamp>,
    /// When the run ended; `None` while it runs.
    pub ended: Option<Timestamp>,
    /// The targets that the ledger knows.
    pub targets: BTreeMap<TargetId, TargetRecord>,
    /// All the run's sessions.
    pub sessions: BTreeMap<SessionId, SessionRecord>,
    /// The cluster clean-ups, in order.
    pub cleaned: Vec<CleanupRecord>,
    /// Payloads that came in parts.
    pub parts: PartsRecord,
}

/// The log indices of the parts of multi-part payloads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartsRecord {
    /// Parts whose report has not arrived yet, in order.
    pub open: BTreeMap<ReportId, Vec<u64>>,
    /// For each report that has arrived, keyed by its log index: the earlier parts of its payload.
    pub joined: BTreeMap<u64, Vec<u64>>,
}

/// The cancellation of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancellationRecord {
    /// The display name of the requester.
    pub by: String,
    /// Whether by force.
    pub force: bool,
    /// When the run was cancelled.
    pub at: Timestamp,
}

/// The result of one cluster clean-up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanupRecord {
    /// The cluster.
    pub cluster: ClusterId,
    /// One line per object.
    pub removed: Vec<String>,
}

/// One target of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetRecord {
    /// The discovered specs.
    pub catalog: Option<CatalogRecord>,
    /// Every group that was assigned at least once.
    pub groups: BTreeMap<GroupId, GroupRecord>,
    /// How the target ended; `None` while it is open.
    pub end: Option<TargetEnd>,
}

/// The catalog of a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogRecord {
    /// SHA-256 of the catalog's canonical JSON, in hex.
    pub digest: String,
    /// The catalog's JSON, compressed with zstd.
    pub payload: PayloadRef,
    /// When the target's clock started.
    pub at: Timestamp,
}

/// How a target ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetEnd {
    /// How the target ended.
    pub verdict: Verdict,
    /// Why specs were not run, if any were not.
    pub cause: Option<NotRunCause>,
    /// When the target ended.
    pub at: Timestamp,
}

/// One execution group and its attempts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRecord {
    /// All attempts. Number `n` is at index `n - 1`.
    pub attempts: Vec<AttemptRecord>,
    /// Why the group's last attempt was lost, if it gets no further one.
    pub given_up: Option<LossCause>,
}

/// One attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptRecord {
    /// The attempt's number in the group, from 1.
    pub number: u32,
    /// The process that the attempt was assigned to.
    pub process: ProcessId,
    /// The worker of that process.
    pub worker: WorkerId,
    /// The epoch (term number) of the coordinator that assigned the attempt.
    pub epoch: Epoch,
    /// The log index of its assignment. A process runs its attempts in this order.
    pub handed_out: u64,
    /// How many reports complete the attempt.
    pub reports: u32,
    /// The attempt's state.
    pub state: AttemptState,
    /// The reports that arrived in time, by ordinal.
    pub received: Reports,
    /// Reports that arrived after the attempt was lost, by ordinal. They never count.
    pub late: Reports,
}

/// The state of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttemptState {
    /// The attempt was assigned, and its end is not known.
    Live,
    /// All reports of the attempt have arrived, and they count as results.
    Sealed,
    /// The attempt was lost.
    Lost(LossCause),
    /// The attempt never started, or its specs were reported as not run. It does not count as one of the group's
    /// attempts. Version 0.6 also gave this state to attempts with self-skipped specs, to retry them on another
    /// cluster.
    Returned,
}

/// The header of a spec report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportRecord {
    /// The spec.
    pub spec: SpecIndex,
    /// The spec's state.
    pub state: SpecState,
    /// For a `skipped` state: true if the spec called `Skip()`. For a failure: true if Ginkgo reported it, false if the
    /// spec crashed its process.
    pub explained: bool,
    /// Whether the spec failed while the cluster's API server was unreachable or rejected the credentials.
    pub cluster_lost: bool,
    /// Ginkgo's SpecReport JSON, compressed with zstd.
    pub payload: PayloadRef,
    /// The payload's length in bytes, as stored.
    pub len: u64,
}

/// One session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRecord {
    /// The session's target.
    pub target: TargetId,
    /// The session's cluster.
    pub cluster: ClusterId,
    /// `None` while the session is open, `Some(true)` if it was lost, and `Some(false)` if it closed normally.
    pub closed: Option<bool>,
    /// The suite setup results that the session's processes share, in order of arrival.
    pub facts: Vec<SessionFact>,
    /// Every process that was ordered to start in the session.
    pub processes: BTreeMap<ProcessId, ProcessRecord>,
    /// The session's suite-node reports, by process and ordinal.
    pub nodes: BTreeMap<ProcessId, BTreeMap<u32, NodeRecord>>,
}

/// One process of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessRecord {
    /// The process's worker.
    pub worker: WorkerId,
    /// Ginkgo's `parallel.total` for the process.
    pub total: u32,
    /// The serial groups that the process runs. Only Ginkgo's process 1 has any.
    pub share: Vec<GroupId>,
    /// `None` until the process is known to have exited. Afterwards, whether it completed its suite.
    pub ended: Option<bool>,
}

/// The header of a suite-node report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// The suite node's state.
    pub state: SpecState,
    /// Ginkgo's SpecReport JSON, compressed with zstd.
    pub payload: PayloadRef,
    /// The payload's length in bytes, as stored.
    pub len: u64,
}

/// One entry in the list of runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerRunEntry {
    /// The run's id.
    pub run: RunId,
    /// When the run was created.
    pub created: Timestamp,
    /// When the run ended; `None` while it runs.
    pub ended: Option<Timestamp>,
    /// Whether the run is cancelled.
    pub cancelled: bool,
    /// The worst verdict of its targets that have ended; `None` if none has.
    pub verdict: Option<Verdict>,
}

impl RunRecord {
    /// The run's entry in the list of runs.
    pub fn list_entry(&self) -> LedgerRunEntry {
        let ends = self.targets.values().filter_map(|target| target.end.as_ref());
        LedgerRunEntry {
            run: self.run.clone(),
            created: self.created,
            ended: self.ended,
            cancelled: self.cancelled.is_some(),
            verdict: ends.map(|end| end.verdict).max(),
        }
    }

    /// The run's name; empty if its configuration cannot be read.
    pub fn name(&self) -> String {
        serde_json::from_slice::<crate::run::RunSpec>(&self.spec)
            .map(|spec| spec.name)
            .unwrap_or_default()
    }

    /// A group, if it was ever assigned.
    pub fn group(&self, target: TargetId, group: GroupId) -> Option<&GroupRecord> {
        self.targets.get(&target)?.groups.get(&group)
    }

    /// An attempt.
    pub fn attempt(&self, id: AttemptId) -> Option<&AttemptRecord> {
        self.group(id.target, id.group)?.attempt(id.number)
    }

    /// All live attempts. A new coordinator has to find out how they end.
    pub fn live_attempts(&self) -> impl Iterator<Item = (AttemptId, &AttemptRecord)> {
        self.attempts().filter(|(_, attempt)| attempt.state == AttemptState::Live)
    }

    /// The live attempts that are still waiting behind an earlier attempt of the same process. A process runs its
    /// attempts one at a time, in assignment order. An attempt occupies its process until all its reports are in the
    /// ledger, or until a report says that the cluster was lost.
    pub fn queued(&self) -> BTreeSet<AttemptId> {
        let mut first_assignment: BTreeMap<ProcessId, u64> = BTreeMap::new();
        let occupies_process = |attempt: &AttemptRecord| {
            let lost = attempt.received.values().any(|report| report.cluster_lost);
            attempt.received.len() as u64 != u64::from(attempt.reports) && !lost
        };
        for (_, attempt) in self.live_attempts().filter(|(_, attempt)| occupies_process(attempt)) {
            let first_assignment =
                first_assignment.entry(attempt.process).or_insert(attempt.handed_out);
            *first_assignment = attempt.handed_out.min(*first_assignment);
        }
        let is_queued = |attempt: &AttemptRecord| {
            let first_assignment = first_assignment.get(&attempt.process);
            attempt.received.is_empty()
                && first_assignment
                    .is_some_and(|first_assignment| *first_assignment < attempt.handed_out)
        };
        self.live_attempts().filter(|(_, attempt)| is_queued(attempt)).map(|(id, _)| id).collect()
    }

    /// All attempts, by target, group, and number.
    pub fn attempts(&self) -> impl Iterator<Item = (AttemptId, &AttemptRecord)> {
        self.targets.iter().flat_map(|(&target, record)| {
            record.groups.iter().flat_map(move |(&group, record)| {
                record.attempts.iter().map(move |attempt| {
                    let id = AttemptId { target, group, number: attempt.number };
                    (id, attempt)
                })
            })
        })
    }
}

impl AttemptRecord {
    /// Whether a report that arrived in time shows a failure.
    pub fn has_failed(&self) -> bool {
        self.received.values().any(|report| report.state.is_failure())
    }

    /// How many of the attempt's specs skipped themselves.
    pub fn self_skip_count(&self) -> usize {
        self.received.values().filter(|report| report.is_self_skip()).count()
    }

    /// Whether the attempt completed and was then [reopened](crate::reopen) to retry its self-skipped specs. Such an
    /// attempt is recognized by being `Returned` although it has all its reports and did not lose its cluster.
    pub fn is_reopened(&self) -> bool {
        self.state == AttemptState::Returned
            && self.received.len() as u64 == u64::from(self.reports)
            && self.self_skip_count() > 0
            && !self.received.values().any(|report| report.cluster_lost)
    }
}

impl SessionRecord {
    /// The suite-node reports that count toward the verdict, each with its process and ordinal. Provisional reports,
    /// which result from a worker's shutdown, never count. In a lost session, only the reports of failed processes
    /// ([`SuiteNode::END`]) count.
    pub fn suite_nodes_for_verdict(&self) -> impl Iterator<Item = (ProcessId, u32, &NodeRecord)> {
        let lost = self.closed == Some(true);
        let nodes = self.nodes.iter().flat_map(|(process, nodes)| {
            nodes.iter().map(|(ordinal, node)| (*process, *ordinal, node))
        });
        nodes.filter(move |(_, ordinal, node)| {
            !node.is_provisional() && (!lost || *ordinal == SuiteNode::END)
        })
    }
}

impl GroupRecord {
    /// The attempt with this number.
    pub fn attempt(&self, number: u32) -> Option<&AttemptRecord> {
        self.attempts.get(number.checked_sub(1)? as usize)
    }

    /// The number that the next attempt must have.
    pub fn next_number(&self) -> u32 {
        u32::try_from(self.attempts.len()).unwrap_or(u32::MAX).saturating_add(1)
    }

    /// The newest attempt that is in progress, if any.
    pub fn live(&self) -> Option<&AttemptRecord> {
        self.attempts.iter().rfind(|attempt| attempt.state == AttemptState::Live)
    }

    /// The newest attempt that is sealed (fully reported), if any. A group has several only if self-skipped specs were
    /// retried.
    pub fn sealed(&self) -> Option<&AttemptRecord> {
        self.attempts.iter().rfind(|attempt| attempt.state == AttemptState::Sealed)
    }

    /// Why earlier attempts were lost, oldest first.
    pub fn losses(&self) -> impl Iterator<Item = &LossCause> {
        self.attempts.iter().filter_map(|attempt| match &attempt.state {
            AttemptState::Lost(cause) => Some(cause),
            _ => None,
        })
    }
}
