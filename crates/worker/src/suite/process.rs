//! Spawns and controls one suite process through its guard, the parent process that kills it if the worker dies.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use multibeam_kubernetes::host::Executable;
use multibeam_model::run::DEFAULT_SPOOL_LIMIT;
use thiserror::Error;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::{mpsc, watch};

use crate::guard::clock::BootMillis;
use crate::guard::wire::{Exit, Order, Report, Signal};
use crate::guard::{EXEC_COMMAND, GUARD_COMMAND};
use crate::spool::{self, OutputLoss};

/// How many orders may be queued for a guard. The queue fills only if the guard stops reading. In that case the guard
/// also misses the renewals of its lease, the deadline at which it kills the suite.
const ORDER_QUEUE_CAPACITY: usize = 64;

/// How to start a guard.
#[derive(Debug, Clone)]
pub struct GuardProgram {
    program: Executable,
}

impl GuardProgram {
    /// Uses the current binary. Its `main` must pass its arguments to [`crate::guard::main`] if the first one is
    /// `GUARD_COMMAND` or `EXEC_COMMAND`.
    ///
    /// # Errors
    /// If there is no `/proc`.
    pub fn current_exe() -> io::Result<Self> {
        std::fs::read_link("/proc/self/exe")?;
        Ok(Self { program: Executable::current() })
    }

    /// Uses another binary that runs [`crate::guard::main`], for tests.
    pub fn at(path: impl Into<PathBuf>) -> Self {
        Self { program: Executable::at(path) }
    }

    /// Whether this first command-line argument means that [`crate::guard::main`] should run.
    pub fn is_command(argument: &std::ffi::OsStr) -> bool {
        argument == GUARD_COMMAND || argument == EXEC_COMMAND
    }
}

/// The command and settings for a suite process.
#[derive(Debug, Clone)]
pub struct Launch {
    /// The suite binary.
    pub program: PathBuf,
    /// The process's arguments.
    pub args: Vec<OsString>,
    /// Variables that are added to the environment that the suite inherits from the worker.
    pub env: Vec<(OsString, OsString)>,
    /// The working directory. Reports show it as the suite's path.
    pub directory: PathBuf,
    /// File for the process's standard output and error.
    pub spool: PathBuf,
    /// How many bytes of the beginning of its output are kept. The end is kept as well.
    pub spool_limit: u64,
    /// When the process is killed, unless the lease is renewed.
    pub lease: BootMillis,
    /// The process's `argv[0]`; `None` for its path.
    pub name: Option<OsString>,
    /// A file that the guard keeps open until the whole process tree has exited. A lock on the file lets other
    /// processes check whether the tree is still alive.
    pub alive: Option<std::sync::Arc<std::fs::File>>,
}

impl Launch {
    /// A process of a suite that speaks the parallel protocol over HTTP.
    pub fn new(program: &Path, directory: &Path, spool: &Path, lease: BootMillis) -> Self {
        Self {
            program: program.into(),
            args: Vec::new(),
            env: vec![("GINKGO_PARALLEL_PROTOCOL".into(), "HTTP".into())],
            directory: directory.into(),
            spool: spool.into(),
            spool_limit: DEFAULT_SPOOL_LIMIT,
            lease,
            name: None,
            alive: None,
        }
    }

    /// Adds arguments.
    #[must_use]
    pub fn args<A: Into<OsString>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: impl Into<OsString>, value: impl Into<OsString>) -> Self {
        self.env.push((name.into(), value.into()));
        self
    }
}

