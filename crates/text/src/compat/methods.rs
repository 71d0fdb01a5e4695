//! Keeps the released names of renamed methods working.

use crate::release::{MinorRelease, Tag};
use crate::table::Column;

impl MinorRelease {
    /// The release `count` minor versions earlier, saturating at minor version 0.
    #[must_use]
    pub const fn back(self, count: u16) -> Self {
        self.earlier_by(count)
    }

    /// Parses the release and the product from a file's path in the CNCF's conformance repository, such as
    /// `v1.36/acme/e2e.log`. As in the CNCF's bot, the release is the first directory whose name ends in `v1.` and two
    /// digits, and the product is all directories below it.
    #[must_use]
    pub fn of_path(path: &str) -> Option<(Self, &str)> {
        Self::parse_submission_path(path)
    }
}

impl Tag {
    /// Parses a tag that has no vendor or build suffix.
    #[must_use]
    pub fn exact(text: &str) -> Option<Self> {
        Self::parse_exact(text)
    }
}

impl Column {
    /// Makes the column at least this wide.
    #[must_use]
    pub fn at_least(self, min_width: usize) -> Self {
        self.min_width(min_width)
    }
}
