//! Lets a coordinator read each ended run once for all its users.
//!
//! The test history needs only the states and names of tests, which are a hundredth of a run's files. The active
//! coordinator reads each run as a user would, keeps the resulting columns in a temporary file, and serves them.
//! Nothing depends on that file: a user reads a run that it lacks from the ledger.

mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::BoxStream;
use multibeam_grid::Results;
use multibeam_grid::stored::ResultsCache;
use multibeam_model::{RunId, Timestamp};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::ListRunsRequest;
use multibeam_proto::grid::grid_client::GridClient;
use multibeam_proto::grid::grid_server::{Grid, GridServer};
use multibeam_proto::grid::{EndedRun, GetColumnsRequest, RunColumns};
use multibeam_reader::Run;
use multibeam_rt::packed::decompress_bounded;
use multibeam_run_format::RunJson;
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::private_temp_dir;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use tonic::{Code, Request, Response, Status};

use self::store::ColumnStore;
use super::cache::{self, CACHE_VERSION};
use super::remote::fetch_run_with_summary;
use crate::fetch::fetch_summary;
use crate::grpc::served::RunClient;

/// How often failed reads are repeated, and deleted runs are noticed.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);

/// A run with more failed specs is not prepared, because reading their output could take all of a coordinator's memory.
const MAX_FAILED_SPECS: usize = 1000;

/// The same limit for the specs in the suites of all targets, selected or not.
const MAX_LISTED_SPECS: u64 = 300_000;

/// After this many errors, a run is left to users.
const MAX_ATTEMPTS: u32 = 3;

/// For so long after the end of a run, a worker that was cut off may still deliver evidence.
const LATE_EVIDENCE_TIME: Duration = Duration::from_secs(300);

/// The size limit of one run's columns, before compression.
const MAX_COLUMNS_BYTES: usize = MAX_MESSAGE_BYTES / 2;

/// From this number of runs on, a user is told why reading them takes long.
const MANY_RUNS: usize = 10;

/// The columns that a coordinator has prepared. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct PreparedColumns(Arc<Mutex<ColumnStore>>);

impl PreparedColumns {
    /// The gRPC service, ready to be added to a server.
    pub fn server(&self) -> GridServer<Self> {
        GridServer::new(self.clone()).max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    /// Prepares all ended runs, and then each one that ends. Returns when the coordinator is no longer active.
    pub async fn keep_current(&self, client: &RunClient, mut ended_runs: Receiver<RunId>) {
        let mut error_counts = BTreeMap::new();
        loop {
            // `/ready` and the log already report an outage of the ledger.
            if let Err(error) = self.update(client, &ended_runs, &mut error_counts).await {
                tracing::debug!(%error, "cannot update the test history");
            }
            let next = tokio::time::timeout(REFRESH_INTERVAL, ended_runs.recv()).await;
            if next == Ok(Err(RecvError::Closed)) {
                return;
            }
        }
    }

    /// Forgets deleted runs, and prepares the missing ones, one at a time. `error_counts` says how often that has failed
    /// for each key.
    async fn update(
        &self,
        client: &RunClient,
        ended_runs: &Receiver<RunId>,
        error_counts: &mut BTreeMap<String, u32>,
    ) -> Result<(), Error> {
        let list = client.coordinator.clone().list_runs(ListRunsRequest {}).await?;
        let runs: Vec<EndedRun> = list.get_ref().runs.iter().filter_map(cache::ended_run).collect();
        let keys: BTreeSet<String> = runs.iter().map(cache::run_key).collect();
        error_counts.retain(|key, _| keys.contains(key));
        let known = self.with_store(move |store| Ok(store.retain(&keys))).await?;
        for ended in runs {
            let key = cache::run_key(&ended);
            let errors = error_counts.get(&key).copied().unwrap_or(0);
            if known.contains(&key) || errors == MAX_ATTEMPTS || ended_runs.is_closed() {
                continue;
            }
            let run = ended.run.clone();
            // In a task of its own, a panic over one run's files does not stop the coordinator.
            let mut task = JoinSet::new();
            task.spawn(self.clone().prepare(client.with_run(run.clone()), ended));
            let Some(joined) = task.join_next().await else { continue };
            if let Err(error) = joined.or_fail(ErrorKind::Environment).flatten() {
                error_counts.insert(key, errors + 1);
                if errors + 1 == MAX_ATTEMPTS {
                    tracing::warn!(run, %error, "cannot prepare a run for the test history");
                }
            }
        }
        Ok(())
    }

    async fn prepare(self, client: RunClient, ended: EndedRun) -> Result<(), Error> {
        let summary = fetch_summary(&client.results, &client.run).await?;
        if may_get_evidence(&summary, &ended, now()) {
            return Ok(());
        }
        let columns =
            if is_too_large(&summary) { None } else { read_columns(&client, &summary).await? };
        let key = cache::run_key(&ended);
        Ok(self.with_store(move |store| store.insert(key, columns.as_deref())).await?)
    }

    async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut ColumnStore) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Status> {
        let store = Arc::clone(&self.0);
        let work = move || work(&mut store.lock().unwrap_or_else(PoisonError::into_inner));
        let result = tokio::task::spawn_blocking(work).await.map_err(io::Error::other).flatten();
        result.map_err(|error| Status::internal(error.to_string()))
    }
}

