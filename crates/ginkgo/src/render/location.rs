//! Renders the block that identifies a spec in Ginkgo's console output: its texts, labels, constraints, and location.

use super::go_text::indented;
use super::palette::state_style;
use super::{Palette, ReportDialect};
use crate::report::{FailureContext, Location, SpecReport};

/// Which source locations the block shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShownLocation {
    /// The location of the leaf, and also that of the failed node if it is a different one.
    Node,
    /// The line that failed.
    Failure,
    /// The location of each container and of the leaf, as with `-vv`.
    EveryLevel,
}

/// One level of a spec's hierarchy: a container, the leaf (such as the `It`), or a failed top-level setup node.
struct Level<'a> {
    text: String,
    location: Option<&'a Location>,
    labels_and_constraints: [&'a [String]; 2],
}

/// The texts of the spec with the failed node marked, then the labels and constraints, then the location.
pub(super) fn format_spec_block(
    report: &SpecReport,
    shown_location: ShownLocation,
    dialect: ReportDialect,
    palette: Palette,
) -> String {
    let (levels, highlighted_index) = levels(report, palette);
    let highlight_style = format!("{} bold", state_style(report.state));
    let mut out = String::new();
    if shown_location == ShownLocation::EveryLevel {
        for (index, Level { text, location, labels_and_constraints: lists }) in
            levels.into_iter().enumerate()
        {
            out += &indent(
                index,
                &if index == highlighted_index {
                    palette.paint(&highlight_style, text)
                } else {
                    text
                },
            );
            out.extend(lists.map(|items| bracketed_list(items, palette)));
            let location = palette.paint("gray", location.cloned().unwrap_or_default());
            out += &format!("\n{}\n", indent(index, &location));
        }
        return out;
    }
    for (index, level) in levels.iter().enumerate() {
        let style =
            if index == highlighted_index { &highlight_style } else { ["/", "gray"][index % 2] };
        out.extend([if index > 0 { " " } else { "" }, &palette.escape_codes(style), &level.text]);
    }
    out.extend([palette.escape_codes("/"), bracketed_list(&report.labels(), palette)]);
    if dialect.has_semver_constraints() {
        out += &bracketed_list(&report.sem_ver_constraints(), palette);
    }
    let components = report.component_sem_ver_constraints();
    if dialect.has_component_constraints() && !components.is_empty() {
        out += &bracketed_list(&[format_component_constraints(components)], palette);
    }
    out + "\n" + &location_lines(report, shown_location, palette)
}

/// The levels of a spec, outermost first, and the index of the level to highlight: the failed level, or else the leaf.
fn levels(report: &SpecReport, palette: Palette) -> (Vec<Level<'_>>, usize) {
    let containers = report.container_hierarchy_texts.iter().enumerate();
    let mut levels: Vec<_> = containers
        .map(|(index, text)| Level {
            text: text.clone(),
            location: report.container_hierarchy_locations.get(index),
            labels_and_constraints: [
                &report.container_hierarchy_labels,
                &report.container_hierarchy_sem_ver_constraints,
            ]
            .map(|lists| lists.get(index).and_then(Option::as_deref).unwrap_or_default()),
        })
        .collect();
    let failure = &report.failure;
    let leaf_index = levels.len();
    let shows_type = report.leaf_node_type.is_suite_level()
        || failure.failure_node_context == FailureContext::LeafNode;
    levels.push(Level {
        text: if shows_type {
            format!("[{}] {}", report.leaf_node_type, report.leaf_node_text)
        } else {
            palette.expand_tags(&report.leaf_node_text).into_owned()
        },
        location: Some(&report.leaf_node_location),
        labels_and_constraints: [&report.leaf_node_labels, &report.leaf_node_sem_ver_constraints],
    });
    let highlighted_index = match failure.failure_node_context {
        FailureContext::Invalid | FailureContext::LeafNode => return (levels, leaf_index),
        FailureContext::InContainer => failure.failure_node_container_index,
        FailureContext::TopLevel => {
            levels.insert(
                0,
                Level {
                    text: "TOP-LEVEL".to_owned(),
                    location: None,
                    labels_and_constraints: [&[], &[]],
                },
            );
            0
        }
    };
    if let Some(level) = levels.get_mut(highlighted_index) {
        level.text += &format!(" [{}]", failure.failure_node_type);
        level.location = Some(&failure.failure_node_location);
    }
    (levels, highlighted_index)
}

/// The location below the texts, without a line end.
fn location_lines(report: &SpecReport, shown_location: ShownLocation, palette: Palette) -> String {
    let failure = &report.failure;
    let leaf = &report.leaf_node_location;
    let failed_node = &failure.failure_node_location;
    if shown_location == ShownLocation::Failure {
        palette.paint("gray", &failure.location)
    } else if failure.failure_node_context == FailureContext::LeafNode {
        palette.paint("gray", failed_node)
    } else if failed_node.is_zero() || failed_node == leaf {
        palette.paint("gray", leaf)
    } else {
        let node_type_label = palette
            .paint(state_style(report.state), format_args!("[{}]", failure.failure_node_type));
        let leaf = palette.paint("gray", format_args!("[{}] {leaf}", report.leaf_node_type));
        indent(1, &format!("{node_type_label} {}\n{leaf}", palette.paint("gray", failed_node)))
    }
}

fn indent(levels: usize, text: &str) -> String {
    String::from_utf8_lossy(&indented(levels, text.as_bytes())).into_owned()
}

/// ` [one, two]`, or nothing without items.
fn bracketed_list(items: &[impl std::borrow::Borrow<str>], palette: Palette) -> String {
    if items.is_empty() {
        return String::new();
    }
    format!(" {}", palette.paint("coral", format_args!("[{}]", items.join(", "))))
}

/// Formats version constraints by component: `component: [>= 1.0.0 < 2.0.0], other: [...]`.
pub(super) fn format_component_constraints<'a>(
    components: impl IntoIterator<Item = (&'a str, Vec<&'a str>)>,
) -> String {
    let items = components
        .into_iter()
        .map(|(component, constraints)| format!("{component}: [{}]", constraints.join(" ")));
    items.collect::<Vec<_>>().join(", ")
}
