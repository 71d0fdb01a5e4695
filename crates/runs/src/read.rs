//! Reads the run that a command names, and warns about incomplete or unreadable results.

use std::path::Path;

use multibeam_reader::own::is_from_other_tool;
use multibeam_reader::{Run, RunResults, TargetRunStatus, Warning};
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::format_error_chain;

/// Warnings beyond this number are only counted.
const MAX_WARNINGS: usize = 20;

/// Reads a run, or another tool's results; without a name, the newest run.
///
/// # Errors
/// When there is none, or one of its files cannot be read.
pub fn read_named_run(
    results_dir: &Path,
    run: Option<&str>,
    notices: &Notices,
) -> Result<Run, Error> {
    let Some(path) = run.map(Path::new).filter(|path| is_from_other_tool(results_dir, path)) else {
        return Ok(RunResults::open(results_dir, run)?.read().require_readable()?);
    };
    let run = multibeam_reader::read(path, now())?.require_readable()?;
    send_reader_warnings(&run.warnings, notices);
    for target in &run.targets {
        match &target.end {
            TargetRunStatus::Incomplete(reason) => {
                notices.warn(format_args!("{} is incomplete: {reason}", target.name))
            }
            TargetRunStatus::Running => notices.warn(format_args!("{} has not ended", target.name)),
            TargetRunStatus::Passed | TargetRunStatus::NoFailure | TargetRunStatus::Failed => {}
        }
    }
    Ok(run)
}

/// Sends the warnings of the reader as notices. Files that cannot be read come first.
pub fn send_reader_warnings(warnings: &[Warning], notices: &Notices) {
    let mut sorted: Vec<_> = warnings.iter().collect();
    sorted.sort_by_key(|warning| !matches!(warning, Warning::Unreadable(_)));
    for warning in sorted.iter().take(MAX_WARNINGS) {
        notices.warn(format_error_chain(*warning));
    }
    if warnings.len() > MAX_WARNINGS {
        notices.warn(format_args!("and {} more like these", warnings.len() - MAX_WARNINGS));
    }
}
