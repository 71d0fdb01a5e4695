//! Helpers for `multibeam verify` and `multibeam bundle`: their exit status, and the colour setting of their reports.

use multibeam_conformance::Verdict;
use multibeam_conformance::report::Paint;

use crate::args::ColorChoice;
use crate::error::Exit;
use crate::terminal::stdout_style;

/// The exit status for a verdict.
pub(crate) fn exit_for_verdict(verdict: Verdict) -> Exit {
    match verdict {
        Verdict::Verified => Exit::SUCCESS,
        Verdict::NotVerified => Exit::FAILED,
        Verdict::CouldNotTell => Exit::INCOMPLETE,
    }
}

/// The colour setting for standard output.
pub(crate) fn report_colors(color: ColorChoice) -> Paint {
    Paint { color: stdout_style(color).color }
}
