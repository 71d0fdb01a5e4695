//! How much of the page each failure may take.

/// Bytes of a page. Its frame and the last failure that gets details come on top, and it stays below 5 MB.
const PAGE: usize = 4_700_000;

/// Bytes for the details of all failures together, if the rest of the page leaves so many.
const ALL: usize = 2 << 20;

/// With less than this, there is no room for a log.
const LEAST: usize = 2 << 10;

/// The first failures have their details however large the rest of the page is.
const ALWAYS: usize = 32 * LEAST;

/// What is left for failures that are not written yet.
#[derive(Debug)]
pub(super) struct Room {
    left: usize,
    waiting: usize,
}

// === impl Room ===

impl Room {
    /// The room for so many failures, on a page whose other parts take so many bytes.
    pub(super) fn new(failures: usize, others: usize) -> Self {
        Self { left: PAGE.saturating_sub(others).clamp(ALWAYS, ALL), waiting: failures }
    }

    /// The bytes that the next failure may take; `None` if there is only room for its name. If there is not enough
    /// for all, the first ones get it.
    pub(super) fn next(&mut self) -> Option<usize> {
        let share = self.left / self.waiting.max(1);
        self.waiting = self.waiting.saturating_sub(1);
        self.is_left().then_some(share.max(LEAST))
    }

    /// Whether there is room for anything.
    pub(super) fn is_left(&self) -> bool {
        self.left >= LEAST
    }

    /// Notes how much it took. What it did not need is there for the others.
    pub(super) fn took(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_one_does_not_need_is_there_for_the_others() {
        let mut room = Room::new(2, 0);
        assert_eq!(room.next(), Some(ALL / 2));
        room.took(1000);
        assert_eq!(room.next(), Some(ALL - 1000));
    }

    #[test]
    fn the_first_of_too_many_failures_have_details() {
        let mut room = Room::new(ALL, 0);
        assert_eq!(room.next(), Some(LEAST));
        room.took(ALL);
        assert_eq!(room.next(), None);
    }
}
