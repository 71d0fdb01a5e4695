//! Breaks down a target's results by cluster, and detects failures that concentrate on one cluster.

use std::collections::BTreeSet;

use multibeam_model::round::Round;
use multibeam_model::run::RunMode;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_run_format::run_json::{LostAttemptJson, SessionJson};
use multibeam_run_format::summary::Interruption;
use multibeam_run_format::triage::UncheckedSkips;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::{count, join_with_and};
use serde::Serialize;

use crate::reading::{ExecutionOutcome, SpecExecution};

/// Fewer failures than this may fall on one cluster by chance.
const MIN_CONCENTRATED_FAILURES: u32 = 3;

/// A cluster is reported if its failure rate is this many times that of the other clusters.
const MIN_FAILURE_RATE_RATIO: u64 = 4;

/// A target's results, broken down by cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClusterBreakdown {
    /// The target's name.
    pub target: String,
    /// One row per cluster, including clusters that ran nothing.
    pub clusters: Vec<ClusterRow>,
}

/// One cluster's share of a target's results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClusterRow {
    /// The cluster's name.
    pub name: String,
    /// How many specs passed there.
    pub passed: u32,
    /// How many specs failed on the cluster.
    pub failed: u32,
    /// How many of the target's skipped specs were attempted on this cluster.
    pub skipped: u32,
    /// How many spec executions ended there without a result, for example because the process died.
    pub lost: u32,
    /// `used`, or a human-readable reason why the cluster was never or is no longer used.
    pub state: String,
    /// The specs and suite nodes that failed there, or whose last attempt was lost there.
    pub failures: BTreeSet<String>,
    #[serde(skip)]
    has_run_suite: bool,
}

/// A failure of a spec in another attempt than the one whose report is shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FurtherFailure {
    pub(crate) name: String,
    /// The index of the spec's report in its file.
    pub(crate) position: usize,
    /// The number of the failure's session, minus that of the report's session.
    pub(crate) session_offset: i64,
}

/// The session (Ginkgo run on one cluster) of the report at `position`. A file lists reports in the order of sessions.
fn session_at(target: &TargetJson, position: usize) -> Option<&SessionJson> {
    let mut end = 0_usize;
    target.sessions.iter().find(|session| {
        end = end.saturating_add(session.reports.unwrap_or_default());
        position < end
    })
}

/// The cluster on which a spec or suite node ran.
pub(crate) fn cluster_of<'a>(target: &'a TargetJson, execution: &SpecExecution) -> Option<&'a str> {
    session_at(target, execution.position).map(|session| session.cluster.as_str())
}

