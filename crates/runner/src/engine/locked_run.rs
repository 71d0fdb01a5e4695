//! Gives one process exclusive control of a run, from its first write to its last, through the directory lock and the
//! control socket.

use std::path::Path;

use multibeam_run_dir::{Activity, Phase, RunDirOwner};
use multibeam_run_format::expected::ExpectedResults;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::stored::is_writable;
use multibeam_runs::{expected_results, run_directory};
use multibeam_support::error::Error;
use multibeam_support::files::write_error;

use super::control_socket::ControlSocket;
use crate::run::Control;

/// A run that this process has locked. If this value is dropped while the run is active, other commands report the run
/// as `died`.
#[derive(Debug)]
pub(crate) struct LockedRun {
    pub(crate) socket: ControlSocket,
    pub(crate) dir_lock: RunDirOwner,
    /// The run's phase when this process locked it.
    pub(crate) previous_phase: Phase,
    /// Whether the record of expected targets is kept if the run fails to start.
    keeps_record: bool,
}

impl LockedRun {
    /// Creates and locks a new run in a results directory.
    pub(crate) async fn create(
        results_dir: &Path,
        name: &str,
        control: &Control,
    ) -> Result<Self, Error> {
        let dir_lock = run_directory::create(results_dir, name)?;
        let socket = ControlSocket::open(dir_lock.directory(), control).await;
        let socket = socket.inspect_err(|_| run_directory::remove(dir_lock.directory()))?;
        Ok(Self { socket, dir_lock, previous_phase: Phase::Prepared, keeps_record: false })
    }

    /// Records a new run's expected targets. The record is kept even if the run fails to start.
    pub(crate) fn record_expected_targets(
        &mut self,
        expected: Option<ExpectedResults>,
    ) -> Result<(), Error> {
        self.keeps_record = true;
        expected_results::write_record(&self.dir_lock, expected)
    }

    /// Takes over a run in order to resume it. A cancelled run needs `force`.
    pub(crate) async fn resume(
        dir_lock: RunDirOwner,
        force: bool,
        control: &Control,
    ) -> Result<Self, Error> {
        let run = dir_lock.directory();
        let previous_phase = dir_lock.phase();
        if matches!(previous_phase, Phase::Cancelled { .. }) && !force {
            return Err(Error::input(format!("run {} was cancelled", run.name()))
                .hint("--force resumes it anyway"));
        }
        if !dir_lock.has_lock() && is_writable(&run.owner_lock_path()) {
            return Err(run_directory::no_file_locks_error(run.results()));
        }
        let socket = ControlSocket::open(run, control).await?;
        dir_lock
            .enter_phase(Phase::Active(Activity::Resuming))
            .map_err(|error| write_error(run.path(), error))?;
        Ok(Self { socket, dir_lock, previous_phase, keeps_record: false })
    }

    pub(crate) fn directory(&self) -> &RunDirectory {
        self.dir_lock.directory()
    }

    /// Unlocks the run. `error` is set if the run ended with an error.
    ///
    /// If a new run never started, its directory is deleted, except for any record of its expected targets. If a
    /// resumed run never restarted, it returns to its previous phase.
    pub(crate) async fn release(self, error: Option<&Error>) {
        match self.dir_lock.phase() {
            Phase::Active(Activity::Starting) => match error {
                Some(error) if self.keeps_record => {
                    run_directory::record_failed_start(&self.dir_lock, error)
                }
                _ => run_directory::remove(self.directory()),
            },
            Phase::Active(Activity::Resuming) => {
                run_directory::enter_phase(&self.dir_lock, self.previous_phase)
            }
            Phase::Active(activity) => {
                run_directory::enter_phase(&self.dir_lock, Phase::Died(activity))
            }
            Phase::Prepared
            | Phase::Died(_)
            | Phase::Stopped
            | Phase::Cancelled { .. }
            | Phase::Ended => {}
        }
        self.socket.close().await;
    }
}
