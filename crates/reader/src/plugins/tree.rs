//! Turns a plugin's result file into the item that Sonobuoy writes for it in `sonobuoy_results.yaml`.
//!
//! Sonobuoy copies cases as they are written, so names, repetitions, and order differ from those of [`Test`]s.

use std::io::{BufRead, Read};
use std::path::Path;

use multibeam_conformance::junit::{ElementEvent, Excerpt, XmlElementReader};
use multibeam_files::read_at_most;
use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::ResultFormat;
use multibeam_text::format_error_chain;

use super::{open_as_utf8, read_file};
use crate::cases::{FileResults, merge_tests};
use crate::end::TargetRunStatus;
use crate::error::FileError;
use crate::files::file_name_lossy;
use crate::formats::go::Event;
use crate::limits::{MAX_MANUAL_FILE_BYTES, MAX_TOTAL_CASE_BYTES};
use crate::outcome::Outcome;
use crate::sonobuoy::sonobuoy_results;
use crate::test::Test;

/// The item of one result file. It has failed if the file is unreadable or incomplete, or has a failure that Sonobuoy
/// overlooks.
pub fn file_item(format: ResultFormat, path: &Path) -> SonobuoyItem {
    let name = file_name_lossy(path);
    read_item(format, path, &name).unwrap_or_else(|error| {
        let reason = SonobuoyItem::missing_result(&format_error_chain(&error), "failed");
        SonobuoyItem::with_children(name, vec![reason])
    })
}

fn read_item(format: ResultFormat, path: &Path, name: &str) -> Result<SonobuoyItem, FileError> {
    // This also refuses a line that is too long.
    let mut content = FileResults::default();
    read_file(format, path, &mut content)?;
    let tests = merge_tests(Vec::new(), content.take_tests());
    let mut items = match format {
        ResultFormat::Raw => Vec::new(),
        ResultFormat::Junit => junit_suites(open_as_utf8(path)?)?,
        ResultFormat::Gojson => go_tests(open_as_utf8(path)?)?,
        ResultFormat::Manual => {
            let text = read_at_most(open_as_utf8(path)?, MAX_MANUAL_FILE_BYTES)?;
            match text.and_then(|text| sonobuoy_results(&text).ok()) {
                Some(tree) if tree.items.is_empty() => {
                    return Ok(SonobuoyItem { name: name.to_owned(), ..tree });
                }
                Some(SonobuoyItem { details, items, .. }) => {
                    return Ok(SonobuoyItem { details, ..parent(name, items) });
                }
                None => tests.iter().map(test_item).collect(),
            }
        }
    };
    if !items.iter().any(SonobuoyItem::has_failed) {
        items.extend(tests.iter().filter(|test| test.has_failed()).map(test_item));
        let outcomes = tests.iter().map(|test| (&test.outcome, true));
        // A file without tests is fine if another has some. The plugin's verdict says whether that is so.
        let outcomes = outcomes.chain([(&Outcome::Passed, true)]);
        if let TargetRunStatus::Incomplete(reason) =
            TargetRunStatus::from_outcomes(content.reported_status, outcomes)
        {
            items.push(SonobuoyItem::missing_result(&reason.to_string(), "failed"));
        }
    }
    Ok(parent(name, items))
}

/// A file or suite. One without tests has passed, like that of a Go package without test files.
fn parent(name: &str, items: Vec<SonobuoyItem>) -> SonobuoyItem {
    if items.is_empty() {
        return SonobuoyItem::new(name, "passed");
    }
    SonobuoyItem::with_children(name, items)
}

fn test_item(test: &Test) -> SonobuoyItem {
    let name = test.unqualified_name();
    match test.outcome.failed() {
        None => SonobuoyItem::new(name, "skipped"),
        Some(false) => SonobuoyItem::new(name, "passed"),
        Some(true) => SonobuoyItem {
            details: [("failure".to_owned(), test.message().into())].into(),
            ..SonobuoyItem::new(name, "failed")
        },
    }
}

/// One item for each event that ends a test.
fn go_tests(input: impl BufRead) -> Result<Vec<SonobuoyItem>, FileError> {
    let mut items = Vec::new();
    let mut used = UsedBytes::default();
    for line in input.split(b'\n') {
        let event: Event =
            serde_json::from_str(&String::from_utf8_lossy(&line?)).unwrap_or_default();
        if event.test.is_empty() {
            continue;
        }
        let status = match event.action.as_str() {
            "pass" => "passed",
            "fail" => "failed",
            "skip" => "skipped",
            _ => continue,
        };
        items.push(used.count(SonobuoyItem::new(event.test, status))?);
    }
    Ok(items)
}

/// The outermost suites, each with the cases directly within it.
fn junit_suites(input: impl Read) -> Result<Vec<SonobuoyItem>, FileError> {
    let mut xml = XmlElementReader::new(input);
    let mut suites = Vec::new();
    let mut used = UsedBytes::default();
    while let Some(event) = xml.next_event()? {
        if event == ElementEvent::End || xml.name() != "testsuite" {
            continue;
        }
        let name = match xml.attribute("name") {
            "" => format!("testsuite-{:03}", suites.len() + 1),
            name => name.to_owned(),
        };
        let mut cases = Vec::new();
        while xml.next_event()? == Some(ElementEvent::Start) {
            match xml.name() {
                "testcase" => cases.push(used.count(junit_case(&mut xml)?)?),
                _ => xml.skip_element()?,
            }
        }
        suites.push(used.count(parent(&name, cases))?);
    }
    Ok(suites)
}

/// Reads a `<testcase>` through its end tag.
fn junit_case(xml: &mut XmlElementReader<impl Read>) -> Result<SonobuoyItem, FileError> {
    let mut case = SonobuoyItem::new(xml.attribute("name"), "passed");
    while xml.next_event()? == Some(ElementEvent::Start) {
        let element = xml.name().to_owned();
        let message = xml.attribute("message").to_owned();
        let Excerpt { mut text, left_out } = match element.as_str() {
            "failure" | "error" => {
                if case.status != "skipped" {
                    "failed".clone_into(&mut case.status);
                }
                let failure = xml.read_failure()?;
                Excerpt { text: format!("{message} {}", failure.text).trim().to_owned(), ..failure }
            }
            "system-out" | "system-err" => xml.read_output()?,
            other => {
                if other == "skipped" {
                    "skipped".clone_into(&mut case.status);
                }
                xml.skip_element()?;
                continue;
            }
        };
        if left_out > 0 {
            text += " […]";
        }
        if !text.is_empty() {
            case.details.insert(element, text.into());
        }
    }
    Ok(case)
}

/// The memory that the items of one file have taken so far.
#[derive(Default)]
struct UsedBytes(usize);

impl UsedBytes {
    fn count(&mut self, item: SonobuoyItem) -> Result<SonobuoyItem, FileError> {
        let details = item.details.values().filter_map(|text| text.as_str());
        self.0 += size_of_val(&item) + item.name.len() + details.map(str::len).sum::<usize>();
        let too_large =
            FileError::Limit { most: MAX_TOTAL_CASE_BYTES as u64, what: "bytes of tests" };
        (self.0 <= MAX_TOTAL_CASE_BYTES).then_some(item).ok_or(too_large)
    }
}
