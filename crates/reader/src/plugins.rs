//! Reads the results of a run's Sonobuoy-style plugins. A plugin's tests count as tests of the target that it ran on,
//! under the name `plugin NAME: TEST`.

mod tree;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File};
use std::io::{self, BufRead};
use std::path::{Path, PathBuf};

use multibeam_files::{WalkError, walk};
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_run_format::layout::is_single_path_component;
use multibeam_run_format::plugins::{
    Driver, PLUGIN_JSON, PLUGIN_JSON_FORMAT, PLUGIN_RESULTS_DIR, PLUGINS, PluginJson, ResultFormat,
    latest_time, worst_verdict,
};
use multibeam_run_format::run_json::{RunJson, SpecStateJson, TargetJson};
use multibeam_run_format::summary::HaltCause;

use crate::attempt::AttemptFailure;
use crate::cases::{FileResults, merge_tests};
use crate::end::{IncompleteReason, ReportedRunStatus, TargetRunStatus};
use crate::error::{FileError, ReadError};
use crate::files::{file_name_lossy, read_file_with_limit};
use crate::formats::{self, go, junit, manual};
use crate::limits::{MAX_RUN_FILES, MAX_SUMMARY_BYTES};
use crate::outcome::Outcome;
use crate::test::{Test, TestRole};

pub use tree::file_item;

/// The prefix of plugin test names.
const TEST_NAME_PREFIX: &str = "plugin ";

/// The name of the synthetic test for a plugin that only gathers data.
const DATA_PLUGIN_TEST: &str = "hands back its results";

/// How many of the nodes on which a test fails are named.
const MAX_NAMED_NODES: usize = 5;

/// The parsed results of one plugin.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct PluginResults {
    /// Its tests, by name. Of a test that ran on several nodes, the worst outcome counts.
    pub tests: Vec<Test>,
    /// The status according to the result files that were read. It does not account for pods that delivered no results.
    pub end: TargetRunStatus,
    /// The error from the first file that could not be read. A damaged one is named within the target's directory.
    pub error: Option<ReadError>,
}

/// Whether a test belongs to a plugin.
pub fn is_plugin_test(name: &str) -> bool {
    let plugin = name.strip_prefix(TEST_NAME_PREFIX).and_then(|rest| rest.split_once(": "));
    plugin.is_some_and(|(plugin, _)| !plugin.contains(' '))
}

/// Reads the `plugin.json` of each plugin in a target's directory, sorted by plugin name.
///
/// # Errors
/// When a plugin's `plugin.json` cannot be read.
pub fn read_plugin_records(target_dir: &Path) -> Result<Vec<PluginJson>, ReadError> {
    let entries = fs::read_dir(target_dir.join(PLUGINS)).into_iter().flatten().flatten();
    let mut paths: Vec<_> =
        entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    paths.sort();
    let read = |directory: PathBuf| {
        let path = directory.join(PLUGIN_JSON);
        let record: PluginJson =
            serde_json::from_slice(&read_file_with_limit(&path, MAX_SUMMARY_BYTES)?)
                .map_err(|error| ReadError::file(&path, error))?;
        let has_safe_paths = record.name == file_name_lossy(&directory)
            && record.pods.iter().all(|pod| is_single_path_component(&pod.node));
        if record.format == PLUGIN_JSON_FORMAT && has_safe_paths {
            Ok(record)
        } else {
            Err(ReadError::file(&path, FileError::Plugin))
        }
    };
    paths.into_iter().map(read).collect()
}

/// The result files of one pod, sorted by path. `plugin` is the plugin's directory.
///
/// # Errors
/// When they cannot be listed.
pub fn result_files(
    plugin: &Path,
    record: &PluginJson,
    node: &str,
) -> Result<Vec<PathBuf>, ReadError> {
    let mut files = Vec::new();
    let directory = plugin.join(PLUGIN_RESULTS_DIR).join(node);
    for entry in walk(&directory) {
        let entry = entry
            .map_err(WalkError::from)
            .map_err(|error| ReadError::io(&error.path)(error.source))?;
        if entry.file_type().is_file() && record.is_result_file(&file_name_lossy(entry.path())) {
            files.push(entry.into_path());
        }
        if files.len() > MAX_RUN_FILES {
            return Err(ReadError::file(
                &directory,
                FileError::Limit { most: MAX_RUN_FILES as u64, what: "files" },
            ));
        }
    }
    Ok(files)
}

