//! Loads a run file: parses it, validates it, and resolves its paths.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use multibeam_model::run::RunSpec;
use multibeam_run_format::context::SkipWithReason;
use multibeam_run_format::expected::RunFileOutline;
use multibeam_runfile::bounds::MAX_FILE_BYTES;
use multibeam_runfile::{
    Code, Coverage, Diagnostic, Diagnostics, MentionedResource, Mode, Patch, PluginList,
    ResourceMention, RunFile, RunFileAnalysis, Severity, Target,
};
use multibeam_runs::request::options::RunOptions;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::read_start;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use super::disk;
use super::disk::PathChecks;
use super::findings::require_valid;
use super::name_lists::{ListKind, NameList};
use super::paths::resolve_path;
use super::single_target::SingleTarget;
use super::spec::run_spec;

/// A run file that has been read.
#[derive(Clone, Debug)]
pub struct LoadedRunFile {
    /// The run that the file describes. Paths are absolute.
    pub run: RunSpec,
    /// The targets that use the suite of a Kubernetes release, which must be fetched before the run can start.
    pub releases: Vec<TargetRelease>,
    /// The registry from which the specs get their images, if it is not the official one.
    pub mirror: Option<String>,
    /// The source of the clusters' audit events. The path of a log is absolute.
    pub coverage: Option<Coverage>,
    /// The plugins of the run. Their paths are absolute.
    pub plugins: PluginList,
    /// `results.dir` of the run file, absolute.
    results_dir: PathBuf,
    /// The name of the file, as shown in diagnostics.
    pub name: String,
    /// The paths that the run file refers to, each with its position in the file.
    pub(crate) mentioned_paths: Vec<ResourceMention>,
    pub(crate) options: RunOptions,
    /// The names of all targets in the file, including those that `--target` excludes.
    pub(crate) all_targets: BTreeSet<String>,
    pub(crate) has_release_or_registry: bool,
    /// The files with names of specs that have not been read yet.
    pub(crate) name_lists: Vec<NameList>,
    /// The skip patterns for which the file gives a reason, by target name.
    pub(crate) skip_reasons: BTreeMap<String, Vec<SkipWithReason>>,
    /// The names of the targets whose suites were fetched from Kubernetes' own registry.
    pub(crate) official_suite_targets: BTreeSet<String>,
    /// The flags that select the specs.
    pub(crate) filter_flags: Vec<String>,
}

/// A target that uses the suite of a Kubernetes release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetRelease {
    /// The index of the target.
    pub target: usize,
    /// The release, such as `v1.36.2`; `None` until the target's clusters have been asked for theirs.
    pub release: Option<String>,
    /// The registry or absolute path with the conformance image; `None` for the official registry.
    pub registry: Option<String>,
}

impl LoadedRunFile {
    /// What a run records of the file.
    pub(crate) fn outline(&self) -> RunFileOutline {
        RunFileOutline {
            name: self.run.name.clone(),
            file: Path::new(&self.name)
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
            targets: self.all_targets.clone(),
        }
    }

    /// The results directory from `location` if it sets one, or else from the run file.
    pub fn results_dir_for<'a>(&'a self, location: &'a Location) -> &'a Path {
        location.results.as_deref().unwrap_or(&self.results_dir)
    }
}

/// The content of a file that may be a run file, or the `PRODUCT.yaml` of a conformance submission.
#[derive(Debug)]
pub struct SourceFile {
    /// The name of the file, as shown in diagnostics.
    pub name: String,
    /// The content.
    pub bytes: Vec<u8>,
    /// The absolute path of the file's directory.
    pub(super) directory: PathBuf,
}

/// Reads and checks a run file, and sends its warnings to `notices`. If `mode` (from `--mode`) is given, it selects the
/// specs.
///
/// # Errors
/// When the file is unreadable or invalid.
pub fn load_run_file(
    path: &Path,
    mode: Option<Mode>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    load_source(SourceFile::read(path)?, mode, path_checks, notices)
}

/// Checks a run file that was already read, and sends its warnings.
///
/// # Errors
/// When the file is invalid.
pub fn load_source(
    source: SourceFile,
    mode: Option<Mode>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    load_patched(source, &Patch::default(), None, mode, path_checks, notices)
}

