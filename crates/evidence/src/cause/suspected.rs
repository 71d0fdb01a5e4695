//! Which suspicion of a probe a failure fits. It has to fit as well as it would a proven fault.

use multibeam_probe::Probed;
use multibeam_probe::needs::Checkup;

use super::{Failed, Fit, Proven, Seen, WAITED, needed, probed};
use crate::record::Evidence;

/// The likely cause of a failure.
pub(super) fn cause(failed: Failed<'_>, seen: Seen<'_>) -> Option<Proven> {
    let suspicions = seen.suspicions?;
    let deadline = u64::try_from(failed.at.0.saturating_add(probed::SOON) / 1_000_000).ok()?;
    let (times, faults): (Vec<_>, _) =
        suspicions.raised_by(&suspicions.faults, deadline).into_iter().unzip();
    let at = times.into_iter().max().unwrap_or_default();
    let name = &seen.cluster.cluster;
    let probes = vec![Probed { at, faults, doubts: Vec::new() }];
    let cluster = &Evidence { cluster: name.clone(), probes, ..Evidence::default() };
    let unmet = suspicions.raised_by(&suspicions.unmet, deadline).into_iter();
    let checkups = &Vec::from_iter(unmet.map(|(at, unmet)| Checkup {
        at,
        unmet: vec![unmet],
        ..Checkup::default()
    }));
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