fn open_as_utf8(path: &Path) -> io::Result<impl BufRead> {
    Ok(formats::detect_and_decode(&file_name_lossy(path), true, File::open(path)?)?.1)
}

/// Parses one result file into `content`. A file with only data and no tests yields the synthetic test
/// [`DATA_PLUGIN_TEST`]. Go output without any event is an error.
fn read_file(
    format: ResultFormat,
    path: &Path,
    content: &mut FileResults,
) -> Result<(), FileError> {
    let input = || open_as_utf8(path);
    let is_data_only = match format {
        ResultFormat::Raw => true,
        ResultFormat::Manual => manual::read(input()?, content)?,
        ResultFormat::Junit => return junit::read(input()?, path, content),
        ResultFormat::Gojson => {
            let has_event = go::read(input()?, path, content)?;
            return if has_event { Ok(()) } else { Err(FileError::Event { line: 1 }) };
        }
    };
    if is_data_only {
        content.add(Test::new(DATA_PLUGIN_TEST.to_owned(), TestRole::Test, Outcome::Passed), None)
    } else {
        Ok(())
    }
}

/// Reads the results of a plugin in the directory of a target.
pub fn read(target_dir: &Path, record: &PluginJson) -> PluginResults {
    let directory = target_dir.join(PLUGINS).join(&record.name);
    let mut content = FileResults::default();
    let mut error = None;
    let file_error =
        |path: &Path, error| ReadError::file(path.strip_prefix(target_dir).unwrap_or(path), error);
    // Each test, with the nodes on which it has failed.
    let mut by_name: BTreeMap<(String, u32), (Test, Vec<&str>)> = BTreeMap::new();
    for pod in record.pods.iter().filter(|pod| pod.error.is_none()) {
        let files = result_files(&directory, record, &pod.node).and_then(|files| {
            if files.is_empty() {
                Err(file_error(
                    &directory.join(PLUGIN_RESULTS_DIR).join(&pod.node),
                    FileError::NoResultFile,
                ))
            } else {
                Ok(files)
            }
        });
        for file in
            files.map_err(|list_error| _ = error.get_or_insert(list_error)).unwrap_or_default()
        {
            if let Err(read_error) = read_file(record.result_format, &file, &mut content) {
                error.get_or_insert(file_error(&file, read_error));
            }
        }
        for test in merge_tests(Vec::new(), content.take_tests()) {
            let failed_on = test.has_failed().then_some(pod.node.as_str());
            let weight = |test: &Test| (test.outcome.severity(), test.role != TestRole::Repeat);
            match by_name.entry((test.name.clone(), test.occurrence)) {
                Entry::Vacant(entry) => _ = entry.insert((test, Vec::from_iter(failed_on))),
                Entry::Occupied(entry) => {
                    let (existing, nodes) = entry.into_mut();
                    nodes.extend(failed_on);
                    if weight(&test) > weight(existing) {
                        *existing = test;
                    }
                }
            }
        }
    }
    let tests: Vec<_> =
        by_name.into_values().map(|(test, nodes)| qualify_test(record, test, &nodes)).collect();
    let status = if error.is_some() {
        ReportedRunStatus::Incomplete(IncompleteReason::Unreadable)
    } else {
        content.reported_status
    };
    let end = TargetRunStatus::from_outcomes(
        status,
        tests.iter().map(|test| (&test.outcome, test.role == TestRole::Test)),
    );
    PluginResults { tests, end, error }
}

