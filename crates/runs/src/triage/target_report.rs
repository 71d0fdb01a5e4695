//! Reads the specs and their outcomes from a target's Ginkgo report.

use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_model::spec_id::{SpecId, SpecList};
use multibeam_reader::RunResults;
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::REPORT_JSON;
use multibeam_run_format::run_json::SessionJson;
use multibeam_support::error::Error;

use crate::report_file::ReportFile;

/// The report of a target, without the output of its specs.
#[derive(Debug, Default)]
pub struct TargetSpecReport<'a> {
    /// What the report says about the whole suite.
    pub suite: SuiteHeader,
    /// All specs, including unselected ones.
    pub specs: Vec<ReportedSpec<'a>>,
    /// The reports of nodes such as `BeforeSuite`.
    pub suite_nodes: Vec<SpecSummary>,
}

/// A spec in a target's report.
#[derive(Debug)]
pub struct ReportedSpec<'a> {
    /// Tells the spec from others of the same name.
    pub id: SpecId,
    /// How the spec ended.
    pub outcome: SpecDisposition,
    /// The session (one Ginkgo run on one cluster) in which the spec ran. `None` if the spec's worker was lost.
    pub session: Option<&'a SessionJson>,
    /// The spec's entry.
    pub report: SpecSummary,
}

impl<'a> TargetSpecReport<'a> {
    /// Reads a target's report. It is empty if the suite never started.
    pub fn read(results: &RunResults, target: &'a TargetJson) -> Result<Self, Error> {
        if target.suite.is_none() {
            return Ok(Self::default());
        }
        // Called only to verify the file's checksum.
        results.open_target_file(target, REPORT_JSON)?;
        let file = ReportFile::for_target(&results.directory, target)?;
        let mut sessions = target
            .sessions
            .iter()
            .flat_map(|session| std::iter::repeat_n(session, session.reports.unwrap_or(0)));
        let mut target_report = Self { suite: file.suite.clone(), ..Self::default() };
        for report in (0..file.len()).map(|index| file.summary(index).clone()) {
            let session = sessions.next();
            if report.is_spec() {
                target_report.specs.push(ReportedSpec {
                    id: report.id(),
                    outcome: SpecDisposition::from_summary(&report),
                    session,
                    report,
                });
            } else {
                target_report.suite_nodes.push(report);
            }
        }
        Ok(target_report)
    }

    /// The specs of the report, for selecting some of them.
    pub fn spec_list(&self) -> SpecList {
        self.specs.iter().map(|spec| spec.id.clone()).collect()
    }
}
