//! Selects and orders the entries of a target's report. This is a pure function of the run's record and the suite's
//! spec groups.
//!
//! Every selected spec appears exactly once, with the report of its ending. Suite nodes (such as `BeforeSuite`)
//! come from every session (Ginkgo run on one cluster) that was not lost. Entries are in Ginkgo's order: for each
//! session, the reports of process 1, then those of the other processes in the order in which they ended. Specs without
//! a report come last, in group order. Unselected specs are not included.

use std::collections::BTreeMap;

use multibeam_model::command::SuiteNode;
use multibeam_model::ending::SpecEnding;
pub use multibeam_model::plan::PlannedGroup;
use multibeam_model::record::{
    AttemptRecord, AttemptState, EndedSpec, PayloadRef, ReportRecord, RunRecord, TargetRecord,
};
use multibeam_model::{
    AttemptId, LossCause, NotRunCause, ProcessId, SpecIndex, SpecState, TargetId,
};

/// Ginkgo's message for a suite whose `BeforeSuite` calls `Skip()`.
const SUITE_SKIPPED_MESSAGE: &str = "Suite skipped in BeforeSuite";

/// One entry of a target's report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MergedEntry {
    /// A suite node, as received.
    SuiteNode {
        /// The process that reported it.
        process: ProcessId,
        /// The suite node's state.
        state: SpecState,
        /// The suite node's report.
        payload: PayloadRef,
    },
    /// A suite process failed, and its own reports do not say so.
    FailedProcess {
        /// The process.
        process: ProcessId,
        /// The failure report that the worker generated for the process.
        payload: PayloadRef,
    },
    /// A spec, as received.
    Spec {
        /// The spec.
        spec: SpecIndex,
        /// The attempt whose report was chosen.
        attempt: AttemptId,
        /// The process that reported it.
        process: ProcessId,
        /// The spec's state.
        state: SpecState,
        /// The spec's report.
        payload: PayloadRef,
    },
    /// A spec without a report, which was running when its attempt was lost, and will not be retried.
    Interrupted {
        /// The spec.
        spec: SpecIndex,
        /// The last attempt.
        attempt: AttemptId,
        /// The process to which the attempt was assigned.
        process: ProcessId,
        /// Why the attempt was lost.
        cause: LossCause,
    },
    /// A spec of a suite that skipped itself in its before-suite.
    Skipped {
        /// The spec.
        spec: SpecIndex,
    },
    /// A spec that never started.
    NotRun {
        /// The spec.
        spec: SpecIndex,
        /// Why the target ended early; `None` if it has not ended, or ended without a cause.
        cause: Option<NotRunCause>,
    },
}

/// The report of a target, as far as the ledger knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MergedTargetReport {
    /// The entries, in the order of the report.
    pub items: Vec<MergedEntry>,
    /// How many selected specs ended in each state. Interrupted ones count as `interrupted`; those that did
    /// not run are not included.
    pub states: BTreeMap<SpecState, u32>,
    /// How many selected specs were lost and will not be retried.
    pub interrupted: u32,
    /// How many selected specs were not run.
    pub not_run: u32,
    /// How many suite nodes failed.
    pub failed_nodes: u32,
    /// How many suite processes failed although their own reports do not say so.
    pub failed_processes: u32,
    /// Why the suite failed although no spec says so, or why it ran nothing: Ginkgo's
    /// SpecialSuiteFailureReasons.
    pub reasons: Vec<String>,
}

impl MergedTargetReport {
    /// Ginkgo's SuiteSucceeded: every selected spec ran, and neither a spec nor a suite node nor a
    /// suite process failed.
    pub fn succeeded(&self) -> bool {
        let failed = self.states.iter().any(|(state, &count)| state.is_failure() && count > 0);
        let others = [self.failed_nodes, self.failed_processes, self.interrupted, self.not_run];
        !failed && others == [0; 4]
    }
}

/// Merges the reports of a target.
pub fn merge_target_reports(
    run: &RunRecord,
    target: TargetId,
    plan: &[PlannedGroup],
) -> MergedTargetReport {
    merge_with(run, target, plan, false)
}

