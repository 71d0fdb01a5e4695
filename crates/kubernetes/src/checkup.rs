//! Checks that a cluster has the features that specs require. [`NEEDS`] lists these requirements, and a [`Checkup`]
//! records which are met. There are three kinds of checks: read-only checks, active checks that create objects, and
//! inspections of a failed spec's objects.

mod active_checks;
mod objects;

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use active_checks::{CheckResults, CheckRunner};
use futures::future::join3;
use multibeam_probe::needs::{Checkup, DoctorTrust, NEEDS, UnmetNeed};
pub use objects::{read_namespace_objects, timestamp_seconds_ago};
use tokio::time::timeout;

use crate::client::{Cluster, message_without_cluster};
pub use crate::diagnosis::admission::{add_mutation_sources, detect_admission_mutations};
use crate::diagnosis::doctor::capacity::PodAllowance;
use crate::diagnosis::doctor::{
    Finding, INCONCLUSIVE_PROBE_CHECK, RunRequirements, Severity, UNREADABLE_RESOURCES_CHECK,
    abbreviated_list, diagnose_during_run,
};
use crate::diagnosis::probe::deadline::{ChecksOutcome, DeadlineExtension};
use crate::diagnosis::probe::{INCONCLUSIVE_PROBE_ADVICE, ProbeSettings};
use crate::diagnosis::unix_millis;
use crate::pods::namespace::{ScratchNamespace, ScratchPurpose};

/// How long the API server may take to accept the deletion of the objects that the checks created.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);

/// The outcome of the active checks. Their namespace may still be terminating.
#[derive(Debug)]
pub struct FinishedCheckup {
    /// The results of the checks.
    pub checkup: Checkup,
    /// Whether a check that the cluster allows has no answer.
    pub is_undecided: bool,
    scratch: ScratchNamespace,
    poll_interval: Duration,
}

/// Runs the read-only checks of `multibeam doctor`, and records which requirements they show to be met or unmet.
/// `release` is the suite's Kubernetes release. Checks that are reliable only at the start of a run are ignored unless
/// `is_run_start` is set. The result is empty if the cluster does not respond.
pub async fn run_read_only_checks(
    cluster: &Cluster,
    release: Option<String>,
    is_run_start: bool,
) -> Checkup {
    let mut checkup = Checkup { at: unix_millis(), ..Checkup::default() };
    let Ok(diagnosis) =
        diagnose_during_run(cluster, &RunRequirements { release, certified: true }).await
    else {
        return checkup;
    };
    let could_read_everything =
        diagnosis.findings.iter().all(|finding| finding.check != UNREADABLE_RESOURCES_CHECK);
    for need in NEEDS.iter().filter(|need| {
        need.doctor_trust.is_some_and(|trust| is_run_start || trust == DoctorTrust::Always)
    }) {
        let min_severity =
            if need.counts_doctor_warnings { Severity::Warning } else { Severity::Error };
        let mut findings = diagnosis.findings.iter();
        match findings.find(|finding| finding.check == need.id && finding.severity <= min_severity)
        {
            Some(finding) => checkup.unmet.push(UnmetNeed::new(&need.id, &finding.what)),
            None if could_read_everything => {
                checkup.met.insert(need.id.clone());
            }
            None => {}
        }
    }
    checkup
}

