//! Extends the deadline of a cluster health probe while its checks are inconclusive. While the checks run, this module
//! also publishes their *suspicions*: failures that have not yet lasted long enough to count as proven faults.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use multibeam_probe::suspicion::{Certainty, Problem, Suspicion, Suspicions};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::diagnosis::doctor::{Finding, INCONCLUSIVE_PROBE_CHECK, Severity};
use crate::diagnosis::unix_millis;

/// The extended deadline, at which even an inconclusive probe stops.
pub const EXTENDED_DEADLINE: Duration = Duration::from_secs(240);

/// How often suspicions are published.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(1);

/// The deadline extension shared by a probe's network checks and requirement checks. The default allows no extra time.
#[derive(Debug, Default)]
pub struct DeadlineExtension {
    limit: Duration,
    suspicions: watch::Sender<Suspicions>,
    /// Whether the network checks have proven a fault. If so, the requirement checks get no extra time merely for being
    /// inconclusive, because the network fault is the likely cause.
    has_network_fault: AtomicBool,
}

/// How the checks of one part of the probe have ended.
pub(crate) enum ChecksOutcome<T> {
    Finished(T),
    TimedOut,
    Stopped,
}

impl DeadlineExtension {
    /// Allows up to [`EXTENDED_DEADLINE`].
    pub fn new(suspicions: watch::Sender<Suspicions>) -> Self {
        Self { limit: EXTENDED_DEADLINE, suspicions, has_network_fault: AtomicBool::new(false) }
    }

    /// Converts the current suspicions into warnings. Used when the probe has not proven any fault.
    pub fn suspected_findings(&self) -> Vec<Finding> {
        let Suspicions { faults, unmet, .. } = &*self.suspicions.borrow();
        let faults = faults
            .iter()
            .map(|Suspicion { problem, .. }| (&problem.what, &problem.proof, &problem.advice));
        let unmet = unmet.iter().filter_map(|Suspicion { problem, .. }| {
            problem.need().map(|need| (&need.fault_description, &problem.proof, &need.advice))
        });
        let findings = faults.chain(unmet).map(|(summary, proof, advice)| Finding {
            check: INCONCLUSIVE_PROBE_CHECK,
            severity: Severity::Warning,
            what: format!("suspected: {summary}"),
            why: format!(
                "the check kept failing, but the cluster is too slow to be sure ({proof})"
            ),
            todo: advice.clone(),
        });
        findings.collect()
    }

    /// The time limit including any extension.
    pub(crate) fn extended_deadline(&self, base_deadline: Duration) -> Duration {
        self.limit.max(base_deadline)
    }

    /// Runs `checks` until they finish, `stop` completes, or they time out, and publishes their suspicions. `problems`
    /// returns the problems found so far.
    pub(crate) async fn run_with_deadline<P: Problem, T>(
        &self,
        base_deadline: Duration,
        checks: impl Future<Output = T>,
        stop: impl Future<Output = ()>,
        problems: impl Fn(Certainty) -> Vec<P>,
    ) -> ChecksOutcome<T> {
        // Keep an earlier probe's suspicions until this probe has new ones, or finishes.
        let mut has_published = false;
        let mut publish = |suspected: Vec<P>, is_final: bool| {
            has_published |= is_final || !suspected.is_empty();
            if has_published {
                self.suspicions
                    .send_modify(|suspicions| suspicions.replace(suspected, unix_millis()));
            }
        };
        let out_of_time = async {
            let start = Instant::now();
            loop {
                let remaining =
                    self.extended_deadline(base_deadline).saturating_sub(start.elapsed());
                sleep(remaining.min(PUBLISH_INTERVAL)).await;
                let suspected = problems(Certainty::Suspected);
                let proven = problems(Certainty::Proven);
                let is_conclusive = self.is_conclusive(&suspected, &proven);
                publish(suspected, false);
                if is_conclusive && start.elapsed() >= base_deadline
                    || remaining <= PUBLISH_INTERVAL
                {
                    return;
                }
            }
        };
        let outcome = tokio::select! {
            biased;
            () = stop => ChecksOutcome::Stopped,
            result = checks => ChecksOutcome::Finished(result),
            () = out_of_time => ChecksOutcome::TimedOut,
        };
        publish(problems(Certainty::Suspected), !matches!(outcome, ChecksOutcome::Stopped));
        outcome
    }

    /// Whether extra time is unnecessary: at least one fault is proven, and no suspicion is still unproven.
    fn is_conclusive<P: Problem>(&self, suspected: &[P], proven: &[P]) -> bool {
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

    use multibeam_probe::needs::UnmetNeed;

    use super::*;

    /// Returns how many seconds the checks run, given the seconds at which a problem becomes suspected and proven.
    async fn duration(has_network_fault: bool, suspected_from: u64, proven_from: u64) -> u64 {
        let (extension, start) = (DeadlineExtension::new(watch::Sender::default()), Instant::now());
        extension.set_network_fault(has_network_fault);
        let problems = |certainty| {
            let from = if certainty == Certainty::Proven { proven_from } else { suspected_from };
            Vec::from_iter((start.elapsed().as_secs() >= from).then(|| UnmetNeed::new("a", "")))
        };
        extension
            .run_with_deadline(Duration::from_secs(50), pending::<()>(), pending(), problems)
            .await;
        start.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn checks_continue_until_their_suspicions_are_proven() {
        assert_eq!(duration(false, 10, 20).await, 50);
        assert_eq!(duration(false, 40, 80).await, 80);
        assert_eq!(duration(false, 999, 999).await, EXTENDED_DEADLINE.as_secs());
        assert_eq!(duration(true, 999, 999).await, 50, "the network explains them");
        assert_eq!(duration(true, 40, 80).await, 80, "this may be a second fault");
    }
}
