//! Opens the ledger (the store of results) of a run whose program is gone, to make result files from it.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use multibeam_aggregator::services::results_server;
use multibeam_aggregator::{Aggregator, Handle, Store};
use multibeam_model::RunId;
use multibeam_model::record::RunRecord;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_reader::checksums::{COMMAND, ERROR_MARK};
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_results::plugins::PLUGINS;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::memory;
use multibeam_rt::tasks::TaskGroup;
use multibeam_state::Owner;
use nix::unistd::{AccessFlags, access};
use tempfile::TempDir;

use super::access::own;
use super::checksums::{check_plugins, unseal};
use super::fetch::{self, FetchError, write_all};
use super::find::require_ledger;
use super::summary::compose;
use crate::addons::triage;
use crate::services::roles;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::WriteError;
use crate::support::notice::Notices;

/// How long [`Stored::open`] waits for another command.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// The ledger of one run, open.
#[derive(Debug)]
pub struct Stored {
    tasks: TaskGroup,
    ledger: Handle,
    /// The run's record.
    pub record: Arc<RunRecord>,
    /// A client for the result files that are made from the ledger.
    pub results: ResultsClient<Endpoints>,
    owner: Owner,
    /// The copy that is open, if the ledger itself is read-only.
    _copy: Option<TempDir>,
}

impl Stored {
    /// Opens the ledger of a run.
    ///
    /// # Errors
    /// When it is in use, damaged, or lacks the run.
    pub async fn open(directory: &RunDirectory) -> Result<Self, Error> {
        let notices = Notices::default();
        let owner = tokio::time::timeout(OPEN_TIMEOUT, own(directory, &notices)).await;
        let in_use =
            |_| Error::environment(format!("another command uses {}", directory.path().display()));
        Self::of(&owner.map_err(in_use)??).await
    }

    /// Opens the ledger of a run that the caller owns.
    ///
    /// # Errors
    /// When it is damaged, or lacks the run.
    #[doc(hidden)]
    pub async fn of(owner: &Owner) -> Result<Self, Error> {
        let directory = owner.directory();
        require_ledger(directory)?;
        let (store, copy) = open_store(&directory.ledger())?;
        let ledger = Aggregator::alone(store).or_fail(ErrorKind::Environment)?;
        let Some(record) = ledger.record(&RunId(directory.name())) else {
            close(ledger).await;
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
        Ok(Self { tasks, ledger, record, results, owner: owner.clone(), _copy: copy })
    }

    /// The summary of the run.
    ///
    /// # Errors
    /// When it cannot be made.
    pub async fn summary(&self) -> Result<RunJson, FetchError> {
        let summary = fetch::summary(&self.results, &self.record.run.0).await?;
        Ok(compose(summary, &self.owner.phase(), self.owner.path()))
    }

    /// Writes all files of the run into a directory, and gives its summary.
    ///
    /// # Errors
    /// When a file cannot be made or written.
    pub async fn write_to(&self, directory: &Path) -> Result<RunJson, FetchError> {
        self.write(&Owner::unlocked(directory)).await
    }

    pub(crate) async fn write(&self, to: &Owner) -> Result<RunJson, FetchError> {
        if to.path().canonicalize().ok() != self.owner.path().canonicalize().ok() {
            copy_records(self.owner.path(), &self.summary().await?, to)
                .map_err(|source| WriteError { path: to.path().to_owned(), source })?;
        }
        Ok(write_all(&self.results, &self.record.run.0, &self.owner.phase(), to).await?.whole)
    }

    /// Closes the ledger.
    pub async fn close(self) {
        let _ = self.tasks.shutdown(Duration::from_secs(5)).await;
        close(self.ledger).await;
    }
}

/// Opens a ledger. The storage engine writes even to read, so it gets a copy of one that is read-only.
fn open_store(ledger: &Path) -> Result<(Store, Option<TempDir>), Error> {
    if is_writable(ledger) {
        return Ok((Store::open(ledger).or_fail(ErrorKind::Environment)?, None));
    }
    let copy = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir();
    let copy = copy.and_then(|copy| copy_tree(ledger, copy.path()).map(|()| copy));
    let copy = copy.map_err(|error| {
        let what = format!("cannot copy the read-only ledger {}", ledger.display());
        Error::environment(what)
            .caused_by(error)
            .hint("set TMPDIR to a directory with enough space")
    })?;
    Ok((Store::open(copy.path()).or_fail(ErrorKind::Environment)?, Some(copy)))
}

/// Whether this user can change a file or directory.
pub fn is_writable(path: &Path) -> bool {
    access(path, AccessFlags::W_OK).is_ok()
}

/// Copies what the ledger of a run does not have: the plugins of each target, and the records of its job.
fn copy_records(run: &Path, summary: &RunJson, owner: &Owner) -> io::Result<()> {
    let to = owner.path();
    fs::create_dir_all(to)?;
    unseal(owner, &summary.run)?;
    let copied = match triage::stored::read(run) {
        Ok(own) => triage::stored::write(owner, summary, own),
        // The reports can still be made, but nothing says that the job has passed.
        Err(_) => triage::stored::reset(owner, true),
    };
    copied.map_err(io::Error::other)?;
    // The copies get new checksums.
    check_plugins(run).map_err(io::Error::other)?;
    // Without these, `merge` would not know that the job of the run has failed.
    for name in [COMMAND, ERROR_MARK].into_iter().filter(|name| run.join(name).is_file()) {
        fs::copy(run.join(name), to.join(name))?;
    }
    for target in fs::read_dir(run)?.flatten().filter(|entry| entry.path().join(PLUGINS).is_dir()) {
        let to = to.join(target.file_name()).join(PLUGINS);
        fs::create_dir_all(&to)?;
        copy_tree(&target.path().join(PLUGINS), &to)?;
    }
    Ok(())
}

/// Copies directories and regular files, without their modes.
fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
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

/// Closes the ledger. This must happen before the runtime ends, even after an error, because the ledger would
/// panic.
async fn close(ledger: Handle) {
    if let Err(error) = ledger.shutdown().await {
        tracing::warn!(%error, "the ledger was not closed cleanly");
    }
}
