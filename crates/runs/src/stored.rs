//! Opens the ledger (the store of results) of a run whose process has exited, to generate result files from it.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use multibeam_aggregator::LedgerHandle;
use multibeam_aggregator::render::read_tested_clusters;
use multibeam_aggregator::services::results_server;
use multibeam_files::{WalkError, walk};
use multibeam_model::RunId;
use multibeam_model::record::RunRecord;
use multibeam_model::tested_clusters::TestedClusters;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_reader::checksums::{COMMAND_JOB_FILE, ERROR_MARKER_FILE};
use multibeam_reader::own::read_triage;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::memory;
use multibeam_rt::server::serve;
use multibeam_rt::tasks::TaskGroup;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::plugins::PLUGINS;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::WriteError;
use multibeam_support::notice::Notices;
use nix::unistd::{AccessFlags, access};
use tempfile::TempDir;
use tonic::service::Routes;

use crate::access::lock_run_for_reading;
use crate::checksums::{remove_regenerated_checksums, verify_plugin_checksums};
use crate::disk::DiskStallMonitor;
use crate::fetch::{FetchError, fetch_into_run_dir};
use crate::find::require_ledger;
use crate::grpc::roles;
use crate::run_json::compose_run_summary;
use crate::{fetch, triage};

/// How long [`OfflineLedger::open`] waits for another command.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// A run's ledger, opened from disk without a coordinator.
#[derive(Debug)]
pub struct OfflineLedger {
    tasks: TaskGroup,
    ledger: LedgerHandle,
    /// The run's record.
    pub record: Arc<RunRecord>,
    /// A client for the result files that are generated from the ledger.
    pub results: ResultsClient<Endpoints>,
    dir_lock: RunDirOwner,
    /// A temporary copy of the ledger, which is opened in place of the original if the original must not be modified.
    _copy: Option<TempDir>,
    _disk: DiskStallMonitor,
}

impl OfflineLedger {
    /// Opens the ledger of a run.
    ///
    /// # Errors
    /// When the ledger is in use, is damaged, or does not contain the run.
    pub async fn open(directory: &RunDirectory) -> Result<Self, Error> {
        let notices = Notices::default();
        let dir_lock =
            tokio::time::timeout(OPEN_TIMEOUT, lock_run_for_reading(directory, &notices)).await;
        let in_use =
            |_| Error::environment(format!("another command uses {}", directory.path().display()));
        Self::open_with_lock(&dir_lock.map_err(in_use)??, &notices).await
    }

    /// Like [`Self::open`], but waits for as long as another command uses the run.
    ///
    /// # Errors
    /// When the run is in progress, or the ledger is damaged or does not contain the run.
    pub async fn wait_and_open(directory: &RunDirectory, notices: &Notices) -> Result<Self, Error> {
        Self::open_with_lock(&lock_run_for_reading(directory, notices).await?, notices).await
    }

    /// Opens the ledger of a run whose directory the caller has already locked.
    ///
    /// # Errors
    /// When the ledger is damaged, or does not contain the run.
    pub async fn open_with_lock(dir_lock: &RunDirOwner, notices: &Notices) -> Result<Self, Error> {
        let directory = dir_lock.directory();
        require_ledger(directory)?;
        let path = directory.ledger();
        let disk = DiskStallMonitor::start(directory.path(), notices);
        // The storage engine writes even when only reading, so use a copy if the ledger must not be written.
        let copy = if dir_lock.has_lock() && is_writable(&path) {
            None
        } else {
            Some(copy_ledger(&path)?)
        };
        let ledger = disk.open_ledger(copy.as_ref().map_or(&*path, TempDir::path)).await?;
        let Some(record) = ledger.run_record(&RunId(directory.name())) else {
            close_ledger(ledger).await;
            let directory = directory.path().display();
            return Err(Error::input(format!(
                "the ledger in {directory} has no run with this name"
            ))
            .hint("do not rename a run's directory"));
        };
        let tasks = TaskGroup::new();
        let (connector, incoming) = memory::duplex();
        let routes = Routes::new(results_server(ledger.clone()));
        let drain = tasks.spawner().drain_signal();
        let server =
            serve(memory::server(), roles::aggregator(), routes, incoming, drain.requested());
        tasks.spawner().spawn("ledger", async move { drop(server.await) });
        let results = ResultsClient::new(connector.channel().into())
            .max_decoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES);
        Ok(Self {
            tasks,
            ledger,
            record,
            results,
            dir_lock: dir_lock.clone(),
            _copy: copy,
            _disk: disk,
        })
    }

    /// The summary of the run.
    ///
    /// # Errors
    /// When it cannot be generated.
    pub async fn summary(&self) -> Result<RunJson, FetchError> {
        let summary = fetch::fetch_summary(&self.results, &self.record.run.0).await?;
        Ok(compose_run_summary(summary, &self.dir_lock.phase(), self.dir_lock.path()))
    }

    /// The identities that the run's clusters have had.
    pub fn tested_clusters(&self) -> Result<TestedClusters, Error> {
        read_tested_clusters(&self.ledger, &self.record.run).or_fail(ErrorKind::Environment)
    }

    /// Writes all files of the run into a directory, and returns its summary.
    ///
    /// # Errors
    /// When a file cannot be generated or written.
    pub async fn write_to(&self, directory: &Path) -> Result<RunJson, FetchError> {
        self.write_result_files(&RunDirOwner::unlocked(directory)).await
    }

    /// Generates the result files in the run's own directory, or in that of a copy.
    pub async fn write_result_files(
        &self,
        destination: &RunDirOwner,
    ) -> Result<RunJson, FetchError> {
        if destination.path().canonicalize().ok() != self.dir_lock.path().canonicalize().ok() {
            copy_non_ledger_files(self.dir_lock.path(), &self.summary().await?, destination)
                .map_err(|source| WriteError { path: destination.path().to_owned(), source })?;
        }
        Ok(fetch_into_run_dir(
            &self.results,
            &self.record.run.0,
            &self.dir_lock.phase(),
            destination,
        )
        .await?
        .full)
    }

    /// Closes the ledger.
    pub async fn close(self) {
        let _ = self.tasks.shutdown(Duration::from_secs(5)).await;
        close_ledger(self.ledger).await;
    }
}

