//! Explains slow specs while they run. A note says what a spec waits for in the cluster, such as a pod whose image
//! cannot be pulled. Notes go to the coordinator, which shows them to users who follow the run.

use multibeam_text::capitalize_first;
use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::NANOS_PER_SECOND;
use multibeam_evidence::cause::obstacle_title;
use multibeam_evidence::objects::unmet_requirements_in_pods;
use multibeam_evidence::obstacle::obstacles;
use multibeam_evidence::record::ObstacleKind;
use multibeam_evidence::titles::TitleAndAdvice;
use multibeam_kubernetes::probe::deadline;
use multibeam_model::remark::{Remark, SpecWait};
use multibeam_model::{AttemptId, Timestamp};
use multibeam_probe::needs::find_root;
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{ObserverContext, RunningSpec, now};

/// How often the worker checks what the running spec waits for.
const CHECK_INTERVAL: Duration = Duration::from_secs(4);

/// How long a spec has to run before it gets a note, in nanoseconds. Shorter waits are normal.
const MIN_SPEC_AGE: i64 = 10 * NANOS_PER_SECOND;

/// Warns when the worker cannot watch some objects of the cluster. The coordinator shows the warning once, however
/// many processes send it.
pub(super) async fn warn_of_watch_errors(context: Arc<ObserverContext>) {
    let error = context.watcher.wait_for_watch_error().await;
    context.warn_unreadable(context.watcher.cluster.name(), &error).await;
}

/// Sends notes on what the running spec waits for, until the process ends. A note is resent at each check while it is
/// still true, because the coordinator may ignore notes until the spec is overdue, and because of failovers.
pub(super) async fn report_waits(
    context: Arc<ObserverContext>,
    mut running: Receiver<RunningSpec>,
) {
    let ObserverContext { watcher, run, process_mark, process, notices, .. } = &*context;
    let mut had_note = false;
    let mut last_note_named_cause = false;
    let mut checks = 0_u32;
    loop {
        // Check less often after a long time without a note: each check copies the spec's objects, and most such specs
        // are only sleeping.
        let checks_rarely = !had_note && running.borrow().attempt.is_some() && checks > 8;
        checks += 1;
        match timeout(CHECK_INTERVAL * if checks_rarely { 4 } else { 1 }, running.changed()).await {
            Ok(Ok(())) => {
                // The next spec has started.
                had_note = false;
                checks = 0;
            }
            Ok(Err(_process_ended)) => return,
            Err(_elapsed) => {}
        }
        let RunningSpec { attempt, started_at: since, .. } = running.borrow().clone();
        let attempt = match attempt {
            Some(attempt) if now().0 - since.0 > MIN_SPEC_AGE => attempt,
            _ => {
                watcher.record_wait(run, process_mark, None);
                continue;
            }
        };
        let WaitNote { text: note, cluster_fault, names_cause } =
            describe_wait(&context, attempt, since).unwrap_or_default();
        if let Some(waiting_specs) = watcher.record_wait(run, process_mark, cluster_fault)
            && let Some((fault_title, _)) = cluster_fault
        {
            let cluster = watcher.cluster.name();
            let summary =
                format!("cluster {cluster}: {waiting_specs} specs wait for the same reason");
            notices
                .warn(format!("{summary}. {}, such as {note}", capitalize_first(fault_title)))
                .await;
        }
        if std::mem::replace(&mut last_note_named_cause, names_cause) && !names_cause {
            // The previous note named a cause that no longer applies. Withdraw that note with an empty one, because the
            // coordinator may ignore the note that is sent below.
            let note = String::new();
            notices
                .send_remark(&Remark::Waiting(SpecWait { process: *process, attempt, note }))
                .await;
        }
        let has_note = !note.is_empty();
        let waiting = SpecWait { process: *process, attempt, note };
        // Without a cluster fault, the spec may be waiting on purpose, so the note is shown only if the spec is
        // overdue. An empty note withdraws the previous note.
        let remark = match cluster_fault {
            None if has_note => Remark::WaitingIfLate(waiting),
            _ => Remark::Waiting(waiting),
        };
        if names_cause {
            notices.send_wait_cause(remark).await;
        } else if has_note || had_note {
            notices.send_remark(&remark).await;
        }
        had_note = has_note;
    }
}

