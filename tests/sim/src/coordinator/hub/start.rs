//! Starts the run on a coordinator: from scratch, by adopting an earlier coordinator's processes, or after these must
//! have exited.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use multibeam_model::inventory::ListedProcess;
use multibeam_model::record::RunRecord;
use multibeam_model::{TargetId, WorkerId};
use multibeam_sched::{Input, RecoveredRun, Scheduler};

use super::super::Stage;
use super::ActiveRun;
use crate::message::Order;
use crate::scale;
use crate::world::{World, note};

impl World {
    /// Takes the run over together with everything that still runs.
    pub(in crate::coordinator) fn adopt_run(&mut self, n: usize, record: &RunRecord) {
        let Some(active_state) = self.active_state(n) else { return };
        // The previous coordinator may have renewed leases for a moment.
        let margin = if active_state.forced { scale::COORDINATOR_LEASE } else { Duration::ZERO };
        let timeout = self.setting.shape.limits.worker_loss_timeout() + margin;
        self.start_run(n, RecoveredRun::take_over(record, timeout), record);
    }

    /// Starts the run, or continues it from the ledger's record.
    pub(in crate::coordinator) fn start_run(
        &mut self,
        n: usize,
        recovered: RecoveredRun,
        record: &RunRecord,
    ) {
        let adopts = recovered.takeover.is_some();
        let admitted = record.targets.iter().filter(|(_, target)| target.catalog.is_some());
        let admitted: BTreeSet<TargetId> = admitted.map(|(id, _)| *id).collect();
        let is_continued = !record.sessions.is_empty();
        let shape = self.setting.shape.clone();
        let mut scheduler = Scheduler::new(shape, Some(recovered));
        scheduler.restore_unfinished_suites(record);
        for target in self.setting.groups.keys() {
            scheduler.enable_cluster_tracking(*target, BTreeSet::new(), Some(record));
        }
        if let Some(event_count) = self.setting.full_pass_every {
            scheduler
                .defer_full_passes(event_count, Duration::from_millis(400) * event_count as u32);
        }
        let run = ActiveRun {
            scheduler,
            workers: BTreeMap::new(),
            unready: BTreeSet::new(),
            failed: BTreeSet::new(),
            voided: BTreeSet::new(),
            refused: Vec::new(),
            admitted: admitted.clone(),
            prepared: BTreeSet::new(),
            effects: VecDeque::new(),
            committing: Vec::new(),
            alarm: None,
            generation: 0,
        };
        let cancelled = record.cancelled.as_ref().map(|cancelled| cancelled.force);
        let Some(active_state) = self.active_state(n) else { return };
        active_state.stage = Stage::Active(Box::new(run));
        if is_continued {
            self.counts.count("run continued after a takeover");
        }
        note!(self, "coordinator{n} begins the run");
        self.publish_start(n, record);
        if adopts {
            // Without the plans, the scheduler cannot adopt anything.
            for target in admitted.into_iter().filter(|id| record.targets[id].end.is_none()) {
                self.restore_target_plan(n, target);
            }
        }
        self.schedule(n, Input::Tick);
        if let Some(force) = cancelled {
            self.counts.count("cancel outlived its coordinator");
            if !adopts {
                self.schedule(n, Input::Cancel { force });
            }
        }
        let registered =
            self.active_state(n).map(|active_state| active_state.workers.all()).unwrap_or_default();
        for (hello, unready) in registered {
            self.worker_joins(n, &hello, unready);
        }
    }

    /// The scheduler gets the plan of a target whose catalog is in the ledger.
    fn restore_target_plan(&mut self, n: usize, target: TargetId) {
        let plan = self.setting.plan(target);
        if let Some(run) = self.active_run(n) {
            run.prepared.insert(target);
            self.schedule(n, Input::TargetPrepared(plan));
        }
    }

    /// A worker has listed its processes.
    pub(in crate::coordinator) fn adopt_processes(
        &mut self,
        n: usize,
        worker: &WorkerId,
        processes: Vec<ListedProcess>,
    ) {
        if self.active_run(n).is_none() {
            // The run is over.
            return self.send_order(n, worker, Order::Forget);
        }
        for process in processes.iter().filter(|process| !process.has_ended()) {
            self.counts.count(if process.running.is_empty() {
                "process adopted"
            } else {
                "running group adopted"
            });
        }
        self.schedule(n, Input::Adopt { worker: worker.clone(), processes });
    }
}
