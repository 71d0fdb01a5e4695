//! Warms the spec discovery cache while the last specs of a run finish, so that the next run starts faster.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use multibeam_rt::background::{Priority, in_background};
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::prepare::{DiscoveryTools, discovery_options};
use super::target::PreparedTarget;
use super::worker_state::WorkerState;
use crate::discover::{Binary, DiscoverOptions, is_catalog_reusable, warm_discovery_cache};
use crate::memory;
use crate::suite::process::GuardProgram;

/// How long cache warming may take to stop. Killing a suite process takes milliseconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Allows one background discovery per host at a time, because each takes as much memory as a suite process.
pub(super) type CacheWarmingLock = Arc<Mutex<()>>;

/// A worker's background discovery tasks.
#[derive(Debug, Default)]
pub(super) struct CacheWarmer {
    tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
    /// Changes whenever a process of this worker has run out of specs.
    process_idle: watch::Sender<()>,
}

impl CacheWarmer {
    /// Schedules one discovery of the target's suite, for when a process next [becomes
    /// idle](Self::notify_process_idle). Starting it right away at a low CPU priority could still slow the specs down,
    /// because priorities have no effect across Unix sessions or cgroups.
    pub(super) fn schedule(&mut self, shared: &WorkerState, target: &PreparedTarget) {
        // Under a memory limit, leave all memory to the suite processes.
        if !is_catalog_reusable(&target.catalog)
            || target.cache_warming_scheduled.swap(true, Ordering::Relaxed)
            || memory::oom_kills_whole_cgroup()
        {
            return;
        }
        let DiscoveryTools { guard, cache, suite, .. } = shared.discovery_tools.clone();
        let seed = target.catalog.seed;
        let options = discovery_options(&target.suite, suite.as_deref(), &cache, seed, false);
        let digest = target.catalog.suite_digest.clone();
        let binary = Binary { path: target.binary.clone(), digest };
        while self.tasks.try_join_next().is_some() {}
        let lock = Arc::clone(&shared.config.limits.cache_warming_lock);
        let mut stop = self.stop.subscribe();
        let mut process_idle = self.process_idle.subscribe();
        self.tasks.spawn_boxed(async move {
            let lock = async {
                let _ = process_idle.changed().await;
                lock.lock_owned().await
            };
            let lock = tokio::select! {
                _ = stop.wait_for(|stop| *stop) => return,
                lock = lock => lock,
            };
            let work = move || warm_cache_blocking(&lock, &guard, &options, &binary, stop);
            let result = in_background("look ahead", Priority::SmallShare, work).await;
            if let Err(error) = result.and_then(|(result, _)| result) {
                tracing::debug!(%error, "cannot prepare the next discovery of a suite");
            }
        });
    }

    /// Signals that a process gets no more specs, which frees its memory and CPU time.
    pub(super) fn notify_process_idle(&self) {
        self.process_idle.send_replace(());
    }

    /// Stops the background discoveries, and waits for them to exit.
    pub(super) async fn shut_down(&mut self) {
        self.stop.send_replace(true);
        let ended = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(STOP_TIMEOUT, ended).await.is_err() {
            tracing::warn!("a discovery for later runs does not stop");
        }
    }
}

/// Runs the discovery in a runtime of its own on the calling thread, so that the threads and processes that it starts
/// inherit this thread's low priority.
fn warm_cache_blocking(
    _lock: &OwnedMutexGuard<()>,
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    mut stop: watch::Receiver<bool>,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => Ok(()),
            result = warm_discovery_cache(guard, options, binary) => result.map_err(io::Error::other),
        }
    })
}
