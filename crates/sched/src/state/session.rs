//! The state of a session: a complete Ginkgo run on one cluster. An attempt is one execution of a group, which is a
//! single spec or an Ordered container.
//!
//! ```text
//! phase         Starting ─▶ Parallel ─▶ Draining ─▶ Serial ─▶ closed
//! before-suite  Pending ─▶ Done
//!                      └─▶ Lost      (process 1 died first: the session is of no use)
//! ```
//!
//! When process 1 dies later on, the phase goes back to `Parallel` with a new process 1.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::event::Phase;
use multibeam_model::link::SessionFact;
use multibeam_model::{ClusterId, GroupId, Moment, ProcessNumber, SessionId, TargetId};

use super::pace::SessionPace;
use super::process::Process;

/// One open session.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    pub(crate) id: SessionId,
    pub(crate) target: TargetId,
    pub(crate) cluster: ClusterId,
    /// Whether it runs one serial group beside another session; see `policy::overlap`.
    pub(crate) is_side: bool,
    /// The process total that was announced to the session's process 1.
    pub(crate) parallel_total: u32,
    /// Every process number that was used so far.
    pub(crate) process_numbers: BTreeMap<ProcessNumber, ProcessNumberState>,
    /// The processes that have not ended.
    pub(crate) processes: BTreeMap<ProcessNumber, Process>,
    /// The serial groups of the session's process 1.
    pub(crate) serial_share: BTreeSet<GroupId>,
    /// The set-up results that all processes of the session share.
    pub(crate) facts: Vec<SessionFact>,
    pub(crate) before_suite: BeforeSuiteState,
    pub(crate) phase: Phase,
    /// How many of the session's attempts completed or were lost.
    pub(crate) finished_attempts: u32,
    /// How many processes in a row exited by themselves without running anything.
    pub(crate) unproductive_exits: u32,
    /// The last output of the most recent unproductive process.
    pub(crate) last_output: String,
    /// No further process is started, because too many exited unproductively or the workers are leaving.
    pub(crate) closing: bool,
    /// How the before-suite of one of its processes failed, if it did.
    pub(crate) before_suite_failure: Option<String>,
    /// Whether an earlier session completed the suite on this cluster.
    pub(crate) repeats_suite: bool,
    /// False only if every spec of the session is known to have been skipped.
    pub(crate) has_run_spec: bool,
    /// Whether the session's stalled before-suite was interrupted.
    pub(crate) is_abandoned: bool,
    /// Whether a suite node after the before-suite failed, and that failure is not ignored.
    pub(crate) has_failed_suite_node: bool,
    /// The message of `Skip()`, if a before-suite called it.
    pub(crate) skip_message: Option<String>,
    /// The session leaves the remaining parallel groups to other clusters.
    pub(crate) declines_parallel_groups: bool,
    /// Whether any process has had a group queued behind its running one since the last full scheduling pass.
    pub(crate) has_prefetched: bool,
    /// How long the session's process 1 took from the order to start to its first group.
    pub(crate) start_up_time: Option<Duration>,
    /// How long the session's groups took compared with what was expected.
    pub(crate) pace: SessionPace,
    /// When process 1 became the session's only process; `None` while there are others.
    pub(crate) first_process_alone_since: Option<Moment>,
    /// Whether the user was warned that the before-suite takes too long.
    pub(crate) before_suite_stalled: bool,
    /// Whether the user was warned that the after-suite takes too long.
    pub(crate) after_suite_stalled: bool,
    /// Set once all the session's workers are shutting down: whether process 1 was allowed to tear down the suite.
    pub(crate) teardown: Option<Teardown>,
}

/// Whether process 1 may run the suite's teardown while its worker is shutting down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Teardown {
    /// The teardown must wait until the other workers have left.
    Deferred,
    /// The teardown may start, because no other worker has a process.
    Allowed,
}

/// The state of the before-suite that process 1 runs for its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BeforeSuiteState {
    /// The before-suite has not started, is running, or has failed.
    Pending,
    /// Process 1 has completed the before-suite at least once.
    Done,
    /// Process 1 died before completing the before-suite, so no other process can continue.
    Lost,
}

/// How a process number has been used in a session.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ProcessNumberState {
    pub(crate) incarnations: u32,
    /// Whether a process with this number has completed its suite.
    pub(crate) finished: bool,
}

