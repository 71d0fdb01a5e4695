//! What a host has left for suite processes: memory, and processor time.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use multibeam_model::load::MAX_PROCESSES;
use nix::time::{ClockId, clock_gettime};

use crate::memory::MemoryWatch;

/// What a suite process is assumed to need, unless those that run need more. This is `e2e.test` with its guard and now
/// and then a `kubectl`, without the pages of the programs, which all processes share.
const PROCESS_MEMORY: u64 = 224 << 20;

/// The number of processes where it is not known what there is room for.
pub(crate) const USUAL_PROCESSES: u32 = 4;

/// How much processor time one measurement takes: several of the kernel's time slices.
const WORK: Duration = Duration::from_millis(20);

/// A measurement of one worker serves the others for this long.
const FRESH: Duration = Duration::from_secs(1);

/// A slowdown below this is far from overload, and is measured less often.
const CALM_PERCENT: u32 = 800;
const FRESH_IF_CALM: Duration = Duration::from_secs(10);

/// The host of all workers of a program.
#[derive(Debug)]
pub(crate) struct Host {
    memory: MemoryWatch,
    /// How many workers with `processes: auto` share the host.
    pub(crate) workers: AtomicU32,
    slowdown: Mutex<Option<(Instant, u32)>>,
}

/// How many suite processes each of so many workers could start on this host now.
#[must_use]
pub fn processes_on_this_host(workers: u32) -> u32 {
    Host { workers: workers.into(), ..Host::new(MemoryWatch::of_this_program()) }.processes()
}

impl Host {
    pub(crate) fn new(memory: MemoryWatch) -> Self {
        Self { memory, workers: 0.into(), slowdown: Mutex::default() }
    }

    /// How many suite processes each worker has memory for, including those that run.
    pub(crate) fn processes(&self) -> u32 {
        let (used, available) = self.memory.used_and_available();
        let workers = self.workers.load(Ordering::Relaxed);
        available.map_or(USUAL_PROCESSES, |available| fitting(&used, available, workers))
    }

    /// How long work takes, in percent of its processor time. This is measured by doing some, because no figure of the
    /// kernel covers other programs, quotas of control groups, and a hypervisor at once. It blocks.
    pub(crate) fn slowdown(&self) -> u32 {
        let mut last = self.slowdown.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(at, percent)| {
            at.elapsed() > if *percent < CALM_PERCENT { FRESH_IF_CALM } else { FRESH }
        });
        last.get_or_insert_with(|| {
            let percent = work().unwrap_or(0);
            (Instant::now(), percent)
        })
        .1
    }
}

/// How many processes fit into the memory. A quarter of the memory is left for peaks, for the pages of programs, and
/// for others.
fn fitting(used: &[u64], available: u64, workers: u32) -> u32 {
    let own: u64 = used.iter().sum();
    let each = own.checked_div(used.len() as u64).unwrap_or(0).max(PROCESS_MEMORY);
    let processes = available.saturating_add(own) / 4 * 3 / each / u64::from(workers.max(1));
    processes.clamp(1, MAX_PROCESSES.into()) as u32
}

fn work() -> Option<u32> {
    let spent = || clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).ok().map(Duration::from);
    let (begun, until) = (Instant::now(), spent()? + WORK);
    while spent()? < until {}
    Some((begun.elapsed().div_duration_f64(WORK) * 100.0) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_is_shared_by_workers_and_follows_what_processes_use() {
        const MIB: u64 = 1 << 20;
        assert_eq!(fitting(&[], 4000 * MIB, 1), 13);
        assert_eq!(fitting(&[], 4000 * MIB, 2), 6);
        assert_eq!(fitting(&[100 * MIB; 10], 3000 * MIB, 1), 13, "its own do not count twice");
        assert_eq!(fitting(&[300 * MIB; 10], 1000 * MIB, 1), 10, "they need more");
        assert_eq!(fitting(&[], 0, 1), 1);
        assert_eq!(fitting(&[], u64::MAX, 1), MAX_PROCESSES);
    }
}
