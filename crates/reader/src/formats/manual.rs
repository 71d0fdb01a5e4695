//! Parses Sonobuoy's `manual` result format: a YAML tree of items, whose leaves are tests.

use std::io::Read;

use multibeam_conformance::limits::MAX_FAILURE_TEXT_BYTES;
use multibeam_files::read_at_most;
use multibeam_model::SpecState;
use serde::Deserialize;
use serde_json::Value;

use crate::cases::FileResults;
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::FileError;
use crate::limits::{MAX_MANUAL_FILE_BYTES, MAX_MANUAL_YAML_NODES};
use crate::outcome::Outcome;
use crate::test::{Test, TestRole};

#[derive(Default, Deserialize)]
#[serde(default)]
struct Item {
    name: Option<String>,
    status: Option<String>,
    details: Option<Details>,
    items: Option<Vec<Option<Item>>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Details {
    failure: Value,
    error: Value,
    output: Value,
    system_out: Value,
}

/// Records whether any leaf had a status that is not a test outcome.
#[derive(Default)]
struct OtherStatuses {
    /// A plugin-specific status, such as `complete`.
    has_custom: bool,
    /// A status that is missing or `unknown`.
    has_unknown: bool,
}

/// Adds the tests in a file to `content`. Returns whether any item has a plugin-specific status: such a plugin may only
/// collect data, and rightly have no tests.
pub(crate) fn read(input: impl Read, content: &mut FileResults) -> Result<bool, FileError> {
    let too_large = FileError::Limit { most: MAX_MANUAL_FILE_BYTES, what: "bytes" };
    let text =
        std::io::read_to_string(&*read_at_most(input, MAX_MANUAL_FILE_BYTES)?.ok_or(too_large)?)?;
    let options = serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_nodes: MAX_MANUAL_YAML_NODES, max_events: 2 * MAX_MANUAL_YAML_NODES },
        with_snippet: false,
    };
    let documents: Vec<Item> = serde_saphyr::from_str_multiple_with_options(&text, options)
        .map_err(|error| FileError::Yaml(error.to_string()))?;
    let mut other_statuses = OtherStatuses::default();
    // An empty file counts as one result with an unknown status.
    let count = documents.len().max(1);
    for mut root in documents.into_iter().chain([Item::default()]).take(count) {
        // The root's name is the plugin's, so drop it unless the root is the only test.
        if root.items.iter().flatten().flatten().next().is_some() {
            root.name = None;
        }
        add_item(root, "", content, &mut other_statuses)?;
    }
    if other_statuses.has_unknown && !other_statuses.has_custom {
        content.merge_status(ReportedRunStatus::Incomplete(IncompleteReason::NotUnderstood));
    }
    Ok(other_statuses.has_custom)
}

fn add_item(
    item: Item,
    parent_name: &str,
    content: &mut FileResults,
    other_statuses: &mut OtherStatuses,
) -> Result<(), FileError> {
    let item_name = item.name.unwrap_or_default();
    let name = [
        parent_name,
        if parent_name.is_empty() || item_name.is_empty() { "" } else { " / " },
        &item_name,
    ]
    .concat();
    let mut children = item.items.into_iter().flatten().flatten().peekable();
    if children.peek().is_some() {
        return children.try_for_each(|item| add_item(item, &name, content, other_statuses));
    }
    let Details { failure, error, output, system_out } = item.details.unwrap_or_default();
    let message = [failure, error, output, system_out].into_iter().find(|value| !value.is_null());
    let message =
        message.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    let message = multibeam_text::truncate_to_bytes(
        message.as_deref().unwrap_or_default(),
        MAX_FAILURE_TEXT_BYTES,
    )
    .to_owned();
    let outcome = match item.status.unwrap_or_default().to_lowercase().as_str() {
        "passed" | "pass" => Outcome::Passed,
        "failed" | "fail" | "failure" | "error" => Outcome::failure(SpecState::Failed),
        "timeout" => Outcome::failure(SpecState::TimedOut),
        "skipped" | "skip" => Outcome::SKIPPED,
        other => {
            let is_unknown = ["", "unknown"].contains(&other);
            other_statuses.has_unknown |= is_unknown;
            other_statuses.has_custom |= !is_unknown;
            return Ok(());
        }
    };
    content.add(Test::new(name, TestRole::Test, outcome).with_failure(&message, None), None)
}
