//! The driver decides what the worker answers one suite process. It does no I/O.
//!
//! Each process has its own driver. Its inputs are the requests of the process, the orders of the coordinator, and
//! the replies of the ledger. Its outputs are answers, shipments to the ledger, and news for the coordinator. The
//! shell around it (`agent::process`) owns the sockets and the child process.
//!
//! What it guarantees:
//! - A process is never more than two specs ahead of the ledger: the one that it runs, and one that passed and
//!   whose report is on its way. Any other `/did-run` is answered only when the report is durable
//!   (docs/decisions/0012).
//! - The coordinator gets news in the order in which things happened, and news of a report once that is durable
//!   (see [`journal`]).
//! - `/counter` never returns an index that was not assigned. If a process repeats that request it gets the same
//!   index. If it has run the group meanwhile, the specs without a report count as failed (see [`missing`]).
//! - A report that does not belong to the assigned group never counts, and stops the target.
//! - If a process crashes by itself, its spec fails and does not run again (see [`ended`]).

mod agreement;
mod convert;
mod deadline;
mod descriptions;
mod ended;
mod failure;
mod journal;
mod leaving;
mod message;
mod missing;
mod parallel;
mod recall;
mod reports;
mod retirement;
mod serial;
mod suite_map;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use multibeam_ginkgo::protocol::{Answer, BeforeSuite, Request};
use multibeam_ginkgo::report::ProgressReport;
use multibeam_model::command::Report;
use multibeam_model::link::{ProcessNews, ProcessOrder, SessionFact, StopHow};
use multibeam_model::{AttemptId, GroupId, ProcessId, SpecState};

pub(crate) use convert::is_own_failure;
use convert::{state_for, state_of};
use deadline::Deadline;
use descriptions::Descriptions;
use failure::SuiteEnd;
use journal::Journal;
pub(crate) use leaving::Teardown;
pub use message::{Ended, Input, Output, Shipment, Ticket};
use parallel::{Counter, Parallel};
use recall::Recall;
use retirement::Retirement;
use serial::Serial;
pub use suite_map::{Expected, SuiteMap};

/// A request whose answer depends on something in progress.
#[derive(Debug)]
enum Waiting {
    /// A report on its way to the ledger. `goes_on` says that the process does not wait for it.
    Report { attempt: AttemptId, failed: bool, done: ProcessNews, goes_on: bool },
    /// A suite node on its way to the ledger.
    SuiteNode { done: ProcessNews },
    /// A provisional report on its way to the ledger.
    Provisional,
    /// A fact on its way to the ledger.
    Fact { fact: SessionFact },
    /// A failed spec whose cluster is being checked before it is shipped.
    Check { report: Report, done: ProcessNews },
    /// A cluster that does not answer. The next spec would fail there as well.
    Cluster,
    /// The process must not continue before it is stopped.
    Stop,
}

