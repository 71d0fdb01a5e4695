//! Which spec of a run ran when, and in which process. That tells which requests of a log belong to the run, and
//! credits some to a spec that neither their user agent nor their namespace would name.
//!
//! The times of specs come from the clocks of workers, those of requests from the API server's. So a log is read twice.
//! First the requests that name their spec show how far the clocks are apart.

use std::collections::{BTreeMap, BTreeSet};

use crate::events::{FastPath, Record, events, split};
use crate::spec::{mark, spec};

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
    pub turns: Vec<Turn>,
    /// Sessions that lost a spec. Nobody knows when that one ran.
    pub with_losses: BTreeSet<u32>,
}

/// A spec or suite node that ran.
#[derive(Clone, Debug)]
pub struct Turn {
    /// The full text of the spec; `None` for a suite node.
    pub spec: Option<String>,
    /// Where it ran.
    pub process: Process,
    /// When it ran.
    pub period: Period,
}

/// What a log says about the suite processes of a run.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    /// When each process sent requests, by the spec that they name.
    periods: BTreeMap<(Process, String), Period>,
    /// As whom and from where it sent them.
    senders: BTreeSet<(Process, [String; 2])>,
}

/// A schedule, and how it lies in the time of a log.
#[derive(Debug)]
pub(crate) struct Aligned {
    /// Its turns are sorted by process and time.
    schedule: Schedule,
    /// The least and the most that the API server's clock can be ahead.
    ahead: [i64; 2],
    /// When the run was in progress by that clock.
    period: Period,
    senders: BTreeSet<(Process, [String; 2])>,
}

/// Whom a request belongs to.
#[derive(Debug)]
pub(crate) enum Whose<'a> {
    /// Not to this run.
    Others,
    /// To this run. The schedule knows no more.
    Run,
    /// To this spec.
    Spec(&'a str),
}

// === impl Schedule ===

impl Schedule {
    /// The process with a mark, if it is one of this run. A mark has the last letters and digits of the run's id, the
    /// session, the process, and how often that was started.
    fn process(&self, mark: &str) -> Option<Process> {
        let mut parts = mark.split('-');
        let run = parts.next().filter(|run| !run.is_empty())?;
        let own = self.run.bytes().filter(u8::is_ascii_alphanumeric).rev().take(run.len());
        let is_own = own.map(|byte| byte.to_ascii_lowercase()).eq(run.bytes().rev());
        is_own.then_some([parts.next()?.parse().ok()?, parts.next()?.parse().ok()?])
    }

    /// Looks for the run's processes in whole lines.
    pub(crate) fn survey(&self, text: &[u8]) -> Survey {
        let mut survey = Survey::default();
        let mut fast_path = FastPath::default();
        for line in split(text) {
            // Broken lines are reported when the log is counted.
            let _ = events(line, &mut fast_path, |record| {
                if let Some(process) = mark(&record.user_agent).and_then(|mark| self.process(mark))
                    && let Some(time) = record.time()
                {
                    let spec = spec(&record.user_agent).unwrap_or_default();
                    survey.note((process, spec.to_owned()), [time; 2]);
                    survey.senders.insert((process, record.sender()));
                }
            });
        }
        survey
    }

    /// Aligns the schedule with the times of an audit log.
    pub(crate) fn align(mut self, survey: Survey) -> Aligned {
        self.turns.sort_by_key(|turn| (turn.process, turn.period));
        // A lost spec may have sent requests long before the turn that repeated it.
        let processes = self.turns.chunk_by(|a, b| a.process == b.process);
        let processes = processes.filter(|turns| !self.with_losses.contains(&turns[0].process[0]));
        let ahead =
            processes.filter_map(|turns| survey.ahead(turns)).reduce(hull).unwrap_or_default();
        let period = survey.periods.into_values().fold(shift(self.period, ahead), hull);
        Aligned { schedule: self, ahead, period, senders: survey.senders }
    }
}

// === impl Survey ===

impl Survey {
    /// Adds what other lines say.
    pub(crate) fn add(&mut self, other: Self) {
        other.periods.into_iter().for_each(|(of, period)| self.note(of, period));
        self.senders.extend(other.senders);
    }

    fn note(&mut self, of: (Process, String), period: Period) {
        self.periods.entry(of).and_modify(|known| *known = hull(*known, period)).or_insert(period);
    }

    /// How far the API server's clock is ahead of that of one process, if any of its requests name their spec.
    fn ahead(&self, turns: &[Turn]) -> Option<[i64; 2]> {
        // Several specs may have the same text.
        let mut ran = BTreeMap::new();
        for turn in turns {
            let Some(spec) = &turn.spec else { continue };
            ran.entry((turn.process, spec.clone())).or_insert(turn.period)[1] = turn.period[1];
        }
        let pairs = ran.iter().filter_map(|(of, ran)| Some((*ran, *self.periods.get(of)?)));
        // No request comes before its spec.
        let most = pairs.clone().map(|([from, _], [first, _])| first.saturating_sub(from)).min()?;
        // Hardly any comes after it: only those of a watch that was left behind, and they contradict the first bound.
        let late = pairs.flat_map(|([_, to], sent)| sent.map(|time| time.saturating_sub(to)));
        let least = late.filter(|late| *late <= most).max()?;
        Some(if has([least, most], 0) { [0, 0] } else { [least, most] })
    }
}

// === impl Aligned ===

impl Aligned {
    /// Whom a request belongs to.
    pub(crate) fn whose(&self, record: &Record<'_>) -> Whose<'_> {
        let agent = &*record.user_agent;
        let Some(time) = record.time().filter(|time| has(self.period, *time)) else {
            return Whose::Others;
        };
        let turn = match mark(agent).map(|mark| self.schedule.process(mark)) {
            Some(None) => return Whose::Others,
            Some(Some(process)) if spec(agent).is_none() => self.latest(process, time),
            None if agent.starts_with("kubectl") => self
                .alone(time)
                .filter(|turn| self.senders.contains(&(turn.process, record.sender()))),
            _ => None,
        };
        let [least, most] = self.ahead;
        let certain = turn.filter(|turn| has(shift(turn.period, [most, least]), time));
        certain.and_then(|turn| turn.spec.as_deref()).map_or(Whose::Run, Whose::Spec)
    }

    /// The last turn that a process had certainly begun at a time.
    fn latest(&self, process: Process, time: i64) -> Option<&Turn> {
        let (turns, time) = (&self.schedule.turns, time.saturating_sub(self.ahead[1]));
        let begun = turns.partition_point(|turn| (turn.process, turn.period[0]) <= (process, time));
        turns[..begun].last().filter(|turn| turn.process == process)
    }

    /// The only turn that can have been in progress at a time.
    fn alone(&self, time: i64) -> Option<&Turn> {
        let mut possible =
            self.schedule.turns.iter().filter(|turn| has(shift(turn.period, self.ahead), time));
        let only = possible.next().filter(|_| possible.next().is_none());
        only.filter(|turn| !self.schedule.with_losses.contains(&turn.process[0]))
    }
}

fn has([from, to]: Period, time: i64) -> bool {
    (from..=to).contains(&time)
}

fn hull(a: Period, b: Period) -> Period {
    [a[0].min(b[0]), a[1].max(b[1])]
}

fn shift([from, to]: Period, by: [i64; 2]) -> Period {
    [from.saturating_add(by[0]), to.saturating_add(by[1])]
}