impl Session {
    pub(crate) fn new(
        id: SessionId,
        target: TargetId,
        cluster: ClusterId,
        share: BTreeSet<GroupId>,
    ) -> Self {
        Self {
            id,
            target,
            cluster,
            is_side: false,
            parallel_total: 0,
            process_numbers: BTreeMap::new(),
            processes: BTreeMap::new(),
            serial_share: share,
            facts: Vec::new(),
            before_suite: BeforeSuiteState::Pending,
            phase: Phase::Starting,
            finished_attempts: 0,
            unproductive_exits: 0,
            last_output: String::new(),
            closing: false,
            before_suite_failure: None,
            repeats_suite: false,
            has_run_spec: false,
            is_abandoned: false,
            has_failed_suite_node: false,
            skip_message: None,
            declines_parallel_groups: false,
            teardown: None,
            has_prefetched: false,
            start_up_time: None,
            pace: SessionPace::default(),
            first_process_alone_since: None,
            before_suite_stalled: false,
            after_suite_stalled: false,
        }
    }

    /// Makes it a side session. Its suite nodes only repeat those of the other session.
    pub(crate) fn make_side(&mut self) {
        self.is_side = true;
        self.declines_parallel_groups = true;
        self.repeats_suite = true;
    }

    /// Handles the loss of process 1. The session is lost too, unless the before-suite is over or its result is known.
    pub(crate) fn lose_first_process(&mut self) {
        let is_result = |fact: &SessionFact| match fact {
            SessionFact::ReportBeforeSuite { state } => state.is_failure(),
            SessionFact::BeforeSuite { .. } => true,
        };
        if self.before_suite == BeforeSuiteState::Pending && !self.facts.iter().any(is_result) {
            self.before_suite = BeforeSuiteState::Lost;
        }
    }

    /// Notes since when process 1 has been alone.
    pub(crate) fn update_alone_since(&mut self, now: Moment) {
        self.first_process_alone_since =
            self.has_only_first_process().then(|| self.first_process_alone_since.unwrap_or(now));
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.before_suite == BeforeSuiteState::Lost
    }

    /// Whether the session's suite-node reports are left out of the verdict. This hides failures that could not happen
    /// under plain Ginkgo: those that result from a lost session, from interrupting the before-suite, or from running
    /// the suite a second time on a cluster.
    pub(crate) fn discards_suite_nodes(&self) -> bool {
        let caused_by_scheduler = if self.before_suite_failure.is_some() {
            self.repeats_suite
        } else {
            self.is_abandoned
        };
        if self.has_failed_suite_node {
            return self.repeats_suite && self.finished_attempts > 0 && !self.has_run_spec;
        }
        self.is_lost() || caused_by_scheduler
    }

    /// Whether a process's failed suite nodes are only a consequence of the session being lost, interrupted, or
    /// repeated.
    pub(crate) fn ignores_suite_node_failures(&self, process: &Process) -> bool {
        let failed_on_its_own = !self.repeats_suite && process.stop_order().is_none();
        self.discards_suite_nodes() && !process.has_finished_attempt() && !failed_on_its_own
    }

    pub(crate) fn first_process(&self) -> Option<&Process> {
        self.processes.get(&ProcessNumber::FIRST)
    }

    /// Whether process 1 is the only one left.
    pub(crate) fn has_only_first_process(&self) -> bool {
        self.processes.len() == 1 && self.first_process().is_some()
    }

    /// How many of the session's processes may be assigned parallel groups.
    pub(crate) fn active_process_count(&self) -> u32 {
        let serving = self.processes.values().filter(|process| process.accepts_groups()).count();
        u32::try_from(serving).unwrap_or(u32::MAX)
    }

    /// The processes that have not finished their before-suite.
    pub(crate) fn starting_processes(&self) -> impl Iterator<Item = &Process> {
        let processes = self.processes.values();
        processes.filter(|process| {
            process.accepts_groups()
                && !process.has_requested_group()
                && !process.is_unknown_since_failover()
        })
    }

    pub(crate) fn starting_since(&self) -> Option<Moment> {
        self.starting_processes().map(|process| process.started_at).min()
    }

    /// Whether process 1 is restarting. Its before-suite may delete resources that others use, so nothing else is
    /// started meanwhile.
    pub(crate) fn is_first_process_restarting(&self) -> bool {
        self.first_process()
            .is_some_and(|first| first.id.incarnation > 1 && !first.has_requested_group())
    }
}
