//! Fetches a run's result files over gRPC from the aggregator, the service that generates them from the ledger (the
//! run's database).

use std::fs;
use std::io::{self, BufReader, Read};
use std::path::Path;

use futures::future::join_all;
use multibeam_aggregator::render::{CATALOG_FILE_NAME, UNCHECKED_SKIPS_FILE_NAME};
use multibeam_files::{AtomicFile, read_at_most};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::SpecState;
use multibeam_model::run::RunSpec;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{Chunk, FetchRequest};
use multibeam_reader::ReadError;
use multibeam_reader::own::TargetReport;
use multibeam_rt::endpoints::Endpoints;
use multibeam_run_dir::{Activity, Phase, RunDirOwner};
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::REPORT_JSON;
use multibeam_run_format::layout::{E2E_LOG, MATRIX_JUNIT, RUN_JSON, SPEC_JSON, TARGET_FILES};
use multibeam_run_format::run_json::{RunJson, RunJsonError};
use multibeam_run_format::triage::UncheckedSkips;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::WriteError;
use multibeam_text::Hinted;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tonic::{Code, Status};

use crate::checksums::remove_regenerated_checksums;
use crate::download::Download;
use crate::grpc::served::RunClient;
use crate::masked_failures;
use crate::run_json::{compose_run_summary, write_run_json};

/// The size limit of a catalog, a suite's spec list. Aggregators enforce the same limit.
const MAX_CATALOG_BYTES: u64 = 256 << 20;

/// A file cannot be fetched.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum FetchError {
    /// The request to the aggregator failed.
    #[message("cannot get {file}: {}", status.message())]
    Refused {
        /// The file.
        file: String,
        /// The aggregator's error.
        status: Box<Status>,
    },
    /// The file cannot be written.
    #[error(transparent)]
    #[message("{_0}")]
    Write(#[from] WriteError),
    /// The run's summary cannot be used.
    #[message("cannot read {RUN_JSON}")]
    #[hint("{}", source.hint())]
    Summary {
        /// The parse error.
        #[from]
        source: RunJsonError,
    },
    /// The run's specification was written by another version.
    #[message("cannot read {SPEC_JSON}")]
    #[hint("is it from another version of multibeam?")]
    Spec {
        /// The parse error.
        #[from]
        source: serde_json::Error,
    },
}

/// Classifies the error. An unknown run, or a destination that is a file instead of a directory, counts as a mistake in
/// the user's input.
impl From<FetchError> for Error {
    fn from(error: FetchError) -> Self {
        let kind = match &error {
            FetchError::Refused { status, .. } => ErrorKind::from_grpc_code(status.code()),
            FetchError::Write(WriteError { source, .. }) => {
                ErrorKind::from_create_dir_error(source)
            }
            FetchError::Summary { .. } | FetchError::Spec { .. } => ErrorKind::Environment,
        };
        Self::from_hinted(kind, error)
    }
}

/// Fetches all files of a run into a directory, and returns its summary. A target whose specs were never listed has no
/// files.
///
/// # Errors
/// When a file cannot be fetched or written. The other files are still fetched.
pub async fn fetch_all_result_files(
    results: &ResultsClient<Endpoints>,
    run: &str,
    directory: &Path,
) -> Result<RunJson, FetchError> {
    let phase = Phase::Active(Activity::Running);
    let owner = RunDirOwner::unlocked(directory);
    Ok(fetch_into_run_dir(results, run, &phase, &owner).await?.full)
}

/// The summary of a run, before and after local information such as plugin results is added.
pub struct RunSummaries {
    /// The ledger's summary, which covers only the suite.
    pub suite_only: RunJson,
    /// The full summary, as in `run.json`.
    pub full: RunJson,
}

/// Like [`fetch_all_result_files`], but writes into the run directory that `dir_lock` holds. `phase` is the run's
/// current phase, which the summary in `run.json` reflects.
pub async fn fetch_into_run_dir(
    results: &ResultsClient<Endpoints>,
    run: &str,
    phase: &Phase,
    dir_lock: &RunDirOwner,
) -> Result<RunSummaries, FetchError> {
    let summary = fetch_summary(results, run).await?;
    let directory = dir_lock.path();
    remove_regenerated_checksums(dir_lock, run)
        .map_err(|source| WriteError { path: directory.to_owned(), source })?;
    let mut first_error = None;
    let mut record_error = |result: Result<(), FetchError>| {
        if let Err(error) = result {
            first_error.get_or_insert(error);
        }
    };
    // The log is fetched last, so its presence means that the target's files are complete.
    let others: Vec<_> = TARGET_FILES.into_iter().rev().filter(|file| *file != E2E_LOG).collect();
    for (index, target) in summary.targets.iter().enumerate() {
        let directory = directory.join(&target.dir);
        record_error(fetch_target_files(results, run, index, &others, &directory).await);
        record_error(fetch_target_files(results, run, index, &[E2E_LOG], &directory).await);
    }
    if summary.matrix_junit {
        record_error(
            fetch_to_path(results, run, None, MATRIX_JUNIT, &directory.join(MATRIX_JUNIT)).await,
        );
    }
    let add_result = masked_failures::add_to_reports(&summary, directory);
    record_error(
        add_result.map_err(|source| WriteError { path: directory.to_owned(), source }.into()),
    );
    // `run.json` is written last, so its presence means that the run's files are complete.
    let full = compose_run_summary(summary.clone(), phase, directory);
    record_error(write_run_json(dir_lock, &full).map_err(FetchError::from));
    first_error.map_or(Ok(RunSummaries { suite_only: summary, full }), Err)
}

