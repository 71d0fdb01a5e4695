//! Shows watchers what the ledger has. Only that counts, even if they were shown something else before.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_ledger::merge::{Item, merge};
use multibeam_model::counted::Counted;
use multibeam_model::event::What;
use multibeam_model::record::{AttemptRecord, AttemptState, RunRecord};
use multibeam_model::status::Failure;
use multibeam_model::{AttemptId, ClusterId, LossCause, ProcessId, SpecState, TargetId};

use super::ActiveRun;
use super::skips::Done;
use crate::plan::specs_of;

impl ActiveRun {
    /// Shows the results of a target's specs as they are in its report, or would be if it were written now.
    pub(super) fn show_counted(&mut self, target: TargetId, record: &RunRecord) {
        let Some(catalog) = self.catalog_of(target) else { return };
        let in_status = self.status.targets.get(target.0 as usize);
        let in_status = in_status.map_or(&[][..], |status| &status.failures);
        let counted = count(target, record, catalog, in_status);
        self.show(What::TargetCounted { target, counted });
    }

    /// Shows the specs of an attempt whose seal was never reported, except for those that were shown before.
    pub(super) fn show_sealed(&mut self, attempt: AttemptId, found: &AttemptRecord) {
        let process = found.process;
        let Some((_, cluster)) = self.sessions.get(&process.session).copied() else { return };
        let held = self.take_held(attempt);
        let Some(catalog) = self.catalog_of(attempt.target) else { return };
        let status = self.status.targets.get(attempt.target.0 as usize);
        let in_status =
            status.and_then(|target| target.unsealed.iter().find(|open| open.attempt == attempt));
        let known = held.len() + in_status.map_or(0, |unsealed| unsealed.states.len());
        let durations = self.expected.in_target(attempt.target);
        let specs = specs_of(catalog, attempt.group).iter();
        let selected = specs.filter(|spec| catalog.spec(**spec).is_selected());
        let rest = Vec::from_iter(selected.skip(known).filter_map(|spec| {
            let report = found.received.values().find(|report| report.spec.0 == spec.0)?;
            let text = catalog.full_text(*spec);
            let event = What::SpecDone {
                attempt,
                process,
                cluster,
                expected: durations.expect(&text),
                spec: text,
                state: report.state,
                // These are only in the report itself.
                run_time: Duration::ZERO,
                message: String::new(),
                selected: true,
            };
            Some(Done { attempt, spec: report.spec, is_own_skip: report.is_own_skip(), event })
        }));
        held.into_iter().chain(rest).for_each(|done| self.show_done(done));
        self.show_seal(attempt);
    }
}

/// Counts what goes into the report of a target. `told` has the failures that were shown: only those have
/// messages and names of suite nodes.
fn count(
    target: TargetId,
    record: &RunRecord,
    catalog: &Catalog,
    in_status: &[Failure],
) -> Counted {
    let merged = merge(record, target, &catalog.planned());
    let messages = in_status
        .iter()
        .map(|failure| ((failure.attempt, failure.spec.as_str()), failure.message.as_str()));
    let messages: BTreeMap<_, _> = messages.collect();
    let cluster = |process: &ProcessId| {
        record.sessions.get(&process.session).map_or(ClusterId(0), |session| session.cluster)
    };
    let failure = |item: &Item| {
        let (spec, attempt, process, state, cause) = match item {
            Item::Spec { spec, attempt, process, state, .. } if state.is_failure() => {
                (spec, attempt, process, *state, None)
            }
            Item::Interrupted { spec, attempt, process, cause } => {
                (spec, attempt, process, SpecState::Interrupted, Some(cause))
            }
            _ => return None,
        };
        let known = catalog.specs.get(spec.0 as usize);
        let text = known.map(|_| catalog.full_text(SpecIndex(spec.0))).unwrap_or_default();
        let said = messages.get(&(Some(*attempt), text.as_str())).map(|said| (*said).to_owned());
        Some(Failure {
            attempt: Some(*attempt),
            state,
            cluster: cluster(process),
            message: said.or(cause.map(ToString::to_string)).unwrap_or_default(),
            lost: cause.is_some_and(|cause| *cause != LossCause::Killed),
            spec: text,
        })
    };
    // Failed nodes of a lost session do not count.
    let has_nodes = merged.failed_nodes + merged.failed_processes > 0;
    let nodes = in_status.iter().filter(|failure| has_nodes && failure.attempt.is_none()).cloned();
    let attempts = record.attempts().filter(|(id, _)| id.target == target);
    let lost = attempts.filter(|(_, attempt)| matches!(attempt.state, AttemptState::Lost(_)));
    Counted {
        lost_attempts: u32::try_from(lost.count()).unwrap_or(u32::MAX),
        failed_suite_nodes: merged.failed_nodes,
        failures: merged.items.iter().filter_map(failure).chain(nodes).collect(),
        states: merged.states,
    }
}
