//! Lists the runs of a results directory or of a coordinator service.

use multibeam_model::outcome::Verdict;

use multibeam_proto::aggregator::v1::{RunRow, RunState as StateCode, Verdict as VerdictCode};
use multibeam_proto::cancelled_runs::CancelledRuns;
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_reader::own::all_run_directories;
use multibeam_rt::endpoints::Endpoints;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use crate::grpc::connect;
use crate::open::OpenedRun;

/// A run in the list.
#[derive(Debug)]
pub struct RunListEntry {
    /// The run's summary. For a run on a coordinator service, it has only the state and the verdict.
    pub summary: Summary<'static>,
    /// The run that this one is queued behind.
    pub queued_behind: Option<String>,
    /// Why the run cannot be opened. Its state is then unknown.
    pub error: Option<Error>,
}

/// A row of `multibeam runs --json`.
impl Serialize for RunListEntry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut row = serializer.serialize_map(None)?;
        row.serialize_entry("run", &self.summary.run)?;
        row.serialize_entry("name", &self.summary.name)?;
        row.serialize_entry("state", self.summary.state_for_runs_json())?;
        row.serialize_entry("verdict", &self.summary.verdict.map(|verdict| verdict.to_string()))?;
        row.serialize_entry("waitsFor", &self.queued_behind)?;
        row.end()
    }
}

/// All runs at a location, the oldest first.
///
/// # Errors
/// When the request to the coordinator fails.
pub async fn list_run_summaries(
    location: &Location,
    notices: &Notices,
) -> Result<Vec<RunListEntry>, Error> {
    let Some(endpoint) = &location.endpoint else {
        return Ok(all_run_directories(location.results_dir()).iter().map(local_entry).collect());
    };
    list_remote_run_summaries(connect::coordinators(endpoint, &location.tls, notices).await?).await
}

/// All runs of a coordinator, the oldest first.
///
/// # Errors
/// When the request to the coordinator fails.
pub async fn list_remote_run_summaries(channel: Endpoints) -> Result<Vec<RunListEntry>, Error> {
    let runs = CoordinatorClient::new(channel).list_runs(ListRunsRequest {}).await?;
    let cancelled = CancelledRuns::read(runs.metadata());
    let rows = runs.into_inner().runs.into_iter().enumerate();
    Ok(rows.map(|(row, run)| remote_entry(run, cancelled.contains(row))).collect())
}

fn remote_entry(run: RunRow, is_cancelled: bool) -> RunListEntry {
    let state = match run.state() {
        StateCode::Queued => RunState::Queued,
        StateCode::Running => RunState::Running,
        StateCode::Cancelling => RunState::Cancelling,
        StateCode::Ended if is_cancelled => RunState::Cancelled,
        StateCode::Ended => RunState::Ended,
        StateCode::Unspecified => RunState::Unknown,
    };
    let verdict = run.verdict.and_then(|verdict| {
        let code = VerdictCode::try_from(verdict).ok()?;
        Verdict::try_from(code).ok()
    });
    let summary = Summary {
        run: run.run,
        name: run.name,
        state,
        verdict: if state.is_under_way() { None } else { verdict },
        have_tests_ended: verdict.is_some(),
        ..Summary::default()
    };
    RunListEntry { summary, queued_behind: run.waits_for, error: None }
}

fn local_entry(directory: &RunDirectory) -> RunListEntry {
    let (summary, error) = match OpenedRun::in_directory(directory) {
        Ok(opened) => (opened.summary, None),
        Err(error) => (Summary { run: directory.name(), ..Summary::default() }, Some(error)),
    };
    RunListEntry { summary, queued_behind: None, error }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_without_a_summary_has_its_name() {
        let results = tempfile::tempdir().unwrap();
        let directory = RunDirectory::new(results.path(), "20260101-000000-aaaa");
        std::fs::create_dir_all(directory.ledger()).unwrap();
        std::fs::write(directory.name_file_path(), "nightly / cilium").unwrap();
        let row = serde_json::json!({"run": "20260101-000000-aaaa", "name": "nightly / cilium", "state": "left", "verdict": null, "waitsFor": null});
        assert_eq!(serde_json::json!(local_entry(&directory)), row);
        // The file may be missing.
        std::fs::remove_file(directory.name_file_path()).unwrap();
        assert_eq!(local_entry(&directory).summary.name, "");
    }
}
