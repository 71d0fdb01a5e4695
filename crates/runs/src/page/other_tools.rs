//! Collects the data for the HTML report of another tool's results, such as a Sonobuoy archive.

use std::path::Path;

use multibeam_conformance::input;
use multibeam_html_report::foreign;
use multibeam_html_report::input::{Run, Target};
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;

use super::certificate::foreign_certification_section;
use crate::read::send_reader_warnings;

/// Reads results in any format that `multibeam compare` accepts.
///
/// # Errors
/// When there are no results, or they cannot be read.
pub(super) fn load_report_data(path: &Path, notices: &Notices) -> Result<Run, Error> {
    let foreign::ForeignResults { mut run, directories, warnings, .. } =
        foreign::read(path, now())?;
    send_reader_warnings(&warnings, notices);
    // For the certification section, read the files again as `multibeam verify` does.
    let all_evidence = if run.targets.iter().any(has_conformance_tests) {
        input::collect(&[path.to_owned()]).unwrap_or_default()
    } else {
        Vec::new()
    };
    let is_unambiguous = all_evidence.len() == 1 && run.targets.len() == 1;
    for (target, directories) in run.targets.iter_mut().zip(directories) {
        let belongs_to_target = |location: &str| {
            is_unambiguous || directories.iter().any(|dir| path.join(dir) == Path::new(location))
        };
        let evidence = all_evidence
            .iter()
            .find(|evidence| evidence.junit.is_some() && belongs_to_target(&evidence.place));
        target.certificate =
            evidence.filter(|_| has_conformance_tests(target)).map(foreign_certification_section);
        target.tag = target.version.as_deref().and_then(upstream_release);
    }
    Ok(run)
}

fn has_conformance_tests(target: &Target) -> bool {
    let mut specs = target.reported.outcomes.specs.iter();
    specs.any(|(name, outcome)| name.contains("[Conformance]") && outcome.failed().is_some())
}
