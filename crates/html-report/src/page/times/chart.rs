//! The Gantt chart of a run, with the planned schedule, lost attempts, and each cluster's disruptions.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_evidence::record::IncidentKind;
use multibeam_html::{Bar, BarKind, IncidentMark, Lane, Markup, Row, State, Timeline, html};
use multibeam_model::Timestamp;
use multibeam_model::timeline::{Trouble, TroubleKind};
use multibeam_run_format::run_json::{LostAttemptJson, timestamp_from_go};
use multibeam_text::escape_unprintable;

use super::plan::{self, PlannedTimes};
use super::{TargetSession, cluster_label};
use crate::input::ReportInput;
use crate::page::formatting::{count, format_time, to_duration};
use crate::timeline::SpecExecution;

/// How many incidents of nodes and system pods are shown.
const MAX_INCIDENTS: usize = 200;

/// Renders the chart for `part`, a set of sessions (Ginkgo runs, each on one cluster) with no long idle gap between
/// them. `number` counts the report's charts from 1.
pub(super) fn render_chart(
    run: &ReportInput,
    part: &[&TargetSession<'_>],
    number: usize,
) -> Markup {
    let (from, to) = time_range(part);
    // All sessions of the same target and cluster share one lane of the chart.
    let clusters: Vec<&[&TargetSession<'_>]> =
        part.chunk_by(|a, b| a.has_same_target_and_cluster(b)).collect();
    // Only the first chart shows the plan. Later charts follow a resume, for which no new plan is made.
    let plan = |lane_sessions: &&[&TargetSession<'_>]| {
        if number == 1 { plan::for_session(run, lane_sessions[0]) } else { PlannedTimes::new() }
    };
    let plans: Vec<PlannedTimes> = clusters.iter().map(plan).collect();
    let planned = || plans.iter().flat_map(PlannedTimes::values).flatten();
    let planned_end = planned().map(|(_, to)| *to).max();
    // Extend the chart for the plan by at most half its length on each side, so that a badly wrong plan does not
    // squeeze the actual bars.
    let margin = (to - from).max(0) / 2;
    let start = planned().map(|(from, _)| *from).fold(from, i64::min).max(from - margin);
    let end = planned_end.unwrap_or(to).clamp(to, to.saturating_add(margin));
    let disruptions = collect_disruptions(run);
    let names: Vec<String> =
        clusters.iter().map(|lane_sessions| cluster_label(lane_sessions[0])).collect();
    let lanes = clusters.iter().zip(&names).zip(&plans).map(|((lane_sessions, name), plan)| Lane {
        name,
        note: lane_note(lane_sessions),
        rows: process_rows(run, lane_sessions, plan.clone(), start),
        marks: lane_sessions
            .iter()
            .flat_map(|entry| disruption_marks(&disruptions, part, entry, start))
            .collect(),
    });
    let id = format!("timeline-{number}");
    let timeline = Timeline {
        id: &id,
        label: "Timeline by cluster and process",
        end: to_duration(end - start),
        lanes: lanes.collect(),
    };
    html! {
        p {
            "From " (format_time(start)) " to " (format_time(to)) " UTC. "
            @if planned_end > Some(end) { "The planned schedule extends beyond the chart. " }
            span.on-screen { "Tap or hover over a bar, or use the arrow keys, for details." }
        }
        (timeline)
    }
}

/// Something that went wrong on a cluster.
struct ClusterDisruption<'a> {
    cluster: &'a str,
    from: i64,
    /// The observed end time, if any.
    to: Option<i64>,
    /// Where the mark in the chart ends; `None` for an instantaneous event.
    display_end: Option<i64>,
    description: String,
}

/// All disruptions that the coordinator and the workers observed.
fn collect_disruptions(run: &ReportInput) -> Vec<ClusterDisruption<'_>> {
    // Without an observed end, a disruption is shown until the run was resumed, or else indefinitely.
    let disruption =
        |cluster, from: Timestamp, to: Option<Timestamp>, has_duration: bool, description| {
            let resumed =
                || run.record()?.resumed.iter().map(timestamp_from_go).find(|at| *at > from);
            let end = has_duration.then(|| to.or_else(resumed).map_or(i64::MAX, |to| to.0));
            ClusterDisruption {
                cluster,
                from: from.0,
                to: if has_duration { to.map(|to| to.0) } else { None },
                display_end: end,
                description,
            }
        };
    let troubles = run.timeline.troubles.iter();
    let troubles = troubles.map(|trouble| {
        let is_outage = trouble.kind == TroubleKind::Outage;
        disruption(
            &*trouble.cluster,
            trouble.from,
            trouble.to,
            is_outage,
            describe_trouble(trouble),
        )
    });
    // Targets that share a cluster have the same incidents.
    let mut seen = BTreeSet::new();
    let incidents = run.results.targets.iter().flat_map(|target| target.evidence.incidents());
    let incidents = incidents
        .filter(|(cluster, incident)| seen.insert((*cluster, incident.from, &incident.pod)))
        .take(MAX_INCIDENTS);
    let incidents = incidents.map(|(cluster, incident)| {
        let has_duration = incident.kind != IncidentKind::Restart;
        disruption(cluster, incident.from, incident.to, has_duration, incident.text())
    });
    troubles.chain(incidents).collect()
}

