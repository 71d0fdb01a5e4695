//! Reports and facts: where they belong, and what happens once they are durable.

use multibeam_ginkgo::compat::Fate;
use multibeam_ginkgo::protocol::{Answer, SpecReport};
use multibeam_ginkgo::report::{FailedProcess, GoTime};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::command::{Reply, Report, SuiteNode};
use multibeam_model::link::{ProcessNews, SessionFact, StopHow};
use multibeam_model::outcome::LossCause;
use multibeam_model::spec_text::is_disruptive;
use multibeam_model::{AttemptId, SpecState};

use super::convert::{first_lines, is_own_failure, may_be_the_cluster, state_of};
use super::suite_map::SAME_SPECS;
use super::{Driver, Expected, Output, Shipment, Ticket, Waiting};

/// Where a spec report belongs.
#[derive(Debug)]
pub(super) enum Placed {
    /// The report belongs to this attempt.
    Report { attempt: AttemptId, ordinal: u32, expected: Expected },
    /// The suite skipped a selected spec, so its group did not run. There is only one of these for each attempt.
    NotRun { attempt: AttemptId, ordinal: u32 },
    /// To a spec that is pending or not selected. Only reporting nodes have run for it.
    Unselected,
    /// Nowhere: the serial specs of other processes, and the rest of a lost group.
    Ignored,
    /// The suite ran another spec.
    Mismatch(String),
}

impl Placed {
    /// The mismatch if a spec has run in the place of one that is not selected. Its result must not be thrown away.
    pub(super) fn ran_unselected(reported: &SpecHeader) -> Option<Self> {
        let has_run = reported.run_time > 0 && !reported.was_passed_over();
        has_run.then(|| {
            Self::Mismatch(format!(
                "{} ran although it was not selected in the discovery {SAME_SPECS}",
                reported.key()
            ))
        })
    }
}

/// The group that a process runs.
#[derive(Debug)]
pub(super) struct Running<'a> {
    pub(super) attempt: AttemptId,
    /// How many of the group's specs have a report.
    pub(super) reported: usize,
    /// The others.
    pub(super) rest: &'a [Expected],
    /// The first selected one of these.
    pub(super) spec: &'a Expected,
}

impl<'a> Running<'a> {
    /// `None` if no selected spec of the group is left.
    pub(super) fn new(attempt: AttemptId, group: &'a [Expected], reported: usize) -> Option<Self> {
        let rest = group.get(reported..)?;
        Some(Self { attempt, reported, rest, spec: rest.iter().find(|spec| spec.selected)? })
    }
}

