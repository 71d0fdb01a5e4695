//! Backward compatibility with the API and the stored values of earlier releases.

mod methods;

use std::ops::Deref;
use std::sync::LazyLock;

use multibeam_evidence::signs;
use multibeam_model::outcome::Verdict;
use multibeam_results::RunJson;
use multibeam_results::compat::UNCERTIFIED_REASON;
use multibeam_results::plugins::PluginJson;

use crate::causes::Cause;
use crate::input::Run;
use crate::page::{TargetDetails, render_standalone};
use crate::signs::FailureSignature;

/// Renders the HTML report. It stays within a few megabytes, however much the specs have printed.
#[must_use]
pub fn page(run: &Run) -> String {
    page_with_plugins(run, &[])
}

/// Like [`page`], for a run with these plugins in each of its targets.
#[must_use]
pub fn page_with_plugins(run: &Run, plugins: &[Vec<PluginJson>]) -> String {
    render_standalone(run, plugins, &TargetDetails::default())
}

/// Describes who cancelled a run. The stored value "somebody" means that the user is unknown.
pub(crate) fn describe_cancellation(by: &str) -> String {
    match by {
        "" | "somebody" => "Cancelled.".to_owned(),
        "somebody in a browser" => "Cancelled in a browser.".to_owned(),
        by => format!("Cancelled by {by}."),
    }
}

/// Rewords a line of `notCertifiable` or `notes`. The stored text cannot change, because readers search for it.
pub(crate) fn describe_certification_reason(line: &str) -> String {
    line.replace(UNCERTIFIED_REASON, "the run was not started with `--mode certified-conformance`")
}

/// The problems of a merge that concern none of its targets, such as a missing one. `run.json` has no key for them:
/// they are the lines in both `notes` and `notCertifiable`.
pub(crate) fn merge_problems(run: &RunJson) -> impl Iterator<Item = &String> {
    let is_problem = |note: &&String| {
        run.verdict >= Some(Verdict::Incomplete) && run.not_certifiable.contains(note)
    };
    run.notes.iter().filter(is_problem)
}

/// Holds the `sign` field, which [`Cause`] had before 0.3.0. A `Cause` dereferences to this struct, so `cause.sign` can
/// still be read.
#[derive(Debug)]
#[non_exhaustive]
pub struct Signed {
    /// The failure signature of [`Cause::known`]; `None` for causes that only cluster evidence can reveal.
    pub sign: Option<&'static FailureSignature>,
}

// Adding a field would break callers that build a `Cause` with a struct literal.
impl Deref for Cause<'_> {
    type Target = Signed;

    fn deref(&self) -> &Signed {
        static ALL: LazyLock<Vec<Signed>> = LazyLock::new(|| {
            signs::all_signatures().map(|sign| Signed { sign: Some(sign) }).collect()
        });
        let title = self.known.as_ref().map(|known| known.title.as_str());
        let matching = ALL.iter().find(|signed| signed.sign.map(|sign| sign.title) == title);
        matching.unwrap_or(&Signed { sign: None })
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod causes_names {
    pub use crate::causes::{
        CauseMember as Member, FailureCategory as Kind, group_failures_by_cause as causes,
    };
    pub use crate::causes::{RecognizedCause as Known, known_cause as known};
}

pub(crate) mod evidence_names {
    pub use crate::evidence::{FailureEvidence as Found, TargetEvidence as Collected};
}

pub(crate) mod foreign_names {
    pub use crate::foreign::ForeignResults as Read;
    pub use crate::foreign::{results_from_outcomes as reported, synthesize_run_json as summary};
}

pub(crate) mod input_names {
    pub use crate::input::ConformanceAnswer as Answer;
    pub use crate::input::ConformanceListEntry as Listed;
}

pub(crate) mod moments_names {
    pub use crate::moments::{SuspectedOutage as Moment, find_outages as moments};
}

pub(crate) mod reading_names {
    pub use crate::reading::{
        ExecutionOutcome as How, ReportedResults as Reported, SpecExecution as Ran,
    };
}

pub(crate) mod timeline_names {
    pub use crate::timeline::critical_sessions as waited_for;
    pub use crate::timeline::{
        PhaseDurations as Phases, SessionTimeline as Session, session_timelines as sessions,
    };
}

pub(crate) mod junit_names {
    pub use crate::junit::add_failure_details as add_details;
}

pub(crate) mod signs_names {
    pub use crate::signs::FailureSignature as Sign;
}

pub(crate) mod source_names {
    pub use crate::source::github_url as address;
}
