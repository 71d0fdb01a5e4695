//! Tells the watchers of a run what a spec waits for, and what the worker cannot see.

use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::SECOND;
use multibeam_evidence::cause::title;
use multibeam_evidence::obstacle::obstacles;
use multibeam_evidence::record::ObstacleKind;
use multibeam_evidence::titles::Title;
use multibeam_model::AttemptId;
use multibeam_model::remark::{Remark, Waiting};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{Running, Scene, now};

/// How often a spec is looked at.
const EVERY: Duration = Duration::from_secs(4);

/// No younger spec waits for anything.
const YOUNG: i64 = 10 * SECOND;

/// The coordinator shows a warning once, however many processes send it.
pub(super) async fn tell_gaps(scene: Arc<Scene>) {
    let (gap, cluster) = (scene.watcher.first_gap().await, scene.watcher.cluster.name());
    scene.teller.warn(format!("cluster {cluster}: {gap}; failures will have less evidence")).await;
}

/// Repeats a note for as long as it holds: the spec may not be late yet, and another coordinator may take over.
pub(super) async fn tell_waits(scene: Arc<Scene>, mut running: Receiver<Running>) {
    let Scene { watcher, run, owner, process, teller, .. } = &*scene;
    let mut is_told = false;
    loop {
        match timeout(EVERY, running.changed()).await {
            Ok(Ok(())) => is_told = false,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        let Running { attempt, since, .. } = running.borrow().clone();
        let Some(attempt) = attempt.filter(|_| now().0 - since.0 > YOUNG) else {
            watcher.share_wait(run, owner, None);
            continue;
        };
        let (note, cause) = note(&scene, attempt, since).unwrap_or_default();
        if let (Some(specs), Some((what, _))) = (watcher.share_wait(run, owner, cause), cause) {
            let cluster = watcher.cluster.name();
            teller.warn(format!("cluster {cluster}: {specs} specs wait for the same reason. {what}, such as {note}")).await;
        }
        let is_over = note.is_empty();
        let waiting = Waiting { process: *process, attempt, note };
        if std::mem::replace(&mut is_told, !is_over) || !is_over {
            let remark =
                if cause.is_some() || is_over { Remark::Waiting } else { Remark::WaitingIfLate };
            teller.tell(&remark(waiting)).await;
        }
    }
}

/// What a spec waits for, and its title if the cluster is to blame.
fn note(
    scene: &Scene,
    attempt: AttemptId,
    since: multibeam_model::Timestamp,
) -> Option<(String, Option<Title>)> {
    let (spec, now) = (scene.target.first_spec(attempt.group), now());
    let snapshot = {
        let store = scene.watcher.store();
        store.snapshot(store.namespaces_of(&scene.owner, since), now)
    };
    let mut found = obstacles(&snapshot);
    found.retain(|it| it.until == now);
    // A pull that is under way is worth a note, but it is no fault.
    let titled =
        found.iter().map(|it| (it, title(it, spec).filter(|_| it.kind != ObstacleKind::Pulling)));
    let said = titled.min_by_key(|(_, title)| title.is_none());
    let probed = || {
        let probes = scene.target.probed.borrow();
        let fault = probes.last()?.faults.iter().find(|it| it.breaks(spec) == Some(true))?;
        Some((format!("the probe has found that {}", fault.what), None))
    };
    said.map(|(obstacle, title)| (scene.masked(&obstacle.text()), title)).or_else(probed)
}
