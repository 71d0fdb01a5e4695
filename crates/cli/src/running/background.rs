//! `multibeam run --detach` without a coordinator service: this program checks everything, and another process
//! of it goes on with the run, without a terminal.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use multibeam_kubernetes::host::Executable;
use multibeam_results::layout::RunDirectory;
use multibeam_rt::drain::Signals;
use multibeam_runner::runs::paste::{RunAt, command};
use multibeam_state::{Activity, Phase, observe};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::error::{CliError, Exit};
use crate::terminal::{print_error, print_line, say};
use crate::view::Look;

/// The first argument of a process in the background. It is not for people.
const MARK: &str = "in-background";

/// What a process in the background prints, in the hidden directory of its run.
const OUTPUT: &str = "output.log";

/// If a run begins within this time, nothing is shown of it.
const SILENCE: Duration = Duration::from_secs(2);

/// How often to look whether the run has begun.
const PAUSE: Duration = Duration::from_millis(50);

/// If the arguments are those of a process in the background, leaves the terminal and gives the rest of them.
/// This must happen before any thread exists.
///
/// # Errors
/// When the system refuses a new session.
pub fn leave_terminal(mut args: Vec<OsString>) -> Result<Vec<OsString>, CliError> {
    if args.get(1).is_some_and(|first| first == MARK) {
        args.remove(1);
        // Now neither Ctrl-C nor the end of the terminal reaches this process.
        nix::unistd::setsid().map_err(|error| {
            CliError::environment(format!("cannot leave the terminal: {error}"))
        })?;
    }
    Ok(args)
}

/// Goes on with a run in the background, and returns when others can follow it there.
///
/// # Errors
/// When the run does not begin. What went wrong was printed.
pub(crate) async fn go_on(
    directory: &RunDirectory,
    force: bool,
    look: Look,
) -> Result<Exit, CliError> {
    let failed = |error: io::Error| {
        let place = directory.hidden().join(OUTPUT);
        CliError::environment(format!("cannot continue in the background: {error}"))
            .within(format!("{}", place.display()))
    };
    let had_results = directory.summary().exists();
    // A short run may have come to its conclusion already.
    let has_failed = |ended: ExitStatus| {
        ended.code().is_none_or(|code| code > Exit::INCOMPLETE.0.into())
            && (had_results || !directory.summary().exists())
    };
    let mut output = Output::open(directory).map_err(failed)?;
    let mut child = start(directory, force, look, &output).map_err(failed)?;
    if let Some(ended) = begun(&mut child, directory, &mut output).await.map_err(failed)?
        && (observe(directory) == Phase::Prepared || has_failed(ended))
    {
        print_error(output.added().map_err(failed)?);
        let code = ended.code().and_then(|code| u8::try_from(code).ok());
        return Err(CliError::Printed(code.map_or(Exit::ENVIRONMENT, Exit)));
    }
    let run = directory.name();
    say("the run continues in the background; follow it with");
    say(format_args!("  {}", command(&["attach", &run], RunAt::Here(directory.results()))));
    print_line(format_args!("{run}"))?;
    Ok(Exit::SUCCESS)
}

fn start(directory: &RunDirectory, force: bool, look: Look, output: &Output) -> io::Result<Child> {
    let run = directory.name();
    let mut args = vec![OsStr::new("run"), OsStr::new("--resume"), OsStr::new(&run)];
    args.extend([OsStr::new("--results"), directory.results().as_os_str()]);
    let flags = [(force, "--force"), (look.json, "--json"), (look.plain, "--plain")];
    args.extend(flags.iter().filter(|(set, _)| *set).map(|(_, flag)| OsStr::new(*flag)));
    Executable::running()
        .command()
        .arg0("multibeam")
        .arg(MARK)
        .args(args)
        .stdin(Stdio::null())
        .stdout(output.file.try_clone()?)
        .stderr(output.file.try_clone()?)
        .spawn()
}

/// Waits until a run can be followed, or until its process has ended before that. If that takes long, because
/// pods have to start, it shows what the process prints. Ctrl-C ends the process.
async fn begun(
    child: &mut Child,
    directory: &RunDirectory,
    output: &mut Output,
) -> io::Result<Option<ExitStatus>> {
    let (mut signals, begun) = (Signals::new()?, Instant::now());
    loop {
        if let Some(ended) = child.try_wait()? {
            return Ok(Some(ended));
        }
        if let Phase::Active(Activity::Running | Activity::Finishing(_)) = observe(directory) {
            return Ok(None);
        }
        if begun.elapsed() > SILENCE {
            print_error(output.added()?);
        }
        tokio::select! {
            () = tokio::time::sleep(PAUSE) => {}
            _ = signals.asked() => {
                let process = i32::try_from(child.id()).map_err(io::Error::other)?;
                kill(Pid::from_raw(process), Signal::SIGTERM)?;
                while child.try_wait()?.is_none() {
                    tokio::time::sleep(PAUSE).await;
                }
                print_error(output.added()?);
                return Err(io::Error::new(io::ErrorKind::Interrupted, "it was interrupted"));
            }
        }
    }
}

/// What the process in the background prints.
struct Output {
    file: File,
    /// How much was there before, or was shown.
    before: u64,
}

impl Output {
    fn open(directory: &RunDirectory) -> io::Result<Self> {
        let path = directory.hidden().join(OUTPUT);
        let file = File::options().create(true).read(true).append(true).open(path)?;
        let before = file.metadata()?.len();
        Ok(Self { file, before })
    }

    /// What is new since it was opened.
    fn added(&mut self) -> io::Result<String> {
        let mut bytes = Vec::new();
        self.file.seek(SeekFrom::Start(self.before))?;
        self.before += self.file.read_to_end(&mut bytes)? as u64;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_arguments_stay_as_they_are() {
        for args in [&["multibeam"][..], &["multibeam", "run", MARK], &[]] {
            let args: Vec<OsString> = args.iter().map(OsString::from).collect();
            assert_eq!(leave_terminal(args.clone()).unwrap(), args);
        }
    }
}
