//! Decides from a run's phase how a command accesses it: through its coordinator, or by locking its directory.

use std::future::pending;
use std::time::Duration;

use multibeam_run_dir::{
    Activity, FinishingStep, Phase, RunDirOwner, observe_phase, other_writing_host,
};
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::read_error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use multibeam_text::sanitize_line;
use tokio::time::{Instant, sleep};

use crate::control_socket;
use crate::find::find_run_directory;
use crate::grpc::served::RunClient;
use crate::paste::{RunAt, format_command};

/// How often to poll the phase or the lock of a run.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// How long a starting or exiting process may hold the directory lock without listening on its socket.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(2);

/// How long to wait for another command to release the directory lock before telling the user about the wait.
const WAIT_NOTICE_DELAY: Duration = Duration::from_millis(500);

/// How a run can currently be accessed.
#[derive(Clone, Debug)]
pub enum RunAccess {
    /// The run is on a coordinator service.
    Service(Box<RunClient>),
    /// The run's process has not started its coordinator yet. If result files exist, they were written before the run
    /// was resumed.
    Starting(RunDirectory),
    /// The coordinator in the run's process accepts requests.
    Running(RunDirectory, Box<RunClient>),
    /// The run's process has written the reports, and its coordinator has shut down.
    Finishing(RunDirectory, FinishingStep),
    /// No process is working on the run, so a command can lock it with `lock_run_directory`.
    Idle(RunDirectory),
}

impl RunAccess {
    /// Finds a run; without an id, the newest one.
    ///
    /// # Errors
    /// When there is no such run, or its coordinator or process does not answer.
    pub async fn find(
        location: &Location,
        run: Option<&str>,
        notices: &Notices,
    ) -> Result<Self, Error> {
        match &location.endpoint {
            Some(urls) => Ok(Self::Service(Box::new(
                RunClient::connect(urls, &location.tls, run, false, notices).await?,
            ))),
            None => {
                Self::in_directory(find_run_directory(location.results_dir(), run)?, notices).await
            }
        }
    }

    /// Determines how to access the run in a directory.
    ///
    /// # Errors
    /// When its process does not answer.
    pub async fn in_directory(directory: RunDirectory, notices: &Notices) -> Result<Self, Error> {
        let mut unreachable_since = None;
        loop {
            let activity = match observe_phase(&directory) {
                Phase::Active(activity) => activity,
                Phase::Prepared
                | Phase::Died(_)
                | Phase::Stopped
                | Phase::Cancelled { .. }
                | Phase::Ended => {
                    return Ok(Self::Idle(directory));
                }
            };
            let channel = control_socket::connect(&directory, notices).await?;
            if channel.is_none()
                && unreachable_since.get_or_insert_with(Instant::now).elapsed() < SOCKET_TIMEOUT
            {
                sleep(POLL_INTERVAL).await;
                continue;
            }
            return Ok(match activity {
                Activity::Starting | Activity::Resuming => Self::Starting(directory),
                Activity::Running | Activity::Finishing(FinishingStep::Reports) => {
                    let channel = channel.ok_or_else(|| unreachable_error(&directory))?;
                    let client = RunClient::from_endpoints(channel.into(), directory.name());
                    Self::Running(directory, Box::new(client))
                }
                Activity::Finishing(step) => Self::Finishing(directory, step),
            });
        }
    }

    /// The directory of a run on this machine.
    pub fn directory(&self) -> Option<&RunDirectory> {
        match self {
            Self::Service(_) => None,
            Self::Starting(directory)
            | Self::Running(directory, _)
            | Self::Finishing(directory, _)
            | Self::Idle(directory) => Some(directory),
        }
    }

