//! Builds the test cases of `sonobuoy_results.yaml` from Ginkgo's JSON report, as Sonobuoy would from the JUnit file.
//! Only failed specs have their output, of which the archive's JUnit file has all.

use std::io::{BufReader, Read};

use multibeam_ginkgo::render::ReportDialect;
use multibeam_ginkgo::render::junit::{Outcome, case_name_and_outcome, timeline_text};
use multibeam_ginkgo::report::{GoTime, SpecReport, read_reports};
use multibeam_ginkgo::spec::full_text;
use serde_json::Value;

use super::item::SonobuoyItem;
use crate::error::ExportError;

/// Longer failure texts are truncated.
const MAX_FAILURE_BYTES: usize = 64 << 10;

/// The order of JUnit cases: full text, then start time.
type SortKey = (String, GoTime);

/// Builds Sonobuoy's result tree: a file item, containing a suite item, containing the cases in JUnit order. `dialect`
/// is the suite's Ginkgo version. Also returns whether the suite has stopped at a failure, or run out of time.
pub(super) fn junit_file_item(
    report: &mut dyn Read,
    dialect: ReportDialect,
) -> Result<(SonobuoyItem, bool), ExportError> {
    let mut cases: Vec<(SortKey, SonobuoyItem)> = Vec::new();
    let mut last_error = None;
    let suites =
        read_reports(BufReader::new(report), |spec: SpecReport| match case_item(&spec, dialect) {
            Ok(item) => {
                let texts = &spec.container_hierarchy_texts;
                let text = full_text(texts, &spec.leaf_node_text, dialect.version());
                cases.push(((text, spec.start_time), item));
            }
            Err(error) => last_error = Some(error),
        })?;
    if let Some(error) = last_error {
        return Err(error);
    }
    cases.sort_by(|((a, start_a), _), ((b, start_b), _)| {
        a.cmp(b).then_with(|| start_a.cmp_instant(start_b))
    });
    let name = suites.first().map(|suite| suite.suite_description.clone()).unwrap_or_default();
    let suite =
        SonobuoyItem::with_children(name, cases.into_iter().map(|(_, item)| item).collect());
    let file = SonobuoyItem::with_children("junit_01.xml", vec![suite]);
    let has_stopped_itself = suites.iter().any(|suite| {
        let timeout = suite.suite_config.other.get("Timeout").and_then(Value::as_i64);
        suite.suite_config.fail_fast && file.has_failed()
            || timeout.is_some_and(|timeout| (1..=suite.run_time).contains(&timeout))
    });
    Ok((file.with("file", "results/global/junit_01.xml").with("type", "file"), has_stopped_itself))
}

fn case_item(spec: &SpecReport, dialect: ReportDialect) -> Result<SonobuoyItem, ExportError> {
    let (name, outcome) = case_name_and_outcome(spec, dialect)?;
    Ok(match outcome {
        Outcome::Passed => SonobuoyItem::new(name, "passed"),
        Outcome::Skipped(_) => SonobuoyItem::new(name, "skipped"),
        Outcome::Failed { element, text, .. } => {
            let timeline = timeline_text(spec, dialect)?;
            let texts = [
                (element, &text[..]),
                ("system-out", spec.captured_std_out_err.as_bytes()),
                ("system-err", &timeline),
            ];
            let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
            let details =
                texts.map(|(key, text)| (key.to_owned(), truncate(text).into())).collect();
            SonobuoyItem { details, ..SonobuoyItem::new(name, "failed") }
        }
    })
}

fn truncate(text: &[u8]) -> String {
    let kept = String::from_utf8_lossy(&text[..text.len().min(MAX_FAILURE_BYTES)]);
    let ellipsis = if text.len() > MAX_FAILURE_BYTES { " […]" } else { "" };
    format!("{}{ellipsis}", kept.trim())
}