/// Fetches those of a target's `files` that it has, side by side, into `directory`.
///
/// # Errors
/// When a file cannot be fetched or written. The other files are still fetched.
pub(crate) async fn fetch_target_files(
    results: &ResultsClient<Endpoints>,
    run: &str,
    target: usize,
    files: &[&'static str],
    directory: &Path,
) -> Result<(), FetchError> {
    let fetch = |file| async move {
        match fetch_to_path(results, run, Some(target as u32), file, &directory.join(file)).await {
            Err(FetchError::Refused { status, .. }) if is_absent(&status) => Ok(()),
            result => result,
        }
    };
    let fetches: Vec<_> = files.iter().copied().map(fetch).collect();
    join_all(fetches).await.into_iter().collect()
}

/// The summary of a run.
///
/// # Errors
/// When it cannot be fetched or read.
pub async fn fetch_summary(
    results: &ResultsClient<Endpoints>,
    run: &str,
) -> Result<RunJson, FetchError> {
    Ok(RunJson::read(&fetch_result_file_bytes(results, run, RUN_JSON).await?)?)
}

/// Fetches a run's specification as it was submitted.
pub async fn submitted_spec(
    results: &ResultsClient<Endpoints>,
    run: &str,
) -> Result<RunSpec, FetchError> {
    Ok(serde_json::from_slice(&fetch_result_file_bytes(results, run, SPEC_JSON).await?)?)
}

/// Whether a target with several clusters has skipped specs.
pub fn has_multi_cluster_skips(run: &RunJson) -> bool {
    let multi_cluster = run.targets.iter().filter(|target| target.clusters.len() > 1);
    multi_cluster
        .flat_map(|target| &target.specs)
        .any(|specs| specs.states.contains_key(&SpecState::Skipped))
}

/// Fetches the specs that skipped themselves on one cluster and could not be tried on another cluster of their target.
/// Empty if the aggregator is too old to track them.
pub async fn fetch_unchecked_skips(
    results: &ResultsClient<Endpoints>,
    run: &RunJson,
) -> Result<Vec<UncheckedSkips>, Error> {
    if !has_multi_cluster_skips(run) {
        return Ok(Vec::new());
    }
    match fetch_result_file_bytes(results, &run.run, UNCHECKED_SKIPS_FILE_NAME).await {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::InvalidArgument => {
            Ok(Vec::new())
        }
        json => serde_json::from_slice(&json?).or_fail(ErrorKind::Environment),
    }
}

/// Fetches a target's spec catalog; `None` if it has none, or the aggregator is too old to serve it.
pub(crate) async fn fetch_catalog(
    client: &RunClient,
    target: u32,
) -> Result<Option<Catalog>, Error> {
    let read = |json| Catalog::from_json(&read_at_most(json, MAX_CATALOG_BYTES).ok()??).ok();
    match parse_target_file(&client.results, &client.run, target, CATALOG_FILE_NAME, read).await {
        Err(FetchError::Refused { status, .. })
            if is_absent(&status) || status.code() == Code::InvalidArgument =>
        {
            Ok(None)
        }
        parsed => parsed.or_fail(ErrorKind::Environment),
    }
}

/// Streams a target's file into `parse`, so that the whole file is never in memory.
///
/// # Errors
/// When it cannot be fetched.
pub(crate) async fn parse_target_file<T: Send + 'static>(
    results: &ResultsClient<Endpoints>,
    run: &str,
    target: u32,
    file: &str,
    parse: impl FnOnce(BufReader<DownloadReader>) -> T + Send + 'static,
) -> Result<T, FetchError> {
    let path = Path::new(file);
    let mut download = FileDownload::open(results, run, Some(target), file, path).await?;
    let (sender, chunks) = mpsc::channel(2);
    let reader = DownloadReader { chunks, unread: Chunk::default() };
    let parsed = tokio::task::spawn_blocking(move || parse(BufReader::new(reader)));
    while let Some(chunk) = download.next_chunk.take() {
        // The send fails if the parser has stopped at an error.
        if sender.send(chunk).await.is_ok() {
            download.advance().await?;
        }
    }
    drop(sender);
    parsed.await.map_err(|error| fetch_error(path, Status::internal(error.to_string())))
}

