//! Interrupts a hung spec, without hitting the spec after it.
//!
//! The coordinator orders the interrupt, but its information may be stale. So the worker times the running spec too,
//! and interrupts it only after seeing it exceed its time limit.

use std::sync::LazyLock;
use std::time::Duration;

use multibeam_ginkgo::protocol::Request;
use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_rt::clock::Stopwatch;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};

use super::ProcessSupervisor;
use crate::driver::{Driver, Input, Ticket};
use crate::guard::wire::Signal;

/// How often the running spec's elapsed time is checked.
const HANG_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The delay between requesting a hung spec's progress report and interrupting the spec.
const PROGRESS_REPORT_WAIT: Duration = Duration::from_secs(2);

/// How long a signal may take to arrive. If the spec ends within this time, the process is kept waiting, so that the
/// signal cannot hit the next spec.
const SIGNAL_TIME: Duration = Duration::from_secs(1);

/// Times the running spec, and tracks the steps of stopping it if it hangs.
#[derive(Debug)]
pub(super) struct HangDetector {
    running_for: Stopwatch,
    /// The request on which the process is blocked between two specs.
    blocked_on: Option<Ticket>,
    stage: HangStage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HangStage {
    Normal,
    /// The coordinator says that a spec hangs.
    Suspected,
    /// The spec was asked for its progress after it had run for this long.
    ProgressRequested(Duration),
    Interrupted(Instant),
    /// The interrupted spec has ended.
    Ended,
}

/// The timer for checking the running spec. All processes tick at the same moments, so the worker wakes up only once
/// for them.
pub(super) fn hang_check_timer() -> Interval {
    static FIRST: LazyLock<Instant> = LazyLock::new(Instant::now);
    let mut ticks = interval_at(*FIRST, HANG_CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

impl HangDetector {
    pub(super) fn new() -> Self {
        Self { running_for: Stopwatch::start(), blocked_on: None, stage: HangStage::Normal }
    }

    pub(super) fn suspect_hang(&mut self) {
        if self.stage == HangStage::Normal {
            self.stage = HangStage::Suspected;
        }
    }

    /// Notes when a request shows that the process is between two specs.
    pub(super) async fn on_request(&mut self, ticket: Ticket, request: &Request) {
        use Request::{Counter, DidRun, HaveNonprimaryProcsFinished};

        if matches!(request, Counter | DidRun(_) | HaveNonprimaryProcsFinished) {
            self.blocked_on = Some(ticket);
            match self.stage {
                HangStage::ProgressRequested(_) => self.stage = HangStage::Suspected,
                HangStage::Interrupted(at) => {
                    sleep_until(at + SIGNAL_TIME).await;
                    self.stage = HangStage::Ended;
                }
                HangStage::Normal | HangStage::Suspected | HangStage::Ended => {}
            }
        }
    }

    /// The request on which the process is blocked until its next spec, if any.
    pub(super) fn request_between_specs(&self) -> Option<Ticket> {
        self.blocked_on
    }

    /// How long the spec has run; `None` between two specs.
    pub(super) fn spec_elapsed(&mut self) -> Option<Duration> {
        self.blocked_on.is_none().then(|| self.running_for.elapsed())
    }

    pub(super) fn on_answer(&mut self, ticket: Ticket) {
        if self.blocked_on.take_if(|waiting| *waiting == ticket).is_some() {
            self.running_for = Stopwatch::start();
        }
    }

    /// The signal that is due for the running spec. `limit` looks up the spec's time limit, and is called only once
    /// the coordinator suspects a hang.
    fn due_signal(&mut self, limit: impl FnOnce() -> Option<Duration>) -> Option<Signal> {
        let elapsed = self.running_for.elapsed();
        match self.stage {
            HangStage::Suspected if self.blocked_on.is_none() && elapsed >= limit()? => {
                self.stage = HangStage::ProgressRequested(elapsed);
                Some(Signal::Progress)
            }
            HangStage::ProgressRequested(since) if elapsed >= since + PROGRESS_REPORT_WAIT => {
                self.stage = HangStage::Interrupted(Instant::now());
                Some(Signal::Interrupt)
            }
            _ => None,
        }
    }
}

impl ProcessSupervisor {
    /// Sends the signal that is due. For the interrupt, returns the input that notifies the driver.
    pub(super) async fn stop_if_hung(&mut self, driver: &mut Driver) -> Option<Input> {
        let limit = || self.context.target.timeout_for(driver.running_spec()?);
        let signal = self.hang_detector.due_signal(limit)?;
        if signal == Signal::Progress {
            self.guard_control.signal(signal).await;
            return None;
        }
        if let Some(limit) = limit() {
            driver.on_spec_timeout(limit);
        }
        self.interrupt();
        self.kill_after(self.context.target.limits.grace);
        Some(Input::Order(ProcessOrder::Stop(StopMode::Hung)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The signals that a spec with a 5 s limit gets within `seconds`, each with its time.
    async fn signals(detector: &mut HangDetector, seconds: u32) -> Vec<(u32, Signal)> {
        let mut sent = Vec::new();
        for second in 1..=seconds {
            tokio::time::advance(Duration::from_secs(1)).await;
            sent.extend(
                detector.due_signal(|| Some(Duration::from_secs(5))).map(|signal| (second, signal)),
            );
        }
        sent
    }

    #[tokio::test(start_paused = true)]
    async fn a_spec_is_interrupted_only_if_the_worker_sees_it_exceed_its_limit() {
        let mut detector = HangDetector::new();
        assert_eq!(signals(&mut detector, 9).await, [], "nobody has ordered it");
        detector.suspect_hang();
        assert_eq!(signals(&mut detector, 1).await, [(1, Signal::Progress)]);
        detector.on_request(Ticket(1), &Request::Counter).await;
        assert_eq!(signals(&mut detector, 9).await, [], "it waits between two specs");
        detector.on_answer(Ticket(1));
        tokio::time::advance(Duration::from_secs(600)).await;
        assert_eq!(
            signals(&mut detector, 9).await,
            [(4, Signal::Progress), (6, Signal::Interrupt)]
        );
    }
}
