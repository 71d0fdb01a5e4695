//! The block that identifies a spec: its texts, labels, constraints, and location.

use super::go_text::indented;
use super::palette::highlight;
use super::{Dialect, Palette};
use crate::report::{FailureContext, Location, SpecReport};

/// The locations in the block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShownLocation {
    /// The location of the leaf, and also that of the failed node if it is a different one.
    Node,
    /// The line that failed.
    Failure,
    /// The location of each container and of the leaf, as with `-vv`.
    Each,
}

/// A container, the leaf, or a failed node outside of all containers.
struct Level<'a> {
    text: String,
    location: Option<&'a Location>,
    /// The level's labels, and its version constraints.
    lists: [&'a [String]; 2],
}

/// The texts of the spec with the failed node marked, then the labels and constraints, then the location.
pub(super) fn block(
    report: &SpecReport,
    place: ShownLocation,
    dialect: Dialect,
    palette: Palette,
) -> String {
    let (levels, marked) = levels(report, palette);
    let marked_style = format!("{} bold", highlight(report.state));
    let mut out = String::new();
    if place == ShownLocation::Each {
        for (index, Level { text, location, lists }) in levels.into_iter().enumerate() {
            out += &indent(
                index,
                &if index == marked { palette.paint(&marked_style, text) } else { text },
            );
            out.extend(lists.map(|items| list(items, palette)));
            let location = palette.paint("gray", location.cloned().unwrap_or_default());
            out += &format!("\n{}\n", indent(index, &location));
        }
        return out;
    }
    for (index, level) in levels.iter().enumerate() {
        let style = if index == marked { &marked_style } else { ["/", "gray"][index % 2] };
        out.extend([if index > 0 { " " } else { "" }, &palette.codes(style), &level.text]);
    }
    out.extend([palette.codes("/"), list(&report.labels(), palette)]);
    if dialect.constraints() {
        out += &list(&report.sem_ver_constraints(), palette);
    }
    let components = report.component_sem_ver_constraints();
    if dialect.component_constraints() && !components.is_empty() {
        out += &list(&[component_list(components)], palette);
    }
    out + "\n" + &last_lines(report, place, palette)
}

/// The levels of a spec from the outside in, and the index of the one that has failed, or else of the leaf.
fn levels(report: &SpecReport, palette: Palette) -> (Vec<Level<'_>>, usize) {
    let containers = report.container_hierarchy_texts.iter().enumerate();
    let mut levels = Vec::from_iter(containers.map(|(index, text)| {
        Level {
            text: text.clone(),
            location: report.container_hierarchy_locations.get(index),
            lists: [
                &report.container_hierarchy_labels,
                &report.container_hierarchy_sem_ver_constraints,
            ]
            .map(|lists| lists.get(index).and_then(Option::as_deref).unwrap_or_default()),
        }
    }));
    let (failure, leaf) = (&report.failure, levels.len());
    let shows_type = report.leaf_node_type.is_suite_level()
        || failure.failure_node_context == FailureContext::LeafNode;
    levels.push(Level {
        text: if shows_type {
            format!("[{}] {}", report.leaf_node_type, report.leaf_node_text)
        } else {
            palette.apply(&report.leaf_node_text).into_owned()
        },
        location: Some(&report.leaf_node_location),
        lists: [&report.leaf_node_labels, &report.leaf_node_sem_ver_constraints],
    });
    let marked = match failure.failure_node_context {
        FailureContext::Invalid | FailureContext::LeafNode => return (levels, leaf),
        FailureContext::InContainer => failure.failure_node_container_index,
        FailureContext::TopLevel => {
            levels.insert(
                0,
                Level { text: "TOP-LEVEL".to_owned(), location: None, lists: [&[], &[]] },
            );
            0
        }
    };
    if let Some(level) = levels.get_mut(marked) {
        level.text += &format!(" [{}]", failure.failure_node_type);
        level.location = Some(&failure.failure_node_location);
    }
    (levels, marked)
}

/// The location below the texts, without a line end.
fn last_lines(report: &SpecReport, place: ShownLocation, palette: Palette) -> String {
    let (failure, leaf) = (&report.failure, &report.leaf_node_location);
    let node = &failure.failure_node_location;
    if place == ShownLocation::Failure {
        palette.paint("gray", &failure.location)
    } else if failure.failure_node_context == FailureContext::LeafNode {
        palette.paint("gray", node)
    } else if node.is_zero() || node == leaf {
        palette.paint("gray", leaf)
    } else {
        let kind =
            palette.paint(highlight(report.state), format_args!("[{}]", failure.failure_node_type));
        let leaf = palette.paint("gray", format_args!("[{}] {leaf}", report.leaf_node_type));
        indent(1, &format!("{kind} {}\n{leaf}", palette.paint("gray", node)))
    }
}

fn indent(levels: usize, text: &str) -> String {
    String::from_utf8_lossy(&indented(levels, text.as_bytes())).into_owned()
}

/// ` [one, two]`, or nothing without items.
fn list(items: &[impl std::borrow::Borrow<str>], palette: Palette) -> String {
    if items.is_empty() {
        return String::new();
    }
    format!(" {}", palette.paint("coral", format_args!("[{}]", items.join(", "))))
}

/// `component: [>= 1.0.0 < 2.0.0], other: [...]`.
pub(super) fn component_list<'a>(
    components: impl IntoIterator<Item = (&'a str, Vec<&'a str>)>,
) -> String {
    let items = components
        .into_iter()
        .map(|(component, constraints)| format!("{component}: [{}]", constraints.join(" ")));
    items.collect::<Vec<_>>().join(", ")
}
