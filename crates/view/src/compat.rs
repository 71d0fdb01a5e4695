//! The functions of earlier releases, which take no conclusion.

use multibeam_model::status::RunStatus;
use multibeam_results::Conclusion;
use multibeam_results::triage::Triage;
use multibeam_runner::page::Written;

use crate::failed::Reported;
use crate::job::JobView;
use crate::style::Style;
use crate::summary::text;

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
    text(status, reported, &Written::default(), None, results, style)
}

impl JobView<'_> {
    /// The summary, in Markdown.
    pub fn summary(&self) -> String {
        self.markdown(&Conclusion::new(self.run, Triage::default()))
    }

    /// Commands that make GitHub show errors beside the run of the workflow.
    pub fn annotations(&self) -> String {
        self.commands(&Conclusion::new(self.run, Triage::default()))
    }
}
