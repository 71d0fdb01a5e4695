//! Streams the result files of a run from a tool other than Multibeam, and groups them into targets.

use crate::cause;
mod enclosed;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use multibeam_conformance::MinorRelease;
use multibeam_conformance::log::{Component, Log};
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_model::Timestamp;
use multibeam_run_format::layout::JUNIT;
use serde_json::value::RawValue;

use crate::archive::visit_archive_files;
use crate::cases::{FileResults, merge_tests};
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::{FileError, ReadError, Warning};
use crate::exported::{self, ExportRecord};
use crate::files::{file_name_lossy, is_ignored_entry};
use crate::formats::{self, Format, ginkgo, go, junit, prow};
use crate::layout::{is_archive_name, is_generic_dir};
use crate::model::{Run, TargetRun};
use crate::roster::SpecRoster;
use crate::test::Test;

/// How tools name a report that comes and goes with one class of tests.
const PER_CLASS_PREFIXES: [&str; 3] = ["TEST-", "TESTS-", "SPEC-"];

/// Called for each spec in a Ginkgo JSON report, with the report's directory as in [`TargetRun::directories`].
pub type SpecObserver<'a> = &'a mut dyn FnMut(&str, &SpecSummary, &RawValue);

/// Accumulates the results of one run.
pub(crate) struct ResultCollector<'a, 'o> {
    root: &'a Path,
    observer: Option<SpecObserver<'o>>,
    is_one_target: bool,
    /// Keyed by the path relative to `root`.
    directories: BTreeMap<String, DirectoryResults>,
    /// The number of cases and their bytes so far, for the limits.
    case_count_and_bytes: (usize, usize),
    /// The total size of the spec lists ([`SpecRoster`]s) so far, for the limits.
    roster_bytes: usize,
    /// The files outside of archives.
    unpacked: Vec<PathBuf>,
    /// How many archives were found in others, for the limits.
    nested_archives: usize,
    warnings: Vec<Warning>,
}

/// The combined results of the files in one directory.
#[derive(Debug, Default)]
struct DirectoryResults {
    /// The tests in Ginkgo's reports.
    ginkgo_tests: Vec<Test>,
    /// The tests in files other than Ginkgo's reports.
    tests: Vec<Test>,
    /// The lists of spec names from `[Ginkgo's JSON reports, all other files]`. They are kept apart because the formats
    /// spell names differently.
    rosters: [SpecRoster; 2],
    has_results: bool,
    report_count: usize,
    suites: Vec<SuiteHeader>,
    may_hide_specs: bool,
    started: Option<Timestamp>,
    reported_status: ReportedRunStatus,
    log: Option<Log>,
    prow_build: Option<prow::BuildFiles>,
    exports: Vec<ExportRecord>,
    errors: Vec<ReadError>,
}

impl<'a, 'o> ResultCollector<'a, 'o> {
    pub(crate) fn new(root: &'a Path, observer: Option<SpecObserver<'o>>) -> Self {
        Self {
            root,
            observer,
            is_one_target: false,
            directories: BTreeMap::new(),
            case_count_and_bytes: (0, 0),
            roster_bytes: 0,
            unpacked: Vec::new(),
            nested_archives: 0,
            warnings: Vec::new(),
        }
    }

    /// Treats all directories as one target.
    pub(crate) fn treat_as_one_target(&mut self) -> &mut Self {
        self.is_one_target = true;
        self
    }

    /// Reads files and archives below the root.
    pub(crate) fn read_files(&mut self, files: &[PathBuf]) {
        let (archives, plain): (Vec<_>, Vec<_>) =
            files.iter().partition(|path| is_archive_name(&file_name_lossy(path)));
        // Archives come last, so that their copies of other files are recognised.
        for path in plain.into_iter().chain(archives) {
            let relative_dir = path.parent().and_then(|parent| parent.strip_prefix(self.root).ok());
            let relative_dir = relative_dir.unwrap_or(Path::new("")).to_string_lossy();
            let name = file_name_lossy(path);
            if path.is_symlink() {
                let is_read = |target: PathBuf| {
                    files.iter().any(|file| {
                        !file.is_symlink() && file.canonicalize().is_ok_and(|file| file == target)
                    })
                };
                if !path.canonicalize().is_ok_and(is_read) {
                    let error = io::Error::other("links are not followed");
                    self.record_error(&relative_dir, ReadError::io(path)(error));
                }
                continue;
            }
            match File::open(path) {
                file if is_archive_name(&name) => {
                    self.read_enclosed_archive(&relative_dir, path, file, 1)
                }
                Ok(mut file) => {
                    self.unpacked.push(path.clone());
                    self.read_file(&relative_dir, path, false, &mut file);
                }
                Err(error) => self.record_error(&relative_dir, ReadError::io(path)(error)),
            }
        }
    }