impl ClusterBreakdown {
    /// Returns a breakdown for each target of a run, or nothing if no target has several clusters.
    pub fn for_run<'a>(
        run: &RunJson,
        executions: impl IntoIterator<Item = &'a [SpecExecution]>,
    ) -> Vec<Self> {
        let break_down = |(target, executions)| {
            Self::for_target(target, executions, &Interruption::from_run_json(run, target))
        };
        let breakdowns = Vec::from_iter(run.targets.iter().zip(executions).filter_map(break_down));
        if breakdowns.iter().any(Self::has_several_clusters) { breakdowns } else { Vec::new() }
    }

    /// `None` for older results, which do not say where specs ran.
    fn for_target(
        target: &TargetJson,
        executions: &[SpecExecution],
        interruption: &Interruption,
    ) -> Option<Self> {
        if target.sessions.iter().any(|session| session.reports.is_none()) {
            return None;
        }
        let interrupted = target
            .failures
            .iter()
            .filter(|entry| interruption.was_merely_interrupted(&entry.spec, entry.state));
        let interrupted =
            BTreeSet::from_iter(interrupted.map(|entry| collapse_white_space(&entry.spec)));
        let executions =
            Vec::from_iter(executions.iter().filter(|executions| {
                !interrupted.contains(&collapse_white_space(&executions.name))
            }));
        let mut seen = BTreeSet::new();
        let names = target.clusters.iter().filter(|name| seen.insert(*name));
        let clusters =
            names.map(|name| ClusterRow::for_cluster(name, target, &executions)).collect();
        Some(Self { target: target.name.clone(), clusters })
    }

    /// Whether the target has several clusters.
    pub fn has_several_clusters(&self) -> bool {
        self.clusters.len() > 1
    }

    /// A spec that skips itself is retried on the other clusters, but only one report is kept. This counts the skip for
    /// every cluster that attempted the spec. `unchecked` says how many skipped specs each cluster never attempted.
    pub fn count_skips_per_cluster(
        &mut self,
        unchecked: &[UncheckedSkips],
        mode: Option<&RunMode>,
    ) {
        let target = Round::parse(mode, &self.target).target;
        let total_skipped: u32 = self.clusters.iter().map(|row| row.skipped).sum();
        for row in self.clusters.iter_mut().filter(|row| row.has_run_suite) {
            let unattempted =
                unchecked.iter().find(|skips| skips.target == target && skips.cluster == row.name);
            let specs = unattempted
                .map_or(0, |unattempted| u32::try_from(unattempted.specs).unwrap_or(u32::MAX));
            row.skipped = row.skipped.max(total_skipped.saturating_sub(specs));
        }
    }

    /// Counts a spec's failure for each cluster on which it happened.
    pub fn count_further_failures(&mut self, target: &TargetJson, failures: &[FurtherFailure]) {
        for FurtherFailure { name, position, session_offset } in failures {
            let shown = session_at(target, *position).map(|session| i64::from(session.session));
            let number = shown.and_then(|shown| shown.checked_add(*session_offset));
            let session = target.sessions.iter().find(|other| Some(other.session.into()) == number);
            let row = session.and_then(|session| {
                self.clusters.iter_mut().find(|row| row.name == session.cluster)
            });
            if let Some(row) = row {
                row.failed += u32::from(row.failures.insert(collapse_white_space(name)));
            }
        }
    }

    /// The clusters on which a spec or suite node failed.
    pub fn failing_clusters(&self, name: &str) -> Vec<&str> {
        let name = collapse_white_space(name);
        let failing = self.clusters.iter().filter(|row| row.failures.contains(&name));
        failing.map(|row| row.name.as_str()).collect()
    }

    /// A sentence for each cluster that has far more than its share of the failures.
    pub fn describe_concentrated_failures(&self) -> Vec<String> {
        let describe_if_concentrated = |row: &ClusterRow| {
            let others = || self.clusters.iter().filter(|other| other.name != row.name);
            let sum = |count_of: fn(&ClusterRow) -> u32| {
                others().map(|row| u64::from(count_of(row))).sum::<u64>()
            };
            let (failed_here, failed_elsewhere, ran_elsewhere) =
                (u64::from(row.failed), sum(|row| row.failed), sum(ClusterRow::executed_count));
            // Add one to the other clusters' failures, so that a few passes there do not look like a perfect record.
            let stands_out = failed_here * ran_elsewhere
                >= MIN_FAILURE_RATE_RATIO
                    * (failed_elsewhere + 1)
                    * u64::from(row.executed_count());
            (row.failed >= MIN_CONCENTRATED_FAILURES && stands_out).then(|| {
                let total = count((failed_here + failed_elsewhere) as usize, "failure");
                let part = if failed_elsewhere == 0 {
                    "all".to_owned()
                } else {
                    format!("{failed_here} of")
                };
                let names =
                    others().filter(|other| other.executed_count() > 0).map(|other| &other.name);
                format!(
                    "{part} {total} were on cluster {}; {} passed {} of {}",
                    row.name,
                    join_with_and(&Vec::from_iter(names)),
                    ran_elsewhere - failed_elsewhere,
                    count(ran_elsewhere as usize, "spec")
                )
            })
        };
        self.clusters.iter().filter_map(describe_if_concentrated).collect()
    }
}

impl ClusterRow {
    fn for_cluster(name: &str, target: &TargetJson, ran: &[&SpecExecution]) -> Self {
        let mut row = Self { name: name.to_owned(), ..Self::default() };
        let mut has_failed_suite_node = false;
        for ran in ran.iter().filter(|ran| cluster_of(target, ran) == Some(name)) {
            match (ran.is_node, ran.how) {
                (true, outcome) => has_failed_suite_node |= outcome == ExecutionOutcome::Failed,
                (false, ExecutionOutcome::Passed) => row.passed += 1,
                (false, ExecutionOutcome::Skipped) => row.skipped += 1,
                (false, ExecutionOutcome::Failed) => row.failed += 1,
            }
            row.failures.extend(
                (ran.how == ExecutionOutcome::Failed).then(|| collapse_white_space(&ran.name)),
            );
        }
        let is_here = |lost: &LostAttemptJson| lost.cluster.as_deref() == Some(name);
        row.lost = target.lost_attempts.iter().map(|lost| u32::from(is_here(lost))).sum();
        let lost_specs = target.lost_specs().filter(|(_, lost)| is_here(lost));
        row.failures.extend(lost_specs.map(|(spec, _)| collapse_white_space(spec)));
        let has_session =
            target.sessions.iter().any(|entry| entry.cluster == name && entry.lost != Some(true));
        row.has_run_suite = row.executed_count() > 0 || has_session && !has_failed_suite_node;
        let refused = target.refused_workers.iter().rfind(|refused| refused.cluster == name);
        row.state = match refused {
            Some(refused) => refused.reason.lines().next().unwrap_or_default().to_owned(),
            None if has_failed_suite_node => "a suite node failed".to_owned(),
            None if row.has_run_suite || row.skipped + row.lost > 0 => "used".to_owned(),
            None if target.sessions.iter().any(|entry| entry.cluster == name) => {
                "no result".to_owned()
            }
            None => "never used".to_owned(),
        };
        row
    }

