//! `sonobuoy_results.yaml`, which Sonobuoy makes from a JUnit file when a plugin is done. It does not have
//! the output of the specs, which is in the JUnit file beside it.

use std::io::{BufReader, Read};

use multibeam_ginkgo::render::Dialect;
use multibeam_ginkgo::render::junit::{Outcome, case};
use multibeam_ginkgo::report::{GoTime, SpecReport, read_reports};
use multibeam_ginkgo::spec::full_text;

use super::item::Item;
use crate::error::ExportError;

/// The longest text of a failure, in bytes. The rest is cut off.
const MAX_TEXT: usize = 64 << 10;

/// What JUnit files are sorted by.
type SortKey = (String, GoTime);

/// The tree for a report: file, suite, cases in the order of the JUnit file.
pub(super) fn junit_file(report: &mut dyn Read, dialect: Dialect) -> Result<Item, ExportError> {
    let mut cases: Vec<(SortKey, Item)> = Vec::new();
    let mut wrong = None;
    let suites =
        read_reports(BufReader::new(report), |spec: SpecReport| match item(&spec, dialect) {
            Ok(item) => {
                let texts = &spec.container_hierarchy_texts;
                let text = full_text(texts, &spec.leaf_node_text, dialect.version());
                cases.push(((text, spec.start_time), item));
            }
            Err(error) => wrong = Some(error),
        })?;
    if let Some(error) = wrong {
        return Err(error);
    }
    cases.sort_by(|((a, begun), _), ((b, begun_b), _)| {
        a.cmp(b).then_with(|| begun.cmp_instant(begun_b))
    });
    let name = suites.first().map(|suite| suite.suite_description.clone()).unwrap_or_default();
    let suite = Item::over(name, cases.into_iter().map(|(_, item)| item).collect());
    let file = Item::over("junit_01.xml", vec![suite]);
    Ok(file.with("file", "results/global/junit_01.xml").with("type", "file"))
}

fn item(spec: &SpecReport, dialect: Dialect) -> Result<Item, ExportError> {
    let (name, outcome) = case(spec, dialect)?;
    Ok(match outcome {
        Outcome::Passed => Item::new(name, "passed"),
        Outcome::Skipped(_) => Item::new(name, "skipped"),
        Outcome::Failed { element, text, .. } => {
            let details = [(element.to_owned(), cut(&text).into())].into();
            Item { details, ..Item::new(name, "failed") }
        }
    })
}

fn cut(text: &[u8]) -> String {
    let whole = String::from_utf8_lossy(&text[..text.len().min(MAX_TEXT)]);
    let rest = if text.len() > MAX_TEXT { " […]" } else { "" };
    format!("{}{rest}", whole.trim())
}
