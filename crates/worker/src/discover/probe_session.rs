//! Runs a discovery probe: starts a suite process, and answers its parallel-protocol requests so that it reveals its
//! specs.

use std::path::PathBuf;
use std::time::Duration;

use multibeam_ginkgo::probe::{Probe, ProbeAction, ProbeError, ProbeOutcome};
use multibeam_ginkgo::protocol::{Answer, MessageError, Request};
use multibeam_ginkgo::version::GinkgoVersion;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::DiscoverError;
use super::discoverer::Discoverer;
use crate::guard::wire::{Exit, Signal};
use crate::suite::process::SuiteProcessHandle;
use crate::suite::server::{IncomingRequest, Server};

/// How long a suite may take to notice an interrupt. If it notices at all, that takes milliseconds.
const INTERRUPT_TIMEOUT: Duration = Duration::from_secs(30);

/// How a probe's process ended, and what the probe found.
pub(super) struct ProbeRun {
    pub(super) handle: SuiteProcessHandle,
    pub(super) exit: Exit,
    /// Whether the process called the server, which shows that the suite is built with Ginkgo 2.
    pub(super) contacted_server: bool,
    /// The suite's Ginkgo, if the process got far enough to show it.
    pub(super) ginkgo: Option<GinkgoVersion>,
    pub(super) outcome: Result<ProbeOutcome, ProbeError>,
}

/// Starts a process with the arguments that `args` returns for its server's URL, and answers its requests
/// until it ends.
pub(super) async fn run_probe(
    discoverer: &Discoverer<'_>,
    log_name: &str,
    probe: Probe,
    args: impl FnOnce(&str) -> Vec<String>,
) -> Result<ProbeRun, DiscoverError> {
    let action = "open a port on the loopback interface";
    let mut server = Server::bind().await.map_err(DiscoverError::io(action))?;
    let message_errors = server.subscribe_message_errors();
    let host = server.expect_process(1, discoverer.traits.protocol);
    let (incoming_tx, incoming) = mpsc::channel(1);
    let (stop, stopped) = oneshot::channel::<()>();
    let serving = server.run(incoming_tx, async {
        // Sending and dropping both mean stop.
        let _ = stopped.await;
    });
    tokio::pin!(serving);
    let handle = discoverer.start_suite(log_name, args(&host), discoverer.options.timeout).await?;
    let mut kill_guard = KillOnDrop(Some(Pid::from_raw(handle.pid())));
    let output = StdoutTracker::new(&handle);
    // Run the session as a spawned task, so that Tokio can keep it on the same thread as the task that serves the
    // connection. Otherwise each request would have to wake another thread.
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        let session = ProbeSession { output, handle, incoming, message_errors, held: None };
        let session = session.run(probe).await;
        drop(stop);
        session
    });
    let (mut results, ()) = tokio::join!(tasks.join_all(), &mut serving);
    kill_guard.0 = None;
    match results.remove(0) {
        Err(error @ MessageError::TooLarge { .. }) => {
            let action = format!("list the specs of {}", discoverer.suite_path().display());
            Err(DiscoverError::io(action)(std::io::Error::other(error)))
        }
        Err(error) => Err(discoverer.unknown_protocol_error(error.to_string()).await),
        Ok(ProbeRun { outcome: Err(ProbeError::Unexpected { request }), .. })
            if request == Request::Counter.name() =>
        {
            let detail = "it asks for the next specs without having reported the last ones";
            Err(discoverer.unknown_protocol_error(detail.to_owned()).await)
        }
        Ok(session) => Ok(session),
    }
}

/// Kills the suite process of a cancelled discovery before the server stops. Without the server's answers, the process
/// would run its Ginkgo nodes.
struct KillOnDrop(Option<Pid>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        // It may have ended a moment ago.
        let _ = self.0.map(|pid| kill(pid, nix::sys::signal::SIGKILL));
    }
}

struct ProbeSession {
    handle: SuiteProcessHandle,
    output: StdoutTracker,
    incoming: mpsc::Receiver<IncomingRequest>,
    message_errors: mpsc::Receiver<MessageError>,
    /// The reply channel of a request that is left unanswered to pause the process, and the deadline for the process to
    /// notice its interrupt.
    held: Option<(oneshot::Sender<Answer>, Instant)>,
}