/// Checks the requirements by creating objects in a temporary namespace, and then deletes the objects. Skips checks
/// whose pods do not fit into `capacity`.
///
/// Runs until every check has a result, the deadline passes, or `stop` completes. `extension` may extend the deadline
/// to confirm a suspected fault.
pub async fn run_active_checks(
    cluster: &Cluster,
    settings: &ProbeSettings,
    capacity: &PodAllowance,
    extension: &DeadlineExtension,
    stop: impl Future<Output = ()>,
) -> FinishedCheckup {
    let base_deadline = settings.deadline;
    let settings =
        &ProbeSettings { deadline: extension.extended_deadline(base_deadline), ..settings.clone() };
    let scratch = ScratchNamespace::new(cluster, ScratchPurpose::Checkup, settings.secret.clone());
    let outcomes = Mutex::new(CheckResults::default());
    let checks = CheckRunner::new(cluster, &scratch, settings, capacity, &outcomes);
    // The request that creates the namespace is never canceled: a canceled request could still take effect after the
    // clean-up below.
    let created = scratch.create().await;
    let work = async {
        created?;
        checks.run().await
    };
    let outcomes = || outcomes.lock().unwrap_or_else(PoisonError::into_inner);
    let unmet = |certainty| outcomes().faults(certainty);
    let error = match extension.run_with_deadline(base_deadline, work, stop, unmet).await {
        ChecksOutcome::Finished(result) => result.err(),
        ChecksOutcome::TimedOut | ChecksOutcome::Stopped => None,
    };
    let is_undecided = outcomes().is_undecided()
        || error.as_ref().is_some_and(|error| !error.is_denied_by_policy());
    let mut checkup = Checkup { at: unix_millis(), ..outcomes().to_checkup() };
    checkup
        .unchecked
        .extend(error.map(|error| ("all".to_owned(), message_without_cluster(&error))));
    let delete_all = async {
        scratch.delete().await;
        join3(
            scratch.delete_all("pods"),
            scratch.delete_all("services"),
            scratch.delete_cluster_scoped(),
        )
        .await
    };
    let _ = timeout(REMOVAL_TIMEOUT, delete_all).await;
    FinishedCheckup { checkup, is_undecided, scratch, poll_interval: settings.poll }
}

impl FinishedCheckup {
    /// Waits for the namespace to be deleted. Returns its name if it still exists after `max_wait`.
    pub async fn namespace_remaining_after(&self, max_wait: Duration) -> Option<&str> {
        (!self.scratch.wait_until_deleted(max_wait, self.poll_interval).await)
            .then_some(&self.scratch.name)
    }

    /// Converts the results into findings. Warns about unchecked requirements only if no fault was found, since a fault
    /// often prevents other checks from running.
    pub fn findings(&self, has_other_fault: bool) -> Vec<Finding> {
        let Checkup { unmet, unchecked, .. } = &self.checkup;
        let mut unchecked = unchecked.clone();
        unchecked.retain(|id, _| !NEEDS.iter().any(|need| need.id == *id && need.only_explains));
        let finding = |unmet: &UnmetNeed| {
            let need = unmet.need()?;
            // A requirement with `protected_fields` is unmet if admission control mutates those fields. That is an error
            // only if specs are known to fail, because many clusters mutate pods in ways that no spec notices.
            let severity = if need.only_explains {
                Severity::Info
            } else if need.protected_fields.is_empty() || !need.specs.is_empty() {
                Severity::Error
            } else if need.always_warns {
                Severity::Warning
            } else {
                Severity::Info
            };
            let node_suffix = if unmet.nodes.is_empty() {
                String::new()
            } else {
                format!(" ({})", abbreviated_list(&unmet.nodes))
            };
            let summary = format!("{}{node_suffix}", need.fault_description);
            let why = unmet.proof.clone();
            Some(Finding {
                check: "probe",
                severity,
                what: summary,
                why,
                todo: need.advice.clone(),
            })
        };
        let mut findings: Vec<_> = unmet.iter().filter_map(finding).collect();
        let has_fault =
            has_other_fault || findings.iter().any(|finding| finding.severity == Severity::Error);
        if !has_fault && let Some(why) = unchecked.values().next() {
            findings.push(Finding {
                check: INCONCLUSIVE_PROBE_CHECK,
                severity: Severity::Warning,
                what: format!(
                    "these spec requirements were not checked: {}",
                    abbreviated_list(&unchecked.keys().cloned().collect::<Vec<_>>())
                ),
                why: format!("the probe may have missed a fault ({why})"),
                todo: INCONCLUSIVE_PROBE_ADVICE.into(),
            });
        }
        findings
    }
}
