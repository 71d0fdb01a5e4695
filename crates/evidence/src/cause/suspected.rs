//! Attributes a spec's failure to a fault that a probe (a cluster health check) suspects, but has not confirmed. The
//! matching rules are the same as for a confirmed fault.

use multibeam_probe::ProbeDiagnosis;
use multibeam_probe::needs::Checkup;

use super::{
    FailureObservations, MatchStrength, ProvenCause, ReportedFailure, TIMEOUT_MESSAGE,
    probe_faults, requirements,
};
use crate::record::Evidence;

/// The likely cause of a failure. Wraps the suspected faults as results of network checks (`probes`) and requirement
/// checks, and matches the failure against those results.
pub(super) fn find_likely_cause(
    failure: ReportedFailure<'_>,
    observed: FailureObservations<'_>,
) -> Option<ProvenCause> {
    let suspected = observed.suspected_faults?;
    let deadline =
        u64::try_from(failure.at.0.saturating_add(probe_faults::MAX_PROBE_DELAY) / 1_000_000)
            .ok()?;
    let (times, faults): (Vec<_>, _) =
        suspected.suspected_as_of(&suspected.faults, deadline).into_iter().unzip();
    let at = times.into_iter().max().unwrap_or_default();
    let name = &observed.cluster.cluster;
    let probes = vec![ProbeDiagnosis { at, faults, doubts: Vec::new() }];
    let cluster = &Evidence { cluster: name.clone(), probes, ..Evidence::default() };
    let unmet = suspected.suspected_as_of(&suspected.unmet, deadline).into_iter();
    let requirement_checks = &unmet
        .map(|(at, unmet)| Checkup { at, unmet: vec![unmet], ..Checkup::default() })
        .collect::<Vec<_>>();
    let likely = probe_faults::find_cause(
        failure,
        TIMEOUT_MESSAGE.is_match(failure.message),
        observed.spec,
        cluster,
    )
    .or_else(|| {
        requirements::find_cause(
            failure,
            FailureObservations { cluster, requirement_checks, unmet: &[], ..observed },
            MatchStrength::Dependency,
        )
    })?;
    Some(ProvenCause {
        key: format!("suspected on {name}: {}", likely.key),
        title: format!("Likely cause on {name}: {}", likely.title),
        is_probed: false,
        ..likely
    })
}
