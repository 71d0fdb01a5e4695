//! Keeps the released names of renamed methods working.

use std::borrow::Cow;
use std::time::Duration;

use crate::access::Peer;
use crate::admin::ReadinessLatch;
use crate::deadline::Deadlines;
use crate::drain::{ShutdownSignal, Signals};
use crate::endpoints::{Dial, Endpoints};
use crate::identity::Role;
use crate::reverse::ReverseListener;
use crate::tasks::{Drain, Spawner, Task};
use crate::tls::{ConnectionCloser, Credentials, Incoming, Security, TlsError};

impl Peer {
    /// Whether the peer may act in this role.
    #[must_use]
    pub fn may_be(&self, role: Role) -> bool {
        self.may_act_as(role)
    }

    /// Whether the peer may act as a worker of the cluster called `name`. A worker's certificate is valid for exactly
    /// one cluster.
    #[must_use]
    pub fn may_serve(&self, name: &str) -> bool {
        self.may_serve_cluster(name)
    }
}

impl ReadinessLatch {
    /// Marks this component as ready.
    pub fn ready(&self) {
        self.set_ready()
    }

    /// Marks this component as not ready. `reason` is human-readable, such as `no leader` or `the disk is full`.
    pub fn unready(&self, reason: impl Into<Cow<'static, str>>) {
        self.set_unready(reason)
    }
}

impl Deadlines {
    /// Whether a method overrides or disables the default deadline.
    #[must_use]
    pub fn has_own(&self, path: &str) -> bool {
        self.has_override(path)
    }

    /// Removes the deadline of one method, for a stream that lasts as long as its connection. Pings
    /// (`limits::KEEP_ALIVE_INTERVAL`) detect a broken connection.
    #[must_use]
    pub fn without(self, path: &'static str) -> Self {
        self.without_deadline(path)
    }
}

impl Endpoints {
    /// Like [`Self::new`], but makes a new connection after each failure. Use this for load-balanced addresses, where a
    /// new connection may reach another server.
    #[must_use]
    pub fn dialling(servers: impl IntoIterator<Item = (String, Dial)>) -> Self {
        Self::from_dialers(servers)
    }

    /// The URL of the server in use; empty if these endpoints were made from a bare `Channel`.
    #[must_use]
    pub fn current(&self) -> &str {
        self.current_url()
    }

    /// Switches to the next server. Callers need this for streams, whose end does not trigger a failover.
    pub fn next(&self) {
        self.switch_to_next()
    }
}

impl ReverseListener {
    /// Waits until no connection has arrived for `idle_timeout`. A live server opens one at least every 15 s.
    pub async fn abandoned(&self, idle_timeout: Duration) {
        self.wait_until_idle_for(idle_timeout).await
    }

    /// Waits for the next connection.
    pub async fn arrival(&self) {
        self.wait_for_connection().await
    }
}

impl Spawner {
    /// The signal that tells this group's tasks to finish.
    #[must_use]
    pub fn drain(&self) -> Drain {
        self.drain_signal()
    }
}

impl Task {
    /// Returns when the task has ended, in whatever way.
    pub async fn ended(&self) {
        self.join().await
    }
}

impl Security {
    /// Returns a function that makes a new channel to `url` each time, as [`Security::channel`] does.
    pub fn dial(&self, url: &str) -> Result<Dial, TlsError> {
        self.dialer(url)
    }
}

impl Incoming {
    /// Takes the [`ConnectionCloser`], so that the server's task can own it. If it is never taken, dropping this stream
    /// closes the connections.
    #[must_use]
    pub fn cutter(&mut self) -> ConnectionCloser {
        self.take_closer()
    }
}

impl Credentials {
    /// Spawns a task that checks the files every `limits::CERTIFICATE_INTERVAL` and on SIGHUP. New connections
    /// trigger the same check, but the task makes a bad file show up in logs and metrics even while no connection is
    /// made.
    pub fn keep_fresh(&self, spawner: &Spawner) {
        self.spawn_reloader(spawner)
    }
}

impl Signals {
    /// Waits for the next signal.
    pub async fn asked(&mut self) -> ShutdownSignal {
        self.recv().await
    }
}
