//! Runs work on other threads so that it does not delay a service: with a low priority, or within a share of the
//! blocking threads. Linux only.

use std::io;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use thread_priority::unix::{set_thread_priority_and_policy, thread_native_id};
use thread_priority::{NormalThreadSchedulePolicy, ThreadPriority, ThreadSchedulePolicy};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinHandle;

use crate::limits;

/// The lowest priority with which a thread still gets a share of the time (`nice(2)`).
const MAX_NICENESS: i32 = 19;

/// The niceness with which a thread gets about a tenth of the time of a normal one.
const TENTH_SHARE_NICENESS: i32 = 10;

/// The CPU priority of background work, from highest to lowest. It makes no difference while CPUs are idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Gets about a tenth of a normal thread's CPU time on a busy machine. For work that takes tenths of a second and
    /// must be done within seconds.
    Tenth,
    /// Runs with niceness 19, and so gets about 1.5% of a normal thread's CPU time on a busy machine. For short work.
    SmallShare,
    /// The thread gets only idle CPU time, and any thread that wakes up preempts it at once (`SCHED_IDLE` in
    /// `sched(7)`). A niced thread would still hold a CPU for milliseconds at a time. For work that takes seconds.
    Leftovers,
}

/// Starts blocking `work` that waits for a client to read. Such work gets only a share of the runtime's blocking
/// threads, so that clients that do not read cannot take them all. Waits while that share is in use.
pub async fn spawn_for_reader<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    static THREADS: Semaphore = Semaphore::const_new(limits::MAX_READER_THREADS);
    let permit = THREADS.acquire().await;
    tokio::task::spawn_blocking(move || {
        let _permit = permit;
        work()
    })
}

/// Runs `work` on a new low-priority thread, so that latency-sensitive work goes first. Returns the result and the CPU
/// time used. Comparing the CPU time with the elapsed time shows how busy the machine was.
///
/// If the caller stops waiting, the work still runs to its end, and the result is dropped.
///
/// # Errors
/// If no thread can be started, or the work panicked.
pub async fn in_background<T: Send + 'static>(
    name: &str,
    priority: Priority,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<(T, Duration)> {
    let (sender, result) = oneshot::channel();
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(move || {
        priority.apply();
        let result = work();
        // The thread is new, so all of its CPU time was spent on `work`.
        let cpu_time = clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default();
        let _ = sender.send((result, cpu_time));
    })?;
    result.await.map_err(|_| io::Error::other(format!("{name} panicked")))
}

impl Priority {
    /// Lowers the priority of the calling thread. Errors are ignored: the work then simply runs at normal priority.
    fn apply(self) {
        match self {
            // Each thread has its own niceness.
            Self::Tenth => drop(rustix::process::nice(TENTH_SHARE_NICENESS)),
            Self::SmallShare => drop(rustix::process::nice(MAX_NICENESS)),
            Self::Leftovers => {
                let idle = ThreadSchedulePolicy::Normal(NormalThreadSchedulePolicy::Idle);
                let thread_id = thread_native_id();
                drop(set_thread_priority_and_policy(thread_id, ThreadPriority::Min, idle));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use thread_priority::unix::thread_schedule_policy;

    use super::*;

    #[tokio::test]
    async fn only_the_working_thread_gets_a_lower_priority() {
        let scheduling = || (rustix::process::nice(0).unwrap(), thread_schedule_policy().unwrap());
        let (niceness, policy) = scheduling();
        let (share, _) = in_background("test", Priority::SmallShare, scheduling).await.unwrap();
        assert_eq!(share, (MAX_NICENESS, policy));
        let (tenth, _) = in_background("test", Priority::Tenth, scheduling).await.unwrap();
        assert_eq!(tenth, ((niceness + TENTH_SHARE_NICENESS).min(MAX_NICENESS), policy));
        let idle = ThreadSchedulePolicy::Normal(NormalThreadSchedulePolicy::Idle);
        let (leftovers, _) = in_background("test", Priority::Leftovers, scheduling).await.unwrap();
        assert_eq!(leftovers.1, idle);
        assert_eq!(scheduling(), (niceness, policy));
    }

    #[tokio::test]
    async fn only_work_takes_cpu_time() {
        let sum = || (0..1_000_000_u64).map(std::hint::black_box).sum::<u64>();
        let (_, worked) = in_background("test", Priority::SmallShare, sum).await.unwrap();
        let wait = || std::thread::sleep(Duration::from_millis(1));
        let (_, waited) = in_background("test", Priority::SmallShare, wait).await.unwrap();
        assert!(waited < worked, "{waited:?} and {worked:?}");
    }

    #[tokio::test]
    async fn a_panic_is_an_error() {
        let error = in_background::<()>("test", Priority::SmallShare, || panic!("oh")).await;
        assert_eq!(error.unwrap_err().to_string(), "test panicked");
    }
}