/// Lists the disruptions that no chart shows, because nothing ran at that time or on that cluster.
pub(super) fn uncharted_disruptions(
    run: &ReportInput,
    parts: &[Vec<&TargetSession<'_>>],
) -> Markup {
    let mut uncharted = collect_disruptions(run);
    uncharted
        .retain(|disruption| parts.iter().all(|part| nearest_session(part, disruption).is_none()));
    html! {
        @if !uncharted.is_empty() {
            ul.problems {
                @for disruption in uncharted {
                    li {
                        (escape_unprintable(disruption.cluster)) ", " (format_time(disruption.from))
                        @if let Some(to) = disruption.to { " to " (format_time(to)) }
                        " UTC: " (escape_unprintable(&disruption.description))
                    }
                }
            }
        }
    }
}

/// When the first session started and the last one ended.
fn time_range(part: &[&TargetSession<'_>]) -> (i64, i64) {
    let from = part.iter().map(|entry| entry.session.from).min().unwrap_or_default();
    (from, part.iter().map(|entry| entry.session.to).max().unwrap_or_default())
}

/// The session on which a disruption is marked: the nearest one on its cluster.
fn nearest_session<'s, 'a>(
    part: &[&'s TargetSession<'a>],
    disruption: &ClusterDisruption<'_>,
) -> Option<&'s TargetSession<'a>> {
    let (from, to) = time_range(part);
    let at = disruption.from;
    if at > to || disruption.display_end.unwrap_or(at) < from {
        return None;
    }
    let on_cluster =
        part.iter().copied().filter(|entry| entry.session.cluster == disruption.cluster);
    on_cluster.min_by_key(|entry| {
        entry.session.from.saturating_sub(at).max(at.saturating_sub(entry.session.to))
    })
}

/// The chart markers for the disruptions whose nearest session is `entry`. `start` is the chart's start time.
fn disruption_marks<'a>(
    disruptions: &[ClusterDisruption<'_>],
    part: &[&TargetSession<'a>],
    entry: &TargetSession<'a>,
    start: i64,
) -> Vec<IncidentMark<'static>> {
    let is_in_session = |disruption: &&ClusterDisruption<'_>| {
        nearest_session(part, disruption).is_some_and(|chosen| std::ptr::eq(chosen, entry))
    };
    let mark = |disruption: &ClusterDisruption<'_>| IncidentMark {
        from: to_duration(disruption.from.saturating_sub(start)),
        to: disruption.display_end.map(|to| to_duration(to.min(time_range(part).1) - start)),
        state: State::Lost,
        text: Cow::Owned(disruption.description.clone()),
    };
    disruptions.iter().filter(is_in_session).map(mark).collect()
}

fn describe_trouble(trouble: &Trouble) -> String {
    let summary = match trouble.kind {
        TroubleKind::Outage => "the API server was not ready",
        TroubleKind::WorkerLeft => "a worker was lost",
        TroubleKind::GivenUp => "the cluster was given up",
    };
    if trouble.detail.is_empty() {
        summary.to_owned()
    } else {
        format!("{summary} ({})", trouble.detail)
    }
}

