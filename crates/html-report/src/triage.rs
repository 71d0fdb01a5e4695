//! The findings on flaky specs and known failures, for the report and the summaries.

use multibeam_html::State;
use multibeam_html::document::{Block, Document, Item};
use multibeam_run_format::Conclusion;
use multibeam_run_format::summary::Summary;
use multibeam_run_format::triage::TriageRow;
use multibeam_text::Role;

/// The sections that explain whether the run's job passes.
pub fn triage_document(summary: &Summary<'_>) -> Document {
    let item = |row: &TriageRow<'_>| Item {
        label: Some((
            if row.failures.is_empty() { State::Running } else { State::Failed },
            row.finding.clone(),
        )),
        text: row.subject.clone(),
        notes: if row.reason.is_empty() { Vec::new() } else { vec![row.reason.to_owned()] },
        link: None,
    };
    let sections =
        summary.conclusion.iter().flat_map(Conclusion::display_sections).map(|section| {
            let rounds = section.rows.iter().flat_map(|row| {
                row.failures.iter().map(|failure| {
                    format!(
                        "{}, round {}, in {}: {}\n",
                        row.subject, failure.round, failure.dir, failure.message
                    )
                })
            });
            let rounds: String = rounds.collect();
            let mut blocks = vec![Block::List(section.rows.iter().map(item).collect())];
            if !rounds.is_empty() {
                blocks.push(Block::Details(
                    "Failed rounds, with the place of their log and evidence".to_owned(),
                    rounds,
                ));
            }
            blocks.extend(section.remarks.iter().map(|remark| Block::note(Role::Warn, remark)));
            Block::Section("", section.title, blocks)
        });
    Document { blocks: sections.collect(), rest: "all are in triage.json" }
}
