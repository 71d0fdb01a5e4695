//! Runs the binary under test as a child process, and captures its output.

use std::fs;
use std::os::fd::AsFd;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Instant;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::{WAIT_TIMEOUT, wait_for};

/// The path of the binary under test, which cargo builds for this package, or the value of `MULTIBEAM_BIN`.
pub fn path() -> PathBuf {
    if let Some(path) = std::env::var_os("MULTIBEAM_BIN") {
        return path.into();
    }
    // Tests are in target/PROFILE/build/PACKAGE/HASH/out, and programs in target/PROFILE.
    let test = std::env::current_exe().unwrap();
    let path = test.ancestors().nth(5).unwrap().join("multibeam-under-test");
    assert!(path.is_file(), "no {} (hint: run the tests with cargo test)", path.display());
    path
}

/// Copies a program so that the copy can be started. Another process does this. Otherwise, a program that
/// another test starts meanwhile would inherit the file descriptor that writes to the copy, and a file that
/// is open for writing cannot be executed.
pub fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg(from).arg(to).status().unwrap();
    assert!(copied.success(), "cp {} {}: {copied}", from.display(), to.display());
}

/// Sends a signal to a process. After `SIGSTOP`, it waits until no thread is active, because on a busy machine they can
/// go on for long enough to answer a request.
///
/// # Errors
///
/// If the process does not exist.
pub fn send_signal(pid: i32, signal: Signal) -> nix::Result<()> {
    kill(Pid::from_raw(pid), signal)?;
    if signal == Signal::SIGSTOP {
        wait_for("a process to be suspended", || (!has_active_thread(pid)).then_some(()));
    }
    Ok(())
}

fn has_active_thread(pid: i32) -> bool {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.filter_map(|thread| fs::read_to_string(thread.path().join("status")).ok()).any(
        |status| {
            let state = status.lines().find_map(|line| line.strip_prefix("State:\t"));
            state.is_some_and(|state| state.starts_with(['R', 'S', 'D']))
        },
    )
}

/// A running program. It is killed when this is dropped. If the test has failed, the end of its output is
/// printed.
#[derive(Debug)]
pub struct Program {
    child: Child,
    command_line: String,
    stdout: Stream,
    stderr: Stream,
}

/// The exit status and output of a finished process.
#[derive(Debug)]
pub struct ProgramOutput {
    command_line: String,
    /// How it ended.
    pub status: ExitStatus,
    /// What it wrote to standard output.
    pub stdout: String,
    /// What it wrote to standard error.
    pub stderr: String,
}

#[derive(Debug)]
struct Stream {
    bytes: Arc<Mutex<Vec<u8>>>,
    reader: Option<JoinHandle<()>>,
}

impl Stream {
    fn new(source: Option<impl std::io::Read + Send + 'static>) -> Self {
        let bytes = Arc::new(Mutex::new(Vec::new()));
        let Some(mut source) = source else { return Self { bytes, reader: None } };
        let sink = Arc::clone(&bytes);
        let reader = std::thread::spawn(move || {
            let mut buffer = [0; 8192];
            while let Ok(length @ 1..) = source.read(&mut buffer) {
                sink.lock().unwrap().extend_from_slice(&buffer[..length]);
            }
        });
        Self { bytes, reader: Some(reader) }
    }

    fn so_far(&self) -> String {
        String::from_utf8_lossy(&self.bytes.lock().unwrap()).into_owned()
    }

    fn all(&mut self) -> String {
        if let Some(reader) = self.reader.take() {
            reader.join().unwrap();
        }
        self.so_far()
    }
}

impl Program {
    /// Starts a program.
    pub fn start(mut command: Command) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        Self::spawn(command)
    }

    /// Starts a program whose standard output and error are not captured, but go to a file or a pipe.
    pub fn start_into(mut command: Command, output: impl AsFd) -> Self {
        let copy = || output.as_fd().try_clone_to_owned().unwrap();
        command.stdout(copy()).stderr(copy());
        Self::spawn(command)
    }

    fn spawn(mut command: Command) -> Self {
        let command_line = format!("{command:?}");
        let mut child = command.spawn().unwrap_or_else(|error| panic!("{command_line}: {error}"));
        let (stdout, stderr) = (Stream::new(child.stdout.take()), Stream::new(child.stderr.take()));
        Self { child, command_line, stdout, stderr }
    }

    /// Its process id.
    pub fn pid(&self) -> i32 {
        i32::try_from(self.child.id()).unwrap()
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) {
        send_signal(self.pid(), signal).unwrap();
    }

    /// Sends another signal after a pause, because Multibeam ignores one that follows within half a second. The caller
    /// must have seen the effect of the previous signal.
    pub fn signal_again(&self, signal: Signal) {
        std::thread::sleep(std::time::Duration::from_millis(600));
        self.signal(signal);
    }

    /// Waits until its standard output or error contains a text.
    pub fn wait_for_text(&self, text: &str) {
        wait_for(text, || (self.stdout() + &self.stderr()).contains(text).then_some(()));
    }

    /// What it has written to standard output so far.
    pub fn stdout(&self) -> String {
        self.stdout.so_far()
    }

    /// What it has written to standard error so far.
    pub fn stderr(&self) -> String {
        self.stderr.so_far()
    }

    /// Waits until its standard output contains a text.
    pub fn wait_for_output(&self, text: &str) {
        wait_for(
            &format!("{text:?} from {}:\n{}{}", self.command_line, self.stdout(), self.stderr()),
            || self.stdout().contains(text).then_some(()),
        );
    }

    /// Whether it has ended.
    pub fn has_ended(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// Waits for the process to exit.
    pub fn wait(mut self) -> ProgramOutput {
        let started = Instant::now();
        let status = loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            if started.elapsed() > WAIT_TIMEOUT {
                let (out, err) = (self.stdout(), self.stderr());
                panic!("{} has not ended after {WAIT_TIMEOUT:?}:\n{out}\n{err}", self.command_line);
            }
            std::thread::sleep(std::time::Duration::from_millis(10));
        };
        ProgramOutput {
            command_line: self.command_line.clone(),
            status,
            stdout: self.stdout.all(),
            stderr: self.stderr.all(),
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            eprintln!(
                "--- {}\n{}{}",
                self.command_line,
                tail(&self.stdout()),
                tail(&self.stderr())
            );
        }
    }
}

/// The last lines of an output, so that a failed test can be understood from its log.
fn tail(text: &str) -> String {
    const LINES: usize = 30;
    let lines: Vec<&str> = text.lines().collect();
    let rest = &lines[lines.len().saturating_sub(LINES)..];
    rest.iter().map(|line| format!("  {line}\n")).collect()
}

impl ProgramOutput {
    /// Its exit status, or 128 plus the signal's number if a signal ended it.
    pub fn code(&self) -> i32 {
        self.status.code().or_else(|| Some(128 + self.status.signal()?)).unwrap()
    }

    /// Panics with all output unless it ended with this exit status.
    #[must_use = "or `let _ =`"]
    pub fn expect(self, code: i32) -> Self {
        let Self { command_line, stdout, stderr, .. } = &self;
        assert_eq!(self.code(), code, "{command_line}\n--- stdout\n{stdout}\n--- stderr\n{stderr}");
        self
    }
}
