//! Listing the runs of a results directory or of a coordinator service.

use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::aggregator::v1::{RunRow, RunState, Verdict as VerdictCode};
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_reader::own::{Absence, absence, expected, records_in};
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;
use multibeam_rt::endpoints::Endpoints;
use multibeam_state::{Phase, observe};
use serde::{Serialize, Serializer};

use super::find::summary;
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

/// All runs at a location, the oldest first.
///
/// # Errors
/// When the coordinator refuses.
pub async fn list(location: &Location, notices: &Notices) -> Result<Vec<Row>, Error> {
    let Some(endpoint) = &location.endpoint else {
        return Ok(records_in(location.results()).iter().map(here).collect());
    };
    list_served(connect::coordinators(endpoint, &location.tls, notices).await?).await
}

/// All runs of a coordinator, the oldest first.
///
/// # Errors
/// When it refuses.
pub async fn list_served(channel: Endpoints) -> Result<Vec<Row>, Error> {
    let runs = CoordinatorClient::new(channel).list_runs(ListRunsRequest {}).await?;
    Ok(runs.into_inner().runs.into_iter().map(there).collect())
}

fn there(run: RunRow) -> Row {
    let state = match run.state() {
        RunState::Queued => "queued",
        RunState::Running => "running",
        RunState::Cancelling => "cancelling",
        RunState::Ended => "ended",
        RunState::Unspecified => "unknown",
    };
    let verdict = run.verdict.and_then(|verdict| {
        let code = VerdictCode::try_from(verdict).ok()?;
        Verdict::try_from(code).ok()
    });
    Row { run: run.run, name: run.name, state, verdict, waits_for: run.waits_for, status: None }
}

fn here(directory: &RunDirectory) -> Row {
    let absence = absence(directory);
    let recorded = absence.as_ref().and_then(|why| {
        Some(expected(directory.path()).ok()??.summary(directory.name(), &format!("it {why}")))
    });
    let summary = recorded.or_else(|| summary(directory));
    let state = match observe(directory) {
        _ if absence == Some(Absence::Unknown) => "unknown",
        _ if absence.is_some() => "ended",
        Phase::Active(_) => "running",
        Phase::Prepared | Phase::Died(_) | Phase::Stopped => "left",
        Phase::Cancelled { .. } | Phase::Ended => "ended",
    };
    Row {
        run: directory.name(),
        name: summary.as_ref().map_or_else(|| title(directory), |run| run.name.clone()),
        state,
        status: summary.as_ref().filter(|_| state == "ended").map(status_of),
        verdict: summary
            .and_then(|summary| summary.verdict)
            .filter(|_| matches!(state, "ended" | "left")),
        waits_for: None,
    }
}

/// The name of a run that has no summary yet; empty when it was not saved.
fn title(directory: &RunDirectory) -> String {
    std::fs::read_to_string(directory.title()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_without_a_summary_has_its_name() {
        let results = tempfile::tempdir().unwrap();
        let directory = RunDirectory::new(results.path(), "20260101-000000-aaaa");
        std::fs::create_dir_all(directory.hidden()).unwrap();
        std::fs::write(directory.title(), "nightly / cilium").unwrap();
        let row = here(&directory);
        assert_eq!((row.name.as_str(), row.state, row.verdict), ("nightly / cilium", "left", None));
        // The file may be missing.
        std::fs::remove_file(directory.title()).unwrap();
        assert_eq!(here(&directory).name, "");
    }
}
