//! Finds out which of the [`NEEDS`] of specs a cluster meets: by reading, by trials, and from the objects of a spec.

mod admission;
mod objects;
mod trials;

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

pub use admission::{dry_run, name_mutators};
use futures::future::{join_all, join3};
use multibeam_probe::needs::{Believed, Checkup, NEEDS, Unmet};
pub use objects::{objects_in, seconds_ago};
use tokio::time::timeout;
use trials::{Outcomes, Trials};

use crate::client::{Cluster, said};
use crate::diagnosis::doctor::room::Places;
use crate::diagnosis::doctor::{Finding, Severity, UNPROBED, Wanted, diagnose_in_run, some};
use crate::diagnosis::probe::overtime::{Ending, Overtime};
use crate::diagnosis::probe::{ProbeSettings, UNPROBED_ADVICE};
use crate::diagnosis::unix_millis;
use crate::pods::namespace::{Purpose, Scratch};

/// How long the API server may take to accept the deletions.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);

/// Trials that have ended. Their namespace is on its way out.
#[derive(Debug)]
pub struct Tried {
    /// What the trials have shown.
    pub checkup: Checkup,
    scratch: Scratch,
    poll: Duration,
}

/// Makes the checks of `doctor` for a run. `release` is that of its suite. A cluster that does not answer shows nothing.
pub async fn read_needs(cluster: &Cluster, release: Option<String>, is_start: bool) -> Checkup {
    let mut checkup = Checkup { at: unix_millis(), ..Checkup::default() };
    let Ok(diagnosis) = diagnose_in_run(cluster, &Wanted { release, certified: true }).await else {
        return checkup;
    };
    let is_whole = diagnosis.findings.iter().all(|finding| finding.check != "unseen");
    for need in NEEDS
        .iter()
        .filter(|need| need.doctor.is_some_and(|when| is_start || when == Believed::Always))
    {
        let least = if need.with_warnings { Severity::Warning } else { Severity::Error };
        let mut findings = diagnosis.findings.iter();
        match findings.find(|finding| finding.check == need.id && finding.severity <= least) {
            Some(finding) => checkup.unmet.push(Unmet::new(&need.id, &finding.what)),
            None => checkup.met.extend(is_whole.then(|| need.id.clone())),
        }
    }
    checkup
}

/// Tries the needs that fit into `places` until all is known, the time is up, or `stop` is ready.
pub async fn try_needs(
    cluster: &Cluster,
    settings: &ProbeSettings,
    places: &Places,
    overtime: &Overtime,
    stop: impl Future<Output = ()>,
) -> Tried {
    let usual = settings.deadline;
    let settings = &ProbeSettings { deadline: overtime.limit(usual), ..settings.clone() };
    let scratch = Scratch::new(cluster, Purpose::Checkup, settings.secret.clone());
    let outcomes = Mutex::new(Outcomes::default());
    let trials = Trials::new(cluster, &scratch, settings, places, &outcomes);
    // This is not given up halfway: the namespace might come into being after its deletion.
    let created = scratch.create().await;
    let work = async {
        created?;
        trials.run().await
    };
    let outcomes = || outcomes.lock().unwrap_or_else(PoisonError::into_inner);
    let unmet = |certainty| outcomes().faults(certainty);
    let error = match overtime.supervise(usual, work, stop, unmet).await {
        Ending::Finished(result) => result.err(),
        Ending::TimedOut | Ending::Stopped => None,
    };
    let mut checkup = Checkup { at: unix_millis(), ..outcomes().checkup() };
    checkup.untried.extend(error.map(|error| ("all".to_owned(), said(&error))));
    let name = &scratch.name;
    let outside = [
        format!("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{name}"),
        format!(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/trials.{name}.example.com"
        ),
        format!("/api/v1/persistentvolumes/{name}"),
    ];
    let removed = async {
        scratch.delete().await;
        let removals = Vec::from_iter(outside.iter().map(|path| scratch.remove(path)));
        join3(scratch.empty("pods"), scratch.empty("services"), join_all(removals)).await
    };
    let _ = timeout(REMOVAL_TIMEOUT, removed).await;
    Tried { checkup, scratch, poll: settings.poll }
}

impl Tried {
    /// Waits until the namespace is gone. Gives its name if it is still there after this time.
    pub async fn left_after(&self, time: Duration) -> Option<&str> {
        (!self.scratch.goes(time, self.poll).await).then_some(&self.scratch.name)
    }

    /// What a diagnosis says about the trials. A fault explains what stayed untried, so that is named only without one.
    #[must_use]
    pub fn findings(&self, has_other_fault: bool) -> Vec<Finding> {
        let Checkup { unmet, untried, .. } = &self.checkup;
        let mut untried = untried.clone();
        untried.retain(|id, _| !NEEDS.iter().any(|need| need.id == *id && need.only_explains));
        let finding = |unmet: &Unmet| {
            let need = unmet.need()?;
            // Many clusters change pods in ways that no spec notices.
            let severity =
                match (need.fields.is_empty(), need.specs.is_empty() && !need.always_warns) {
                    _ if need.only_explains => Severity::Info,
                    (true, _) => Severity::Error,
                    (false, false) => Severity::Warning,
                    (false, true) => Severity::Info,
                };
            let on = if unmet.nodes.is_empty() {
                String::new()
            } else {
                format!(" ({})", some(&unmet.nodes))
            };
            let (what, why) = (format!("{}{on}", need.fault), unmet.proof.clone());
            Some(Finding { check: "probe", severity, what, why, todo: need.advice.clone() })
        };
        let mut findings = Vec::from_iter(unmet.iter().filter_map(finding));
        let has_fault =
            has_other_fault || findings.iter().any(|finding| finding.severity == Severity::Error);
        if let Some(why) = untried.values().next().filter(|_| !has_fault) {
            findings.push(Finding {
                check: UNPROBED,
                severity: Severity::Warning,
                what: format!(
                    "these spec requirements were not checked: {}",
                    some(&Vec::from_iter(untried.keys().cloned()))
                ),
                why: format!("the probe may have missed a fault ({why})"),
                todo: UNPROBED_ADVICE.into(),
            });
        }
        findings
    }
}
