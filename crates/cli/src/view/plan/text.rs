//! `multibeam plan` for people.

use std::io::{self, Write};
use std::time::Duration;

use multibeam_forecast::{Bar, MORE_PROCESSES};
use multibeam_model::{ClusterId, TargetId};

use super::{NO_TIME, PlanView, Row, shards};
use crate::terminal::{Line, Role, Style, clean, count, fit_apart, short};

/// How many groups of the critical path are named.
const NAMED: usize = 5;

/// Columns before a row of the chart.
const MARGIN: usize = 6;

/// Writes the figures of every target and a chart of every cluster.
pub(crate) fn write(
    out: &mut impl Write,
    planned: &PlanView<'_>,
    style: Style,
    width: usize,
) -> io::Result<()> {
    for (id, scenario) in planned.scenario.targets() {
        let name = Line::of(Role::Bold, &scenario.name);
        writeln!(out, "{}", name.paint(style))?;
        if planned.guessed.contains(&id) {
            writeln!(out, "  {:<12}{NO_TIME}", "expected")?;
        } else {
            for line in figures(planned, id, width) {
                writeln!(out, "{}", line.paint(style))?;
            }
        }
        writeln!(out)?;
    }
    if !planned.guessed.is_empty() {
        writeln!(out, "{}", planned.assumptions())?;
        return shards::write_sizes(out, planned.shards);
    }
    for (id, cluster) in planned.scenario.clusters() {
        let processes = planned.processes(id);
        let text = format!(
            "{}  {}, {} MiB",
            clean(&cluster.name),
            count(usize::try_from(processes).unwrap_or(usize::MAX), "process"),
            (processes * planned.process_memory) >> 20
        );
        writeln!(out, "{}", Line::of(Role::Bold, &text).paint(style))?;
        chart(out, planned, id, width)?;
    }
    let scale = format!(
        "{:MARGIN$}0{:>room$}",
        "",
        short(planned.forecast.course.end()),
        room = chart_width(width).saturating_sub(1)
    );
    writeln!(out, "{}", Line::of(Role::Dim, &scale).paint(style))?;
    let memory = planned.process_memory >> 20;
    let note = format!(
        "█ parallel  ▒ serial, alone on its cluster  · waiting\n{}\nMemory: assuming {memory} MiB \
         for each suite process (--process-memory).",
        planned.assumptions()
    );
    writeln!(out, "{}", Line::of(Role::Dim, "").paint(style))?;
    writeln!(out, "{note}")?;
    shards::write(out, planned.shards, planned.forecast.course.end())
}

fn figures(planned: &PlanView<'_>, id: TargetId, width: usize) -> Vec<Line> {
    let target = &planned.forecast.targets[id.0 as usize];
    let mut lines = Vec::new();
    let mut say = |label: &str, text: String| {
        lines.push(Line::of(Role::Plain, &format!("  {label:<12}")).with(Role::Plain, &text));
    };
    say("expected", planned.expected(&planned.scenario.targets[id.0 as usize], target));
    let ratio = target.ratio();
    say(
        "best case",
        format!("{} (lower bound); this plan takes {ratio:.2} times as long", short(target.limit)),
    );
    let gain = |then: Duration| match target.expected.checked_sub(then) {
        Some(less) if less.as_secs() > 0 => format!("{} ({} less)", short(then), short(less)),
        _ => "no gain".to_owned(),
    };
    say("clusters", format!("with one more: {}", gain(target.with_cluster)));
    let more = gain(target.with_processes);
    say("processes", format!("with {MORE_PROCESSES} more on each cluster: {more}"));
    if let Some(then) = planned.without_idle_waits.get(&id).filter(|then| **then < target.expected)
    {
        say("idle waits", format!("with --skip-idle-waits: {}, but not certifiable", gain(*then)));
    }
    let path = &target.critical;
    let serial: Duration = path.iter().filter(|bar| bar.serial).map(Bar::length).sum();
    let parallel: Duration = path.iter().filter(|bar| !bar.serial).map(Bar::length).sum();
    let on = path.first().and_then(|bar| planned.scenario.clusters.get(bar.cluster.0 as usize));
    let on = on.map_or(String::new(), |cluster| format!(" on {}", clean(&cluster.name)));
    let parts = [(parallel, "parallel"), (serial, "serial")];
    let parts = parts.iter().filter(|(time, _)| !time.is_zero());
    let parts: Vec<String> = parts.map(|(time, what)| format!("{} {what}", short(*time))).collect();
    say("bottleneck", format!("{}{on}", parts.join(", then ")));
    let mut longest: Vec<&Bar> = path.iter().collect();
    longest.sort_by_key(|bar| std::cmp::Reverse(bar.length()));
    longest.truncate(NAMED);
    longest.sort_by_key(|bar| bar.from);
    let names: Vec<String> = longest.iter().map(|bar| clean(&planned.name(bar))).collect();
    // The margin, the length, and the gap between them.
    let names = fit_apart(&names, width.saturating_sub(13));
    for (bar, name) in longest.iter().zip(names) {
        lines.push(Line::of(Role::Dim, &format!("    {:>7}  {name}", short(bar.length()))));
    }
    lines
}

fn chart_width(width: usize) -> usize {
    width.saturating_sub(MARGIN + 1).clamp(20, 200)
}

/// One line for each process. A column shows what the process does for most of that time.
fn chart(
    out: &mut impl Write,
    planned: &PlanView<'_>,
    cluster: ClusterId,
    width: usize,
) -> io::Result<()> {
    let columns = chart_width(width);
    let step = planned.forecast.course.end().as_secs_f64() / columns as f64;
    for (index, row) in planned.rows(cluster).iter().enumerate() {
        let cells: String =
            (0..columns).map(|column| cell(row, column as f64 * step, step)).collect();
        writeln!(out, "{:>4}  {}", index + 1, cells.trim_end())?;
    }
    Ok(())
}

fn cell(row: &Row<'_>, from: f64, step: f64) -> char {
    let share = |serial: bool| -> f64 {
        let bars = row.bars.iter().filter(|bar| bar.serial == serial);
        let inside = bars.map(|bar| {
            let (begin, end) = (bar.from.as_secs_f64(), bar.to.as_secs_f64());
            (end.min(from + step) - begin.max(from)).max(0.0)
        });
        inside.sum::<f64>() / step.max(f64::MIN_POSITIVE)
    };
    let over = row.bars.iter().all(|bar| bar.to.as_secs_f64() <= from);
    let idle = if over { ' ' } else { '·' };
    match (share(false), share(true)) {
        (parallel, serial) if parallel.max(serial) < 0.5 => idle,
        (parallel, serial) if parallel >= serial => '█',
        _ => '▒',
    }
}
