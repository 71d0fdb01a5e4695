//! The clock for time limits. It slows down with the machine, so that an overload is not taken for a hang.

use std::time::{Duration, Instant};

/// With up to this many runnable threads for each CPU, the clock keeps real time.
const MAX_THREADS_PER_CPU: f64 = 2.0;

pub(super) struct Clock {
    last_tick: Instant,
    now: Duration,
    max_threads: f64,
}

impl Clock {
    pub(super) fn start() -> Self {
        let cpus = std::thread::available_parallelism().unwrap().get();
        let max_threads = cpus as f64 * MAX_THREADS_PER_CPU;
        Self { last_tick: Instant::now(), now: Duration::ZERO, max_threads }
    }

    /// Advances the clock, and returns the time since its start. The load is sampled here, so call it often.
    pub(super) fn tick(&mut self) -> Duration {
        // As in `0.20 0.18 0.12 3/180 11206`, where 3 threads are runnable.
        let load = std::fs::read_to_string("/proc/loadavg").unwrap();
        let runnable: f64 = load.split([' ', '/']).nth(3).unwrap().parse().unwrap();
        let elapsed = std::mem::replace(&mut self.last_tick, Instant::now()).elapsed();
        self.now += elapsed.div_f64((runnable / self.max_threads).max(1.0));
        self.now
    }
}
