//! The text output of `multibeam list`.

use std::io::{self, Write};

use multibeam_ginkgo::catalog::{Catalog, SpecIndex};

use super::counts::{Counts, by_frequency};
use super::{ListedSuite, group_members, selected_indices};
use crate::terminal::{Line, Role, Style, count, shown_path};

/// How many digits of a digest are shown: enough to tell two suites apart.
const DIGEST_PREFIX_LEN: usize = 12;

/// Writes every suite with its targets, counts, and specs.
pub(crate) fn write(
    out: &mut impl Write,
    suites: &[ListedSuite<'_>],
    only_counts: bool,
    style: Style,
) -> io::Result<()> {
    for (index, listed) in suites.iter().enumerate() {
        if index > 0 {
            writeln!(out)?;
        }
        let counts = Counts::new(&listed.catalog);
        for line in header_lines(listed, &counts) {
            writeln!(out, "{}", line.paint(style))?;
        }
        if !only_counts {
            write_specs(out, &listed.catalog, style)?;
        }
    }
    Ok(())
}

fn header_lines(listed: &ListedSuite<'_>, counts: &Counts) -> Vec<Line> {
    let catalog = &listed.catalog;
    let mut lines = Vec::new();
    for target in &listed.targets {
        let mut line = Line::styled(Role::Bold, &target.name);
        let labels = target.labels.iter().map(|(key, value)| format!("{key}={value}"));
        let labels: Vec<String> = labels.collect();
        line.push(Role::Dim, &format!("  {}", labels.join(" ")));
        lines.push(line);
    }
    lines.push(
        Line::styled(Role::Plain, "  suite    ")
            .with(Role::Plain, &shown_path(&listed.suite.binary)),
    );
    let digest = catalog.suite_digest.get(..DIGEST_PREFIX_LEN).unwrap_or(&catalog.suite_digest);
    let version = catalog.suite_version.as_deref().map(|v| format!("{v}, ")).unwrap_or_default();
    let text = format!("  version  {version}Ginkgo {}, sha256 {digest}", catalog.ginkgo);
    lines.push(Line::styled(Role::Plain, &text));
    let mut line = Line::styled(Role::Plain, "  specs    ");
    line.push(Role::Good, &counts.selected.to_string());
    let mut text = format!(" of {} selected", counts.total);
    text += &format!(": {}", count(counts.parallel_groups, "parallel group"));
    text += &format!(", {}", count(counts.serial, "serial spec"));
    if counts.pending > 0 {
        text += &format!("; {} pending", counts.pending);
    }
    line.push(Role::Plain, &text);
    lines.push(line);

    // Newer suites use Ginkgo labels, older ones use `[tags]` in spec names, and some use both. Omit labels that repeat
    // a tag.
    let is_not_also_a_tag = |label: &&(&str, usize)| {
        !counts.sigs.contains_key(label.0) && !counts.tags.contains_key(label.0)
    };
    let labels: Vec<(&str, usize)> = by_frequency(&counts.labels);
    let labels: Vec<(&str, usize)> = labels.iter().filter(is_not_also_a_tag).copied().collect();
    // Omit tags with spaces. They name storage drivers and test patterns, and are not used to select specs.
    let tags = by_frequency(&counts.tags);
    let tags: Vec<(&str, usize)> = tags.into_iter().filter(|(tag, _)| !tag.contains(' ')).collect();
    for (title, list) in [("SIGs", by_frequency(&counts.sigs)), ("tags", tags), ("labels", labels)]
    {
        for (index, (name, number)) in list.iter().enumerate() {
            let title = if index == 0 { title } else { "" };
            lines.push(
                Line::styled(Role::Plain, &format!("  {title:<7}{number:>6}  "))
                    .with(Role::Plain, name),
            );
        }
    }
    lines
}

fn write_specs(out: &mut impl Write, catalog: &Catalog, style: Style) -> io::Result<()> {
    writeln!(out)?;
    for index in selected_indices(catalog) {
        let serial = catalog.runs_exclusively(index);
        let mut line = Line::styled(Role::Warn, if serial { "  serial " } else { "         " });
        line.push(Role::Dim, group_mark(catalog, index));
        line.push(Role::Plain, &catalog.full_text(index));
        writeln!(out, "{}", line.paint(style))?;
    }
    Ok(())
}

/// This spec's segment of the bracket that marks an `Ordered` container, whose specs run in sequence on one process.
/// Blank for a spec that is scheduled alone.
fn group_mark(catalog: &Catalog, index: SpecIndex) -> &'static str {
    let group = group_members(catalog, catalog.spec(index).placement).iter().copied();
    let group: Vec<SpecIndex> =
        group.filter(|member| catalog.spec(*member).is_selected()).collect();
    match (group.first(), group.last()) {
        (first, last) if first == last => "  ",
        (Some(first), _) if *first == index => "┌ ",
        (_, Some(last)) if *last == index => "└ ",
        _ => "│ ",
    }
}
