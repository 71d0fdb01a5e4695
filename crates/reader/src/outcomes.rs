//! A reduced model of runs with only their test outcomes, as input for comparisons and histories.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::spec_text::collapse_white_space;
use multibeam_run_format::run_json::{RunJson, TargetJson, timestamp_from_go};
use multibeam_run_format::summary::Interruption;

use crate::end::{ReportedRunStatus, TargetRunStatus};
pub use crate::outcome::Outcome;

/// A run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Run {
    /// Its id, unique among the compared runs.
    pub id: String,
    /// When it started, in nanoseconds since 1970. Runs are sorted by this.
    pub started: i64,
    /// Its targets.
    pub targets: Vec<Target>,
}

/// A target (a configuration under test) and the outcomes of its specs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Target {
    /// Its name, unique in its run. The same name in an earlier run means the same target.
    pub name: String,
    /// Its labels, such as `cni` and `kube-proxy`.
    pub labels: BTreeMap<String, String>,
    /// The outcomes of specs and suite nodes, by full text. Specs that were not selected are absent.
    pub specs: BTreeMap<String, Outcome>,
    /// The keys of `specs` that are suite nodes, such as `BeforeSuite`. They count only if they failed.
    pub suite_nodes: BTreeSet<String>,
    /// The duration of each spec, if known. Comparing runs does not use it.
    pub took: BTreeMap<String, Duration>,
}

/// The specs that were running when their last allowed attempt lost its process, worker, or cluster. A forced cancel
/// loses no spec. Whitespace in the names is collapsed.
pub fn lost_specs(target: &TargetJson) -> BTreeSet<String> {
    target.lost_specs().map(|(spec, _)| collapse_white_space(spec)).collect()
}

/// If a spec failed only because the run was stopped or cancelled, changes its outcome to [`Outcome::Interrupted`].
pub(crate) fn mark_interrupted<'a>(
    run: &RunJson,
    target: &TargetJson,
    specs: impl Iterator<Item = (&'a String, &'a mut Outcome)>,
) {
    let interruption = Interruption::from_run_json(run, target);
    for (spec, outcome) in specs {
        if matches!(outcome, Outcome::Failed { state, .. } if interruption.was_merely_interrupted(spec, *state))
        {
            *outcome = Outcome::Interrupted;
        }
    }
}

impl Run {
    /// Builds a Multibeam run from its summary, and the outcomes of its targets in the summary's order.
    pub fn of(summary: &RunJson, outcomes: Vec<Target>) -> Self {
        let targets = summary.targets.iter().zip(outcomes).map(|(target, mut outcomes)| {
            mark_interrupted(summary, target, outcomes.specs.iter_mut());
            let (name, labels) = (target.name.clone(), target.labels.clone());
            Target { name, labels, ..outcomes }
        });
        let started = timestamp_from_go(&summary.started).0;
        Self { id: summary.run.clone(), started, targets: targets.collect() }
    }
}

impl Target {
    /// Adds the outcome of a suite node.
    pub fn add_suite_node(&mut self, node: String, outcome: Outcome) {
        self.suite_nodes.insert(node.clone());
        self.add(node, outcome);
    }

    /// Whether an outcome counts toward the totals. A spec always counts; a suite node counts only if it failed.
    pub fn counts_toward_totals(&self, name: &String, outcome: &Outcome) -> bool {
        outcome.failed() == Some(true) || !self.suite_nodes.contains(name)
    }

    /// How the run ended, given these outcomes and the status that its files report.
    pub fn final_status(&self, status: ReportedRunStatus) -> TargetRunStatus {
        let is_spec = |name: &String| !self.suite_nodes.contains(name);
        TargetRunStatus::from_outcomes(
            status,
            self.specs.iter().map(|(name, outcome)| (outcome, is_spec(name))),
        )
    }

    /// The outcomes of all specs, and of the suite nodes that failed.
    pub fn counted(&self) -> impl Iterator<Item = &Outcome> {
        let counted =
            self.specs.iter().filter(|(name, outcome)| self.counts_toward_totals(name, outcome));
        counted.map(|(_, outcome)| outcome)
    }

    /// Adds the outcome of a spec. Outcomes with the same text are combined (see [`Outcome::worst`]).
    pub fn add(&mut self, spec: String, outcome: Outcome) {
        match self.specs.remove(&spec) {
            Some(existing) => self.specs.insert(spec, existing.worst(outcome)),
            None => self.specs.insert(spec, outcome),
        };
    }
}
