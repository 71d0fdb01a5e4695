//! The timeline section of the HTML report: when everything ran, and what determined the run's duration.

mod chart;
mod plan;

use std::collections::BTreeSet;

use multibeam_html::State;
use multibeam_html::{Column, Markup, html, table};
use multibeam_model::timeline::LostAttemptSpan;
use multibeam_run_format::summary::TargetSummary;
use multibeam_text::escape_unprintable;

use super::formatting::{count, format_duration};
use crate::input::ReportInput;
use crate::timeline::SpecExecution;
use crate::timeline::{PhaseDurations, SessionTimeline, critical_sessions, session_timelines};

/// An idle gap longer than this means that the run was resumed, and starts a new chart.
const MAX_IDLE_GAP_NANOS: i64 = 600_000_000_000;

/// How many specs the tables of the critical path and of late specs list.
const MAX_LISTED_SPECS: usize = 10;

/// A session (one Ginkgo run on one cluster) and its target.
struct TargetSession<'a> {
    target: &'a TargetSummary,
    session: SessionTimeline<'a>,
    /// Whether the session is on a target's critical path.
    is_critical: bool,
}

impl TargetSession<'_> {
    /// Whether both sessions belong to the same target and cluster.
    fn has_same_target_and_cluster(&self, other: &Self) -> bool {
        self.target.name == other.target.name && self.session.cluster == other.session.cluster
    }
}

/// `ran` has the executions of each target.
pub(super) fn section(run: &ReportInput, ran: &[Vec<SpecExecution>]) -> Markup {
    let mut entries = Vec::new();
    for (index, (summary, ran)) in run.summary.targets.iter().zip(ran).enumerate() {
        let sessions = session_timelines(&summary.name, run.recorded_targets().get(index), ran);
        entries.extend(sessions.into_iter().map(|session| TargetSession {
            target: summary,
            session: with_losses(run, session),
            is_critical: false,
        }));
    }
    // Omit sessions that had no spec left to run.
    entries.retain(|entry| {
        entry.session.lanes.iter().any(|lane| {
            !lane.lost.is_empty()
                || lane.ran.iter().any(|execution| {
                    !execution.is_node
                        || matches!(execution.how, State::Failed | State::Interrupted)
                })
        })
    });
    // A session that was lost with all its reports may have no timestamps.
    entries.retain(|entry| entry.session.to > 0);
    if entries.is_empty() {
        return chart::uncharted_disruptions(run, &[]);
    }
    let spans: Vec<_> = entries.iter().map(|entry| (&*entry.target.name, &entry.session)).collect();
    for index in critical_sessions(&spans) {
        entries[index].is_critical = true;
    }
    let parts = split_at_idle_gaps(&entries);
    html! {
        @for (part, number) in parts.iter().zip(1..) { (chart::render_chart(run, part, number)) }
        (chart::uncharted_disruptions(run, &parts))
        (phases_table(&entries))
        (critical_path_table(&entries))
        (plan::late_specs_table(run, ran))
    }
}

/// Extends a session's time span to cover its lost attempts (spec executions that ended without a report).
fn with_losses<'a>(run: &ReportInput, mut session: SessionTimeline<'a>) -> SessionTimeline<'a> {
    let lost = session.lanes.iter().flat_map(|lane| &lane.lost);
    for LostAttemptSpan { from, to } in
        lost.filter_map(|lost| run.timeline.lost_attempts.get(&lost.attempt))
    {
        session.from = if session.to == 0 { from.0 } else { session.from.min(from.0) };
        session.to = session.to.max(to.0);
    }
    session
}

/// The name of a spec or suite node, linked to its details if it failed.
fn linked_name(execution: &SpecExecution) -> Markup {
    match &execution.link {
        Some(link) => html! { a href=(link) { (escape_unprintable(&execution.name)) } },
        None => html! { (escape_unprintable(&execution.name)) },
    }
}

