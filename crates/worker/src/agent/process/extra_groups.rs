//! Selects the extra spec groups that Ginkgo's process 1 runs or reports although they are not assigned to it. Their
//! results do not count. A group is one spec, or one `Ordered` container.

use multibeam_ginkgo::catalog::{Catalog, Placement};
use multibeam_ginkgo::dryrun::Selection;
use multibeam_model::GroupId;

use crate::agent::start::serial_index;

/// Whether this is one of Kubernetes' empty marker specs. The suite checks an invariant at its end only if it sees that
/// the marker has passed.
pub(in crate::agent) fn is_invariant_marker(leaf: &str, file: &str) -> bool {
    leaf == "should enable checking invariant metrics"
        || file.contains("kubernetes/test/e2e/invariants/")
}

/// The groups of the selected marker specs. Every cluster runs them as extras, because each needs the markers to pass,
/// even if they are assigned to another shard.
pub(super) fn invariant_marker_groups(catalog: &Catalog) -> Vec<GroupId> {
    let markers = catalog
        .specs
        .iter()
        .filter(|spec| spec.is_selected() && is_invariant_marker(&spec.leaf, &spec.location.file));
    let groups = markers.filter_map(|marker| {
        let Placement::Parallel(group) = marker.placement else { return None };
        (catalog.groups[group.0 as usize].len() == 1).then_some(GroupId(group.0))
    });
    groups.collect()
}

/// A serial group to run redundantly if process 1 would otherwise select no spec. Without a spec, Ginkgo would skip
/// both `AfterSuite` and `BeforeSuite`, and the other processes wait for the latter. `assigned` lists the serial groups
/// that are assigned to process 1.
pub(super) fn filler_group(catalog: &Catalog, assigned: &[GroupId]) -> Option<GroupId> {
    if !assigned.is_empty() || catalog.has_specs_after_serial_skips() {
        return None;
    }
    let serial = catalog
        .planned_groups()
        .into_iter()
        .filter(|group| serial_index(catalog, group.id).is_some());
    serial.min_by_key(|group| group.selected.len()).map(|group| group.id)
}

/// The parallel groups that have no selected spec, but are still passed to reporting nodes. Kubernetes' suite has
/// thousands of such groups and does not use their reports, so it gets only the groups with pending specs.
pub(super) fn unselected_groups(catalog: &Catalog) -> impl Iterator<Item = GroupId> {
    (0..).map(GroupId).zip(&catalog.groups).filter_map(|(id, specs)| {
        let has = |selection| specs.iter().any(|spec| catalog.spec(*spec).selection == selection);
        let is_reported = has(Selection::Pending) || !catalog.is_kubernetes();
        (is_reported && !has(Selection::Selected)).then_some(id)
    })
}
