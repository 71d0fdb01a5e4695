//! Finds the test runs in a tree of directories.

use crate::files::is_results;
use crate::layout::{is_one_run, promises_results};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use multibeam_run_format::layout::REPORT_JSON;

use crate::archive::visit_archive_files;
use crate::error::{ReadError, Warning};
use crate::files::{self, Listing, file_name_lossy};
use crate::formats::{self, Format, is_kubernetes_result_name};
use crate::layout::{InferredNames, infer_names, is_run_name, name_without_extension};
use crate::location::{RunLocation, RunLocationKind};
use crate::own::{self, has_run_files, is_run_marker_file};
use crate::time;
use crate::unpack::has_archive_extension;

/// The runs in a tree.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct DiscoveredRuns {
    /// The location of each run, sorted by path.
    pub places: Vec<RunLocation>,
    /// Files and directories that were skipped or are ambiguous.
    pub warnings: Vec<Warning>,
}

/// Finds the runs in a directory tree. `root` may itself be a run, as a directory or a file.
///
/// A directory with a `run.json`, a `started.json`, a `finished.json`, or Sonobuoy's `plugins` is one run, including
/// its subdirectories. So is an archive, or a file that is named by a date. For other files the path decides: it ends
/// in `TARGET/RUN` or `RUN/TARGET`, optionally followed by generic directories such as `artifacts` or
/// `target/surefire-reports`.
///
/// # Errors
/// When there are no results, or a directory cannot be read.
pub fn discover_runs(root: &Path) -> Result<DiscoveredRuns, ReadError> {
    search(root, false)
}

/// Like [`discover_runs`], but also finds the runs of Multibeam that have written no results.
///
/// # Errors
/// As [`discover_runs`].
pub fn find_with_unfinished(root: &Path) -> Result<DiscoveredRuns, ReadError> {
    search(root, true)
}

fn search(root: &Path, include_unfinished: bool) -> Result<DiscoveredRuns, ReadError> {
    let canonical = fs::canonicalize(root).map_err(ReadError::io(root))?;
    let mut search = Search {
        root: &canonical,
        include_unfinished,
        locations: BTreeMap::new(),
        dirs_without_results: Vec::new(),
        other_archives: Vec::new(),
        warnings: Vec::new(),
    };
    if canonical.is_dir() {
        search.search_directory(&canonical, 0, false)?;
    } else {
        search.add_single_file_run(canonical.clone());
    }
    if search.locations.is_empty() {
        return Err(ReadError::NoRuns { path: root.to_owned() });
    }
    Ok(search.finish())
}

struct Search<'a> {
    root: &'a Path,
    include_unfinished: bool,
    locations: BTreeMap<InferredNames, (RunLocationKind, Vec<PathBuf>)>,
    /// Directories that are named like runs, and have files, but no results.
    dirs_without_results: Vec<PathBuf>,
    /// Archives that are no runs. They are read with the results around them.
    other_archives: Vec<PathBuf>,
    warnings: Vec<Warning>,
}

