//! Listing the runs of a results directory or of a coordinator service.

use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::aggregator::v1::{RunRow, RunState as StateCode, Verdict as VerdictCode};
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_reader::own::records_in;
use multibeam_results::layout::RunDirectory;
use multibeam_results::summary::{RunState, Summary};
use multibeam_rt::endpoints::Endpoints;
use serde::{Serialize, Serializer};

use super::summarize::of_directory;
use crate::services::connect;
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// A run in the list, as `--json` has it.
#[derive(Debug, Serialize)]
pub struct Row {
    /// The id of the run.
    pub run: String,
    /// The name of the run.
    pub name: String,
    /// `queued`, `running`, `cancelling`, `ended`, `left`, or `unknown`.
    pub state: &'static str,
    /// How the run ended.
    #[serde(serialize_with = "in_words")]
    pub verdict: Option<Verdict>,
    /// The run that it waits for.
    #[serde(rename = "waitsFor")]
    pub waits_for: Option<String>,
    /// The status of the run, if the list has it at hand.
    #[serde(skip)]
    pub status: Option<RunStatus>,
}

impl Row {
    /// Whether a program works on it, or will.
    pub fn is_under_way(&self) -> bool {
        !matches!(self.state, "ended" | "left" | "unknown")
    }
}

fn in_words<S: Serializer>(verdict: &Option<Verdict>, to: S) -> Result<S::Ok, S::Error> {
    verdict.map(|verdict| verdict.to_string()).serialize(to)
}

/// A run in the list.
#[doc(hidden)]
#[derive(Debug)]
pub struct Listed {
    /// Its summary. That of a run on services has only the state and the verdict.
    pub summary: Summary<'static>,
    /// The run that it waits for.
    pub waits_for: Option<String>,
}

impl From<Listed> for Row {
    fn from(Listed { summary, waits_for }: Listed) -> Self {
        let (state, verdict) = (summary.listed_state(), summary.verdict);
        let (run, name) = (summary.status.run.clone(), summary.status.name.clone());
        let has_ended = state == RunState::Ended.word() && !summary.targets.is_empty();
        let status = has_ended.then(|| summary.status.into_owned());
        Self { run, name, state, verdict, waits_for, status }
    }
}

/// All runs at a location, the oldest first.
///
/// # Errors
/// When the coordinator refuses.
pub async fn list(location: &Location, notices: &Notices) -> Result<Vec<Row>, Error> {
    Ok(summaries(location, notices).await?.into_iter().map(Row::from).collect())
}

/// All runs of a coordinator, the oldest first.
///
/// # Errors
/// When it refuses.
pub async fn list_served(channel: Endpoints) -> Result<Vec<Row>, Error> {
    Ok(served_summaries(channel).await?.into_iter().map(Row::from).collect())
}

/// Like [`list`].
///
/// # Errors
/// The same.
#[doc(hidden)]
pub async fn summaries(location: &Location, notices: &Notices) -> Result<Vec<Listed>, Error> {
    let Some(endpoint) = &location.endpoint else {
        return Ok(records_in(location.results()).iter().map(local).collect());
    };
    served_summaries(connect::coordinators(endpoint, &location.tls, notices).await?).await
}

/// Like [`list_served`].
///
/// # Errors
/// The same.
#[doc(hidden)]
pub async fn served_summaries(channel: Endpoints) -> Result<Vec<Listed>, Error> {
    let runs = CoordinatorClient::new(channel).list_runs(ListRunsRequest {}).await?;
    Ok(runs.into_inner().runs.into_iter().map(remote).collect())
}

fn remote(run: RunRow) -> Listed {
    let state = match run.state() {
        StateCode::Queued => RunState::Queued,
        StateCode::Running => RunState::Running,
        StateCode::Cancelling => RunState::Cancelling,
        StateCode::Ended => RunState::Ended,
        StateCode::Unspecified => RunState::Unknown,
    };
    let verdict = run.verdict.and_then(|verdict| {
        let code = VerdictCode::try_from(verdict).ok()?;
        Verdict::try_from(code).ok()
    });
    let status = RunStatus { run: run.run, name: run.name, verdict, ..RunStatus::default() };
    Listed { summary: Summary::without_results(state, status), waits_for: run.waits_for }
}

fn local(directory: &RunDirectory) -> Listed {
    Listed { summary: of_directory(directory), waits_for: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_without_a_summary_has_its_name() {
        let results = tempfile::tempdir().unwrap();
        let directory = RunDirectory::new(results.path(), "20260101-000000-aaaa");
        std::fs::create_dir_all(directory.ledger()).unwrap();
        std::fs::write(directory.title(), "nightly / cilium").unwrap();
        let row = Row::from(local(&directory));
        assert_eq!((row.name.as_str(), row.state, row.verdict), ("nightly / cilium", "left", None));
        // The file may be missing.
        std::fs::remove_file(directory.title()).unwrap();
        assert_eq!(Row::from(local(&directory)).name, "");
    }
}