#[tonic::async_trait]
impl Grid for PreparedColumns {
    type GetColumnsStream = BoxStream<'static, Result<RunColumns, Status>>;

    async fn get_columns(
        &self,
        request: Request<GetColumnsRequest>,
    ) -> Result<Response<Self::GetColumnsStream>, Status> {
        let GetColumnsRequest { cache_version, runs } = request.into_inner();
        if cache_version != CACHE_VERSION {
            let message = format!("the coordinator has version {}", env!("CARGO_PKG_VERSION"));
            return Err(Status::failed_precondition(message));
        }
        let prepared = self.clone();
        let columns = futures::stream::iter(runs).filter_map(move |ended| {
            let prepared = prepared.clone();
            let key = cache::run_key(&ended);
            async move {
                let cache = prepared.with_store(move |store| store.read(&key)).await.transpose()?;
                Some(cache.map(|cache| RunColumns { run: ended.run, cache: cache.into() }))
            }
        });
        Ok(Response::new(columns.boxed()))
    }
}

fn may_get_evidence(summary: &RunJson, ended: &EndedRun, now: Timestamp) -> bool {
    let mut sessions = summary.targets.iter().flat_map(|target| &target.sessions);
    let has_lost_worker = sessions.any(|session| session.lost == Some(true))
        || summary.targets.iter().any(|target| !target.lost_attempts.is_empty());
    let age = Duration::from_nanos(now.0.saturating_sub(ended.ended_ns).max(0).cast_unsigned());
    has_lost_worker && age < LATE_EVIDENCE_TIME
}

fn is_too_large(summary: &RunJson) -> bool {
    let failed: usize = summary.targets.iter().map(|target| target.failures.len()).sum();
    let specs = summary.targets.iter().filter_map(|target| target.specs.as_ref());
    let listed: u64 = specs.map(|specs| u64::from(specs.total)).sum();
    failed > MAX_FAILED_SPECS || listed > MAX_LISTED_SPECS
}

/// Reads a run, and returns its compressed columns. `None` if they are too large, or reading it gives warnings that
/// users should see.
async fn read_columns(client: &RunClient, summary: &RunJson) -> Result<Option<Vec<u8>>, Error> {
    let scratch = private_temp_dir(&std::env::temp_dir())?;
    let (run, problem) = fetch_run_with_summary(client, summary, scratch.path()).await?;
    if let Some(error) = problem {
        return Err(error);
    }
    let encoded = tokio::task::spawn_blocking(move || encode_columns(run)).await;
    encoded.map_err(io::Error::other).flatten().or_fail(ErrorKind::Environment)
}

fn encode_columns(run: Run) -> io::Result<Option<Vec<u8>>> {
    let mut cache = ResultsCache::default();
    let warnings = cache.results.add_run(run, "");
    let bytes = cache.write(CACHE_VERSION);
    if !warnings.is_empty() || bytes.len() > MAX_COLUMNS_BYTES {
        return Ok(None);
    }
    zstd::encode_all(&bytes[..], 0).map(Some)
}

/// The prepared columns that a user has received, still compressed, by the id of their run.
#[derive(Debug, Default)]
pub(super) struct FetchedColumns(BTreeMap<String, RunColumns>);

impl FetchedColumns {
    /// Fetches as many of these runs as the coordinator can give.
    pub(super) async fn fetch(client: &RunClient, runs: Vec<EndedRun>, notices: &Notices) -> Self {
        let mut fetched = Self::default();
        if runs.is_empty() {
            return fetched;
        }
        let is_slow_without = runs.len() >= MANY_RUNS;
        match fetched.receive(client, runs).await {
            Ok(()) => tracing::debug!(runs = fetched.0.len(), "got the prepared test history"),
            Err(status) if status.code() == Code::FailedPrecondition && is_slow_without => {
                notices.note(with_hint(
                    format!("all files of the runs are read, which is slow: {}", status.message()),
                    "use the same version",
                ));
            }
            Err(status) => tracing::debug!(%status, "cannot get the prepared test history"),
        }
        fetched
    }

    async fn receive(&mut self, client: &RunClient, runs: Vec<EndedRun>) -> Result<(), Status> {
        let mut grid =
            GridClient::new(client.endpoints.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let requested = runs.len();
        let request = GetColumnsRequest { cache_version: CACHE_VERSION.to_owned(), runs };
        let mut stream = grid.get_columns(request).await?.into_inner().take(requested);
        while let Some(columns) = stream.next().await.transpose()? {
            self.0.insert(columns.run.clone(), columns);
        }
        Ok(())
    }

    /// Takes the columns of a run. `None` if they are missing or damaged.
    pub(super) fn take(&mut self, run: &str) -> Option<Results> {
        let bytes = decompress_bounded(&self.0.remove(run)?.cache, MAX_COLUMNS_BYTES).ok()?;
        Some(ResultsCache::read(&bytes, CACHE_VERSION)?.results)
    }
}
