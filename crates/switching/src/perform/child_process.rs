//! Runs the `multibeam` binary with a translated command line, and prints the output of commands that need no child
//! process.

use std::io::{self, IsTerminal as _, Write};
use std::os::fd::AsFd as _;
use std::process::Stdio;

use multibeam_files::BROKEN_PIPE_EXIT_STATUS;
use multibeam_kubernetes::host::Executable;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::ci::escape_ci_commands;
use multibeam_text::sanitize_lines;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, Command};

use crate::native::NativeCommand;

/// A child process that gets SIGTERM when it is dropped.
struct TerminateOnDrop(Child);

impl Drop for TerminateOnDrop {
    fn drop(&mut self) {
        if let Some(pid) = self.0.id().and_then(|id| i32::try_from(id).ok()) {
            let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
        }
    }
}

/// Echoes a command and runs it. Returns whether it succeeded. What it prints goes to standard error, because the
/// real tools do not print it.
pub(super) async fn echo_and_run(native: &NativeCommand, notices: &Notices) -> Result<bool, Error> {
    echo_command(native, notices);
    Ok(run_command(native, io::stderr().into()).await?.is_some())
}

pub(super) fn echo_command(native: &NativeCommand, notices: &Notices) {
    notices.info(format_args!("+ {native}"));
}

/// Runs a command. Returns `None` if it fails, and otherwise its output, which is empty unless piped.
pub(super) async fn run_command(
    native: &NativeCommand,
    output: Stdio,
) -> Result<Option<String>, Error> {
    let mut command = Command::from(Executable::current().command());
    command.arg0("multibeam").args(native.args()).envs(native.env.clone());
    // Sonobuoy and Hydrophone commands always run locally, so ignore any configured coordinator.
    command.env_remove("MULTIBEAM_ENDPOINT").stdout(output);
    // The child writes to the same streams, after what this process has printed.
    multibeam_files::output::flush();
    let completion = async {
        let mut child = TerminateOnDrop(command.spawn()?);
        let mut text = String::new();
        if let Some(mut output) = child.0.stdout.take() {
            output.read_to_string(&mut text).await?;
        }
        io::Result::Ok((child.0.wait().await?, text))
    };
    let (status, text) = completion
        .await
        .map_err(|error| Error::environment("cannot call multibeam").caused_by(error))?;
    if status.code() == Some(BROKEN_PIPE_EXIT_STATUS.into()) {
        return Err(Error::environment("the output was closed; the run continues"));
    }
    Ok(status.success().then_some(text))
}

/// Whether the reader of standard output has exited, as after `| head`.
pub(super) fn is_stdout_closed() -> bool {
    let stdout = io::stdout();
    // With no events requested, `poll` reports only errors and hang-ups.
    let mut output = [PollFd::new(stdout.as_fd(), PollFlags::empty())];
    poll(&mut output, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
}

/// Prints text, escaped so that CI runners do not interpret it as workflow commands. Returns `Ok(true)`, so that a
/// command can return this result as its own success.
pub(super) fn print_escaped(out: &mut dyn Write, text: &str) -> Result<bool, Error> {
    print_verbatim(out, &escape_ci_commands(text))
}

/// Prints lines of a log. Scripts get tabs and colours as they are, but a terminal would interpret escape sequences.
pub(super) fn print_log(out: &mut dyn Write, lines: &str) -> Result<bool, Error> {
    let safe = io::stdout().is_terminal().then(|| sanitize_lines(lines));
    print_escaped(out, &format!("{}\n", safe.as_deref().unwrap_or(lines)))
}

/// Like [`print_escaped`], but without escaping. Only for text that contains nothing from a cluster or a suite. A
/// closed pipe, as with `| head`, is not an error.
pub(super) fn print_verbatim(out: &mut dyn Write, text: &str) -> Result<bool, Error> {
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Error::environment("cannot write the output").caused_by(error))
        }
        _ => Ok(true),
    }
}
