//! The functions of earlier releases, which take a status instead of a [`Summary`].

mod methods;

use std::borrow::Cow;

use multibeam_model::outcome::SpecState;
use multibeam_model::status::{Failure, RunStatus};
use multibeam_model::time::Timestamp;
use multibeam_results::Conclusion;
use multibeam_results::summary::Summary;
use multibeam_results::triage::Triage;
use multibeam_runner::page::HtmlReport;

use crate::failed::RunFailureDetails;
use crate::job::{JobView, job_annotations, job_summary_markdown};
use crate::layout::{render_full_status, render_live_view, target};
use crate::style::{Line, Role, Style};
use crate::summary::{not_run_cause_lines, render_summary, warning_lines};

fn live_summary(status: &RunStatus) -> Summary<'_> {
    Summary::from_live_status(Cow::Borrowed(status))
}

/// A table of the targets, the failures by spec, the warnings, and where the results are.
#[must_use]
pub fn summary(status: &RunStatus, results: Option<&str>, style: Style) -> String {
    full_summary(status, &RunFailureDetails::default(), results, style)
}

/// Like [`summary`], but adds the failure details from the run's reports.
#[must_use]
pub fn full_summary(
    status: &RunStatus,
    details: &RunFailureDetails,
    results: Option<&str>,
    style: Style,
) -> String {
    render_summary(&live_summary(status), details, &HtmlReport::default(), results, style)
}

/// Appends lines that explain why specs were not run.
pub fn causes(status: &RunStatus, lines: &mut Vec<Line>) {
    lines.extend(not_run_cause_lines(&live_summary(status)));
}

/// Appends lines for the run's warnings and for rejected workers.
pub fn warnings(status: &RunStatus, lines: &mut Vec<Line>) {
    lines.extend(warning_lines(&live_summary(status)));
}

/// Whether the spec was interrupted by a cancel. This is not a failure of the suite.
pub fn cut_short(status: &RunStatus, failure: &Failure) -> bool {
    status.cancelling && failure.state == SpecState::Interrupted && !failure.lost
}

/// The state of the run in at most `height` lines of at most `width` columns.
pub fn render(
    status: &RunStatus,
    now: Timestamp,
    width: usize,
    height: usize,
    style: Style,
) -> Vec<String> {
    render_live_view(&live_summary(status), now, width, height, style)
}

/// The state of the run for `multibeam status`, with any number of lines.
pub fn status_text(status: &RunStatus, now: Timestamp, width: usize, style: Style) -> String {
    render_full_status(&live_summary(status), now, width, style)
}

/// The state of a target, from the phases of its clusters.
pub fn state(status: &RunStatus, index: usize) -> (Role, String) {
    target::state_label(&live_summary(status), index)
}

/// A target's duration, or its remaining time if it is still running.
pub fn time(status: &RunStatus, index: usize, now: Timestamp, with_words: bool) -> String {
    target::time_text(&live_summary(status), index, now, with_words)
}

impl JobView<'_> {
    /// The summary, in Markdown.
    pub fn summary(&self) -> String {
        job_summary_markdown(self.run, &self.summary_with_conclusion(), self.reported)
    }

    /// Workflow commands that make GitHub Actions show the errors as annotations.
    pub fn annotations(&self) -> String {
        job_annotations(self.run, &self.summary_with_conclusion(), self.reported)
    }

    fn summary_with_conclusion(&self) -> Summary<'_> {
        live_summary(self.status)
            .with_conclusion(Some(Conclusion::new(self.run, Triage::default())))
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod failed_names {
    pub use crate::failed::RunFailureDetails as Reported;
    pub use crate::failed::SpecFailureDetails as Reason;
}

pub(crate) mod layout_running_names {
    pub use crate::layout::running::RunningSpecOnCluster as Running;
    pub use crate::layout::running::{running_specs as all, serial_wait_note as held_up};
}

pub(crate) mod root_names {
    pub use crate::shorten::shorten_keeping_distinct as fit_apart;
    pub use crate::time::{elapsed_between as between, format_elapsed as offset};
}

pub(crate) mod eta_names {
    pub use crate::eta::remaining_run_time as of_run;
}

#[cfg(any(test, feature = "fixtures"))]
pub(crate) mod fixture_names {
    pub use crate::fixture::{ScriptedRun as Story, busy_run as busy};
}

pub(crate) mod layout_names {
    pub use crate::layout::problem_lines as trouble;
}

pub(crate) mod narrator_names {
    use multibeam_model::status::TargetStatus;
    use multibeam_results::summary::SpecResultCounts;

    pub use crate::narrator::{queue_wait_text as queued, resumed_suffix as since_resumed};
    pub use spec_counts_text as tally;

    /// A target's spec counts as text, such as `402 of 402 specs, 399 passed, 2 failed`.
    pub fn spec_counts_text(target: &TargetStatus) -> String {
        SpecResultCounts::from_live_status(target).to_string()
    }
}
