//! The text output of `multibeam plan`. The forecast's `course` is a simulated run, in which each bar is one execution
//! of a group: a single spec or an `Ordered` container.

use std::io::{self, Write};
use std::time::Duration;

use multibeam_forecast::{GroupExecution, WHAT_IF_EXTRA_PROCESSES};
use multibeam_model::{ClusterId, TargetId};

use super::{PlanView, ProcessRow, shards, unknown_time_text};
use crate::terminal::{
    Line, Role, Style, count, sanitize_line, short_duration, shorten_keeping_distinct,
};

/// How many groups of the critical path are named.
const MAX_CRITICAL_GROUPS: usize = 5;

/// Columns before a row of the chart.
const MARGIN: usize = 6;

/// Writes the estimates for every target and a chart for every cluster.
pub(crate) fn write(
    out: &mut impl Write,
    plan: &PlanView<'_>,
    style: Style,
    width: usize,
) -> io::Result<()> {
    for (id, scenario) in plan.scenario.targets() {
        let name = Line::styled(Role::Bold, &scenario.name);
        writeln!(out, "{}", name.paint(style))?;
        if plan.guessed_targets.contains(&id) {
            writeln!(out, "  {:<12}{}", "expected", unknown_time_text())?;
        } else {
            for line in estimate_lines(plan, id, width) {
                writeln!(out, "{}", line.paint(style))?;
            }
        }
        writeln!(out)?;
    }
    if !plan.guessed_targets.is_empty() {
        writeln!(out, "{}", plan.assumptions())?;
        return shards::write_sizes(out, plan.shards);
    }
    for (id, cluster) in plan.scenario.clusters() {
        let processes = plan.peak_processes(id);
        let text = format!(
            "{}  {}, {} MiB",
            sanitize_line(&cluster.name),
            count(usize::try_from(processes).unwrap_or(usize::MAX), "process"),
            (processes * plan.process_memory) >> 20
        );
        writeln!(out, "{}", Line::styled(Role::Bold, &text).paint(style))?;
        write_chart(out, plan, id, width)?;
    }
    let scale = format!(
        "{:MARGIN$}0{:>room$}",
        "",
        short_duration(plan.forecast.course.end()),
        room = chart_width(width).saturating_sub(1)
    );
    writeln!(out, "{}", Line::styled(Role::Dim, &scale).paint(style))?;
    let memory = plan.process_memory >> 20;
    let note = format!(
        "█ parallel  ▒ serial, alone on its cluster  · waiting\n{}\nMemory: assuming {memory} MiB \
         for each suite process (--process-memory).",
        plan.assumptions()
    );
    writeln!(out, "{}", Line::styled(Role::Dim, "").paint(style))?;
    writeln!(out, "{note}")?;
    shards::write(out, plan.shards, plan.forecast.course.end())
}