    fn executed_count(&self) -> u32 {
        self.passed + self.failed
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The breakdown of three clusters: `east` and `west` with these results, and `north` without any.
    fn by_cluster(east: &[ExecutionOutcome], west: &[ExecutionOutcome]) -> ClusterBreakdown {
        let target = serde_json::from_value(json!({
            "name": "t", "dir": "t", "labels": {}, "clusters": ["east", "west", "north"],
            "failures": [{"spec": "gone", "state": "interrupted", "cause": "lost"}],
            "sessions": [
                {"session": 1, "cluster": "east", "reports": east.len()},
                {"session": 2, "cluster": "west", "reports": west.len()},
            ],
            "lostAttempts": [{
                "attempt": "t0g1#1", "specs": ["gone"], "process": "s2p1", "worker": "w", "cluster": "west",
                "cause": "lost", "reported": [], "final": true,
            }],
        }));
        let ran = east.iter().chain(west).enumerate().map(|(position, &how)| SpecExecution {
            name: format!("spec  {position}"),
            position,
            process: 1,
            from: 0,
            to: 1,
            how,
            is_node: false,
            is_serial: false,
        });
        let run = RunJson { targets: vec![target.unwrap()], ..RunJson::default() };
        ClusterBreakdown::for_run(&run, [&Vec::from_iter(ran)[..]]).remove(0)
    }

    #[test]
    fn every_cluster_has_a_row_and_every_failure_a_cluster() {
        let breakdown = by_cluster(
            &[ExecutionOutcome::Passed, ExecutionOutcome::Skipped],
            &[ExecutionOutcome::Failed],
        );
        let rows = breakdown
            .clusters
            .iter()
            .map(|row| (&*row.name, [row.passed, row.failed, row.skipped, row.lost], &*row.state));
        assert_eq!(
            Vec::from_iter(rows),
            [
                ("east", [1, 0, 1, 0], "used"),
                ("west", [0, 1, 0, 1], "used"),
                ("north", [0; 4], "never used")
            ]
        );
        assert_eq!(
            [breakdown.failing_clusters("spec 2"), breakdown.failing_clusters("gone")],
            [["west"], ["west"]]
        );
        assert!(breakdown.failing_clusters("spec 0").is_empty());
    }

    #[test]
    fn a_skip_is_not_counted_for_a_cluster_that_never_attempted_the_spec() {
        let (target, cluster) = ("t".to_owned(), "west".to_owned());
        let mut breakdown =
            by_cluster(&[ExecutionOutcome::Skipped; 3], &[ExecutionOutcome::Passed]);
        breakdown.count_skips_per_cluster(&[UncheckedSkips { target, cluster, specs: 2 }], None);
        assert_eq!(Vec::from_iter(breakdown.clusters.iter().map(|row| row.skipped)), [3, 1, 0]);
    }

    #[test]
    fn only_a_far_higher_rate_is_a_finding() {
        let findings = |east: &[ExecutionOutcome], west: &[ExecutionOutcome]| {
            by_cluster(east, west).describe_concentrated_failures()
        };
        assert_eq!(
            findings(&[ExecutionOutcome::Passed; 18], &[ExecutionOutcome::Failed; 6]),
            ["all 6 failures were on cluster west; east passed 18 of 18 specs"]
        );
        assert!(
            findings(&[ExecutionOutcome::Skipped; 3], &[ExecutionOutcome::Passed; 4]).is_empty(),
            "both skipped those"
        );
        assert!(
            findings(&[ExecutionOutcome::Failed; 18], &[ExecutionOutcome::Failed; 6]).is_empty(),
            "it fails everywhere"
        );
        assert!(
            findings(&[ExecutionOutcome::Passed], &[ExecutionOutcome::Failed; 6]).is_empty(),
            "east ran too little"
        );
        assert!(
            findings(&[ExecutionOutcome::Passed; 18], &[ExecutionOutcome::Failed; 2]).is_empty(),
            "that may be chance"
        );
    }
}
