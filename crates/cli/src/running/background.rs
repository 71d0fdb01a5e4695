//! `multibeam run --detach` without a coordinator service: this process validates the run, and a child process without
//! a terminal continues it.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use multibeam_kubernetes::host::Executable;
use multibeam_rt::drain::Signals;
use multibeam_run_dir::{Activity, Phase, observe_phase};
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::paste::{RunAt, format_command};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::error::{CliError, Exit};
use crate::terminal::{print_line, print_message, print_stderr};
use crate::view::DisplayOptions;

/// The internal first argument that marks the background process.
const BACKGROUND_ARG: &str = "in-background";

/// The name of the background process's output file, in the run's directory for internal files.
const OUTPUT_FILE: &str = "output.log";

/// If the run starts within this time, the background process's output is not shown.
const QUIET_PERIOD: Duration = Duration::from_secs(2);

/// How often to check whether the run has started.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// In a background process, detaches from the terminal and removes the marker argument. Otherwise returns `args`
/// unchanged. Must be called before any thread exists.
///
/// # Errors
/// When `setsid` fails.
pub fn detach_if_background(mut args: Vec<OsString>) -> Result<Vec<OsString>, CliError> {
    if args.get(1).is_some_and(|first| first == BACKGROUND_ARG) {
        args.remove(1);
        // In a new session, neither Ctrl-C nor a terminal hangup reaches this process.
        nix::unistd::setsid().map_err(|error| {
            CliError::environment(format!("cannot leave the terminal: {error}"))
        })?;
    }
    Ok(args)
}

/// Continues a run in a background process, and returns once `multibeam attach` can follow it.
///
/// # Errors
/// When the run does not start. The cause has been printed.
pub(crate) async fn continue_run(
    directory: &RunDirectory,
    force: bool,
    display: DisplayOptions,
) -> Result<Exit, CliError> {
    let io_error = |error: io::Error| {
        let path = directory.internal_dir().join(OUTPUT_FILE);
        CliError::environment(format!("cannot continue in the background: {error}"))
            .context(format!("{}", path.display()))
    };
    let had_results = directory.run_json_path().exists();
    // A short run may finish while this process still waits for its start. So an exit is a failed start only if the
    // exit status is not a test verdict (0 to 2), and the child did not create `run.json`.
    let is_failed_start = |status: ExitStatus| {
        status.code().is_none_or(|code| code > Exit::INCOMPLETE.0.into())
            && (had_results || !directory.run_json_path().exists())
    };
    let mut output = OutputLog::open(directory).map_err(io_error)?;
    let mut child = spawn(directory, force, display, &output).map_err(io_error)?;
    if let Some(status) =
        wait_for_start(&mut child, directory, &mut output).await.map_err(io_error)?
        && (observe_phase(directory) == Phase::Prepared || is_failed_start(status))
    {
        print_stderr(output.read_new().map_err(io_error)?);
        let code = status.code().and_then(|code| u8::try_from(code).ok());
        return Err(CliError::Printed(code.map_or(Exit::ENVIRONMENT, Exit)));
    }
    let run = directory.name();
    print_message("the run continues in the background; follow it with");
    print_message(format_args!(
        "  {}",
        format_command(&["attach", &run], RunAt::Here(directory.results()))
    ));
    print_line(format_args!("{run}"))?;
    Ok(Exit::SUCCESS)
}

fn spawn(
    directory: &RunDirectory,
    force: bool,
    display: DisplayOptions,
    output: &OutputLog,
) -> io::Result<Child> {
    let run = directory.name();
    let mut args = vec![OsStr::new("run"), OsStr::new("--resume"), OsStr::new(&run)];
    args.extend([OsStr::new("--results"), directory.results().as_os_str()]);
    let flags = [(force, "--force"), (display.json, "--json"), (display.plain, "--plain")];
    args.extend(flags.iter().filter(|(set, _)| *set).map(|(_, flag)| OsStr::new(*flag)));
    Executable::current()
        .command()
        .arg0("multibeam")
        .arg(BACKGROUND_ARG)
        .args(args)
        .stdin(Stdio::null())
        .stdout(output.file.try_clone()?)
        .stderr(output.file.try_clone()?)
        .spawn()
}

/// Waits until the run can be followed, or returns the exit status if its process exits first. During a slow start,
/// such as with worker pods, relays the process's output. Ctrl-C terminates the process.
async fn wait_for_start(
    child: &mut Child,
    directory: &RunDirectory,
    output: &mut OutputLog,
) -> io::Result<Option<ExitStatus>> {
    let mut signals = Signals::new()?;
    let started_at = Instant::now();
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if let Phase::Active(Activity::Running | Activity::Finishing(_)) = observe_phase(directory)
        {
            return Ok(None);
        }
        if started_at.elapsed() > QUIET_PERIOD {
            print_stderr(output.read_new()?);
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            _ = signals.recv() => {
                let pid = i32::try_from(child.id()).map_err(io::Error::other)?;
                kill(Pid::from_raw(pid), Signal::SIGTERM)?;
                while child.try_wait()?.is_none() {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                print_stderr(output.read_new()?);
                return Err(io::Error::new(io::ErrorKind::Interrupted, "it was interrupted"));
            }
        }
    }
}

/// The output file of the background process.
struct OutputLog {
    file: File,
    /// The end of the content that was already read, or that existed when the file was opened.
    offset: u64,
}

impl OutputLog {
    fn open(directory: &RunDirectory) -> io::Result<Self> {
        let path = directory.internal_dir().join(OUTPUT_FILE);
        let file = File::options().create(true).read(true).append(true).open(path)?;
        let offset = file.metadata()?.len();
        Ok(Self { file, offset })
    }

    /// Reads the text appended since the last call, or since the file was opened.
    fn read_new(&mut self) -> io::Result<String> {
        let mut bytes = Vec::new();
        self.file.seek(SeekFrom::Start(self.offset))?;
        self.offset += self.file.read_to_end(&mut bytes)? as u64;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_arguments_stay_as_they_are() {
        for args in [&["multibeam"][..], &["multibeam", "run", BACKGROUND_ARG], &[]] {
            let args: Vec<OsString> = args.iter().map(OsString::from).collect();
            assert_eq!(detach_if_background(args.clone()).unwrap(), args);
        }
    }
}
