//! Estimates the memory and CPU time that a host has available for suite processes.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use multibeam_model::load::MAX_PROCESSES;
use nix::time::{ClockId, clock_gettime};

use crate::memory::MemoryWatch;

/// The memory that a suite process is assumed to need, unless the running processes use more on average. It covers
/// `e2e.test`, its supervising parent process, and an occasional `kubectl`, but not the executables' pages, which all
/// processes share.
const PROCESS_MEMORY: u64 = 224 << 20;

/// The number of processes when the available capacity is unknown.
pub(crate) const DEFAULT_PROCESSES: u32 = 4;

/// How much CPU time one measurement takes: several of the kernel's time slices.
const SAMPLE_CPU_TIME: Duration = Duration::from_millis(20);

/// How long all workers reuse a measurement.
const SAMPLE_TTL: Duration = Duration::from_secs(1);

/// Below this [`HostLoad::slowdown_percent`], the host is far from overloaded, so a measurement is reused for longer.
const LOW_LOAD_PERCENT: u32 = 800;
const LOW_LOAD_SAMPLE_TTL: Duration = Duration::from_secs(10);

/// Load measurements of the host, shared by all workers in this OS process.
#[derive(Debug)]
pub(crate) struct HostLoad {
    memory: MemoryWatch,
    /// How many workers with `processes: auto` share the host.
    pub(crate) worker_count: AtomicU32,
    slowdown: Mutex<Option<(Instant, u32)>>,
}

/// How many suite processes each of `workers` workers could start on this host now.
pub fn max_processes_per_worker(workers: u32) -> u32 {
    HostLoad { worker_count: workers.into(), ..HostLoad::new(MemoryWatch::for_current_process()) }
        .max_processes()
}

impl HostLoad {
    pub(crate) fn new(memory: MemoryWatch) -> Self {
        Self { memory, worker_count: 0.into(), slowdown: Mutex::default() }
    }

    /// How many suite processes each worker has memory for, including those that run.
    pub(crate) fn max_processes(&self) -> u32 {
        let (used, available) = self.memory.used_and_available();
        let workers = self.worker_count.load(Ordering::Relaxed);
        available
            .map_or(DEFAULT_PROCESSES, |available| processes_that_fit(&used, available, workers))
    }

    /// Measures CPU contention: the wall time of a busy loop, in percent of its CPU time, so 100 on an idle host. A
    /// busy loop is used because no single kernel statistic reflects other processes, cgroup quotas, and hypervisor
    /// steal time. This call blocks.
    pub(crate) fn slowdown_percent(&self) -> u32 {
        let mut last = self.slowdown.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(at, percent)| {
            at.elapsed()
                > if *percent < LOW_LOAD_PERCENT { LOW_LOAD_SAMPLE_TTL } else { SAMPLE_TTL }
        });
        last.get_or_insert_with(|| {
            let percent = measure_slowdown().unwrap_or(0);
            (Instant::now(), percent)
        })
        .1
    }
}

/// How many processes per worker fit into memory. A quarter is reserved for peaks, executables' pages, and other
/// processes.
fn processes_that_fit(used: &[u64], available: u64, workers: u32) -> u32 {
    let total_used: u64 = used.iter().sum();
    let per_process = total_used.checked_div(used.len() as u64).unwrap_or(0).max(PROCESS_MEMORY);
    let processes =
        available.saturating_add(total_used) / 4 * 3 / per_process / u64::from(workers.max(1));
    processes.clamp(1, MAX_PROCESSES.into()) as u32
}

fn measure_slowdown() -> Option<u32> {
    let cpu_time = || clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).ok().map(Duration::from);
    let started_at = Instant::now();
    let until = cpu_time()? + SAMPLE_CPU_TIME;
    while cpu_time()? < until {}
    Some((started_at.elapsed().div_duration_f64(SAMPLE_CPU_TIME) * 100.0) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_is_shared_by_workers_and_follows_what_processes_use() {
        const MIB: u64 = 1 << 20;
        assert_eq!(processes_that_fit(&[], 4000 * MIB, 1), 13);
        assert_eq!(processes_that_fit(&[], 4000 * MIB, 2), 6);
        assert_eq!(
            processes_that_fit(&[100 * MIB; 10], 3000 * MIB, 1),
            13,
            "its own do not count twice"
        );
        assert_eq!(processes_that_fit(&[300 * MIB; 10], 1000 * MIB, 1), 10, "they need more");
        assert_eq!(processes_that_fit(&[], 0, 1), 1);
        assert_eq!(processes_that_fit(&[], u64::MAX, 1), MAX_PROCESSES);
    }
}