/// After `spec` has failed, warns as soon as the probe (a cluster check with test pods) suspects a fault in a feature
/// that the spec requires. Does nothing if the fault is proven, because proven faults are reported separately.
pub(super) async fn warn_of_likely_cause(context: Arc<ObserverContext>, spec: String) {
    let mut suspected_faults = context.target.suspected_faults.subscribe();
    let suspected = async {
        suspected_faults.wait_for(|latest| latest.blocker_for(&spec).is_some()).await.is_ok()
    };
    if timeout(deadline::EXTENDED_DEADLINE, suspected).await == Ok(true)
        && proven_cause(&context, &spec).is_none()
        && let Some(cause) = likely_cause(&context, &spec)
    {
        context.notices.warn(format!("specs have failed; {cause}")).await;
    }
}

/// A description of what a spec waits for.
#[derive(Debug, Default)]
struct WaitNote {
    text: String,
    /// The fault, if the spec's own objects show that the cluster is to blame.
    cluster_fault: Option<TitleAndAdvice>,
    /// Whether the note names a fault that high load cannot explain.
    names_cause: bool,
}

/// Describes what a spec waits for now.
fn describe_wait(
    context: &ObserverContext,
    attempt: AttemptId,
    since: Timestamp,
) -> Option<WaitNote> {
    let spec = context.target.first_spec_name(attempt.group);
    let now = now();
    let snapshot = context.snapshot(since, now);
    let mut current_obstacles = obstacles(&snapshot);
    current_obstacles.retain(|obstacle| obstacle.until == now);
    // Cluster faults come first. An image pull in progress is worth a note, but is not a fault.
    let mut faults =
        current_obstacles.iter().filter(|obstacle| obstacle.kind != ObstacleKind::Pulling);
    if let Some((obstacle, fault)) =
        faults.find_map(|candidate| Some((candidate, obstacle_title(candidate, spec)?)))
    {
        let names_cause =
            !matches!(obstacle.kind, ObstacleKind::NoKubelet | ObstacleKind::NoScheduler);
        let unmet = unmet_requirements_in_pods(&snapshot);
        let root = find_root(&unmet, &obstacle.detail)
            .filter(|(need, _)| !need.exempt_specs.is_match(spec));
        if let Some((need, _)) = root {
            let text =
                context.redact_secrets(&format!("{}; {}", obstacle.text(), need.fault_description));
            return Some(WaitNote {
                text,
                cluster_fault: Some((&need.fault_description, &need.advice)),
                names_cause: true,
            });
        }
        return Some(WaitNote {
            text: context.redact_secrets(&obstacle.text()),
            cluster_fault: Some(fault),
            names_cause,
        });
    }
    let probe_cause = proven_cause(context, spec)
        .or_else(|| likely_cause(context, spec))
        .map(|text| (text, true));
    let (text, names_cause) = probe_cause
        .or_else(|| Some((context.redact_secrets(&current_obstacles.first()?.text()), false)))?;
    Some(WaitNote { text, cluster_fault: None, names_cause })
}

/// Describes a fault, proven by a probe, that keeps the named spec from passing.
fn proven_cause(context: &ObserverContext, spec: &str) -> Option<String> {
    let fault = context.target.confirmed_fault_blocking(spec)?;
    let cluster = context.watcher.cluster.name();
    Some(format!("on {cluster}, the probe has found that {fault}"))
}

/// Like [`proven_cause`], for a fault that a probe only suspects.
fn likely_cause(context: &ObserverContext, spec: &str) -> Option<String> {
    let suspected_faults = context.target.suspected_faults.borrow();
    let cluster = context.watcher.cluster.name();
    Some(format!("likely cause on {cluster}: {}", suspected_faults.blocker_for(spec)?))
}
