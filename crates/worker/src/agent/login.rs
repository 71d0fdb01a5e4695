//! Tracks whether a cluster accepts the worker's credentials. Only the worker's own readiness checks count, because
//! specs provoke refusals on purpose.

use std::time::Duration;

use multibeam_kubernetes::{CredentialReplacements, Readiness};
use tokio::time::Instant;

/// The authentication results of one connection's readiness checks.
#[derive(Debug, Default)]
pub(super) struct LoginHistory {
    /// How many times the credentials had been replaced when the cluster last accepted them.
    replacements: u32,
    /// The start of the current streak of refusals.
    refused_since: Option<Instant>,
    /// The last time at which a suite process may have been refused.
    last_refusal: Option<Instant>,
}

impl LoginHistory {
    /// Records a check. Returns whether suite processes must be restarted, because they may hold stale credentials.
    ///
    /// Processes that renew their own credentials are not restarted if the refusals lasted less than
    /// `tolerated_outage`: cloud providers occasionally refuse a request, and a restart loses every running spec.
    pub(super) fn record_check(
        &mut self,
        now: Instant,
        readiness: &Readiness,
        credentials: CredentialReplacements,
        tolerated_outage: Duration,
    ) -> bool {
        match readiness {
            Readiness::Unreachable { .. } => false,
            Readiness::Denied { .. } => {
                self.refused_since.get_or_insert(now);
                self.last_refusal = Some(now);
                false
            }
            Readiness::Ready | Readiness::NotReady { .. } => {
                let outage = self.refused_since.take().map(|since| now - since);
                let is_replaced = credentials.replacements > self.replacements;
                self.replacements = credentials.replacements;
                if is_replaced || outage.is_some() {
                    self.last_refusal = Some(now);
                }
                is_replaced
                    && (!credentials.last_was_automatic
                        || outage.is_some_and(|time| time >= tolerated_outage))
            }
        }
    }

    /// Whether the credentials were refused at or after a time.
    pub(super) fn was_refused_since(&self, time: Instant) -> bool {
        self.last_refusal.is_some_and(|refusal| refusal >= time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates one check per second: `.` is accepted, `x` is refused, `?` has no answer, and `n` is accepted with new
    /// credentials. Returns the times of the restarts and the time of the last refusal, in seconds.
    fn replay_checks(checks: &str, is_automatic: bool) -> (Vec<usize>, Option<usize>) {
        let (start, mut history) = (Instant::now(), LoginHistory::default());
        let at = |second: usize| start + Duration::from_secs(second as u64);
        let mut credentials =
            CredentialReplacements { replacements: 0, last_was_automatic: is_automatic };
        let restarts = checks.chars().enumerate().filter(|(second, check)| {
            credentials.replacements += u32::from(*check == 'n');
            let readiness = match check {
                'x' => Readiness::Denied { reason: String::new() },
                '?' => Readiness::Unreachable { reason: String::new() },
                _ => Readiness::Ready,
            };
            history.record_check(at(*second), &readiness, credentials, Duration::from_secs(3))
        });
        let restarts = restarts.map(|(second, _)| second).collect();
        (restarts, (0..checks.len()).rfind(|second| history.was_refused_since(at(*second))))
    }

    #[test]
    fn processes_are_restarted_only_if_their_credentials_are_old() {
        for (checks, is_automatic, restarts, last_refusal) in [
            ("..??..", false, &[][..], None),
            (".xxxx..", false, &[], Some(5)),
            (".n..", false, &[1], Some(1)),
            (".xn.xn.", false, &[2, 5], Some(5)),
            (".n..", true, &[], Some(1)),
            (".xn.", true, &[], Some(2)),
            (".x?xn.", true, &[4], Some(4)),
        ] {
            assert_eq!(
                replay_checks(checks, is_automatic),
                (restarts.to_vec(), last_refusal),
                "{checks}"
            );
        }
    }
}
