//! The results of a run's plugins. Their tests count as those of their target, named `plugin NAME: TEST`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_results::layout::is_plain_name;
use multibeam_results::plugins::{
    Driver, PLUGIN_JSON, PLUGIN_JSON_FORMAT, PLUGINS, PluginJson, RESULTS, ResultFormat, latest,
    worst,
};
use multibeam_results::run_json::{RunJson, SpecStateJson, TargetJson};

use crate::cases::{Content, join};
use crate::end::{End, Reason, Stated};
use crate::error::{FileError, ReadError};
use crate::files::{name, read_small};
use crate::formats::{self, go, junit, manual};
use crate::limits::{FILES, SUMMARY};
use crate::model::{Role, Test};
use crate::outcomes::Outcome;

/// How the names of their tests begin.
const PREFIX: &str = "plugin ";

/// The test of a plugin that only gathers data.
const DELIVERS: &str = "hands back its results";

/// How many of the nodes on which a test fails are named.
const NAMED_NODES: usize = 5;

/// What the files of a plugin say.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct PluginResults {
    /// Its tests, by name. Of a test that ran on several nodes, the worst outcome counts.
    pub tests: Vec<Test>,
    /// How it ended, if all of its pods have results.
    pub end: End,
    /// The first file that cannot be read.
    pub error: Option<ReadError>,
}

/// Whether a test is one of a plugin.
#[must_use]
pub fn is_plugin_test(name: &str) -> bool {
    let plugin = name.strip_prefix(PREFIX).and_then(|rest| rest.split_once(": "));
    plugin.is_some_and(|(plugin, _)| !plugin.contains(' '))
}

/// The plugins in the directory of a target, by name.
///
/// # Errors
/// When the summary of one cannot be read.
pub fn records(target: &Path) -> Result<Vec<PluginJson>, ReadError> {
    let entries = fs::read_dir(target.join(PLUGINS)).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()).filter(|path| path.is_dir()));
    paths.sort();
    let read = |directory: PathBuf| {
        let path = directory.join(PLUGIN_JSON);
        let record: PluginJson = serde_json::from_slice(&read_small(&path, SUMMARY)?)
            .map_err(|error| ReadError::file(&path, error))?;
        let is_inside = record.name == name(&directory)
            && record.pods.iter().all(|pod| is_plain_name(&pod.node));
        if record.format == PLUGIN_JSON_FORMAT && is_inside {
            Ok(record)
        } else {
            Err(ReadError::file(&path, FileError::Plugin))
        }
    };
    paths.into_iter().map(read).collect()
}

/// The files of one pod that are read, by path. `plugin` is the plugin's directory.
///
/// # Errors
/// When they cannot be listed.
pub fn result_files(
    plugin: &Path,
    record: &PluginJson,
    node: &str,
) -> Result<Vec<PathBuf>, ReadError> {
    let (mut files, mut open) = (Vec::new(), vec![plugin.join(RESULTS).join(node)]);
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(&directory).map_err(ReadError::io(&directory))? {
            let entry = entry.map_err(ReadError::io(&directory))?;
            let (path, kind) =
                (entry.path(), entry.file_type().map_err(ReadError::io(&directory))?);
            if kind.is_dir() {
                open.push(path);
            } else if kind.is_file() && record.is_result_file(&name(&path)) {
                files.push(path);
            }
        }
        if files.len() > FILES {
            return Err(ReadError::file(
                &directory,
                FileError::Limit { most: FILES as u64, what: "files" },
            ));
        }
    }
    files.sort();
    Ok(files)
}

/// The tests in one file of a plugin, with their own names.
///
/// # Errors
/// When it is not in the plugin's format.
pub fn file_tests(record: &PluginJson, file: &Path) -> Result<Vec<Test>, ReadError> {
    let mut content = Content::default();
    read_file(record.result_format, file, &mut content)
        .map_err(|error| ReadError::file(file, error))?;
    Ok(join(Vec::new(), content.take_tests()))
}

fn read_file(format: ResultFormat, path: &Path, content: &mut Content) -> Result<(), FileError> {
    let input = || formats::open(&name(path), true, File::open(path)?).map(|(_, input)| input);
    let before = content.used;
    let is_data = match format {
        ResultFormat::Raw => true,
        ResultFormat::Manual => manual::read(input()?, content)?,
        ResultFormat::Junit => return junit::read(input()?, path, content),
        ResultFormat::Gojson => {
            go::read(input()?, path, content)?;
            return if content.used == before { Err(FileError::Event { line: 1 }) } else { Ok(()) };
        }
    };
    if is_data {
        content.add(Test::new(DELIVERS.to_owned(), Role::Test, Outcome::Passed), None)
    } else {
        Ok(())
    }
}

