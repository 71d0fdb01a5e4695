//! Scheduling constraints of Kubernetes' e2e suite that Ginkgo's decorators do not express.

use multibeam_model::GroupId;
use multibeam_model::idle_waits::OVERLAPPING_SPEC;
use multibeam_model::plan::BuiltInLimit;
use multibeam_model::run::{DisruptiveSpecs, SuiteSpec};
use multibeam_model::spec_text::is_disruptive;
use multibeam_text::{HintedText, count};

use super::{Catalog, Placement, Spec, SpecIndex};
use crate::argv::given::take_switch;

/// The suite description of Kubernetes' e2e suite and its forks.
pub const KUBERNETES_SUITE: &str = "Kubernetes e2e suite";

/// Parts of the names of the conformance specs that bind pods to a node without the scheduler.
const POD_BINDING_SPECS: [&str; 2] = ["HostPort validates", "Should recreate evicted statefulset"];

impl Catalog {
    /// Whether the suite is Kubernetes' own, whatever its file is called.
    pub fn is_kubernetes(&self) -> bool {
        !self.required_tests.is_empty() || self.suite_description == KUBERNETES_SUITE
    }

    /// Checks that no disruptive spec outside of conformance is selected, unless the user has asked for it, and none
    /// that the user has tried to skip.
    ///
    /// # Errors
    /// The message for the user.
    pub fn check_disruptive_specs(
        &self,
        rule: DisruptiveSpecs,
        suite: &SuiteSpec,
    ) -> Result<(), HintedText> {
        if !self.is_kubernetes() || rule == DisruptiveSpecs::Allowed {
            return Ok(());
        }
        if self.may_have_moved_tags()
            && let Some(problem) =
                suite.skip.iter().find_map(|skip| self.missed_disruptive_specs(skip))
        {
            return Err(problem);
        }
        if let Some(problem) = self.missed_disruptive_name(&suite.names.skipped) {
            return Err(problem);
        }
        let Some(objection) = rule.objection(suite) else { return Ok(()) };
        let disruptive = self.specs.iter().filter(|spec| {
            let has_label = |label: &str| spec.labels.iter().any(|own| own == label);
            let text = spec.match_text();
            spec.is_selected()
                && (is_disruptive(&text) || has_label("Disruptive"))
                && !(text.contains("[Conformance]") || has_label("Conformance"))
        });
        match disruptive.count() {
            0 => Ok(()),
            specs => Err(objection.after(format!(
                "it selects {} outside of conformance, which can damage a cluster, and ",
                count(specs, "[Disruptive] spec")
            ))),
        }
    }

    pub(super) fn selected_disruptive_specs(&self) -> Vec<&Spec> {
        self.specs
            .iter()
            .filter(|spec| spec.is_selected() && is_disruptive(&spec.match_text()))
            .collect()
    }

    /// The strictest concurrency limit among the selected specs of `group`. A group's specs are scheduled together.
    pub fn built_in_limit(&self, group: &[SpecIndex]) -> Option<BuiltInLimit> {
        if !self.is_kubernetes() {
            return None;
        }
        let selected = group.iter().map(|spec| self.spec(*spec)).filter(|spec| spec.is_selected());
        let texts: Vec<String> = selected.map(|spec| spec.match_text()).collect();
        if texts.iter().any(|text| is_disruptive(text)) {
            return Some(BuiltInLimit::Disruptive);
        }
        let binds_pods =
            texts.iter().any(|text| POD_BINDING_SPECS.iter().any(|part| text.contains(part)));
        binds_pods.then_some(BuiltInLimit::BindsPods)
    }

    /// The group of [`OVERLAPPING_SPEC`], if it is selected, and nothing that it must not meet is.
    pub fn overlapping_group(&self) -> Option<GroupId> {
        let mut flags = OVERLAPPING_SPEC.disturbing_flags.iter();
        let is_disturbing =
            flags.any(|flag| take_switch(&mut self.arguments.clone(), &[flag]) == Some(true));
        let selected = || self.specs.iter().filter(|spec| spec.is_selected());

        let mut parallel =
            selected().filter(|spec| matches!(spec.placement, Placement::Parallel(_)));
        if !self.is_kubernetes()
            || is_disturbing
            || !parallel.all(|spec| spec.match_text().contains("[Conformance]"))
        {
            return None;
        }
        let spec = selected().find(|spec| spec.match_text().contains(OVERLAPPING_SPEC.text))?;
        let Placement::Serial(group) = spec.placement else { return None };
        let id = u32::try_from(self.groups.len()).ok()? + group.0;
        (self.serial_groups[group.0 as usize].len() == 1).then_some(GroupId(id))
    }

    /// Whether a spec has its cluster to itself: it is serial, or in a disruptive group of Kubernetes' suite.
    pub fn runs_exclusively(&self, spec: SpecIndex) -> bool {
        match self.spec(spec).placement {
            Placement::Serial(_) => true,
            Placement::Parallel(group) => {
                let specs = self.groups.get(group.0 as usize);
                specs.and_then(|specs| self.built_in_limit(specs)) == Some(BuiltInLimit::Disruptive)
            }
        }
    }
}
