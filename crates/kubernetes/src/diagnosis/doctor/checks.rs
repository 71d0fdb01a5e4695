//! Turns the observed cluster state into `doctor` findings. Uses no clock and no I/O.

mod nodes;
mod pods;
mod servers;

use multibeam_text::count;

use super::collect::ObservedCluster;
use super::startup::{StartupState, UserWaitFlags};
use super::{
    CLUSTER_STARTING_CHECK, ClusterFacts, Diagnosis, Finding, RunRequirements, Severity,
    UNREADABLE_RESOURCES_CHECK,
};

/// How many objects a finding names.
const MAX_NAMES: usize = 5;

/// The checks that fail for a while on a healthy cluster that is starting.
const STARTUP_SENSITIVE_CHECKS: [&str; 5] =
    ["dns", "api-services", "webhooks", "pending-pods", "system-pods"];

/// The checks that are about pods alone.
const POD_CHECKS: [&str; 2] = ["pending-pods", "system-pods"];

/// The inputs of the checks, and their findings so far.
struct ClusterChecker<'a> {
    observed: &'a ObservedCluster,
    requirements: &'a RunRequirements,
    startup: StartupState<'a>,
    findings: Vec<Finding>,
}

/// A finding's summary, effect, and suggested fix.
type FindingTexts = (String, &'static str, String);

/// Runs all checks.
pub(super) fn run_all(observed: &ObservedCluster, requirements: &RunRequirements) -> Diagnosis {
    let nodes = observed.nodes.as_deref().unwrap_or_default();
    let pods = observed.pods.as_deref().unwrap_or_default();
    let startup = StartupState {
        nodes,
        pods,
        now: observed.now,
        user_flags: &UserWaitFlags::default(),
        last_progress: None,
    };
    let mut checker = ClusterChecker { observed, requirements, startup, findings: Vec::new() };
    checker.check_permissions();
    checker.check_release();
    checker.check_clock();
    checker.check_other_runs();
    checker.check_api_services();
    checker.check_webhooks();
    checker.check_dns();
    checker.check_nodes();
    checker.check_pods();
    checker.report_unreadable();
    let has_gap = checker.downgrade_startup_errors() || observed.failed_read.is_some();
    let mut findings = checker.findings;
    findings.sort_by_key(|finding| finding.severity);
    let usable = nodes.iter().filter(|node| node.is_usable());
    let facts = ClusterFacts {
        git_version: observed.version.git_version().to_owned(),
        nodes: observed.nodes.as_ref().map(Vec::len),
        usable_nodes: usable.map(|node| node.name.clone()).collect(),
        platforms: nodes
            .iter()
            .filter(|node| !node.os.is_empty())
            .map(|node| format!("{}/{}", node.os, node.arch))
            .collect(),
        ip_families: observed.ip_families.clone(),
        clock_ahead: observed.clock_ahead,
        in_use_by: observed.active_runs.first().cloned(),
    };
    Diagnosis { findings, facts, suite_flags: startup.suite_flags(), has_gap }
}

impl ClusterChecker<'_> {
    fn add_finding(
        &mut self,
        check: &'static str,
        severity: Severity,
        (summary, impact, fix): FindingTexts,
    ) {
        self.findings.push(Finding {
            check,
            severity,
            what: summary,
            why: impact.to_owned(),
            todo: fix,
        });
    }

    /// The severity of a problem that makes conformance specs fail.
    fn spec_failure_severity(&self) -> Severity {
        if self.requirements.certified { Severity::Error } else { Severity::Warning }
    }

    /// A single snapshot cannot tell a starting cluster from a broken one, so errors that startup may explain become
    /// warnings. Returns whether one of them was about more than pods, which also wait on a cluster that is only busy.
    fn downgrade_startup_errors(&mut self) -> bool {
        let Some(starting) = self.startup.still_starting(self.observed.time_waited) else {
            return false;
        };
        let errors = |findings: &[Finding]| {
            let errors = findings.iter().filter(|finding| finding.severity == Severity::Error);
            errors.filter(|finding| !POD_CHECKS.contains(&finding.check)).count()
        };
        let errors_before = errors(&self.findings);
        let starting_nodes = self.startup.starting_nodes(self.observed.time_waited).len();
        let has_enough_nodes =
            self.startup.usable_node_count() + starting_nodes >= nodes::MIN_NODES;
        self.findings.retain(|finding| finding.check != "nodes" || !has_enough_nodes);
        for finding in &mut self.findings {
            if STARTUP_SENSITIVE_CHECKS.contains(&finding.check) {
                finding.severity = finding.severity.max(Severity::Warning);
            }
        }
        let summary = format!("the cluster may still be starting: {}", starting.description);
        let fix =
            "check again in a few minutes, or use `doctor --probe`, which waits too".to_owned();
        let impact = "a run waits for that before its first spec".to_owned();
        self.findings.insert(
            0,
            Finding {
                check: CLUSTER_STARTING_CHECK,
                severity: Severity::Warning,
                what: summary,
                why: impact,
                todo: fix,
            },
        );
        errors(&self.findings) < errors_before
    }

    fn report_unreadable(&mut self) {
        let Some((_, first_error)) = self.observed.read_errors.first() else { return };
        let mut unreadable_resources: Vec<String> = self
            .observed
            .read_errors
            .iter()
            .map(|(description, _)| (*description).to_owned())
            .collect();
        unreadable_resources.dedup();
        let description = format!(
            "some checks were skipped, because these cannot be read: {}",
            abbreviated_list(&unreadable_resources)
        );
        let fix = match &self.observed.failed_read {
            Some(error) => {
                format!("check the API server, and try again; the first error is: {error}")
            }
            None => {
                format!("use credentials that can read them; the first error is: {first_error}")
            }
        };
        self.add_finding(
            UNREADABLE_RESOURCES_CHECK,
            Severity::Warning,
            (description, "they may hide another problem", fix),
        );
    }
}

/// Joins the first [`MAX_NAMES`] names, and appends "and N more" for the rest.
pub(crate) fn abbreviated_list(names: &[String]) -> String {
    let shown = names.iter().take(MAX_NAMES).cloned().collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(MAX_NAMES) {
        0 => shown,
        more => format!("{shown}, and {more} more"),
    }
}

#[cfg(test)]
mod tests;
