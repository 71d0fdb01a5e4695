//! Exports results in the formats of Sonobuoy and TestGrid.

mod plugins;
mod sonobuoy;

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_model::outcome::Verdict;
use multibeam_reader::exported::{self, ExportRecord};
use multibeam_reader::limits::MAX_BUILD_FILE_BYTES;
use multibeam_reader::recorded::read_with_metadata;
use multibeam_reader::{RunLocation, RunResults};
use multibeam_run_format::build::ProwBuild;
use multibeam_run_format::export::{ExportMetadata, testgrid};
use multibeam_run_format::layout::{E2E_LOG, JUNIT};
use multibeam_run_format::{ExportError, TargetJson};
use multibeam_runfile::target_dir_name;
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::files::{
    read_limited, resolve_regular_file, write_creating_dirs, write_error, write_json, write_new,
};
use multibeam_support::notice::Notices;

pub use sonobuoy::sonobuoy_archive;

/// A target to export.
#[derive(Debug)]
pub struct ExportedTarget {
    /// Its summary. A target that the run expected and lacks has one too, so that its export shows the gap.
    pub summary: TargetJson,
    /// What the gate needs to know about it.
    pub record: ExportRecord,
}

/// All targets of a run, also those without results.
///
/// # Errors
/// When the run's records cannot be read.
pub fn exported_targets(results: &RunResults) -> Result<Vec<ExportedTarget>, Error> {
    let run = read_with_metadata(&RunLocation::of_own_run(results.directory.clone()), now())?;
    let targets = run.targets.iter().filter_map(|target| {
        let summary = results.summary.targets.iter().find(|summary| summary.name == target.name);
        let summary = summary.cloned().or_else(|| {
            Some(TargetJson {
                name: target.name.clone(),
                dir: target_dir_name(&target.name)?,
                labels: target.labels.clone(),
                verdict: Some(Verdict::Incomplete),
                ended: results.summary.ended,
                ..TargetJson::default()
            })
        })?;
        Some(ExportedTarget { summary, record: ExportRecord::new(&run, target) })
    });
    Ok(targets.collect())
}

/// Writes a target's results as a TestGrid and Prow build below `output_dir`, and returns the build's directory.
///
/// # Errors
/// When its files cannot be read or written.
pub fn write_testgrid_build(
    results: &RunResults,
    ExportedTarget { summary: target, record }: &ExportedTarget,
    output_dir: &Path,
    notices: &Notices,
) -> Result<PathBuf, Error> {
    let metadata = &ExportMetadata::of_any(&results.summary, target);
    let directory = claim_build(&output_dir.join(&target.dir), metadata)?;
    let write_bytes = |name: &str, bytes: Vec<u8>| {
        write_creating_dirs(&directory.join(name), |out| Ok(out.write_all(&bytes)?))
    };
    write_json(&directory.join(exported::FILE_NAME), record)?;
    if target.suite.is_some() {
        let (mut log, _) = results.open_target_file(target, E2E_LOG)?;
        write_creating_dirs(&directory.join("build-log.txt"), |mut out| {
            Ok(io::copy(&mut log, &mut out).map(drop)?)
        })?;
        let (junit, _) = results.open_target_file(target, JUNIT)?;
        write_creating_dirs(&directory.join("artifacts").join(JUNIT), |out| {
            Ok(testgrid::copy_junit(junit, out)?)
        })?;
    }
    // Written last: tools that import a build wait for this file.
    match testgrid::finished_json(metadata) {
        Ok(bytes) => write_bytes("finished.json", bytes)?,
        Err(ExportError::NotEnded) => {
            notices.note(format_args!(
                "target {} has not ended, so it has no finished.json",
                target.name
            ));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(directory)
}

/// Returns the directory of a run's build among `builds`, and writes its `started.json`. Runs that start in the same
/// second have the same build number. If that is taken, the build's start moves to the next free second, so that its
/// number and its time give the same order.
fn claim_build(builds: &Path, metadata: &ExportMetadata) -> Result<PathBuf, Error> {
    let mut build = metadata.clone();
    loop {
        let directory = builds.join(testgrid::build_number(&build));
        let path = directory.join("started.json");
        let started = testgrid::started_json(&build)?;
        if exported_run(&directory).as_ref() == Some(&metadata.run) {
            write_creating_dirs(&path, |out| Ok(out.write_all(&started)?))?;
            return Ok(directory);
        }
        // A build is its run's own directory, so it begins empty.
        if fs::read_dir(&directory).map_or(true, |mut files| files.next().is_none()) {
            fs::create_dir_all(&directory).map_err(|error| write_error(&directory, error))?;
            match write_new(&path, &started) {
                Ok(()) => return Ok(directory),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(write_error(&path, error)),
            }
        }
        build.started += 1;
    }
}

/// The run that the build in `directory` names.
fn exported_run(directory: &Path) -> Option<String> {
    let [started, finished] = ["started.json", "finished.json"].map(|name| {
        let path = resolve_regular_file(&directory.join(name))?;
        read_limited(&path, MAX_BUILD_FILE_BYTES as usize).ok()
    });
    ProwBuild::read(started.as_deref(), finished.as_deref()).ok()?.run
}
