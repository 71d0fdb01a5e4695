//! The functions of earlier releases, which take a status instead of a [`Summary`].

use std::borrow::Cow;

use multibeam_model::outcome::SpecState;
use multibeam_model::status::{Failure, RunStatus};
use multibeam_model::time::Timestamp;
use multibeam_results::Conclusion;
use multibeam_results::summary::Summary;
use multibeam_results::triage::Triage;
use multibeam_runner::page::Written;

use crate::failed::Reported;
use crate::job::{JobView, annotations, markdown};
use crate::layout::{draw, snapshot, target};
use crate::style::{Line, Role, Style};
use crate::summary::{cause_lines, text, warning_lines};

fn live(status: &RunStatus) -> Summary<'_> {
    Summary::live(Cow::Borrowed(status))
}

/// A table of the targets, the failures by spec, the warnings, and where the results are.
#[must_use]
pub fn summary(status: &RunStatus, results: Option<&str>, style: Style) -> String {
    full_summary(status, &Reported::default(), results, style)
}

/// The [`summary`], with what the run's reports say about its failures.
#[must_use]
pub fn full_summary(
    status: &RunStatus,
    reported: &Reported,
    results: Option<&str>,
    style: Style,
) -> String {
    text(&live(status), reported, &Written::default(), results, style)
}

/// Why specs were not run.
pub fn causes(status: &RunStatus, lines: &mut Vec<Line>) {
    lines.extend(cause_lines(&live(status)));
}

/// The warnings of the run, and workers that were refused.
pub fn warnings(status: &RunStatus, lines: &mut Vec<Line>) {
    lines.extend(warning_lines(&live(status)));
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
    draw(&live(status), now, width, height, style)
}

/// The state of the run for `multibeam status`, with any number of lines.
pub fn status_text(status: &RunStatus, now: Timestamp, width: usize, style: Style) -> String {
    snapshot(&live(status), now, width, style)
}

/// The state of a target, from the phases of its clusters.
pub fn state(status: &RunStatus, index: usize) -> (Role, String) {
    target::state_of(&live(status), index)
}

/// How long a target took, or still takes.
pub fn time(status: &RunStatus, index: usize, now: Timestamp, words: bool) -> String {
    target::time_of(&live(status), index, now, words)
}

impl JobView<'_> {
    /// The summary, in Markdown.
    pub fn summary(&self) -> String {
        markdown(self.run, &self.concluded(), self.reported)
    }

    /// Commands that make GitHub show errors beside the run of the workflow.
    pub fn annotations(&self) -> String {
        annotations(self.run, &self.concluded(), self.reported)
    }

    fn concluded(&self) -> Summary<'_> {
        live(self.status).concluded(Some(Conclusion::new(self.run, Triage::default())))
    }
}