/// Decides for one suite process.
#[derive(Debug)]
pub struct Driver {
    process: ProcessId,
    /// Whether failures are checked against the cluster's readiness.
    has_cluster: bool,
    cluster: String,
    map: Arc<SuiteMap>,
    parallel: Parallel,
    serial: Serial,
    journal: Journal,
    report_before_suite: Option<SpecState>,
    before_suite: Option<Bytes>,
    /// Whether process 1 has announced its before-suite as skipped.
    is_skip_announced: bool,
    /// How many suite nodes were reported so far.
    suite_nodes: u32,
    waiting: Vec<(Ticket, Waiting)>,
    /// A request that waits until the substitute for a missing report is durable.
    postponed: Option<(Ticket, Request)>,
    recall: Recall,
    stop: Option<StopHow>,
    /// Whether the worker shuts down. Specs that it interrupts run again elsewhere.
    leaving: bool,
    teardown: Teardown,
    /// What Ginkgo has said about the node that an interrupt has hit.
    pub(crate) progress_at_interrupt: Option<ProgressReport>,
    /// Whether the ledger may be of an earlier release, which knows no provisional reports.
    pub(crate) may_have_old_ledger: bool,
    /// Whether a spec or suite node has failed, counted or not.
    failed: bool,
    /// What the process has posted to `/suite-did-end`.
    suite: Option<SuiteEnd>,
    /// Whether a mismatch was reported. After that, nothing counts.
    refused: bool,
    descriptions: Descriptions,
    /// For process 1: how many selected specs its filters name, because they run elsewhere.
    excluded: Option<usize>,
    /// How many specs the process selects beyond the others. Only excluded ones whose names have changed may explain
    /// that.
    surplus: usize,
    /// Whether the process has passed over a selected spec for no known reason.
    has_skipped_oddly: bool,
    retirement: Retirement,
    deadline: Option<Deadline>,
    /// Whether the process has ended.
    is_gone: bool,
    /// Whether the suite was built with Go's race detector.
    pub(crate) detects_races: bool,
    /// Whether specs with the tag `[Disruptive]` have the cluster to themselves.
    pub(crate) knows_disruptive: bool,
    /// The report of such a spec that has failed, while its API server may be away.
    failed_disruptive: Option<Ticket>,
    /// Whether a failure of the process itself was shipped. The ledger takes only one.
    has_failed_itself: bool,
}

impl Driver {
    /// The driver of a process that is about to start. `cluster` is the name of the cluster; failures do not
    /// count while it does not answer. `None` if the suite uses none.
    #[must_use]
    pub fn new(process: ProcessId, map: Arc<SuiteMap>, cluster: Option<String>) -> Self {
        Self {
            process,
            has_cluster: cluster.is_some(),
            cluster: cluster.unwrap_or_default(),
            parallel: Parallel::new(Arc::clone(&map)),
            serial: Serial::new(Arc::clone(&map)),
            map,
            journal: Journal::default(),
            report_before_suite: None,
            before_suite: None,
            is_skip_announced: false,
            suite_nodes: 0,
            waiting: Vec::new(),
            postponed: None,
            recall: Recall::No,
            stop: None,
            leaving: false,
            teardown: Teardown::Denied,
            progress_at_interrupt: None,
            may_have_old_ledger: false,
            failed: false,
            suite: None,
            refused: false,
            descriptions: Descriptions::default(),
            excluded: None,
            surplus: 0,
            has_skipped_oddly: false,
            retirement: Retirement::No,
            deadline: None,
            is_gone: false,
            detects_races: false,
            knows_disruptive: false,
            failed_disruptive: None,
            has_failed_itself: false,
        }
    }

    /// Adds the serial groups that the process was started with, and the compressed admission of its target.
    pub(crate) fn started_with(self, share: &[GroupId], admission: Bytes) -> Self {
        let excluded = self.process.number.is_first().then(|| self.map.excluded_by(share));
        Self { excluded, descriptions: Descriptions::new(admission), ..self }
    }

    /// Lets the process go through groups that are not its own: `unselected` ones and `markers` for its reporting
    /// nodes, and a serial `stand_in` that its filters select.
    pub(crate) fn add_extra(
        &mut self,
        unselected: impl Iterator<Item = GroupId>,
        markers: Vec<GroupId>,
        stand_in: Option<GroupId>,
    ) {
        self.parallel.unselected.extend(unselected.chain(markers.iter().copied()));
        self.parallel.markers = markers;
        self.serial.stand_in = stand_in.and_then(|group| self.map.serial_place(group));
    }

