//! Calls a replicated service, of which any member can answer. One bad member, whatever is wrong with it, costs a small
//! call at most two seconds.
//!
//! A call goes to one server after the other, until one answers. So it must be safe to repeat, even concurrently. A
//! call that every server keeps refusing is an *outage*, which names the reason of each server.

mod ledger;
mod refusals;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

pub use self::refusals::{Refusals, is_server_fault};
use crate::admin::ReadinessLatch;
use crate::backoff::Backoff;
use crate::endpoints::Endpoints;

/// How long a server may be silent before the next one is asked as well.
const NEXT_SERVER_DELAY: Duration = Duration::from_secs(2);

/// After this time, a server's silence counts as a refusal. Its answer is still awaited.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);

/// The slowest link that uploads allow for, in bytes per second. On a slow link, a call to the next server would only
/// send everything again, so the time that the pending uploads need at this rate does not count as silence.
const MIN_UPLOAD_RATE: u64 = 64 << 10;

/// How long a call must fail to be an outage. It is longer than a leader election.
const OUTAGE_THRESHOLD: Duration = Duration::from_secs(5);

/// How long the reasons of an outage stay as they are, so that changing details do not flood logs.
const REASON_LIFETIME: Duration = Duration::from_secs(10);

/// How often [`Replicas::monitor`] checks the service.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A client of a replicated service. Clones share their outages.
#[derive(Clone, Debug)]
pub struct Replicas {
    /// What a member is called in messages.
    role: &'static str,
    endpoints: Endpoints,
    health: Arc<watch::Sender<Health>>,
    /// The size of the pending uploads, in bytes.
    upload_bytes: Arc<AtomicU64>,
}

/// Counts the bytes of one upload until it is dropped.
#[derive(Debug)]
struct PendingUpload<'a>(&'a AtomicU64, u64);

#[derive(Debug, Default)]
struct Health {
    /// Whether a check of [`Replicas::monitor`] has succeeded, since the last [`Replicas::forget_checks`].
    was_checked: bool,
    /// The calls that every server refuses, the oldest first.
    outages: BTreeMap<u64, Status>,
    last_outage_id: u64,
}

/// When a call fails, apart from a server's objection to the request itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GiveUp {
    InOutage,
    /// When no retry can help at any server.
    IfHopeless,
    Never,
}

/// What a call has done at one server.
#[derive(Debug, Default)]
struct ServerAttempts {
    pending_since: Option<Instant>,
    was_asked_this_round: bool,
    refusal: Option<Status>,
    /// Whether the refusal took so long that it should count while the server is asked again.
    is_refusal_slow: bool,
}

/// The entry of one call among the outages. Dropping it ends that outage.
#[derive(Debug)]
struct OutageEntry<'a> {
    health: &'a watch::Sender<Health>,
    /// The entry's key, and when it was last written.
    written: Option<(u64, Instant)>,
}

impl Replicas {
    /// A client of the servers at `endpoints`. `role` names one of them in messages, such as `aggregator`.
    pub fn new(role: &'static str, endpoints: Endpoints) -> Self {
        Self { role, endpoints, health: Arc::default(), upload_bytes: Arc::default() }
    }

    /// Calls the servers until one answers, for a caller that can wait for the end of an outage.
    ///
    /// # Errors
    /// If a server objects to the request, or every server refuses it permanently.
    pub async fn call<T, F>(&self, call: impl FnMut(Endpoints) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.call_until(GiveUp::IfHopeless, call).await
    }

