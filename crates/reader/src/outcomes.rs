//! A reduced model of runs with only their test outcomes, as input for comparisons and histories.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::outcome::LossCause;
use multibeam_model::spec_text::squeeze;
use multibeam_results::run_json::{RunJson, TargetJson, timestamp};
use multibeam_results::summary::Interruption;

use crate::end::{End, ReportedRunStatus};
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
    /// How long the specs ran, as far as it is known. The comparison ignores this.
    pub took: BTreeMap<String, Duration>,
}

/// The specs that were lost with a process, worker, or cluster, and had no attempt left. Whitespace in their names is
/// collapsed.
#[must_use]
pub fn lost_specs(target: &TargetJson) -> BTreeSet<String> {
    let killed = LossCause::Killed.to_string();
    let lost = target.lost_attempts.iter().filter(|lost| lost.last && lost.cause != killed);
    lost.flat_map(|lost| &lost.specs).map(|spec| squeeze(spec)).collect()
}

/// Changes failures that only a stop or a cancel caused to [`Outcome::Interrupted`].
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

// === impl Run ===

impl Run {
    /// Builds a Multibeam run from its summary, and the outcomes of its targets in the summary's order.
    #[must_use]
    pub fn of(summary: &RunJson, outcomes: Vec<Target>) -> Self {
        let targets = summary.targets.iter().zip(outcomes).map(|(target, mut outcomes)| {
            mark_interrupted(summary, target, outcomes.specs.iter_mut());
            let (name, labels) = (target.name.clone(), target.labels.clone());
            Target { name, labels, ..outcomes }
        });
        let started = timestamp(&summary.started).0;
        Self { id: summary.run.clone(), started, targets: targets.collect() }
    }
}

// === impl Target ===

impl Target {
    /// Adds the outcome of a suite node.
    pub fn add_suite_node(&mut self, node: String, outcome: Outcome) {
        self.suite_nodes.insert(node.clone());
        self.add(node, outcome);
    }

    /// Whether an outcome counts toward the totals. A spec always counts; a suite node counts only if it failed.
    #[must_use]
    pub fn counts(&self, name: &String, outcome: &Outcome) -> bool {
        outcome.failed() == Some(true) || !self.suite_nodes.contains(name)
    }

    /// How the run ended, given these outcomes and the status that its files report.
    #[must_use]
    pub fn end(&self, status: ReportedRunStatus) -> End {
        let is_spec = |name: &String| !self.suite_nodes.contains(name);
        End::of(status, self.specs.iter().map(|(name, outcome)| (outcome, is_spec(name))))
    }

    /// The outcomes that count.
    pub fn counted(&self) -> impl Iterator<Item = &Outcome> {
        let counted = self.specs.iter().filter(|(name, outcome)| self.counts(name, outcome));
        counted.map(|(_, outcome)| outcome)
    }

    /// Adds the outcome of a spec. Outcomes with the same text are combined (see [`Outcome::and`]).
    pub fn add(&mut self, spec: String, outcome: Outcome) {
        match self.specs.remove(&spec) {
            Some(existing) => self.specs.insert(spec, existing.and(outcome)),
            None => self.specs.insert(spec, outcome),
        };
    }
}