    /// Takes one input and appends what follows to `out`.
    pub fn handle(&mut self, input: Input, out: &mut Vec<Output>) {
        match input {
            Input::Request { ticket, request } => self.receive(ticket, request, out),
            Input::Order(order) => self.order(order, out),
            Input::Fact(fact) => self.fact(fact),
            Input::Leave => {
                self.leaving = true;
                self.parallel.drop_queue();
                self.stop = self.stop.or(Some(StopHow::Interrupt));
                self.end_by_answers(out);
            }
            Input::Shipped { ticket, reply } => self.shipped(ticket, &reply, out),
            Input::ClusterChecked { ticket, unreachable } => {
                self.cluster_checked(ticket, unreachable, out);
            }
            Input::ClusterBack { ticket } => {
                if let Some(Waiting::Cluster) = self.take_waiting(ticket)
                    && !self.recall.holds(ticket)
                {
                    self.go_on(ticket, out);
                }
            }
            Input::AbortSeen { ticket } => {
                if let Recall::Answered(held) = self.recall
                    && held == ticket
                {
                    self.let_go_recalled(out);
                }
            }
            Input::Ended(ended) => self.ended(ended, out),
            Input::Closed => self.journal.close(out),
        }
        self.resume_postponed(out);
    }

    fn request(&mut self, ticket: Ticket, request: Request, out: &mut Vec<Output>) {
        if matches!(request, Request::ShouldAbort) {
            self.parallel.note_activity();
        }
        let answer = match request {
            Request::Up => {
                self.journal.tell(ProcessNews::Up, out);
                Answer::Ok
            }
            Request::SuiteWillBegin(suite) => return self.suite_will_begin(ticket, &suite, out),
            Request::EmitOutput(_) | Request::ProgressReport(_) => Answer::Ok,
            Request::SuiteDidEnd(report) => {
                self.suite_did_end(report, out);
                Answer::Ok
            }
            Request::ReportBeforeSuiteCompleted(_) | Request::BeforeSuiteCompleted(_)
                if self.leaving =>
            {
                Answer::Ok
            }
            Request::ReportBeforeSuiteCompleted(state) => {
                let state = state_of(state);
                return self.ship_fact(ticket, SessionFact::ReportBeforeSuite { state }, out);
            }
            Request::BeforeSuiteCompleted(BeforeSuite { state, raw }) => {
                let data = Some(raw.to_vec());
                let fact = SessionFact::BeforeSuite { state: state_of(state), data };
                return self.ship_fact(ticket, fact, out);
            }
            // A process that is killed stays held. If it were told that process 1 is gone, it would report a failed
            // before-suite of its own.
            Request::ReportBeforeSuiteState | Request::BeforeSuiteState
                if self.stop == Some(StopHow::Kill) =>
            {
                Answer::TooEarly
            }
            Request::ReportBeforeSuiteState => match self.report_before_suite {
                _ if self.stop.is_some() => Answer::Gone,
                Some(state) => Answer::state(state_for(state)),
                None => Answer::TooEarly,
            },
            Request::BeforeSuiteState => match &self.before_suite {
                _ if self.stop.is_some() => Answer::Gone,
                Some(raw) => Answer::Json(raw.clone()),
                None => Answer::TooEarly,
            },
            Request::Counter if self.refused || self.leaving => self.parallel.past_the_end(),
            Request::Counter => match self.parallel.counter(ticket) {
                Counter::Answer(answer, started) => {
                    self.tell_started(started, out);
                    answer
                }
                Counter::Held { wants } => {
                    if wants {
                        self.journal.tell(ProcessNews::WantsGroup, out);
                    }
                    return;
                }
            },
            Request::DidRun(report) => return self.did_run(ticket, report, out),
            // Process 1 ends without the others, and does not run the nodes that concern all of them.
            Request::HaveNonprimaryProcsFinished | Request::AggregatedNonprimaryProcsReport
                if self.leaving
                    && self.teardown == Teardown::Denied
                    && !self.serial.may_begin() =>
            {
                Answer::Gone
            }
            Request::HaveNonprimaryProcsFinished => {
                let answer = self.serial.others_finished();
                self.tell_next_serial(out);
                answer
            }
            // Ginkgo's own server answers 410 if another process has died, and the node fails. Here a new process may
            // have taken over from that one.
            Request::AggregatedNonprimaryProcsReport if self.serial.may_begin() => {
                return out.push(Output::GatherReports(ticket));
            }
            Request::AggregatedNonprimaryProcsReport => Answer::TooEarly,
            // A process is interrupted by a signal. A 410 as well would turn an interrupted spec into an aborted one.
            // Between two specs there is none to abort.
            Request::ShouldAbort => match self.recall.asked() {
                Some(held) => {
                    out.push(Output::Answer(ticket, Answer::Gone));
                    return out.push(Output::AwaitAbort(held));
                }
                None if self.recall.is_answered() || self.aborts_to_retire() => Answer::Gone,
                None => Answer::Ok,
            },
            Request::Abort => {
                self.journal.tell(ProcessNews::Aborted, out);
                Answer::Ok
            }
        };
        out.push(Output::Answer(ticket, answer));
    }

