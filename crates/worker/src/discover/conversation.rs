//! Leads a suite process through a probe.

use std::path::PathBuf;
use std::time::Duration;

use multibeam_ginkgo::probe::{Probe, ProbeError, ProbeOutcome, Step};
use multibeam_ginkgo::protocol::{Answer, MessageError, Request};
use nix::sys::signal::kill;
use nix::unistd::Pid;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::DiscoverError;
use super::steps::Steps;
use crate::guard::wire::{Exit, Signal};
use crate::suite::process::Handle;
use crate::suite::server::{Incoming, Server};

/// How long a suite may take to notice an interrupt. If it notices at all, that takes milliseconds.
const INTERRUPT_TIMEOUT: Duration = Duration::from_secs(30);

/// How a probe's process ended, and what the probe found.
pub(super) struct Talk {
    pub(super) handle: Handle,
    pub(super) exit: Exit,
    /// Whether it called the server, which means that it is a suite built with Ginkgo 2.
    pub(super) called: bool,
    pub(super) outcome: Result<ProbeOutcome, ProbeError>,
}

/// Starts a process with the arguments that `args` returns for its server's URL, and answers its requests
/// until it ends.
pub(super) async fn talk(
    steps: &Steps<'_>,
    spool: &str,
    probe: Probe,
    args: impl FnOnce(&str) -> Vec<String>,
) -> Result<Talk, DiscoverError> {
    let what = "open a port on the loopback interface";
    let mut server = Server::bind().await.map_err(DiscoverError::io(what))?;
    let refusals = server.refusals();
    let host = server.expect_process(1, steps.traits.protocol);
    let (incoming_tx, incoming) = mpsc::channel(1);
    let (stop, stopped) = oneshot::channel::<()>();
    let serving = server.run(incoming_tx, async {
        // Sending and dropping both mean stop.
        let _ = stopped.await;
    });
    tokio::pin!(serving);
    let handle = steps.start(spool, args(&host), steps.options.timeout).await?;
    let mut alive = KillOnDrop(Some(Pid::from_raw(handle.pid())));
    let output = Output::new(&handle);
    // As a task it runs on the thread of its connection. Otherwise each request would have to wake another one.
    let mut conversation = JoinSet::new();
    conversation.spawn(async move {
        let talk = Conversation { output, handle, incoming, refusals, held: None };
        let talk = talk.lead(probe).await;
        drop(stop);
        talk
    });
    let (mut talks, ()) = tokio::join!(conversation.join_all(), &mut serving);
    alive.0 = None;
    match talks.remove(0) {
        Err(error @ MessageError::TooLarge { .. }) => {
            let what = format!("list the specs of {}", steps.suite().display());
            Err(DiscoverError::io(what)(std::io::Error::other(error)))
        }
        Err(error) => Err(steps.unknown_protocol(error.to_string()).await),
        Ok(Talk { outcome: Err(ProbeError::Unexpected { request }), .. })
            if request == Request::Counter.name() =>
        {
            let detail = "it asks for the next specs without having reported the last ones";
            Err(steps.unknown_protocol(detail.to_owned()).await)
        }
        Ok(talk) => Ok(talk),
    }
}

/// Kills the process of a discovery that is given up, before its server is gone. Without a server it would run its nodes.
struct KillOnDrop(Option<Pid>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        // It may have ended a moment ago.
        let _ = self.0.map(|pid| kill(pid, nix::sys::signal::SIGKILL));
    }
}

struct Conversation {
    handle: Handle,
    output: Output,
    incoming: mpsc::Receiver<Incoming>,
    refusals: mpsc::Receiver<MessageError>,
    /// The request that is held so that the process waits, and until when.
    held: Option<(oneshot::Sender<Answer>, Instant)>,
}

impl Conversation {
    async fn lead(mut self, mut probe: Probe) -> Result<Talk, MessageError> {
        let (mut called, mut failure) = (false, None);
        let exit = loop {
            let until = self.held.as_ref().map(|(_, until)| *until);
            let overdue = sleep_until(until.unwrap_or_else(Instant::now));
            let error = tokio::select! {
                exit = self.handle.wait() => break exit,
                Some(message) = self.incoming.recv() => {
                    called = true;
                    if matches!(message.request, Request::SuiteWillBegin(_)) {
                        self.output.look();
                    }
                    let captured = matches!(message.request, Request::ShouldAbort)
                        && self.output.is_captured();
                    match next_step(&mut probe, &mut failure, message.request, captured) {
                        Ok(step) => {
                            self.take(step, message.reply).await;
                            continue;
                        }
                        Err(error) => error,
                    }
                }
                Some(error) = self.refusals.recv() => {
                    self.handle.kill().await;
                    self.handle.wait().await;
                    return Err(error);
                }
                () = overdue, if until.is_some() => ProbeError::NotQuiet,
            };
            failure.get_or_insert(error);
            self.held = None;
            self.handle.kill().await;
        };
        let outcome = failure.map_or_else(|| probe.finish(), Err);
        Ok(Talk { handle: self.handle, exit, called, outcome })
    }

    /// A killed process does not get the answer, which does no harm.
    async fn take(&mut self, step: Step, reply: oneshot::Sender<Answer>) {
        match step {
            Step::Answer(answer) => {
                let _ = reply.send(answer);
            }
            Step::Hold => {
                self.held = Some((reply, Instant::now() + INTERRUPT_TIMEOUT));
                self.interrupt().await;
            }
            Step::Interrupt(answer) => {
                let _ = reply.send(answer);
                self.interrupt().await;
            }
            Step::Release(answer) => {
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

/// What to do after a request. A process whose probe has failed is led to its end if that is safe, so that its `TestMain`
/// can clean up. `failure` keeps the reason then. After an error, the process has to be killed.
fn next_step(
    probe: &mut Probe,
    failure: &mut Option<ProbeError>,
    request: Request,
    captured: bool,
) -> Result<Step, ProbeError> {
    let beginning = matches!(request, Request::SuiteWillBegin(_)).then(|| request.clone());
    match probe.handle(request, captured) {
        Err(
            error @ (ProbeError::NothingSelected { .. }
            | ProbeError::NotQuiet
            | ProbeError::Aborted),
        ) => {
            failure.get_or_insert(error);
            let Some(beginning) = beginning else { return Ok(Step::Answer(Answer::Ok)) };
            *probe = Probe::glance();
            probe.handle(beginning, captured)
        }
        step => step,
    }
}

/// The standard output of a process.
struct Output {
    link: PathBuf,
    own: Option<PathBuf>,
}

impl Output {
    fn new(handle: &Handle) -> Self {
        Self { link: PathBuf::from(format!("/proc/{}/fd/1", handle.pid())), own: None }
    }

    /// Remembers the suite's output file. At the beginning of the suite, Ginkgo has not replaced it yet.
    fn look(&mut self) {
        self.own = std::fs::read_link(&self.link).ok();
    }

    /// Whether Ginkgo has replaced it with its own pipe.
    fn is_captured(&self) -> bool {
        std::fs::read_link(&self.link).ok() != self.own
    }
}
