//! Reads Ginkgo's own JSON report, one spec at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::time::Duration;

use multibeam_evidence::message::condense_object_dumps;
use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_ginkgo::render::{MemorySource, ReportSource};
use multibeam_ginkgo::report::attempts::ReportedAttempt;
use multibeam_ginkgo::report::{
    FailedProcess, GoTime, NodeType, SpecReport, SpecSummary, SuiteHeader, read_raw_reports,
};
use multibeam_ginkgo::spec;
use multibeam_model::outcome::SpecState;
use multibeam_run_format::run_json::{SessionJson, timestamp_from_go};
use multibeam_text::message::without_middle;
use multibeam_text::without_colours;
use serde_json::value::RawValue;

use crate::attempt::{Attempt, AttemptFailure, Span};
use crate::cases::FileResults;
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::FileError;
use crate::limits::{MAX_MESSAGE_BYTES, MAX_REPORT_TEXT_BYTES};
use crate::message::mask_variable_parts;
use crate::outcome::Outcome;
use crate::output::AttemptText;
use crate::test::{Test, TestRole};

struct Reader<'a> {
    content: &'a mut FileResults,
    /// The sessions of a Multibeam run. Its report lists their entries in this order.
    sessions: &'a [SessionJson],
    /// How many entries were read.
    position: usize,
    /// The last failed spec of each process.
    last_failed: BTreeMap<i64, String>,
    /// The size of the output and stacks that were kept.
    text_bytes: usize,
    /// The masked messages of the failures so far.
    messages: BTreeSet<String>,
}

/// Adds a report's results to `content`, as far as they can be read, and passes each entry to `observer`.
pub(crate) fn read(
    mut report: impl Read,
    sessions: &[SessionJson],
    content: &mut FileResults,
    observer: &mut dyn FnMut(&SpecSummary, &RawValue),
) -> Result<(), FileError> {
    let mut reader = Reader::new(content, sessions);
    let mut result = Ok(());
    let suites = read_raw_reports(&mut report, &mut |raw| {
        if result.is_ok() {
            let json = raw.get().as_bytes();
            result = SpecSummary::parse(json).map_err(FileError::from).and_then(|summary| {
                observer(&summary, raw);
                reader.add(&summary, json)
            });
        }
    })?;
    result.and_then(|()| reader.finish(suites))
}

/// Like [`read`], for a report in memory.
pub(crate) fn read_memory(
    report: &MemorySource,
    content: &mut FileResults,
) -> Result<(), FileError> {
    let mut reader = Reader::new(content, &[]);
    for index in 0..report.len() {
        let Ok(json) = report.load(index);
        reader.add(report.summary(index), &json)?;
    }
    reader.finish(vec![report.suite().clone()])
}

impl<'a> Reader<'a> {
    fn new(content: &'a mut FileResults, sessions: &'a [SessionJson]) -> Self {
        Self {
            content,
            sessions,
            position: 0,
            last_failed: BTreeMap::new(),
            text_bytes: 0,
            messages: BTreeSet::new(),
        }
    }

    /// Adds a spec or suite node. Only one that has a failure is parsed in full.
    fn add(&mut self, summary: &SpecSummary, json: &[u8]) -> Result<(), FileError> {
        let session = self.next_session();
        if summary.state == spec::SpecState::Invalid || summary.leaf_node_type == NodeType::Invalid
        {
            self.content.unknown_spec.get_or_insert_with(|| summary.leaf_text.clone());
            self.content
                .merge_status(ReportedRunStatus::Incomplete(IncompleteReason::NotUnderstood));
        }
        let defined_at =
            (!summary.file.is_empty()).then(|| format!("{}:{}", summary.file, summary.line));
        if summary.is_spec() && summary.is_unselected() {
            self.content.roster.add(summary);
            if !self.content.roster.is_partial {
                self.content.unselected.push((summary.name(), defined_at));
            }
            return Ok(());
        }
        if summary.is_unselected() {
            return Ok(());
        }
        let message = summary.failure_message.as_deref().unwrap_or_default();
        let Some(ending) = outcome(summary.state, message) else {
            return Ok(());
        };
        let role = if summary.is_spec() { TestRole::Test } else { TestRole::Setup };
        let outcome = if summary.is_flaked() { Outcome::Flaked } else { ending.clone() };
        let mut test = Test::new(summary.name(), role, outcome);
        test.attempts = if summary.state.is_failure() || summary.is_flaked() {
            self.failed_attempts(&SpecReport::parse(json)?, session)
        } else {
            let span = span(summary.parallel_process, &summary.start_time, &summary.end_time);
            vec![Attempt { span, ..attempt_in(session, ending) }]
        };
        test.times_run =
            test.times_run.max(u32::try_from(summary.num_attempts).unwrap_or_default());
        match u64::try_from(summary.run_time) {
            Ok(nanos) => test.took = Some(Duration::from_nanos(nanos)),
            Err(_) => test.unread_time = Some((summary.run_time as f64 / 1e9).to_string().into()),
        }
        test.defined_at = defined_at;
        if summary.is_spec() {
            let disposition = SpecDisposition::from_summary(summary);
            let process = summary.parallel_process;
            test.is_listed = true;
            test.is_serial = summary.labels.iter().any(|label| label == "Serial");
            test.is_cut_short =
                matches!(disposition, SpecDisposition::Crashed | SpecDisposition::CutShort);
            if disposition == SpecDisposition::HeldBack {
                test.blocker = self.last_failed.get(&process).cloned();
            } else if disposition.is_failure() {
                self.last_failed.insert(process, test.name.clone());
            }
        }
        self.content.add(test, None)
    }