    /// Calls `action`, and retries it if it fails because the run has changed phase or died meanwhile.
    ///
    /// # Errors
    /// When `action` or [`Self::in_directory`] fails.
    pub async fn retry_on_phase_change<T, E: From<Error>, F>(
        mut self,
        notices: &Notices,
        action: impl Fn(Self) -> F,
    ) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        loop {
            let error = match self.with_suspension_notice(notices, action(self.clone())).await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            let Some(directory) = self.directory() else { return Err(error) };
            let current = Self::in_directory(directory.clone(), notices).await?;
            if std::mem::discriminant(&current) == std::mem::discriminant(&self) {
                return Err(error);
            }
            self = current;
        }
    }

    /// Awaits `work`, and tells the user if the run's process is suspended meanwhile.
    pub async fn with_suspension_notice<T>(
        &self,
        notices: &Notices,
        work: impl Future<Output = T>,
    ) -> T {
        let watch = async {
            if let Some(directory) = self.directory() {
                notices.note(control_socket::wait_for_suspension(directory).await);
            }
            pending().await
        };
        tokio::select! { value = work => value, never = watch => never }
    }
}

/// Locks a run directory for writing. Waits while another command holds the lock.
///
/// # Errors
/// When the run is in progress here, or may be in progress on another host.
pub(crate) async fn lock_run_directory(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<RunDirOwner, Error> {
    ensure_no_other_host_writes(directory)?;
    lock_run_for_reading(directory, notices).await
}

/// Like [`lock_run_directory`], but only for reading, so it also accepts a run that may be in progress on another host.
///
/// # Errors
/// When the run is in progress on this host.
pub(crate) async fn lock_run_for_reading(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<RunDirOwner, Error> {
    wait_for_lock(directory, RunDirOwner::try_claim_to_read, notices).await
}

/// Checks that no other host may be writing to the directory of a run.
///
/// # Errors
/// When another host may be writing to it. The error names that host.
pub fn ensure_no_other_host_writes(directory: &RunDirectory) -> Result<(), Error> {
    let Some(host) = other_writing_host(directory) else {
        return Ok(());
    };
    let run = directory.name();
    let host = sanitize_line(&host);
    let resume =
        format_command(&["run", "--resume", &run, "--force"], RunAt::Here(directory.results()));
    Err(Error::input(format!("run {run} may be in progress on the host {host}")).hint(format!(
        "use this command there; if its process is gone, `{resume}` continues it here"
    )))
}

/// Like [`lock_run_directory`], but takes the lock even if the run may be in progress on another host.
pub async fn take_over_run_directory(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<RunDirOwner, Error> {
    wait_for_lock(directory, RunDirOwner::try_take_over, notices).await
}

async fn wait_for_lock(
    directory: &RunDirectory,
    try_lock: fn(&RunDirectory) -> std::io::Result<Option<RunDirOwner>>,
    notices: &Notices,
) -> Result<RunDirOwner, Error> {
    let path = directory.path();
    let run = directory.name();
    let mut notice_pending_since = Some(Instant::now());
    loop {
        if let Some(dir_lock) =
            try_lock(directory).map_err(|error| read_error(ErrorKind::Input, path, error))?
        {
            return Ok(dir_lock);
        }
        let in_progress = || Error::input(format!("run {run} is in progress"));
        match RunAccess::in_directory(directory.clone(), notices).await {
            Ok(RunAccess::Idle(_)) => {}
            Ok(_) => return Err(in_progress().hint(format!("`multibeam attach {run}` follows it"))),
            Err(error) => return Err(in_progress().followed_by(error)),
        }
        if notice_pending_since.take_if(|since| since.elapsed() >= WAIT_NOTICE_DELAY).is_some() {
            notices.info(format_args!("waiting while another command uses {}", path.display()));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits while the run's phase satisfies `condition`.
pub async fn wait_while_phase(directory: &RunDirectory, mut condition: impl FnMut(&Phase) -> bool) {
    while condition(&observe_phase(directory)) {
        sleep(POLL_INTERVAL).await;
    }
}

/// The error for a request to a run that is still starting.
pub fn still_starting_error(directory: &RunDirectory) -> Error {
    Error::environment(format!("run {} is starting", directory.name()))
        .hint("try again in a moment")
}

pub(super) fn unreachable_error(directory: &RunDirectory) -> Error {
    Error::environment(format!("cannot reach the process of run {}", directory.name()))
        .hint("does it run on another host?")
}
