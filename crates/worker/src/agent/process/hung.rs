//! Interrupts a hung spec, and no other.
//!
//! The coordinator orders that, but it judges by news that may be old. So the worker keeps the time of the running spec too,
//! and interrupts it only when it has itself seen it run for longer than its limit.
//!
//! Ginkgo reports a spec after its clean-up, so a kill would drop a failure that came before the hang. Further interrupts
//! make it skip the clean-up. The process is killed when that report comes, which counts only if it has such a failure.

use std::sync::LazyLock;
use std::time::Duration;

use multibeam_ginkgo::protocol::Request;
use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_rt::clock::Stopwatch;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};

use super::ProcessSupervisor;
use crate::driver::{Driver, Input, Ticket, is_non_interrupt_failure};
use crate::guard::wire::Signal;
use crate::suite::server::IncomingRequest;

/// How often the time of the running spec is looked at.
const HANG_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How long before the interrupt of a hung spec a progress report is requested.
const PROGRESS_REPORT_TIME: Duration = Duration::from_secs(2);

/// How long a signal may take to arrive. A spec that ends meanwhile is held, or the signal could hit the next one.
const SIGNAL_TIME: Duration = Duration::from_secs(1);

/// How long the report of a spec may take after its grace period. Ginkgo needs up to two more interrupts for it.
const LAST_REPORT_TIME: Duration = Duration::from_secs(5);

/// The time of the spec that a process runs.
#[derive(Debug)]
pub(super) struct HangDetector {
    running_for: Stopwatch,
    /// The request with which the process waits between two specs.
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
    /// The spec has ended within its grace period.
    Ended,
    /// It has not, and is interrupted again at each tick.
    Forced,
}

/// When to look at the running spec. All processes tick at the same moments, so the worker wakes up only once for them.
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

    /// Notes a request of the process.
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
                HangStage::Normal | HangStage::Suspected | HangStage::Ended | HangStage::Forced => {
                }
            }
        }
    }

    /// The request with which the process waits for its next spec, if it does.
    pub(super) fn request_between_specs(&self) -> Option<Ticket> {
        self.blocked_on
    }

    /// How long the spec has run; `None` between two specs.
    pub(super) fn running_for(&mut self) -> Option<Duration> {
        self.blocked_on.is_none().then(|| self.running_for.read())
    }

    /// Notes that a request was answered.
    pub(super) fn on_answer(&mut self, ticket: Ticket) {
        if self.blocked_on.take_if(|waiting| *waiting == ticket).is_some() {
            self.running_for = Stopwatch::start();
        }
    }

    /// The signal that is due for the running spec. `limit` is only called when the coordinator has ordered a stop.
    fn due_signal(&mut self, limit: impl FnOnce() -> Option<Duration>) -> Option<Signal> {
        let elapsed = self.running_for.read();
        match self.stage {
            HangStage::Suspected if self.blocked_on.is_none() && elapsed >= limit()? => {
                self.stage = HangStage::ProgressRequested(elapsed);
                Some(Signal::Progress)
            }
            HangStage::ProgressRequested(since) if elapsed >= since + PROGRESS_REPORT_TIME => {
                self.stage = HangStage::Interrupted(Instant::now());
                Some(Signal::Interrupt)
            }
            HangStage::Forced => Some(Signal::Interrupt),
            _ => None,
        }
    }
}

impl ProcessSupervisor {
    /// Sends the signal that is due. When that is the first interrupt, the driver has to know.
    pub(super) async fn stop_if_hung(&mut self, driver: &Driver) -> Option<Input> {
        let target = &self.context.target;
        let signal =
            self.hang_detector.due_signal(|| target.timeout_for(driver.running_spec()?))?;
        if signal == Signal::Progress || self.hang_detector.stage == HangStage::Forced {
            self.guard_control.signal(signal).await;
            return None;
        }
        self.interrupt();
        self.kill_after(self.context.target.limits.grace);
        Some(Input::Order(ProcessOrder::Stop(StopMode::Hung)))
    }

    /// Kills a process whose grace period is over, unless its hung spec still has to be reported.
    pub(super) async fn on_grace_period_end(&mut self) {
        if let HangStage::Interrupted(_) = self.hang_detector.stage {
            self.hang_detector.stage = HangStage::Forced;
            self.kill_after(LAST_REPORT_TIME);
        } else {
            self.guard_control.kill().await;
        }
    }

    /// Kills a process that was forced to report its spec. Returns the request, unless the spec has only hung.
    pub(super) async fn take_forced_report(
        &mut self,
        incoming: IncomingRequest,
    ) -> Option<IncomingRequest> {
        if let (HangStage::Forced, Request::DidRun(report)) =
            (self.hang_detector.stage, &incoming.request)
        {
            self.guard_control.kill().await;
            if !is_non_interrupt_failure(&report.header) {
                // Without an answer, the process cannot go on before it dies.
                let ticket = self.next_ticket();
                self.replies.insert(ticket, incoming.reply);
                return None;
            }
        }
        Some(incoming)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The signals for a spec with a limit of 5 s within so many seconds, each with its second.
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
