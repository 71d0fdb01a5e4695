//! Shares the bytes of a run's HTML page among its failures, so that the page stays small enough to open.

/// Bytes of a page. Its frame and the last failure that gets details come on top, and it stays below 5 MB.
const MAX_PAGE: usize = 4_700_000;

/// Bytes for the details of all failures together, if the rest of the page leaves so many.
const MAX_DETAILS: usize = 2 << 20;

/// The fewest bytes that a failure with details gets. No log fits into less.
const MIN_SHARE: usize = 2 << 10;

/// The first failures have their details however large the rest of the page is.
const MIN_DETAILS: usize = 32 * MIN_SHARE;

/// What is left for failures that are not written yet.
#[derive(Debug)]
pub(super) struct Budget {
    left: usize,
    waiting: usize,
}

impl Budget {
    /// The budget for a number of `failures`, on a page whose other parts take `others` bytes.
    pub(super) fn new(failures: usize, others: usize) -> Self {
        let left = MAX_PAGE.saturating_sub(others).clamp(MIN_DETAILS, MAX_DETAILS);
        Self { left, waiting: failures }
    }

    /// The bytes that the next failure may take; `None` if there is only room for its name. If there is not enough
    /// for all, the first ones get it.
    pub(super) fn next(&mut self) -> Option<usize> {
        let share = self.left / self.waiting.max(1);
        self.waiting = self.waiting.saturating_sub(1);
        self.is_left().then_some(share.max(MIN_SHARE))
    }

    /// Whether there is room for anything.
    pub(super) fn is_left(&self) -> bool {
        self.left >= MIN_SHARE
    }

    /// Subtracts the bytes that a failure took. The rest of its share is left for the others.
    pub(super) fn took(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_one_does_not_need_is_there_for_the_others() {
        let mut budget = Budget::new(2, 0);
        assert_eq!(budget.next(), Some(MAX_DETAILS / 2));
        budget.took(1000);
        assert_eq!(budget.next(), Some(MAX_DETAILS - 1000));
    }

    #[test]
    fn the_first_of_too_many_failures_have_details() {
        let mut budget = Budget::new(MAX_DETAILS, 0);
        assert_eq!(budget.next(), Some(MIN_SHARE));
        budget.took(MAX_DETAILS);
        assert_eq!(budget.next(), None);
    }
}
