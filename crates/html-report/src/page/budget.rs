//! Divides the size budget of the HTML report among its failures, so that the report stays small enough to open.

/// The size budget of the report. The page layout and the last detailed failure may exceed the budget, but the report
/// still stays below 5 MB.
const MAX_REPORT_BYTES: usize = 4_700_000;

/// The budget for all failure details together, if the rest of the report leaves that much.
const MAX_DETAILS_BYTES: usize = 3 << 20;

/// The fewest bytes that a failure with details gets. No log fits into less.
const MIN_SHARE_BYTES: usize = 2 << 10;

/// Guarantees details for the first failures, however large the rest of the report is.
const MIN_DETAILS_BYTES: usize = 32 * MIN_SHARE_BYTES;

/// The bytes available to failures that are not rendered yet.
#[derive(Debug)]
pub(super) struct SizeBudget {
    remaining_bytes: usize,
    remaining_failures: usize,
}

impl SizeBudget {
    /// The budget for a number of `failures`, in a report whose other sections take `other_bytes`.
    pub(super) fn new(failures: usize, other_bytes: usize) -> Self {
        let remaining_bytes = MAX_REPORT_BYTES
            .saturating_sub(other_bytes)
            .clamp(MIN_DETAILS_BYTES, MAX_DETAILS_BYTES);
        Self { remaining_bytes, remaining_failures: failures }
    }

    /// The bytes that the next failure may use; `None` if only its name fits. Earlier failures have priority.
    pub(super) fn next_share(&mut self) -> Option<usize> {
        let share = self.remaining_bytes / self.remaining_failures.max(1);
        self.remaining_failures = self.remaining_failures.saturating_sub(1);
        self.has_capacity().then_some(share.max(MIN_SHARE_BYTES))
    }

    /// Whether the details of another failure fit.
    pub(super) fn has_capacity(&self) -> bool {
        self.remaining_bytes >= MIN_SHARE_BYTES
    }

    /// Subtracts the bytes that a failure took. The rest of its share is left for the others.
    pub(super) fn spend(&mut self, bytes: usize) {
        self.remaining_bytes = self.remaining_bytes.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unused_share_goes_to_later_failures() {
        let mut budget = SizeBudget::new(2, 0);
        assert_eq!(budget.next_share(), Some(MAX_DETAILS_BYTES / 2));
        budget.spend(1000);
        assert_eq!(budget.next_share(), Some(MAX_DETAILS_BYTES - 1000));
    }

    #[test]
    fn the_first_of_too_many_failures_have_details() {
        let mut budget = SizeBudget::new(MAX_DETAILS_BYTES, 0);
        assert_eq!(budget.next_share(), Some(MIN_SHARE_BYTES));
        budget.spend(MAX_DETAILS_BYTES);
        assert_eq!(budget.next_share(), None);
    }
}
