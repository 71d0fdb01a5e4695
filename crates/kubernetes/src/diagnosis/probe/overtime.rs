//! Lets the checks of a probe go on after their usual time while they are inconclusive, and publishes what they suspect.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use multibeam_probe::suspicion::{Certainty, Problem, Suspicion, Suspicions};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::diagnosis::doctor::{Finding, Severity, UNPROBED};
use crate::diagnosis::unix_millis;

/// When a probe that is still inconclusive ends.
pub const LIMIT: Duration = Duration::from_secs(240);

/// How often suspicions are published.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// What the two parts of one probe share. By default they get no extra time.
#[derive(Debug, Default)]
pub struct Overtime {
    limit: Duration,
    suspicions: watch::Sender<Suspicions>,
    /// Whether the network checks have ended with a fault. That explains why other requirements cannot be checked.
    has_network_fault: AtomicBool,
}

/// How the checks of one part of the probe have ended.
pub(crate) enum Ending<T> {
    Finished(T),
    TimedOut,
    Stopped,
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
        let faults = faults
            .iter()
            .map(|Suspicion { problem, .. }| (&problem.what, &problem.proof, &problem.advice));
        let unmet = unmet.iter().filter_map(|Suspicion { problem, .. }| {
            problem.need().map(|need| (&need.fault, &problem.proof, &need.advice))
        });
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

    /// Runs `checks` until they finish, `stop` is ready, or they have had their time, and publishes what they suspect.
    /// `problems` returns what they have found so far.
    pub(crate) async fn supervise<P: Problem, T>(
        &self,
        usual: Duration,
        checks: impl Future<Output = T>,
        stop: impl Future<Output = ()>,
        problems: impl Fn(Certainty) -> Vec<P>,
    ) -> Ending<T> {
        // The suspicions of an earlier probe stand until this one has its own, or has had its time.
        let mut has_published = false;
        let mut publish = |suspected: Vec<P>, is_final: bool| {
            has_published |= is_final || !suspected.is_empty();
            if has_published {
                self.suspicions.send_modify(|all| all.replace(suspected, unix_millis()));
            }
        };
        let out_of_time = async {
            let start = Instant::now();
            loop {
                let left = self.limit(usual).saturating_sub(start.elapsed());
                sleep(left.min(REVIEW_INTERVAL)).await;
                let (suspected, proven) =
                    (problems(Certainty::Suspected), problems(Certainty::Proven));
                let has_answer = self.has_answer(&suspected, &proven);
                publish(suspected, false);
                if has_answer && start.elapsed() >= usual || left <= REVIEW_INTERVAL {
                    return;
                }
            }
        };
        let ending = tokio::select! {
            biased;
            () = stop => Ending::Stopped,
            result = checks => Ending::Finished(result),
            () = out_of_time => Ending::TimedOut,
        };
        publish(problems(Certainty::Suspected), !matches!(ending, Ending::Stopped));
        ending
    }

    /// Whether every suspicion is proven, and a fault explains the checks that are still inconclusive.
    fn has_answer<P: Problem>(&self, suspected: &[P], proven: &[P]) -> bool {
        let is_proven = |problem| proven.iter().any(|other| other.has_same_extent(problem));
        let has_fault = !proven.is_empty() || self.has_network_fault.load(Ordering::Relaxed);
        has_fault && suspected.iter().all(is_proven)
    }

    pub(crate) fn set_network_fault(&self, is_proven: bool) {
        self.has_network_fault.store(is_proven, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use multibeam_probe::needs::Unmet;

    use super::*;

    /// For how many seconds checks run whose problem is suspected and proven from these seconds on.
    async fn duration(has_network_fault: bool, suspected_from: u64, proven_from: u64) -> u64 {
        let (overtime, start) = (Overtime::new(watch::Sender::default()), Instant::now());
        overtime.set_network_fault(has_network_fault);
        let problems = |certainty| {
            let from = if certainty == Certainty::Proven { proven_from } else { suspected_from };
            Vec::from_iter((start.elapsed().as_secs() >= from).then(|| Unmet::new("a", "")))
        };
        overtime.supervise(Duration::from_secs(50), pending::<()>(), pending(), problems).await;
        start.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn checks_continue_until_their_suspicions_are_proven() {
        assert_eq!(duration(false, 10, 20).await, 50);
        assert_eq!(duration(false, 40, 80).await, 80);
        assert_eq!(duration(false, 999, 999).await, LIMIT.as_secs());
        assert_eq!(duration(true, 999, 999).await, 50, "the network explains them");
        assert_eq!(duration(true, 40, 80).await, 80, "this may be a second fault");
    }
}
