//! The entry point of the guard, which kills a suite's process tree if its worker dies. Several blocking threads feed
//! one event loop.

use std::ffi::OsString;
use std::io::{self, BufRead as _, Write as _};
use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use multibeam_kubernetes::host::Executable;
use nix::sys::signal::{Signal as UnixSignal, kill};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{Pid, getpid, setsid};

use super::clock::BootMillis;
use super::wire::{Exit, Order, Report, Signal};
use super::{child, tree};
use crate::spool::Spool;

/// First argument of a guard: `multibeam guard SPOOL LIMIT LEASE NAME PROGRAM ARGS...`. SPOOL is the file for the
/// suite's output, and LIMIT its size limit. LEASE is the time at which the suite is killed unless the worker renews
/// it. NAME becomes the suite's `argv[0]`.
pub(crate) const GUARD_COMMAND: &str = "guard";

/// First argument of the helper process through which the guard starts the suite. See the `child` module.
pub(crate) const EXEC_COMMAND: &str = "guard-exec";

/// How often the tree is searched for remaining processes while it is being killed.
const KILL_INTERVAL: Duration = Duration::from_millis(20);

/// How often the lease deadline is checked. A single long timeout would not do: timeouts pause while the host is
/// suspended, but the lease's clock keeps running.
const CLOCK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a guard, or the exec helper between a guard and its suite. `args` start with `GUARD_COMMAND` or
/// `EXEC_COMMAND`. The calling process must not have started any threads.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let mut args = args.into_iter();
    let command = args.next().unwrap_or_default();
    if command == EXEC_COMMAND {
        let Err(error) = child::exec(args);
        // Standard error goes to the suite's output file. Shells use the same exit status for "cannot be
        // executed".
        eprintln!("multibeam: cannot start the suite: {error}");
        return ExitCode::from(126);
    }
    match GuardArgs::parse(args) {
        Some(guard_args) => {
            guard_args.run();
            ExitCode::SUCCESS
        }
        None => {
            send_report(&Report::NotStarted(
                "expected guard SPOOL LIMIT LEASE NAME PROGRAM ARGS...".into(),
            ));
            ExitCode::FAILURE
        }
    }
}

struct GuardArgs {
    spool: PathBuf,
    spool_limit: u64,
    lease: BootMillis,
    command: Vec<OsString>,
}

enum Event {
    Order(Order),
    /// The worker has closed its end, or has died.
    WorkerDisconnected,
    SuiteEnded(Exit),
    /// The guard has no child left. Orphans become its children, so nothing of the tree is alive.
    TreeExited,
}

impl GuardArgs {
    fn parse(mut args: impl Iterator<Item = OsString>) -> Option<Self> {
        fn number(arg: Option<OsString>) -> Option<u64> {
            arg?.to_str()?.parse().ok()
        }
        Some(Self {
            spool: args.next()?.into(),
            spool_limit: number(args.next())?,
            lease: BootMillis(number(args.next())?),
            command: Some(args.collect()).filter(|command: &Vec<_>| command.len() >= 2)?,
        })
    }

    fn run(self) {
        // Start a new session, out of reach of Ctrl-C. This only fails if the guard already leads its own process
        // group, which the terminal's signals do not reach either.
        let _ = setsid();
        let prepared = nix::sys::prctl::set_child_subreaper(true)
            .and_then(|()| super::signals::blocked_signals().thread_block())
            .map_err(io::Error::from)
            .and_then(|()| Spool::create(&self.spool, self.spool_limit))
            .and_then(|spool| Ok((spool, io::pipe()?)));
        let (mut spool, (output, input)) = match prepared {
            Ok(prepared) => prepared,
            Err(error) => {
                let spool = self.spool.display();
                return send_report(&Report::NotStarted(format!(
                    "cannot write to the spool file {spool}: {error}"
                )));
            }
        };
        let suite = match start(&self.command, input) {
            Ok(suite) => suite,
            Err(error) => return send_report(&Report::NotStarted(error.to_string())),
        };
        send_report(&Report::Started(suite.as_raw()));

        let output_copier = thread::spawn(move || {
            spool.drain(output, |loss| send_report(&Report::Lost(loss)));
            let (_, loss) = spool.finish();
            loss
        });
        let (events_tx, events) = channel();
        let orders_tx = events_tx.clone();
        // This thread ends with the process, because it may be blocked in a read for ever.
        thread::spawn(move || forward_orders(&orders_tx));
        let reaper = thread::spawn(move || reap(suite, &events_tx));

        let exit = supervise(suite, self.lease, &events);
        reaper.join().expect("the reaper does not panic");
        // All writers are dead, so the thread that copies the output reaches the end of the pipe.
        if let Some(loss) = output_copier.join().expect("the pump does not panic") {
            send_report(&Report::Lost(loss));
        }
        send_report(&Report::Ended(exit));
    }
}

