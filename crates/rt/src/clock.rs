//! The system clocks as plain numbers, to pass to core logic that reads no clock itself.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::time::{ClockId, clock_gettime};
use tokio::time::Instant;

/// Microseconds on `CLOCK_BOOTTIME`. It never goes back, and it counts on while the machine sleeps, so a
/// lease that expired during a suspend is noticed.
///
/// # Panics
/// On a kernel without this clock (before Linux 2.6.39).
pub fn now_us() -> u64 {
    let now = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("every supported kernel has the clock");
    let secs = u64::try_from(now.tv_sec()).expect("time since boot is not negative");
    let nanos = u64::try_from(now.tv_nsec()).expect("a part of a second is not negative");
    secs * 1_000_000 + nanos / 1_000
}

/// Wall-clock time in nanoseconds since 1970-01-01T00:00:00Z. For reports only: it may jump.
pub fn wall_ns() -> i64 {
    match SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(after) => i64::try_from(after.as_nanos()).unwrap_or(i64::MAX),
        Err(before) => {
            i64::try_from(before.duration().as_nanos()).map_or(i64::MIN, i64::wrapping_neg)
        }
    }
}

/// Measures elapsed time, excluding periods in which this process was suspended, as after Ctrl-Z.
///
/// Call [`Self::elapsed`] about once a second. If more than two seconds pass between two calls, the excess is treated
/// as a suspension, and is not counted.
#[derive(Debug)]
pub struct Stopwatch {
    read_at: Instant,
    elapsed: Duration,
}

impl Stopwatch {
    /// The most that the time between two readings can add to the total.
    const MAX_GAP: Duration = Duration::from_secs(2);

    /// Starts at zero.
    pub fn start() -> Self {
        Self { read_at: Instant::now(), elapsed: Duration::ZERO }
    }

    /// The time since the start, without pauses.
    pub fn elapsed(&mut self) -> Duration {
        let before = std::mem::replace(&mut self.read_at, Instant::now());
        self.elapsed += (self.read_at - before).min(Self::MAX_GAP);
        self.elapsed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stopwatch_leaves_pauses_out() {
        let mut watch = Stopwatch::start();
        for (gap, reading) in [(1, 1), (1, 2), (600, 4), (1, 5)] {
            tokio::time::advance(Duration::from_secs(gap)).await;
            assert_eq!(watch.elapsed(), Duration::from_secs(reading));
        }
    }

    #[test]
    fn boot_time_never_goes_back_and_matches_the_kernel() {
        let times: Vec<u64> = (0..1000).map(|_| now_us()).collect();
        assert!(times.is_sorted());
        let uptime = std::fs::read_to_string("/proc/uptime").unwrap();
        let secs: f64 = uptime.split(' ').next().unwrap().parse().unwrap();
        // /proc/uptime may be that of a container; it is never later than that of the machine.
        assert!(now_us() as f64 / 1e6 + 0.02 >= secs);
    }

    #[test]
    fn wall_time_is_in_nanoseconds_since_1970() {
        assert!(wall_ns() > 1_700_000_000_000_000_000);
    }
}
