//! Checks that a conformance submission has exactly the expected files, and is in a directory called `vX.Y/PRODUCT`.

use super::context::{NOT_A_SUBMISSION_REASON, RuleContext};
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;
use crate::MinorRelease;
use crate::evidence::FileKind;

/// The files of a submission.
const SUBMISSION_FILES: [&str; 4] = ["README.md", "PRODUCT.yaml", "e2e.log", "junit_01.xml"];

/// The files of a submission that a run writes.
const RESULT_FILES: [&str; 2] = ["e2e.log", "junit_01.xml"];

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let evidence = context.evidence;
    let expected: &[&str] = if context.is_submission() { &SUBMISSION_FILES } else { &RESULT_FILES };
    sink.check(Rule::FilesPresent, |findings| {
        for name in expected.iter().filter(|name| !is_present(context, name)) {
            findings.push(Finding::at(context.path(name), None, format!("{name} is missing")));
        }
    });
    let is_expected =
        |name: &str| expected.iter().any(|standard_name| name.eq_ignore_ascii_case(standard_name));
    sink.check(Rule::FilesNotEmpty, |findings| {
        let regular_files = evidence.files.iter().filter(|file| file.kind == FileKind::File);
        for file in regular_files.filter(|file| file.size == 0 && is_expected(&file.name)) {
            let message = format!("{} is empty", file.name);
            findings.push(Finding::at(context.path(&file.name), None, message));
        }
    });
    sink.check(Rule::FilesPlain, |findings| {
        // Other files beside the results of a run do not matter.
        let is_relevant = |name: &str| context.is_submission() || is_expected(name);
        let non_regular_files = evidence.files.iter().filter(|file| file.kind != FileKind::File);
        for file in non_regular_files.filter(|file| is_relevant(&file.name)) {
            let file_type = match file.kind {
                FileKind::Link => "a symbolic link",
                _ => "a device, pipe, or socket",
            };
            let message = format!("{} is {file_type}, expected a regular file", file.name);
            findings.push(Finding::at(context.path(&file.name), None, message));
        }
    });
    if !context.is_submission() {
        let rules = [Rule::FilesOnly, Rule::FilesFolder];
        return sink.mark_not_checked(&rules, NOT_A_SUBMISSION_REASON);
    }
    sink.check(Rule::FilesOnly, |findings| {
        for (path, name) in unexpected_files(context) {
            let standard_name = SUBMISSION_FILES
                .iter()
                .find(|standard_name| name.eq_ignore_ascii_case(standard_name));
            let message = match standard_name {
                Some(standard_name) => format!("{name} must be called {standard_name}"),
                None => format!("{name} does not belong in a submission"),
            };
            findings.push(Finding::at(path, None, message));
        }
    });
    sink.check(Rule::FilesFolder, |findings| check_directory_names(context, findings));
}

/// Whether a file exists. A symbolic link counts as present, so that only [`Rule::FilesPlain`] reports it.
fn is_present(context: &RuleContext<'_>, name: &str) -> bool {
    let evidence = context.evidence;
    let was_recognised = match name {
        // Plain results may use other file names, as some test runners do. Only a submission must use the standard
        // names.
        "junit_01.xml" if !context.is_submission() => evidence.junit.is_some(),
        "e2e.log" if !context.is_submission() => evidence.log.is_some(),
        _ => false,
    };
    was_recognised || evidence.files.iter().any(|file| file.name.eq_ignore_ascii_case(name))
}

/// The path and name of each file that is not in [`SUBMISSION_FILES`]. Uses the pull request's file list if it is
/// known, and otherwise the directory listing.
fn unexpected_files(context: &RuleContext<'_>) -> Vec<(String, String)> {
    match &context.request.pull_request.files {
        Some(files) => {
            let name = |path: &str| path.rsplit_once('/').map_or(path, |(_, name)| name).to_owned();
            let named = files.iter().map(|path| (path.clone(), name(path)));
            named.filter(|(_, name)| !SUBMISSION_FILES.contains(&name.as_str())).collect()
        }
        None => {
            // These names are relative paths, so a nested file such as `old/e2e.log` is always unexpected.
            let names = context.evidence.files.iter().map(|file| file.name.as_str());
            let others = names.filter(|name| !SUBMISSION_FILES.contains(name));
            others.map(|name| (context.path(name), name.to_owned())).collect()
        }
    }
}

/// Checks that each file of the pull request is in a `vX.Y/PRODUCT` directory. Without a file list, checks the
/// directory on disk: `evidence.place` is its path, and `evidence.folder` is `None` if that path has another form.
fn check_directory_names(context: &RuleContext<'_>, findings: &mut Vec<Finding>) {
    match &context.request.pull_request.files {
        Some(files) => {
            for file in
                files.iter().filter(|file| MinorRelease::parse_submission_path(file).is_none())
            {
                let message = format!("{file} is not in vX.Y/PRODUCT");
                findings.push(Finding::at(file.clone(), None, message));
            }
        }
        None if context.evidence.folder.is_none() => {
            let message = "the directory is not called vX.Y/PRODUCT";
            findings.push(Finding::at(context.evidence.place.clone(), None, message));
        }
        None => {}
    }
}
