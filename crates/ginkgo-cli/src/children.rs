//! Starts suite processes as `ginkgo` does, waits for them, and forwards interrupts.
//!
//! The processes stay in Multibeam's process group, so that they can use the terminal and receive its Ctrl-C. A signal
//! sent to Multibeam alone must be forwarded to them. A signal sent to the whole group must not be forwarded: the
//! processes would get it twice, and Ginkgo skips the clean-up at the second interrupt.
//!
//! A watchdog shell in the same group tells the two cases apart: if the shell has died, the signal went to the whole
//! group. The watchdog also kills the processes if Multibeam is killed.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::process::{Child, ExitStatus, Stdio};
use std::time::Duration;

use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_worker::parent_pids;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// Answers `?` with an empty line. Any other line lists the processes to kill when the input ends.
const WATCHDOG_SCRIPT: &str = r#"trap '' HUP QUIT USR1
while read -r line; do if [ "$line" = '?' ]; then echo; else pids=$line; fi; done
kill -9 $pids"#;

/// Signals within this time count as one, because the `timeout` utility signals its child and then the whole process
/// group.
const SIGNAL_WINDOW: Duration = Duration::from_millis(30);

/// How long processes may take to write their reports after the second interrupt.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The processes of one suite. Dropping this value kills any that are still running.
pub(crate) struct ChildProcesses {
    /// The running processes, by start order.
    pids: BTreeMap<usize, Pid>,
    exits: JoinSet<(usize, io::Result<ExitStatus>)>,
    /// `None` on a host without a shell, where every interrupt is forwarded.
    watchdog: Option<Watchdog>,
    interrupts: watch::Receiver<u32>,
    /// Whether signals also go to the children of the processes.
    signals_grandchildren: bool,
    was_interrupted: bool,
    interrupt_at: Option<Instant>,
    kill_at: Option<Instant>,
}

impl ChildProcesses {
    /// Starts the commands.
    pub(crate) fn start(
        commands: impl IntoIterator<Item = Command>,
        interrupts: watch::Receiver<u32>,
    ) -> Result<Self, Error> {
        // Ignore SIGQUIT: after Ctrl-\, Go prints its stacks and exits, and Multibeam must survive to show them.
        // Tokio's signal handler stays installed after the listener is dropped.
        drop(signal(SignalKind::quit()));
        let mut pids = BTreeMap::new();
        let mut exits = JoinSet::new();
        for (index, mut command) in commands.into_iter().enumerate() {
            let mut child = command.kill_on_drop(true).spawn().map_err(|error| {
                let program = command.as_std().get_program().display();
                Error::input(format!("cannot start {program}")).caused_by(error)
            })?;
            pids.extend(child.id().map(|pid| (index, Pid::from_raw(pid.cast_signed()))));
            exits.spawn(async move { (index, child.wait().await) });
        }
        let watchdog = Watchdog::start();
        let interrupt_at = None;
        let kill_at = None;
        let mut children = Self {
            pids,
            exits,
            watchdog,
            interrupts,
            signals_grandchildren: false,
            was_interrupted: false,
            interrupt_at,
            kill_at,
        };
        children.update_watchdog();
        Ok(children)
    }

    /// Starts the real `ginkgo`. It forwards no signals, so its child processes are signalled directly.
    pub(crate) fn start_ginkgo(
        ginkgo: Command,
        interrupts: watch::Receiver<u32>,
    ) -> Result<Self, Error> {
        Ok(Self { signals_grandchildren: true, ..Self::start([ginkgo], interrupts)? })
    }

    /// The IDs of the running processes.
    pub(crate) fn pids(&self) -> impl Iterator<Item = Pid> {
        self.pids.values().copied()
    }

    /// Waits until a process exits, and returns its index and status. Waits forever if none is left. Cancel-safe.
    pub(crate) async fn next_exit(&mut self) -> Result<(usize, ExitStatus), Error> {
        loop {
            tokio::select! {
                Some(exit) = self.exits.join_next() => {
                    let (index, status) = exit.or_fail(ErrorKind::Environment)?;
                    self.pids.remove(&index);
                    self.update_watchdog();
                    return Ok((index, status.or_fail(ErrorKind::Environment)?));
                }
                Ok(()) = self.interrupts.changed() => {
                    self.interrupt_at.get_or_insert(Instant::now() + SIGNAL_WINDOW);
                }
                () = wait_and_clear_deadline(&mut self.interrupt_at) => self.interrupt(),
                () = wait_and_clear_deadline(&mut self.kill_at) => self.signal(Signal::SIGKILL),
            }
        }
    }

    /// Forwards an interrupt if the watchdog survived it. Otherwise the whole process group already got the signal, and
    /// only the watchdog is restarted. From the second interrupt on, also schedules a kill.
    fn interrupt(&mut self) {
        if self.watchdog.as_mut().is_none_or(Watchdog::is_alive) {
            self.signal(Signal::SIGINT);
        } else {
            self.watchdog = Watchdog::start();
            self.update_watchdog();
        }
        if std::mem::replace(&mut self.was_interrupted, true) {
            self.kill_at.get_or_insert(Instant::now() + REPORT_TIMEOUT);
        }
    }

    fn signal(&self, signal: Signal) {
        let mut grandchildren =
            if self.signals_grandchildren { parent_pids() } else { BTreeMap::new() };
        grandchildren.retain(|_, parent| self.pids().any(|pid| pid.as_raw() == *parent));
        for pid in self.pids().chain(grandchildren.into_keys().map(Pid::from_raw)) {
            // The process may have just exited.
            let _ = kill(pid, signal);
        }
    }

    fn update_watchdog(&mut self) {
        let pids: String = self.pids().map(|pid| format!("{pid} ")).collect();
        if let Some(watchdog) = &mut self.watchdog {
            watchdog.send(&pids);
        }
    }
}

/// Waits until `deadline`, and then clears it. Waits forever if it is `None`.
async fn wait_and_clear_deadline(deadline: &mut Option<Instant>) {
    let Some(due) = *deadline else { return std::future::pending().await };
    sleep_until(due).await;
    *deadline = None;
}

struct Watchdog(Child);

impl Watchdog {
    fn start() -> Option<Self> {
        let mut shell = std::process::Command::new("/bin/sh");
        shell
            .args(["-c", WATCHDOG_SCRIPT])
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        shell.stderr(Stdio::null()).spawn().ok().map(Self)
    }

    fn send(&mut self, line: &str) {
        // A signal may have ended the shell.
        let _ = self.0.stdin.as_mut().map(|input| input.write_all(format!("{line}\n").as_bytes()));
    }

    fn is_alive(&mut self) -> bool {
        self.send("?");
        self.0.stdout.as_mut().is_some_and(|output| output.read_exact(&mut [0]).is_ok())
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // Waiting closes the shell's input, which makes it exit.
        let _ = self.0.wait();
    }
}
