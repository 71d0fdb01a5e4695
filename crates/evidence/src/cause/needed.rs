//! Which unmet need a failure comes from.

use std::cmp::Reverse;

use multibeam_model::Timestamp;
use multibeam_probe::needs::{Checkup, NEEDS, Need, Unmet};

use super::probed::{SOON, capital, end_of_log, from_millis};
use super::{Failed, Fit, Proven, Seen, WAITED, clock};

/// A longer message prints whole objects, so a name in it says nothing.
const MAX_MESSAGE_WITH_NAME: usize = 1_500;

/// A shorter name may be in a message by chance.
const MIN_NAME: usize = 5;

/// The unmet need that a failure fits best, and at least so well.
pub(super) fn cause(failed: Failed<'_>, seen: Seen<'_>, least: Fit) -> Option<Proven> {
    let Seen { spec, cluster, unmet, checkups, .. } = seen;
    let own = unmet.iter().map(|unmet| (unmet, String::new()));
    let shared = around(checkups, spec.from, failed.at).into_iter();
    let shared = shared
        .map(|(at, unmet)| (unmet, format!("probe of {} at {} UTC: ", cluster.cluster, clock(at))));
    let fitting = own.chain(shared).filter_map(|(unmet, source)| {
        let row = NEEDS.iter().position(|need| need.id == unmet.kind)?;
        let fit = fit(&NEEDS[row], unmet, failed, seen).filter(|fit| *fit >= least)?;
        Some(((Reverse(fit), row), unmet, source))
    });
    let ((_, row), unmet, source) = fitting.min_by_key(|(rank, ..)| *rank)?;
    let title = capital(&NEEDS[row].fault);
    Some(Proven {
        key: title.clone(),
        title,
        advice: capital(&NEEDS[row].advice) + ".",
        proof: source + &unmet.proof,
        nodes: unmet.nodes.clone(),
    })
}

fn fit(need: &Need, unmet: &Unmet, failed: Failed<'_>, seen: Seen<'_>) -> Option<Fit> {
    let (spec, message) = (seen.spec, failed.message);
    let is_there =
        unmet.nodes.is_empty() || spec.pods.iter().any(|pod| unmet.nodes.contains(&pod.node));
    if !is_there || need.unless.finds(&spec.name) {
        return None;
    }
    let has_waited = WAITED.is_match(message);
    // What the spec's objects and its log say counts only if the message says no more than that a pod has failed, or
    // that something did not happen.
    let mut said = vec![message];
    if has_waited || message.contains("failed with status") {
        said.push(end_of_log(failed));
        said.extend(spec.obstacles.iter().map(|obstacle| obstacle.detail.as_str()));
        said.extend(
            seen.unmet
                .iter()
                .filter(|other| other.kind != unmet.kind)
                .map(|other| other.proof.as_str()),
        );
    }
    if said.iter().any(|text| need.symptom.finds(text)) {
        return Some(if need.is_root { Fit::Root } else { Fit::Shown });
    }
    let is_named = !has_waited
        && message.len() <= MAX_MESSAGE_WITH_NAME
        && unmet.names.iter().any(|name| name.len() >= MIN_NAME && message.contains(name));
    (is_named || need.specs.finds(&spec.name) || need.holds_up && has_waited).then_some(Fit::Needed)
}

/// The needs that were unmet when a spec failed, each with the time of its checkup. `checkups` has the oldest first.
fn around(checkups: &[Checkup], from: Timestamp, failed: Timestamp) -> Vec<(Timestamp, &Unmet)> {
    let mut found = Vec::new();
    for unmet in checkups.iter().flat_map(|checkup| &checkup.unmet) {
        // The checkups that have an outcome for this need: when they ended, and whether they found it unmet.
        let outcomes = checkups.iter().filter_map(|checkup| {
            let is_unmet = checkup.unmet.iter().any(|other| other.kind == unmet.kind);
            (is_unmet || checkup.met.contains(&unmet.kind))
                .then_some((from_millis(checkup.at), is_unmet))
        });
        let (before, after): (Vec<_>, Vec<_>) = outcomes.partition(|(at, _)| *at <= failed);
        let at = match (before.last(), after.first()) {
            // The fault may have been mended before the spec began.
            (Some((at, true)), Some((_, false))) if *at < from => continue,
            (Some((at, true)), _) => *at,
            (_, Some((at, true))) if at.0.saturating_sub(failed.0) <= SOON => *at,
            _ => continue,
        };
        if checkups
            .iter()
            .any(|checkup| from_millis(checkup.at) == at && checkup.unmet.contains(unmet))
        {
            found.push((at, unmet));
        }
    }
    found
}
