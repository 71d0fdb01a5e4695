//! Fetching a run's files from the program that serves the run.

use std::fs;
use std::io::{self, BufReader, Read};
use std::path::Path;

use multibeam_aggregator::render::{CATALOG, UNCHECKED_SKIPS};
use multibeam_files::{AtomicFile, read_at_most};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::SpecState;
use multibeam_model::run::RunSpec;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{Chunk, FetchRequest};
use multibeam_results::layout::{MATRIX_JUNIT, REQUIRED_TESTS, RUN_JSON, SPEC_JSON, TARGET_FILES};
use multibeam_results::run_json::{RunJson, RunJsonError};
use multibeam_results::triage::UncheckedSkips;
use multibeam_rt::endpoints::Endpoints;
use multibeam_state::{Activity, Owner, Phase};
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tonic::{Code, Status, Streaming};

use super::checksums::unseal;
use super::hidden_failures;
use super::summary::{compose, write};
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::WriteError;

/// The most bytes of a catalog. Aggregators store no larger one.
const MAX_CATALOG_BYTES: u64 = 256 << 20;

/// A file cannot be fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The aggregator refuses.
    #[error("cannot get {file}: {}", status.message())]
    Refused {
        /// The file.
        file: String,
        /// What the aggregator says.
        status: Box<Status>,
    },
    /// The file cannot be written.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The run's summary cannot be used.
    #[error("cannot read {RUN_JSON} (hint: {})", source.hint())]
    Summary {
        /// What is wrong with it.
        #[from]
        source: RunJsonError,
    },
    /// The run's specification was made by another version.
    #[error("cannot read {SPEC_JSON} (hint: is it from another version of multibeam?)")]
    Spec {
        /// What is wrong with it.
        #[from]
        source: serde_json::Error,
    },
}

/// For commands that only read: an unknown run, or a file in place of a directory, is wrong input.
impl From<FetchError> for Error {
    fn from(error: FetchError) -> Self {
        let kind = match &error {
            FetchError::Refused { status, .. } => ErrorKind::of_answer(status.code()),
            FetchError::Write(WriteError { source, .. }) => ErrorKind::of_directory(source),
            FetchError::Summary { .. } | FetchError::Spec { .. } => ErrorKind::Environment,
        };
        Self::from_source(kind, error)
    }
}

/// Fetches all files of a run into a directory, and gives its summary. A target that was never
/// discovered has none.
///
/// # Errors
/// When a file cannot be fetched or written. The other files are still fetched.
pub async fn fetch_all(
    results: &ResultsClient<Endpoints>,
    run: &str,
    directory: &Path,
) -> Result<RunJson, FetchError> {
    let (phase, owner) = (Phase::Active(Activity::Running), Owner::unlocked(directory));
    Ok(write_all(results, run, &phase, &owner).await?.whole)
}

/// The summary of a run.
pub(crate) struct Summaries {
    /// As the ledger has it.
    pub(crate) suite: RunJson,
    /// As in `run.json`.
    pub(crate) whole: RunJson,
}

/// Like [`fetch_all`], for a run in this phase, and a directory that other processes know.
pub(crate) async fn write_all(
    results: &ResultsClient<Endpoints>,
    run: &str,
    phase: &Phase,
    owner: &Owner,
) -> Result<Summaries, FetchError> {
    let (summary, directory) = (summary(results, run).await?, owner.path());
    unseal(owner, run).map_err(|source| WriteError { path: directory.to_owned(), source })?;
    let mut first_error = None;
    let mut keep = |result: Result<(), FetchError>| {
        if let Err(error) = result {
            first_error.get_or_insert(error);
        }
    };
    for (index, target) in (0u32..).zip(&summary.targets) {
        // The log comes last: when it is there, the other files are, too.
        for file in TARGET_FILES.into_iter().rev() {
            let path = directory.join(&target.dir).join(file);
            match fetch(results, run, Some(index), file, &path).await {
                Err(FetchError::Refused { status, .. }) if is_absent(&status) => {}
                // An aggregator of an earlier version does not know the file.
                Err(FetchError::Refused { status, .. })
                    if file == REQUIRED_TESTS && status.code() == Code::InvalidArgument => {}
                result => keep(result),
            }
        }
    }
    if summary.matrix_junit {
        keep(fetch(results, run, None, MATRIX_JUNIT, &directory.join(MATRIX_JUNIT)).await);
    }
    let added = hidden_failures::add_to_reports(&summary, directory);
    keep(added.map_err(|source| WriteError { path: directory.to_owned(), source }.into()));
    // Written last: when it is there, all other files are, too.
    let whole = compose(summary.clone(), phase, directory);
    keep(write(owner, &whole).map_err(FetchError::from));
    first_error.map_or(Ok(Summaries { suite: summary, whole }), Err)
}

/// The summary of a run.
///
/// # Errors
/// When it cannot be fetched or read.
pub async fn summary(results: &ResultsClient<Endpoints>, run: &str) -> Result<RunJson, FetchError> {
    Ok(RunJson::read(&read(results, run, RUN_JSON).await?)?)
}

/// A run as it was submitted.
pub(crate) async fn submitted(
    results: &ResultsClient<Endpoints>,
    run: &str,
) -> Result<RunSpec, FetchError> {
    Ok(serde_json::from_slice(&read(results, run, SPEC_JSON).await?)?)
}

/// Whether a target with several clusters has skipped specs.
pub(crate) fn has_offers(run: &RunJson) -> bool {
    let shared = run.targets.iter().filter(|target| target.clusters.len() > 1);
    shared
        .flat_map(|target| &target.specs)
        .any(|specs| specs.states.contains_key(&SpecState::Skipped))
}

