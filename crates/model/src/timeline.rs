//! A run's timeline: the planned schedule, lost attempts, and outages. The coordinator records these because no spec
//! report contains them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::event::{Event, EventKind};
use crate::ids::{AttemptId, ClusterId};
use crate::time::Timestamp;

/// The maximum number of [`Trouble`] entries. An API server can flap for days.
const MAX_TROUBLES: usize = 1000;

const MAX_DETAIL_BYTES: usize = 300;

/// The content of `timeline.json`. Times are those of the coordinator's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Timeline {
    /// The id of the run.
    pub run: String,
    /// The schedule that was forecast at the start of the run.
    pub planned: Vec<PlannedSpan>,
    /// The times of lost attempts, by their names in `run.json`.
    pub lost_attempts: BTreeMap<String, LostAttemptSpan>,
    /// Problems with clusters and workers.
    pub troubles: Vec<Trouble>,
}

/// Where and when a group (a spec or an Ordered container) was expected to run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PlannedSpan {
    /// The name of the span's target.
    pub target: String,
    /// The name of the cluster.
    pub cluster: String,
    /// The number of the process.
    pub process: u32,
    /// The full texts of the group's selected specs.
    pub specs: Vec<String>,
    /// The span's start, in milliseconds after the start of its target.
    pub from_ms: u32,
    /// The span's end.
    pub to_ms: u32,
}

/// The time span of a lost attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostAttemptSpan {
    /// When the attempt started. Equal to `to` if unknown.
    pub from: Timestamp,
    /// When the attempt was given up.
    pub to: Timestamp,
}

/// A problem with a cluster or one of its workers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trouble {
    /// The name of the cluster.
    pub cluster: String,
    /// The kind of problem.
    pub kind: TroubleKind,
    /// When the problem was noticed.
    pub from: Timestamp,
    /// When an outage ended. `None` for an ongoing outage, and for other kinds of problem.
    pub to: Option<Timestamp>,
    /// Details for users.
    pub detail: String,
}

/// The kind of a [`Trouble`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TroubleKind {
    /// The cluster's API server was not ready.
    Outage,
    /// A worker was lost, or stopped.
    WorkerLeft,
    /// The cluster was given up.
    GivenUp,
}

/// Builds a timeline from the events of a run.
#[derive(Debug, Default)]
pub struct TimelineRecorder {
    timeline: Timeline,
    clusters: Vec<String>,
    /// The start time of each attempt that is still in progress.
    start_times: BTreeMap<AttemptId, Timestamp>,
}

impl Timeline {
    /// Merges a later timeline from the same or another coordinator. The first plan is kept.
    pub fn add(&mut self, later: Self) {
        self.run = later.run;
        if self.planned.is_empty() {
            self.planned = later.planned;
        }
        self.lost_attempts.extend(later.lost_attempts);
        // If both timelines have the same problem, keep the later entry, which may have an end time.
        let is_same =
            |a: &Trouble, b: &Trouble| (a.from, a.kind, &a.cluster) == (b.from, b.kind, &b.cluster);
        self.troubles.retain(|existing| !later.troubles.iter().any(|new| is_same(new, existing)));
        self.troubles.extend(later.troubles);
    }
}

impl TimelineRecorder {
    /// The timeline so far, without the planned schedule.
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// Records an event.
    pub fn apply(&mut self, event: &Event) {
        let at = event.at;
        match &event.what {
            EventKind::RunStarted { run, clusters, .. } => {
                self.timeline.run.clone_from(&run.0);
                self.clusters.clone_from(clusters);
            }
            EventKind::SpecStarted { attempt, .. } => {
                self.start_times.entry(*attempt).or_insert(at);
            }
            EventKind::AttemptSealed { attempt } => {
                self.start_times.remove(attempt);
            }
            EventKind::AttemptLost { attempt, .. } => {
                let from = self.start_times.remove(attempt).unwrap_or(at);
                self.timeline
                    .lost_attempts
                    .insert(attempt.to_string(), LostAttemptSpan { from, to: at });
            }
            EventKind::ClusterReady { cluster, ready, detail } => match self
                .ongoing_outage(*cluster)
            {
                Some(outage) if *ready => outage.to = Some(at),
                None if !ready => self.record_trouble(*cluster, TroubleKind::Outage, at, detail),
                _ => {}
            },
            EventKind::WorkerLeft { worker, cluster, reason } => {
                self.record_trouble(
                    *cluster,
                    TroubleKind::WorkerLeft,
                    at,
                    &format!("{worker}: {reason}"),
                );
            }
            EventKind::ClusterGivenUp { cluster, reason } => {
                self.record_trouble(*cluster, TroubleKind::GivenUp, at, reason);
            }
            _ => {}
        }
    }

    fn ongoing_outage(&mut self, cluster: ClusterId) -> Option<&mut Trouble> {
        let name = self.clusters.get(cluster.0 as usize)?;
        let mut troubles = self.timeline.troubles.iter_mut();
        troubles.rfind(|trouble| {
            trouble.kind == TroubleKind::Outage && trouble.to.is_none() && trouble.cluster == *name
        })
    }

    fn record_trouble(
        &mut self,
        cluster: ClusterId,
        kind: TroubleKind,
        from: Timestamp,
        detail: &str,
    ) {
        let troubles = &mut self.timeline.troubles;
        if let Some(cluster) = self.clusters.get(cluster.0 as usize).cloned()
            && troubles.len() < MAX_TROUBLES
        {
            let detail = detail[..detail.floor_char_boundary(MAX_DETAIL_BYTES)].to_owned();
            troubles.push(Trouble { cluster, kind, from, to: None, detail });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{GroupId, TargetId};
    use crate::outcome::LossCause;

    #[test]
    fn an_outage_lasts_until_its_own_cluster_is_ready_and_is_kept_once() {
        let mut recorder = TimelineRecorder {
            clusters: vec!["a".into(), "b".into()],
            ..TimelineRecorder::default()
        };
        let mut stored = Timeline::default();
        let readiness_changes =
            [(0, true), (0, false), (0, false), (1, true), (0, true), (0, false)];
        for (at, (cluster, ready)) in (0..).zip(readiness_changes) {
            let kind = EventKind::ClusterReady {
                cluster: ClusterId(cluster),
                ready,
                detail: String::new(),
            };
            recorder.apply(&Event { at: Timestamp(at), what: kind });
            stored.add(recorder.timeline().clone());
        }
        let times: Vec<_> =
            stored.troubles.iter().map(|span| (span.from.0, span.to.map(|to| to.0))).collect();
        assert_eq!(times, [(1, Some(4)), (5, None)]);

        // After a resume, the new coordinator does not know the earlier events.
        let mut next = TimelineRecorder::default();
        let attempt = AttemptId { target: TargetId(0), group: GroupId(1), number: 1 };
        let (spec, cause) = (String::new(), LossCause::Killed);
        next.apply(&Event {
            at: Timestamp(9),
            what: EventKind::AttemptLost { attempt, spec, cause, given_up: false },
        });
        stored.add(next.timeline().clone());
        assert_eq!(stored.troubles.len(), 2);
        assert_eq!(
            stored.lost_attempts["t0g1#1"],
            LostAttemptSpan { from: Timestamp(9), to: Timestamp(9) }
        );
    }
}
