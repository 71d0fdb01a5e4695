//! Decides when a login outage excuses the failure of a spec, and when suite processes need new credentials.
//!
//! A login outage is a time in which the cluster refuses the worker although it has asked for fresh credentials. It
//! excuses a failure only once the run has announced it. Answers to the suite's own requests are no outage, because specs
//! provoke refusals on purpose.
//!
//! Suite processes that cannot ask for fresh credentials are restarted, with a warning. That excuses no failure except
//! a refusal.

use std::collections::VecDeque;
use std::time::Duration;

use multibeam_kubernetes::{CredentialReplacements, Readiness};
use tokio::time::Instant;

/// Failed specs start the exec plugin at most this often within [`PLUGIN_CHECK_WINDOW`].
const MAX_PLUGIN_CHECKS: usize = 3;
const PLUGIN_CHECK_WINDOW: Duration = Duration::from_secs(300);

/// The window for failures that mention credentials, as client-go's error about an exec plugin does. They are counted
/// separately, so that other failures cannot hide the end of a session.
const SUSPECTED_PLUGIN_CHECK_WINDOW: Duration = Duration::from_secs(30);

/// A spec that has just failed.
#[derive(Clone, Debug)]
pub(super) struct SpecFailure {
    pub(super) spec: String,
    pub(super) message: String,
    pub(super) started: Instant,
    /// When its process reported the spec or suite node before it.
    pub(super) previous_report: Instant,
}

impl SpecFailure {
    /// Whether the message has one of these words, in any case.
    fn mentions(&self, words: &[&str]) -> bool {
        let message = self.message.to_lowercase();
        message.split(|c: char| !c.is_alphanumeric()).any(|word| words.contains(&word))
    }
}

