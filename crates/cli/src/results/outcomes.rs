//! Reading the outcomes of specs for a comparison.

use std::io::BufReader;
use std::path::Path;

use multibeam_compare::input::{Run, Target};
use multibeam_compare::report;
use multibeam_results::layout::REPORT;
use multibeam_results::{RunJson, TargetJson};

use super::find::runs_in;
use super::foreign;
use super::read::{RunResults, is_run};
use crate::error::{CliError, Exit};

/// The outcomes of a run, or of another tool's results; without a name, of the newest run.
///
/// # Errors
/// When there are none, or they cannot be read.
pub(crate) fn outcomes(results: &Path, run: Option<&str>) -> Result<Run, CliError> {
    if let Some(path) = run.map(Path::new).filter(|path| is_foreign(results, path)) {
        return foreign::run(path);
    }
    let found = RunResults::open(results, run)?;
    let summary = &found.summary;
    let mut outcomes = Vec::new();
    for target in &summary.targets {
        outcomes.push(match found.file(target, REPORT) {
            Ok((file, _)) => report::read(BufReader::new(file)).map_err(|error| {
                let of = format!("target {} of run {}", target.name, summary.run);
                CliError::of(Exit::INPUT, &error).within(format!("in the results of {of}"))
            })?,
            // It was never discovered.
            Err(_) if target.suite.is_none() => Target::default(),
            Err(error) => return Err(error),
        });
    }
    Ok(Run::of(summary, outcomes))
}

/// So many earlier runs are read.
const MOST_EARLIER: usize = 10;

/// Reports of earlier runs are read until they have had so many bytes together.
const MOST_BYTES: u64 = 512 << 20;

/// The outcomes of the runs before this one that had one of its targets. Those that cannot be read are left out:
/// they only add to what the run itself says. So are repetitions of failures, which are no runs of their own.
pub(crate) fn earlier(results: &Path, run: &RunJson) -> Vec<Run> {
    let mut found = Vec::new();
    let mut bytes = 0;
    let before = runs_in(results).into_iter().filter(|other| other.name() < run.run);
    for other in before.collect::<Vec<_>>().into_iter().rev() {
        let Some(other) = RunResults::of(other.path()) else { continue };
        if other.summary.rerun_of.is_some() {
            continue;
        }
        let is_same = |target: &TargetJson| run.targets.iter().any(|own| own.name == target.name);
        let targets = other.summary.targets.iter().filter(|target| is_same(target));
        let sizes = targets.filter_map(|target| Some(other.file(target, REPORT).ok()?.1));
        let size: u64 = sizes.sum();
        if size == 0 {
            continue;
        }
        bytes += size;
        if bytes > MOST_BYTES || found.len() == MOST_EARLIER {
            break;
        }
        match outcomes(results, Some(&other.summary.run)) {
            Ok(run) => found.push(run),
            Err(error) => tracing::warn!(%error, "an earlier run cannot be read"),
        }
    }
    found
}

/// Whether a path exists and is not a Multibeam run.
pub(crate) fn is_foreign(results: &Path, path: &Path) -> bool {
    path.exists() && !is_run(path) && !is_run(&results.join(path))
}
