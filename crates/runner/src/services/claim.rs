//! A process's claim on a run: the directory lock and the control socket, held from its first write to its last.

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

/// This process's claim on a run. If the claim is dropped while the run is active, other commands report the run as
/// `died`.
#[derive(Debug)]
pub(crate) struct RunClaim {
    pub(crate) socket: ControlSocket,
    pub(crate) owner: Owner,
    /// The run's phase when this process claimed it.
    pub(crate) previous_phase: Phase,
    /// Whether the record of expected targets is kept if the run fails to start.
    keeps_record: bool,
}

impl RunClaim {
    /// Creates and claims a new run in a results directory.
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

    /// Records a new run's expected targets. The record is kept even if the run fails to start.
    pub(crate) fn record_expected(
        &mut self,
        expected: Option<ExpectedResults>,
    ) -> Result<(), Error> {
        self.keeps_record = true;
        expected::write_record(&self.owner, expected)
    }

    /// Claims a run in order to resume it. A cancelled run needs `force`.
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

    /// Releases the claim. `error` is set if the run ended with one. A new run that never started keeps at most its
    /// record of expected targets. A resume that never started restores the previous phase.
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