/// Adds the plugin prefix to a test's name, and the failed nodes to its message. Node names stay out of the test name,
/// because they differ between clusters.
fn qualify_test(record: &PluginJson, mut test: Test, failed_on: &[&str]) -> Test {
    let prefix = format!("{TEST_NAME_PREFIX}{}: ", record.name);
    test.name.insert_str(0, &prefix);
    test.unqualified_name_offset += prefix.len();
    let is_on_nodes = record.driver == Driver::DaemonSet && test.outcome.failed() == Some(true);
    let failure = test.attempts.last_mut().and_then(|attempt| attempt.failures.first_mut());
    if let Some(AttemptFailure { message, .. }) = failure
        && is_on_nodes
    {
        let (listed, rest) = failed_on.split_at(failed_on.len().min(MAX_NAMED_NODES));
        let more =
            if rest.is_empty() { String::new() } else { format!(", and {} more", rest.len()) };
        *message = format!("{message}\non {}{more}", listed.join(", ")).trim_start().to_owned();
    }
    test
}

/// The tests of all plugins of a target, and the plugins' combined status.
///
/// # Errors
/// If a `plugin.json` cannot be read, or if a plugin that recorded complete results has an unreadable result file.
pub fn read_tests_and_status(
    run: &RunJson,
    target_dir: &Path,
) -> Result<(Vec<Test>, ReportedRunStatus), ReadError> {
    let mut tests = Vec::new();
    let mut status = ReportedRunStatus::Nothing;
    for record in read_plugin_records(target_dir)? {
        let results = read(target_dir, &record);
        if let Some(error) = results.error
            && record.has_complete_results()
        {
            return Err(error);
        }
        tests.extend(results.tests);
        status = status.worst(match (record.verdict_in(run), incomplete_cause(&record)) {
            (None, _) => ReportedRunStatus::Running,
            (_, Some(cause)) => ReportedRunStatus::Incomplete(IncompleteReason::NotAllRan(cause)),
            (_, None) => ReportedRunStatus::Nothing,
        });
    }
    Ok((tests, status))
}

/// Why a plugin does not have all of its results.
fn incomplete_cause(record: &PluginJson) -> Option<String> {
    let cause = record.cause.as_deref().unwrap_or("it has not ended");
    (!record.has_complete_results()).then(|| format!("{TEST_NAME_PREFIX}{}: {cause}", record.name))
}

/// Adds the tests and verdicts of the plugins in a target's directory to its summary, and returns the plugins.
pub(crate) fn add_to_summary(
    run: &RunJson,
    target: &mut TargetJson,
    directory: &Path,
) -> Vec<PluginJson> {
    let mut causes = Vec::new();
    let records = read_plugin_records(directory).unwrap_or_else(|_| {
        causes.push(format!("the {PLUGIN_JSON} of a plugin cannot be read"));
        target.verdict = worst_verdict([target.verdict, Some(Verdict::Incomplete)]);
        Vec::new()
    });
    for record in &records {
        target.verdict = worst_verdict([target.verdict, record.verdict_in(run)]);
        target.ended =
            if target.verdict.is_some() { latest_time([target.ended, record.ended]) } else { None };
        causes.extend(incomplete_cause(record));
        let specs = target.specs.get_or_insert_default();
        let states = [SpecState::Passed, SpecState::Failed, SpecState::Skipped];
        for (state, number) in
            states.into_iter().zip([record.passed, record.failed, record.skipped])
        {
            for sum in
                [&mut specs.total, &mut specs.selected, specs.states.entry(state).or_default()]
            {
                *sum = sum.saturating_add(number);
            }
        }
        specs.states.retain(|_, number| *number > 0);
        let tests = if record.failed > 0 { read(directory, record).tests } else { Vec::new() };
        let failed = tests.into_iter().filter(Test::has_failed);
        target.failures.extend(failed.map(|test| SpecStateJson {
            spec: test.name,
            state: SpecState::Failed,
            cause: None,
            ordered_container: None,
        }));
    }
    for further in causes {
        target.cause = Some(match target.cause.take() {
            Some(cause) => cause.and(&further),
            None => HaltCause::described(further),
        });
    }
    records
}
