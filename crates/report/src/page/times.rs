//! The section of a run's page that shows when everything ran, and why it took so long.

mod chart;
mod plan;

use std::collections::BTreeSet;

use multibeam_model::timeline::Loss;
use multibeam_pages::{Column, Markup, html, table, visible};
use multibeam_results::TargetJson;

use super::Links;
use super::words::span;
use crate::input::Run;
use crate::reading::{How, Ran};
use crate::timeline::{Phases, Session, sessions, waited_for};

/// When nothing ran for longer than this, the next session gets a chart of its own: the run was resumed.
const PAUSE: i64 = 600_000_000_000;

/// How many specs are listed that decided how long the run took.
const MAX_SPECS: usize = 10;

/// A session and its target.
struct One<'a> {
    target: &'a TargetJson,
    session: Session<'a>,
    /// Whether the end of a target waited for it.
    is_critical: bool,
}

impl One<'_> {
    /// Whether both are of the same target and cluster.
    fn is_same_lane(&self, other: &Self) -> bool {
        self.target.name == other.target.name && self.session.cluster == other.session.cluster
    }
}

pub(super) fn section(run: &Run, links: &Links<'_>) -> Markup {
    let mut all = Vec::new();
    for (summary, target) in run.summary.targets.iter().zip(&run.targets) {
        let sessions = sessions(summary, &target.reported.ran);
        all.extend(sessions.into_iter().map(|session| One {
            target: summary,
            session: with_losses(run, session),
            is_critical: false,
        }));
    }
    // A session that ran no spec, because there was none left for it, only takes room.
    all.retain(|one| {
        one.session.lanes.iter().any(|lane| {
            !lane.lost.is_empty()
                || lane.ran.iter().any(|ran| !ran.is_node || ran.how == How::Failed)
        })
    });
    // Of a session that was lost with all its reports, no time may be known.
    all.retain(|one| one.session.to > 0);
    if all.is_empty() {
        return chart::unplaced(run, &[]);
    }
    let spans: Vec<_> = all.iter().map(|one| (&*one.target.name, &one.session)).collect();
    for index in waited_for(&spans) {
        all[index].is_critical = true;
    }
    let parts = parts(&all);
    html! {
        @for (part, number) in parts.iter().zip(1..) { (chart::chart(run, part, number, links)) }
        (chart::unplaced(run, &parts))
        (phases(&all))
        (critical(&all, links))
        (plan::late(run, links))
    }
}

/// A session whose times include those of its lost attempts.
fn with_losses<'a>(run: &Run, mut session: Session<'a>) -> Session<'a> {
    let lost = session.lanes.iter().flat_map(|lane| &lane.lost);
    for Loss { from, to } in lost.filter_map(|lost| run.timeline.lost_attempts.get(&lost.attempt)) {
        session.from = if session.to == 0 { from.0 } else { session.from.min(from.0) };
        session.to = session.to.max(to.0);
    }
    session
}

/// The name of something that ran, with a link if it failed.
fn linked(ran: &Ran, links: &Links<'_>) -> Markup {
    match links.get(&*ran.name).filter(|_| ran.how == How::Failed) {
        Some(link) => html! { a href=(link) { (visible(&ran.name)) } },
        None => html! { (visible(&ran.name)) },
    }
}

/// The sessions between two long pauses.
fn parts<'a, 's>(all: &'s [One<'a>]) -> Vec<Vec<&'s One<'a>>> {
    let mut order: Vec<&One<'_>> = all.iter().collect();
    order.sort_by_key(|one| one.session.from);
    let mut parts: Vec<(i64, BTreeSet<i64>)> = Vec::new();
    for one in order {
        match parts.last_mut().filter(|(end, _)| one.session.from <= end.saturating_add(PAUSE)) {
            Some((end, starts)) => {
                *end = one.session.to.max(*end);
                starts.insert(one.session.from);
            }
            None => parts.push((one.session.to, BTreeSet::from([one.session.from]))),
        }
    }
    // Within a part, they stay in the order of the targets.
    let own = |starts: &BTreeSet<i64>| {
        all.iter().filter(|one| starts.contains(&one.session.from)).collect()
    };
    parts.iter().map(|(_, starts)| own(starts)).collect()
}

/// The cluster, with its target unless both are called the same.
fn name(one: &One<'_>) -> String {
    let (target, cluster) = (one.target.name.as_str(), &one.session.cluster);
    if cluster.contains(target) { cluster.clone() } else { format!("{target}, {cluster}") }
}

/// Time spent by cluster.
fn phases(all: &[One<'_>]) -> Markup {
    let rows = html! {
        @for (index, one) in all.iter().enumerate() {
            @let earlier = all[..index].iter().filter(|other| other.is_same_lane(one)).count();
            @let Phases { start, parallel, busy, waited, serial, serial_specs, end, .. } = &one.session.phases;
            tr {
                th.short scope="row" {
                    (visible(&name(one))) @if earlier > 0 { " (session " (earlier + 1) ")" }
                }
                td.number { (span(one.session.to - one.session.from)) }
                td.number { (span(*start)) }
                td.number { (span(*parallel)) }
                td.number { (format!("{:.0}%", busy.min(1.0) * 100.0)) }
                td.number { (span(*waited)) }
                td.number { (span(*serial)) @if *serial_specs > 0 { " (" (serial_specs) ")" } }
                td.number { (span(*end)) }
            }
        }
    };
    let columns = [
        Column::Text("Cluster"),
        Column::Number("Total"),
        Column::Number("Before specs"),
        Column::Number("In parallel"),
        Column::Number("Processes busy"),
        Column::Number("Half idle"),
        Column::Number("Serial (specs)"),
        Column::Number("After specs"),
    ];
    table("Time spent by cluster", &columns, &rows)
}

/// The longest specs that the end of each target waited for.
fn critical(all: &[One<'_>], links: &Links<'_>) -> Markup {
    let last = all.iter().filter(|one| one.is_critical);
    let mut specs: Vec<(&One<'_>, &Ran)> = last
        .flat_map(|one| one.session.phases.critical.iter().map(move |ran| (one, *ran)))
        .collect();
    specs.sort_by_key(|(one, ran)| {
        (std::cmp::Reverse(ran.to - ran.from), &*ran.name, &one.target.name)
    });
    specs.truncate(MAX_SPECS);
    let rows = html! {
        @for (one, ran) in &specs {
            tr {
                th scope="row" { (linked(ran, links)) }
                td.number { (span(ran.to - ran.from)) }
                td.short { (visible(&name(one))) }
            }
        }
    };
    let columns = [Column::Text("Spec"), Column::Number("Took"), Column::Text("Cluster")];
    html! {
        p {
            "The critical path is the last parallel process of a cluster, followed by that cluster's serial specs, and likewise in earlier sessions. These are its longest specs. Speeding them up, or adding a cluster, would shorten the run."
        }
        (table("Critical path", &columns, &rows))
    }
}
