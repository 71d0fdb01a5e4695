//! Which spec of a run ran when, and in which process. That tells which requests of a log belong to the run, and
//! credits some to a spec that neither their user agent nor their namespace would name.
//!
//! The times of specs come from the clocks of workers, those of requests from the API server's. So a log is read twice.
//! First the requests that name their spec show how far the clocks are apart.

use std::collections::{BTreeMap, BTreeSet};

pub use crate::compat::schedule_names::*;
use crate::events::{AuditRecord, FastEventParser, for_each_event, split_lines};
use crate::spec::{process_mark, spec_in_agent};

/// The first and the last moment of something, in nanoseconds since 1970.
pub type Period = [i64; 2];

/// A suite process: the number of its session, and its own.
pub type Process = [u32; 2];

/// What a run did on one cluster.
#[derive(Clone, Debug, Default)]
pub struct Schedule {
    /// The id of the run.
    pub run: String,
    /// When it was in progress.
    pub period: Period,
    /// All that ran.
    pub turns: Vec<SpecExecution>,
    /// Sessions that lost a spec. Nobody knows when that one ran.
    pub with_losses: BTreeSet<u32>,
}

/// A spec or suite node that ran.
#[derive(Clone, Debug)]
pub struct SpecExecution {
    /// The full text of the spec; `None` for a suite node.
    pub spec: Option<String>,
    /// Where it ran.
    pub process: Process,
    /// When it ran.
    pub period: Period,
}

/// What a log says about the suite processes of a run.
#[derive(Debug, Default)]
pub(crate) struct ProcessActivity {
    /// When each process sent requests, by the spec that they name.
    periods: BTreeMap<(Process, String), Period>,
    /// As whom and from where it sent them.
    senders: BTreeSet<(Process, [String; 2])>,
}

/// A schedule, and how it lies in the time of a log.
#[derive(Debug)]
pub(crate) struct AlignedSchedule {
    /// Its turns are sorted by process and time.
    schedule: Schedule,
    /// The least and the most that the API server's clock can be ahead.
    clock_skew: [i64; 2],
    /// When the run was in progress by that clock.
    period: Period,
    senders: BTreeSet<(Process, [String; 2])>,
}

/// Whom a request belongs to.
#[derive(Debug)]
pub(crate) enum RequestOwner<'a> {
    /// Not to this run.
    Unrelated,
    /// To this run. The schedule knows no more.
    Run,
    /// To this spec.
    Spec(&'a str),
}

// === impl Schedule ===

impl Schedule {
    /// The process with a mark, if it is one of this run. A mark has the last letters and digits of the run's id, the
    /// session, the process, and how often that was started.
    fn process_from_mark(&self, mark: &str) -> Option<Process> {
        let mut parts = mark.split('-');
        let run = parts.next().filter(|run| !run.is_empty())?;
        let id_suffix = self.run.bytes().filter(u8::is_ascii_alphanumeric).rev().take(run.len());
        let is_this_run = id_suffix.map(|byte| byte.to_ascii_lowercase()).eq(run.bytes().rev());
        is_this_run.then_some([parts.next()?.parse().ok()?, parts.next()?.parse().ok()?])
    }

    /// Looks for the run's processes in whole lines.
    pub(crate) fn scan_activity(&self, text: &[u8]) -> ProcessActivity {
        let mut activity = ProcessActivity::default();
        let mut fast_path = FastEventParser::default();
        for line in split_lines(text) {
            // Broken lines are reported when the log is counted.
            let _ = for_each_event(line, &mut fast_path, |record| {
                if let Some(process) =
                    process_mark(&record.user_agent).and_then(|mark| self.process_from_mark(mark))
                    && let Some(time) = record.time()
                {
                    let spec = spec_in_agent(&record.user_agent).unwrap_or_default();
                    activity.extend_period((process, spec.to_owned()), [time; 2]);
                    activity.senders.insert((process, record.sender()));
                }
            });
        }
        activity
    }

    /// Aligns the schedule with the times of an audit log.
    pub(crate) fn align(mut self, activity: ProcessActivity) -> AlignedSchedule {
        self.turns.sort_by_key(|execution| (execution.process, execution.period));
        // A lost spec may have sent requests long before the turn that repeated it.
        let processes = self.turns.chunk_by(|a, b| a.process == b.process);
        let processes =
            processes.filter(|executions| !self.with_losses.contains(&executions[0].process[0]));
        let clock_skew = processes
            .filter_map(|executions| activity.estimate_clock_skew(executions))
            .reduce(enclosing_period)
            .unwrap_or_default();
        let period =
            activity.periods.into_values().fold(shift(self.period, clock_skew), enclosing_period);
        AlignedSchedule { schedule: self, clock_skew, period, senders: activity.senders }
    }
}