/// The skips that a cluster could not be asked about. An aggregator of an earlier release offers no skips, and cannot
/// say that.
pub(crate) async fn unchecked_skips(
    results: &ResultsClient<Endpoints>,
    run: &RunJson,
) -> Result<Vec<UncheckedSkips>, Error> {
    if !has_offers(run) {
        return Ok(Vec::new());
    }
    match read(results, &run.run, UNCHECKED_SKIPS).await {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::InvalidArgument => {
            Ok(Vec::new())
        }
        json => serde_json::from_slice(&json?).or_fail(ErrorKind::Environment),
    }
}

/// The specs of a target; `None` if it has none, or the aggregator is of an earlier release.
pub(crate) async fn catalog(served: &Served, target: u32) -> Result<Option<Catalog>, Error> {
    let read = |json| Catalog::from_json(&read_at_most(json, MAX_CATALOG_BYTES).ok()??).ok();
    match parse(&served.results, &served.run, target, CATALOG, read).await {
        Err(FetchError::Refused { status, .. })
            if is_absent(&status) || status.code() == Code::InvalidArgument =>
        {
            Ok(None)
        }
        parsed => parsed.or_fail(ErrorKind::Environment),
    }
}

/// Lets `parse` read a file of a target while it arrives, so that it is never in memory as a whole.
///
/// # Errors
/// When it cannot be fetched.
pub async fn parse<T: Send + 'static>(
    results: &ResultsClient<Endpoints>,
    run: &str,
    target: u32,
    file: &str,
    parse: fn(BufReader<Arriving>) -> T,
) -> Result<T, FetchError> {
    let path = Path::new(file);
    let mut incoming = Incoming::open(results, run, Some(target), file, path).await?;
    let (sender, chunks) = mpsc::channel(2);
    let arriving = Arriving { chunks, rest: Chunk::default() };
    let parsed = tokio::task::spawn_blocking(move || parse(BufReader::new(arriving)));
    while let Some(chunk) = incoming.next.take() {
        // It stops reading at the first mistake.
        if sender.send(chunk).await.is_ok() {
            incoming.advance().await?;
        }
    }
    drop(sender);
    parsed.await.map_err(|error| unfetched(path, Status::internal(error.to_string())))
}

/// A file that is being received, for a thread that may block.
#[derive(Debug)]
pub struct Arriving {
    chunks: mpsc::Receiver<Chunk>,
    rest: Chunk,
}

impl Read for Arriving {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.rest.data.is_empty() {
            let Some(next) = self.chunks.blocking_recv() else { return Ok(0) };
            self.rest = next;
        }
        let length = out.len().min(self.rest.data.len());
        out[..length].copy_from_slice(&self.rest.data.split_to(length));
        Ok(length)
    }
}

pub(crate) async fn read(
    results: &ResultsClient<Endpoints>,
    run: &str,
    file: &str,
) -> Result<Vec<u8>, FetchError> {
    let mut bytes = Vec::new();
    Incoming::open(results, run, None, file, Path::new(file)).await?.copy(&mut bytes).await?;
    Ok(bytes)
}

fn is_absent(status: &Status) -> bool {
    matches!(status.code(), Code::NotFound | Code::FailedPrecondition)
}

async fn fetch(
    results: &ResultsClient<Endpoints>,
    run: &str,
    target: Option<u32>,
    file: &str,
    path: &Path,
) -> Result<(), FetchError> {
    // Ask first: no directory is made for a file that does not exist.
    let incoming = Incoming::open(results, run, target, file, path).await?;
    let failed = |source| WriteError { path: path.to_owned(), source };
    fs::create_dir_all(path.parent().unwrap_or(Path::new("."))).map_err(failed)?;
    // The next owner replaces what a killed one has left.
    let mut pending = AtomicFile::new(path, path.with_extension("part")).begin().map_err(failed)?;
    let out = tokio::fs::File::from_std(pending.file.try_clone().map_err(failed)?);
    let mut out = tokio::io::BufWriter::new(out);
    incoming.copy(&mut out).await?;
    out.flush().await.map_err(failed)?;
    Ok(pending.commit().map_err(failed)?)
}

/// A file that is being received.
struct Incoming<'a> {
    chunks: Streaming<Chunk>,
    next: Option<Chunk>,
    /// The file's name or destination, for errors.
    path: &'a Path,
}

// === impl Incoming ===

impl<'a> Incoming<'a> {
    /// Requests a file and waits for the first part.
    async fn open(
        results: &ResultsClient<Endpoints>,
        run: &str,
        target: Option<u32>,
        file: &str,
        path: &'a Path,
    ) -> Result<Self, FetchError> {
        let request = FetchRequest { run: run.to_owned(), target, file: file.to_owned() };
        let opened = async {
            let mut chunks = results.clone().fetch(request).await?.into_inner();
            Ok((chunks.message().await?, chunks))
        };
        let (next, chunks) = opened.await.map_err(|status| unfetched(path, status))?;
        Ok(Self { chunks, next, path })
    }

    async fn copy(mut self, out: &mut (impl AsyncWrite + Unpin)) -> Result<(), FetchError> {
        while let Some(chunk) = self.next.take() {
            let written = out.write_all(&chunk.data).await;
            let path = self.path;
            written.map_err(|source| WriteError { path: path.to_owned(), source })?;
            self.advance().await?;
        }
        Ok(())
    }

    async fn advance(&mut self) -> Result<(), FetchError> {
        self.next = self.chunks.message().await.map_err(|status| unfetched(self.path, status))?;
        Ok(())
    }
}

fn unfetched(path: &Path, status: Status) -> FetchError {
    FetchError::Refused { file: path.display().to_string(), status: Box::new(status) }
}
