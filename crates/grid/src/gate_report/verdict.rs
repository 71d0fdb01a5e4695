//! Decides whether `multibeam grid --gate` passes, and collects the reasons if it does not.

use crate::show::words::with_causes;
use multibeam_html::document::Phrase;
use multibeam_model::judgement::Evidence;
use std::collections::BTreeMap;

use multibeam_compare::show::gaps::describe_stop_cause;
use multibeam_text::{count, plural};

use super::GateReport;
use crate::digest::TestClassification;
use crate::gate::{FIX_JOB_HINT, GateBlocker};

const FIX_TESTS_HINT: &str =
    "fix the tests, or list them as known failures unless they crash or hang";
const RESTORE_SPECS_HINT: &str = "make the specs run again, or list them as known failures";
const SEVERAL_NAMES_HINT: &str =
    "; the runs have several names, and `multibeam grid --name NAME` selects one";

impl GateReport {
    /// Collects the blockers, and derives the verdict from them. `inconclusive` are the gaps that the runs' records show.
    pub(super) fn decide_verdict(
        mut self,
        inconclusive: Vec<GateBlocker>,
        has_several_names: bool,
    ) -> Self {
        let mut failing: BTreeMap<&str, Vec<(&str, u32)>> = BTreeMap::new();
        for (target, test) in
            self.digest.tests(TestClassification::Failing).chain(self.old_failures())
        {
            failing.entry(&target.name).or_default().push(test.id());
        }
        let mut blockers: Vec<_> = failing
            .into_iter()
            .map(|(target, tests)| {
                let verb = plural(tests.len(), "fails", "fail");
                let message =
                    format!("{} {verb}{}", count(tests.len(), "test"), self.digest.consistently());
                GateBlocker::failed(target, message, FIX_TESTS_HINT, tests)
            })
            .collect();
        for group in self.coverage_losses() {
            let specs: Vec<_> = group.specs.iter().map(|spec| (spec.spec.as_str(), 1)).collect();
            let message = format!(
                "{} did not run {}",
                count(specs.len(), "spec"),
                describe_stop_cause(group)
            );
            blockers.extend(group.targets.iter().map(|target| {
                GateBlocker::failed(target, message.clone(), RESTORE_SPECS_HINT, specs.clone())
            }));
        }
        let inconclusive_runs = self.digest.verdict_targets().filter_map(|target| {
            Some(GateBlocker::unknown(&target.name, target.unclear.clone()?, FIX_JOB_HINT))
        });
        let unknown = inconclusive.into_iter().chain(inconclusive_runs);
        blockers.extend(
            unknown
                .map(|blocker| (blocker.target.clone(), blocker))
                .collect::<BTreeMap<_, _>>()
                .into_values(),
        );
        for blocker in &mut blockers {
            let is_broken = self
                .digest
                .targets
                .iter()
                .any(|target| target.is_broken && target.name == blocker.target);
            let groups = self.digest.causes.iter().filter(|group| {
                (is_broken || !blocker.tests.is_empty()) && group.targets.contains(&blocker.target)
            });
            blocker.message =
                with_causes(Phrase::quoted(&blocker.message), groups, &blocker.tests).text();
        }
        if has_several_names {
            blockers.iter_mut().for_each(|blocker| blocker.hint.push_str(SEVERAL_NAMES_HINT));
        }
        let judged = self.digest.verdict_targets().map(|_| Evidence::Good);
        self.digest.verdict =
            judged.chain(blockers.iter().map(|blocker| blocker.verdict)).collect();
        self.blockers = blockers;
        self
    }

    /// Why the gate does not pass for a target.
    pub(crate) fn blockers_for(&self, target: &str) -> impl Iterator<Item = &GateBlocker> {
        self.blockers.iter().filter(move |blocker| blocker.target == target)
    }
}
