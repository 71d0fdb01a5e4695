//! How a command gets at a run. That follows from the run's phase.

use std::future::pending;
use std::time::Duration;

use multibeam_results::layout::RunDirectory;
use multibeam_state::{Activity, Owner, Phase, Step, observe, writing_host};
use multibeam_text::clean;
use tokio::time::{Instant, sleep};

use super::find::find;
use super::paste::{RunAt, command};
use super::process;
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind};
use crate::support::files::unread;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// How often to look at the phase or the lock of a run.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// For how long a process that starts or dies may have the lock without the socket.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(2);

/// A shorter wait for another command is not mentioned.
const SHORT_WAIT: Duration = Duration::from_millis(500);

/// A run, and what can be asked about it.
#[derive(Clone, Debug)]
pub enum RunAccess {
    /// A coordinator service has it.
    Service(Box<Served>),
    /// Its process has no coordinator yet. Its files, if any, are from before a resume.
    Starting(RunDirectory),
    /// The coordinator in its process answers.
    Running(RunDirectory, Box<Served>),
    /// Its process has written the reports, and keeps the ledger to itself.
    Finishing(RunDirectory, Step),
    /// No process works on it, so a command can [`own`] it.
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
                Served::at(urls, &location.tls, run, false, notices).await?,
            ))),
            None => Self::at(find(location.results(), run)?, notices).await,
        }
    }

    /// The run in a directory.
    ///
    /// # Errors
    /// When its process does not answer.
    pub async fn at(directory: RunDirectory, notices: &Notices) -> Result<Self, Error> {
        let mut silent_since = None;
        loop {
            let activity = match observe(&directory) {
                Phase::Active(activity) => activity,
                Phase::Prepared
                | Phase::Died(_)
                | Phase::Stopped
                | Phase::Cancelled { .. }
                | Phase::Ended => {
                    return Ok(Self::Idle(directory));
                }
            };
            let channel = process::connect(&directory, notices).await?;
            if channel.is_none()
                && silent_since.get_or_insert_with(Instant::now).elapsed() < SOCKET_TIMEOUT
            {
                sleep(POLL_INTERVAL).await;
                continue;
            }
            return Ok(match activity {
                Activity::Starting | Activity::Resuming => Self::Starting(directory),
                Activity::Running | Activity::Finishing(Step::Reports) => {
                    let channel = channel.ok_or_else(|| out_of_reach(&directory))?;
                    let served = Served::over(channel.into(), directory.name());
                    Self::Running(directory, Box::new(served))
                }
                Activity::Finishing(step) => Self::Finishing(directory, step),
            });
        }
    }

    /// The directory of a run on this machine.
    #[must_use]
    pub fn directory(&self) -> Option<&RunDirectory> {
        match self {
            Self::Service(_) => None,
            Self::Starting(directory)
            | Self::Running(directory, _)
            | Self::Finishing(directory, _)
            | Self::Idle(directory) => Some(directory),
        }
    }

    /// Does something with the run. If that fails because the run has moved on or died meanwhile, it is done again.
    ///
    /// # Errors
    /// Those of `action`, and as for [`Self::at`].
    pub async fn visit<T, E: From<Error>, F>(
        mut self,
        notices: &Notices,
        action: impl Fn(Self) -> F,
    ) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        loop {
            let error = match self.noting_suspension(notices, action(self.clone())).await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };
            let Some(directory) = self.directory() else { return Err(error) };
            let now = Self::at(directory.clone(), notices).await?;
            if std::mem::discriminant(&now) == std::mem::discriminant(&self) {
                return Err(error);
            }
            self = now;
        }
    }

    /// Waits for something that depends on the run's process, and says so if that gets suspended.
    pub async fn noting_suspension<T>(
        &self,
        notices: &Notices,
        work: impl Future<Output = T>,
    ) -> T {
        let watch = async {
            if let Some(directory) = self.directory() {
                notices.note(process::suspension(directory).await);
            }
            pending().await
        };
        tokio::select! { done = work => done, never = watch => never }
    }
}

/// Becomes the owner of a directory. Waits while another command has it.
///
/// # Errors
/// When its run is in progress, or may be on another host.
pub async fn own(directory: &RunDirectory, notices: &Notices) -> Result<Owner, Error> {
    require_this_host(directory)?;
    own_to_read(directory, notices).await
}

/// Like [`own`], for a command that only reads. That also works for a run that may be in progress on another host.
///
/// # Errors
/// When its run is in progress.
pub(crate) async fn own_to_read(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<Owner, Error> {
    wait_for_claim(directory, Owner::try_claim_to_read, notices).await
}

/// Checks that no other host may be writing to the directory of a run.
///
/// # Errors
/// Names that host.
#[doc(hidden)]
pub fn require_this_host(directory: &RunDirectory) -> Result<(), Error> {
    let Some(host) = writing_host(directory) else {
        return Ok(());
    };
    let (run, host) = (directory.name(), clean(&host));
    let resume = command(&["run", "--resume", &run, "--force"], RunAt::Here(directory.results()));
    Err(Error::input(format!("run {run} may be in progress on the host {host}")).hint(format!(
        "use this command there; if its process is gone, `{resume}` continues it here"
    )))
}

/// Like [`own`], whatever other hosts may be doing.
pub(crate) async fn take_over(directory: &RunDirectory, notices: &Notices) -> Result<Owner, Error> {
    wait_for_claim(directory, Owner::try_take_over, notices).await
}

async fn wait_for_claim(
    directory: &RunDirectory,
    try_claim: fn(&RunDirectory) -> std::io::Result<Option<Owner>>,
    notices: &Notices,
) -> Result<Owner, Error> {
    let (path, run) = (directory.path(), directory.name());
    let mut unmentioned = Some(Instant::now());
    loop {
        if let Some(owner) =
            try_claim(directory).map_err(|error| unread(ErrorKind::Input, path, error))?
        {
            return Ok(owner);
        }
        let under_way = || Error::input(format!("run {run} is in progress"));
        match RunAccess::at(directory.clone(), notices).await {
            Ok(RunAccess::Idle(_)) => {}
            Ok(_) => return Err(under_way().hint(format!("`multibeam attach {run}` follows it"))),
            Err(error) => return Err(under_way().and(error)),
        }
        if unmentioned.take_if(|since| since.elapsed() >= SHORT_WAIT).is_some() {
            notices.info(format_args!("waiting while another command uses {}", path.display()));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until a run has left the phases for which `holds` is true.
pub async fn wait_while(directory: &RunDirectory, mut holds: impl FnMut(&Phase) -> bool) {
    while holds(&observe(directory)) {
        sleep(POLL_INTERVAL).await;
    }
}

/// The error for a question that a run cannot answer yet.
#[must_use]
pub fn still_starting(directory: &RunDirectory) -> Error {
    Error::environment(format!("run {} is starting", directory.name()))
        .hint("try again in a moment")
}

pub(super) fn out_of_reach(directory: &RunDirectory) -> Error {
    Error::environment(format!("cannot reach the process of run {}", directory.name()))
        .hint("does it run on another host?")
}