// === impl ProcessActivity ===

impl ProcessActivity {
    /// Adds what other lines say.
    pub(crate) fn add(&mut self, other: Self) {
        other.periods.into_iter().for_each(|(key, period)| self.extend_period(key, period));
        self.senders.extend(other.senders);
    }

    fn extend_period(&mut self, key: (Process, String), period: Period) {
        self.periods
            .entry(key)
            .and_modify(|existing| *existing = enclosing_period(*existing, period))
            .or_insert(period);
    }

    /// How far the API server's clock is ahead of that of one process, if any of its requests name their spec.
    fn estimate_clock_skew(&self, executions: &[SpecExecution]) -> Option<[i64; 2]> {
        // Several specs may have the same text.
        let mut execution_time = BTreeMap::new();
        for execution in executions {
            let Some(spec) = &execution.spec else { continue };
            execution_time.entry((execution.process, spec.clone())).or_insert(execution.period)
                [1] = execution.period[1];
        }
        let pairs = execution_time
            .iter()
            .filter_map(|(key, execution_time)| Some((*execution_time, *self.periods.get(key)?)));
        // No request comes before its spec.
        let max_skew =
            pairs.clone().map(|([from, _], [first, _])| first.saturating_sub(from)).min()?;
        // Hardly any comes after it: only those of a watch that was left behind, and they contradict the first bound.
        let delay_after_end =
            pairs.flat_map(|([_, to], sent)| sent.map(|time| time.saturating_sub(to)));
        let min_skew =
            delay_after_end.filter(|delay_after_end| *delay_after_end <= max_skew).max()?;
        Some(if period_contains([min_skew, max_skew], 0) { [0, 0] } else { [min_skew, max_skew] })
    }
}

// === impl AlignedSchedule ===

impl AlignedSchedule {
    /// Whom a request belongs to.
    pub(crate) fn owner_of(&self, record: &AuditRecord<'_>) -> RequestOwner<'_> {
        let agent = &*record.user_agent;
        let Some(time) = record.time().filter(|time| period_contains(self.period, *time)) else {
            return RequestOwner::Unrelated;
        };
        let execution = match process_mark(agent).map(|mark| self.schedule.process_from_mark(mark))
        {
            Some(None) => return RequestOwner::Unrelated,
            Some(Some(process)) if spec_in_agent(agent).is_none() => {
                self.last_started(process, time)
            }
            None if agent.starts_with("kubectl") => self
                .sole_execution_at(time)
                .filter(|execution| self.senders.contains(&(execution.process, record.sender()))),
            _ => None,
        };
        let [min_skew, max_skew] = self.clock_skew;
        let certain = execution.filter(|execution| {
            period_contains(shift(execution.period, [max_skew, min_skew]), time)
        });
        certain
            .and_then(|execution| execution.spec.as_deref())
            .map_or(RequestOwner::Run, RequestOwner::Spec)
    }

    /// The last turn that a process had certainly begun at a time.
    fn last_started(&self, process: Process, time: i64) -> Option<&SpecExecution> {
        let (executions, time) = (&self.schedule.turns, time.saturating_sub(self.clock_skew[1]));
        let started_count = executions.partition_point(|execution| {
            (execution.process, execution.period[0]) <= (process, time)
        });
        executions[..started_count].last().filter(|execution| execution.process == process)
    }

    /// The only turn that can have been in progress at a time.
    fn sole_execution_at(&self, time: i64) -> Option<&SpecExecution> {
        let mut possible =
            self.schedule.turns.iter().filter(|execution| {
                period_contains(shift(execution.period, self.clock_skew), time)
            });
        let only = possible.next().filter(|_| possible.next().is_none());
        only.filter(|execution| !self.schedule.with_losses.contains(&execution.process[0]))
    }
}

fn period_contains([from, to]: Period, time: i64) -> bool {
    (from..=to).contains(&time)
}

fn enclosing_period(a: Period, b: Period) -> Period {
    [a[0].min(b[0]), a[1].max(b[1])]
}

fn shift([from, to]: Period, by: [i64; 2]) -> Period {
    [from.saturating_add(by[0]), to.saturating_add(by[1])]
}
