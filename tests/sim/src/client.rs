//! Calls to the ledger. They try all nodes in turn, until one has given a final answer.

use std::rc::Rc;

use crate::message::{LedgerRequest, LedgerResponse, Packet};
use crate::scale;
use crate::world::{Host, Timer, World};

/// A call that has no answer yet.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) host: Host,
    life: u32,
    pub(crate) purpose: Purpose,
    request: Rc<LedgerRequest>,
    node: usize,
    attempt: u32,
}

/// The reason for a call, which selects the handler of its response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A coordinator's claim.
    Claim,
    /// A heartbeat of the active coordinator, with its send time by that coordinator's clock.
    Attend {
        sent: multibeam_model::Moment,
    },
    /// Steps of a takeover.
    Create,
    Read,
    TakeOver,
    /// A batch of decisions.
    Commit,
    /// A user's cancel.
    Cancel {
        force: bool,
    },
    /// A shipment of a suite process.
    Ship {
        process: multibeam_model::ProcessId,
        number: u64,
    },
}

impl World {
    pub(crate) fn call(&mut self, host: Host, purpose: Purpose, request: LedgerRequest) {
        let id = self.next_id();
        let node = self.rng.below(self.setting.nodes);
        let life = self.machines[host].life;
        self.calls
            .insert(id, Call { host, life, purpose, request: Rc::new(request), node, attempt: 0 });
        self.send_call_attempt(id);
    }

    /// Forgets calls whose responses are no longer needed.
    pub(crate) fn drop_calls(&mut self, host: Host, should_drop: impl Fn(&Purpose) -> bool) {
        self.calls.retain(|_, call| call.host != host || !should_drop(&call.purpose));
    }

    pub(crate) fn send_call_attempt(&mut self, id: u64) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        call.attempt += 1;
        let (host, node, attempt) = (call.host, call.node, call.attempt);
        let packet = Packet::Request { call: id, attempt, request: Rc::clone(&call.request) };
        self.send(host, node, packet);
        self.set_timer(host, scale::CALL_TIMEOUT, Timer::Call { call: id, attempt });
    }

    pub(crate) fn on_call_timeout(&mut self, id: u64, attempt: u32) {
        let nodes = self.setting.nodes;
        let Some(call) = self.calls.get_mut(&id).filter(|call| call.attempt == attempt) else {
            return;
        };
        call.node = (call.node + 1) % nodes;
        self.counts.count("call repeated at another node");
        self.send_call_attempt(id);
    }

    pub(crate) fn on_ledger_response(&mut self, id: u64, attempt: u32, response: LedgerResponse) {
        let nodes = self.setting.nodes;
        // Answers to earlier attempts are ignored.
        let Some(call) = self.calls.get_mut(&id).filter(|call| call.attempt == attempt) else {
            return;
        };
        let host = call.host;
        match response {
            LedgerResponse::NotLeader(hint) => {
                call.node = hint.unwrap_or((call.node + 1) % nodes);
                // A late timer of this attempt must be ignored.
                call.attempt += 1;
                let pause = self.random_ms(if hint.is_some() { 1 } else { 100 }, 300);
                self.set_timer(host, pause, Timer::Retry { call: id });
            }
            LedgerResponse::Busy => {
                call.attempt += 1;
                let pause = self.random_ms(50, 300);
                self.set_timer(host, pause, Timer::Retry { call: id });
            }
            response => {
                let Some(call) = self.calls.remove(&id) else { return };
                if self.machines[host].life == call.life {
                    self.dispatch_response(host, call.purpose, &call.request, response);
                }
            }
        }
    }

    fn dispatch_response(
        &mut self,
        host: Host,
        purpose: Purpose,
        request: &LedgerRequest,
        response: LedgerResponse,
    ) {
        let coordinator = host.wrapping_sub(self.setting.nodes);
        match (purpose, response) {
            (Purpose::Claim, LedgerResponse::Replies(replies)) => {
                self.on_claim_reply(coordinator, request, &replies)
            }
            (Purpose::Attend { sent }, LedgerResponse::StillActive(answer)) => {
                self.on_coordinator_heartbeat_reply(coordinator, sent, answer);
            }
            (Purpose::Create, LedgerResponse::Replies(_)) => self.on_run_created(coordinator),
            (Purpose::Read, LedgerResponse::Record(record)) => {
                self.on_run_read(coordinator, record)
            }
            (Purpose::TakeOver, LedgerResponse::Replies(replies)) => {
                self.on_takeover_committed(coordinator, &replies)
            }
            (Purpose::Commit, LedgerResponse::Replies(replies)) => {
                self.on_committed(coordinator, replies)
            }
            (Purpose::Cancel { force }, LedgerResponse::Replies(_)) => {
                self.on_cancel_committed(coordinator, force)
            }
            (Purpose::Ship { process, number }, LedgerResponse::Replies(replies)) => {
                self.on_shipped(host, process, number, &replies);
            }
            _ => {}
        }
    }
}
