//! Leader election among coordinators. The ledger admits one active coordinator at a time. The others are on standby,
//! and keep trying to claim the role.
//!
//! The active coordinator sends heartbeats to the ledger, and grants leases to workers only while its last heartbeat
//! was confirmed recently. A coordinator that is paused or cut off from the ledger therefore stops granting leases
//! before a successor can take over. So if a worker does not connect to the successor within one lease period, the
//! worker's lease has expired and its suite processes are dead.
//!
//! A coordinator that shuts down cleanly resigns, so that a successor can take over at once. A standby also
//! replaces an active coordinator that workers cannot reach.
//!
//! If the ledger goes back or is replaced, the active coordinator drops all its runs, and claims the role again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use multibeam_model::{Epoch, RunId};
use multibeam_rt::backoff::{Backoff, retry};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::metrics::Registry;
use multibeam_rt::position::LedgerChange;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::tasks::{Drain, Spawner};
use multibeam_text::with_hint;
use tokio::sync::{broadcast, mpsc, oneshot, watch};
use tokio::time::Instant;
use tonic::Status;

use crate::hub::{HubTask, StopSignals};
use crate::ledger::Ledger;
use crate::messages::{ActiveHub, HubMessage};
use crate::metrics::CoordinatorMetrics;
use crate::stranded::StrandedWorkers;
use crate::takeover::{self, RunSync};

/// How often the active coordinator sends a heartbeat to the ledger.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// How often a standby tries to become active.
const CLAIM_INTERVAL: Duration = Duration::from_secs(3);

/// For how many refused claims a change of the ledger concerns the next term as the active coordinator. After that,
/// another coordinator has dealt with it.
const CLAIMS_AFTER_CHANGE: u32 = 10;

/// Timeout for resigning at shutdown. If resigning fails, a successor must wait until the ledger notices the missing
/// heartbeats.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a coordinator may grant leases after the ledger confirms its active role. Shorter than the 15 s without
/// heartbeats after which the ledger admits a successor.
pub(crate) const ROLE_CONFIRMATION_TTL: Duration = Duration::from_secs(10);

/// Why a coordinator cannot serve.
#[derive(Debug, thiserror::Error)]
pub enum HubError {
    /// The aggregator does not let this coordinator become active.
    #[error("cannot become the active coordinator at the aggregator: {0}")]
    Claim(String),
}

/// A handle to the hub: the task that owns the coordinator's state while it is active.
#[derive(Clone, Debug)]
pub struct Hub {
    pub(crate) spawner: Spawner,
    pub(crate) ledger: Ledger,
    pub(crate) run_sync: Arc<RunSync>,
    /// Set when a worker calls that has not reached an active coordinator for a while.
    pub(crate) has_stranded_worker: Arc<AtomicBool>,
    role: watch::Receiver<Role>,
    metrics: CoordinatorMetrics,
    /// Whether [`Hub::role_changed`] has returned at least once.
    has_reported_role: bool,
}

/// Whether this coordinator is active or on standby.
#[derive(Clone, Debug)]
enum Role {
    Active(ActiveHub),
    /// Holds the name of the active coordinator, or a placeholder text if the name is unknown.
    Standby(String),
}

impl Hub {
    /// Makes this coordinator active at the ledger behind `aggregator`, replacing any other, until the task group
    /// drains. Use it for a coordinator with a private ledger: unfinished runs are resumed only on request. `name`
    /// identifies the coordinator in messages.
    ///
    /// # Errors
    /// If the aggregator refuses.
    pub async fn start(
        aggregator: Endpoints,
        name: &str,
        spawner: &Spawner,
    ) -> Result<Self, HubError> {
        let ledger = Ledger::new(aggregator);
        let claimed = ledger.claim_active_role(name, true).await;
        let claimed = claimed.map_err(|status| HubError::Claim(status.message().to_owned()))?;
        let epoch = claimed.map_err(|other| HubError::Claim(format!("{} is active", other.0)))?;
        Ok(Self::active(ledger, epoch, spawner))
    }