/// Copies a ledger into a private temporary directory.
fn copy_ledger(ledger: &Path) -> Result<TempDir, Error> {
    let copy = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir();
    copy.and_then(|copy| copy_tree(ledger, copy.path()).map(|()| copy)).map_err(|error| {
        let message = format!("cannot copy the read-only ledger {}", ledger.display());
        Error::environment(message)
            .caused_by(error)
            .hint("set TMPDIR to a directory with enough space")
    })
}

/// Whether this user can change a file or directory.
pub fn is_writable(path: &Path) -> bool {
    access(path, AccessFlags::W_OK).is_ok()
}

/// Copies the files that are not in the ledger: plugin results, the classification of failures, and the files that say
/// how the CI job ended.
fn copy_non_ledger_files(
    run_dir: &Path,
    summary: &RunJson,
    dir_lock: &RunDirOwner,
) -> io::Result<()> {
    let to = dir_lock.path();
    fs::create_dir_all(to)?;
    remove_regenerated_checksums(dir_lock, &summary.run)?;
    let triage = read_triage(run_dir).map_err(io::Error::other)?;
    triage::triage_file::write_triage(dir_lock, summary, triage).map_err(io::Error::other)?;
    // Verify the originals first, because the copies get new checksums.
    verify_plugin_checksums(run_dir).map_err(io::Error::other)?;
    // Without these files, `multibeam merge` would not know that the run's job has failed.
    for name in [COMMAND_JOB_FILE, ERROR_MARKER_FILE]
        .into_iter()
        .filter(|name| run_dir.join(name).is_file())
    {
        fs::copy(run_dir.join(name), to.join(name))?;
    }
    for target in
        fs::read_dir(run_dir)?.flatten().filter(|entry| entry.path().join(PLUGINS).is_dir())
    {
        let to = to.join(target.file_name()).join(PLUGINS);
        fs::create_dir_all(&to)?;
        copy_tree(&target.path().join(PLUGINS), &to)?;
    }
    Ok(())
}

/// Copies directories and regular files, without their modes.
fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    // Copy files before subdirectories. A ledger has a top-level file that records its last write, and keeps its data
    // in subdirectories. If the ledger is in use, this order ensures that the copied data includes that write.
    for entry in walk(from).sort_by_key(|entry| entry.file_type().is_dir()) {
        let entry = entry.map_err(WalkError::from)?;
        let kind = entry.file_type();
        let to = to.join(entry.relative_path());
        if kind.is_dir() {
            fs::create_dir_all(&to)?;
        } else if kind.is_file() {
            io::copy(&mut File::open(entry.path())?, &mut File::create(to)?)?;
        }
    }
    Ok(())
}

/// Closes the ledger. This must happen before the Tokio runtime shuts down, even after an error. Otherwise the ledger
/// panics.
async fn close_ledger(ledger: LedgerHandle) {
    if let Err(error) = ledger.shutdown().await {
        tracing::warn!(%error, "the ledger was not closed cleanly");
    }
}
