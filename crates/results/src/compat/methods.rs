//! Keeps the released names of renamed methods working.

use crate::export::sonobuoy::Item;

impl Item {
    /// An item with others below it: failed if one of them is, unknown if one of them is or there are none. If tests
    /// have states of their own, it counts them instead.
    #[must_use]
    pub fn over(name: impl Into<String>, items: Vec<Self>) -> Self {
        Self::with_children(name, items)
    }
}
