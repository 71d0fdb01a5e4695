//! Keeps one suite process from getting the worker and all other processes OOM-killed.
//!
//! In Kubernetes, the kernel kills all processes of a container at once when their cgroup runs out of memory
//! (`memory.oom.group`), including the worker. So shortly before that, the worker kills the suite process that uses the
//! most memory. Only that process's running spec is lost, and is retried.
//!
//! Without `memory.oom.group`, the worker need not intervene: the kernel kills a single process, and picks a suite
//! process, because those are started with a raised `oom_score_adj`.

mod available;
mod cgroup;
mod usage;

use std::collections::BTreeMap;
use std::future::pending;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use multibeam_text::with_hint;
use tokio::sync::oneshot;

use crate::guard::tree;
use cgroup::{MemoryCgroup, MemoryUsage};

/// How long the process tree is cached for load readings. Building it reads one file per process on the host.
const TREE_LIFETIME: Duration = Duration::from_secs(15);

/// How often the memory use is read: normally, and when more than half of the memory is in use.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(1);
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long a killed process may take to release its memory before another one is killed.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// Watches the memory of this OS process and its suite processes. All workers in the process share it.
#[derive(Debug, Clone)]
pub(crate) struct MemoryWatch {
    cgroup: Option<Arc<MemoryCgroup>>,
    processes: Arc<Mutex<Processes>>,
    /// Held by the one worker that polls on behalf of all.
    poller_lock: Arc<tokio::sync::Mutex<()>>,
}

/// The watched suite processes. They are keyed by a sequence number, because process ids are reused.
#[derive(Debug, Default)]
struct Processes {
    next_number: u64,
    by_number: BTreeMap<u64, (i32, oneshot::Sender<String>)>,
    /// The parent of each process of the host, and when that was read.
    tree: Option<(Instant, BTreeMap<i32, i32>)>,
}

/// A registration that keeps a suite process watched until it is dropped.
#[derive(Debug)]
pub(crate) struct WatchedProcess {
    watch: MemoryWatch,
    number: u64,
    kill_request: oneshot::Receiver<String>,
}

/// Whether the kernel kills all processes of this cgroup together when memory runs out.
pub(crate) fn oom_kills_whole_cgroup() -> bool {
    MemoryCgroup::for_current_process().is_some()
}

impl MemoryWatch {
    pub(crate) fn for_current_process() -> Self {
        Self::from_cgroup(MemoryCgroup::for_current_process())
    }

    fn from_cgroup(cgroup: Option<MemoryCgroup>) -> Self {
        Self {
            cgroup: cgroup.map(Arc::new),
            processes: Arc::default(),
            poller_lock: Arc::default(),
        }
    }

    /// Watches a suite process, with everything that it starts.
    pub(crate) fn watch_process(&self, pid: i32) -> WatchedProcess {
        let (sender, kill_request) = oneshot::channel();
        let mut processes = self.processes();
        let number = processes.next_number;
        processes.next_number += 1;
        processes.by_number.insert(number, (pid, sender));
        drop(processes);
        WatchedProcess { watch: self.clone(), number, kill_request }
    }

    /// The bytes that each suite process uses, and the bytes that are still available.
    pub(crate) fn used_and_available(&self) -> (Vec<u64>, Option<u64>) {
        let pids: Vec<i32> = self.processes().by_number.values().map(|(pid, _)| *pid).collect();
        let cached =
            self.processes().tree.take().filter(|(read_at, _)| read_at.elapsed() < TREE_LIFETIME);
        let (read_at, parents) = cached.unwrap_or_else(|| (Instant::now(), tree::parent_pids()));
        let used = usage::bytes_per_tree(pids.into_iter(), &parents);
        self.processes().tree = Some((read_at, parents));
        (used, available::available_bytes(Path::new("/")))
    }

