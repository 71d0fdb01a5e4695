//! Reads the results of an earlier run, so that its specs can be rerun. A `--repeat` run stores each repetition (round)
//! as a separate target. This module maps those back to the name of the user's original target.

use crate::fetch::fetch_reports;
use std::path::Path;

use multibeam_ginkgo::argv::quote_meta;
use multibeam_model::round::Round;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_reader::own::{self, is_from_other_tool};
use multibeam_reader::{Run, RunResults};
use multibeam_rt::endpoints::Endpoints;
use multibeam_run_format::RunJson;
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use crate::access::{RunAccess, still_starting_error};
use crate::conclusion::wait_for_run_files;
use crate::fetch;
use crate::read::read_named_run;
use crate::secrets::decrypt_secrets;
use crate::stored::OfflineLedger;

/// A client for a run's ledger (its database of results), either through its coordinator or opened from disk.
struct Ledger {
    results: ResultsClient<Endpoints>,
    run: String,
    /// Set if the ledger was opened from disk. It must be closed explicitly.
    offline: Option<OfflineLedger>,
}

impl Ledger {
    async fn open(location: &Location, run: &str, notices: &Notices) -> Result<Self, Error> {
        let directory = match RunAccess::find(location, Some(run), notices).await? {
            RunAccess::Service(client) | RunAccess::Running(_, client) => {
                return Ok(Self { results: client.results, run: client.run, offline: None });
            }
            RunAccess::Starting(directory) => return Err(still_starting_error(&directory)),
            RunAccess::Finishing(directory, step) => {
                notices.info(format_args!("waiting for run {}, which is {step}", directory.name()));
                wait_for_run_files(&directory).await;
                directory
            }
            RunAccess::Idle(directory) => directory,
        };
        let offline = OfflineLedger::wait_and_open(&directory, notices).await?;
        Ok(Self { results: offline.results.clone(), run: directory.name(), offline: Some(offline) })
    }

    async fn spec_and_summary(&self) -> Result<(RunSpec, RunJson), Error> {
        let spec = decrypt_secrets(&fetch::submitted_spec(&self.results, &self.run).await?)?;
        Ok((spec, fetch::fetch_summary(&self.results, &self.run).await?))
    }

    /// Reads the tests of each target: suite results from the ledger, and plugin results from `directory`.
    async fn read_tests(&self, summary: RunJson, directory: &Path) -> Result<Run, Error> {
        let summary = summary.stopped();
        let reports =
            fetch_reports(&self.results, &summary, |target| target.suite.is_some()).await?;
        let run = own::assemble(&summary, reports, directory, directory).require_readable()?;
        Ok(strip_round_names(run, &summary))
    }

    async fn close(self) {
        if let Some(offline) = self.offline {
            offline.close().await;
        }
    }
}

/// The settings and the tests of a run.
pub async fn read_run_from_ledger(
    location: &Location,
    run: &str,
    notices: &Notices,
) -> Result<(RunSpec, Run), Error> {
    let ledger = Ledger::open(location, run, notices).await?;
    let result = async {
        let (mut spec, summary) = ledger.spec_and_summary().await?;
        collapse_repeat_rounds(&mut spec);
        Ok((spec, ledger.read_tests(summary, &location.results_dir().join(&ledger.run)).await?))
    };
    let result = result.await;
    ledger.close().await;
    result
}

/// Reads the tests from result files of any tool. Another tool's results get their file name as the run id.
pub fn read_run_from_files(
    location: &Location,
    name: &str,
    notices: &Notices,
) -> Result<Run, Error> {
    let path = Path::new(name);
    if !is_from_other_tool(location.results_dir(), path) {
        let results = RunResults::open(location.results_dir(), Some(name))?;
        return Ok(strip_round_names(results.read().require_readable()?, &results.summary));
    }
    let mut run = read_named_run(location.results_dir(), Some(name), notices)?;
    run.id = path.file_name().map_or(run.id, |file| file.to_string_lossy().into_owned());
    Ok(run)
}

/// A Ginkgo focus regex for one spec. It is anchored only at the end, because Ginkgo prefixes the spec's name with the
/// suite's description, which is unknown here.
pub fn focus_regex(spec: &str) -> String {
    format!("{}$", quote_meta(spec))
}

fn strip_round_names(mut run: Run, summary: &RunJson) -> Run {
    for (target, stored_target) in run.targets.iter_mut().zip(&summary.targets) {
        summary.target_round(stored_target).target.clone_into(&mut target.name);
    }
    run
}

/// Restores the user's original targets in a `--repeat` run, which stores each round as a separate target.
pub fn collapse_repeat_rounds(spec: &mut RunSpec) {
    for round_target in std::mem::take(&mut spec.targets) {
        let mut target: TargetSpec =
            Round::parse(spec.mode.as_ref(), &round_target.name).original_target(&round_target);
        match spec.targets.iter_mut().find(|existing| existing.name == target.name) {
            Some(existing) => {
                target.clusters.retain(|cluster| !existing.clusters.contains(cluster));
                existing.clusters.extend(target.clusters);
            }
            None => spec.targets.push(target),
        }
    }
}
