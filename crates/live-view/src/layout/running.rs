//! The live view's list of running specs, longest-running first.

use multibeam_html::short_duration;
use multibeam_model::event::Phase;
use multibeam_model::ids::{ClusterId, TargetId};
use multibeam_model::status::{RunStatus, RunningSpec, TargetStatus};
use multibeam_model::time::Timestamp;
use multibeam_text::{pad, sanitize_line, width as width_of};

use super::phrases::omitted_count_line;
use crate::narrator::cluster_name;
use crate::shorten::shorten_keeping_distinct;
use crate::time::elapsed_between;
use multibeam_text::{Line, Role};

/// Columns of an age such as `12m34s`.
const AGE_WIDTH: usize = 6;

const MIN_WIDTH_FOR_CLUSTER: usize = 56;

/// A note if serial specs are waiting for running specs. A session (one Ginkgo run on one cluster) starts its serial
/// specs only after draining its parallel ones.
pub fn serial_wait_note(status: &RunStatus) -> Option<String> {
    let draining = status.sessions.values().filter(|session| session.phase == Phase::Draining);
    let has_serial_specs_left = |target: TargetId| {
        // Other clusters may already have run all serial specs, which leaves no serial work. Older coordinators report
        // zero for all remaining work, so that zero is trusted only if some parallel work is reported.
        status.targets.get(target.0 as usize).is_some_and(
            |TargetStatus { serial, left, .. }| {
                let are_serial_specs_done = left.serial.is_zero() && !left.parallel.is_zero();
                *serial > 0 && !are_serial_specs_done
            },
        )
    };
    let blocking = draining
        .filter(|session| !session.running.is_empty() && has_serial_specs_left(session.target));
    let clusters: Vec<String> =
        blocking.map(|session| sanitize_line(&cluster_name(status, session.cluster))).collect();
    match (clusters.is_empty(), status.clusters.len()) {
        (true, _) => None,
        (false, 1) => Some("serial specs wait for them".to_owned()),
        _ => Some(format!("serial specs wait for those on {}", clusters.join(", "))),
    }
}

/// A running spec with its cluster.
pub type RunningSpecOnCluster<'a> = (ClusterId, &'a RunningSpec);

/// All running specs, the oldest first.
pub fn running_specs(status: &RunStatus) -> Vec<RunningSpecOnCluster<'_>> {
    let sessions = status.sessions.values();
    let mut specs: Vec<RunningSpecOnCluster<'_>> = sessions
        .flat_map(|session| session.running.iter().map(|spec| (session.cluster, spec)))
        .collect();
    specs.sort_by_key(|(cluster, spec)| (spec.since, *cluster, spec.attempt));
    specs
}

/// A title, and as many running specs as fit into `max_rows` lines.
pub(super) fn running_spec_lines(
    status: &RunStatus,
    specs: &[RunningSpecOnCluster<'_>],
    now: Timestamp,
    width: usize,
    max_rows: usize,
) -> Vec<Line> {
    if specs.is_empty() || max_rows < 2 {
        return Vec::new();
    }
    let mut title = Line::styled(Role::Dim, &format!("running: {}", specs.len()));
    if let Some(serial_note) = serial_wait_note(status) {
        title.push(Role::Warn, &format!("; {serial_note}"));
    }
    let mut lines = vec![title];
    // A spec may have a note below it that says what it is waiting for. Notes get up to half of the rows, and specs
    // with a note come first.
    let mut specs = specs.to_vec();
    specs.sort_by_key(|(_, spec)| status.wait_reason(spec.process).is_empty());
    let notes = specs
        .iter()
        .map(|(_, spec)| status.wait_reason(spec.process))
        .filter(|note| !note.is_empty());
    let notes: Vec<&str> = notes.take((max_rows - 1) / 2).collect();
    let rows = max_rows - 1 - notes.len();
    let shown_count = match rows {
        rows if specs.len() <= rows => specs.len(),
        // Omit the "… and N more" line; the title has the total.
        1 | 2 => rows,
        rows => rows - 1,
    };
    let cluster_width = if status.clusters.len() > 1 && width >= MIN_WIDTH_FOR_CLUSTER {
        let names =
            specs.iter().map(|(id, _)| width_of(&sanitize_line(&cluster_name(status, *id))));
        names.max().unwrap_or(0).min(width / 4)
    } else {
        0
    };
    // The age, the name of the cluster, and the gaps after both.
    let prefix_width = AGE_WIDTH + 4 + if cluster_width > 0 { cluster_width + 2 } else { 0 };
    let names = specs[..shown_count].iter().map(|(_, spec)| sanitize_line(&spec.spec));
    let names =
        shorten_keeping_distinct(&names.collect::<Vec<_>>(), width.saturating_sub(prefix_width));
    let mut notes = notes.into_iter();
    for ((cluster, spec), name) in specs[..shown_count].iter().zip(&names) {
        let age = short_duration(elapsed_between(spec.since, now));
        let mut line = Line::styled(Role::Plain, &format!("  {age:>AGE_WIDTH$}  "));
        if cluster_width > 0 {
            let cluster = sanitize_line(&cluster_name(status, *cluster));
            line.push(Role::Accent, &format!("{}  ", pad(&cluster, cluster_width)));
        }
        line.push(Role::Plain, name);
        lines.push(line);
        lines.extend(
            notes
                .next()
                .map(|note| Line::styled(Role::Warn, &format!("{:prefix_width$}{note}", ""))),
        );
    }
    if shown_count < specs.len() && shown_count < rows {
        lines.push(omitted_count_line("          ", specs.len() - shown_count, "spec"));
    }
    lines
}