    /// Polls forever, and kills the largest suite process whenever memory is nearly exhausted.
    pub(crate) async fn run(&self) {
        let Some(cgroup) = &self.cgroup else { return pending().await };
        let _lock = self.poller_lock.lock().await;
        loop {
            let memory = cgroup.usage();
            if memory.is_some_and(MemoryUsage::is_nearly_exhausted)
                && let Some(pid) = memory.and_then(|memory| self.kill_largest(memory))
            {
                self.wait_for_exit(pid).await;
            }
            let is_high = memory.is_some_and(|memory| memory.used > memory.limit / 2);
            tokio::time::sleep(if is_high { FAST_POLL_INTERVAL } else { SLOW_POLL_INTERVAL }).await;
        }
    }

    /// Finds the suite process that uses the most memory, and asks its supervising task to kill it. Returns the process
    /// id.
    fn kill_largest(&self, memory: MemoryUsage) -> Option<i32> {
        let mut processes = self.processes();
        let used = usage::bytes_per_tree(
            processes.by_number.values().map(|(pid, _)| *pid),
            &tree::parent_pids(),
        );
        let (used, number) = used.into_iter().zip(processes.by_number.keys().copied()).max()?;
        let (pid, kill_request) = processes.by_number.remove(&number)?;
        let used = used >> 20;
        let limit = memory.limit >> 20;
        tracing::warn!(pid, used, limit, "killing a suite process before it uses up the memory");
        // It may have ended a moment ago.
        let _ = kill_request.send(with_hint(
            format!(
                "it was ended because it used {used} MiB, and this host gives all processes of the worker {limit} MiB \
                 together"
            ),
            "give the worker more memory or fewer processes",
        ));
        Some(pid)
    }

    async fn wait_for_exit(&self, pid: i32) {
        let exited = async {
            while Path::new("/proc").join(pid.to_string()).exists() {
                tokio::time::sleep(FAST_POLL_INTERVAL / 4).await;
            }
        };
        let _ = tokio::time::timeout(RELEASE_TIMEOUT, exited).await;
    }

    fn processes(&self) -> MutexGuard<'_, Processes> {
        self.processes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WatchedProcess {
    /// Waits until the process has to be killed, and returns the reason. Must not be called again after that.
    pub(crate) async fn kill_requested(&mut self) -> String {
        match (&mut self.kill_request).await {
            Ok(reason) => reason,
            Err(_) => pending().await,
        }
    }
}

impl Drop for WatchedProcess {
    fn drop(&mut self) {
        self.watch.processes().by_number.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// A process that waits for the end of its input.
    fn spawn_small_process() -> Child {
        let pipe = || Stdio::piped();
        Command::new("cat").stdin(pipe()).stdout(pipe()).spawn().unwrap()
    }

    fn end(mut child: Child) {
        drop(child.stdin.take());
        child.wait().unwrap();
    }

    #[tokio::test]
    async fn the_largest_process_is_killed_before_the_cgroup_runs_out_of_memory() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            std::fs::write(directory.path().join(name), text).unwrap();
        };
        write("memory.max", "1073741824\n");
        write("memory.oom.group", "1\n");
        write("memory.stat", "file 0\nshmem 0\nslab_reclaimable 0\n");
        write("memory.current", "1073741824\n");
        let watch = MemoryWatch::from_cgroup(Some(MemoryCgroup::at(directory.path())));
        let other = spawn_small_process();
        let mut modest = watch.watch_process(i32::try_from(other.id()).unwrap());
        // The test binary uses more than `cat`.
        let mut greedy = watch.watch_process(i32::try_from(std::process::id()).unwrap());
        let reason = tokio::select! {
            biased;
            () = watch.run() => unreachable!("it never ends"),
            reason = modest.kill_requested() => panic!("the wrong one: {reason}"),
            reason = greedy.kill_requested() => reason,
        };
        assert!(reason.contains("1024 MiB together"), "{reason}");
        assert_eq!(watch.processes().by_number.len(), 1);
        drop((modest, greedy));
        assert!(watch.processes().by_number.is_empty());
        end(other);
    }

    #[tokio::test]
    async fn nothing_is_watched_where_the_kernel_ends_one_process() {
        let watch = MemoryWatch::from_cgroup(None);
        let mut process = watch.watch_process(i32::try_from(std::process::id()).unwrap());
        tokio::select! {
            biased;
            () = watch.run() => panic!("it never ends"),
            why = process.kill_requested() => panic!("{why}"),
            () = std::future::ready(()) => {}
        }
    }
}
