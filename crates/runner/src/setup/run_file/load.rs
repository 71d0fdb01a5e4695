//! From the path of a run file to a run that can be started.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use multibeam_model::run::RunSpec;
use multibeam_results::context::Skip;
use multibeam_runfile::bounds::MAX_FILE_BYTES;
use multibeam_runfile::{
    Code, Contents, Coverage, Diagnostic, Diagnostics, Mention, Mode, PluginList, RunFile, Severity,
};

use super::cell::Cell;
use super::disk::{self, Extent};
use super::findings::usable;
use super::paths::absolute;
use super::spec::run_spec;
use crate::run::options::Options;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::read_start;
use crate::support::location::Location;
use crate::support::notice::{Notice, Notices};

/// A run file that has been read.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The run that it describes. Paths are absolute.
    pub run: RunSpec,
    /// The targets whose suite is that of a release, which has to be fetched before the run can start.
    pub releases: Vec<OfRelease>,
    /// The registry from which the specs get their images, if it is not the official one.
    pub mirror: Option<String>,
    /// Where the audit events of its clusters are. The path of a log is absolute.
    pub coverage: Option<Coverage>,
    /// The plugins of the run. Their paths are absolute.
    pub plugins: PluginList,
    /// `results.dir` of the run file, absolute.
    results: PathBuf,
    /// The name of the file, for findings about it.
    pub name: String,
    /// The files and directories that it names, with their positions.
    pub(crate) mentions: Vec<Mention>,
    pub(crate) options: Options,
    /// The names of its targets, including those of other jobs.
    pub(crate) all_targets: BTreeSet<String>,
    /// Whether a suite has `release` or `registry`.
    pub(crate) names_release: bool,
    /// The skips with reasons, by the name of their target.
    pub(crate) skips: BTreeMap<String, Vec<Skip>>,
    /// The names of the targets whose suites were fetched from Kubernetes' own registry.
    pub(crate) official_suites: BTreeSet<String>,
    /// The flags that select its specs, if flags stand for the file.
    pub(crate) filter_flags: Vec<String>,
    /// The warning that a certified run selects all specs. It waits until they are counted.
    whole_suite: Option<Diagnostic>,
}

/// A target with the suite of a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OfRelease {
    /// The index of the target.
    pub target: usize,
    /// The release, such as `v1.36.2`.
    pub release: String,
    /// Where its conformance image is; `None` for the official registry. Paths are absolute.
    pub registry: Option<String>,
}

// === impl Loaded ===

impl Loaded {
    /// The results directory: that of the location, or else from the run file.
    pub fn results_at<'a>(&'a self, location: &'a Location) -> &'a Path {
        location.results.as_deref().unwrap_or(&self.results)
    }

    /// Sends the warning that [`usable_for_discovery`] has held back, with `counts` after its message.
    pub(crate) fn warn_of_whole_suite(&self, counts: &str, notices: &Notices) {
        if let Some(mut warning) = self.whole_suite.clone() {
            warning.message += counts;
            notices.send(Notice::Findings(&Diagnostics::new(&self.name, vec![warning]).into()));
        }
    }
}

/// The content of a file that may be a run file or a product file.
#[derive(Debug)]
pub struct Source {
    /// The name of the file, for findings about it.
    pub name: String,
    /// The content.
    pub bytes: Vec<u8>,
    /// The absolute path of the file's directory.
    pub(super) directory: PathBuf,
}

/// Reads and checks a run file, and sends its warnings. A mode may select the specs.
///
/// # Errors
/// When the file cannot be read or has mistakes.
pub fn load(
    path: &Path,
    mode: Option<Mode>,
    extent: Extent,
    notices: &Notices,
) -> Result<Loaded, Error> {
    load_source(Source::read(path)?, mode, extent, notices)
}

/// Checks a run file that was already read, and sends its warnings.
///
/// # Errors
/// When it has mistakes.
pub fn load_source(
    source: Source,
    mode: Option<Mode>,
    extent: Extent,
    notices: &Notices,
) -> Result<Loaded, Error> {
    let (loaded, found) = examine(source, mode, extent);
    usable(loaded, found, notices)
}

/// Like [`load`], but the run has only one of the file's targets.
pub(crate) fn load_cell(
    path: &Path,
    cell: &Cell,
    mode: Option<Mode>,
    extent: Extent,
    notices: &Notices,
) -> Result<Loaded, Error> {
    let Source { name, bytes, directory } = Source::read(path)?;
    let mut contents = read(&name, &bytes, mode, extent);
    let all_targets = contents.examined.run.iter().flat_map(target_names).collect();
    cell.narrow(&mut contents)?;
    let (loaded, found) = examine_contents(contents, name, &directory, extent);
    Ok(Loaded { all_targets, ..usable_for_discovery(loaded, found, extent, notices)? })
}

