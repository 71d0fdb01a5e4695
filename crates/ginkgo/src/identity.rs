//! Derives spec ids from a suite's catalog (its list of specs) and from spec reports.

use multibeam_model::spec_id::{SpecId, SpecList};

use crate::catalog::Catalog;
use crate::report::SpecSummary;
use crate::spec::match_text;

impl Catalog {
    /// The ids of all specs, in the order of [`Catalog::specs`]. The list also records which specs share an Ordered
    /// container.
    pub fn spec_list(&self) -> SpecList {
        let specs = self.specs.iter().map(|spec| SpecId::new(spec.match_text(), &spec.labels));
        let mut list: SpecList = specs.collect();
        for group in self.groups.iter().chain(&self.serial_groups).filter(|group| group.len() > 1) {
            list.add_container(&group.iter().map(|spec| spec.0 as usize).collect::<Vec<_>>());
        }
        list
    }
}

impl SpecSummary {
    /// The spec that the report is about.
    pub fn id(&self) -> SpecId {
        SpecId::new(match_text(&self.container_texts, &self.leaf_text), &self.labels)
    }
}