    /// Like [`Self::call`], for a request of this many bytes on a link that may be slow.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn upload<T, F>(
        &self,
        bytes: usize,
        call: impl FnMut(Endpoints) -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.upload_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        let _pending = PendingUpload(&self.upload_bytes, bytes as u64);
        self.call(call).await
    }

    /// Like [`Self::call`], for a caller on whose answer a user waits. A write that fails may still take effect.
    ///
    /// # Errors
    /// As for [`Self::call`], and in an outage.
    pub async fn try_call<T, F>(&self, call: impl FnMut(Endpoints) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.call_until(GiveUp::InOutage, call).await
    }

    /// Repeats `check` forever, so that an outage or another ledger is noticed even if nothing else is called.
    pub async fn monitor<T, F>(&self, check: impl Fn(Endpoints) -> F) -> Infallible
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.survey(&check).await;

        let checks = async {
            loop {
                let _ = self.call_until(GiveUp::Never, &check).await;
                self.health
                    .send_if_modified(|health| !std::mem::replace(&mut health.was_checked, true));
                sleep(CHECK_INTERVAL).await;
            }
        };
        let surveys = async {
            loop {
                sleep(CHECK_INTERVAL).await;
                self.survey(&check).await;
            }
        };
        tokio::select! {
            never = checks => never,
            never = surveys => never,
        }
    }

    /// Waits until [`Self::monitor`] has had an answer, or there is an outage.
    pub async fn first_check(&self) {
        let mut health = self.health.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = health.wait_for(|health| health.was_checked || health.outage().is_some()).await;
    }

    /// Makes [`Self::first_check`] wait for a new answer.
    pub fn forget_checks(&self) {
        self.health.send_modify(|health| health.was_checked = false);
    }

    /// The current outage. Its code is `RESOURCE_EXHAUSTED` if the service answers but lacks a resource, such as disk
    /// space, and otherwise `UNAVAILABLE`.
    pub fn outage(&self) -> Option<Status> {
        self.health.borrow().outage().cloned()
    }

    /// Waits until there is no outage.
    pub async fn wait_until_usable(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.health.subscribe().wait_for(|health| health.outage().is_none()).await;
    }

    /// Waits until the message of [`Self::outage`] differs from `previous`, and returns it.
    pub async fn outage_changed(&self, previous: Option<&str>) -> Option<String> {
        let mut health = self.health.subscribe();
        let changed = health.wait_for(|health| health.outage().map(Status::message) != previous);
        Some(changed.await.ok()?.outage()?.message().to_owned())
    }

    /// Holds `latch` until the first check, and during each outage. A lack of resources only counts as waiting, so that
    /// this process stays reachable for the calls that still work.
    pub async fn update_readiness(&self, latch: ReadinessLatch) -> Infallible {
        self.first_check().await;
        loop {
            let outage = self.outage();
            match &outage {
                None => latch.set_ready(),
                Some(outage) if outage.code() == Code::ResourceExhausted => {
                    latch.set_waiting(outage.message().to_owned());
                }
                Some(outage) => latch.set_unready(outage.message().to_owned()),
            }
            self.outage_changed(outage.as_ref().map(Status::message)).await;
        }
    }

    /// Asks the servers in rounds. A round asks each server that has no call pending, and moves on to the next one
    /// after a refusal or [`NEXT_SERVER_DELAY`].
    async fn call_until<T, F>(
        &self,
        give_up: GiveUp,
        mut call: impl FnMut(Endpoints) -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let started = Instant::now();
        let mut rounds = 0;
        let indexes = || self.endpoints.indexes_from_current();
        let mut servers: Vec<_> = indexes().map(|_| ServerAttempts::default()).collect();
        let mut outage_entry = OutageEntry { health: &self.health, written: None };
        let mut pending = FuturesUnordered::new();
        loop {
            let next = indexes().find(|index| servers[*index].is_due());
            let pause = if let Some(index) = next {
                servers[index].on_ask();
                let answer = call(self.endpoints.pinned_to(index));
                let conflict = self.ledger_conflict();
                pending.push(async move {
                    match conflict {
                        Some(conflict) => (index, Err(conflict)),
                        None => (index, answer.await),
                    }
                });
                NEXT_SERVER_DELAY + self.upload_time()
            } else {
                if let Some(refusals) = self.refusals_of_all(&servers) {
                    if give_up != GiveUp::Never
                        && let Some(status) = refusals.permanent_error()
                    {
                        return Err(status);
                    }
                    if started.elapsed() >= OUTAGE_THRESHOLD {
                        let outage = refusals.outage(self.role);
                        if give_up == GiveUp::InOutage {
                            return Err(outage);
                        }
                        outage_entry.update(outage);
                    }
                }
                servers.iter_mut().for_each(|server| server.was_asked_this_round = false);
                rounds += 1;
                Backoff::REPLICAS.delay(rounds - 1)
            };
            tokio::select! {
                biased;
                Some((index, answer)) = pending.next() => match answer {
                    Err(status) if give_up == GiveUp::Never || is_server_fault(&status) => {
                        servers[index].on_refusal(status);
                    }
                    answer => return answer,
                },
                () = sleep(pause) => if let Some(index) = next {
                    self.endpoints.pinned_to(index).avoid_current();
                },
            }
        }
    }

    /// How long the pending uploads may delay any call.
    fn upload_time(&self) -> Duration {
        Duration::from_secs(self.upload_bytes.load(Ordering::Relaxed) / MIN_UPLOAD_RATE)
    }

    /// The reason of each server, if all have refused.
    fn refusals_of_all(&self, servers: &[ServerAttempts]) -> Option<Refusals> {
        let mut refusals = Refusals::default();
        for (server, endpoint) in servers.iter().zip(self.endpoints.each_server()) {
            let url = endpoint.current_url();
            // A server in this process has no URL. It can be slow, but never unreachable.
            let is_silent = !url.is_empty()
                && server
                    .pending_since
                    .is_some_and(|since| since.elapsed() >= SILENCE_TIMEOUT + self.upload_time());
            let silence = || Status::deadline_exceeded("no answer");
            refusals.record(url, server.refusal.clone().or_else(|| is_silent.then(silence))?);
        }
        Some(refusals)
    }
}

impl Health {
    fn outage(&self) -> Option<&Status> {
        self.outages.values().next()
    }
}

impl ServerAttempts {
    fn is_due(&self) -> bool {
        !self.was_asked_this_round && self.pending_since.is_none()
    }

    fn on_ask(&mut self) {
        self.pending_since = Some(Instant::now());
        self.was_asked_this_round = true;
        if !self.is_refusal_slow {
            self.refusal = None;
        }
    }

    fn on_refusal(&mut self, status: Status) {
        let asked_at = self.pending_since.take();
        self.is_refusal_slow = asked_at.is_some_and(|at| at.elapsed() >= NEXT_SERVER_DELAY);
        self.refusal = Some(status);
    }
}

impl Drop for PendingUpload<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

impl OutageEntry<'_> {
    fn update(&mut self, outage: Status) {
        if self.written.is_some_and(|(_, at)| at.elapsed() < REASON_LIFETIME) {
            return;
        }
        self.health.send_modify(|health| {
            let id = self.written.map_or(health.last_outage_id + 1, |(id, _)| id);
            health.last_outage_id = health.last_outage_id.max(id);
            health.outages.insert(id, outage);
            self.written = Some((id, Instant::now()));
        });
    }
}

impl Drop for OutageEntry<'_> {
    fn drop(&mut self) {
        if let Some((id, _)) = self.written {
            self.health.send_modify(|health| drop(health.outages.remove(&id)));
        }
    }
}

#[cfg(test)]
mod tests;
