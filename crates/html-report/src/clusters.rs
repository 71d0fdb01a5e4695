//! Breaks down a target's results by cluster, and detects failures that concentrate on one cluster.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_html::document::{Block, Document, Phrase};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::{Outcome, Run, TargetRun, TestRole};
use multibeam_run_format::run_json::{LostAttemptJson, RunJson, TargetJson};
use multibeam_run_format::triage::UncheckedSkips;
use multibeam_text::{Role, count, fit_middle, fit_to_width, join_with_and};
use serde::Serialize;

/// Fewer failures than this may fall on one cluster by chance.
const MIN_CONCENTRATED_FAILURES: u32 = 3;

/// A cluster is reported if its failure rate is this many times that of the other clusters.
const MIN_FAILURE_RATE_RATIO: u64 = 4;
const MAX_NAME_WIDTH: usize = 40;
const MAX_STATE_WIDTH: usize = 100;

/// A target's results, broken down by cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClusterBreakdown {
    /// The target's name.
    pub target: String,
    /// One row per cluster, including clusters that ran nothing.
    pub clusters: Vec<ClusterRow>,
    /// Whether a spec counts for several clusters.
    #[serde(skip)]
    has_repeats: bool,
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

impl ClusterBreakdown {
    /// Returns a breakdown for each target of a run, or nothing if no target has several clusters. Older results, which
    /// do not say where specs ran, have none.
    ///
    /// A spec that skips itself is tried on the other clusters of its job, but only one report is kept. It counts for
    /// each of them, except for the `unchecked` ones. `None` counts only the reports.
    pub fn for_run(
        run: &RunJson,
        results: &Run,
        unchecked: Option<&[UncheckedSkips]>,
    ) -> Vec<Self> {
        let targets = run.targets.iter().zip(&results.targets);
        let targets = targets
            .filter(|(target, _)| target.sessions.iter().all(|session| session.reports.is_some()));
        let breakdowns: Vec<_> = targets
            .map(|(target, results)| {
                let mut seen = BTreeSet::new();
                let names = target.clusters.iter().filter(|name| seen.insert(*name));
                let mut clusters: Vec<_> =
                    names.map(|name| ClusterRow::for_cluster(name, target, results)).collect();
                if let Some(unchecked) = unchecked {
                    let name = run.target_round(target).target;
                    share_skips(
                        &mut clusters,
                        target,
                        unchecked.iter().filter(|skips| skips.target == name),
                    );
                }
                let counts = results.counts();
                let counted: u32 = clusters.iter().map(|row| row.failed + row.skipped).sum();
                let has_repeats = counted > counts.failed + counts.lost + counts.skipped;
                Self { target: target.name.clone(), clusters, has_repeats }
            })
            .collect();
        if breakdowns.iter().any(Self::has_several_clusters) { breakdowns } else { Vec::new() }
    }

    /// The results of all `targets` as a table, and a remark if its sums exceed the run's counts.
    pub fn table(targets: &[Self]) -> Document {
        let rows = targets.iter().flat_map(|target| {
            target.clusters.iter().map(|row| {
                let numbers = [row.passed, row.failed, row.skipped, row.lost]
                    .map(|number| number.to_string());
                let names =
                    [&row.name, &target.target].map(|name| fit_middle(name, MAX_NAME_WIDTH));
                names
                    .into_iter()
                    .chain(numbers)
                    .chain([fit_to_width(&row.state, MAX_STATE_WIDTH)])
                    .collect()
            })
        });
        let titles = ["cluster", "target", "passed", "failed", "skipped", "lost", "state"]
            .map(str::to_owned);
        let table = (!targets.is_empty())
            .then(|| Block::Table("Results by cluster", titles.to_vec(), rows.collect()));
        let remark = Phrase::words(
            "a spec that failed or skipped itself on several clusters counts for each of them",
        );
        let remark = targets
            .iter()
            .any(|target| target.has_repeats)
            .then_some(Block::Paragraph(Role::Dim, remark));
        Document { blocks: table.into_iter().chain(remark).collect(), rest: "" }
    }

    /// Whether the target has several clusters.
    pub fn has_several_clusters(&self) -> bool {
        self.clusters.len() > 1
    }

    /// A sentence for each cluster that has far more than its share of the failures.
    pub fn describe_concentrated_failures(&self) -> Vec<String> {
        let describe_if_concentrated = |row: &ClusterRow| {
            let others = || self.clusters.iter().filter(|other| other.name != row.name);
            let sum = |count_of: fn(&ClusterRow) -> u32| {
                others().map(|row| u64::from(count_of(row))).sum::<u64>()
            };
            let failed_here = u64::from(row.failed);
            let failed_elsewhere = sum(|row| row.failed);
            let ran_elsewhere = sum(ClusterRow::executed_count);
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
                let names: Vec<_> = others()
                    .filter(|other| other.executed_count() > 0)
                    .map(|other| &other.name)
                    .collect();
                format!(
                    "{part} {total} were on cluster {}; {} passed {} of {}",
                    row.name,
                    join_with_and(&names),
                    ran_elsewhere - failed_elsewhere,
                    count(ran_elsewhere as usize, "spec")
                )
            })
        };
        self.clusters.iter().filter_map(describe_if_concentrated).collect()
    }
}

