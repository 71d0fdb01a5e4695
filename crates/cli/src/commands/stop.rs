//! `multibeam stop`

use std::fs::File;
use std::io;
use std::io::ErrorKind::{ConnectionRefused, NotFound};
use std::os::fd::AsRawFd as _;
use std::path::Path;

use multibeam_runner::plugins;
use multibeam_runner::runs::find::{Found, find, look};
use multibeam_runner::runs::paste::{RunAt, command};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::net::UnixStream;

use crate::args::StopArgs;
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::say;

/// Stops a run that is under way, like Ctrl-C in its terminal.
pub(super) async fn run(args: StopArgs) -> Result<Exit, CliError> {
    let over = || CliError::input("the run is not under way");
    let results = args.location.results();
    let (run, socket) = match look(&(&args.location).into(), args.run.as_deref(), &notices())
        .await?
    {
        Found::Served(served) if served.is_service() => {
            let what = "a run on a coordinator service cannot be stopped";
            return Err(CliError::input(what).hint("`multibeam cancel` ends it for good"));
        }
        Found::Served(served) => (served.run.clone(), find(results, Some(&served.run))?.socket()),
        Found::Left(left) if plugins::are_running(&left).await => {
            (left.name(), plugins::socket(&left))
        }
        Found::Left(_) => return Err(over()),
    };
    // Its program may be ending just now.
    let program = match program_at(&socket).await {
        Err(error) if matches!(error.kind(), NotFound | ConnectionRefused) => return Err(over()),
        program => program.or_fail(Exit::ENVIRONMENT)?,
    };
    match kill(program, Signal::SIGTERM) {
        Err(Errno::ESRCH) => return Err(over()),
        sent => sent.or_fail(Exit::ENVIRONMENT)?,
    }
    let resume = command(&["run", "--resume", &run], RunAt::Here(results));
    say(format_args!("stopping {run}; `{resume}` continues"));
    Ok(Exit::SUCCESS)
}

/// The program that listens on a socket.
async fn program_at(socket: &Path) -> io::Result<Pid> {
    // The path of a socket must be short, and that of its directory may be long.
    let directory = File::open(socket.with_file_name("."))?;
    let short = Path::new("/proc/self/fd").join(directory.as_raw_fd().to_string());
    let short = short.join(socket.file_name().unwrap_or_default());
    let program = UnixStream::connect(short).await?.peer_cred()?.pid();
    // It has no number here if it runs in a container.
    let program = program.filter(|pid| *pid > 0).map(Pid::from_raw);
    program.ok_or_else(|| io::Error::other("its program cannot be seen from here"))
}