/// Reads the results of a plugin in the directory of a target.
#[must_use]
pub fn read(target: &Path, record: &PluginJson) -> PluginResults {
    let directory = target.join(PLUGINS).join(&record.name);
    let (mut content, mut error) = (Content::default(), None);
    // Each test, with the nodes on which it has failed.
    let mut all: BTreeMap<String, (Test, Vec<&str>)> = BTreeMap::new();
    for pod in record.pods.iter().filter(|pod| pod.error.is_none()) {
        let files = result_files(&directory, record, &pod.node).and_then(|files| {
            if files.is_empty() {
                Err(ReadError::file(
                    &directory.join(RESULTS).join(&pod.node),
                    FileError::NoResultFile,
                ))
            } else {
                Ok(files)
            }
        });
        for file in files.map_err(|unlisted| _ = error.get_or_insert(unlisted)).unwrap_or_default()
        {
            if let Err(unread) = read_file(record.result_format, &file, &mut content) {
                error.get_or_insert(ReadError::file(&file, unread));
            }
        }
        for test in join(Vec::new(), content.take_tests()) {
            let failed_on = test.has_failed().then_some(pod.node.as_str());
            let weight = |test: &Test| (test.outcome.rank(), test.role != Role::Repeat);
            match all.entry(test.name.clone()) {
                Entry::Vacant(entry) => _ = entry.insert((test, Vec::from_iter(failed_on))),
                Entry::Occupied(entry) => {
                    let (known, nodes) = entry.into_mut();
                    nodes.extend(failed_on);
                    if weight(&test) > weight(known) {
                        *known = test;
                    }
                }
            }
        }
    }
    let tests = Vec::from_iter(all.into_values().map(|(test, nodes)| named(record, test, &nodes)));
    let stated =
        if error.is_some() { Stated::Incomplete(Reason::Unreadable) } else { content.stated };
    let end = End::of(stated, tests.iter().map(|test| (&test.outcome, test.role == Role::Test)));
    PluginResults { tests, end, error }
}

/// A test as its target has it. Nodes are not in its name, because the next cluster has other ones.
fn named(record: &PluginJson, mut test: Test, failed_on: &[&str]) -> Test {
    let prefix = format!("{PREFIX}{}: ", record.name);
    test.name.insert_str(0, &prefix);
    test.own_name += prefix.len();
    if let (Driver::DaemonSet, Outcome::Failed { message, .. }) = (record.driver, &mut test.outcome)
    {
        let (some, rest) = failed_on.split_at(failed_on.len().min(NAMED_NODES));
        let more =
            if rest.is_empty() { String::new() } else { format!(", and {} more", rest.len()) };
        *message = format!("{message}\non {}{more}", some.join(", ")).trim_start().to_owned();
    }
    test
}

/// The tests of all plugins of a target, and what the plugins state besides.
///
/// # Errors
/// When a file was damaged after its plugin had ended.
pub fn of_target(run: &RunJson, target: &Path) -> Result<(Vec<Test>, Stated), ReadError> {
    let (mut tests, mut stated) = (Vec::new(), Stated::Nothing);
    for record in records(target)? {
        let found = read(target, &record);
        if let Some(error) = found.error.filter(|_| record.is_whole()) {
            return Err(error);
        }
        tests.extend(found.tests);
        stated = stated.and(match (record.verdict_in(run), cause(&record)) {
            (None, _) => Stated::Running,
            (_, Some(cause)) => Stated::Incomplete(Reason::NotAllRan(cause)),
            (_, None) => Stated::Nothing,
        });
    }
    Ok((tests, stated))
}

/// Why a plugin does not have all of its results.
fn cause(record: &PluginJson) -> Option<String> {
    let why = record.cause.as_deref().unwrap_or("it has not ended");
    (!record.is_whole()).then(|| format!("{PREFIX}{}: {why}", record.name))
}

/// A target of a run with the tests and verdicts of the plugins in its directory.
pub(crate) fn added_to(run: &RunJson, mut target: TargetJson, directory: &Path) -> TargetJson {
    let mut causes = Vec::from_iter(target.cause.take());
    let records = records(directory).unwrap_or_else(|_| {
        causes.push(format!("the {PLUGIN_JSON} of a plugin cannot be read"));
        target.verdict = worst([target.verdict, Some(Verdict::Incomplete)]);
        Vec::new()
    });
    for record in &records {
        target.verdict = worst([target.verdict, record.verdict_in(run)]);
        target.ended = latest([target.ended, record.ended]).filter(|_| target.verdict.is_some());
        causes.extend(cause(record));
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
        }));
    }
    target.cause = (!causes.is_empty()).then(|| causes.join("; "));
    target
}
