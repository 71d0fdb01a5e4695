//! What the process of a run holds from its first write to its last: the directory and the control socket.

use std::path::Path;

use multibeam_results::expected::ExpectedResults;
use multibeam_results::layout::RunDirectory;
use multibeam_state::{Activity, Owner, Phase};

use super::control_socket::ControlSocket;
use super::directory;
use crate::results::runs::expected;
use crate::results::runs::stored::is_writable;
use crate::run::Control;
use crate::support::error::Error;
use crate::support::files::write_error;

/// A run that this process runs. If this is dropped in an active phase, the run has died.
#[derive(Debug)]
pub(crate) struct RunClaim {
    pub(crate) socket: ControlSocket,
    pub(crate) owner: Owner,
    /// The phase in which this process has found the run.
    pub(crate) previous_phase: Phase,
    /// Whether the run's record stays if it does not start.
    keeps_record: bool,
}

impl RunClaim {
    /// Makes a new run in a results directory.
    pub(crate) async fn create(
        results_dir: &Path,
        name: &str,
        control: &Control,
    ) -> Result<Self, Error> {
        let owner = directory::create(results_dir, name)?;
        let socket = ControlSocket::open(owner.directory(), control).await;
        let socket = socket.inspect_err(|_| directory::remove(owner.directory()))?;
        Ok(Self { socket, owner, previous_phase: Phase::Prepared, keeps_record: false })
    }

    /// Records what a new run expects. That stays, even if the run does not start.
    pub(crate) fn record_expected(
        &mut self,
        expected: Option<ExpectedResults>,
    ) -> Result<(), Error> {
        self.keeps_record = true;
        expected::write_record(&self.owner, expected)
    }

    /// Begins to resume a run. `force` also takes one that was cancelled.
    pub(crate) async fn resume(
        owner: Owner,
        force: bool,
        control: &Control,
    ) -> Result<Self, Error> {
        let (run, previous_phase) = (owner.directory(), owner.phase());
        if matches!(previous_phase, Phase::Cancelled { .. }) && !force {
            return Err(Error::input(format!("run {} was cancelled", run.name()))
                .hint("--force resumes it anyway"));
        }
        if !owner.has_lock() && is_writable(&run.owner()) {
            return Err(directory::no_file_locks_error(run.results()));
        }
        let socket = ControlSocket::open(run, control).await?;
        owner
            .enter_phase(Phase::Active(Activity::Resuming))
            .map_err(|error| write_error(run.path(), error))?;
        Ok(Self { socket, owner, previous_phase, keeps_record: false })
    }

    pub(crate) fn directory(&self) -> &RunDirectory {
        self.owner.directory()
    }

    /// Gives the run up, with the error that has ended it. Of a new one that has not started, at most the record stays.
    /// A resume that has not begun changes nothing.
    pub(crate) async fn release(self, error: Option<&Error>) {
        match self.owner.phase() {
            Phase::Active(Activity::Starting) => match error.filter(|_| self.keeps_record) {
                Some(error) => directory::record_failed_start(&self.owner, error),
                None => directory::remove(self.directory()),
            },
            Phase::Active(Activity::Resuming) => {
                directory::enter_phase(&self.owner, self.previous_phase)
            }
            Phase::Active(activity) => directory::enter_phase(&self.owner, Phase::Died(activity)),
            Phase::Prepared
            | Phase::Died(_)
            | Phase::Stopped
            | Phase::Cancelled { .. }
            | Phase::Ended => {}
        }
        self.socket.close().await;
    }
}