/// Why a suite process does not run.
#[derive(Debug, Error)]
pub enum SpawnError {
    /// The guard cannot be started.
    #[error("cannot start the guard {program}")]
    Guard {
        /// Path of the guard's program.
        program: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// The guard was started, but the suite cannot be.
    #[error("cannot start {program}: {reason}")]
    Suite {
        /// Path of the suite binary.
        program: PathBuf,
        /// The reason from the guard.
        reason: String,
    },
}

/// A running suite process. Once the handle and all clones of its [`Control`] are dropped, the pipe to the guard
/// closes, and the guard kills the whole process tree.
#[derive(Debug)]
pub struct SuiteProcessHandle {
    control: Control,
    exit: watch::Receiver<Option<Exit>>,
    loss: watch::Receiver<Option<OutputLoss>>,
    pid: i32,
    spool: PathBuf,
}

/// Sends orders to a guard. Can be cloned.
#[derive(Debug, Clone)]
pub struct Control {
    orders: mpsc::Sender<Order>,
    /// The process id of the guard.
    guard_pid: Option<u32>,
}

impl Control {
    /// Whether the guard has received SIGINT or SIGTERM.
    pub(crate) fn is_guard_interrupted(&self) -> bool {
        self.guard_pid.is_some_and(crate::guard::signals::has_pending_interrupt)
    }

    /// Renews the lease. Does nothing if the process has exited.
    pub async fn renew(&self, lease: BootMillis) {
        let _ = self.orders.send(Order::Lease(lease)).await;
    }

    /// Sends a signal to the suite process itself.
    pub async fn signal(&self, signal: Signal) {
        let _ = self.orders.send(Order::Signal(signal)).await;
    }

    /// Kills the process and everything below it.
    pub async fn kill(&self) {
        let _ = self.orders.send(Order::Kill).await;
    }
}

impl SuiteProcessHandle {
    /// A clone of the process's control, for other tasks.
    pub fn control(&self) -> Control {
        self.control.clone()
    }

    /// Process id of the suite.
    pub fn pid(&self) -> i32 {
        self.pid
    }

    /// Renews the lease.
    pub async fn renew(&self, lease: BootMillis) {
        self.control.renew(lease).await;
    }

    /// Sends a signal to the suite process itself.
    pub async fn signal(&self, signal: Signal) {
        self.control.signal(signal).await;
    }

    /// Kills the process and everything below it. [`Self::wait`] returns when that is done.
    pub async fn kill(&self) {
        self.control.kill().await;
    }

    /// Waits until the process and all its descendants have exited. Cancel safe, and may be called again afterwards.
    pub async fn wait(&mut self) -> Exit {
        match self.exit.wait_for(Option::is_some).await {
            Ok(exit) => exit.unwrap_or(Exit::GuardLost),
            // The task that owns the guard has exited, and the guard with it.
            Err(_) => Exit::GuardLost,
        }
    }

    /// Watches how much of the process's output has been dropped. The amount is final only once the process has exited.
    pub fn watch_output_loss(&self) -> watch::Receiver<Option<OutputLoss>> {
        self.loss.clone()
    }

