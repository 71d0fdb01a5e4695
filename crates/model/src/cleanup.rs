//! The result of a clean-up of a cluster.

/// What a clean-up has done, in lines for people.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CleanupLines {
    /// One line for each object. Those of failures come last.
    pub lines: Vec<String>,
    /// How many of the lines are those of failures. Version 0.9 does not say; see [`stored`].
    pub not_removed: Option<u32>,
}

impl CleanupLines {
    /// The lines of the objects that were removed, and those of the failures.
    pub fn new(mut removed: Vec<String>, failed: Vec<String>) -> Self {
        let not_removed = u32::try_from(failed.len()).ok();
        removed.extend(failed);
        Self { lines: removed, not_removed }
    }
}

/// Reads the lines of version 0.9, whose services may run beside newer ones during an upgrade.
pub mod stored {
    /// How many of the lines are those of failures.
    pub fn count_failures(lines: &[String]) -> usize {
        lines.iter().filter(|line| line.starts_with("could not ")).count()
    }
}
