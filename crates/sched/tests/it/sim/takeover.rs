//! Simulates coordinator failover. A coordinator dies at any moment, even between two decisions, and its successor
//! recovers from the ledger and the workers' inventories.

use std::time::Duration;

use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{TargetId, WorkerId};
use multibeam_sched::{Input, RecoveredRun};

use super::world::{Event, World};

/// How long a worker's processes live without a coordinator.
pub(super) const LEASE: Duration = Duration::from_secs(60);

impl World {
    /// The coordinator dies with everything that runs, and another one resumes the run after the leases.
    pub(crate) fn restart(&mut self) {
        if self.cancelled || self.ledger.cancelled.is_some() || self.is_coordinator_down {
            return;
        }
        self.cover("restart");
        self.epoch += 1;
        self.pending_crash = None;
        self.processes.clear();
        let old: Vec<_> = std::mem::take(&mut self.workers).into_values().collect();
        self.drop_in_flight_state();
        for process in self.running.keys().copied().collect::<Vec<_>>() {
            self.leave_behind(process);
        }
        let ended = self.ended.iter().map(|(&id, (verdict, _))| (id, *verdict)).collect();
        for attempt in self.ledger.queued() {
            self.cover("returned unbegun");
            assert!(!self.started.contains(&attempt), "{attempt} had begun and is taken as queued");
        }
        let recovered = self.ledger.recover(&ended);
        self.record = Some(self.ledger.record(&ended));
        self.start_scheduler(Some(recovered));
        for target in self.scenario.groups.keys().copied().collect::<Vec<_>>() {
            self.schedule_in(
                Duration::from_secs(1),
                Event::Input(Input::TargetPrepared(self.scenario.plan(target))),
            );
        }
        for cluster in self.unready.clone() {
            self.handle_input(Input::ClusterReady { cluster, ready: false, detail: String::new() });
        }
        for worker in old {
            self.join(worker.cluster, worker.slots);
        }
    }

    pub(crate) fn schedule_coordinator_crash(&mut self, downtime: Duration) {
        if self.is_coordinator_down {
            return;
        }
        let decisions = if self.rng.chance(50) { 0 } else { self.rng.range(1, 12) };
        self.pending_crash = Some((decisions, downtime));
        if decisions == 0 {
            self.crash_if_due();
        }
    }

    /// Counts down to a scheduled coordinator crash. Returns whether the coordinator is down.
    pub(crate) fn crash_if_due(&mut self) -> bool {
        match &mut self.pending_crash {
            Some((0, downtime)) => {
                let downtime = *downtime;
                self.pending_crash = None;
                self.crash_coordinator(downtime);
            }
            Some((left, _)) => *left -= 1,
            None => {}
        }
        self.is_coordinator_down
    }

    fn crash_coordinator(&mut self, downtime: Duration) {
        self.trace.push(format!("{} the coordinator dies", self.now.0));
        self.cover("takeover");
        self.is_coordinator_down = true;
        self.drop_in_flight_state();
        let workers: Vec<WorkerId> = self.workers.keys().cloned().collect();
        for worker in workers {
            let drops_messages = self.rng.chance(50);
            let lost = |event: &Event| match event {
                Event::Order(_, order) => order.worker == worker,
                Event::Fact(_, to, ..) => *to == worker,
                _ => false,
            };
            if drops_messages {
                self.queue.retain(|_, event| !lost(event));
            }
            if self.workers[&worker].epoch == self.epoch {
                self.schedule_in(LEASE, Event::LeaseExpired(self.epoch, worker));
            }
        }
        self.epoch += 1;
        self.schedule_in(downtime, Event::BecomeActive(self.epoch));
    }

    /// Drops the pending inputs that existed only in the coordinator's memory.
    pub(crate) fn drop_in_flight_state(&mut self) {
        let keep = |event: &Event| {
            !matches!(
                event,
                Event::Input(
                    Input::WorkerLost { .. }
                        | Input::CommitRefused { .. }
                        | Input::LossVoided { .. }
                        | Input::EndsTaken { .. }
                        | Input::TargetPrepared(_)
                )
            )
        };
        self.queue.retain(|_, event| keep(event));
        // The next coordinator repeats the clean-ups after processes whose end is in the ledger.
        let processes = &self.ledger.processes;
        self.leftovers
            .retain(|id, _| processes.get(id).is_some_and(|process| process.ended == Some(false)));
    }

    pub(crate) fn become_active(&mut self, epoch: u64) {
        let ended = self.ended.iter().map(|(&id, (verdict, _))| (id, *verdict)).collect();
        let record = self.ledger.record(&ended);
        let patience = self.scenario.config.limits.worker_loss_timeout();
        let recovered = RecoveredRun::take_over(&record, patience);
        self.record = Some(record);
        // Meanwhile the workers keep running.
        let delay = Duration::from_millis(self.rng.range(0, 2_000));
        self.schedule_in(delay, Event::Serve(epoch, Box::new(recovered)));
    }