    /// Not async, so that the hub's task is compiled in this crate.
    fn active(ledger: Ledger, epoch: Epoch, spawner: &Spawner) -> Self {
        let (inbox, messages) = mpsc::channel(HubTask::INBOX_CAPACITY);
        let active = ActiveHub { epoch, inbox };
        let metrics = CoordinatorMetrics::default();
        let task = HubTask::new(ledger.clone(), &active, None, metrics.clone());
        let (role_tx, role) = watch::channel(Role::Active(active));
        let drain = spawner.drain_signal();
        spawner.spawn("hub", async move {
            let stop_signals =
                StopSignals { fenced: std::future::pending(), shutdown: drain.requested() };
            task.run(messages, stop_signals).await;
            role_tx.send_replace(Role::Standby("none".to_owned()));
        });
        Self {
            spawner: spawner.clone(),
            ledger,
            run_sync: Arc::default(),
            has_stranded_worker: Arc::default(),
            role,
            metrics,
            has_reported_role: false,
        }
    }

    /// Waits on standby at the ledger behind `aggregator`. Once no other coordinator is active, takes over all runs in
    /// progress. With `take_over`, the first claim replaces even a live coordinator. `host` appears in the clusters'
    /// run locks.
    pub fn stand_by(
        aggregator: Endpoints,
        name: String,
        host: String,
        take_over: bool,
        spawner: &Spawner,
    ) -> Self {
        let ledger = Ledger::for_service(aggregator);
        let unknown = Role::Standby("not known yet".to_owned());
        let (role_tx, role) = watch::channel(unknown);
        let metrics = CoordinatorMetrics::default();
        let run_sync = Arc::default();
        let monitored = ledger.clone();
        spawner
            .spawn_until_drain("ledger check", async move { match monitored.monitor().await {} });
        let has_stranded_worker = Arc::default();
        let candidate = Candidate {
            ledger: ledger.clone(),
            run_sync: Arc::clone(&run_sync),
            has_stranded_worker: Arc::clone(&has_stranded_worker),
            name,
            host,
            take_over,
            role: role_tx,
            metrics: metrics.clone(),
        };
        let drain = spawner.drain_signal();
        spawner.spawn("hub", async move {
            candidate.run(drain).await;
        });
        Self {
            spawner: spawner.clone(),
            ledger,
            run_sync,
            has_stranded_worker,
            role,
            metrics,
            has_reported_role: false,
        }
    }

    /// Registers the `coordinator_*` metrics: work in progress, and counts of assigned and lost attempts.
    pub fn register_metrics(&self, registry: &mut Registry) {
        self.metrics.register(registry);
    }

    /// Waits until this coordinator becomes active or goes on standby. Returns `None` if this coordinator is active.
    /// Otherwise returns the active coordinator's name, or a placeholder text if the name is unknown. The first call
    /// returns at once.
    pub async fn role_changed(&mut self) -> Option<String> {
        // The sender lives as long as the hub's task. After that, nothing changes.
        if self.has_reported_role && self.role.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        self.has_reported_role = true;
        match &*self.role.borrow_and_update() {
            Role::Active(_) => None,
            Role::Standby(active_name) => Some(active_name.clone()),
        }
    }

    /// This coordinator's client of the aggregators, which knows of their outages.
    pub fn aggregators(&self) -> &Replicas {
        &self.ledger.aggregators
    }