/// Like [`load_source`], with the changes of `patch`, and with `single_target` only that one.
pub(crate) fn load_patched(
    source: SourceFile,
    patch: &Patch,
    single_target: Option<&SingleTarget>,
    mode: Option<Mode>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    let SourceFile { name, bytes, directory } = source;
    let mut contents = multibeam_runfile::read(&name, &bytes, mode, patch);
    let all_targets = contents.run.iter().flat_map(target_names).collect();
    if let Some(target) = single_target {
        target.retain_only_target(&mut contents)?;
    }
    let (run_file, diagnostics) = validate_contents(contents, name, &directory, path_checks);
    let run_file = require_valid(run_file, diagnostics, notices)?;
    Ok(LoadedRunFile { all_targets, filter_flags: patch.filter_flags(), ..run_file })
}

fn target_names(file: &RunFile) -> BTreeSet<String> {
    file.targets.iter().map(|target| target.name.clone()).collect()
}

/// Checks the option values and the paths of a parsed run file, and adds the resulting diagnostics to the parser's own
/// (`found`). Builds the [`LoadedRunFile`] if there is no error.
fn validate_contents(
    contents: RunFileAnalysis,
    name: String,
    directory: &Path,
    path_checks: PathChecks,
) -> (Option<LoadedRunFile>, Diagnostics) {
    let RunFileAnalysis { run, found, mentions, mut plugins, skips, top_level_scalars: scalars } =
        contents;
    let to_skips = |skips: Vec<[String; 2]>| {
        skips.into_iter().map(|[pattern, reason]| SkipWithReason { pattern, reason }).collect()
    };
    for entry in &mut plugins.entries {
        entry.path = resolve_path(directory, &entry.path).to_string_lossy().into_owned();
    }
    // Services have their own suites and kubeconfigs.
    let needs_suites = path_checks.suites || path_checks.kubeconfigs;
    // Pods have the suite in their image.
    let in_pods = run.as_ref().is_some_and(|file| file.pods.is_some());
    let path_checks = PathChecks { suites: path_checks.suites && !in_pods, ..path_checks };
    let mut errors = disk::check_paths(&mentions, directory, path_checks);
    if let Some(file) = &run {
        // The run file parser checks only the types of option values.
        for (key, value, position) in &scalars {
            if let Err(error) = RunOptions::from_entries([(key.clone(), value.clone())]) {
                let message = format!("{key}: {error}");
                errors.push(position.finding(Severity::Error, Code::BadValue, &message, None));
            }
        }
        if needs_suites && !in_pods && !plugins.is_alone {
            errors.extend(targets_without_suite(file, &mentions));
        }
    }
    let diagnostics = found.merged_with(errors);
    let options = RunOptions::from_entries(scalars.into_iter().map(|(key, value, _)| (key, value)));
    let Some(file) = run else { return (None, diagnostics) };
    if diagnostics.has_errors() {
        return (None, diagnostics);
    }
    let run_file = LoadedRunFile {
        name_lists: name_lists(&file, &mentions, directory),
        run: run_spec(&file, directory),
        releases: target_releases(&file, directory),
        has_release_or_registry: (file.targets.iter())
            .any(|target| target.suite.release.is_some() || target.suite.registry.is_some()),
        mirror: file.images.mirror.clone(),
        coverage: resolve_coverage(&file, directory),
        plugins,
        results_dir: resolve_path(directory, &file.results.dir),
        name,
        mentioned_paths: mentions,
        all_targets: target_names(&file),
        official_suite_targets: BTreeSet::new(),
        filter_flags: Vec::new(),
        options: options.unwrap_or_default().resolve_paths(directory),
        skip_reasons: skips.into_iter().map(|(target, skips)| (target, to_skips(skips))).collect(),
    };
    (Some(run_file), diagnostics)
}

