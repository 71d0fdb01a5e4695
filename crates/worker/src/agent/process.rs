//! The shell around one suite process: its server, its guard, and the tasks that send its reports to the
//! ledger. The [`Driver`] decides how its requests are answered.

pub(super) mod extra;
mod gather;
mod hung;
pub(super) mod idle_waits;
mod interrupt;
mod observe;
mod polls;
mod restart;
mod stop;
mod turns;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use multibeam_ginkgo::protocol::{Answer, Request};
use multibeam_model::link::{ProcessNews, ProcessOrder, StopHow, WorkerMessage};
use multibeam_model::outcome::ProcessEnd;
use multibeam_text::with_causes;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;
use tracing::Instrument as _;

use self::hung::HungWatch;
use super::blocking::using_disk;
use super::cluster::Outage;
use super::ended::end_of;
use super::executions::Executions;
use super::start::{Context, StartError, Started, start};
use super::start_queue::{self, Inbox, Starts, ToProcess, TurnRequest};
use crate::driver::{Driver, Input, Output, Ticket};
use crate::spool::Loss;
use crate::suite::last_words::ErrorPipe;
use crate::suite::process::Control;
use crate::suite::server::Incoming;

/// How long a process may take to notice that it should abort, after it has read that answer. It only has to
/// take a lock in its own memory.
const ABORT_NOTICED: Duration = Duration::from_secs(1);

/// The results of the process's tasks.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "they are moved once, and few exist at a time")]
pub(super) enum Done {
    Input(Input),
    /// The cluster was checked after a failed spec.
    ClusterChecked(Ticket, Option<Outage>),
    /// The grace period of an interrupted process is over.
    GraceOver,
    /// A stage of the interrupt is over.
    InterruptTimer,
    /// A process that was held before a spec with an idle wait may go on.
    HoldOver,
    /// The aggregators refuse this worker's reports.
    CannotShip(String),
    /// There is nothing more to do.
    Answered,
}

/// Starts a suite process when it is its turn, and runs it to its end.
pub(super) async fn run(
    mut context: Context,
    node_flags: impl Future<Output = Vec<String>>,
    queue: (Starts, TurnRequest),
    inbox: mpsc::Receiver<ToProcess>,
) {
    let is_first = context.process.number.is_first();
    let stand_in = if is_first {
        extra::stand_in(&context.target.catalog, &context.start.serial_share)
    } else {
        None
    };
    context.start.serial_share.extend(stand_in);
    let mut inbox = Inbox::new(inbox);
    let (turn, node_flags) = start_queue::turn_after(node_flags, queue, &mut inbox).await.unzip();
    let mut replacements = context.cluster.as_ref().map(|cluster| cluster.replacements());
    let started = match node_flags {
        Some(node_flags) => using_disk(Box::pin(start(&context, node_flags))).await,
        None => Err(StartError::Stopped),
    };
    let started = match started {
        Ok(started) => started,
        Err(error) => {
            let end = ProcessEnd::NotStarted;
            let ended =
                ProcessNews::Ended { end, complete: false, last_output: with_causes(&error) };
            return tell(&context, ended).await;
        }
    };
    let map = Arc::clone(&context.target.map);
    let cluster = context.cluster.as_ref().map(|cluster| cluster.name().to_owned());
    let mut driver = Driver::new(context.process, map, cluster)
        .started_with(&context.start.serial_share, context.target.admission.clone());
    driver.detects_races = context.target.detects_races;
    driver.may_have_old_ledger = context.is_service;
    driver.knows_disruptive = context.target.knows_disruptive();
    if is_first {
        let catalog = &context.target.catalog;
        driver.add_extra(
            extra::unselected_groups(catalog),
            extra::marker_groups(catalog),
            stand_in,
        );
    }
    let mut nothing = Vec::new();
    for fact in &context.start.facts {
        driver.handle(Input::Fact(fact.clone()), &mut nothing);
    }
    let mut shell = Shell {
        control: started.handle.control(),
        replies: BTreeMap::new(),
        tickets: 0,
        tasks: JoinSet::new(),
        checks: JoinSet::new(),
        killed: false,
        interrupted: false,
        aborts: false,
        has_begun: false,
        hung: HungWatch::new(),
        polls: polls::IdlePolls::default(),
        errors: ErrorPipe::default(),
        kill_reason: None,
        last_reports: [Instant::now(); 2],
        exit: None,
        loss_told: None,
        waits: JoinSet::new(),
        signal: interrupt::Interrupt::default(),
        is_leaving: false,
        executions: Executions::default(),
        starting: None,
        patience: None,
        held: None,
        context,
    };
    shell.starting = turn.map(|turn| {
        shell.waits.spawn(async move {
            tokio::time::sleep(start_queue::LONGEST).await;
            drop(turn);
            Done::Answered
        })
    });
    shell.context.probes.begin();
    shell.live(driver, started, &mut replacements, &mut inbox).await;
}

