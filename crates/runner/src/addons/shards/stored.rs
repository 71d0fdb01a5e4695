//! Files that jobs of earlier releases have left.

/// The suffix of a marker file, which earlier versions wrote when a Go package failed outside any run. A marker does
/// not identify the job attempt, so a retry never supersedes it.
pub(super) const FAILED_MARK: &str = ".failed";