    /// The last `length` bytes of the process's output. While the process runs, this lacks any tail that the guard
    /// still holds in memory.
    pub fn output_tail(&self, length: u64) -> String {
        spool::read_tail(&self.spool, length)
    }
}

/// Starts a suite process under a guard and waits until it runs.
///
/// If the file cannot be executed, as with a text file, this still succeeds. The process then exits at once with status
/// 126, and prints the reason to its output.
///
/// # Errors
/// [`SpawnError`].
pub async fn spawn(guard: &GuardProgram, launch: Launch) -> Result<SuiteProcessHandle, SpawnError> {
    spawn_without_env(guard, launch, &[]).await
}

/// Starts a process that does not inherit some environment variables. [`Launch::env`] can still set them.
pub(crate) async fn spawn_without_env(
    guard: &GuardProgram,
    launch: Launch,
    removed_variables: &[OsString],
) -> Result<SuiteProcessHandle, SpawnError> {
    let guard_error = |source| SpawnError::Guard { program: guard.program.file().into(), source };
    let liveness_file = match &launch.alive {
        // Pass the file as the guard's standard error, which is otherwise unused, and which the suite does not inherit.
        Some(file) => file.try_clone().map_err(guard_error)?.into(),
        None => Stdio::null(),
    };
    let mut command = Command::from(guard.program.command());
    for name in removed_variables {
        command.env_remove(name);
    }
    let mut child = command
        .arg(GUARD_COMMAND)
        .arg(&launch.spool)
        .arg(launch.spool_limit.to_string())
        .arg(launch.lease.0.to_string())
        .arg(launch.name.as_deref().unwrap_or(launch.program.as_os_str()))
        .arg(&launch.program)
        .args(&launch.args)
        .envs(std::path::absolute(&launch.directory).map(|directory| ("PWD", directory)))
        .envs(launch.env.iter().map(|(name, value)| (name, value)))
        .current_dir(&launch.directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(liveness_file)
        .spawn()
        .map_err(guard_error)?;
    let stdin = child.stdin.take().expect("standard input was asked for");
    let stdout = child.stdout.take().expect("standard output was asked for");

    let mut reports = GuardReportReader { lines: BufReader::new(stdout).lines() };
    let suite_error =
        |reason: String| SpawnError::Suite { program: launch.program.clone(), reason };
    let pid = match reports.next().await {
        Some(Report::Started(pid)) => pid,
        Some(Report::NotStarted(reason)) => {
            let _ = child.wait().await;
            return Err(suite_error(reason));
        }
        Some(_) | None => return Err(suite_error("the guard exited during start-up".to_owned())),
    };

    let (orders_tx, orders_rx) = mpsc::channel(ORDER_QUEUE_CAPACITY);
    let control = Control { orders: orders_tx, guard_pid: child.id() };
    let (exit_tx, exit_rx) = watch::channel(None);
    let (loss_tx, loss_rx) = watch::channel(None);
    #[expect(
        clippy::disallowed_methods,
        reason = "it ends with the guard, which ends when `orders_tx` is dropped, and must not end \
                  earlier: it reaps the guard and tells the exit"
    )]
    tokio::spawn(relay_guard_io(
        child,
        stdin,
        reports,
        orders_rx,
        Senders { exit: exit_tx, loss: loss_tx },
    ));
    Ok(SuiteProcessHandle { control, exit: exit_rx, loss: loss_rx, pid, spool: launch.spool })
}

struct GuardReportReader {
    lines: tokio::io::Lines<BufReader<ChildStdout>>,
}

impl GuardReportReader {
    /// The next report; `None` if the guard has exited.
    async fn next(&mut self) -> Option<Report> {
        loop {
            let line = self.lines.next_line().await.ok()??;
            match Report::parse(&line) {
                Some(report) => return Some(report),
                None => tracing::warn!(%line, "unknown line from a guard"),
            }
        }
    }
}

/// The channels that publish a guard's reports to the [`SuiteProcessHandle`].
struct Senders {
    exit: watch::Sender<Option<Exit>>,
    loss: watch::Sender<Option<OutputLoss>>,
}

async fn relay_guard_io(
    mut child: Child,
    stdin: ChildStdin,
    mut reports: GuardReportReader,
    mut orders: mpsc::Receiver<Order>,
    senders: Senders,
) {
    let mut stdin = Some(stdin);
    let exit = loop {
        tokio::select! {
            report = reports.next() => match report {
                Some(Report::Ended(exit)) => break exit,
                Some(Report::Lost(loss)) => {
                    tracing::warn!(bytes = loss.bytes, error = loss.error, "output is not kept");
                    senders.loss.send_replace(Some(loss));
                }
                Some(_) => {}
                None => break Exit::GuardLost,
            },
            order = orders.recv(), if stdin.is_some() => {
                let sent = match (order, &mut stdin) {
                    (Some(order), Some(pipe)) => {
                        pipe.write_all(format!("{order}\n").as_bytes()).await.is_ok()
                    }
                    _ => false,
                };
                if !sent {
                    // Close the guard's stdin, which makes it kill the process tree.
                    stdin = None;
                }
            }
        }
    };
    drop(stdin);
    let _ = child.wait().await;
    senders.exit.send_replace(Some(exit));
}
