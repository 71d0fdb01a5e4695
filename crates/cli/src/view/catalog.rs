//! The output of `multibeam list`: a suite's catalog (the list of its specs), as text and as JSON.

mod counts;
pub(crate) mod json;
pub(crate) mod text;

use multibeam_ginkgo::catalog::{Catalog, Placement, SpecIndex};
use multibeam_model::run::{SuiteSpec, TargetSpec};

/// A suite, and the targets that run it.
#[derive(Debug)]
pub(crate) struct ListedSuite<'a> {
    /// The suite's settings in the run file.
    pub(crate) suite: &'a SuiteSpec,
    pub(crate) targets: Vec<&'a TargetSpec>,
    /// The suite's specs.
    pub(crate) catalog: Catalog,
}

/// Indices of the selected specs, in the suite's order.
pub(crate) fn selected_indices(catalog: &Catalog) -> impl Iterator<Item = SpecIndex> {
    let indexed = (0u32..).map(SpecIndex).zip(&catalog.specs);
    indexed.filter(|(_, spec)| spec.is_selected()).map(|(index, _)| index)
}

/// All specs in the scheduling group at `placement`: a single spec, or the specs of an `Ordered` container.
fn group_members(catalog: &Catalog, placement: Placement) -> &[SpecIndex] {
    match placement {
        Placement::Parallel(group) => &catalog.groups[group.0 as usize],
        Placement::Serial(group) => &catalog.serial_groups[group.0 as usize],
    }
}

#[cfg(test)]
mod tests;
