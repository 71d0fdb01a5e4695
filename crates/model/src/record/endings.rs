//! Decides how each spec of a group has ended, from all attempts of the group.
//!
//! A spec ends with its strongest result. A spec without one ends as in the group's *unfinished attempt*: the steps
//! before the interruption keep their reports, only the step that was running is interrupted or lost, and the later
//! steps have not started.

use super::{AttemptRecord, AttemptState, GroupRecord, ReportRecord, RunRecord, TargetRecord};
use crate::ending::SpecEnding;
use crate::ids::SpecIndex;
use crate::outcome::{SpecState, Verdict};

/// A spec with its ending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedSpec<'a> {
    /// The spec.
    pub spec: SpecIndex,
    /// How it has ended.
    pub ending: SpecEnding,
    /// The attempt in which it has ended; `None` if it has not started.
    pub attempt: Option<&'a AttemptRecord>,
    /// Its report; `None` if it was lost, or has not started.
    pub report: Option<&'a ReportRecord>,
}

impl AttemptRecord {
    /// The report of a spec.
    pub fn report_of(&self, spec: SpecIndex) -> Option<&ReportRecord> {
        self.received.values().find(|report| report.spec == spec)
    }

    /// Whether the attempt was interrupted on purpose, so that nothing of it was lost.
    pub fn was_stopped(&self) -> bool {
        self.state == AttemptState::Returned
            || self.received.values().any(ReportRecord::is_provisional)
    }

    /// The spec that was running when this unfinished attempt was lost. No spec starts after an interrupt or an outage.
    fn lost_spec(&self, specs: &[SpecIndex]) -> Option<SpecIndex> {
        let is_last =
            |report: &ReportRecord| report.cluster_lost || report.ending() != SpecEnding::Finished;
        let is_over = self.was_stopped() || self.received.values().any(is_last);
        specs.iter().copied().find(|spec| !is_over && self.report_of(*spec).is_none())
    }
}

impl TargetRecord {
    /// Whether the target has ended with everything run.
    pub fn is_complete(&self) -> bool {
        self.end.as_ref().is_some_and(|end| end.verdict <= Verdict::Failed)
    }
}

impl RunRecord {
    /// The last attempt that has started, and could have given the group a result that it still lacks. `None` if
    /// another attempt may follow, unless `shows_stops` is set and that attempt [was stopped](AttemptRecord::was_stopped).
    pub fn unfinished_attempt<'a>(
        &self,
        target: &TargetRecord,
        group: &'a GroupRecord,
        shows_stops: bool,
    ) -> Option<&'a AttemptRecord> {
        let mut unfinished = group.attempts.iter().rev().filter(|attempt| {
            let has_started =
                attempt.state != AttemptState::Returned || !attempt.received.is_empty();
            has_started && !attempt.counts_as_result()
        });
        let last = if group.attempts.iter().any(AttemptRecord::counts_as_result) {
            // Only a skip is not final yet. It is, if the target has ended with everything run.
            if target.is_complete() || group.unresolved_skips().is_empty() {
                return None;
            }
            let with_result = self.clusters_with_result(group);
            unfinished.find(|attempt| {
                self.cluster_of(attempt).is_some_and(|cluster| !with_result.contains(&cluster))
            })?
        } else {
            unfinished.next()?
        };
        let is_final = group.given_up.is_some() || target.end.is_some();
        (is_final || shows_stops && last.was_stopped()).then_some(last)
    }
}

impl GroupRecord {
    /// The endings of the group's selected `specs`, which are in the order in which they run. `unfinished` is from
    /// [`RunRecord::unfinished_attempt`].
    pub fn endings<'a>(
        &'a self,
        specs: &'a [SpecIndex],
        unfinished: Option<&'a AttemptRecord>,
    ) -> impl Iterator<Item = EndedSpec<'a>> {
        let results = self.best_reports();
        let lost = unfinished.and_then(|attempt| attempt.lost_spec(specs));
        // A pass on another cluster stands, unless nothing else would show that the group is unfinished.
        let is_unreached =
            |spec| unfinished.is_some_and(|attempt| attempt.report_of(spec).is_none());
        let keeps_passes =
            results.values().any(|(_, report)| report.is_self_skip() && is_unreached(report.spec));
        specs.iter().map(move |&spec| {
            let result = results.get(&spec).copied();
            let latest = unfinished.and_then(|attempt| Some((attempt, attempt.report_of(spec)?)));
            let chosen = match result {
                Some((_, report)) if report.state.is_failure() => result,
                Some((_, report)) if report.state == SpecState::Passed && keeps_passes => result,
                _ if lost == Some(spec)
                    || latest.is_some_and(|(_, report)| report.is_excused_failure()) =>
                {
                    let ending = SpecEnding::Lost;
                    return EndedSpec { spec, ending, attempt: unfinished, report: None };
                }
                Some((_, report)) if report.is_self_skip() && unfinished.is_some() => latest,

                _ => result.or(latest),
            };
            let (attempt, report) = chosen.unzip();
            let ending = report.map_or(SpecEnding::NotStarted, ReportRecord::ending);
            EndedSpec { spec, ending, attempt, report }
        })
    }
}
