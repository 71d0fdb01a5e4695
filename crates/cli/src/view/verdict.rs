//! Helpers for `multibeam verify` and `multibeam bundle`: their exit status, and the colour setting of their reports.

use multibeam_conformance::Verdict;
use multibeam_conformance::report::Paint;
use multibeam_model::judgement::Evidence;

use crate::args::ColorChoice;
use crate::terminal::stdout_style;

/// What a verdict says about the results that it is for.
pub(crate) fn evidence_of(verdict: Verdict) -> Evidence {
    match verdict {
        Verdict::Verified => Evidence::Good,
        Verdict::NotVerified => Evidence::Failure,
        Verdict::CouldNotTell => Evidence::Gap,
    }
}

/// The colour setting for standard output.
pub(crate) fn report_colors(color: ColorChoice) -> Paint {
    Paint { color: stdout_style(color).color }
}
