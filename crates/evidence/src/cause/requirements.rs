//! Attributes a spec's failure to a requirement (a `Need`) that the cluster does not meet. A `Checkup` is the result of
//! one round of requirement checks.

use multibeam_text::capitalize_first;
use std::cmp::Reverse;

use multibeam_model::Timestamp;
use multibeam_probe::needs::{Checkup, NEEDS, Need, UnmetNeed};

use super::probe_faults::{MAX_PROBE_DELAY, end_of_log, timestamp_from_millis};
use super::{
    FailureObservations, MatchStrength, ProvenCause, ReportedFailure, TIMEOUT_MESSAGE,
    format_time_of_day,
};

/// The longest failure message that is searched for the names of injected objects, such as a sidecar container. Longer
/// messages dump whole objects, and would match by accident.
const MAX_NAME_MATCH_MESSAGE_LEN: usize = 1_500;

/// Shorter object names are not searched for, because they may match by chance.
const MIN_NAME_LEN: usize = 5;

/// The unmet requirement that best matches a failure, with at least `min_strength`.
pub(super) fn find_cause(
    failure: ReportedFailure<'_>,
    observed: FailureObservations<'_>,
    min_strength: MatchStrength,
) -> Option<ProvenCause> {
    let FailureObservations { spec, cluster, unmet, requirement_checks, .. } = observed;
    let from_spec = unmet.iter().map(|unmet| (unmet, String::new()));
    let from_probes = unmet_at_failure(requirement_checks, spec.from, failure.at).into_iter();
    let from_probes = from_probes.map(|(at, unmet)| {
        (unmet, format!("probe of {} at {} UTC: ", cluster.cluster, format_time_of_day(at)))
    });
    let candidates = from_spec.chain(from_probes).filter_map(|(unmet, source)| {
        let row = NEEDS.iter().position(|requirement| requirement.id == unmet.need_id)?;
        let strength = match_strength(&NEEDS[row], unmet, failure, observed)
            .filter(|strength| *strength >= min_strength)?;
        Some(((Reverse(strength), row), unmet, source))
    });
    let ((_, row), unmet, source) = candidates.min_by_key(|(rank, ..)| *rank)?;
    let title = capitalize_first(&NEEDS[row].fault_description);
    Some(ProvenCause {
        key: title.clone(),
        title,
        advice: capitalize_first(&NEEDS[row].advice) + ".",
        is_probed: !source.is_empty() && !NEEDS[row].only_explains,
        proof: source + &unmet.proof,
        nodes: unmet.nodes.clone(),
    })
}

fn match_strength(
    requirement: &Need,
    unmet: &UnmetNeed,
    failure: ReportedFailure<'_>,
    observed: FailureObservations<'_>,
) -> Option<MatchStrength> {
    let spec = observed.spec;
    let message = failure.message;
    if !spec.is_within(&unmet.nodes) || requirement.exempt_specs.is_match(&spec.name) {
        return None;
    }
    let timed_out = TIMEOUT_MESSAGE.is_match(message);
    // Also search the spec's log and objects for the symptom, but only if the message is generic: a pod has failed, or
    // a wait has timed out.
    let mut texts = vec![message];
    if timed_out || message.contains("failed with status") {
        texts.push(end_of_log(failure));
        texts.extend(spec.obstacles.iter().map(|obstacle| obstacle.detail.as_str()));
        texts.extend(
            observed
                .unmet
                .iter()
                .filter(|other| other.need_id != unmet.need_id)
                .map(|other| other.proof.as_str()),
        );
    }
    if texts.iter().any(|text| requirement.is_root_of(text)) {
        return Some(MatchStrength::RootCause);
    } else if texts.iter().any(|text| requirement.symptom.is_match(text)) {
        return Some(MatchStrength::Symptom);
    }
    let is_named = !timed_out
        && message.len() <= MAX_NAME_MATCH_MESSAGE_LEN
        && unmet
            .injected_names
            .iter()
            .any(|name| name.len() >= MIN_NAME_LEN && message.contains(name));
    (is_named
        || requirement.specs.is_match(&spec.name)
        || requirement.explains_timeouts && timed_out)
        .then_some(MatchStrength::Dependency)
}

/// The requirements that were unmet when a spec failed, each with the time of its check. `requirement_checks` is sorted
/// oldest first.
pub(super) fn unmet_at_failure(
    requirement_checks: &[Checkup],
    spec_start: Timestamp,
    failed_at: Timestamp,
) -> Vec<(Timestamp, &UnmetNeed)> {
    let mut relevant = Vec::new();
    for unmet in requirement_checks.iter().flat_map(|check| &check.unmet) {
        // The conclusive checks of this requirement, each as its end time and whether the requirement was unmet.
        let outcomes = requirement_checks.iter().filter_map(|check| {
            let is_unmet = check.unmet.iter().any(|other| other.need_id == unmet.need_id);
            (is_unmet || check.met.contains(&unmet.need_id))
                .then_some((timestamp_from_millis(check.at), is_unmet))
        });
        let (before, after): (Vec<_>, Vec<_>) = outcomes.partition(|(at, _)| *at <= failed_at);
        let at = match (before.last(), after.first()) {
            // The fault may have been fixed before the spec started.
            (Some((at, true)), Some((_, false))) if *at < spec_start => continue,
            (Some((at, true)), _) => *at,
            (_, Some((at, true))) if at.0.saturating_sub(failed_at.0) <= MAX_PROBE_DELAY => *at,
            _ => continue,
        };
        if requirement_checks
            .iter()
            .any(|check| timestamp_from_millis(check.at) == at && check.unmet.contains(unmet))
        {
            relevant.push((at, unmet));
        }
    }
    relevant
}
