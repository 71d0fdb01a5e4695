//! Lets the checks of a probe go on after their usual time while they are inconclusive, and publishes what they suspect.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jiff::Timestamp;
use multibeam_probe::suspicion::Suspicions;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::diagnosis::doctor::{Finding, Severity, UNPROBED};

/// When a probe that is still inconclusive ends.
pub const LIMIT: Duration = Duration::from_secs(240);

/// How often suspicions are published.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// What the two parts of one probe share. By default they get no extra time.
#[derive(Debug, Default)]
pub struct Overtime {
    limit: Duration,
    suspicions: watch::Sender<Suspicions>,
    /// Whether a fault of the network is proven. That explains why other requirements cannot be checked.
    pub(crate) has_network_fault: AtomicBool,
}

impl Overtime {
    /// Allows up to [`LIMIT`].
    #[must_use]
    pub fn new(suspicions: watch::Sender<Suspicions>) -> Self {
        Self { limit: LIMIT, suspicions, has_network_fault: AtomicBool::new(false) }
    }

    /// What is suspected now, as findings of a diagnosis that has proven no fault.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        let Suspicions { faults, unmet, .. } = &*self.suspicions.borrow();
        let faults = faults.iter().map(|fault| (&fault.what, &fault.proof, &fault.advice));
        let unmet = unmet
            .iter()
            .filter_map(|unmet| unmet.need().map(|need| (&need.fault, &unmet.proof, &need.advice)));
        let findings = faults.chain(unmet).map(|(what, proof, advice)| Finding {
            check: UNPROBED,
            severity: Severity::Warning,
            what: format!("suspected: {what}"),
            why: format!(
                "the check kept failing, but the cluster is too slow to be sure ({proof})"
            ),
            todo: advice.clone(),
        });
        findings.collect()
    }

    /// How long checks with this usual time may take.
    pub(crate) fn limit(&self, usual: Duration) -> Duration {
        self.limit.max(usual)
    }

    /// Waits until checks have had their time. `review` is called regularly, and says whether they have an answer.
    pub(crate) async fn run_out(&self, usual: Duration, mut review: impl FnMut() -> bool) {
        let begun = Instant::now();
        loop {
            let left = self.limit(usual).saturating_sub(begun.elapsed());
            sleep(left.min(REVIEW_INTERVAL)).await;
            if review() && begun.elapsed() >= usual || left <= REVIEW_INTERVAL {
                return;
            }
        }
    }

    /// Returns a function that publishes the suspicions of one part of the probe, and takes whether they are its last.
    /// Until the part has any, or has ended, those of an earlier probe stand.
    pub(crate) fn publisher<T>(
        &self,
        part: fn(&mut Suspicions) -> &mut Vec<T>,
    ) -> impl FnMut(Vec<T>, bool) {
        let mut has_suspected = false;
        move |suspected, is_last| {
            has_suspected |= !suspected.is_empty();
            if !(has_suspected || is_last) {
                return;
            }
            let now = Timestamp::now().as_millisecond().try_into().unwrap_or_default();
            self.suspicions.send_modify(|all| {
                let was_empty = all.is_empty();
                *part(all) = suspected;
                match (was_empty, all.is_empty()) {
                    (true, true) => {}
                    (true, false) => (all.since, all.at) = (now, now),
                    (false, _) => all.at = now,
                }
            });
        }
    }

    pub(crate) fn has_network_fault(&self) -> bool {
        self.has_network_fault.load(Ordering::Relaxed)
    }
}
