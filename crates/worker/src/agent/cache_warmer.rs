//! Looks into suites for later runs while the last specs of this one run, so that the next run need
//! not wait for that.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use multibeam_rt::background::{Priority, in_background};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::prepare::{DiscoveryTools, discovery_options};
use super::shared::WorkerState;
use super::target::Target;
use crate::discover::{Binary, DiscoverOptions, is_catalog_reusable, look_ahead};
use crate::memory;
use crate::suite::process::GuardProgram;

/// How long the discovery for later runs may take to stop. A suite process that is killed takes milliseconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Only one suite of a host is looked into at a time, because each start takes as much memory as a suite process.
pub(super) type CacheWarmingLock = Arc<Mutex<()>>;

/// What a worker looks into.
#[derive(Debug, Default)]
pub(super) struct CacheWarmer {
    tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
    /// Changes whenever a process of this worker has run out of specs.
    process_idle: watch::Sender<()>,
}

impl CacheWarmer {
    /// Looks into the suite of a target once, at the next [lull](Self::note_lull). A low priority
    /// alone is not enough: it does not count against other sessions or control groups.
    pub(super) fn schedule(&mut self, shared: &WorkerState, target: &Target) {
        // Where the memory is limited, it belongs to the suite processes.
        if !is_catalog_reusable(&target.catalog)
            || target.cache_warming_scheduled.swap(true, Ordering::Relaxed)
            || memory::oom_kills_whole_cgroup()
        {
            return;
        }
        let DiscoveryTools { guard, cache, suite, .. } = shared.tools.clone();
        let seed = target.catalog.seed;
        let options = discovery_options(&target.suite, suite.as_deref(), &cache, seed, false);
        let digest = target.catalog.suite_digest.clone();
        let binary = Binary { path: target.binary.clone(), digest };
        while self.tasks.try_join_next().is_some() {}
        let lock = Arc::clone(&shared.config.limits.cache_warming_lock);
        let mut stop = self.stop.subscribe();
        let mut process_idle = self.process_idle.subscribe();
        self.tasks.spawn(async move {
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

    /// Records that a process gets no more specs, which frees its memory and its processor time.
    pub(super) fn notify_process_idle(&self) {
        self.process_idle.send_replace(());
    }

    /// Stops the discovery for later runs, and waits for its end.
    pub(super) async fn shut_down(&mut self) {
        self.stop.send_replace(true);
        let ended = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(STOP_TIMEOUT, ended).await.is_err() {
            tracing::warn!("a discovery for later runs does not stop");
        }
    }
}

/// Works on the calling thread, and in threads and processes that inherit its priority.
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
            result = look_ahead(guard, options, binary) => result.map_err(io::Error::other),
        }
    })
}