/// Like [`usable`], for a command that goes on to read the specs if the suites are on this host.
pub(crate) fn usable_for_discovery(
    mut loaded: Option<Loaded>,
    mut found: Diagnostics,
    extent: Extent,
    notices: &Notices,
) -> Result<Loaded, Error> {
    if let Some(loaded) = loaded.as_mut().filter(|file| extent.suites && file.run.pods.is_none()) {
        let at = found.items.iter().position(|item| item.code == Code::WholeSuite);
        loaded.whole_suite = at.map(|at| found.items.remove(at));
    }
    usable(loaded, found, notices)
}

fn target_names(file: &RunFile) -> BTreeSet<String> {
    file.targets.iter().map(|target| target.name.clone()).collect()
}

/// Checks a run file, and returns the findings instead of sending them.
pub fn examine(
    source: Source,
    mode: Option<Mode>,
    extent: Extent,
) -> (Option<Loaded>, Diagnostics) {
    let Source { name, bytes, directory } = source;
    examine_contents(read(&name, &bytes, mode, extent), name, &directory, extent)
}

fn read(name: &str, bytes: &[u8], mode: Option<Mode>, extent: Extent) -> Contents {
    if extent.suites || extent.kubeconfigs {
        multibeam_runfile::read(name, bytes, mode)
    } else {
        multibeam_runfile::read_for_services(name, bytes, mode)
    }
}

fn examine_contents(
    contents: Contents,
    name: String,
    directory: &Path,
    extent: Extent,
) -> (Option<Loaded>, Diagnostics) {
    let Contents { examined, mut plugins, skips, scalars } = contents;
    let explained = |skips: Vec<[String; 2]>| {
        skips.into_iter().map(|[pattern, reason]| Skip { pattern, reason }).collect()
    };
    for entry in &mut plugins.entries {
        entry.path = absolute(directory, &entry.path).to_string_lossy().into_owned();
    }
    let mentions = examined.mentions;
    // Pods have the suite in their image.
    let in_pods = examined.run.as_ref().is_some_and(|file| file.pods.is_some());
    let extent = Extent { suites: extent.suites && !in_pods, ..extent };
    // The table of keys knows only the types of values.
    let wrong =
        scalars.iter().filter(|_| examined.run.is_some()).filter_map(|(key, value, place)| {
            let error = Options::from_keys([(key.clone(), value.clone())]).err()?;
            Some(place.finding(Severity::Error, Code::BadValue, &format!("{key}: {error}"), None))
        });
    let found =
        examined.found.and(wrong.chain(disk::check(&mentions, directory, extent)).collect());
    let options = Options::from_keys(scalars.into_iter().map(|(key, value, _)| (key, value)));
    let good = examined.run.filter(|_| !found.has_errors());
    let loaded = good.map(|file| Loaded {
        run: run_spec(&file, directory),
        releases: releases(&file, directory),
        names_release: (file.targets.iter())
            .any(|target| target.suite.release.is_some() || target.suite.registry.is_some()),
        mirror: file.images.mirror.clone(),
        coverage: coverage(&file, directory),
        plugins,
        results: absolute(directory, &file.results.dir),
        name,
        mentions,
        all_targets: target_names(&file),
        official_suites: BTreeSet::new(),
        filter_flags: Vec::new(),
        whole_suite: None,
        options: options.unwrap_or_default().anchored(directory),
        skips: skips.into_iter().map(|(target, skips)| (target, explained(skips))).collect(),
    });
    (loaded, found)
}

fn coverage(file: &RunFile, directory: &Path) -> Option<Coverage> {
    let mut coverage = file.coverage.clone()?;
    if coverage.listen.is_none() {
        coverage.path = absolute(directory, &coverage.path).to_string_lossy().into_owned();
    }
    Some(coverage)
}

fn releases(file: &RunFile, directory: &Path) -> Vec<OfRelease> {
    let targets = file.targets.iter().enumerate();
    let found = targets.filter_map(|(index, target)| {
        // A mirror also has the conformance image.
        let registry = target.suite.registry.as_ref().or(file.images.mirror.as_ref());
        let registry = registry.map(|text| {
            let path = absolute(directory, text);
            let is_path = text.starts_with(['/', '.']) || path.exists();
            if is_path { path.to_string_lossy().into_owned() } else { text.clone() }
        });
        Some(OfRelease { target: index, release: target.suite.release.clone()?, registry })
    });
    found.collect()
}

// === impl Source ===

impl Source {
    /// A text that was written by this program. Its relative paths begin where the file of this name would be.
    ///
    /// # Errors
    /// When the working directory cannot be found.
    pub fn written(name: String, text: String) -> Result<Self, Error> {
        let path = std::path::absolute(&name).or_fail(ErrorKind::Environment)?;
        let directory = path.parent().unwrap_or(Path::new("/")).to_owned();
        Ok(Self { name, bytes: text.into_bytes(), directory })
    }

    /// Reads a file. `-` is standard input, whose relative paths begin at the working directory.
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
