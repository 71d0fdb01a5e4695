//! The chart of what ran when, with the plan, lost attempts, and the troubles of each cluster.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_evidence::record::IncidentKind;
use multibeam_model::Timestamp;
use multibeam_model::timeline::{Trouble, TroubleKind};
use multibeam_pages::{Bar, Kind, Lane, Mark, Markup, Row, State, Timeline, html, visible};
use multibeam_results::run_json::{LostAttemptJson, timestamp};

use super::plan::{self, Plan};
use super::{One, name};
use crate::input::Run;
use crate::page::Links;
use crate::page::words::{clock, count, span, time};
use crate::reading::{How, Ran};

/// How many incidents of nodes and system pods are shown.
const MAX_INCIDENTS: usize = 200;

/// The chart of the sessions between two long pauses.
pub(super) fn chart(run: &Run, part: &[&One<'_>], number: usize, links: &Links<'_>) -> Markup {
    let (from, to) = times(part);
    // A cluster has one lane and one plan for each target, however many sessions it needed.
    let clusters: Vec<&[&One<'_>]> = part.chunk_by(|a, b| a.is_same_lane(b)).collect();
    // A resumed run has no new plan.
    let plan =
        |own: &&[&One<'_>]| if number == 1 { plan::for_session(run, own[0]) } else { Plan::new() };
    let plans: Vec<Plan> = clusters.iter().map(plan).collect();
    let planned = || plans.iter().flat_map(Plan::values).flatten();
    let planned_end = planned().map(|(_, to)| *to).max();
    // A plan that is far off must not squeeze what really ran.
    let margin = (to - from).max(0) / 2;
    let start = planned().map(|(from, _)| *from).fold(from, i64::min).max(from - margin);
    let end = planned_end.unwrap_or(to).clamp(to, to.saturating_add(margin));
    let setbacks = setbacks(run);
    let names: Vec<String> = clusters.iter().map(|own| name(own[0])).collect();
    let lanes = clusters.iter().zip(&names).zip(&plans).map(|((own, name), plan)| Lane {
        name,
        note: note(own),
        rows: rows(run, own, plan.clone(), start, links),
        marks: own.iter().flat_map(|one| marks(&setbacks, part, one, start)).collect(),
    });
    let id = format!("timeline-{number}");
    let timeline = Timeline {
        id: &id,
        label: "Timeline by cluster and process",
        end: time(end - start),
        lanes: lanes.collect(),
    };
    html! {
        p {
            "From " (clock(start)) " to " (clock(to)) " UTC: " (span(to - start))
            @if let Some(planned) = planned_end {
                ", against " (span(planned - start)) " in the plan"
                @if planned > end { ", which extends beyond the chart" }
            }
            ". " span.on-screen { "Hover over a bar, or use the arrow keys, for details." }
        }
        (timeline)
    }
}

/// Something that went wrong on a cluster.
struct Setback<'a> {
    cluster: &'a str,
    from: i64,
    /// When it was seen to end.
    to: Option<i64>,
    /// Until when it is shown; `None` if it takes no time.
    end: Option<i64>,
    words: String,
}

/// What the coordinator and the workers have seen.
fn setbacks(run: &Run) -> Vec<Setback<'_>> {
    // If nobody saw an end, it is shown until the run was resumed, or for ever.
    let new = |cluster, from: Timestamp, to: Option<Timestamp>, lasts: bool, words| {
        let resumed = || run.summary.resumed.iter().map(timestamp).find(|at| *at > from);
        let end = lasts.then(|| to.or_else(resumed).map_or(i64::MAX, |to| to.0));
        Setback { cluster, from: from.0, to: to.filter(|_| lasts).map(|to| to.0), end, words }
    };
    let troubles = run.timeline.troubles.iter();
    let troubles = troubles.map(|trouble| {
        let is_outage = trouble.kind == TroubleKind::Outage;
        new(&*trouble.cluster, trouble.from, trouble.to, is_outage, words(trouble))
    });
    // Targets that share a cluster have the same incidents.
    let mut seen = BTreeSet::new();
    let incidents = run.targets.iter().flat_map(|target| target.evidence.incidents());
    let incidents = incidents
        .filter(|(cluster, incident)| seen.insert((*cluster, incident.from, &incident.pod)))
        .take(MAX_INCIDENTS);
    let incidents = incidents.map(|(cluster, incident)| {
        let lasts = incident.kind != IncidentKind::Restart;
        new(cluster, incident.from, incident.to, lasts, incident.text())
    });
    troubles.chain(incidents).collect()
}

/// The setbacks that no chart shows, because nothing ran at their time or on their cluster.
pub(super) fn unplaced(run: &Run, parts: &[Vec<&One<'_>>]) -> Markup {
    let mut rest = setbacks(run);
    rest.retain(|setback| parts.iter().all(|part| place(part, setback).is_none()));
    html! {
        @if !rest.is_empty() {
            ul.problems {
                @for setback in rest {
                    li {
                        (visible(setback.cluster)) ", " (clock(setback.from))
                        @if let Some(to) = setback.to { " to " (clock(to)) }
                        " UTC: " (visible(&setback.words))
                    }
                }
            }
        }
    }
}

/// When the first session began and the last one ended.
fn times(part: &[&One<'_>]) -> (i64, i64) {
    let from = part.iter().map(|one| one.session.from).min().unwrap_or_default();
    (from, part.iter().map(|one| one.session.to).max().unwrap_or_default())
}

/// The session that shows a setback: the nearest one on its cluster.
fn place<'s, 'a>(part: &[&'s One<'a>], setback: &Setback<'_>) -> Option<&'s One<'a>> {
    let ((from, to), at) = (times(part), setback.from);
    if at > to || setback.end.unwrap_or(at) < from {
        return None;
    }
    let own = part.iter().copied().filter(|one| one.session.cluster == setback.cluster);
    own.min_by_key(|one| one.session.from.saturating_sub(at).max(at.saturating_sub(one.session.to)))
}

fn marks<'a>(
    all: &[Setback<'_>],
    part: &[&One<'a>],
    one: &One<'a>,
    start: i64,
) -> Vec<Mark<'static>> {
    let is_here = |setback: &&Setback<'_>| {
        place(part, setback).is_some_and(|chosen| std::ptr::eq(chosen, one))
    };
    let mark = |setback: &Setback<'_>| Mark {
        from: time(setback.from.saturating_sub(start)),
        to: setback.end.map(|to| time(to.min(times(part).1) - start)),
        state: State::Lost,
        text: Cow::Owned(setback.words.clone()),
    };
    all.iter().filter(is_here).map(mark).collect()
}

fn words(trouble: &Trouble) -> String {
    let what = match trouble.kind {
        TroubleKind::Outage => "the API server was not ready",
        TroubleKind::WorkerLeft => "a worker was lost",
        TroubleKind::GivenUp => "the cluster was given up",
    };
    if trouble.detail.is_empty() { what.to_owned() } else { format!("{what} ({})", trouble.detail) }
}

fn note(own: &[&One<'_>]) -> String {
    let sessions = || own.iter().map(|one| &one.session);
    let processes = sessions().map(|session| session.lanes.len()).max().unwrap_or_default();
    let mut note = format!("{processes} {}", if processes == 1 { "process" } else { "processes" });
    match (own.len(), sessions().filter(|session| session.lost).count()) {
        (1, 0) => {}
        (1, _) => note += ", lost",
        (all, 0) => note += &format!(", {all} sessions"),
        (all, lost) => note += &format!(", {all} sessions, {lost} of them lost"),
    }
    let lost: usize =
        sessions().flat_map(|session| &session.lanes).map(|lane| lane.lost.len()).sum();
    if lost > 0 {
        note += &format!(", {} lost", count(lost, "attempt"));
    }
    note
}

/// A row for each process that ran or was planned.
fn rows<'a>(
    run: &Run,
    own: &[&One<'a>],
    mut plan: Plan,
    start: i64,
    links: &Links<'_>,
) -> Vec<Row<'a>> {
    let mut bars: BTreeMap<(u32, usize), Vec<Bar<'a>>> = BTreeMap::new();
    for one in own {
        let critical = one.session.phases.critical.iter().filter(|_| one.is_critical);
        let critical: BTreeSet<usize> = critical.map(|ran| ran.position).collect();
        // If it is not known which cluster ran what, a session has several lanes with one number.
        let same = one.session.lanes.chunk_by(|a, b| a.process == b.process);
        for (nth, lane) in same.flat_map(|lanes| lanes.iter().enumerate()) {
            let ran =
                lane.ran.iter().map(|ran| bar(ran, start, critical.contains(&ran.position), links));
            let lost = lane.lost.iter().filter_map(|attempt| lost(run, attempt, start));
            bars.entry((lane.process, nth)).or_default().extend(ran.chain(lost));
        }
    }
    let rows = bars
        .into_iter()
        .map(|((process, _), bars)| (process, bars, plan.remove(&process).unwrap_or_default()));
    let mut rows: Vec<_> = rows.collect();
    rows.extend(plan.into_iter().map(|(process, planned)| (process, Vec::new(), planned)));
    rows.sort_by_key(|(process, ..)| *process);
    let rows = rows.into_iter().map(|(process, bars, planned)| Row {
        name: process.to_string(),
        bars,
        planned: planned.iter().map(|(from, to)| time(from - start)..time(to - start)).collect(),
    });
    rows.collect()
}

/// The bar of a lost attempt, if its times are known.
fn lost<'a>(run: &Run, attempt: &'a LostAttemptJson, start: i64) -> Option<Bar<'a>> {
    let loss = run.timeline.lost_attempts.get(&attempt.attempt)?;
    Some(Bar {
        from: time(loss.from.0 - start),
        to: time(loss.to.0 - start),
        kind: Kind::Spec(State::Lost),
        is_critical: false,
        text: Cow::Borrowed(attempt.specs.first().unwrap_or(&attempt.attempt)),
        link: Some("#losses".to_owned()),
    })
}

fn bar<'a>(ran: &'a Ran, start: i64, is_critical: bool, links: &Links<'_>) -> Bar<'a> {
    let state = match ran.how {
        How::Passed => State::Passed,
        How::Skipped => State::Skipped,
        How::Failed => State::Failed,
    };
    let is_calm = ran.is_node && ran.how != How::Failed;
    Bar {
        from: time(ran.from - start),
        to: time(ran.to - start),
        kind: if is_calm { Kind::Setup } else { Kind::Spec(state) },
        is_critical,
        text: Cow::Borrowed(&ran.name),
        link: links.get(&*ran.name).filter(|_| ran.how == How::Failed).cloned(),
    }
}
