//! Keeps the released names of renamed methods working.

use crate::order::Containers;
use crate::order::Order;
use crate::order::OrderInferenceError;
use crate::probe::ProbeOutcome;

impl<'a> Order<'a> {
    /// The order in which a single process would run the specs, as positions in [`ProbeOutcome::specs`].
    pub fn alone(
        &self,
        ordered: &Result<Containers<'_>, OrderInferenceError>,
    ) -> Result<Vec<usize>, OrderInferenceError> {
        self.single_process_order(ordered)
    }
}

impl ProbeOutcome {
    /// Whether `ListedSpec::selected` is reliable. Detection has false positives but no false negatives, so it is
    /// correct if its count equals Ginkgo's.
    pub fn tells_selection(&self) -> bool {
        self.is_selection_reliable()
    }
}
