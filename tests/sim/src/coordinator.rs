//! A simulated coordinator, which is active or on standby.

mod committer;
mod hub;
mod status;
mod takeover;
mod workers;

use multibeam_model::command::{Command, Refusal, Reply};
use multibeam_model::{Epoch, Moment, Timestamp};

use crate::client::Purpose;
use crate::fault::Fault;
use crate::message::LedgerRequest;
use crate::scale;
use crate::world::{Host, Timer, World, note};
use hub::ActiveRun;
use status::PublishedStatus;
use takeover::Takeover;
use workers::Workers;

/// One coordinator.
#[derive(Debug)]
pub(crate) struct Coordinator {
    number: usize,
    pub(crate) active_state: Option<Box<ActiveState>>,
    /// When the pending claim to become active was sent, by this coordinator's clock.
    claiming: Option<Moment>,
}

/// The state of an active coordinator, for one epoch.
#[derive(Debug)]
pub(crate) struct ActiveState {
    pub(crate) epoch: Epoch,
    /// When it learned that it is active, by its own clock.
    since: Moment,
    /// Whether the takeover was forced, so that the previous one may still have been active.
    forced: bool,
    /// When the last acknowledged heartbeat was sent.
    last_confirmed: Moment,
    workers: Workers,
    stage: Stage,
    pub(crate) published: PublishedStatus,
}

/// The active coordinator's progress with the run.
#[derive(Debug)]
enum Stage {
    /// It waits for the record of the run, or for the effect of its first decisions.
    Loading,
    /// It waits until no process that others have started can be alive.
    Waiting(Takeover),
    Active(Box<ActiveRun>),
    Over,
}

impl Coordinator {
    pub(crate) fn new(number: usize) -> Self {
        Self { number, active_state: None, claiming: None }
    }
}

impl World {
    pub(crate) fn start_coordinator(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        if self.machines[host].up {
            return;
        }
        self.boot(host);
        self.coordinators[n] = Coordinator::new(n);
        let after = self.random_ms(0, 1_500);
        self.set_timer(host, after, Timer::Claim);
    }

    pub(crate) fn crash_coordinator(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        if !self.machines[host].up {
            return;
        }
        self.counts.count("coordinator crashed");
        if self.coordinators[n].active_state.is_some() {
            self.counts.count("active coordinator crashed");
        }
        note!(self, "coordinator{n} crashes");
        self.halt(host);
        self.coordinators[n] = Coordinator::new(n);
    }

    pub(crate) fn active_state(&mut self, n: usize) -> Option<&mut ActiveState> {
        self.coordinators[n].active_state.as_deref_mut()
    }

    /// A standby asks to become active.
    pub(crate) fn claim(&mut self, n: usize, take_over: bool) {
        let host = self.coordinator_host(n);
        let at = self.local_time(host);
        let coordinator = &mut self.coordinators[n];
        if coordinator.active_state.is_some() || coordinator.claiming.is_some() {
            return;
        }
        coordinator.claiming = Some(at);
        let claim = Command::Claim {
            coordinator: format!("coordinator{}", coordinator.number),
            at: Timestamp(i64::try_from(at.0 * 1000).unwrap_or(0)),
            take_over,
        };
        self.call(host, Purpose::Claim, LedgerRequest::Propose(vec![claim]));
    }

    pub(crate) fn on_claim_reply(&mut self, n: usize, request: &LedgerRequest, replies: &[Reply]) {
        let host = self.coordinator_host(n);
        let Some(claimed_at) = self.coordinators[n].claiming.take() else { return };
        let forced = match request {
            LedgerRequest::Propose(commands) => {
                matches!(commands.first(), Some(Command::Claim { take_over: true, .. }))
            }
            _ => false,
        };
        match replies.first() {
            Some(Reply::Claimed(epoch)) => self.become_active(n, *epoch, claimed_at, forced),
            Some(Reply::Refused(Refusal::InOffice { .. })) => {
                self.counts.count("claim refused");
                let pause = self.random_ms(0, 400);
                self.set_timer(host, scale::CLAIM_INTERVAL + pause, Timer::Claim);
            }
            other => self.rules.record_violation(format!("the answer to a claim is {other:?}")),
        }
    }

    fn become_active(&mut self, n: usize, epoch: Epoch, claimed_at: Moment, forced: bool) {
        let host = self.coordinator_host(n);
        note!(self, "coordinator{n} is active, epoch {epoch}, forced: {forced}");
        if epoch > Epoch(1) {
            self.counts.count("takeover");
            self.rules.takeovers += 1;
        }
        if forced {
            self.counts.count("takeover by force");
        }
        let since = self.local_time(host);
        let active_state = ActiveState {
            epoch,
            since,
            forced,
            last_confirmed: claimed_at,
            workers: Workers::default(),
            stage: Stage::Loading,
            published: PublishedStatus::default(),
        };
        self.coordinators[n].active_state = Some(Box::new(active_state));
        self.check_only_one_active(n);
        self.set_timer(host, scale::COORDINATOR_HEARTBEAT, Timer::CoordinatorHeartbeat);
        self.set_timer(host, scale::LEASE_CHECK, Timer::LeaseCheck);
        self.read_run(n);
    }