    /// Reads the root, which is an archive or a file with results.
    pub(crate) fn read_root_file(&mut self) -> Result<(), ReadError> {
        let root = self.root;
        if !root.is_file() {
            return Err(ReadError::NoTests { path: root.to_owned() });
        }
        let open = || File::open(root).map_err(ReadError::io(root));
        let is_archive =
            visit_archive_files(open()?, &root.display().to_string(), &mut |path, input| {
                let (relative_dir, name) = path.rsplit_once('/').unwrap_or(("", path));
                if path.split('/').any(is_ignored_entry) {
                    return;
                }
                if formats::may_be_results(name) {
                    self.read_file(relative_dir, &root.join(path), false, input);
                } else if is_archive_name(name) {
                    self.read_nested_archive(relative_dir, &root.join(path), input, 2);
                }
            })?;
        if !is_archive {
            self.read_file("", root, true, &mut open()?);
        }
        Ok(())
    }

    fn read_file(
        &mut self,
        relative_dir: &str,
        path: &Path,
        is_named_by_user: bool,
        input: &mut dyn Read,
    ) {
        if let Err(error) = self.try_read_file(relative_dir, path, is_named_by_user, input) {
            self.record_error(relative_dir, ReadError::file(path, error));
        }
    }

    fn record_error(&mut self, relative_dir: &str, error: ReadError) {
        self.directories.entry(relative_dir.to_owned()).or_default().errors.push(error);
    }

    /// Detects a file's format, parses it, and adds its results to those of its directory. Results read before an error
    /// are kept.
    fn try_read_file(
        &mut self,
        relative_dir: &str,
        path: &Path,
        is_named_by_user: bool,
        input: &mut dyn Read,
    ) -> Result<(), FileError> {
        let (format, input) =
            formats::detect_and_decode(&file_name_lossy(path), is_named_by_user, input)?;
        match format {
            // Sonobuoy writes `errors/.../error.json` for a plugin that failed. That is only a warning, because the
            // plugin may not be one that runs tests.
            Format::Unrelated
                if path.ends_with("error.json") && relative_dir.contains("/errors") =>
            {
                self.warnings.push(Warning::Empty { path: self.root.join(relative_dir) });
                return Ok(());
            }
            Format::Unrelated => return Ok(()),
            Format::Export => {
                let record = ExportRecord::read(input)?;
                let top = relative_dir.strip_suffix(exported::SONOBUOY_DIR).unwrap_or(relative_dir);
                self.directories
                    .entry(top.trim_end_matches('/').to_owned())
                    .or_default()
                    .exports
                    .push(record);
                return Ok(());
            }
            Format::Unsupported(format_name) => {
                self.warnings.push(Warning::Format { path: path.to_owned(), found: format_name });
                return Ok(());
            }
            _ => {}
        }
        let directory = self.directories.entry(relative_dir.to_owned()).or_default();
        let mut content = FileResults::default();
        content.case_count_and_bytes = self.case_count_and_bytes;
        content.roster.bytes = self.roster_bytes;
        let result = match &format {
            Format::Junit => junit::read(input, path, &mut content),
            Format::Go => go::read(input, path, &mut content).map(drop),
            Format::Counts(tool) => formats::counts::read(tool, input, path, &mut content),
            Format::Ginkgo => ginkgo::read(input, &[], &mut content, &mut |spec, raw| {
                self.observer.iter_mut().for_each(|observer| observer(relative_dir, spec, raw));
            }),
            Format::Log => {
                // The log is only supplementary, so read errors are ignored. Its specs are not needed.
                directory.log =
                    Some(Log { specs: BTreeMap::new(), ..Log::read(input).unwrap_or_default() });
                return Ok(());
            }
            _ => return directory.prow_build.get_or_insert_default().add(&format, input),
        };
        let file_tests = content.take_tests();
        let is_per_class =
            PER_CLASS_PREFIXES.iter().any(|start| file_name_lossy(path).starts_with(start));
        let is_counted = !file_tests.is_empty() && !is_per_class;
        let (ginkgo_tests, tests) = if format == Format::Ginkgo {
            (file_tests, Vec::new())
        } else {
            (Vec::new(), file_tests)
        };
        self.roster_bytes = content.roster.bytes;
        let mut rosters: [SpecRoster; 2] = Default::default();
        rosters[usize::from(format != Format::Ginkgo)] = content.roster;
        directory.add(DirectoryResults {
            rosters,
            ginkgo_tests,
            tests,
            has_results: true,
            report_count: usize::from(is_counted),
            suites: content.suites,
            may_hide_specs: content.may_hide_specs,
            started: content.started,
            reported_status: content.reported_status,
            ..DirectoryResults::default()
        });
        self.case_count_and_bytes = content.case_count_and_bytes;
        self.warnings.extend(content.warnings);
        self.warnings
            .extend(content.unknown_spec.map(|name| Warning::Spec { path: path.to_owned(), name }));
        result
    }