/// Like [`merge_target_reports`], but for result files. Specs interrupted by stopping the run are included even if the
/// target has not ended.
pub fn merge_for_result_files(
    run: &RunRecord,
    target: TargetId,
    plan: &[PlannedGroup],
) -> MergedTargetReport {
    merge_with(run, target, plan, true)
}

/// Chooses one entry for each selected spec, adds the suite nodes, and orders the result.
///
/// A report is provisional if stopping the run interrupted its spec or suite node, so that a resume would replace it.
/// Provisional reports are shown if the target ended incomplete or, with `is_for_files`, has not ended.
fn merge_with(
    run: &RunRecord,
    target: TargetId,
    plan: &[PlannedGroup],
    is_for_files: bool,
) -> MergedTargetReport {
    let empty = TargetRecord::default();
    let record = run.targets.get(&target).unwrap_or(&empty);
    let shows_provisional = !record.is_complete() && (is_for_files || record.end.is_some());
    let mut reported = BTreeMap::new();
    add_suite_nodes(run, target, &mut reported);
    if shows_provisional {
        add_interrupted_nodes(run, target, &mut reported);
    }
    let not_run = |spec| {
        if has_skipped_itself(record) {
            MergedEntry::Skipped { spec }
        } else {
            MergedEntry::NotRun { spec, cause: not_run_cause(run, record) }
        }
    };
    let mut missing = Vec::new();
    for group in plan {
        let Some(group_record) = record.groups.get(&group.id) else {
            missing.extend(group.selected.iter().copied().map(not_run));
            continue;
        };
        let unfinished = run.unfinished_attempt(record, group_record, shows_provisional);
        let origin = |attempt: &AttemptRecord| {
            (AttemptId { target, group: group.id, number: attempt.number }, attempt.process)
        };
        for EndedSpec { spec, ending, attempt, report } in
            group_record.endings(&group.selected, unfinished)
        {
            match (ending, attempt, report) {
                (SpecEnding::Lost, Some(lost), _) => {
                    let cause = match (&group_record.given_up, &lost.state) {
                        (Some(cause), _) | (None, AttemptState::Lost(cause)) => cause.clone(),
                        // A coordinator that was killed together with its workers can leave live attempts behind.
                        _ => LossCause::Killed,
                    };
                    let (attempt, process) = origin(lost);
                    missing.push(MergedEntry::Interrupted { spec, attempt, process, cause });
                }
                (_, Some(attempt), Some(&ReportRecord { state, payload, .. })) => {
                    let (attempt, process) = origin(attempt);
                    let item = MergedEntry::Spec { spec, attempt, process, state, payload };
                    reported.insert(payload, (process, item));
                }
                _ => missing.push(not_run(spec)),
            }
        }
    }
    let mut items = in_ginkgo_order(reported);
    items.append(&mut missing);
    summarize(items)
}

/// Whether `BeforeSuite` skipped the whole suite, so that its specs count as skipped rather than not run. Only in that
/// case does a target have both a cause for ending early and a verdict of passed or failed.
fn has_skipped_itself(target: &TargetRecord) -> bool {
    target.is_complete() && target.end.as_ref().is_some_and(|end| end.cause.is_some())
}

fn not_run_cause(run: &RunRecord, target: &TargetRecord) -> Option<NotRunCause> {
    match &target.end {
        Some(end) => end.cause.clone(),
        None => run.cancelled.is_some().then_some(NotRunCause::Cancelled),
    }
}

fn add_suite_nodes(
    run: &RunRecord,
    target: TargetId,
    reported: &mut BTreeMap<PayloadRef, (ProcessId, MergedEntry)>,
) {
    for (&id, _) in run.sessions.iter().filter(|(_, session)| session.target == target) {
        for (process, ordinal, node) in run.counted_suite_nodes(id) {
            let state = node.state;
            let payload = node.payload;
            let item = match ordinal {
                SuiteNode::END => MergedEntry::FailedProcess { process, payload },
                _ => MergedEntry::SuiteNode { process, state, payload },
            };
            reported.insert(payload, (process, item));
        }
    }
}

