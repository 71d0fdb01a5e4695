//! Reports problems that do not stop the run. Each becomes a warning for watching clients, and a record in `run.json`.

use multibeam_ginkgo::catalog::SpecIndex;
use multibeam_model::command::Command;
use multibeam_model::event::EventKind;
use multibeam_model::incident::{Incident, OutputCut};
use multibeam_model::{ClusterId, ProcessId, TargetId};

use super::ActiveRun;
use crate::effects::Effect;
use crate::plan::{spec_timeout, specs_of_group};

impl ActiveRun {
    /// Records and warns that a process's output is truncated. The warning omits how much was lost, because it is shown
    /// when truncation starts, before the amount is known.
    pub(super) fn warn_of_truncated_output(
        &mut self,
        process: ProcessId,
        target: TargetId,
        cluster: ClusterId,
        truncation: &OutputCut,
    ) {
        self.record_incident(Incident::OutputCut { process, cut: truncation.clone() });
        let reason = match truncation.error.as_str() {
            "" => format!("it is longer than {} bytes (limits.spoolLimit)", self.spec.limits.spool),
            error => error.to_owned(),
        };
        let target = self.target_name(target);
        let cluster = self.cluster_name(cluster);
        self.warn_once(format!(
            "output of process {process} of target {target} on cluster {cluster} is cut off: {reason}"
        ));
    }

    /// Warns that a spec is about to be interrupted for exceeding its timeout. The warning is needed because the
    /// suite's own report does not say why the spec was interrupted.
    pub(super) fn warn_of_spec_timeout(&mut self, process: ProcessId) {
        let Some(session) = self.status.sessions.get(&process.session) else { return };
        let Some(running) = session.running.iter().find(|spec| spec.process == process) else {
            return;
        };
        let attempt = running.attempt;
        let Some(catalog) = self.catalog_of(attempt.target) else { return };
        let specs = specs_of_group(catalog, attempt.group);
        let Some(limit) = spec_timeout(catalog, specs, &self.spec.limits.spec_timeouts) else {
            return;
        };
        let is_running_spec = |spec: &&SpecIndex| catalog.full_text(**spec) == running.spec;
        let incident = specs.iter().find(is_running_spec).map(|spec| Incident::OverLimit {
            attempt,
            spec: multibeam_model::SpecIndex(spec.0),
            limit_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX),
        });
        let secs = limit.as_secs();
        let message = format!(
            "interrupting a spec that ran longer than {secs} s (specTimeout): {}",
            running.spec
        );
        if let Some(incident) = incident {
            self.record_incident(incident);
        }
        self.publish(EventKind::warning(message));
    }

    /// Adds an incident to the run's record in the ledger, on a best-effort basis.
    pub(super) fn record_incident(&self, incident: Incident) {
        let best_effort_commands = vec![Command::Note { run: self.id.clone(), incident }];
        self.queue_effect(Effect { best_effort_commands, ..Effect::default() });
    }
}