/// The lines for one target: its expected duration, its lower bound, the time that more resources would save, and the
/// longest groups on its critical path.
fn estimate_lines(plan: &PlanView<'_>, id: TargetId, width: usize) -> Vec<Line> {
    let target = &plan.forecast.targets[id.0 as usize];
    let mut lines = Vec::new();
    let mut add_row = |label: &str, text: String| {
        lines.push(Line::styled(Role::Plain, &format!("  {label:<12}")).with(Role::Plain, &text));
    };
    add_row("expected", plan.expected_time_text(&plan.scenario.targets[id.0 as usize], target));
    let ratio = target.ratio();
    add_row(
        "best case",
        format!(
            "{} (lower bound); this plan takes {ratio:.2} times as long",
            short_duration(target.limit)
        ),
    );
    let describe_saving = |alternative: Duration| match target.expected.checked_sub(alternative) {
        Some(saving) if saving.as_secs() > 0 => {
            format!("{} ({} less)", short_duration(alternative), short_duration(saving))
        }
        _ => "no gain".to_owned(),
    };
    add_row("clusters", format!("with one more: {}", describe_saving(target.with_cluster)));
    let with_more_processes = describe_saving(target.with_processes);
    add_row(
        "processes",
        format!("with {WHAT_IF_EXTRA_PROCESSES} more on each cluster: {with_more_processes}"),
    );
    if let Some(alternative) =
        plan.ends_without_idle_waits.get(&id).filter(|alternative| **alternative < target.expected)
    {
        add_row(
            "idle waits",
            format!(
                "with --skip-idle-waits: {}, but not certifiable",
                describe_saving(*alternative)
            ),
        );
    }
    let critical_path = &target.critical;
    let serial: Duration =
        critical_path.iter().filter(|bar| bar.serial).map(GroupExecution::length).sum();
    let parallel: Duration =
        critical_path.iter().filter(|bar| !bar.serial).map(GroupExecution::length).sum();
    let location =
        critical_path.first().and_then(|bar| plan.scenario.clusters.get(bar.cluster.0 as usize));
    let location =
        location.map_or(String::new(), |cluster| format!(" on {}", sanitize_line(&cluster.name)));
    let parts = [(parallel, "parallel"), (serial, "serial")];
    let parts = parts.iter().filter(|(time, _)| !time.is_zero());
    let parts: Vec<String> =
        parts.map(|(time, phase)| format!("{} {phase}", short_duration(*time))).collect();
    add_row("bottleneck", format!("{}{location}", parts.join(", then ")));
    let mut longest: Vec<&GroupExecution> = critical_path.iter().collect();
    longest.sort_by_key(|bar| std::cmp::Reverse(bar.length()));
    longest.truncate(MAX_CRITICAL_GROUPS);
    longest.sort_by_key(|bar| bar.from);
    let names: Vec<String> = longest.iter().map(|bar| sanitize_line(&plan.bar_name(bar))).collect();
    // 13 columns hold the margin, the duration, and the gap before the name.
    let names = shorten_keeping_distinct(&names, width.saturating_sub(13));
    for (bar, name) in longest.iter().zip(names) {
        lines.push(Line::styled(
            Role::Dim,
            &format!("    {:>7}  {name}", short_duration(bar.length())),
        ));
    }
    lines
}

fn chart_width(width: usize) -> usize {
    width.saturating_sub(MARGIN + 1).clamp(20, 200)
}

/// Writes a cluster's timeline with one line per process. Each column is a time slice, and shows the process's main
/// activity in it.
fn write_chart(
    out: &mut impl Write,
    plan: &PlanView<'_>,
    cluster: ClusterId,
    width: usize,
) -> io::Result<()> {
    let columns = chart_width(width);
    let step = plan.forecast.course.end().as_secs_f64() / columns as f64;
    for (index, row) in plan.process_rows(cluster).iter().enumerate() {
        let cells: String =
            (0..columns).map(|column| cell(row, column as f64 * step, step)).collect();
        writeln!(out, "{:>4}  {}", index + 1, cells.trim_end())?;
    }
    Ok(())
}

/// The chart character for the time slice that starts at `from` and lasts `step` seconds.
fn cell(row: &ProcessRow<'_>, from: f64, step: f64) -> char {
    let busy_fraction = |serial: bool| -> f64 {
        let bars = row.bars.iter().filter(|bar| bar.serial == serial);
        let overlaps = bars.map(|bar| {
            let start = bar.from.as_secs_f64();
            let end = bar.to.as_secs_f64();
            (end.min(from + step) - start.max(from)).max(0.0)
        });
        overlaps.sum::<f64>() / step.max(f64::MIN_POSITIVE)
    };
    let is_finished = row.bars.iter().all(|bar| bar.to.as_secs_f64() <= from);
    let idle = if is_finished { ' ' } else { '·' };
    match (busy_fraction(false), busy_fraction(true)) {
        (parallel, serial) if parallel.max(serial) < 0.5 => idle,
        (parallel, serial) if parallel >= serial => '█',
        _ => '▒',
    }
}
