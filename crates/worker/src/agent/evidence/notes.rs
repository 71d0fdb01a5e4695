//! Explains slow specs while they run. A note says what a spec waits for in the cluster, such as a pod whose image
//! cannot be pulled. Notes go to the coordinator, which shows them to the people who follow the run.

use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::SECOND;
use multibeam_evidence::cause::title;
use multibeam_evidence::obstacle::obstacles;
use multibeam_evidence::record::ObstacleKind;
use multibeam_evidence::titles::Title;
use multibeam_kubernetes::probe::overtime;
use multibeam_model::remark::{Remark, Waiting};
use multibeam_model::{AttemptId, Timestamp};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{Context, Running, now};

/// How often the worker checks what the running spec waits for.
const CHECK_INTERVAL: Duration = Duration::from_secs(4);

/// How long a spec has to run before it gets a note, in nanoseconds. Shorter waits are normal.
const MIN_SPEC_AGE: i64 = 10 * SECOND;

/// Warns when the worker cannot watch some objects of the cluster. The coordinator shows the warning once, however
/// many processes send it.
pub(super) async fn warn_of_gaps(context: Arc<Context>) {
    let gap = context.watcher.first_gap().await;
    context.warn_of_gap(context.watcher.cluster.name(), &gap).await;
}

/// Sends notes on what the running spec waits for, until the process ends. A note is repeated for as long as it holds:
/// the coordinator may ignore it until the spec is late, and another coordinator may take over.
pub(super) async fn report_waits(context: Arc<Context>, mut running: Receiver<Running>) {
    let Context { watcher, run, owner, process, remarks, .. } = &*context;
    let (mut had_note, mut had_cause, mut checks) = (false, false, 0_u32);
    loop {
        // Each check copies the spec's objects, and most specs that get this old only sleep.
        let is_asleep = !had_note && running.borrow().attempt.is_some() && checks > 8;
        checks += 1;
        match timeout(CHECK_INTERVAL * if is_asleep { 4 } else { 1 }, running.changed()).await {
            Ok(Ok(())) => (had_note, checks) = (false, 0), // The next spec has begun.
            Ok(Err(_process_ended)) => return,
            Err(_elapsed) => {}
        }
        let Running { attempt, since, .. } = running.borrow().clone();
        let Some(attempt) = attempt.filter(|_| now().0 - since.0 > MIN_SPEC_AGE) else {
            watcher.share_wait(run, owner, None);
            continue;
        };
        let Note { text: note, cluster_fault, is_cause } =
            describe_wait(&context, attempt, since).unwrap_or_default();
        if let Some(specs) = watcher.share_wait(run, owner, cluster_fault)
            && let Some((what, _)) = cluster_fault
        {
            let cluster = watcher.cluster.name();
            let summary = format!("cluster {cluster}: {specs} specs wait for the same reason");
            remarks.warn(format!("{summary}. {what}, such as {note}")).await;
        }
        if std::mem::replace(&mut had_cause, is_cause) && !is_cause {
            // The coordinator may ignore the next note, and the cause must not stay.
            let note = String::new();
            remarks.tell(&Remark::Waiting(Waiting { process: *process, attempt, note })).await;
        }
        let has_note = !note.is_empty();
        let waiting = Waiting { process: *process, attempt, note };
        // The spec may have caused a wait on purpose. An empty note withdraws the one before it.
        let remark = match cluster_fault {
            None if has_note => Remark::WaitingIfLate(waiting),
            _ => Remark::Waiting(waiting),
        };
        if is_cause {
            remarks.tell_cause(remark).await;
        } else if has_note || had_note {
            remarks.tell(&remark).await;
        }
        had_note = has_note;
    }
}

/// Warns as soon as a probe suspects something that a failed spec needs. A proven fault has its own warning.
pub(super) async fn warn_of_likely_cause(context: Arc<Context>, spec: String) {
    let mut suspicions = context.target.suspicions.subscribe();
    let suspected = async { suspicions.wait_for(|all| all.against(&spec).is_some()).await.is_ok() };
    if timeout(overtime::LIMIT, suspected).await == Ok(true)
        && proven_cause(&context, &spec).is_none()
        && let Some(cause) = likely_cause(&context, &spec)
    {
        context.remarks.warn(format!("specs have failed; {cause}")).await;
    }
}

/// What a spec waits for.
#[derive(Debug, Default)]
struct Note {
    text: String,
    /// The fault, if the spec's own objects show that the cluster is to blame.
    cluster_fault: Option<Title>,
    /// Whether it names a fault that load does not explain.
    is_cause: bool,
}

/// Describes what a spec waits for now.
fn describe_wait(context: &Context, attempt: AttemptId, since: Timestamp) -> Option<Note> {
    let (spec, now) = (context.target.first_spec(attempt.group), now());
    let mut current = obstacles(&context.snapshot(since, now));
    current.retain(|obstacle| obstacle.until == now);
    // Faults of the cluster come first. A pull that is in progress is worth a note, but it is no fault.
    let mut faults = current.iter().filter(|obstacle| obstacle.kind != ObstacleKind::Pulling);
    if let Some((obstacle, fault)) = faults.find_map(|one| Some((one, title(one, spec)?))) {
        let is_cause =
            !matches!(obstacle.kind, ObstacleKind::NoKubelet | ObstacleKind::NoScheduler);
        return Some(Note {
            text: context.masked(&obstacle.text()),
            cluster_fault: Some(fault),
            is_cause,
        });
    }
    let probed = proven_cause(context, spec)
        .or_else(|| likely_cause(context, spec))
        .map(|text| (text, true));
    let (text, is_cause) =
        probed.or_else(|| Some((context.masked(&current.first()?.text()), false)))?;
    Some(Note { text, cluster_fault: None, is_cause })
}

/// What the probes of the cluster have found that keeps the spec with this name from passing.
fn proven_cause(context: &Context, spec: &str) -> Option<String> {
    let (what, cluster) = (context.target.proven_blocker_of(spec)?, context.watcher.cluster.name());
    Some(format!("on {cluster}, the probe has found that {what}"))
}

/// Like [`proven_cause`], for what they suspect.
fn likely_cause(context: &Context, spec: &str) -> Option<String> {
    let (suspicions, cluster) =
        (context.target.suspicions.borrow(), context.watcher.cluster.name());
    Some(format!("likely cause on {cluster}: {}", suspicions.against(spec)?))
}