/// The authentication results of one connection's readiness checks.
#[derive(Debug, Default)]
pub(super) struct LoginHistory {
    /// How many times the credentials had been replaced when the cluster last accepted them.
    replacements: u32,
    /// The start of the current streak of refusals.
    refused_since: Option<Instant>,
    /// Whether the last announcement was that of a login outage.
    is_outage_announced: bool,
    /// When the last announced outage ended.
    outage_ended: Option<Instant>,
    /// When the cluster first accepted the latest replacement of the credentials.
    replaced_at: Option<Instant>,
    /// When a replacement last needed a restart of the suite's processes.
    restarted_at: Option<Instant>,
    /// When failed specs have recently started the exec plugin: those that do not mention credentials, and those that do.
    plugin_checks: [VecDeque<Instant>; 2],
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
                false
            }
            Readiness::Ready | Readiness::NotReady { .. } => {
                let outage = self.refused_since.take().map(|since| now - since);
                let is_replaced = credentials.replacements > self.replacements;
                self.replacements = credentials.replacements;
                if is_replaced {
                    self.replaced_at = Some(now);
                }
                let needs_restart = is_replaced
                    && (!credentials.last_was_automatic
                        || outage.is_some_and(|time| time >= tolerated_outage));
                if needs_restart {
                    self.restarted_at = Some(now);
                }
                needs_restart
            }
        }
    }

    /// Records the result of a check that the run has been told about. An outage lasts until the cluster is ready.
    pub(super) fn record_announcement(&mut self, now: Instant, readiness: &Readiness) {
        match readiness {
            Readiness::Denied { .. } => self.is_outage_announced = true,
            Readiness::Ready if std::mem::take(&mut self.is_outage_announced) => {
                self.outage_ended = Some(now)
            }
            _ => {}
        }
    }

    /// Whether there was an announced outage during a spec. A client renews its token only after a refusal, so an outage
    /// that has replaced the credentials also reaches the first spec after it.
    pub(super) fn excuses(&self, failure: &SpecFailure) -> bool {
        let has_old_credentials = self.replaced_at >= Some(failure.previous_report);
        let since = if has_old_credentials { failure.previous_report } else { failure.started };
        let was_refused =
            || failure.mentions(&["401", "403", "unauthorized", "forbidden", "credentials"]);
        self.is_outage_announced
            || self.outage_ended >= Some(since)
            || self.restarted_at >= Some(since) && was_refused()
    }

    /// Whether a failed spec may start the exec plugin now. If so, that is counted.
    pub(super) fn may_check_plugin(&mut self, now: Instant, failure: &SpecFailure) -> bool {
        let is_suspected = failure.mentions(&["credentials"]);
        let window = if is_suspected { SUSPECTED_PLUGIN_CHECK_WINDOW } else { PLUGIN_CHECK_WINDOW };
        let checks = &mut self.plugin_checks[usize::from(is_suspected)];
        checks.retain(|earlier| now - *earlier < window);
        let is_allowed = checks.len() < MAX_PLUGIN_CHECKS;
        if is_allowed {
            checks.push_back(now);
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(message: &str, previous_report: Instant, started: Instant) -> SpecFailure {
        SpecFailure { spec: String::new(), message: message.to_owned(), started, previous_report }
    }

    /// Simulates one check per second: `.` is accepted, `x` is refused, `?` has no answer, and `n` is accepted with new
    /// credentials. `u` is a refusal that is never announced. Returns the times of the restarts and of the end of the
    /// last outage, in seconds.
    fn replay_checks(checks: &str, is_automatic: bool) -> (Vec<usize>, Option<usize>) {
        let (start, mut history) = (Instant::now(), LoginHistory::default());
        let at = |second: usize| start + Duration::from_secs(second as u64);
        let mut credentials =
            CredentialReplacements { replacements: 0, last_was_automatic: is_automatic };
        let restarts = checks.chars().enumerate().filter(|(second, check)| {
            credentials.replacements += u32::from(*check == 'n');
            let readiness = match check {
                'x' | 'u' => Readiness::Denied { reason: String::new() },
                '?' => Readiness::Unreachable { reason: String::new() },
                _ => Readiness::Ready,
            };
            if *check != 'u' {
                history.record_announcement(at(*second), &readiness);
            }
            history.record_check(at(*second), &readiness, credentials, Duration::from_secs(3))
        });
        let restarts = restarts.map(|(second, _)| second).collect();
        (
            restarts,
            (0..checks.len())
                .rfind(|second| history.excuses(&failure("", at(*second), at(*second)))),
        )
    }

    #[test]
    fn many_failures_start_the_plugin_a_few_times_and_hide_no_ended_session() {
        let (start, mut history) = (Instant::now(), LoginHistory::default());
        let checks = (0..310).filter(|second| {
            let message = if (100..140).contains(second) {
                "getting credentials: exec"
            } else {
                "expected 3"
            };
            history.may_check_plugin(
                start + Duration::from_secs(*second),
                &failure(message, start, start),
            )
        });
        assert_eq!(Vec::from_iter(checks), [0, 1, 2, 100, 101, 102, 130, 131, 132, 300, 301, 302]);
    }

    #[test]
    fn an_outage_reaches_a_later_spec_only_if_its_process_may_hold_old_credentials() {
        for replacements in [0, 1] {
            let (start, mut history) = (Instant::now(), LoginHistory::default());
            let at = |second| start + Duration::from_secs(second);
            let credentials = CredentialReplacements { replacements, last_was_automatic: true };
            history.record_announcement(at(1), &Readiness::Denied { reason: String::new() });
            history.record_check(at(2), &Readiness::Ready, credentials, Duration::MAX);
            history.record_announcement(at(2), &Readiness::Ready);
            let excuses =
                |previous, started| history.excuses(&failure("", at(previous), at(started)));
            assert_eq!(
                [excuses(0, 1), excuses(0, 3), excuses(3, 4)],
                [true, replacements > 0, false]
            );
        }
    }

    #[test]
    fn a_restart_without_an_outage_excuses_only_a_refusal() {
        let (start, mut history) = (Instant::now(), LoginHistory::default());
        let credentials = CredentialReplacements { replacements: 1, last_was_automatic: false };
        assert!(history.record_check(start, &Readiness::Ready, credentials, Duration::MAX));
        let excuses = |message| history.excuses(&failure(message, start, start));
        assert_eq!(
            ["get pods: Unauthorized", "pod-4012 has 2 replicas"].map(excuses),
            [true, false]
        );
    }

    #[test]
    fn processes_are_restarted_only_if_their_credentials_are_old() {
        for (checks, is_automatic, restarts, outage_end) in [
            ("..??..", false, &[][..], None),
            (".xxxx..", false, &[], Some(5)),
            (".n..", false, &[1], None),
            (".xn.xn.", false, &[2, 5], Some(5)),
            (".n..", true, &[], None),
            (".u..", true, &[], None),
            (".x??..", true, &[], Some(4)),
            ("..x", true, &[], Some(2)),
            (".xn.", true, &[], Some(2)),
            (".x?xn.", true, &[4], Some(4)),
        ] {
            assert_eq!(
                replay_checks(checks, is_automatic),
                (restarts.to_vec(), outage_end),
                "{checks}"
            );
        }
    }
}