    /// The session of the next entry.
    fn next_session(&mut self) -> Option<&'a SessionJson> {
        let mut end = 0_usize;
        self.position += 1;
        self.sessions.iter().find(|session| {
            end = end.saturating_add(session.reports.unwrap_or_default());
            self.position <= end
        })
    }

    /// The attempts of a spec that has failed at least once.
    fn failed_attempts(
        &mut self,
        report: &SpecReport,
        session: Option<&SessionJson>,
    ) -> Vec<Attempt> {
        let reported = report.attempts();
        let is_new = self.messages.insert(mask_variable_parts(&report.failure.message));
        // Beyond the limit, the first failure with each message still keeps its text for a while.
        let text_limit = MAX_REPORT_TEXT_BYTES * if is_new { 2 } else { 1 };
        let attempts = reported.iter().enumerate().map(|(index, source)| {
            let mut attempt = self.attempt(report, source, session);
            let is_last = index + 1 == reported.len();
            if self.text_bytes >= text_limit {
                attempt.drop_text();
            } else if source.session_offset.is_none() && (is_last || attempt.is_unsuccessful()) {
                attempt.text = Some(Box::new(AttemptText::from_report(report, source, is_last)));
            }
            self.text_bytes += attempt.bytes();
            attempt
        });
        attempts.collect()
    }

    fn attempt(
        &self,
        report: &SpecReport,
        source: &ReportedAttempt<'_>,
        session: Option<&SessionJson>,
    ) -> Attempt {
        let session = match source.session_offset {
            Some(offset) => session.and_then(|own| {
                let number = i64::from(own.session).checked_add(offset)?;
                self.sessions.iter().find(|other| i64::from(other.session) == number)
            }),
            None => session,
        };
        let first = if source.session_offset.is_none() { source.failures.first() } else { None };
        let times = first
            .into_iter()
            .flat_map(|failure| [failure.timeline_location.time, source.times.end]);
        Attempt {
            span: span(report.parallel_process, &source.times.start, &source.times.end),
            failures: source.failures.iter().map(|failure| shortened((*failure).into())).collect(),
            failed_at: times
                .filter(|time| !time.is_zero())
                .map(|time| timestamp_from_go(&time).0)
                .next(),
            ..attempt_in(
                session,
                outcome(source.state, "").unwrap_or(Outcome::failure(SpecState::Failed)),
            )
        }
    }

    fn finish(self, suites: Vec<SuiteHeader>) -> Result<(), FileError> {
        let content = self.content;
        let times = suites.iter().map(|suite| &suite.start_time).filter(|time| !time.is_zero());
        content.started = times.map(timestamp_from_go).min();
        content.roster.add_suites(&suites);
        content.merge_status(ReportedRunStatus::of_suites(&suites));
        content.suites = suites;
        // A report lists this node only if a suite process has failed.
        let name = format!("[ReportAfterSuite] {}", FailedProcess::NAME);
        content.add(Test::new(name, TestRole::Setup, Outcome::Passed), None)
    }
}

fn attempt_in(session: Option<&SessionJson>, outcome: Outcome) -> Attempt {
    let (cluster, session) =
        session.map(|session| (session.cluster.clone(), session.session)).unzip();
    Attempt { cluster, session, ..Attempt::new(outcome, Vec::new()) }
}

fn span(process: i64, from: &GoTime, to: &GoTime) -> Option<Span> {
    (!from.is_zero() && !to.is_zero()).then(|| Span {
        process: u32::try_from(process).unwrap_or_default(),
        from: timestamp_from_go(from).0,
        to: timestamp_from_go(to).0,
    })
}

/// A failure without colours and dumps of Kubernetes objects, and with its texts within their limit.
fn shortened(failure: AttemptFailure) -> AttemptFailure {
    let shorten =
        |text: &str| without_colours(&without_middle(text, MAX_MESSAGE_BYTES)).into_owned();
    AttemptFailure {
        message: shorten(&condense_object_dumps(&failure.message)),
        stack: shorten(&failure.stack),
        ..failure
    }
}

/// The outcome of a spec that ended in `state` with `message`. `None` if it is pending, or the state is unknown.
fn outcome(state: spec::SpecState, message: &str) -> Option<Outcome> {
    Some(match state {
        spec::SpecState::Passed => Outcome::Passed,
        spec::SpecState::Failed => Outcome::failure(SpecState::Failed),
        spec::SpecState::Aborted => Outcome::failure(SpecState::Aborted),
        spec::SpecState::Panicked => Outcome::failure(SpecState::Panicked),
        spec::SpecState::Interrupted => Outcome::failure(SpecState::Interrupted),
        spec::SpecState::Timedout => Outcome::failure(SpecState::TimedOut),
        spec::SpecState::Skipped => Outcome::from_skip_message(message),
        spec::SpecState::Pending | spec::SpecState::Invalid => return None,
    })
}
