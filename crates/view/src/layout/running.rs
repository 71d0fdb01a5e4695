//! The part of the live view that lists the running specs, those that have run longest first.

use multibeam_model::event::Phase;
use multibeam_model::ids::{ClusterId, TargetId};
use multibeam_model::status::{RunStatus, RunningSpec, TargetStatus};
use multibeam_model::time::Timestamp;
use multibeam_pages::short;
use multibeam_text::{clean, pad, width as width_of};

use super::words::and_more;
use crate::apart::fit_apart;
use crate::narrator::cluster_name;
use crate::style::{Line, Role};
use crate::time::between;

/// Columns of an age such as `12m34s`.
const AGE: usize = 6;

/// Below this width there is no room for the cluster.
const CLUSTER_FROM: usize = 56;

/// What serial specs wait for: on each cluster, they start when all other specs have ended.
pub fn held_up(status: &RunStatus) -> Option<String> {
    let draining = status.sessions.values().filter(|session| session.phase == Phase::Draining);
    let has_serial = |target: TargetId| {
        // Other clusters may have run them all. An old coordinator does not say what is left.
        status.targets.get(target.0 as usize).is_some_and(
            |TargetStatus { serial, left, .. }| {
                let are_done = left.serial.is_zero() && !left.parallel.is_zero();
                *serial > 0 && !are_done
            },
        )
    };
    let holding =
        draining.filter(|session| !session.running.is_empty() && has_serial(session.target));
    let clusters: Vec<String> =
        holding.map(|session| clean(&cluster_name(status, session.cluster))).collect();
    match (clusters.is_empty(), status.clusters.len()) {
        (true, _) => None,
        (false, 1) => Some("serial specs wait for them".to_owned()),
        _ => Some(format!("serial specs wait for those on {}", clusters.join(", "))),
    }
}

/// A spec that runs, with its cluster.
pub type Running<'a> = (ClusterId, &'a RunningSpec);

/// All specs that run, the oldest first.
pub fn all(status: &RunStatus) -> Vec<Running<'_>> {
    let sessions = status.sessions.values();
    let mut all: Vec<Running<'_>> = sessions
        .flat_map(|session| session.running.iter().map(|spec| (session.cluster, spec)))
        .collect();
    all.sort_by_key(|(cluster, spec)| (spec.since, *cluster, spec.attempt));
    all
}

/// A title, and as many running specs as fit into `room` lines.
pub(super) fn list(
    status: &RunStatus,
    specs: &[Running<'_>],
    now: Timestamp,
    width: usize,
    room: usize,
) -> Vec<Line> {
    if specs.is_empty() || room < 2 {
        return Vec::new();
    }
    let mut title = Line::of(Role::Dim, &format!("running: {}", specs.len()));
    if let Some(held_up) = held_up(status) {
        title.push(Role::Warn, &format!("; {held_up}"));
    }
    let mut lines = vec![title];
    // Notes get up to half of the rows, and the specs that have one come first.
    let mut specs = specs.to_vec();
    specs.sort_by_key(|(_, spec)| status.note_of(spec.process).is_empty());
    let notes =
        specs.iter().map(|(_, spec)| status.note_of(spec.process)).filter(|note| !note.is_empty());
    let notes: Vec<&str> = notes.take((room - 1) / 2).collect();
    let rows = room - 1 - notes.len();
    let shown = match rows {
        rows if specs.len() <= rows => specs.len(),
        // The title says how many there are.
        1 | 2 => rows,
        rows => rows - 1,
    };
    let clusters = if status.clusters.len() > 1 && width >= CLUSTER_FROM {
        let names = specs.iter().map(|(id, _)| width_of(&clean(&cluster_name(status, *id))));
        names.max().unwrap_or(0).min(width / 4)
    } else {
        0
    };
    // The age, the name of the cluster, and the gaps after both.
    let before = AGE + 4 + if clusters > 0 { clusters + 2 } else { 0 };
    let names = specs[..shown].iter().map(|(_, spec)| clean(&spec.spec));
    let names = fit_apart(&names.collect::<Vec<_>>(), width.saturating_sub(before));
    let mut notes = notes.into_iter();
    for ((cluster, spec), name) in specs[..shown].iter().zip(&names) {
        let age = short(between(spec.since, now));
        let mut line = Line::of(Role::Plain, &format!("  {age:>AGE$}  "));
        if clusters > 0 {
            let cluster = clean(&cluster_name(status, *cluster));
            line.push(Role::Accent, &format!("{}  ", pad(&cluster, clusters)));
        }
        line.push(Role::Plain, name);
        lines.push(line);
        lines.extend(
            notes.next().map(|note| Line::of(Role::Warn, &format!("{:before$}{note}", ""))),
        );
    }
    if shown < specs.len() && shown < rows {
        lines.push(and_more("          ", specs.len() - shown, "spec"));
    }
    lines
}
