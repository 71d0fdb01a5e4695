//! Finds why attempts failed: from the evidence of their clusters, from their text, or from the record of their run.

#[cfg(test)]
mod tests;

use multibeam_run_format::cause::{Cause, RecordedCause};
use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_evidence::cause::{
    FailureObservations, ProvenCause, ReportedFailure, explain_failure,
};
use multibeam_evidence::signs::PrintedEvent;
use multibeam_model::Timestamp;

use crate::attempt::Attempt;
use crate::message::mask_variable_parts;
use crate::model::{Run, TargetRun};
use crate::outcome::{FailureKind, Outcome};
use crate::output::Event;

/// How many lines of proof a cause keeps. Further lines add nothing new.
const MAX_PROOF_LINES: usize = 3;

/// Adds the nodes and the proof of another failure with this cause.
pub(crate) fn merge(cause: &mut Cause, other: &Cause) {
    cause.nodes.extend(other.nodes.iter().cloned());
    cause.is_probed |= other.is_probed;
    cause.nodes.sort();
    cause.nodes.dedup();
    for line in &other.proof {
        let is_known = |known: &String| {
            known == line || mask_variable_parts(known) == mask_variable_parts(line)
        };
        if cause.proof.len() < MAX_PROOF_LINES && !cause.proof.iter().any(is_known) {
            cause.proof.push(line.clone());
        }
    }
}

/// Gives each failed attempt of a target its cause, if one is known. Attempts with the same cause share its proof.
pub(crate) fn diagnose(target: &mut TargetRun) {
    let is_kubernetes = target.may_be_kubernetes();
    let mut causes: BTreeMap<String, (Cause, Vec<&mut Attempt>)> = BTreeMap::new();
    for test in &mut target.tests {
        for attempt in &mut test.attempts {
            let observed = target.evidence.observations(&test.name, attempt);
            let Some(ProvenCause { key, title, advice, proof, nodes, is_probed }) =
                explain(&test.name, attempt, observed, is_kubernetes)
            else {
                continue;
            };
            let (cause, attempts) = causes
                .entry(key)
                .or_insert((Cause { title, advice, ..Cause::default() }, Vec::new()));
            let proof = if proof.is_empty() { Vec::new() } else { vec![proof] };
            merge(cause, &Cause { proof, nodes, is_probed, ..Cause::default() });
            attempts.push(attempt);
        }
    }
    for (cause, attempts) in causes.into_values() {
        let cause = Arc::new(cause);
        attempts.into_iter().for_each(|attempt| attempt.cause = Some(cause.clone()));
    }
}

fn explain(
    name: &str,
    attempt: &Attempt,
    observed: Option<FailureObservations<'_>>,
    is_kubernetes: bool,
) -> Option<ProvenCause> {
    let Outcome::Failed { kind, .. } = attempt.outcome else { return None };
    let message = match kind {
        FailureKind::Failed => &attempt.failures.first()?.message,
        FailureKind::OverTime => "timed out",
        FailureKind::Lost => return None,
    };
    let log = attempt.text.as_ref().map_or("", |text| &text.log.before);
    let failure =
        ReportedFailure { message, log, at: Timestamp(attempt.failed_at.unwrap_or_default()) };
    let events = attempt.text.iter().flat_map(|text| &text.events);
    let events: Vec<_> = events
        .map(|Event { object, reason, message, .. }| PrintedEvent { object, reason, message })
        .collect();
    let cause = explain_failure(name, failure, &events, observed, is_kubernetes)?;
    // A timeout has a cause only if the cluster shows what the spec was waiting for.
    (kind == FailureKind::Failed || !cause.proof.is_empty()).then_some(cause)
}

/// Gives the causes that a run has recorded to the failures whose evidence is gone. A record that could mean either of
/// two failures is given to neither.
pub(crate) fn add_recorded(run: &mut Run, recorded: &[RecordedCause]) {
    let mut failures: BTreeMap<&str, Vec<(&str, &mut Attempt)>> = BTreeMap::new();
    for TargetRun { name: target, tests, .. } in &mut run.targets {
        for test in tests.iter_mut().filter(|test| test.has_failed()) {
            if let Some(attempt) =
                test.attempts.iter_mut().rfind(|attempt| attempt.outcome == test.outcome)
            {
                failures.entry(&test.name).or_default().push((target, attempt));
            }
        }
    }

    for RecordedCause { cause, specs, targets } in recorded {
        let cause = Arc::new(cause.clone());
        let affected: Vec<_> = if targets.is_empty() {
            specs.iter().map(|spec| (None, spec)).collect()
        } else {
            targets
                .iter()
                .flat_map(|(target, specs)| specs.iter().map(move |spec| (Some(target), spec)))
                .collect()
        };
        for (target, spec) in affected {
            let failed = failures.get_mut(spec.as_str()).into_iter().flatten();
            let mut failed: Vec<_> =
                failed.filter(|(name, _)| target.is_none_or(|target| target == name)).collect();
            if let [(_, attempt)] = &mut failed[..]
                && attempt.cause.as_ref().is_none_or(|found| found.proof.is_empty())
            {
                attempt.cause = Some(cause.clone());
            }
        }
    }
}
