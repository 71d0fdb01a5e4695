//! Sends the reports of suite processes to the ledger. After a passed spec the process continues meanwhile, but only up
//! to its next report, and its events are held until the first report is durable.

use multibeam_model::command::{Change, Command, Refusal, Reply, Report, SuiteNode};
use multibeam_model::link::ProcessEvent;
use multibeam_model::{AttemptId, ProcessId, SpecState};

use crate::client::Purpose;
use crate::fault::Fault;
use crate::message::LedgerRequest;
use crate::rules::run_id;
use crate::setting::spec_of;
use crate::suite::Stage;
use crate::trouble::FaultEvent;
use crate::world::{Host, World, note};

/// A report, suite node, or session fact that the ledger has not acknowledged yet.
#[derive(Clone, Debug)]
pub(crate) struct InFlightShipment {
    number: u64,
    shipment: Shipment,
}

#[derive(Clone, Debug)]
enum Shipment {
    Node,
    Fact,
    Report(InFlightReport),
}

/// A report that is on its way.
#[derive(Clone, Copy, Debug)]
struct InFlightReport {
    attempt: AttemptId,
    ordinal: u32,
    state: SpecState,
    lost: bool,
    /// Whether a spec of the group has failed so far.
    failed: bool,
    /// Whether the process continued meanwhile.
    continued: bool,
}

impl World {
    fn ship(&mut self, host: Host, process: ProcessId, shipment: Shipment, change: Change) {
        let number = self.next_id();
        let Some(suite) = self.suite_mut(host, process) else { return };
        suite.shipping = Some(InFlightShipment { number, shipment });
        let command = Command::Run { run: run_id(), change };
        self.call(host, Purpose::Ship { process, number }, LedgerRequest::Propose(vec![command]));
    }

    pub(crate) fn drop_shipping(&mut self, host: Host, process: ProcessId) {
        self.drop_calls(
            host,
            |purpose| matches!(purpose, Purpose::Ship { process: sender, .. } if *sender == process),
        );
    }

    pub(crate) fn ship_before_suite(&mut self, host: Host, process: ProcessId) {
        let payload = format!("before-suite of {process}").into_bytes();
        let node = SuiteNode { process, ordinal: 0, state: SpecState::Passed, payload };
        self.ship(host, process, Shipment::Node, Change::SuiteNode(node));
    }

    /// A process has run a spec.
    pub(crate) fn spec_done(
        &mut self,
        host: Host,
        process: ProcessId,
        attempt: AttemptId,
        ordinal: u32,
    ) {
        let unawaited = self.fault == Some(Fault::ReportNotAwaited);
        let Some(suite) = self.suite_mut(host, process) else { return };
        if let Some(shipping) = &suite.shipping {
            let before = shipping.shipment.clone();
            if !unawaited {
                suite.next_report = Some((attempt, ordinal));
                return self.counts.count("report waited for an earlier one");
            }
            if let Shipment::Report(sent) = before {
                self.rules.check_durable(sent.attempt, sent.ordinal);
            }
        }
        let suite = &self.suites[&(host, process)];
        let (state, stopped) =
            (self.state_of(suite, attempt, ordinal), suite.orders.is_interrupted());
        let cluster = suite.cluster;
        if stopped && self.rng.chance(30) {
            // The suite has skipped it.
            self.rules.end_activity(host, process);
            self.send_event(host, process, ProcessEvent::NotRun { attempt });
            return self.advance_process(host, process);
        }
        let lost = self.unready[cluster.0 as usize] && !stopped;
        let state = if lost { SpecState::Failed } else { state };
        let mut payload = format!("{attempt} {ordinal} {}", self.last_id).into_bytes();
        payload.resize(40 + payload.len() % 7, b'.');
        self.rules.check_shipped_report(attempt, ordinal, &payload);
        let report = Report {
            attempt,
            ordinal,
            spec: spec_of(attempt.group, ordinal),
            state,
            explained: state == SpecState::Skipped,
            cluster_lost: lost,
            payload,
        };
        let failed = state.is_failure();
        let Some(suite) = self.suite_mut(host, process) else { return };
        suite.failed |= failed;
        let continued = !failed;
        let sent =
            InFlightReport { attempt, ordinal, state, lost, failed: suite.failed, continued };
        self.ship(host, process, Shipment::Report(sent), Change::Report(report));
        if continued {
            self.after_report(host, process, attempt, ordinal);
        }
    }