pub(super) async fn tell(context: &Context, news: ProcessNews) {
    let (run, process) = (context.run.clone(), context.process);
    // If nobody listens, the worker is ending.
    let _ = context.news.send(WorkerMessage::Process { run, process, news }).await;
}

pub(super) struct Shell {
    pub(super) context: Context,
    control: Control,
    replies: BTreeMap<Ticket, oneshot::Sender<Answer>>,
    tickets: u64,
    /// Tasks that must be done before the process's end is reported.
    pub(super) tasks: JoinSet<Done>,
    /// Checks of the cluster after failed specs. They must also be done, unless the process is killed: then
    /// the failed spec counts as still running.
    pub(super) checks: JoinSet<Done>,
    /// Whether the coordinator ordered its kill.
    pub(super) killed: bool,
    /// Whether the process was interrupted, or is about to be. A second interrupt would abort its clean-up.
    interrupted: bool,
    /// Whether the process is interrupted as by Ginkgo's own server. Unlike a signal, that spares a clean-up in progress.
    aborts: bool,
    /// Whether Ginkgo has begun its suite, and so handles signals.
    has_begun: bool,
    hung: HungWatch,
    polls: polls::IdlePolls,
    pub(super) errors: ErrorPipe,
    /// Why the worker has killed it without an order.
    pub(super) kill_reason: Option<String>,
    /// When it reported the last two specs or nodes that ran. Credentials that were refused between the two can have
    /// failed the second, because a client renews its token only after a refusal.
    last_reports: [Instant; 2],
    /// How it has ended, until the worker knows that.
    pub(super) exit: Option<ProcessEnd>,
    /// The lost output that the coordinator knows about.
    loss_told: Option<Loss>,
    /// Tasks that are pointless once the process is gone.
    waits: JoinSet<Done>,
    executions: Executions,
    signal: interrupt::Interrupt,
    /// Whether the worker shuts down.
    pub(super) is_leaving: bool,
    /// Holds the process's turn to start until its first request.
    starting: Option<AbortHandle>,
    /// Dropping this ends the wait for the specs of other clusters.
    patience: Option<oneshot::Sender<()>>,
    /// The answer that waits until a probe is out of the way.
    held: Option<Output>,
}

