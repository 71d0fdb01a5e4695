//! Checks that a cluster has the features that specs require. [`NEEDS`] lists these requirements, and a [`Checkup`]
//! records which are met. Some checks only read, active checks create objects, and others inspect a failed spec's
//! objects.

mod active_checks;
mod objects;

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use active_checks::{CheckResults, CheckRunner};
use futures::future::{join_all, join3};
use multibeam_probe::needs::{Checkup, DoctorTrust, NEEDS, UnmetNeed};
pub use objects::{read_namespace_objects, timestamp_seconds_ago};
use tokio::time::timeout;

use crate::client::{Cluster, message_without_cluster};
pub use crate::diagnosis::admission::{attribute_mutations, detect_admission_mutations};
use crate::diagnosis::doctor::capacity::PodAllowance;
use crate::diagnosis::doctor::{
    Finding, INCONCLUSIVE_PROBE_CHECK, RunRequirements, Severity, abbreviated_list, diagnose_in_run,
};
use crate::diagnosis::probe::overtime::{ChecksOutcome, DeadlineExtension};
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
    scratch: ScratchNamespace,
    poll_interval: Duration,
}

/// Runs the read-only checks of `multibeam doctor`. `release` is the suite's Kubernetes release. Some checks are
/// reliable only at the start of a run. The result is empty if the cluster does not respond.
pub async fn run_read_only_checks(
    cluster: &Cluster,
    release: Option<String>,
    is_run_start: bool,
) -> Checkup {
    let mut checkup = Checkup { at: unix_millis(), ..Checkup::default() };
    let Ok(diagnosis) =
        diagnose_in_run(cluster, &RunRequirements { release, certified: true }).await
    else {
        return checkup;
    };
    let is_complete = diagnosis.findings.iter().all(|finding| finding.check != "unseen");
    for need in NEEDS.iter().filter(|need| {
        need.doctor.is_some_and(|trust| is_run_start || trust == DoctorTrust::Always)
    }) {
        let min_severity = if need.with_warnings { Severity::Warning } else { Severity::Error };
        let mut findings = diagnosis.findings.iter();
        match findings.find(|finding| finding.check == need.id && finding.severity <= min_severity)
        {
            Some(finding) => checkup.unmet.push(UnmetNeed::new(&need.id, &finding.what)),
            None => checkup.met.extend(is_complete.then(|| need.id.clone())),
        }
    }
    checkup
}

/// Actively checks the requirements whose pods fit into `capacity`, until all have a result, the deadline passes, or
/// `stop` completes. `overtime` may extend the deadline to confirm a suspected fault.
pub async fn run_active_checks(
    cluster: &Cluster,
    settings: &ProbeSettings,
    capacity: &PodAllowance,
    overtime: &DeadlineExtension,
    stop: impl Future<Output = ()>,
) -> FinishedCheckup {
    let base_deadline = settings.deadline;
    let settings =
        &ProbeSettings { deadline: overtime.extended_deadline(base_deadline), ..settings.clone() };
    let scratch = ScratchNamespace::new(cluster, ScratchPurpose::Checkup, settings.secret.clone());
    let outcomes = Mutex::new(CheckResults::default());
    let checks = CheckRunner::new(cluster, &scratch, settings, capacity, &outcomes);
    // Creation is never cancelled, or the namespace might appear after its deletion.
    let created = scratch.create().await;
    let work = async {
        created?;
        checks.run().await
    };
    let outcomes = || outcomes.lock().unwrap_or_else(PoisonError::into_inner);
    let unmet = |certainty| outcomes().faults(certainty);
    let error = match overtime.run_with_deadline(base_deadline, work, stop, unmet).await {
        ChecksOutcome::Finished(result) => result.err(),
        ChecksOutcome::TimedOut | ChecksOutcome::Stopped => None,
    };
    let mut checkup = Checkup { at: unix_millis(), ..outcomes().checkup() };
    checkup.untried.extend(error.map(|error| ("all".to_owned(), message_without_cluster(&error))));
    let name = &scratch.name;
    let cluster_scoped_paths = [
        format!("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{name}"),
        format!(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/trials.{name}.example.com"
        ),
        format!("/api/v1/persistentvolumes/{name}"),
    ];
    let delete_all = async {
        scratch.delete().await;
        let removals =
            Vec::from_iter(cluster_scoped_paths.iter().map(|path| scratch.delete_at_path(path)));
        join3(scratch.delete_all("pods"), scratch.delete_all("services"), join_all(removals)).await
    };
    let _ = timeout(REMOVAL_TIMEOUT, delete_all).await;
    FinishedCheckup { checkup, scratch, poll_interval: settings.poll }
}

impl FinishedCheckup {
    /// Waits for the namespace to be deleted. Returns its name if it still exists after `max_wait`.
    pub async fn namespace_remaining_after(&self, max_wait: Duration) -> Option<&str> {
        (!self.scratch.wait_until_deleted(max_wait, self.poll_interval).await)
            .then_some(&self.scratch.name)
    }

    /// Converts the results into findings. Unchecked requirements are reported only if there is no fault to explain
    /// them.
    #[must_use]
    pub fn findings(&self, has_other_fault: bool) -> Vec<Finding> {
        let Checkup { unmet, untried, .. } = &self.checkup;
        let mut untried = untried.clone();
        untried.retain(|id, _| !NEEDS.iter().any(|need| need.id == *id && need.only_explains));
        let finding = |unmet: &UnmetNeed| {
            let need = unmet.need()?;
            // Many clusters change pods in ways that no spec notices.
            let severity =
                match (need.fields.is_empty(), need.specs.is_empty() && !need.always_warns) {
                    _ if need.only_explains => Severity::Info,
                    (true, _) => Severity::Error,
                    (false, false) => Severity::Warning,
                    (false, true) => Severity::Info,
                };
            let node_suffix = if unmet.nodes.is_empty() {
                String::new()
            } else {
                format!(" ({})", abbreviated_list(&unmet.nodes))
            };
            let (summary, why) = (format!("{}{node_suffix}", need.fault), unmet.proof.clone());
            Some(Finding {
                check: "probe",
                severity,
                what: summary,
                why,
                todo: need.advice.clone(),
            })
        };
        let mut findings = Vec::from_iter(unmet.iter().filter_map(finding));
        let has_fault =
            has_other_fault || findings.iter().any(|finding| finding.severity == Severity::Error);
        if let Some(why) = untried.values().next().filter(|_| !has_fault) {
            findings.push(Finding {
                check: INCONCLUSIVE_PROBE_CHECK,
                severity: Severity::Warning,
                what: format!(
                    "these spec requirements were not checked: {}",
                    abbreviated_list(&Vec::from_iter(untried.keys().cloned()))
                ),
                why: format!("the probe may have missed a fault ({why})"),
                todo: INCONCLUSIVE_PROBE_ADVICE.into(),
            });
        }
        findings
    }
}