    /// Builds the run. `target` is the name to use if there is only one target. Finding no results is an error, unless
    /// `may_be_running` is set and nothing shows that the run has ended.
    pub(crate) fn finish(
        self,
        name: String,
        target: Option<&str>,
        may_be_running: bool,
    ) -> Result<Run, ReadError> {
        let id = self.root.display().to_string().trim_end_matches('/').to_owned();
        let mut run = Run { id, name, warnings: self.warnings, ..Run::default() };
        let mut groups = group_by_target(self.directories, self.is_one_target);
        let is_target = |directory: &DirectoryResults| {
            directory.has_results || directory.is_one_target() || !directory.errors.is_empty()
        };
        let target_count = groups.values().filter(|(_, directory)| is_target(directory)).count();
        let has_unsupported_format =
            run.warnings.iter().any(|warning| matches!(warning, Warning::Format { .. }));
        if target_count == 0 {
            let has_ended = |directory: &DirectoryResults| {
                directory.log.as_ref().is_some_and(|log| log.summary.is_some())
            };
            if !may_be_running
                || has_unsupported_format
                || groups.values().any(|(_, directory)| has_ended(directory))
            {
                return Err(ReadError::NoTests { path: self.root.to_owned() });
            }
            let running = DirectoryResults {
                has_results: true,
                reported_status: ReportedRunStatus::Running,
                ..DirectoryResults::default()
            };
            groups = BTreeMap::from([(String::new(), (Vec::new(), running))]);
        }
        for (key, (directories, mut results)) in groups {
            let path = self.root.join(&key);
            if !is_target(&results) {
                run.warnings.push(Warning::Empty { path: self.root.join(&directories[0]) });
                continue;
            }
            let target_dir = match directories.as_slice() {
                [only] if results.prow_build.is_none() => only,
                _ => &key,
            };
            let description = results.suites.first().map(|suite| suite.suite_description.clone());
            let description = description.filter(|text| !text.is_empty() && self.root.is_file());
            let name = if let Some(target) = target
                && target_count <= 1
            {
                target.to_owned()
            } else if target_dir.is_empty() {
                description.unwrap_or_else(|| run.id.clone())
            } else {
                target_dir.clone()
            };
            let mut target = TargetRun { name, directories, ..TargetRun::default() };
            if has_unsupported_format {
                results.reported_status = results
                    .reported_status
                    .worst(ReportedRunStatus::Incomplete(IncompleteReason::OtherFormat));
            }
            results.fill_target(&path, &mut target, &mut run);
            run.started = run.started.max(target.started);
            run.targets.push(target);
        }
        Ok(run)
    }
}

