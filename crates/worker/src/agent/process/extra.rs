//! The groups that process 1 goes through although they are not assigned to it. Their results do not count.

use multibeam_ginkgo::catalog::{Catalog, Placement};
use multibeam_ginkgo::dryrun::Selection;
use multibeam_model::GroupId;

use crate::agent::start::serial_index;

/// The text of an empty spec of Kubernetes. The suite checks its API server at the end only if it sees that this spec
/// has passed.
pub(in crate::agent) const MARKER: &str = "should enable checking invariant metrics";

/// The group of the [`MARKER`], if the filters select it. It runs on every cluster, because it may be assigned to
/// another shard.
pub(super) fn marker_group(catalog: &Catalog) -> Option<GroupId> {
    let marker = catalog.specs.iter().find(|spec| spec.leaf == MARKER && spec.is_selected())?;
    let Placement::Parallel(group) = marker.placement else { return None };
    (catalog.groups[group.0 as usize].len() == 1).then_some(GroupId(group.0))
}

/// A serial group to run once more, if a process 1 with this share would select no spec. Ginkgo
/// would then leave out its before-suite, for which the other processes wait, and its after-suite.
pub(super) fn stand_in(catalog: &Catalog, share: &[GroupId]) -> Option<GroupId> {
    if !share.is_empty() || catalog.has_spec_beside_serial_skips() {
        return None;
    }
    let serial =
        catalog.planned().into_iter().filter(|group| serial_index(catalog, group.id).is_some());
    serial.min_by_key(|group| group.selected.len()).map(|group| group.id)
}

/// The parallel groups without a selected spec that reporting nodes get to see. Kubernetes' suite has thousands that are
/// not selected, and no use for them.
pub(super) fn unselected_groups(catalog: &Catalog) -> impl Iterator<Item = GroupId> {
    (0..).map(GroupId).zip(&catalog.groups).filter_map(|(id, specs)| {
        let has = |wanted| specs.iter().any(|spec| catalog.spec(*spec).selection == wanted);
        let is_seen = has(Selection::Pending) || !catalog.is_kubernetes();
        (is_seen && !has(Selection::Selected)).then_some(id)
    })
}
