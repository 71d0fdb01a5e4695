//! Reads facts that `run.json` stores only as sentences.

use multibeam_model::outcome::Verdict;
use multibeam_run_format::RunJson;
use multibeam_run_format::stored::UNCERTIFIED_REASON;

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