/// Groups directories into targets, and combines their results. Directories belong together if they are in the same
/// Prow build or export, or if their paths are equal after dropping generic components such as `artifacts`. That common path is
/// the key.
fn group_by_target(
    directories: BTreeMap<String, DirectoryResults>,
    is_one_target: bool,
) -> BTreeMap<String, (Vec<String>, DirectoryResults)> {
    let builds = directories.iter().filter(|(_, directory)| directory.is_one_target());
    let builds: Vec<_> = builds.map(|(path, _)| path.clone()).collect();
    let mut groups: BTreeMap<String, (Vec<String>, DirectoryResults)> = BTreeMap::new();
    for (path, mut directory) in directories {
        // Ginkgo's JSON report has all the data of the JUnit file beside it, so an unreadable JUnit file does not
        // matter.
        if !directory.ginkgo_tests.is_empty() {
            directory.errors.retain(
                |error| !matches!(error, ReadError::File { path, .. } if path.ends_with(JUNIT)),
            );
        }
        let key = if is_one_target {
            String::new()
        } else if let Some(build) = builds.iter().find(|build| Path::new(&path).starts_with(build))
        {
            build.clone()
        } else {
            path.split('/').filter(|part| !is_generic_dir(part)).collect::<Vec<_>>().join("/")
        };
        let (paths, group) = groups.entry(key).or_default();
        paths.push(path);
        group.add(directory);
    }
    groups
}

impl DirectoryResults {
    /// Whether everything below the directory belongs to one target.
    fn is_one_target(&self) -> bool {
        self.prow_build.is_some() || !self.exports.is_empty()
    }

    fn add(&mut self, other: Self) {
        for (existing, additional) in
            [(&mut self.ginkgo_tests, other.ginkgo_tests), (&mut self.tests, other.tests)]
        {
            if existing.is_empty() { *existing = additional } else { existing.extend(additional) }
        }
        self.rosters
            .iter_mut()
            .zip(other.rosters)
            .for_each(|(existing, additional)| existing.extend(additional));
        self.has_results |= other.has_results;
        self.report_count += other.report_count;
        self.suites.extend(other.suites);
        self.may_hide_specs |= other.may_hide_specs;
        // Use the latest time, because a directory may contain stale files.
        self.started = self.started.max(other.started);
        self.reported_status =
            std::mem::take(&mut self.reported_status).worst(other.reported_status);
        self.log = self.log.take().or(other.log);
        self.prow_build = self.prow_build.take().or(other.prow_build);
        self.exports.extend(other.exports);
        self.errors.extend(other.errors);
    }

    /// Moves the results into `target`, and the run-level data into `run`.
    fn fill_target(self, path: &Path, target: &mut TargetRun, run: &mut Run) {
        let mut status = self.reported_status;
        target.started = self.started;
        target.suites = self.suites;
        target.may_hide_specs = self.may_hide_specs;
        target.report_count = Some(self.report_count);
        if let Some(log) = &self.log {
            let version = |component| {
                Some(&log.versions.iter().find(|line| line.component == component)?.version)
            };
            let release =
                version(Component::ApiServer).and_then(|version| MinorRelease::parse(version));
            target.labels.extend(release.map(|minor| ("kubernetes".to_owned(), minor.to_string())));
            target.version = version(Component::Suite).cloned();
            if log.summary.as_ref().is_some_and(|summary| !summary.succeeded) {
                status = status.worst(ReportedRunStatus::Failed);
            }
        }
        if let Some(build) = self.prow_build {
            status = status.worst(build.apply_to(path, target, run));
        }
        if !self.errors.is_empty() {
            status = ReportedRunStatus::Incomplete(IncompleteReason::Unreadable);
        }
        run.errors.extend(self.errors);
        let [ginkgo_roster, other_roster] = self.rosters;
        target.roster = if self.ginkgo_tests.is_empty() { other_roster } else { ginkgo_roster };
        target.tests = merge_tests(self.ginkgo_tests, self.tests);
        cause::diagnose(target);
        let is_alone = self.exports.len() == 1;
        for export in self.exports {
            status = status.worst(export.add_findings(target));
            if is_alone {
                export.identify(target, run);
            }
        }
        target.end = target.status_with(status);
    }
}
