//! Attributes audit log requests to specs by time. A run's schedule records when each spec ran, and in which process.
//! It is used to discard requests from outside the run, and to find the spec of a request whose user agent and
//! namespace do not identify one.
//!
//! Spec times come from the workers' clocks, and request times from the API server's. So a log is read twice: the first
//! pass estimates the clock skew from requests that name their spec.

use std::collections::{BTreeMap, BTreeSet};

use crate::events::{AuditRecord, FastEventParser, for_each_event, split_lines};
use crate::user_agent::{process_mark, spec_in_agent};

/// An inclusive time range, in Unix nanoseconds.
pub type Period = [i64; 2];

/// A suite process: `[session number, process number]`. A session is one Ginkgo run on one cluster.
pub type Process = [u32; 2];

/// The timeline of a run on one cluster.
#[derive(Clone, Debug, Default)]
pub struct Schedule {
    /// The id of the run.
    pub run: String,
    /// When it was in progress.
    pub period: Period,
    /// Each execution of a spec or suite node.
    pub turns: Vec<SpecExecution>,
    /// Sessions in which a spec was lost: its process, worker, or cluster failed before it reported a result. The start
    /// and end times of such a spec are unknown.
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

/// The activity of a run's suite processes, from the first pass over an audit log.
#[derive(Debug, Default)]
pub(crate) struct ProcessActivity {
    /// The time from the first to the last request, for each process and each spec named in its user agent.
    periods: BTreeMap<(Process, String), Period>,
    /// The user names and source addresses of each process.
    senders: BTreeSet<(Process, [String; 2])>,
}

/// A schedule that is aligned with the clock of an audit log.
#[derive(Debug)]
pub(crate) struct AlignedSchedule {
    /// The executions are sorted by process and time.
    schedule: Schedule,
    /// The lower and upper bound for how far the API server's clock is ahead of the workers'.
    clock_skew: [i64; 2],
    /// When the run was in progress, by the API server's clock.
    period: Period,
    senders: BTreeSet<(Process, [String; 2])>,
}

/// The run or spec that a request is attributed to.
#[derive(Debug)]
pub(crate) enum RequestOwner<'a> {
    /// The request is not part of this run.
    Unrelated,
    /// This run, but the schedule cannot identify a spec.
    Run,
    /// This spec.
    Spec(&'a str),
}

impl Schedule {
    /// Parses the identifier `RUN-SESSION-PROCESS-START` that Multibeam adds to the user agent of each suite process.
    /// `RUN` is the last letters and digits of the run's id, and `START` counts the starts of the process. Returns
    /// `None` if the process belongs to another run.
    fn process_from_mark(&self, mark: &str) -> Option<Process> {
        let mut parts = mark.split('-');
        let run = parts.next().filter(|run| !run.is_empty())?;
        let id_suffix = self.run.bytes().filter(u8::is_ascii_alphanumeric).rev().take(run.len());
        let is_this_run = id_suffix.map(|byte| byte.to_ascii_lowercase()).eq(run.bytes().rev());
        is_this_run.then_some([parts.next()?.parse().ok()?, parts.next()?.parse().ok()?])
    }

    /// Collects the activity of the run's processes from whole log lines.
    pub(crate) fn scan_activity(&self, text: &[u8]) -> ProcessActivity {
        let mut activity = ProcessActivity::default();
        let mut fast_path = FastEventParser::default();
        for line in split_lines(text) {
            // Invalid lines are ignored here. The second pass over the log reports them.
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
        // Skip sessions with a lost spec. The lost attempt's requests predate the spec's recorded rerun, and would
        // distort the estimate.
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

impl ProcessActivity {
    /// Merges in the activity from another block of lines.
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

    /// Lower and upper bounds for how far the API server's clock is ahead of one process's clock; `[0, 0]` if the
    /// clocks may agree. `None` if none of the process's requests name their spec.
    fn estimate_clock_skew(&self, executions: &[SpecExecution]) -> Option<[i64; 2]> {
        // Requests cannot distinguish specs with the same text, so merge their executions into one period.
        let mut execution_time = BTreeMap::new();
        for execution in executions {
            let Some(spec) = &execution.spec else { continue };
            execution_time.entry((execution.process, spec.clone())).or_insert(execution.period)
                [1] = execution.period[1];
        }
        let pairs = execution_time
            .iter()
            .filter_map(|(key, execution_time)| Some((*execution_time, *self.periods.get(key)?)));
        // Upper bound: no request is sent before its spec starts.
        let max_skew =
            pairs.clone().map(|([from, _], [first, _])| first.saturating_sub(from)).min()?;
        // Lower bound: a request is normally sent before its spec ends. A leaked watch can send requests later, so
        // values above the upper bound are ignored.
        let delay_after_end =
            pairs.flat_map(|([_, to], sent)| sent.map(|time| time.saturating_sub(to)));
        let min_skew =
            delay_after_end.filter(|delay_after_end| *delay_after_end <= max_skew).max()?;
        Some(if period_contains([min_skew, max_skew], 0) { [0, 0] } else { [min_skew, max_skew] })
    }
}

impl AlignedSchedule {
    /// Attributes a request to a spec, to the run, or to neither.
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
        let certainly_running = execution.filter(|execution| {
            period_contains(shift(execution.period, [max_skew, min_skew]), time)
        });
        certainly_running
            .and_then(|execution| execution.spec.as_deref())
            .map_or(RequestOwner::Run, RequestOwner::Spec)
    }

    /// The last execution that a process had certainly started by `time`.
    fn last_started(&self, process: Process, time: i64) -> Option<&SpecExecution> {
        let executions = &self.schedule.turns;
        let time = time.saturating_sub(self.clock_skew[1]);
        let started_count = executions.partition_point(|execution| {
            (execution.process, execution.period[0]) <= (process, time)
        });
        executions[..started_count].last().filter(|execution| execution.process == process)
    }

    /// The execution that may have been in progress at `time`, if there is exactly one.
    fn sole_execution_at(&self, time: i64) -> Option<&SpecExecution> {
        let mut possible =
            self.schedule.turns.iter().filter(|execution| {
                period_contains(shift(execution.period, self.clock_skew), time)
            });
        let only = possible.next()?;
        if possible.next().is_some() || self.schedule.with_losses.contains(&only.process[0]) {
            return None;
        }
        Some(only)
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