impl ProbeSession {
    /// Answers the process's requests until it exits. If the process ignores an interrupt, the probe fails with
    /// `NotQuiet`, which means that the specs cannot be listed without running Ginkgo nodes.
    async fn run(mut self, mut probe: Probe) -> Result<ProbeRun, MessageError> {
        let mut contacted_server = false;
        let mut ginkgo = None;
        let mut failure = None;
        let exit = loop {
            let deadline = self.held.as_ref().map(|(_, deadline)| *deadline);
            let overdue = sleep_until(deadline.unwrap_or_else(Instant::now));
            let error = tokio::select! {
                exit = self.handle.wait() => break exit,
                Some(message) = self.incoming.recv() => {
                    contacted_server = true;
                    if let Request::SuiteWillBegin(suite) = &message.request {
                        ginkgo = Some(suite.header.ginkgo);
                        self.output.record_original();
                    }
                    let is_stdout_captured = matches!(message.request, Request::ShouldAbort)
                        && self.output.is_captured();
                    match next_action(&mut probe, &mut failure, message.request, is_stdout_captured) {
                        Ok(action) => {
                            self.apply_action(action, message.reply).await;
                            continue;
                        }
                        Err(error) => error,
                    }
                }
                Some(error) = self.message_errors.recv() => {
                    self.handle.kill().await;
                    self.handle.wait().await;
                    return Err(error);
                }
                () = overdue, if deadline.is_some() => ProbeError::NotQuiet,
            };
            failure.get_or_insert(error);
            self.held = None;
            self.handle.kill().await;
        };
        let outcome = failure.map_or_else(|| probe.finish(), Err);
        Ok(ProbeRun { handle: self.handle, exit, contacted_server, ginkgo, outcome })
    }

    /// Executes the probe's action. Send errors are ignored, because the process may have been killed.
    async fn apply_action(&mut self, action: ProbeAction, reply: oneshot::Sender<Answer>) {
        match action {
            ProbeAction::Answer(answer) => {
                let _ = reply.send(answer);
            }
            ProbeAction::Hold => {
                self.held = Some((reply, Instant::now() + INTERRUPT_TIMEOUT));
                self.interrupt().await;
            }
            ProbeAction::Interrupt(answer) => {
                let _ = reply.send(answer);
                self.interrupt().await;
            }
            ProbeAction::Release(answer) => {
                let _ = reply.send(answer);
                if let Some((held, _)) = self.held.take() {
                    let _ = held.send(Answer::Ok);
                }
            }
        }
    }

    async fn interrupt(&self) {
        self.handle.signal(Signal::Interrupt).await;
        self.handle.signal(Signal::Progress).await;
    }
}

/// Chooses the response to a request. If the probe has failed, the process is allowed to finish when that is safe, so
/// that its `TestMain` can clean up, and `failure` records the reason. On `Err`, the process must be killed.
fn next_action(
    probe: &mut Probe,
    failure: &mut Option<ProbeError>,
    request: Request,
    is_stdout_captured: bool,
) -> Result<ProbeAction, ProbeError> {
    let start_request = matches!(request, Request::SuiteWillBegin(_)).then(|| request.clone());
    match probe.handle(request, is_stdout_captured) {
        Err(
            error @ (ProbeError::NothingSelected { .. }
            | ProbeError::NotQuiet
            | ProbeError::Aborted),
        ) => {
            failure.get_or_insert(error);
            let Some(start_request) = start_request else {
                return Ok(ProbeAction::Answer(Answer::Ok));
            };
            *probe = Probe::count_only();
            probe.handle(start_request, is_stdout_captured)
        }
        action => action,
    }
}

/// Detects whether Ginkgo has redirected a process's standard output.
struct StdoutTracker {
    link: PathBuf,
    original_target: Option<PathBuf>,
}

impl StdoutTracker {
    fn new(handle: &SuiteProcessHandle) -> Self {
        Self { link: PathBuf::from(format!("/proc/{}/fd/1", handle.pid())), original_target: None }
    }

    /// Records where stdout points. At the start of the suite, Ginkgo has not redirected it yet.
    fn record_original(&mut self) {
        self.original_target = std::fs::read_link(&self.link).ok();
    }

    /// Whether Ginkgo has redirected stdout to its own pipe.
    fn is_captured(&self) -> bool {
        std::fs::read_link(&self.link).ok() != self.original_target
    }
}
