//! Collects the data for the HTML report of another tool's results, such as a Sonobuoy archive.

use std::path::Path;

use multibeam_conformance::input;
use multibeam_html_report::input::ReportInput;
use multibeam_html_report::page::certificate::conformance_results;
use multibeam_reader::TargetRun;
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use super::certificate::foreign_certification_section;
use crate::read::send_reader_warnings;

/// Reads results in any format that `multibeam compare` accepts.
///
/// # Errors
/// When there are no results, or they cannot be read.
pub(super) fn load_report_data(path: &Path, notices: &Notices) -> Result<ReportInput, Error> {
    let run = multibeam_reader::read(path, now())?.require_readable()?;
    send_reader_warnings(&run.warnings, notices);
    let has_conformance_tests = |target: &TargetRun| conformance_results(target).next().is_some();
    // For the certification section, read the files again as `multibeam verify` does.
    let all_evidence = if run.targets.iter().any(has_conformance_tests) {
        input::collect(&[path.to_owned()]).unwrap_or_default()
    } else {
        Vec::new()
    };
    let is_unambiguous = all_evidence.len() == 1 && run.targets.len() == 1;
    let certificates = run.targets.iter().map(|target| {
        let belongs_to_target = |location: &str| {
            is_unambiguous
                || target.directories.iter().any(|dir| path.join(dir) == Path::new(location))
        };
        let evidence = all_evidence
            .iter()
            .find(|evidence| evidence.junit.is_some() && belongs_to_target(&evidence.place));
        if has_conformance_tests(target) {
            evidence.map(foreign_certification_section)
        } else {
            None
        }
    });
    let certificates = certificates.collect();
    Ok(ReportInput { certificates, ..ReportInput::from_results(&path.to_string_lossy(), run) })
}