/// Splits the sessions at long idle gaps. Each part gets its own chart.
fn split_at_idle_gaps<'a, 's>(entries: &'s [TargetSession<'a>]) -> Vec<Vec<&'s TargetSession<'a>>> {
    let mut by_start: Vec<&TargetSession<'_>> = entries.iter().collect();
    by_start.sort_by_key(|entry| entry.session.from);
    let mut parts: Vec<(i64, BTreeSet<i64>)> = Vec::new();
    for entry in by_start {
        match parts
            .last_mut()
            .filter(|(end, _)| entry.session.from <= end.saturating_add(MAX_IDLE_GAP_NANOS))
        {
            Some((end, starts)) => {
                *end = entry.session.to.max(*end);
                starts.insert(entry.session.from);
            }
            None => parts.push((entry.session.to, BTreeSet::from([entry.session.from]))),
        }
    }
    // Within a part, sessions stay in target order.
    let sessions_starting_at = |starts: &BTreeSet<i64>| {
        entries.iter().filter(|entry| starts.contains(&entry.session.from)).collect()
    };
    parts.iter().map(|(_, starts)| sessions_starting_at(starts)).collect()
}

/// The cluster's name. The target's name is prepended, unless it is already part of the cluster's name.
fn cluster_label(entry: &TargetSession<'_>) -> String {
    let target = entry.target.name.as_str();
    let cluster = &entry.session.cluster;
    if cluster.contains(target) { cluster.clone() } else { format!("{target}, {cluster}") }
}

/// Time spent by cluster.
fn phases_table(entries: &[TargetSession<'_>]) -> Markup {
    let rows = html! {
        @for (index, entry) in entries.iter().enumerate() {
            @let earlier_sessions = entries[..index].iter().filter(|other| other.has_same_target_and_cluster(entry)).count();
            @let PhaseDurations { start, parallel, busy, waited, serial, serial_specs, end, .. } = &entry.session.phases;
            tr {
                th.short scope="row" {
                    (escape_unprintable(&cluster_label(entry))) @if earlier_sessions > 0 { " (session " (earlier_sessions + 1) ")" }
                }
                td.number { (format_duration(entry.session.to - entry.session.from)) }
                td.number { (format_duration(*start)) }
                td.number { (format_duration(*parallel)) }
                td.number { (format!("{:.0}%", busy.min(1.0) * 100.0)) }
                td.number { (format_duration(*waited)) }
                td.number { (format_duration(*serial)) @if *serial_specs > 0 { " (" (count(*serial_specs, "spec")) ")" } }
                td.number { (format_duration(*end)) }
            }
        }
    };
    let columns = [
        Column::Text("Cluster"),
        Column::Number("Total"),
        Column::Number("Suite setup"),
        Column::Number("Parallel phase"),
        Column::Number("Process utilization"),
        Column::Number("Waiting for last parallel specs"),
        Column::Number("Serial phase"),
        Column::Number("Suite teardown"),
    ];
    table("Time spent by cluster", &columns, &rows)
}

/// The longest specs on the targets' critical paths.
fn critical_path_table(entries: &[TargetSession<'_>]) -> Markup {
    let critical_sessions = entries.iter().filter(|entry| entry.is_critical);
    let mut specs: Vec<(&TargetSession<'_>, &SpecExecution)> = critical_sessions
        .flat_map(|entry| {
            entry.session.phases.critical.iter().map(move |execution| (entry, *execution))
        })
        .collect();
    specs.sort_by_key(|(entry, execution)| {
        (std::cmp::Reverse(execution.to - execution.from), &*execution.name, &entry.target.name)
    });
    specs.truncate(MAX_LISTED_SPECS);
    let rows = html! {
        @for (entry, execution) in &specs {
            tr {
                th scope="row" { (linked_name(execution)) }
                td.number { (format_duration(execution.to - execution.from)) }
                td.short { (escape_unprintable(&cluster_label(entry))) }
            }
        }
    };
    let columns = [Column::Text("Spec"), Column::Number("Duration"), Column::Text("Cluster")];
    html! {
        p {
            "The critical path is the sequence of specs that determined when the run finished. Speeding them up, or adding a cluster, would shorten the run."
        }
        (table("Longest specs on the critical path", &columns, &rows))
    }
}