    pub(crate) fn serve(&mut self, epoch: u64, recovered: RecoveredRun) {
        assert_eq!(epoch, self.epoch, "one coordinator after the other");
        self.trace.push(format!("{} a coordinator takes over", self.now.0));
        self.is_coordinator_down = false;
        let takeover = recovered.takeover.as_ref().expect("it was read for that");
        if takeover.sessions.is_empty() {
            self.cover("takeover: nothing was open");
        }
        if takeover.cancelled.is_some() {
            self.cover("takeover: of a cancelled run");
            self.cancelled = true;
        }
        self.start_scheduler(Some(recovered));
        let targets: Vec<TargetId> = self.scenario.groups.keys().copied().collect();
        let late = self.rng.chance(30);
        for target in targets {
            let prepared = Input::TargetPrepared(self.scenario.plan(target));
            if late {
                let delay = Duration::from_millis(self.rng.range(0, 3_000));
                self.schedule_in(delay, Event::Input(prepared));
            } else {
                self.handle_input(prepared);
            }
        }
        for cluster in self.unready.clone() {
            self.handle_input(Input::ClusterReady { cluster, ready: false, detail: String::new() });
        }
        let workers: Vec<WorkerId> = self.workers.keys().cloned().collect();
        for worker in workers {
            let delay = match self.rng.range(0, 99) {
                0..60 => self.rng.range(0, 2_000),
                60..85 => self.rng.range(2_000, 58_000),
                85..95 => self.rng.range(58_000, 120_000),
                _ => {
                    // The worker dies while there is no coordinator.
                    self.cover("takeover: a worker never came");
                    self.lose_worker(&worker);
                    continue;
                }
            };
            self.schedule_in(Duration::from_millis(delay), Event::Connect(epoch, worker));
        }
    }

    pub(crate) fn reconnect_worker(&mut self, epoch: u64, id: &WorkerId) {
        if epoch != self.epoch || self.is_coordinator_down {
            return;
        }
        let now = self.now;
        let Some(worker) = self.workers.get_mut(id).filter(|worker| !worker.is_partitioned) else {
            return;
        };
        worker.epoch = epoch;
        let (cluster, slots) = (worker.cluster, worker.slots);
        let listed = worker.inventory.processes(now);
        for (_, process) in &listed {
            let ended = process.has_ended();
            for (occurred, situation) in [
                (!ended && !process.running.is_empty(), "takeover: a running attempt adopted"),
                (!ended && process.queued.is_some(), "takeover: a queued attempt adopted"),
                (!ended && process.others_ended, "takeover: a serial phase adopted"),
                (!ended && process.stop.is_some(), "takeover: a stopped process adopted"),
                (ended, "takeover: an ended process listed"),
            ] {
                if occurred {
                    self.cover(situation);
                }
            }
        }
        self.send_to_coordinator(id, Input::WorkerJoined { worker: id.clone(), cluster, slots });
        let processes: Vec<_> = listed.into_iter().map(|(_, process)| process).collect();
        let adopt = Input::Adopt { worker: id.clone(), processes };
        self.send_to_coordinator(id, adopt.clone());
        if self.rng.chance(10) {
            self.cover("takeover: an inventory sent twice");
            self.send_to_coordinator(id, adopt);
        }
        // The delay makes the preparation arrive after the join.
        self.prepare(id, 300);
    }

    /// Makes a worker prepare all targets, which takes at least `min_millis`.
    pub(crate) fn prepare(&mut self, id: &WorkerId, min_millis: u64) {
        for target in 0..self.scenario.config.targets.len() as u32 {
            let delay = Duration::from_millis(self.rng.range(min_millis, 3_000));
            let input = Input::WorkerPrepared { worker: id.clone(), target: TargetId(target) };
            self.schedule_in(delay, Event::WorkerMessage(self.epoch, id.clone(), input));
        }
    }

    /// Kills all processes of a worker that has not reached a newer coordinator within its lease.
    pub(crate) fn expire_lease(&mut self, epoch: u64, id: &WorkerId) {
        if self.workers.get(id).is_none_or(|worker| worker.epoch != epoch) {
            return;
        }
        self.cover("takeover: a worker lost its lease");
        let on_worker = self.processes.values().filter(|process| process.worker == *id);
        let on_worker: Vec<_> = on_worker.map(|process| process.id).collect();
        for process in on_worker {
            self.die(process, ProcessEnd::LeaseExpired, false);
        }
    }

    /// Whether a worker is connected to the coordinator of `epoch`. False once it has reached a newer one.
    pub(crate) fn is_connected(&self, worker: &WorkerId, epoch: u64) -> bool {
        self.workers
            .get(worker)
            .is_some_and(|worker| worker.epoch == epoch && !worker.is_partitioned)
    }
}