impl Search<'_> {
    /// Records the runs in a directory and its subdirectories, and returns whether any results were found. Without a
    /// marker file, names decide whether each result file or archive is a run of its own, or part of the directory's
    /// run. `in_run` says that a parent directory is a run; archives are then part of it.
    fn search_directory(
        &mut self,
        path: &Path,
        depth: usize,
        in_run: bool,
    ) -> Result<bool, ReadError> {
        let listing = files::list_directory(path, depth, &mut self.warnings)?;
        let is_unfinished = || self.include_unfinished && has_run_files(path);
        if let Some(kind) = detect_run_kind(path, &listing)
            .or_else(|| is_unfinished().then_some(RunLocationKind::Own))
        {
            let names = InferredNames { path: path.to_owned(), ..infer_names(path, self.root) };
            self.locations
                .insert(names, (kind, files::result_files_under(listing, &mut self.warnings)?));
            return Ok(true);
        }
        let Listing { mut files, archives, directories, has_entries } = listing;
        files.retain(|file| file.is_symlink() || is_results(file));
        let has_run_name = is_run_name(&file_name_lossy(path));
        let is_numbered =
            |stem: &str| !has_run_name && stem.bytes().all(|byte| byte.is_ascii_digit());
        // Dated files may be separate runs, or parts of one run. One run can cross midnight, but three different dates
        // mean separate runs.
        let day = |file: &PathBuf| {
            Some(
                time::parse_from_name(&name_without_extension(file))?.0
                    / (24 * 3600 * time::NANOS_PER_SECOND),
            )
        };
        let spans_three_days = files.iter().filter_map(day).collect::<BTreeSet<_>>().len() >= 3;
        let mut ancestors = path.ancestors().take_while(|ancestor| ancestor.starts_with(self.root));
        let is_outside_any_run_dir =
            !ancestors.any(|ancestor| is_run_name(&file_name_lossy(ancestor)));
        let is_separate_run = |file: &PathBuf| {
            let stem = name_without_extension(file);
            let has_run_number =
                ["run", "night"].iter().any(|word| stem.starts_with(word)) && is_run_name(&stem);
            is_outside_any_run_dir && (has_run_number || spans_three_days && is_dated(&stem))
                || is_numbered(&stem)
                || !has_run_name
                    && !is_kubernetes_result_name(&file_name_lossy(file))
                    && is_dated(&stem)
        };
        let (mut runs, mut files): (Vec<_>, Vec<_>) = files.into_iter().partition(is_separate_run);
        let in_run = in_run
            || files.iter().any(|file| {
                !is_outside_any_run_dir || is_kubernetes_result_name(&file_name_lossy(file))
            });
        let mut has_runs = false;
        let mut has_results = false;
        for subdirectory in &directories {
            let child_has_results = self.search_directory(subdirectory, depth + 1, in_run)?;
            has_results |= child_has_results;
            has_runs |= child_has_results && is_run_name(&file_name_lossy(subdirectory));
        }
        let is_run_archive = |archive: &PathBuf| {
            let stem = name_without_extension(archive);
            let has_run_name = is_one_run(archive);
            // Beside the directories of a run's targets, an archive may only have logs.
            if !is_outside_any_run_dir
                && has_results
                && !has_runs
                && !promises_results(&stem)
                && !has_tests(archive)
            {
                return false;
            }
            if !file_name_lossy(archive).ends_with(".zip") {
                return has_run_name || is_outside_any_run_dir || files.is_empty();
            }
            // Most zip files are screenshots or traces, or have already been unpacked next to themselves.
            !directories.contains(&path.join(&stem))
                && (has_run_name && is_outside_any_run_dir
                    || (has_run_name || files.is_empty())
                        && (promises_results(&stem) || has_tests(archive)))
        };
        let (run_archives, others): (Vec<_>, Vec<_>) =
            archives.into_iter().partition(|archive| !in_run && is_run_archive(archive));
        runs.extend(run_archives);
        self.other_archives.extend(others);
        has_runs |= !runs.is_empty();
        runs.into_iter().for_each(|file| self.add_single_file_run(file));
        if has_runs && !in_run {
            self.warnings.extend(files.drain(..).map(|path| Warning::Stray { path }));
        }
        has_results |= has_runs || !files.is_empty();
        if !files.is_empty() {
            let location = self.locations.entry(infer_names(path, self.root));
            location.or_insert((RunLocationKind::Files, Vec::new())).1.extend(files);
        } else if !has_results && has_run_name && has_entries && !path.join(".multibeam").exists() {
            self.dirs_without_results.push(path.to_owned());
        }
        Ok(has_results)
    }

    fn add_single_file_run(&mut self, file: PathBuf) {
        let names = InferredNames { path: file.clone(), ..infer_names(&file, self.root) };
        self.locations.insert(names, (RunLocationKind::File, vec![file]));
    }

    /// Adds runs that produced no results, makes target names unique, and warns if runs and targets seem to have been
    /// confused.
    fn finish(mut self) -> DiscoveredRuns {
        // A run-like directory without results, next to real runs, is probably a run that failed early. Report it, or
        // the previous run would be mistaken for the newest.
        let runs = || self.locations.iter().filter(|(_, (kind, _))| *kind != RunLocationKind::Own);
        let run_parents = runs().filter_map(|(location, _)| {
            let run = location
                .path
                .ancestors()
                .find(|path| name_without_extension(path) == location.run)?;
            Some((run.parent()?.to_owned(), location.job.is_none()))
        });
        let run_parents: BTreeMap<PathBuf, bool> = run_parents.collect();
        for path in self.dirs_without_results {
            let Some(parent_is_target_dir) =
                path.parent().and_then(|parent| run_parents.get(parent))
            else {
                continue;
            };
            if *parent_is_target_dir {
                self.locations
                    .insert(infer_names(&path, self.root), (RunLocationKind::Files, Vec::new()));
            }
            self.warnings.push(Warning::Empty { path });
        }
        let directories =
            self.locations.iter_mut().filter(|(_, (kind, _))| *kind == RunLocationKind::Files);
        let mut directories: BTreeMap<_, _> =
            directories.map(|(names, (_, files))| (&*names.path, files)).collect();
        for archive in self.other_archives {
            let nearest = archive.ancestors().find(|path| directories.contains_key(path));
            if let Some(files) = nearest.and_then(|path| directories.get_mut(path)) {
                files.push(archive);
            }
        }
        let mut jobs: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for names in self.locations.keys() {
            let job = names.job.clone().filter(|job| !is_run_name(job));
            jobs.entry(names.target.clone()).or_default().extend(job);
        }
        let locations = self.locations.into_iter().map(|(names, (kind, mut files))| {
            let InferredNames { mut path, run, mut target, job } = names;
            // Directories with the same name in the runs of different jobs are different targets.
            if let Some(job) = job
                && jobs[&target].len() > 1
            {
                target = format!("{job}/{target}");
            }
            files.sort();
            if let (RunLocationKind::Files, [report]) = (kind, files.as_slice())
                && report.ends_with(REPORT_JSON)
            {
                path.clone_from(report);
            }
            RunLocation { path, kind, run, target, files }
        });
        let locations: Vec<RunLocation> = locations.collect();
        let targets: BTreeSet<_> = locations.iter().map(|location| &location.target).collect();
        if let [first, _, _, ..] = locations.as_slice()
            && targets.len() == locations.len()
            && locations.iter().all(|location| location.kind != RunLocationKind::Own)
            && (!is_run_name(&first.run)
                && locations.iter().all(|location| location.run == first.run)
                || targets.iter().all(|target| is_run_name(target)))
        {
            self.warnings
                .push(Warning::Layout { targets: locations.len(), run: first.run.clone() });
        }
        DiscoveredRuns { places: locations, warnings: self.warnings }
    }
}