impl Shell {
    async fn live(
        &mut self,
        mut driver: Driver,
        mut started: Started,
        replacements: &mut Option<watch::Receiver<()>>,
        inbox: &mut Inbox,
    ) {
        let mut out = Vec::new();
        let mut open = true;
        let mut ticks = hung::ticks();
        let mut loss = started.handle.loss();
        let mut memory = self.context.memory.add(started.handle.pid());
        loop {
            let input = tokio::select! {
                // Requests come before the end, because the last requests of a process still count.
                biased;
                Some(incoming) = started.requests.recv() => {
                    let Some(incoming) = self.polls.filter(incoming) else { continue };
                    let Some(incoming) = self.take_forced_report(incoming).await else { continue };
                    match &incoming.request {
                        Request::DidRun(report) => self.observe(report),
                        Request::SuiteWillBegin(_) => self.begin(),
                        Request::Abort => self.context.target.is_aborted.store(true, Relaxed),
                        Request::ProgressReport(report) => self.pass_on_progress(report),
                        // Ginkgo asks before each node.
                        Request::ShouldAbort => self.errors.follow(started.handle.pid()),
                        _ => {}
                    }
                    if self.watch_for_interrupt(&incoming.request, &mut driver, inbox).await {
                        let leave = self.leave(&mut driver);
                        driver.handle(leave, &mut out);
                    }
                    // Ginkgo asks this at the start of a node, which a signal would hit if it were held.
                    if (self.aborts || self.signal.is_on_its_way())
                        && matches!(incoming.request, Request::ShouldAbort)
                    {
                        let _ = incoming.reply.send(if self.aborts { Answer::Gone } else { Answer::Ok });
                        continue;
                    }
                    if self.waits_for_probe(&incoming.request) {
                        let _ = incoming.reply.send(Answer::TooEarly);
                        continue;
                    }
                    self.incoming(incoming).await
                }
                Some(error) = started.refusals.recv() => {
                    self.refuse(&error).await;
                    continue;
                }
                // Before the wait for the cluster, whose end would let the process go on.
                Some(()) = async { replacements.as_mut()?.changed().await.ok() } => {
                    self.restart_with_new_credentials(&driver).await;
                    continue;
                }
                Some(done) = self.tasks.join_next() => match self.done(done, &mut driver).await {
                    Some(input) => input,
                    None => continue,
                },
                Some(done) = self.checks.join_next() => match self.done(done, &mut driver).await {
                    Some(input) => input,
                    None => continue,
                },
                Some(done) = self.waits.join_next() => match self.done(done, &mut driver).await {
                    Some(input) => input,
                    None => continue,
                },
                message = inbox.recv(), if open => match message {
                    Some(ToProcess::Order(ProcessOrder::Stop(StopHow::Hung), _)) => {
                        self.hung.suspect();
                        self.context.probes.after_serial = None;
                        driver.retire(&mut out);
                        self.perform(&mut out).await;
                        continue;
                    }
                    Some(ToProcess::Order(order, contexts)) => {
                        self.executions.ordered(&order, contexts);
                        self.context.probes.has_had_group |= matches!(order, ProcessOrder::HandOut { .. });
                        self.stop(&order).await;
                        Input::Order(order)
                    }
                    Some(ToProcess::Fact(fact)) => Input::Fact(fact),
                    Some(ToProcess::Leave) => self.leave(&mut driver),
                    Some(ToProcess::Teardown(teardown)) => {
                        driver.set_teardown(teardown);
                        continue;
                    }
                    None => {
                        // The worker has forgotten the run.
                        open = false;
                        self.control.kill().await;
                        continue;
                    }
                },
                () = self.context.probes.out_of_the_way(), if self.held.is_some() => {
                    out.extend(self.held.take());
                    self.perform(&mut out).await;
                    continue;
                }
                _ = ticks.tick() => {
                    self.release_for_teardown(&driver).await;
                    self.check_assumed_interrupt(&driver).await;
                    self.probe_if_late(&driver);
                    let Some(input) = self.stop_if_hung(&driver).await else { continue };
                    input
                }
                Ok(()) = self.context.lease.changed() => {
                    let lease = *self.context.lease.borrow();
                    self.control.renew(lease).await;
                    continue;
                }
                () = self.context.progress.requested() => {
                    self.request_progress(started.handle.pid()).await;
                    continue;
                }
                Ok(()) = loss.changed() => {
                    self.tell_loss(&loss).await;
                    continue;
                }
                why = memory.has_to_end(), if self.kill_reason.is_none() => {
                    self.kill_reason = Some(why);
                    self.control.kill().await;
                    continue;
                }
                exit = started.handle.wait() => {
                    self.exit = Some(end_of(exit));
                    self.ship_rest(&mut driver, &mut out, inbox).await;
                    self.tell_loss(&loss).await;
                    self.end_probes(driver.running_spec().is_none(), inbox).await;
                    self.context.idle_waits.end().await;
                    using_disk(self.collect_files(&started.originals)).await;
                    self.end_observer().await;
                    let ended = self.ended(exit, &started.handle);
                    return self.end(driver, ended, inbox).await;
                }
            };
            let asked = turns::first_request(&input);
            driver.handle(input, &mut out);
            self.hold_for_probe(&driver, asked, &mut out);
            self.hold_before_idle_wait(&driver, &mut out);
            if self.interrupted {
                out.extend(self.held.take());
                out.extend(self.context.idle_waits.release());
                self.patience = None;
            }
            self.perform(&mut out).await;
        }
    }