    fn order(&mut self, order: ProcessOrder, out: &mut Vec<Output>) {
        if self.leaving {
            return;
        }
        match order {
            // The shell starts the process before it makes the driver.
            ProcessOrder::Start(_) => {}
            ProcessOrder::HandOut { attempt } => {
                if self.stop.is_some() || self.retirement != Retirement::No {
                    self.journal.tell(ProcessNews::NotRun { attempt }, out);
                } else if let Some((ticket, answer, started)) = self.parallel.hand_out(attempt) {
                    self.tell_started(Some(started), out);
                    out.push(Output::Answer(ticket, answer));
                }
            }
            ProcessOrder::TakeBack { attempt } => {
                if self.parallel.take_back(attempt) {
                    self.journal.tell(ProcessNews::GivenBack { attempt }, out);
                }
            }
            ProcessOrder::NoMoreGroups => out.extend(self.parallel.no_more()),
            ProcessOrder::SerialPhase { attempts } => self.serial.begin(attempts),
            ProcessOrder::Stop(StopHow::Recall) => {
                if self.stop.is_none() {
                    self.recall.order();
                }
            }
            ProcessOrder::Stop(how) => {
                if self.stop.replace(how.max(self.stop.unwrap_or(how))).is_some() {
                    return;
                }
                for attempt in self.parallel.drop_queue() {
                    self.journal.tell(ProcessNews::NotRun { attempt }, out);
                }
                // A process that is killed stays held. Otherwise it would begin its next spec before it dies.
                if how == StopHow::Kill {
                    return;
                }
                self.end_by_answers(out);
            }
        }
    }

    /// Answers an interrupted process so that it comes to its end.
    fn end_by_answers(&mut self, out: &mut Vec<Output>) {
        self.let_go(out);
        out.extend(self.parallel.no_more());
    }

    fn fact(&mut self, fact: SessionFact) {
        match fact {
            SessionFact::ReportBeforeSuite { state } => self.report_before_suite = Some(state),
            SessionFact::BeforeSuite { data, state } => {
                self.is_skip_announced = state == SpecState::Skipped;
                self.before_suite = Some(data.unwrap_or_default().into());
            }
        }
    }

    /// The suite did not run what it was assigned: nothing that it reports counts any more.
    fn refuse(&mut self, message: String, out: &mut Vec<Output>) {
        self.refused = true;
        self.journal.tell(ProcessNews::Mismatch { message }, out);
    }

    fn let_go_recalled(&mut self, out: &mut Vec<Output>) {
        let held = self.recall.let_go();
        out.extend(held.map(|ticket| Output::Answer(ticket, Answer::Ok)));
    }

    /// Answers held requests, because the process has to end.
    fn let_go(&mut self, out: &mut Vec<Output>) {
        self.let_go_recalled(out);
        let (held, waiting) = std::mem::take(&mut self.waiting)
            .into_iter()
            .partition(|(_, waiting)| matches!(waiting, Waiting::Cluster | Waiting::Stop));
        self.waiting = waiting;
        out.extend(held.into_iter().map(|(ticket, _)| Output::Answer(ticket, Answer::Ok)));
    }

    fn tell_started(&mut self, started: Option<AttemptId>, out: &mut Vec<Output>) {
        let Some(attempt) = started else { return };
        self.journal.tell(ProcessNews::Started { attempt }, out);
        if self.parallel.has_room() && self.stop.is_none() {
            self.journal.tell(ProcessNews::WantsGroup, out);
        }
    }
}