/// The layout of a directory, if a marker file identifies it as a run.
fn detect_run_kind(path: &Path, listing: &Listing) -> Option<RunLocationKind> {
    let has = |name: &str| listing.files.iter().any(|file| file.ends_with(name));
    if own::has_results(path) {
        Some(RunLocationKind::Own)
    } else if has("started.json") || has("finished.json") {
        Some(RunLocationKind::Build)
    } else {
        let has_files = |plugin: fs::DirEntry| {
            ["results", "errors"].iter().any(|name| plugin.path().join(name).is_dir())
        };
        let plugins = listing.directories.iter().find(|path| path.ends_with("plugins"))?;
        fs::read_dir(plugins).ok()?.flatten().any(has_files).then_some(RunLocationKind::Plugins)
    }
}

/// Whether a file name is mostly a date, rather than a test class name with a timestamp.
fn is_dated(stem: &str) -> bool {
    time::parse_from_name(stem).is_some()
        && stem.chars().filter(char::is_ascii_alphabetic).count() <= 10
}

/// Whether an archive may be a test run: it contains a result file, a Multibeam run, or a nested tar archive. An empty
/// file counts too, because it may be a failed upload.
fn has_tests(archive: &Path) -> bool {
    let mut has_results = files::is_empty_file(archive);
    let mut inspect = |path: &str, content: &mut dyn Read| {
        let name = file_name_lossy(Path::new(path));
        let format = || formats::detect_and_decode(&name, false, content).map(|(format, _)| format);
        has_results = has_results
            || is_run_marker_file(path)
            || has_archive_extension(path) && !path.ends_with(".zip")
            || formats::may_be_results(&name)
                && matches!(
                    format(),
                    Ok(Format::Junit | Format::Ginkgo | Format::Go | Format::Counts(_))
                );
    };
    // A corrupt archive is judged by its readable part.
    let _ = File::open(archive).map(|file| visit_archive_files(file, "", &mut inspect));
    has_results
}