    async fn incoming(&mut self, incoming: Incoming) -> Input {
        let Incoming { request, reply, .. } = incoming;
        if let Some(starting) = self.starting.take() {
            starting.abort();
        }
        let ticket = self.ticket();
        if !matches!(request, Request::ShouldAbort) {
            tracing::trace!(process = %self.context.process, request = request.name());
        }
        self.hung.asked(ticket, &request).await;
        self.polls.asked(ticket, &request);
        self.replies.insert(ticket, reply);
        Input::Request { ticket, request }
    }

    pub(super) fn ticket(&mut self) -> Ticket {
        self.tickets += 1;
        Ticket(self.tickets)
    }

    pub(super) async fn done(
        &mut self,
        done: Result<Done, tokio::task::JoinError>,
        driver: &mut Driver,
    ) -> Option<Input> {
        match done {
            Ok(Done::Input(input)) => Some(input),
            Ok(Done::ClusterChecked(ticket, outage)) => {
                if outage == Some(Outage::Login) {
                    driver.clear_disruptive_spec();
                }
                Some(Input::ClusterChecked { ticket, unreachable: outage.is_some() })
            }
            Ok(Done::GraceOver) => {
                self.end_grace().await;
                None
            }
            Ok(Done::CannotShip(message)) => {
                tell(&self.context, ProcessNews::Mismatch { message }).await;
                self.control.kill().await;
                None
            }
            Ok(Done::HoldOver) => {
                let answer = self.context.idle_waits.release();
                self.perform(&mut Vec::from_iter(answer)).await;
                None
            }
            Ok(Done::InterruptTimer) => {
                self.advance_interrupt().await;
                None
            }
            Ok(Done::Answered) => None,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => None,
        }
    }

    pub(super) async fn perform(&mut self, out: &mut Vec<Output>) {
        for output in out.drain(..) {
            match output {
                Output::Answer(ticket, answer) if self.signal.is_on_its_way() => {
                    self.signal.hold(ticket, answer)
                }
                Output::Answer(ticket, answer) => {
                    self.hung.answered(ticket);
                    self.polls.answered(ticket);
                    // The process may be gone.
                    let _ = self.replies.remove(&ticket).map(|reply| reply.send(answer));
                }
                Output::Ship(ticket, shipment) => {
                    let shipper = self.context.shipper.clone();
                    let session = self.context.process.session;
                    let span = self.executions.shipping(&shipment);
                    let shipped = async move {
                        match shipper.ship(shipment, session).await {
                            Ok(reply) => Done::Input(Input::Shipped { ticket, reply }),
                            Err(error) => Done::CannotShip(error.to_string()),
                        }
                    };
                    self.tasks.spawn(shipped.instrument(span));
                }
                Output::CheckCluster(ticket) => {
                    self.context.probes.note_failure();
                    let (cluster, since) = (self.context.cluster.clone(), self.last_reports[0]);
                    self.checks.spawn(async move {
                        let outage = async { cluster?.outage(since).await };
                        Done::ClusterChecked(ticket, outage.await)
                    });
                }
                Output::AwaitCluster(ticket) => {
                    let cluster = self.context.cluster.clone();
                    self.waits.spawn(async move {
                        if let Some(cluster) = cluster {
                            cluster.answers().await;
                        }
                        Done::Input(Input::ClusterBack { ticket })
                    });
                }
                Output::AwaitAbort(ticket) => {
                    self.waits.spawn(async move {
                        tokio::time::sleep(ABORT_NOTICED).await;
                        Done::Input(Input::AbortSeen { ticket })
                    });
                }
                Output::KeepReport(report) => {
                    self.context.reports.keep(&self.context.run, self.context.process, report);
                }
                Output::GatherReports(ticket) => self.gather_reports(ticket),
                Output::News(news) => {
                    self.executions.on_news(&news);
                    self.context.observer.iter().for_each(|observer| observer.on_news(&news));
                    tell(&self.context, news).await;
                }
            }
        }
    }
}