/// A blocking reader for a file that is being downloaded.
#[derive(Debug)]
pub(crate) struct DownloadReader {
    chunks: mpsc::Receiver<Chunk>,
    unread: Chunk,
}

impl Read for DownloadReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.unread.data.is_empty() {
            let Some(next) = self.chunks.blocking_recv() else { return Ok(0) };
            self.unread = next;
        }
        let length = out.len().min(self.unread.data.len());
        out[..length].copy_from_slice(&self.unread.data.split_to(length));
        Ok(length)
    }
}

pub(crate) async fn fetch_result_file_bytes(
    results: &ResultsClient<Endpoints>,
    run: &str,
    file: &str,
) -> Result<Vec<u8>, FetchError> {
    let mut bytes = Vec::new();
    FileDownload::open(results, run, None, file, Path::new(file)).await?.copy(&mut bytes).await?;
    Ok(bytes)
}

fn is_absent(status: &Status) -> bool {
    matches!(status.code(), Code::NotFound | Code::FailedPrecondition)
}

async fn fetch_to_path(
    results: &ResultsClient<Endpoints>,
    run: &str,
    target: Option<u32>,
    file: &str,
    path: &Path,
) -> Result<(), FetchError> {
    // Request the file first, so that no directory is created for a missing file.
    let download = FileDownload::open(results, run, target, file, path).await?;
    let to_error = |source| WriteError { path: path.to_owned(), source };
    fs::create_dir_all(path.parent().unwrap_or(Path::new("."))).map_err(to_error)?;
    // The temporary name is fixed, so that the next writer replaces a partial file left by a killed one.
    let mut pending =
        AtomicFile::new(path, path.with_extension("part")).begin().map_err(to_error)?;
    let out = tokio::fs::File::from_std(pending.file.try_clone().map_err(to_error)?);
    let mut out = tokio::io::BufWriter::new(out);
    download.copy(&mut out).await?;
    out.flush().await.map_err(to_error)?;
    Ok(pending.commit().map_err(to_error)?)
}

/// A file that is being received.
struct FileDownload<'a> {
    chunks: Download<Chunk>,
    next_chunk: Option<Chunk>,
    /// The file's name or destination, for errors.
    path: &'a Path,
}

impl<'a> FileDownload<'a> {
    /// Requests a file and waits for its first chunk.
    async fn open(
        results: &ResultsClient<Endpoints>,
        run: &str,
        target: Option<u32>,
        file: &str,
        path: &'a Path,
    ) -> Result<Self, FetchError> {
        let request = FetchRequest { run: run.to_owned(), target, file: file.to_owned() };
        let mut chunks = Download::of_file(results, request);
        let next = chunks.message().await.map_err(|status| fetch_error(path, status))?;
        Ok(Self { chunks, next_chunk: next, path })
    }

    async fn copy(mut self, out: &mut (impl AsyncWrite + Unpin)) -> Result<(), FetchError> {
        while let Some(chunk) = self.next_chunk.take() {
            let write_result = out.write_all(&chunk.data).await;
            let path = self.path;
            write_result.map_err(|source| WriteError { path: path.to_owned(), source })?;
            self.advance().await?;
        }
        Ok(())
    }

    async fn advance(&mut self) -> Result<(), FetchError> {
        self.next_chunk =
            self.chunks.message().await.map_err(|status| fetch_error(self.path, status))?;
        Ok(())
    }
}

fn fetch_error(path: &Path, status: Status) -> FetchError {
    FetchError::Refused { file: path.display().to_string(), status: Box::new(status) }
}

/// Reads the reports of a run's targets from its ledger. Those that are not `wanted` are empty.
pub(crate) async fn fetch_reports(
    results: &ResultsClient<Endpoints>,
    summary: &RunJson,
    wanted: impl Fn(&TargetJson) -> bool,
) -> Result<Vec<Result<TargetReport, ReadError>>, FetchError> {
    let mut reports = Vec::new();
    for (index, target) in (0..).zip(summary.targets.clone()) {
        reports.push(if wanted(&target) {
            parse_target_file(results, &summary.run, index, REPORT_JSON, move |report| {
                TargetReport::read(report, &target)
            })
            .await?
        } else {
            Ok(TargetReport::default())
        });
    }
    Ok(reports)
}
