//! The result of a clean-up of a cluster.

/// What a clean-up has done, in lines for people.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CleanupLines {
    /// One line for each object. Those of failures come last.
    pub lines: Vec<String>,
    /// How many of the lines are those of failures.
    pub not_removed: u32,
}

impl CleanupLines {
    /// The lines of the objects that were removed, and those of the failures.
    pub fn new(mut removed: Vec<String>, failed: Vec<String>) -> Self {
        let not_removed = u32::try_from(failed.len()).unwrap_or(u32::MAX);
        removed.extend(failed);
        Self { lines: removed, not_removed }
    }
}