/// Errors for the targets that name no suite, and cannot take that of their clusters' release.
fn targets_without_suite(file: &RunFile, mentions: &[ResourceMention]) -> Vec<Diagnostic> {
    let mut errors = Vec::new();
    for ResourceMention { what, place, .. } in mentions {
        let MentionedResource::SuiteOfClusters { target: name } = what else { continue };
        let Some(target) = file.targets.iter().find(|target| target.name == *name) else {
            continue;
        };
        let (message, hint) = if target.suite.sha256.is_some() {
            (
                "the target has suite.sha256, but no suite.binary",
                "write the path of the test binary",
            )
        } else if target.clusters.iter().any(|cluster| cluster.kubeconfig.is_none()) {
            (
                "the target has no suite.binary, no suite.release, and no cluster to take the release from",
                "add one of these keys, or give each of its clusters a kubeconfig",
            )
        } else {
            continue;
        };
        errors.push(place.finding(Severity::Error, Code::MissingKey, message, Some(hint)));
    }
    errors
}

fn name_lists(file: &RunFile, mentions: &[ResourceMention], directory: &Path) -> Vec<NameList> {
    let mut lists = Vec::new();
    for (target, Target { suite, .. }) in file.targets.iter().enumerate() {
        for (kind, paths) in
            [(ListKind::Select, &suite.spec_list), (ListKind::Skip, &suite.skip_list)]
        {
            for path in paths {
                let resource = MentionedResource::NameList { path: path.clone() };
                let mention = mentions.iter().find(|mention| mention.what == resource);
                let position = mention.map(|mention| mention.place.clone());
                lists.push(NameList {
                    target,
                    path: resolve_path(directory, path),
                    kind,
                    position,
                });
            }
        }
    }
    lists
}

fn resolve_coverage(file: &RunFile, directory: &Path) -> Option<Coverage> {
    let mut coverage = file.coverage.clone()?;
    if coverage.listen.is_none() {
        coverage.path = resolve_path(directory, &coverage.path).to_string_lossy().into_owned();
    }
    Some(coverage)
}

fn target_releases(file: &RunFile, directory: &Path) -> Vec<TargetRelease> {
    let targets = file.targets.iter().enumerate();
    let target_releases = targets.filter_map(|(index, target)| {
        if !target.suite.binary.is_empty() {
            return None;
        }
        // A mirror also has the conformance image.
        let registry = target.suite.registry.as_ref().or(file.images.mirror.as_ref());
        let registry = registry.map(|text| {
            let path = resolve_path(directory, text);
            let is_path = text.starts_with(['/', '.']) || path.exists();
            if is_path { path.to_string_lossy().into_owned() } else { text.clone() }
        });
        Some(TargetRelease { target: index, release: target.suite.release.clone(), registry })
    });
    target_releases.collect()
}

impl SourceFile {
    /// Wraps a generated run file. Its relative paths are resolved as if it were stored at `name`.
    ///
    /// # Errors
    /// When the working directory cannot be found.
    pub fn generated(name: String, text: String) -> Result<Self, Error> {
        let path = std::path::absolute(&name).or_fail(ErrorKind::Environment)?;
        let directory = path.parent().unwrap_or(Path::new("/")).to_owned();
        Ok(Self { name, bytes: text.into_bytes(), directory })
    }

    /// Reads a file. `-` is standard input, whose relative paths are resolved against the working directory.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let result = if path == Path::new("-") {
            read_start(std::io::stdin().lock(), MAX_FILE_BYTES)
                .and_then(|bytes| Ok((bytes, std::env::current_dir()?)))
        } else {
            std::fs::File::open(path).and_then(|file| {
                let bytes = read_start(file, MAX_FILE_BYTES)?;
                let directory = std::path::absolute(path)?;
                let directory = directory.parent().unwrap_or(Path::new("/"));
                Ok((bytes, directory.to_owned()))
            })
        };
        let name = path.display().to_string();
        let read = result.map(|(bytes, directory)| Self { name, bytes, directory });
        read.map_err(|source| {
            let is_missing = source.kind() == std::io::ErrorKind::NotFound;
            let error = Error::input(format!("cannot read the run file {}", path.display()))
                .caused_by(source);
            if is_missing { error.hint("`multibeam init > run.yaml` writes one") } else { error }
        })
    }
}