/// Starts the suite in a process group of its own. Must be called on the main thread, because the kernel sends the
/// suite its parent-death signal as soon as the thread that started it exits.
fn start(command: &[OsString], output: io::PipeWriter) -> io::Result<Pid> {
    use std::os::unix::process::CommandExt as _;

    // The pipe becomes the child's stdout and stderr. The guard must not keep a write end open, or the reader would
    // never see EOF.
    let errors = output.try_clone()?;
    let child = Executable::current()
        .command()
        .arg(EXEC_COMMAND)
        .arg(getpid().to_string())
        .args(command)
        .stdin(Stdio::null())
        .stdout(output)
        .stderr(errors)
        .process_group(0)
        .spawn()?;
    // The `Child` is not waited for here: `reap` waits for all children.
    Ok(Pid::from_raw(i32::try_from(child.id()).expect("process ids fit")))
}

fn forward_orders(events: &Sender<Event>) {
    for line in io::stdin().lock().lines() {
        let Ok(line) = line else { break };
        // Unknown orders from a newer worker are ignored. The lease still applies.
        if let Some(order) = Order::parse(&line)
            && events.send(Event::Order(order)).is_err()
        {
            return;
        }
    }
    // The event loop may have ended already.
    let _ = events.send(Event::WorkerDisconnected);
}

/// Reaps the suite process, and every orphan that this process has adopted.
fn reap(suite: Pid, events: &Sender<Event>) {
    loop {
        let exit = match waitpid(None, None) {
            Ok(WaitStatus::Exited(pid, code)) if pid == suite => Exit::Code(code),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == suite => Exit::Signal(signal as i32),
            Ok(_) | Err(nix::Error::EINTR) => continue,
            Err(_) => break,
        };
        if events.send(Event::SuiteEnded(exit)).is_err() {
            return;
        }
    }
    let _ = events.send(Event::TreeExited);
}

/// Executes the worker's orders and enforces the lease, until the whole process tree has exited. When the suite process
/// exits, its remaining descendants are killed.
fn supervise(suite: Pid, mut lease: BootMillis, events: &Receiver<Event>) -> Exit {
    // Set when the guard decides to kill the process tree.
    let mut kill_reason: Option<Exit> = None;
    let mut suite_exit: Option<Exit> = None;
    loop {
        let wait = match kill_reason.or(suite_exit) {
            Some(_) => {
                tree::kill_descendants(getpid());
                KILL_INTERVAL
            }
            None => lease.saturating_duration_since(BootMillis::now()).min(CLOCK_INTERVAL),
        };
        match events.recv_timeout(wait) {
            Ok(Event::Order(Order::Lease(deadline))) => lease = deadline,
            Ok(Event::Order(Order::Signal(signal))) if suite_exit.is_none() => {
                let signal = match signal {
                    Signal::Interrupt => UnixSignal::SIGINT,
                    Signal::Progress => UnixSignal::SIGUSR1,
                };
                // It may have ended a moment ago.
                let _ = kill(tree::behind_wrappers(suite), signal);
            }
            Ok(Event::Order(Order::Signal(_))) => {}
            Ok(Event::Order(Order::Kill) | Event::WorkerDisconnected) => {
                kill_reason = kill_reason.or(Some(Exit::Killed));
            }
            Ok(Event::SuiteEnded(exit)) => suite_exit = Some(exit),
            // If the suite ended by itself, that is reported, even if a kill was ordered meanwhile.
            Ok(Event::TreeExited) | Err(RecvTimeoutError::Disconnected) => {
                let natural_exit =
                    suite_exit.filter(|exit| *exit != Exit::Signal(UnixSignal::SIGKILL as i32));
                return natural_exit.or(kill_reason).or(suite_exit).unwrap_or(Exit::GuardLost);
            }
            Err(RecvTimeoutError::Timeout) => {}
        }
        if kill_reason.is_none()
            && suite_exit.is_none()
            && lease.saturating_duration_since(BootMillis::now()).is_zero()
        {
            kill_reason = Some(Exit::LeaseExpired);
        }
    }
}

/// Sends a report to the worker. Write errors are ignored, because the worker's exit is detected by EOF on stdin.
fn send_report(report: &Report) {
    let mut out = io::stdout().lock();
    let _ = writeln!(out, "{report}").and_then(|()| out.flush());
}
