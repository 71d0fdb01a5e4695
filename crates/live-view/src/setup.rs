//! What a run was made with, so that a ticket is enough for somebody who has none of its files.

use multibeam_html::document::{Block, Phrase};
use multibeam_html_report::page::formatting::format_date_time;
use multibeam_reader::Run;
use multibeam_reader::roster::CLUSTER_FACT_PREFIX;
use multibeam_run_format::RunJson;
use multibeam_text::Role;

/// The date, the seed, and the versions of a run.
pub(crate) fn setup_blocks(run: &RunJson, results: &Run) -> Vec<Block> {
    let mut blocks = Vec::new();
    if let Some(first) = &run.rerun_of {
        let words = Phrase::words("this run repeats failures of run ").quote(first).and(".");
        blocks.push(Block::Paragraph(Role::Plain, words));
    }
    blocks.push(Block::Facts(vec![
        ("started", format_date_time(&run.started)),
        ("seed", run.seed.to_string()),
        ("Multibeam", run.multibeam.clone()),
    ]));
    let server_version = format!("{CLUSTER_FACT_PREFIX}server version");
    let rows = run.targets.iter().enumerate().map(|(index, target)| {
        let server =
            results.targets.get(index).and_then(|results| results.facts.get(&server_version));
        let suite = target.suite.as_ref();
        vec![
            target.name.clone(),
            server.map(|versions| versions.replace('\n', ", ")).unwrap_or_default(),
            suite.and_then(|suite| suite.version.clone()).unwrap_or_default(),
            suite.map(|suite| suite.ginkgo.clone()).unwrap_or_default(),
        ]
    });
    let titles = ["target", "cluster version", "suite version", "Ginkgo"].map(str::to_owned);
    blocks.push(Block::Table("Versions", titles.into(), rows.collect()));
    blocks
}
