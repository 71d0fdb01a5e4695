//! Records what a run or a merge is meant to have, for the gate.

use std::path::Path;

use multibeam_model::run::TargetSpec;
use multibeam_results::expected::{EXPECTED_JSON, Expected, ExpectedTarget, FORMAT, Matrix, Scope};
use multibeam_state::Owner;

use super::checksums::write_listed;
use crate::setup::run_file::load::Loaded;
use crate::support::clock::go_now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// The record of a run that begins now, without its known failures. `file` is the user's run file.
pub(crate) fn new(scope: Scope, targets: &[TargetSpec], file: Option<&Loaded>) -> Expected {
    let run_file = file.map(|file| Matrix {
        name: file.run.name.clone(),
        file: Path::new(&file.name).file_name().unwrap_or_default().to_string_lossy().into_owned(),
        targets: file.all_targets.clone(),
    });
    let targets = targets.iter().map(|target| {
        (
            target.name.clone(),
            ExpectedTarget { labels: target.labels.clone(), ..ExpectedTarget::default() },
        )
    });
    Expected {
        format: FORMAT,
        created: go_now(),
        scope,
        run_file,
        targets: targets.collect(),
        notes: None,
    }
}

/// Writes the record, if the run has one.
pub(crate) fn write(owner: &Owner, expected: Option<Expected>) -> Result<(), Error> {
    let Some(expected) = expected else { return Ok(()) };
    let json = serde_json::to_string_pretty(&expected).or_fail(ErrorKind::Environment)?;
    write_listed(owner, EXPECTED_JSON, (json + "\n").as_bytes())
}
