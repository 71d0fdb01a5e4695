//! Which suspicion of a probe a failure fits. It has to fit as well as it would a proven fault.

use multibeam_probe::Probed;
use multibeam_probe::needs::Checkup;
use multibeam_probe::suspicion::Suspicions;

use super::{Failed, Fit, Proven, Seen, WAITED, needed, probed};
use crate::record::Evidence;

/// The likely cause of a failure.
pub(super) fn cause(failed: Failed<'_>, seen: Seen<'_>) -> Option<Proven> {
    let Suspicions { since: at, faults, unmet, .. } = seen.suspicions?.clone();
    let name = &seen.cluster.cluster;
    let probes = vec![Probed { at, faults, doubts: Vec::new() }];
    let cluster = &Evidence { cluster: name.clone(), probes, ..Evidence::default() };
    let checkups = &[Checkup { at, unmet, ..Checkup::default() }];
    let found = probed::cause(failed, WAITED.is_match(failed.message), seen.spec, cluster)
        .or_else(|| {
            needed::cause(failed, Seen { cluster, checkups, unmet: &[], ..seen }, Fit::Needed)
        })?;
    Some(Proven {
        key: format!("suspected on {name}: {}", found.key),
        title: format!("Likely cause on {name}: {}", found.title),
        ..found
    })
}
