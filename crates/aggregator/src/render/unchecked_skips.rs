//! Counts unchecked skips: specs that skipped themselves on one cluster and have no result from another cluster of
//! their target.

use std::collections::BTreeMap;

use multibeam_model::record::RunRecord;
use multibeam_model::round::Round;
use multibeam_model::run::RunSpec;
use multibeam_model::{ClusterId, TargetId};
use multibeam_run_format::triage::UncheckedSkips;

use super::incidents::cluster_name;

pub(super) fn unchecked_skips(record: &RunRecord, spec: &RunSpec) -> Vec<UncheckedSkips> {
    let mut counts: BTreeMap<(&str, ClusterId), usize> = BTreeMap::new();
    for (id, target) in (0..).map(TargetId).zip(&spec.targets) {
        let name = Round::parse(spec.mode.as_ref(), &target.name).target;
        let Some(target_record) = record.targets.get(&id) else { continue };
        // If the retry on another cluster was interrupted or lost, the specs do not count as skipped.
        let is_skipped =
            |group: &_| record.unfinished_attempt(target_record, group, true).is_none();
        for group in target_record.groups.values().filter(|group| is_skipped(group)) {
            let skips = group.unresolved_skips().len();
            let tried = record.clusters_with_result(group);
            for cluster in target.clusters.iter().copied().map(ClusterId) {
                if skips > 0 && !tried.contains(&cluster) {
                    *counts.entry((name, cluster)).or_default() += skips;
                }
            }
        }
    }
    let entry = |((target, cluster), specs): ((&str, _), _)| UncheckedSkips {
        target: target.to_owned(),
        cluster: cluster_name(spec, cluster),
        specs,
    };
    counts.into_iter().map(entry).collect()
}