    pub(crate) fn on_shipped(
        &mut self,
        host: Host,
        process: ProcessId,
        number: u64,
        replies: &[Reply],
    ) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        let Some(shipping) = suite.shipping.take_if(|shipping| shipping.number == number) else {
            return;
        };
        let reply = replies.first();
        match shipping.shipment {
            Shipment::Node => {
                let fact = Self::passed_fact();
                let session = process.session;
                let node = "SynchronizedBeforeSuite".to_owned();
                let (state, message) = (SpecState::Passed, String::new());
                self.send_event(
                    host,
                    process,
                    ProcessEvent::SuiteNodeDone { node, text: String::new(), state, message },
                );
                self.ship(host, process, Shipment::Fact, Change::Fact { session, fact });
                return;
            }
            Shipment::Fact => {
                let fact = Self::passed_fact();
                self.send_event(host, process, ProcessEvent::Fact(fact.clone()));
                self.send_held_events(host, process);
                self.learn_fact(host, process.session, &fact);
                self.advance_process(host, process);
            }
            Shipment::Report(sent) => self.report_shipped(host, process, sent, reply),
        }
        self.ship_next(host, process);
        let ended = self.suite_mut(host, process).and_then(|suite| suite.ended);
        let in_flight = self.suite_mut(host, process).is_some_and(|suite| suite.shipping.is_some());
        if in_flight {
            return;
        }
        if let Some((end, complete)) = ended {
            self.counts.count("shipped after the end of its process");
            self.report_exit(host, process, end, complete);
        }
    }

    /// Sends the events that were held during a shipment.
    fn send_held_events(&mut self, host: Host, process: ProcessId) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        for event in std::mem::take(&mut suite.held_events) {
            self.send_event(host, process, event);
        }
    }

    /// Ships the report that had to wait.
    fn ship_next(&mut self, host: Host, process: ProcessId) {
        let next = self.suite_mut(host, process).and_then(|suite| suite.next_report.take());
        if let Some((attempt, ordinal)) = next {
            self.spec_done(host, process, attempt, ordinal);
        }
    }

    fn report_shipped(
        &mut self,
        host: Host,
        process: ProcessId,
        sent: InFlightReport,
        reply: Option<&Reply>,
    ) {
        let InFlightReport { attempt, ordinal, state, lost, failed, continued } = sent;
        self.rules.check_durable(attempt, ordinal);
        note!(self, "{process} on {}: report {ordinal} of {attempt}: {reply:?}", self.name(host));
        let Some(suite) = self.suite_mut(host, process) else { return };
        let cluster = suite.cluster;
        let event = if lost {
            let cause = self.cluster_lost(cluster);
            ProcessEvent::Lost { attempt, cause }
        } else {
            let spec = spec_of(attempt.group, ordinal);
            let message = String::new();
            ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 1, message }
        };
        self.send_event(host, process, event);
        match reply {
            Some(Reply::Sealed) => {
                self.rules.check_acknowledged_seal(attempt);
                self.send_event(host, process, ProcessEvent::Sealed { attempt, failed });
                if failed {
                    self.maybe_kill_worker(host);
                }
            }
            Some(Reply::Refused(Refusal::AttemptLost)) => {
                self.counts.count("report after the loss")
            }
            Some(Reply::Done | Reply::Duplicate) => {}
            other => self.rules.record_violation(format!(
                "the reply to report {ordinal} of {attempt} is {other:?}"
            )),
        }
        self.send_held_events(host, process);
        if continued {
            self.counts.count("continued before its report was durable");
            return;
        }
        if lost {
            self.counts.count("spec lost because of its cluster");
            self.rules.end_activity(host, process);
            if self.unready[cluster.0 as usize] {
                return self.wait_in_stage(host, process, Stage::Held);
            }
            return self.advance_process(host, process);
        }
        self.after_report(host, process, attempt, ordinal);
    }

    /// Sometimes kills a worker at a bad moment: before its coordinator has received its latest events.
    fn maybe_kill_worker(&mut self, host: Host) {
        if !self.healed && self.rng.chance(8) {
            let n = host - self.worker_host(0);
            let trouble = |trouble| crate::world::Event::Fault(trouble);
            self.at(std::time::Duration::ZERO, trouble(FaultEvent::KillWorker(n)));
            let back = self.random_ms(500, 20_000);
            self.at(back, trouble(FaultEvent::StartWorker(n)));
        }
    }

    /// The process continues with the next spec of its group, or asks for another group.
    fn after_report(&mut self, host: Host, process: ProcessId, attempt: AttemptId, ordinal: u32) {
        if ordinal + 1 == self.reports(attempt) {
            return self.advance_process(host, process);
        }
        if self.suites.get(&(host, process)).is_some_and(|suite| suite.orders.is_interrupted()) {
            self.rules.end_activity(host, process);
            self.send_event(host, process, ProcessEvent::NotRun { attempt });
            return self.advance_process(host, process);
        }
        self.start_spec(host, process, attempt, ordinal + 1);
    }
}
