//! Enforces Ginkgo's suite timeout across processes. Each process counts the timeout from its own start, so the
//! replacement of a timed-out process would get the full time again. Therefore the first spec that is skipped because
//! of the timeout ends the suite for the whole target.

use multibeam_ginkgo::protocol::SuiteReport;
use multibeam_ginkgo::report::GoTime;
use multibeam_ginkgo::report::duration::format_nanos;
use multibeam_ginkgo::spec::SpecHeader;
use serde::Deserialize;

/// Ginkgo starts its timer up to this many nanoseconds before the start time that it reports.
const MAX_HEAD_START: i64 = 1_000_000_000;

/// When a process runs out of time.
#[derive(Clone, Copy, Debug)]
pub(super) struct SuiteDeadline {
    start: GoTime,
    /// The suite's timeout, in nanoseconds.
    timeout: i64,
}

impl SuiteDeadline {
    /// Reads the first report of a process. `None` if it has no limit.
    pub(super) fn from_report(suite: &SuiteReport) -> Option<Self> {
        #[derive(Deserialize)]
        struct Times {
            #[serde(rename = "StartTime")]
            start: GoTime,
        }
        let timeout = suite.header.suite_config.other.get("Timeout")?.as_i64()?;
        let Times { start } = serde_json::from_slice(&suite.raw).ok()?;
        (timeout > 0).then_some(Self { start, timeout })
    }

    /// The message that ends the target, if this spec started after the deadline.
    pub(super) fn message_if_missed_by(self, spec: &SpecHeader) -> Option<String> {
        let elapsed = GoTime::parse(&spec.start_time)?.since(&self.start);
        let is_late = elapsed >= self.timeout - MAX_HEAD_START.min(self.timeout / 10);
        is_late
            .then(|| format!("the suite's timeout of {} has elapsed", format_nanos(self.timeout)))
    }
}