    /// Checks that the previous coordinator no longer considers itself active, unless the takeover was
    /// forced.
    fn check_only_one_active(&mut self, n: usize) {
        let Some(active_state) = &self.coordinators[n].active_state else { return };
        let (epoch, forced) = (active_state.epoch, active_state.forced);
        for other in (0..self.coordinators.len()).filter(|other| *other != n) {
            let before = self.coordinators[other].active_state.as_ref();
            let older = before.is_some_and(|active_state| active_state.epoch < epoch);
            if older && self.considers_itself_active(other) {
                if forced {
                    self.counts.count("two active coordinators for a moment");
                } else {
                    let violation = format!(
                        "coordinator{n} became active while coordinator{other} still considers itself active"
                    );
                    self.rules.record_violation(violation);
                }
            }
        }
    }

    /// Checks that a replaced coordinator is not told that it is still active, except by an answer that comes
    /// too late.
    fn check_not_replaced(&mut self, n: usize) {
        let Some(epoch) =
            self.coordinators[n].active_state.as_ref().map(|active_state| active_state.epoch)
        else {
            return;
        };
        let mut others = self.coordinators.iter().filter_map(|other| other.active_state.as_ref());
        if others.any(|other| other.epoch > epoch && !other.forced)
            && self.considers_itself_active(n)
        {
            self.rules.record_violation(format!("coordinator{n} considers itself active again"));
        }
    }

    /// Whether a coordinator considers itself active: as far as it knows, no other one can have been
    /// admitted.
    pub(crate) fn considers_itself_active(&self, n: usize) -> bool {
        let now = self.local_time(self.coordinator_host(n));
        self.coordinators[n].active_state.as_ref().is_some_and(|active_state| {
            now.since(active_state.last_confirmed) <= scale::COORDINATOR_LEASE
        })
    }

    pub(crate) fn send_coordinator_heartbeat(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        let sent = self.local_time(host);
        let Some(active_state) = self.active_state(n) else { return };
        let epoch = active_state.epoch;
        self.set_timer(host, scale::COORDINATOR_HEARTBEAT, Timer::CoordinatorHeartbeat);
        // There is one call at a time, because only the newest one matters.
        self.drop_calls(host, |purpose| matches!(purpose, Purpose::Attend { .. }));
        self.call(host, Purpose::Attend { sent }, LedgerRequest::Attend(epoch));
    }

    pub(crate) fn on_coordinator_heartbeat_reply(
        &mut self,
        n: usize,
        sent: Moment,
        answer: Result<(), Epoch>,
    ) {
        let host = self.coordinator_host(n);
        let now = self.local_time(host);
        let from_answer = self.fault == Some(Fault::OfficeFromAnswer);
        match answer {
            Ok(()) => {
                if let Some(active_state) = self.active_state(n) {
                    active_state.last_confirmed =
                        active_state.last_confirmed.max(if from_answer { now } else { sent });
                }
                self.check_not_replaced(n);
            }
            Err(newest) => {
                if self.active_state(n).is_some_and(|active_state| active_state.epoch < newest) {
                    self.on_fenced(n);
                }
            }
        }
    }

    /// Another coordinator is active. Unless that one adopts them, workers that are still connected here are told
    /// to end their processes.
    pub(crate) fn on_fenced(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        self.counts.count("coordinator fenced");
        note!(self, "coordinator{n} is fenced");
        if !self.setting.adopts {
            self.release_workers(n);
        }
        self.close_streams(n);
        self.coordinators[n].active_state = None;
        self.drop_calls(host, |_| true);
        self.set_timer(host, scale::CLAIM_INTERVAL, Timer::Claim);
    }

    /// Closes all streams if a coordinator is not sure that it is active, so that workers look for another
    /// one.
    fn close_streams_if_unsure(&mut self, n: usize) {
        if self.coordinators[n].active_state.is_some()
            && !self.considers_itself_active(n)
            && self.fault != Some(Fault::AcksOutOfOffice)
        {
            self.counts.count("coordinator not sure that it is active");
            self.close_streams(n);
        }
    }

    pub(crate) fn lease_check(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        if self.coordinators[n].active_state.is_none() {
            return;
        }
        self.set_timer(host, scale::LEASE_CHECK, Timer::LeaseCheck);
        self.close_streams_if_unsure(n);
        self.expire_workers(n);
        self.finish_takeover(n);
    }

    /// The coordinator with the highest epoch among those that are up and active.
    pub(crate) fn newest_active_coordinator(&self) -> Option<usize> {
        let up = |n: &usize| self.machines[self.coordinator_host(*n)].up;
        let all_active = (0..self.coordinators.len()).filter(up);
        let all_active =
            all_active.filter_map(|n| Some((self.coordinators[n].active_state.as_ref()?.epoch, n)));
        all_active.max().map(|(_, n)| n)
    }

    /// Whether this host runs a coordinator.
    pub(crate) fn is_coordinator(&self, host: Host) -> bool {
        host >= self.setting.nodes && host < self.worker_host(0)
    }
}
