//! How a worker reaches a coordinator. Usually each coordinator has its own address, and the worker tries one
//! after the other. In some worlds all share one address, like behind a Kubernetes Service: a new connection
//! leads to any of them, and stays there until it breaks or the worker leaves it.

use crate::fault::Fault;
use crate::message::{Hello, Packet};
use crate::scale;
use crate::world::{Host, Timer, World};

/// A worker's connection. It carries one stream after the other.
#[derive(Debug, Default)]
pub(crate) struct Connection {
    /// The coordinator at its other end.
    to: usize,
    /// How many heartbeats were due since the connected coordinator stopped serving.
    unserved: u32,
}

impl Connection {
    pub(super) fn new(to: usize) -> Self {
        Self { to, unserved: 0 }
    }
}

impl World {
    pub(crate) fn connect(&mut self, host: Host) {
        let now = self.local_time(host);
        if self.agent(host).stream.is_some() {
            return;
        }
        let to =
            self.coordinator_host(self.workers[host - self.worker_host(0)].agent.connection.to);
        let stream = self.open_stream(host, to);
        let worker = self.worker(host);
        worker.agent.stream = Some(stream);
        worker.agent.welcomed = false;
        worker.agent.last_received = now;
        let hello = Hello {
            worker: worker.id.clone(),
            cluster: worker.placement.cluster,
            slots: worker.placement.slots,
        };
        self.send_on_stream(host, stream, Packet::Connect { stream, hello });
    }

    pub(crate) fn worker_lost_stream(&mut self, host: Host, stream: u64) {
        let disconnected = self.streams.remove(&stream).is_none_or(|stream| stream.disconnected);
        let agent = self.agent(host);
        if agent.stream != Some(stream) {
            return;
        }
        agent.stream = None;
        agent.welcomed = false;
        let keeps = self.setting.one_address && self.fault == Some(Fault::ConnectionKept);
        if disconnected || !keeps {
            self.reconnect(host);
        }
        let pause = self.random_ms(50, 700);
        self.set_timer(host, pause, Timer::Connect);
    }

    /// Replaces the connection of a worker.
    fn reconnect(&mut self, host: Host) {
        let coordinators = self.setting.coordinators;
        let from = self.agent(host).connection.to;
        let to = if self.setting.one_address {
            let to = self.rng.below(coordinators);
            if self.machines[self.coordinator_host(from)].paused {
                self.counts.count("worker left a hung coordinator behind one address");
            }
            if to == from {
                self.counts.count("new connection to the same coordinator");
            }
            to
        } else {
            (from + 1) % coordinators
        };
        self.agent(host).connection = Connection::new(to);
    }

    /// Checks, at each heartbeat, that a worker does not stay with a coordinator that is not serving. Otherwise all its
    /// attempts could be lost although another coordinator is active.
    pub(super) fn check_connection(&mut self, host: Host) {
        let n = self.agent(host).connection.to;
        let machine = &self.machines[self.coordinator_host(n)];
        let renews = self.considers_itself_active(n) || self.fault == Some(Fault::AcksOutOfOffice);
        let serves = machine.up && !machine.paused && renews;
        let connection = &mut self.agent(host).connection;
        connection.unserved = if serves { 0 } else { connection.unserved + 1 };
        if connection.unserved > scale::MAX_UNSERVED_HEARTBEATS {
            let worker = self.name(host);
            let violation = format!("{worker} stays with coordinator{n}, which serves nobody");
            self.rules.record_violation(violation);
        }
    }
}