/// The caption of a lane, such as `4 processes, 2 sessions, 1 attempt lost`.
fn lane_note(lane_sessions: &[&TargetSession<'_>]) -> String {
    let sessions = || lane_sessions.iter().map(|entry| &entry.session);
    let processes = sessions().map(|session| session.lanes.len()).max().unwrap_or_default();
    let mut note = format!("{processes} {}", if processes == 1 { "process" } else { "processes" });
    match (lane_sessions.len(), sessions().filter(|session| session.lost).count()) {
        (1, 0) => {}
        (1, _) => note += ", lost",
        (total, 0) => note += &format!(", {total} sessions"),
        (total, lost) => note += &format!(", {total} sessions, {lost} of them lost"),
    }
    let lost: usize =
        sessions().flat_map(|session| &session.lanes).map(|lane| lane.lost.len()).sum();
    if lost > 0 {
        note += &format!(", {} lost", count(lost, "attempt"));
    }
    note
}

/// A row for each process that ran or was planned.
fn process_rows<'a>(
    run: &ReportInput,
    lane_sessions: &[&TargetSession<'a>],
    mut plan: PlannedTimes,
    start: i64,
) -> Vec<Row<'a>> {
    let mut bars: BTreeMap<(u32, usize), Vec<Bar<'a>>> = BTreeMap::new();
    for (index, entry) in lane_sessions.iter().enumerate() {
        let mut earlier = lane_sessions[..index].iter().map(|earlier| &earlier.session);
        let is_beside = earlier
            .any(|earlier| earlier.from.max(entry.session.from) < earlier.to.min(entry.session.to));
        let critical: BTreeSet<usize> = if entry.is_critical {
            entry.session.phases.critical.iter().map(|ran| ran.position).collect()
        } else {
            BTreeSet::new()
        };
        // In results that do not record clusters, one process number can occur several times in a session. Each
        // occurrence gets its own row.
        let by_process = entry.session.lanes.chunk_by(|a, b| a.process == b.process);
        for (nth, lane) in by_process.flat_map(|lanes| lanes.iter().enumerate()) {
            let ran = lane
                .ran
                .iter()
                .map(|ran| execution_bar(ran, start, critical.contains(&ran.position)));
            let lost = lane.lost.iter().filter_map(|attempt| lost_attempt_bar(run, attempt, start));
            // A session that runs beside another gets its own rows too.
            bars.entry((lane.process, nth + usize::from(is_beside)))
                .or_default()
                .extend(ran.chain(lost));
        }
    }
    let mut rows = Vec::new();
    for ((process, _), bars) in bars {
        let mut planned = plan.remove(&process).unwrap_or_default();
        // The plan of a serial spec that overlaps with others has their process number, and belongs to the next row.
        let longest = planned.iter().copied().max_by_key(|(from, to)| to - from);
        let overlaps = |span: &(i64, i64)| {
            planned.iter().any(|other| other != span && other.0.max(span.0) < other.1.min(span.1))
        };
        let beside = longest.filter(overlaps);
        planned.retain(|span| Some(*span) != beside);
        plan.extend(beside.map(|span| (process, vec![span])));
        rows.push((process, bars, planned));
    }
    rows.extend(plan.into_iter().map(|(process, planned)| (process, Vec::new(), planned)));
    rows.sort_by_key(|(process, ..)| *process);
    let rows = rows.into_iter().map(|(process, bars, planned)| Row {
        name: process.to_string(),
        bars,
        planned: planned
            .iter()
            .map(|(from, to)| to_duration(from - start)..to_duration(to - start))
            .collect(),
    });
    rows.collect()
}

/// The bar of a lost attempt, if its times are known.
fn lost_attempt_bar<'a>(
    run: &ReportInput,
    attempt: &'a LostAttemptJson,
    start: i64,
) -> Option<Bar<'a>> {
    let loss = run.timeline.lost_attempts.get(&attempt.attempt)?;
    Some(Bar {
        from: to_duration(loss.from.0 - start),
        to: to_duration(loss.to.0 - start),
        kind: BarKind::Spec(State::Lost),
        is_critical: false,
        text: Cow::Borrowed(attempt.specs.first().unwrap_or(&attempt.attempt)),
        link: Some("#losses".to_owned()),
    })
}

fn execution_bar<'a>(execution: &'a SpecExecution, start: i64, is_critical: bool) -> Bar<'a> {
    let is_setup = execution.is_node && matches!(execution.how, State::Passed | State::Skipped);
    Bar {
        from: to_duration(execution.from - start),
        to: to_duration(execution.to - start),
        kind: if is_setup { BarKind::Setup } else { BarKind::Spec(execution.how) },
        is_critical,
        text: Cow::Borrowed(&execution.name),
        link: execution.link.clone(),
    }
}
