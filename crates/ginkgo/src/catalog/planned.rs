//! Lists the specs that a run must have results for, by execution group (one spec, or an Ordered container).

use multibeam_model::GroupId;
use multibeam_model::plan::PlannedGroup;

use super::Catalog;

impl Catalog {
    /// The groups that have selected specs, with only those specs. Group ids are those that results are stored under:
    /// first the parallel groups, in Ginkgo's order, then the serial groups.
    pub fn planned_groups(&self) -> Vec<PlannedGroup> {
        let groups = self.groups.iter().chain(&self.serial_groups);
        let planned = (0..).map(GroupId).zip(groups).map(|(id, specs)| {
            let selected = specs.iter().filter(|spec| self.spec(**spec).is_selected());
            let selected = selected.map(|spec| multibeam_model::SpecIndex(spec.0)).collect();
            PlannedGroup { id, selected }
        });
        planned.filter(|group| !group.selected.is_empty()).collect()
    }
}
