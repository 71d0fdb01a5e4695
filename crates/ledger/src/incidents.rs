//! Records incidents: non-fatal problems of a run that users should know about.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_model::RunId;
use multibeam_model::command::{Refusal, Reply};
use multibeam_model::incident::Incident;

use crate::Ledger;

/// The incidents of runs that have not expired, in the order in which they were reported.
pub(crate) type Incidents = BTreeMap<RunId, Vec<Incident>>;

impl Ledger {
    /// Adds an incident, replacing any earlier incident with the same subject. A withdrawal, which says that a problem
    /// is over, removes the earlier incident and is not stored itself.
    pub(crate) fn record_incident(&mut self, run: &RunId, incident: &Incident) -> Reply {
        if !self.has_run(run) {
            return Reply::Refused(Refusal::NoSuchRun);
        }
        let incidents = &mut Arc::make_mut(&mut self.supplement).incidents;
        if incident.is_withdrawal() {
            let recorded = incidents.entry(run.clone()).or_default();
            let before = recorded.len();
            recorded.retain(|earlier| !has_same_subject(incident, earlier));
            let withdrawn = recorded.len() < before;
            if recorded.is_empty() {
                incidents.remove(run);
            }
            if !withdrawn {
                return Reply::Duplicate;
            }
            self.hash_cache.invalidate_supplement();
            return Reply::Done;
        }
        let recorded = incidents.entry(run.clone()).or_default();
        match recorded.iter_mut().find(|earlier| has_same_subject(incident, earlier)) {
            Some(earlier) if earlier == incident => return Reply::Duplicate,
            Some(earlier) => earlier.clone_from(incident),
            None => recorded.push(incident.clone()),
        }
        self.hash_cache.invalidate_supplement();
        Reply::Done
    }
}

/// Whether both incidents are about the same thing.
fn has_same_subject(new: &Incident, earlier: &Incident) -> bool {
    match (earlier, new) {
        (Incident::OutputCut { process, .. }, Incident::OutputCut { process: new_subject, .. }) => {
            process == new_subject
        }
        (
            Incident::WorkerRefused { target, worker, .. },
            Incident::WorkerRefused { target: new_subject, worker: new_worker, .. },
        ) => (target, worker) == (new_subject, new_worker),
        _ => earlier == new,
    }
}
