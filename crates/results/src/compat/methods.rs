//! Keeps the released names of renamed methods working.

use crate::export::sonobuoy::Item;

impl Item {
    /// Creates a parent of `items`. Its status is `failed` if any leaf failed, `unknown` if any leaf is unknown or
    /// `items` is empty, and `passed` otherwise. If any leaf has a custom status, the parent lists the count of each
    /// status instead.
    #[must_use]
    pub fn over(name: impl Into<String>, items: Vec<Self>) -> Self {
        Self::with_children(name, items)
    }
}