/// Adds the suite nodes that a stop has interrupted in the last session of each cluster.
fn add_interrupted_nodes(
    run: &RunRecord,
    target: TargetId,
    reported: &mut BTreeMap<PayloadRef, (ProcessId, MergedEntry)>,
) {
    let sessions = run.sessions.values().filter(|session| session.target == target);
    let last: BTreeMap<_, _> = sessions.map(|session| (session.cluster, session)).collect();
    for (&process, nodes) in last.values().flat_map(|session| &session.nodes) {
        for payload in nodes.values().filter(|node| node.is_provisional()).map(|node| node.payload)
        {
            reported.insert(
                payload,
                (
                    process,
                    MergedEntry::SuiteNode { process, state: SpecState::Interrupted, payload },
                ),
            );
        }
    }
}

/// Puts reports in Ginkgo's order. Each process's reports keep their log order. Log order equals sending order, because
/// a process sends a report only after its previous report is durable.
fn in_ginkgo_order(reported: BTreeMap<PayloadRef, (ProcessId, MergedEntry)>) -> Vec<MergedEntry> {
    let mut by_process: BTreeMap<ProcessId, (PayloadRef, Vec<MergedEntry>)> = BTreeMap::new();
    for (payload, (process, item)) in reported {
        let (last, items) = by_process.entry(process).or_insert_with(|| (payload, Vec::new()));
        *last = payload;
        items.push(item);
    }
    let mut processes: Vec<_> = by_process.into_iter().collect();
    processes.sort_by_key(|(process, (last, _))| {
        let is_not_process_1 = !process.number.is_first();
        // Restarts of process 1 are ordered by incarnation, other processes by their last report.
        (
            process.session,
            is_not_process_1,
            if is_not_process_1 { last.index } else { process.incarnation.into() },
        )
    });
    processes.into_iter().flat_map(|(_, (_, items))| items).collect()
}

fn summarize(items: Vec<MergedEntry>) -> MergedTargetReport {
    let mut merge = MergedTargetReport::default();
    let mut not_run: BTreeMap<Option<NotRunCause>, u32> = BTreeMap::new();
    let mut skipped_itself = false;
    for item in &items {
        match item {
            MergedEntry::SuiteNode { state, .. } if state.is_failure() => merge.failed_nodes += 1,
            MergedEntry::SuiteNode { .. } => {}
            MergedEntry::FailedProcess { .. } => merge.failed_processes += 1,
            MergedEntry::Spec { state, .. } => *merge.states.entry(*state).or_default() += 1,
            MergedEntry::Interrupted { .. } => {
                merge.interrupted += 1;
                *merge.states.entry(SpecState::Interrupted).or_default() += 1;
            }
            MergedEntry::Skipped { .. } => {
                skipped_itself = true;
                *merge.states.entry(SpecState::Skipped).or_default() += 1;
            }
            MergedEntry::NotRun { cause, .. } => {
                merge.not_run += 1;
                *not_run.entry(cause.clone()).or_default() += 1;
            }
        }
    }
    if merge.interrupted > 0 {
        let specs = spec_count_phrase(merge.interrupted);
        merge.reasons.push(format!("{specs} lost for good before giving a result"));
    }
    if skipped_itself {
        merge.reasons.push(SUITE_SKIPPED_MESSAGE.to_owned());
    }
    if merge.failed_processes > 0 {
        let processes = multibeam_text::count(merge.failed_processes as usize, "suite process");
        merge.reasons.push(format!("{processes} failed outside of specs and suite nodes"));
    }
    for (cause, count) in not_run {
        merge.reasons.push(format!(
            "{} not run: {}",
            spec_count_phrase(count),
            not_run_text(cause.as_ref())
        ));
    }
    merge.items = items;
    merge
}

fn spec_count_phrase(count: u32) -> String {
    format!("{count} {}", multibeam_text::plural(count as usize, "spec was", "specs were"))
}

/// Why specs were not run, as text.
pub fn not_run_text(cause: Option<&NotRunCause>) -> String {
    cause.map_or_else(|| "the run did not get to it".to_owned(), ToString::to_string)
}
