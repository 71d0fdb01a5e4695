//! The line format of `multibeam logs`, and how that log is rebuilt from result files if the run has no ledger
//! (database).

use multibeam_reader::SpecObserver;
use multibeam_reader::output::AttemptText;
use std::collections::BTreeSet;
use std::path::Path;

use multibeam_aggregator::render::spec_log_lines;
use multibeam_ginkgo::report::{SpecReport, SpecSummary};
use multibeam_model::SpecState;
use multibeam_model::spec_id::{SpecId, SpecList};
use multibeam_reader::own::is_from_other_tool;
use multibeam_reader::{Outcome, RunResults, TargetRun, Test, read_with_observer};
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use serde_json::value::RawValue;

use crate::read::read_named_run;

/// The indentation of a spec's output, below a header line with its target, state, and name.
pub const INDENT: &str = "  ";

/// Parses the state from a spec's header line; `None` for other lines and other targets.
pub fn parse_header_state(line: &str, target: &str) -> Option<SpecState> {
    let after_target = line.strip_prefix('[')?.strip_prefix(target)?.strip_prefix("] ")?;
    SpecState::from_word(after_target.split(' ').next()?)
}

/// Selects the specs to show in a log.
#[derive(Clone, Copy, Debug)]
pub struct SpecLogFilter<'a> {
    /// Only the specs of this target.
    pub target: Option<&'a str>,
    /// Only the specs that match this full or partial name.
    pub spec: Option<&'a str>,
}

/// Rebuilds the log of results that have no ledger. `emit` is called for each spec, with its target's name and its
/// lines. The lines come from the target's Ginkgo JSON report if it has one, or else from the tests parsed from its
/// other result files.
///
/// # Errors
/// When the results cannot be read, or lack the target.
pub fn rebuild_log_from_files(
    results_dir: &Path,
    run: Option<&str>,
    filter: SpecLogFilter<'_>,
    notices: &Notices,
    emit: &mut dyn FnMut(&str, Vec<String>),
) -> Result<(), Error> {
    let mut targets = read_named_run(results_dir, run, notices)?.targets;
    if let Some(name) = filter.target {
        let target_names =
            targets.iter().map(|target| target.name.as_str()).collect::<Vec<_>>().join(", ");
        targets.retain(|target| target.name == name);
        if targets.is_empty() {
            return Err(Error::input(format!("no target {name}, expected one of {target_names}")));
        }
    }
    let selected = match filter.spec {
        Some(name) => {
            let mut specs = BTreeSet::new();
            for_each_report(results_dir, run, &mut |_, spec, _| {
                if spec.is_spec() {
                    specs.insert(spec.id());
                }
            })?;
            let reported_names: BTreeSet<String> =
                specs.iter().map(|spec| spec.text().to_owned()).collect();
            let unreported_tests = targets
                .iter()
                .flat_map(|target| &target.tests)
                .filter(|test| !reported_names.contains(&test.name));
            specs.extend(unreported_tests.map(|test| SpecId::new(&test.name, &[])));
            Some(specs.into_iter().collect::<SpecList>().find_by_name(name))
        }
        None => None,
    };
    let mut targets_with_report = BTreeSet::new();
    let mut emit_report = |directory: &str, spec: &SpecSummary, raw: &RawValue| {
        let has_directory =
            |target: &&TargetRun| target.directories.iter().any(|candidate| candidate == directory);
        let Some(target) = targets.iter().find(has_directory) else { return };
        targets_with_report.insert(&target.name);
        let text = spec.name();
        if (spec.is_spec() || spec.state.is_failure())
            && !spec.is_unselected()
            && selected.as_ref().is_none_or(|selected| selected.contains(&spec.id()))
        {
            match SpecReport::parse(raw.get().as_bytes()) {
                Ok(report) => emit(&target.name, spec_log_lines(&target.name, &text, &report)),
                Err(error) => {
                    notices.warn(format_args!("cannot read the report of {text}: {error}"))
                }
            }
        }
    };
    for_each_report(results_dir, run, &mut emit_report)?;
    let is_selected = |text: &str| {
        selected.as_ref().is_none_or(|selected| selected.iter().any(|spec| spec.text() == text))
    };
    for target in targets.iter().filter(|target| !targets_with_report.contains(&target.name)) {
        for test in target.tests.iter().filter(|test| is_selected(&test.name)) {
            emit(&target.name, test_lines(&target.name, test));
        }
    }
    Ok(())
}

/// Calls `visit` for each Ginkgo spec report in the results, with the report's directory.
fn for_each_report(
    results_dir: &Path,
    run: Option<&str>,
    visit: SpecObserver<'_>,
) -> Result<(), Error> {
    let path = match run.map(Path::new).filter(|path| is_from_other_tool(results_dir, path)) {
        Some(path) => path.to_owned(),
        None => RunResults::open(results_dir, run)?.directory,
    };
    Ok(read_with_observer(&path, now(), Some(visit)).map(drop)?)
}

/// Formats the log lines of a test that has no Ginkgo report. Only failed tests have output, and only its beginning.
fn test_lines(target: &str, test: &Test) -> Vec<String> {
    let state = match test.outcome {
        Outcome::Failed { state, .. } => state,
        Outcome::Passed | Outcome::Flaked => SpecState::Passed,
        Outcome::Skipped(_) | Outcome::Interrupted => return Vec::new(),
    };
    let mut parts = Vec::new();
    for attempt in &test.attempts {
        parts.extend(attempt.failures.iter().map(ToString::to_string));
        if let Some(AttemptText { log, .. }) = attempt.text.as_deref() {
            parts.push([&*log.before, &log.after].concat());
            if log.left_after > 0 {
                parts.push(format!("… and {} more bytes in the file", log.left_after));
            }
        }
    }
    let seconds = test.took.unwrap_or_default().as_secs_f64();
    let header = format!("[{target}] {state} {} [{seconds:.3} seconds]", test.name);
    std::iter::once(header)
        .chain(parts.iter().flat_map(|part| part.lines()).map(|line| format!("{INDENT}{line}")))
        .collect()
}
