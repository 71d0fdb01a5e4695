//! Opens the ledger (the store of results) of a run whose process has exited, to generate result files from it.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use multibeam_aggregator::Handle;
use multibeam_aggregator::services::results_server;
use multibeam_model::RunId;
use multibeam_model::record::RunRecord;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_reader::checksums::{COMMAND_JOB_FILE, ERROR_MARKER_FILE};
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_results::plugins::PLUGINS;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::memory;
use multibeam_rt::tasks::TaskGroup;
use multibeam_state::Owner;
use nix::unistd::{AccessFlags, access};
use tempfile::TempDir;

use super::access::claim_for_reading;
use super::checksums::{remove_regenerated_checksums, verify_plugin_checksums};
use super::fetch::{self, FetchError, fetch_into_run_dir};
use super::find::require_ledger;
use super::summary::compose_run_summary;
use crate::addons::triage;
pub use crate::compat::runs_stored_names::*;
use crate::services::disk::DiskWatch;
use crate::services::roles;
use crate::support::error::Error;
use crate::support::files::WriteError;
use crate::support::notice::Notices;

/// How long [`OfflineLedger::open`] waits for another command.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// A run's ledger, opened from disk without a coordinator.
#[derive(Debug)]
pub struct OfflineLedger {
    tasks: TaskGroup,
    ledger: Handle,
    /// The run's record.
    pub record: Arc<RunRecord>,
    /// A client for the result files that are generated from the ledger.
    pub results: ResultsClient<Endpoints>,
    owner: Owner,
    /// The temporary copy that was opened instead, if the ledger itself must not be written.
    _copy: Option<TempDir>,
    _disk: DiskWatch,
}

impl OfflineLedger {
    /// Opens the ledger of a run.
    ///
    /// # Errors
    /// When it is in use, damaged, or lacks the run.
    pub async fn open(directory: &RunDirectory) -> Result<Self, Error> {
        let notices = Notices::default();
        let owner =
            tokio::time::timeout(OPEN_TIMEOUT, claim_for_reading(directory, &notices)).await;
        let in_use =
            |_| Error::environment(format!("another command uses {}", directory.path().display()));
        Self::open_with_owner(&owner.map_err(in_use)??, &notices).await
    }

    /// Like [`Self::open`], but waits for as long as another command uses the run.
    ///
    /// # Errors
    /// When the run is in progress, or its ledger is damaged or lacks it.
    #[doc(hidden)]
    pub async fn wait_and_open(directory: &RunDirectory, notices: &Notices) -> Result<Self, Error> {
        Self::open_with_owner(&claim_for_reading(directory, notices).await?, notices).await
    }

    /// Opens the ledger of a run that the caller owns.
    ///
    /// # Errors
    /// When it is damaged, or lacks the run.
    #[doc(hidden)]
    pub async fn open_with_owner(owner: &Owner, notices: &Notices) -> Result<Self, Error> {
        let directory = owner.directory();
        require_ledger(directory)?;
        let (path, disk) = (directory.ledger(), DiskWatch::start(directory.path(), notices));
        // The storage engine writes even when only reading, so use a copy if the ledger must not be written.
        let copy =
            (!owner.has_lock() || !is_writable(&path)).then(|| copy_ledger(&path)).transpose()?;
        let ledger = disk.open_ledger(copy.as_ref().map_or(&*path, TempDir::path)).await?;
        let Some(record) = ledger.record(&RunId(directory.name())) else {
            close_ledger(ledger).await;
            let directory = directory.path().display();
            return Err(Error::input(format!(
                "the ledger in {directory} has no run with this name"
            ))
            .hint("do not rename a run's directory"));
        };
        let tasks = TaskGroup::new();
        let (connector, incoming) = memory::duplex();
        let router =
            memory::server().layer(roles::aggregator()).add_service(results_server(ledger.clone()));
        let drain = tasks.spawner().drain();
        tasks.spawner().spawn("ledger", async move {
            let _ = router.serve_with_incoming_shutdown(incoming, drain.requested()).await;
        });
        let results = ResultsClient::new(connector.channel().into())
            .max_decoding_message_size(multibeam_proto::MAX_MESSAGE_BYTES);
        Ok(Self { tasks, ledger, record, results, owner: owner.clone(), _copy: copy, _disk: disk })
    }

    /// The summary of the run.
    ///
    /// # Errors
    /// When it cannot be generated.
    pub async fn summary(&self) -> Result<RunJson, FetchError> {
        let summary = fetch::fetch_summary(&self.results, &self.record.run.0).await?;
        Ok(compose_run_summary(summary, &self.owner.phase(), self.owner.path()))
    }

    /// Writes all files of the run into a directory, and returns its summary.
    ///
    /// # Errors
    /// When a file cannot be generated or written.
    pub async fn write_to(&self, directory: &Path) -> Result<RunJson, FetchError> {
        self.write(&Owner::unlocked(directory)).await
    }

    pub(crate) async fn write(&self, destination: &Owner) -> Result<RunJson, FetchError> {
        if destination.path().canonicalize().ok() != self.owner.path().canonicalize().ok() {
            copy_non_ledger_files(self.owner.path(), &self.summary().await?, destination)
                .map_err(|source| WriteError { path: destination.path().to_owned(), source })?;
        }
        Ok(fetch_into_run_dir(&self.results, &self.record.run.0, &self.owner.phase(), destination)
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
fn copy_non_ledger_files(run_dir: &Path, summary: &RunJson, owner: &Owner) -> io::Result<()> {
    let to = owner.path();
    fs::create_dir_all(to)?;
    remove_regenerated_checksums(owner, &summary.run)?;
    let copy_result = match triage::stored::read_triage(run_dir) {
        Ok(original) => triage::stored::write_triage(owner, summary, original),
        // The reports can still be generated, but the job must not count as passed.
        Err(_) => triage::stored::reset_triage(owner, true),
    };
    copy_result.map_err(io::Error::other)?;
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
    let mut entries = fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
    // Copy files before directories: the data of a ledger in use must be copied after the file that records its last
    // write.
    entries.sort_by_key(|entry| entry.path().is_dir());
    for entry in entries {
        let (kind, to) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            fs::create_dir_all(&to)?;
            copy_tree(&entry.path(), &to)?;
        } else if kind.is_file() {
            io::copy(&mut File::open(entry.path())?, &mut File::create(to)?)?;
        }
    }
    Ok(())
}

/// Closes the ledger. This must happen before the Tokio runtime shuts down, even after an error. Otherwise the ledger
/// panics.
async fn close_ledger(ledger: Handle) {
    if let Err(error) = ledger.shutdown().await {
        tracing::warn!(%error, "the ledger was not closed cleanly");
    }
}
