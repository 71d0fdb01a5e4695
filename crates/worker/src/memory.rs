//! Makes sure that a suite process that uses up the memory does not take the worker and all other processes
//! with it.
//!
//! In Kubernetes, the kernel kills all processes of a container at once when the memory of their control
//! group is used up (`memory.oom.group`), including the worker. So shortly before that, the worker kills the
//! suite process that uses the most. Then only one attempt is lost, and is made again. Elsewhere the kernel
//! kills a single process. It chooses a suite process because of its `oom_score_adj` (see the guard).

mod available;
mod cgroup;
mod usage;

use std::collections::BTreeMap;
use std::future::pending;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use crate::guard::tree;
use cgroup::{Memory, WholeGroup};

/// How long readings of the load reuse the tree of processes. Reading it takes one file for each process of the host.
const TREE_LIFETIME: Duration = Duration::from_secs(15);

/// How often the memory use is read: normally, and when more than half of the memory is in use.
const SELDOM: Duration = Duration::from_secs(1);
const OFTEN: Duration = Duration::from_millis(100);

/// How long a killed process may take to release its memory before another one is killed.
const RELEASE: Duration = Duration::from_secs(2);

/// Watches the memory of this program and its suite processes. All workers of a program share it.
#[derive(Debug, Clone)]
pub(crate) struct MemoryWatch {
    group: Option<Arc<WholeGroup>>,
    processes: Arc<Mutex<Processes>>,
    /// The worker that holds this watches for all.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// The suite processes that are watched, by the order in which they came: process ids are used again.
#[derive(Debug, Default)]
struct Processes {
    next: u64,
    all: BTreeMap<u64, (i32, oneshot::Sender<String>)>,
    /// The parent of each process of the host, and when that was read.
    tree: Option<(Instant, BTreeMap<i32, i32>)>,
}

/// A suite process. It is watched until this is dropped.
#[derive(Debug)]
pub(crate) struct Watched {
    watch: MemoryWatch,
    number: u64,
    verdict: oneshot::Receiver<String>,
}

/// Whether the kernel kills all processes of this program's control group together when memory runs out.
pub(crate) fn ends_all_at_once() -> bool {
    WholeGroup::of_this_program().is_some()
}

// === impl MemoryWatch ===

impl MemoryWatch {
    /// The memory that this program may use.
    pub(crate) fn of_this_program() -> Self {
        Self::from_group(WholeGroup::of_this_program())
    }

    fn from_group(group: Option<WholeGroup>) -> Self {
        Self { group: group.map(Arc::new), processes: Arc::default(), turn: Arc::default() }
    }

    /// Watches a suite process, with everything that it starts.
    pub(crate) fn add(&self, pid: i32) -> Watched {
        let (sender, verdict) = oneshot::channel();
        let mut processes = self.processes();
        let number = processes.next;
        processes.next += 1;
        processes.all.insert(number, (pid, sender));
        drop(processes);
        Watched { watch: self.clone(), number, verdict }
    }

    /// The bytes that each suite process uses, and those that this program could use besides.
    pub(crate) fn used_and_available(&self) -> (Vec<u64>, Option<u64>) {
        let pids: Vec<i32> = self.processes().all.values().map(|(pid, _)| *pid).collect();
        let known = self.processes().tree.take().filter(|(at, _)| at.elapsed() < TREE_LIFETIME);
        let (at, parents) = known.unwrap_or_else(|| (Instant::now(), tree::parents()));
        let used = usage::of_trees(pids.into_iter(), &parents);
        self.processes().tree = Some((at, parents));
        (used, available::below(Path::new("/")))
    }

    /// Kills processes that would use up the memory, until this is dropped.
    pub(crate) async fn run(&self) {
        let Some(group) = &self.group else { return pending().await };
        let _turn = self.turn.lock().await;
        loop {
            let memory = group.memory();
            if memory.is_some_and(Memory::is_short)
                && let Some(pid) = memory.and_then(|memory| self.end_greediest(memory))
            {
                self.gone(pid).await;
            }
            let often = memory.is_some_and(|memory| memory.used > memory.limit / 2);
            tokio::time::sleep(if often { OFTEN } else { SELDOM }).await;
        }
    }

    /// Tells the task of the process that uses the most memory to kill it.
    fn end_greediest(&self, memory: Memory) -> Option<i32> {
        let mut processes = self.processes();
        let used = usage::of_trees(processes.all.values().map(|(pid, _)| *pid), &tree::parents());
        let (used, number) = used.into_iter().zip(processes.all.keys().copied()).max()?;
        let (pid, verdict) = processes.all.remove(&number)?;
        let (used, limit) = (used >> 20, memory.limit >> 20);
        tracing::warn!(pid, used, limit, "killing a suite process before it uses up the memory");
        // It may have ended a moment ago.
        let _ = verdict.send(format!(
            "it was ended because it used {used} MiB, and this host gives all processes of the worker \
             {limit} MiB together (hint: give the worker more memory or fewer processes)"
        ));
        Some(pid)
    }

    async fn gone(&self, pid: i32) {
        let gone = async {
            while Path::new("/proc").join(pid.to_string()).exists() {
                tokio::time::sleep(OFTEN / 4).await;
            }
        };
        let _ = tokio::time::timeout(RELEASE, gone).await;
    }

    fn processes(&self) -> MutexGuard<'_, Processes> {
        self.processes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

// === impl Watched ===

impl Watched {
    /// Waits until the process has to be killed, and returns the reason. Must not be called again after that.
    pub(crate) async fn has_to_end(&mut self) -> String {
        match (&mut self.verdict).await {
            Ok(why) => why,
            Err(_) => pending().await,
        }
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.watch.processes().all.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// A process that waits for the end of its input.
    fn small() -> Child {
        let pipe = || Stdio::piped();
        Command::new("cat").stdin(pipe()).stdout(pipe()).spawn().unwrap()
    }

    fn end(mut child: Child) {
        drop(child.stdin.take());
        child.wait().unwrap();
    }

    #[tokio::test]
    async fn the_greediest_process_is_ended_shortly_before_all_would_be() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            std::fs::write(directory.path().join(name), text).unwrap();
        };
        write("memory.max", "1073741824\n");
        write("memory.oom.group", "1\n");
        write("memory.stat", "file 0\nshmem 0\nslab_reclaimable 0\n");
        write("memory.current", "1073741824\n");
        let watch = MemoryWatch::from_group(Some(WholeGroup::at(directory.path())));
        let other = small();
        let mut modest = watch.add(i32::try_from(other.id()).unwrap());
        // This program uses more than `cat`.
        let mut greedy = watch.add(i32::try_from(std::process::id()).unwrap());
        let why = tokio::select! {
            biased;
            () = watch.run() => unreachable!("it never ends"),
            why = modest.has_to_end() => panic!("the wrong one: {why}"),
            why = greedy.has_to_end() => why,
        };
        assert!(why.contains("1024 MiB together"), "{why}");
        assert_eq!(watch.processes().all.len(), 1);
        drop((modest, greedy));
        assert!(watch.processes().all.is_empty());
        end(other);
    }

    #[tokio::test]
    async fn nothing_is_watched_where_the_kernel_ends_one_process() {
        let watch = MemoryWatch::from_group(None);
        let mut process = watch.add(i32::try_from(std::process::id()).unwrap());
        tokio::select! {
            biased;
            () = watch.run() => panic!("it never ends"),
            why = process.has_to_end() => panic!("{why}"),
            () = std::future::ready(()) => {}
        }
    }
}