/// Counts the skips of each job for all of its clusters that ran the suite.
fn share_skips<'a>(
    rows: &mut [ClusterRow],
    target: &TargetJson,
    unchecked: impl Iterator<Item = &'a UncheckedSkips> + Clone,
) {
    let job = |row: &ClusterRow| {
        target
            .sessions
            .iter()
            .find(|session| session.cluster == row.name)
            .and_then(|session| session.job)
    };
    let mut skipped: BTreeMap<Option<usize>, u32> = BTreeMap::new();
    rows.iter().for_each(|row| *skipped.entry(job(row)).or_default() += row.skipped);
    for row in rows.iter_mut().filter(|row| row.has_run_suite) {
        let untried = unchecked.clone().find(|skips| skips.cluster == row.name);
        let untried = untried.map_or(0, |skips| u32::try_from(skips.specs).unwrap_or(u32::MAX));
        row.skipped = row.skipped.max(skipped[&job(row)].saturating_sub(untried));
    }
}

impl ClusterRow {
    fn for_cluster(name: &str, target: &TargetJson, results: &TargetRun) -> Self {
        let mut row = Self { name: name.to_owned(), ..Self::default() };
        let mut has_failed_suite_node = false;
        for test in &results.tests {
            let here =
                test.attempts.iter().filter(|attempt| attempt.cluster.as_deref() == Some(name));
            let mut outcomes = here.map(|attempt| &attempt.outcome);
            // A spec's last attempt there decides. A suite node has one in each process.
            let is_spec = test.role == TestRole::Test;
            let outcome = if is_spec {
                outcomes.next_back()
            } else {
                outcomes.max_by_key(|outcome| outcome.severity())
            };
            match (is_spec, outcome) {
                (true, Some(Outcome::Passed)) => row.passed += 1,
                (true, Some(Outcome::Skipped(_))) => row.skipped += 1,
                (_, Some(Outcome::Failed { .. })) => {
                    row.failed += u32::from(is_spec);
                    has_failed_suite_node |= !is_spec;
                    row.failures.insert(collapse_white_space(&test.name));
                }
                _ => {}
            }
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
    use multibeam_model::SpecState;
    use multibeam_reader::Test;
    use multibeam_reader::attempt::Attempt;
    use serde_json::json;

    use super::*;

    /// The breakdown of three clusters: `east` and `west` with one letter for each result, and `north` without any.
    /// `jobs` says in which job of a merge the first two ran.
    fn breakdown(
        east: &str,
        west: &str,
        jobs: [usize; 2],
        unchecked: Option<&[UncheckedSkips]>,
    ) -> ClusterBreakdown {
        let target = serde_json::from_value(json!({
            "name": "t", "dir": "t", "labels": {}, "clusters": ["east", "west", "north"],
            "failures": [{"spec": "gone", "state": "interrupted", "cause": "lost"}],
            "sessions": [
                {"session": 1, "cluster": "east", "reports": east.len(), "job": jobs[0]},
                {"session": 2, "cluster": "west", "reports": west.len(), "job": jobs[1]},
            ],
            "lostAttempts": [{
                "attempt": "t0g1#1", "specs": ["gone"], "process": "s2p1", "worker": "w", "cluster": "west",
                "cause": "lost", "reported": [], "final": true,
            }],
        }));
        let ran = east
            .chars()
            .map(|letter| ("east", letter))
            .chain(west.chars().map(|letter| ("west", letter)));
        let tests = ran.enumerate().map(|(number, (cluster, letter))| {
            let outcome = match letter {
                'P' => Outcome::Passed,
                'S' => Outcome::SKIPPED,
                _ => Outcome::failure(SpecState::Failed),
            };
            let mut test = Test::new(format!("spec  {number}"), TestRole::Test, outcome.clone());
            test.attempts = vec![Attempt::new(outcome, Vec::new())];
            test.attempts[0].cluster = Some(cluster.to_owned());
            test
        });
        let mut results = Run::default();
        results.targets.push(TargetRun::default());
        results.targets[0].tests = tests.collect();
        let run = RunJson { targets: vec![target.unwrap()], ..RunJson::default() };
        ClusterBreakdown::for_run(&run, &results, unchecked).remove(0)
    }

    #[test]
    fn every_cluster_has_a_row_and_every_failure_a_cluster() {
        let breakdown = breakdown("PS", "F", [0, 0], None);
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
        assert_eq!(Vec::from_iter(&breakdown.clusters[1].failures), ["gone", "spec 2"]);
        assert!(breakdown.clusters[0].failures.is_empty());
    }

    #[test]
    fn a_skip_counts_only_for_the_clusters_that_attempted_the_spec() {
        let skipped = |jobs, unchecked| {
            let breakdown = breakdown("SSS", "P", jobs, Some(unchecked));
            (
                Vec::from_iter(breakdown.clusters.iter().map(|row| row.skipped)),
                breakdown.has_repeats,
            )
        };
        let unchecked =
            [UncheckedSkips { target: "t".to_owned(), cluster: "west".to_owned(), specs: 2 }];
        assert_eq!(skipped([0, 0], &unchecked), (vec![3, 1, 0], true));
        assert_eq!(skipped([0, 1], &[]), (vec![3, 0, 0], false));
    }

    #[test]
    fn only_a_far_higher_rate_is_a_finding() {
        let findings = |east: &str, west: &str| {
            breakdown(east, west, [0, 0], None).describe_concentrated_failures()
        };
        assert_eq!(
            findings(&"P".repeat(18), "FFFFFF"),
            ["all 6 failures were on cluster west; east passed 18 of 18 specs"]
        );
        assert!(findings("SSS", "PPPP").is_empty(), "both skipped those");
        assert!(findings(&"F".repeat(18), "FFFFFF").is_empty(), "it fails everywhere");
        assert!(findings("P", "FFFFFF").is_empty(), "east ran too little");
        assert!(findings(&"P".repeat(18), "FF").is_empty(), "that may be chance");
    }
}