    /// Waits until this coordinator is active, then subscribes to the ids of runs as they end.
    pub async fn subscribe_to_run_ends(&self) -> broadcast::Receiver<RunId> {
        let mut role = self.role.clone();
        loop {
            role.mark_unchanged();
            if let Ok(ends) = self.ask(|reply| HubMessage::SubscribeToRunEnds { reply }).await {
                return ends;
            }
            if role.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// A hub that stays active.
    #[cfg(test)]
    pub(crate) fn from_active(active: ActiveHub, ledger: Ledger, spawner: Spawner) -> Self {
        let (_, role) = watch::channel(Role::Active(active));
        Self {
            spawner,
            ledger,
            run_sync: Arc::default(),
            has_stranded_worker: Arc::default(),
            role,
            metrics: CoordinatorMetrics::default(),
            has_reported_role: false,
        }
    }

    /// Returns a handle to the running hub task.
    ///
    /// # Errors
    /// If this coordinator is on standby.
    pub(crate) fn require_active(&self) -> Result<ActiveHub, Status> {
        match &*self.role.borrow() {
            Role::Active(active) => Ok(active.clone()),
            Role::Standby(active_name) => {
                let mut status = Status::unavailable(match self.ledger.outage() {
                    Some(outage) => with_hint(
                        outage,
                        "a coordinator becomes active when a majority of the aggregators is up; on Kubernetes, \
                         `kubectl get pods,pvc` in their namespace shows whether they run and have volumes",
                    ),
                    None => with_hint(
                        format!(
                            "this coordinator is on standby; active coordinator: {active_name}"
                        ),
                        "try again; if --endpoint has URLs, list those of all coordinators",
                    ),
                });
                let flag = tonic::metadata::MetadataValue::from_static("true");
                status.metadata_mut().insert(multibeam_proto::STANDBY_METADATA_KEY, flag);
                self.ledger.describe_in(status.metadata_mut());
                Err(status)
            }
        }
    }

    /// Sends a request to the hub and waits for its reply.
    pub(crate) async fn ask<T>(
        &self,
        make_request: impl FnOnce(oneshot::Sender<T>) -> HubMessage,
    ) -> Result<T, Status> {
        self.require_active()?.ask(make_request).await
    }
}

/// A coordinator that competes for the active role.
struct Candidate {
    ledger: Ledger,
    run_sync: Arc<RunSync>,
    has_stranded_worker: Arc<AtomicBool>,
    name: String,
    host: String,
    /// Whether the next claim replaces even a live coordinator.
    take_over: bool,
    role: watch::Sender<Role>,
    metrics: CoordinatorMetrics,
}

impl Candidate {
    /// Repeatedly claims the active role and serves while holding it, until shutdown.
    async fn run(mut self, drain: Drain) {
        let shutdown = drain.clone().requested();
        tokio::pin!(shutdown);
        let mut stranded = StrandedWorkers::default();
        let aggregators = self.ledger.aggregators.clone();
        let mut was_active = false;
        let mut recent_change: Option<(LedgerChange, u32)> = None;

        tokio::select! {
            () = &mut shutdown => return,
            () = aggregators.first_survey() => {}
        }
        loop {
            if let Some(change) = aggregators.take_ledger_change() {
                // The older ledger would wait for this coordinator's own heartbeats. Another ledger may have a live one.
                self.take_over |= was_active && change.has_gone_back();
                recent_change = Some((change, CLAIMS_AFTER_CHANGE));
            }
            was_active = false;
            let claim = self.ledger.claim_active_role(&self.name, self.take_over);
            let claimed = tokio::select! {
                () = &mut shutdown => return,
                () = aggregators.ledger_changed() => continue,
                claimed = claim => claimed,
            };
            match claimed {
                Ok(Ok(epoch)) => {
                    self.serve(
                        epoch,
                        recent_change.take().map(|(change, _)| change),
                        &mut shutdown,
                    )
                    .await;
                    was_active = true;
                    // `shutdown` may have completed inside `serve`, and must not be polled again.
                    if drain.is_requested() {
                        self.resign(epoch).await;
                        return;
                    }
                    // This coordinator was replaced. Its next claim must not be forced, or it would now evict its
                    // successor.
                    self.take_over = false;
                    stranded.on_active();
                    self.stand_by("another one, since a moment ago");
                }
                Ok(Err(other)) => {
                    self.stand_by(&other.0);
                    recent_change = recent_change
                        .and_then(|(change, left)| Some((change, left.checked_sub(1)?)));
                    let has_called = self.has_stranded_worker.swap(false, Ordering::Relaxed);
                    self.take_over = stranded.on_claim_refused(has_called);
                    if self.take_over {
                        tracing::warn!(
                            active = other.0,
                            "taking over, because a worker cannot reach the active coordinator"
                        );
                        continue;
                    }
                }
                Err(status) => {
                    tracing::error!(code = ?status.code(), message = status.message(), "the ledger did not accept a request to become the active coordinator");
                }
            }
            tokio::select! {
                () = &mut shutdown => return,
                () = aggregators.ledger_changed() => {}
                () = tokio::time::sleep(CLAIM_INTERVAL) => {}
            }
        }
    }

    fn stand_by(&self, active_name: &str) {
        self.role.send_if_modified(|role| {
            let is_unchanged = matches!(role, Role::Standby(before) if before == active_name);
            if !is_unchanged {
                tracing::info!(in_office = active_name, "on standby");
                *role = Role::Standby(active_name.to_owned());
            }
            !is_unchanged
        });
    }

    /// Lets another coordinator take over at once. Suite processes keep running, but this coordinator stops renewing
    /// their workers' leases.
    async fn resign(&self, epoch: Epoch) {
        self.role.send_replace(Role::Standby("none".to_owned()));
        match tokio::time::timeout(RESIGN_TIMEOUT, self.ledger.resign(epoch)).await {
            Ok(Ok(())) => tracing::info!(%epoch, "gave up the active role"),
            Ok(Err(status)) => {
                tracing::warn!(code = ?status.code(), message = status.message(), "cannot give up the active role");
            }
            Err(_) => tracing::warn!("cannot give up the active role: no answer"),
        }
    }

    /// Serves until a newer coordinator is active, the ledger changes, or this process shuts down. `change` is what has
    /// happened to the ledger just before.
    async fn serve(
        &self,
        epoch: Epoch,
        change: Option<LedgerChange>,
        mut shutdown: impl Future<Output = ()> + Unpin,
    ) {
        tracing::info!(%epoch, "became the active coordinator");
        let (inbox, messages) = mpsc::channel(HubTask::INBOX_CAPACITY);
        let active = ActiveHub { epoch, inbox };
        let (confirmed_tx, confirmed) = watch::channel(Instant::now());
        let metrics = self.metrics.clone();
        let mut task = HubTask::new(self.ledger.clone(), &active, Some(confirmed), metrics);
        let heartbeats = async {
            tokio::select! {
                () = send_heartbeats(&self.ledger, epoch, confirmed_tx) => {}
                () = self.ledger.aggregators.ledger_changed() => {}
            }
        };
        tokio::pin!(heartbeats);
        // After a forced takeover, the previous coordinator may have granted leases a moment ago.
        let margin = if self.take_over { ROLE_CONFIRMATION_TTL } else { Duration::ZERO };
        task.set_predecessor_lease_margin(margin);
        let unfinished_runs = retry(Backoff::SERVICE, || async {
            let (rows, _) = self.ledger.list_runs().await?;
            takeover::load_unfinished_runs(&self.ledger, rows, &self.host, margin).await
        });
        let unfinished_runs = tokio::select! {
            () = &mut shutdown => return,
            () = &mut heartbeats => return,
            unfinished_runs = unfinished_runs => unfinished_runs,
        };
        match unfinished_runs {
            Ok(runs) => task.take_over(runs),
            Err(status) => {
                tracing::error!(code = ?status.code(), message = status.message(), "cannot read the runs in progress from the ledger");
                return;
            }
        }
        change.into_iter().for_each(|change| task.on_ledger_change(change));
        self.role.send_replace(Role::Active(active.clone()));
        tokio::select! {
            () = task.run(messages, StopSignals { fenced: heartbeats, shutdown }) => {}
            never = self.run_sync.run(&self.ledger, &active, &self.host) => match never {},
        }
        tracing::info!(%epoch, "stopped being the active coordinator");
    }
}

/// Tells the ledger that this coordinator is alive, until a newer one is active.
async fn send_heartbeats(ledger: &Ledger, epoch: Epoch, confirmed: watch::Sender<Instant>) {
    loop {
        let sent_at = Instant::now();
        match tokio::time::timeout(HEARTBEAT_INTERVAL, ledger.heartbeat(epoch)).await {
            Ok(Ok(newest)) if newest == epoch => {
                confirmed.send_replace(sent_at);
            }
            Ok(Ok(newest)) => {
                tracing::warn!(%epoch, %newest, "a newer coordinator is active");
                return;
            }
            Ok(Err(status)) => {
                tracing::warn!(code = ?status.code(), message = status.message(), "cannot confirm the active role");
            }
            Err(_) => tracing::warn!("cannot confirm the active role: no answer"),
        }
        tokio::time::sleep_until(sent_at + HEARTBEAT_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use multibeam_rt::tasks::TaskGroup;

    use super::*;
    use crate::fake::FakeLedger;

    #[tokio::test]
    async fn an_active_coordinator_that_shuts_down_tells_the_ledger() {
        let (servers, tasks) = (TaskGroup::new(), TaskGroup::new());
        let ledger = FakeLedger::default();
        let (aggregator, name) = (ledger.spawn_server(&servers.spawner()), "one".to_owned());
        let mut hub = Hub::stand_by(aggregator, name, "host".to_owned(), false, &tasks.spawner());
        while hub.role_changed().await.is_some() {}
        assert_eq!(hub.require_active().unwrap().epoch, Epoch(1));
        assert_eq!(
            ledger.resigned_epochs(),
            Vec::<u64>::new(),
            "it stays active as long as it serves"
        );
        let forced = tasks.shutdown(Duration::from_secs(60)).await.unwrap();
        assert_eq!((ledger.resigned_epochs(), forced), (vec![1], vec![]));
        assert!(hub.require_active().is_err());
    }
}
