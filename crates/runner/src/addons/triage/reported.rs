//! The specs in the report of a target, and what became of each.

use multibeam_ginkgo::compat::Fate;
use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_model::spec_id::{SpecId, SpecList};
use multibeam_reader::RunResults;
use multibeam_results::TargetJson;
use multibeam_results::layout::REPORT;
use multibeam_results::run_json::SessionJson;

use crate::results::runs::report_file::ReportFile;
use crate::support::error::Error;

/// The report of a target, without the output of its specs.
#[derive(Debug, Default)]
pub(crate) struct Reported<'a> {
    pub(crate) suite: SuiteHeader,
    /// Also those that were not selected.
    pub(crate) specs: Vec<Spec<'a>>,
    pub(crate) nodes: Vec<SpecSummary>,
}

#[derive(Debug)]
pub(crate) struct Spec<'a> {
    pub(crate) id: SpecId,
    pub(crate) fate: Fate,
    /// Where it ran. A spec that was lost has no report that says so.
    pub(crate) session: Option<&'a SessionJson>,
    pub(crate) report: SpecSummary,
}

impl<'a> Reported<'a> {
    /// Reads it. A target whose suite never started has an empty one.
    pub(crate) fn read(found: &RunResults, target: &'a TargetJson) -> Result<Self, Error> {
        if target.suite.is_none() {
            return Ok(Self::default());
        }
        // This compares the file with its checksum.
        found.file(target, REPORT)?;
        let file = ReportFile::of(&found.directory, target)?;
        let mut sessions = target
            .sessions
            .iter()
            .flat_map(|session| std::iter::repeat_n(session, session.reports.unwrap_or(0)));
        let mut all = Self { suite: file.suite.clone(), ..Self::default() };
        for report in (0..file.len()).map(|index| file.summary(index).clone()) {
            let session = sessions.next();
            if report.is_spec() {
                all.specs.push(Spec {
                    id: report.id(),
                    fate: Fate::read(&report),
                    session,
                    report,
                });
            } else {
                all.nodes.push(report);
            }
        }
        Ok(all)
    }

    pub(crate) fn list(&self) -> SpecList {
        self.specs.iter().map(|spec| spec.id.clone()).collect()
    }
}
