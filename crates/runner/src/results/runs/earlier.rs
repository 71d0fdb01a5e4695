//! Reads earlier results, so that specs of them can run again. The rounds of a target all get its name.

use std::path::Path;

use multibeam_ginkgo::argv::quote_meta;
use multibeam_model::compat::Round;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_reader::own::{self, is_foreign};
use multibeam_reader::{Run, RunResults, plugins};
use multibeam_results::RunJson;
use multibeam_results::layout::REPORT;
use multibeam_rt::endpoints::Endpoints;

use super::access::{RunAccess, still_starting};
use super::conclusion::written;
use super::fetch;
use super::read::read;
use super::stored::Stored;
use crate::services::secrets::decrypted;
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// The ledger of a run, wherever it is.
struct Ledger {
    results: ResultsClient<Endpoints>,
    run: String,
    /// Has to be closed.
    stored: Option<Stored>,
}

impl Ledger {
    async fn open(location: &Location, run: &str, notices: &Notices) -> Result<Self, Error> {
        let directory = match RunAccess::find(location, Some(run), notices).await? {
            RunAccess::Service(served) | RunAccess::Running(_, served) => {
                return Ok(Self { results: served.results, run: served.run, stored: None });
            }
            RunAccess::Starting(directory) => return Err(still_starting(&directory)),
            RunAccess::Finishing(directory, step) => {
                notices.info(format_args!("waiting for run {}, which is {step}", directory.name()));
                written(&directory).await;
                directory
            }
            RunAccess::Idle(directory) => directory,
        };
        let stored = Stored::wait_and_open(&directory, notices).await?;
        Ok(Self { results: stored.results.clone(), run: directory.name(), stored: Some(stored) })
    }

    async fn submitted(&self) -> Result<(RunSpec, RunJson), Error> {
        let spec = decrypted(&fetch::submitted(&self.results, &self.run).await?)?;
        Ok((spec, fetch::summary(&self.results, &self.run).await?))
    }

    async fn tests(&self, summary: RunJson, directory: &Path) -> Result<Run, Error> {
        let summary = summary.stopped();
        let mut all = Vec::new();
        for (index, target) in (0..).zip(&summary.targets) {
            let mut tests = plugins::of_target(&summary, &directory.join(&target.dir))?.0;
            if target.suite.is_some() {
                let parse = |report| own::tests(report, Path::new(REPORT));
                tests.extend(fetch::parse(&self.results, &self.run, index, REPORT, parse).await??);
            }
            all.push(Ok(tests));
        }
        Ok(without_rounds(own::run(&summary, all), &summary))
    }

    async fn close(self) {
        if let Some(stored) = self.stored {
            stored.close().await;
        }
    }
}

/// A run as it was submitted, with its secrets, and its summary.
pub(crate) async fn submitted(
    location: &Location,
    run: &str,
    notices: &Notices,
) -> Result<(RunSpec, RunJson), Error> {
    let ledger = Ledger::open(location, run, notices).await?;
    let submitted = ledger.submitted().await;
    ledger.close().await;
    submitted
}

/// The settings and the tests of a run.
pub(crate) async fn from_ledger(
    location: &Location,
    run: &str,
    notices: &Notices,
) -> Result<(RunSpec, Run), Error> {
    let ledger = Ledger::open(location, run, notices).await?;
    let read = async {
        let (mut spec, summary) = ledger.submitted().await?;
        join_rounds(&mut spec);
        Ok((spec, ledger.tests(summary, &location.results().join(&ledger.run)).await?))
    };
    let read = read.await;
    ledger.close().await;
    read
}

/// The tests in any results. Those of another tool get the name of their file as their id.
pub(crate) fn from_files(location: &Location, name: &str, notices: &Notices) -> Result<Run, Error> {
    let path = Path::new(name);
    if !is_foreign(location.results(), path) {
        let found = RunResults::open(location.results(), Some(name))?;
        return Ok(without_rounds(found.read().whole()?, &found.summary));
    }
    let mut run = read(location.results(), Some(name), notices)?;
    run.id = path.file_name().map_or(run.id, |file| file.to_string_lossy().into_owned());
    Ok(run)
}

/// A focus for one spec of a suite whose description is not known.
pub(crate) fn focus(spec: &str) -> String {
    format!("{}$", quote_meta(spec))
}

fn without_rounds(mut run: Run, summary: &RunJson) -> Run {
    for (target, stored) in run.targets.iter_mut().zip(&summary.targets) {
        summary.round(stored).target.clone_into(&mut target.name);
    }
    run
}

/// Turns the rounds of a repeated run into the user's targets again.
pub(crate) fn join_rounds(spec: &mut RunSpec) {
    for stored in std::mem::take(&mut spec.targets) {
        let mut target: TargetSpec = Round::read(spec.mode.as_ref(), &stored.name).restore(&stored);
        match spec.targets.iter_mut().find(|first| first.name == target.name) {
            Some(first) => {
                target.clusters.retain(|cluster| !first.clusters.contains(cluster));
                first.clusters.extend(target.clusters);
            }
            None => spec.targets.push(target),
        }
    }
}