impl Driver {
    /// The group that the process runs, as far as is known.
    pub(super) fn running(&self) -> Option<Running<'_>> {
        self.serial.running().or_else(|| self.parallel.running())
    }

    pub(super) fn did_run(&mut self, ticket: Ticket, report: SpecReport, out: &mut Vec<Output>) {
        self.failed |= report.header.state.is_failure();
        if self.refused {
            return out.push(Output::Answer(ticket, Answer::Ok));
        }
        if !report.header.is_spec() && self.leaving {
            return self.node_while_leaving(ticket, report, out);
        } else if !report.header.is_spec() {
            return self.suite_node(ticket, report, out);
        }
        self.look_for_race(&report, out);
        let placed = if self.serial.has_begun() {
            self.serial.place(&report.header, self.stop.is_some())
        } else {
            self.parallel.place(&report.header)
        };
        // Specs that a worker interrupts when it shuts down run again elsewhere. Those that failed before have
        // failed.
        let interrupted =
            matches!(state_of(report.header.state), SpecState::Interrupted | SpecState::Aborted)
                || report.header.was_passed_over();
        if self.leaving && (interrupted || matches!(placed, Placed::Mismatch(_))) {
            return self.give_back(ticket, &placed, &report, out);
        }
        self.retirement.note_report(self.is_between_groups());
        match placed {
            Placed::Report { expected, .. }
                if expected.selected && state_of(report.header.state) == SpecState::Pending =>
            {
                let message =
                    format!("{} is pending, unlike in the discovery {SAME_SPECS}", expected.key);
                self.refuse(message, out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            Placed::Report { attempt, ordinal, expected } => {
                self.spec(ticket, attempt, ordinal, expected, &report, out);
            }
            Placed::NotRun { attempt, .. } => {
                self.passed_over(&report.header, out);
                self.tell_next_serial(out);
                self.journal.tell(ProcessNews::NotRun { attempt }, out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            Placed::Unselected if is_own_failure(&report.header) => {
                self.reporting_node_failed(ticket, &report.header, out);
            }
            Placed::Unselected | Placed::Ignored => out.push(Output::Answer(ticket, Answer::Ok)),
            Placed::Mismatch(message) => {
                self.refuse(message, out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
        }
    }

    /// The ledger has no place for a spec that does not run. So the failure of its reporting node is one of the process.
    fn reporting_node_failed(&mut self, ticket: Ticket, spec: &SpecHeader, out: &mut Vec<Output>) {
        let (process, message) = (self.process, spec.failure_message().unwrap_or_default());
        let failed = FailedProcess {
            reason: format!(
                "suite process {process} failed in a reporting node of {}: {message}",
                spec.key()
            ),
            output: String::new(),
            process: process.number.0,
            ended: GoTime::parse(&spec.start_time).unwrap_or_default(),
        };
        let report = SpecReport::parse(failed.report().into()).expect("it is a spec report");
        self.suite_node(ticket, report, out);
    }

    pub(super) fn spec(
        &mut self,
        ticket: Ticket,
        attempt: AttemptId,
        ordinal: u32,
        expected: Expected,
        report: &SpecReport,
        out: &mut Vec<Output>,
    ) {
        let header = &report.header;
        let state = state_of(header.state);
        let message = header.failure_message().unwrap_or_default();
        let done = ProcessNews::SpecDone {
            attempt,
            spec: expected.spec,
            state,
            run_time_us: u64::try_from(header.run_time / 1000).unwrap_or(0),
            message: first_lines(message),
        };
        let report = Report {
            attempt,
            ordinal,
            spec: expected.spec,
            state,
            explained: header.failure.is_some()
                && !self.is_gone
                && Fate::from_skip(message) != Fate::HeldBack,
            cluster_lost: false,
            payload: report.raw.to_vec(),
        };
        if self.has_cluster && self.stop.is_none() && !self.is_gone && may_be_the_cluster(state) {
            self.failed_disruptive = self.disrupts(&expected).then_some(ticket);
            self.waiting.push((ticket, Waiting::Check { report, done }));
            out.push(Output::CheckCluster(ticket));
        } else {
            self.ship_report(ticket, report, done, out);
        }
    }

    /// Whether a spec has the cluster to itself, and may stop its API server.
    fn disrupts(&self, spec: &Expected) -> bool {
        self.knows_disruptive && spec.selected && is_disruptive(&spec.key.text)
    }

    /// Says that the outage after a failed disruptive spec is none that a spec can cause.
    pub(crate) fn clear_disruptive_spec(&mut self) {
        self.failed_disruptive = None;
    }

    /// Whether the process runs a parallel group with a disruptive spec, or is about to.
    pub(crate) fn runs_disruptive_group(&self) -> bool {
        self.parallel
            .running()
            .is_some_and(|group| group.rest.iter().any(|spec| self.disrupts(spec)))
    }

    fn ship_report(
        &mut self,
        ticket: Ticket,
        report: Report,
        done: ProcessNews,
        out: &mut Vec<Output>,
    ) {
        let Report { attempt, state, .. } = report;
        // After a failure the process may be about to end, so it only continues when the report is durable.
        // One that is recalled is held by its last report, and one that is killed begins nothing more.
        let killed = self.stop == Some(StopHow::Kill);
        let is_substitute = self.postponed.is_some();
        let goes_on = !state.is_failure() && !self.recall.is_ordered() && !killed && !is_substitute;
        // By the time that it is durable the process may run another group.
        let failed =
            state.is_failure() || self.parallel.failed(attempt) || self.serial.failed(attempt);
        self.waiting.push((ticket, Waiting::Report { attempt, failed, done, goes_on }));
        self.journal.ship(ticket, Shipment::Report(report), goes_on, out);
        if goes_on {
            self.tell_next_serial(out);
        }
    }

    pub(super) fn cluster_checked(
        &mut self,
        ticket: Ticket,
        unreachable: bool,
        out: &mut Vec<Output>,
    ) {
        let Some(Waiting::Check { mut report, done }) = self.take_waiting(ticket) else {
            return;
        };
        // An API server that is away after a disruptive spec is that spec's doing. Only the next spec waits for it.
        self.failed_disruptive.take_if(|_| !unreachable);
        let unreachable = unreachable && self.failed_disruptive != Some(ticket);
        report.cluster_lost = unreachable;
        if unreachable {
            // The rest of the group says nothing about the suite any more.
            self.parallel.lose_current(report.attempt);
            self.serial.lose(report.attempt);
        }
        self.ship_report(ticket, report, done, out);
        if unreachable
            && let Some((_, Waiting::Report { attempt, done, .. })) = self.waiting.last_mut()
        {
            let cause = LossCause::ClusterLost { cluster: self.cluster.clone() };
            *done = ProcessNews::Lost { attempt: *attempt, cause };
        }
    }

    pub(super) fn suite_node(&mut self, ticket: Ticket, report: SpecReport, out: &mut Vec<Output>) {
        let is_ordered = self.stop.is_some() && !self.leaving;
        let state = if !is_ordered && self.is_skipped_by_signal(&report.header) {
            SpecState::Interrupted
        } else {
            state_of(report.header.state)
        };
        // Or the message of Skip().
        let message = report.header.failure_message().unwrap_or_default();
        let done = ProcessNews::SuiteNodeDone {
            node: report.header.leaf_node_type.clone(),
            state,
            message: first_lines(message),
        };
        let node = SuiteNode {
            process: self.process,
            ordinal: self.suite_nodes,
            state,
            payload: report.raw.to_vec(),
        };
        self.suite_nodes += 1;
        self.waiting.push((ticket, Waiting::SuiteNode { done }));
        self.journal.ship(ticket, Shipment::SuiteNode(node), false, out);
    }

    pub(super) fn ship_fact(&mut self, ticket: Ticket, fact: SessionFact, out: &mut Vec<Output>) {
        self.waiting.push((ticket, Waiting::Fact { fact: fact.clone() }));
        self.journal.ship(ticket, Shipment::Fact(fact), false, out);
    }

    pub(super) fn shipped(&mut self, ticket: Ticket, reply: &Reply, out: &mut Vec<Output>) {
        match self.take_waiting(ticket) {
            Some(Waiting::Report { attempt, failed, done, goes_on }) => {
                let cluster_lost = matches!(done, ProcessNews::Lost { .. });
                let over = *reply == Reply::Sealed || cluster_lost;
                let sealed = ProcessNews::Sealed { attempt, failed };
                let news = [Some(done), (*reply == Reply::Sealed).then_some(sealed)];
                self.journal.shipped(ticket, news.into_iter().flatten(), out);
                if failed {
                    self.parallel.note_failure(attempt);
                    self.serial.note_failure(attempt);
                }
                let is_away = self.failed_disruptive.take_if(|failed| *failed == ticket).is_some();
                if (cluster_lost || is_away) && self.stop.is_none() {
                    self.waiting.push((ticket, Waiting::Cluster));
                    out.push(Output::AwaitCluster(ticket));
                    return;
                }
                let held = over && self.stop.is_none() && !goes_on && self.recall.holds(ticket);
                if !goes_on && !held {
                    self.go_on(ticket, out);
                }
            }
            Some(Waiting::SuiteNode { done }) => {
                self.journal.shipped(ticket, [done], out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            Some(Waiting::Fact { fact }) => {
                self.fact(fact.clone());
                self.journal.shipped(ticket, [ProcessNews::Fact(fact)], out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            Some(Waiting::Provisional) => self.journal.shipped(ticket, [], out),
            Some(Waiting::Check { .. } | Waiting::Cluster | Waiting::Stop) | None => {}
        }
    }

    pub(super) fn take_waiting(&mut self, ticket: Ticket) -> Option<Waiting> {
        let place = self.waiting.iter().position(|(waiting, _)| *waiting == ticket)?;
        Some(self.waiting.swap_remove(place).1)
    }

    /// Lets the process continue after a spec.
    pub(super) fn go_on(&mut self, ticket: Ticket, out: &mut Vec<Output>) {
        self.tell_next_serial(out);
        out.push(Output::Answer(ticket, Answer::Ok));
    }

    pub(super) fn tell_next_serial(&mut self, out: &mut Vec<Output>) {
        if self.leaving || self.is_gone {
            return;
        }
        if let Some(attempt) = self.serial.next_started() {
            self.journal.tell(ProcessNews::Started { attempt }, out);
        }
    }
}
