//! The differences between the reports of different Ginkgo versions.

use crate::version::Version;

/// The report format of one Ginkgo version. Output is reproduced exactly from 2.15.0 (Kubernetes 1.30) on. Older
/// versions are treated as 2.15.0, and unknown newer versions as the newest known one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportDialect {
    version: Version,
}

impl ReportDialect {
    /// The oldest version that is rendered exactly.
    pub const OLDEST: Version = Version::new(2, 15, 0);

    /// The dialect of a Ginkgo version.
    pub const fn new(version: Version) -> Self {
        Self { version }
    }

    /// The Ginkgo version.
    pub const fn version(self) -> Version {
        self.version
    }

    /// Whether rendered reports exactly match this Ginkgo version's own output.
    pub fn is_exact(self) -> bool {
        self.version >= Self::OLDEST
    }

    /// Whether there is a JUnit property FailOnEmpty.
    pub(super) fn has_fail_on_empty(self) -> bool {
        self.is_at_least(2, 18)
    }

    /// Whether suites and specs have semantic version constraints.
    pub(super) fn has_semver_constraints(self) -> bool {
        self.is_at_least(2, 24)
    }

    /// Whether there are semantic version constraints for components.
    pub(super) fn has_component_constraints(self) -> bool {
        self.is_at_least(2, 28)
    }

    /// Whether a very verbose timeline repeats the writer output in progress reports.
    pub(super) fn has_output_in_progress_reports(self) -> bool {
        self.is_at_least(2, 30)
    }

    /// Whether JUnit cases have report entries as properties.
    pub(super) fn has_entry_properties(self) -> bool {
        self.is_at_least(2, 33)
    }

    fn is_at_least(self, major: u32, minor: u32) -> bool {
        self.version >= Version::new(major, minor, 0)
    }
}
