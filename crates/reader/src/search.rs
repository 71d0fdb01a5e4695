//! Finds the test runs in a tree of directories.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use multibeam_results::layout::REPORT;

use crate::archive::archive_files;
use crate::error::{ReadError, Warning};
use crate::files::{self, Listing, name};
use crate::formats::{self, Format, is_usual_name};
use crate::layout::{Names, is_run, names, stem};
use crate::own::{self, is_recorded, is_run_file};
use crate::place::{Place, PlaceKind};
use crate::time;
use crate::unpack::is_archive;

/// The runs in a tree.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Found {
    /// Where the runs are, by path.
    pub places: Vec<Place>,
    /// What was left out.
    pub warnings: Vec<Warning>,
}

/// Finds the results of runs in a directory, which may be one itself, or takes a file as a run.
///
/// A directory with a `run.json`, a `started.json`, a `finished.json`, or Sonobuoy's `plugins` is a run, with all that
/// is below it. So is an archive, and a file that is named by a date. For other files the path decides: it ends in
/// `TARGET/RUN` or `RUN/TARGET`, and folders such as `artifacts` or `target/surefire-reports` may follow.
///
/// # Errors
/// When there are no results, or a directory cannot be read.
pub fn find(root: &Path) -> Result<Found, ReadError> {
    search(root, false)
}

/// Like [`find`], but also finds the runs of Multibeam that have written no results.
///
/// # Errors
/// As [`find`].
pub fn find_with_unfinished(root: &Path) -> Result<Found, ReadError> {
    search(root, true)
}

fn search(root: &Path, wants_unfinished: bool) -> Result<Found, ReadError> {
    let real = fs::canonicalize(root).map_err(ReadError::io(root))?;
    let mut search = Search {
        root: &real,
        wants_unfinished,
        places: BTreeMap::new(),
        empty: Vec::new(),
        warnings: Vec::new(),
    };
    if real.is_dir() {
        search.directory(&real, 0, false)?;
    } else {
        search.file(real.clone());
    }
    if search.places.is_empty() {
        return Err(ReadError::NoRuns { path: root.to_owned() });
    }
    Ok(search.finish())
}

struct Search<'a> {
    root: &'a Path,
    wants_unfinished: bool,
    places: BTreeMap<Names, (PlaceKind, Vec<PathBuf>)>,
    /// Directories that are named like runs, and have files, but no results.
    empty: Vec<PathBuf>,
    warnings: Vec<Warning>,
}

impl Search<'_> {
    /// Searches a directory, and says whether it has results. Within a run, archives are only its logs.
    fn directory(&mut self, path: &Path, depth: usize, in_run: bool) -> Result<bool, ReadError> {
        let listing = files::list(path, depth, &mut self.warnings)?;
        let is_unfinished = || self.wants_unfinished && is_recorded(path);
        if let Some(kind) =
            kind(path, &listing).or_else(|| is_unfinished().then_some(PlaceKind::Own))
        {
            let names = Names { path: path.to_owned(), ..names(path, self.root) };
            self.places.insert(names, (kind, files::below(listing, &mut self.warnings)?));
            return Ok(true);
        }
        let Listing { mut files, archives, directories, is_used } = listing;
        files.retain(|file| self.is_results(file));
        let is_named = is_run(&name(path));
        let is_numbered = |stem: &str| !is_named && stem.bytes().all(|byte| byte.is_ascii_digit());
        // The files of one run may have dates too, but not those of three days.
        let day = |file: &PathBuf| Some(time::in_name(&stem(file))?.0 / (24 * 3600 * time::SECOND));
        let has_days = BTreeSet::from_iter(files.iter().filter_map(day)).len() >= 3;
        let mut above = path.ancestors().take_while(|folder| folder.starts_with(self.root));
        let is_above_runs = !above.any(|folder| is_run(&name(folder)));
        let is_own_run = |file: &PathBuf| {
            let stem = stem(file);
            let is_counted =
                ["run", "night"].iter().any(|word| stem.starts_with(word)) && is_run(&stem);
            is_above_runs && (is_counted || has_days && is_dated(&stem))
                || is_numbered(&stem)
                || !is_named && !is_usual_name(&name(file)) && is_dated(&stem)
        };
        let (mut runs, mut files): (Vec<_>, Vec<_>) = files.into_iter().partition(is_own_run);
        let in_run = in_run || files.iter().any(|file| is_named || is_usual_name(&name(file)));
        let is_run_archive = |archive: &PathBuf| {
            let stem = stem(archive);
            let is_named = is_run(&stem) || stem.contains("sonobuoy");
            if !name(archive).ends_with(".zip") {
                return is_named || is_above_runs || files.is_empty();
            }
            // Most zip files are screenshots or traces, or lie beside what was unpacked from them.
            !directories.contains(&path.join(&stem))
                && (is_named && is_above_runs
                    || (is_named || files.is_empty()) && has_tests(archive))
        };
        runs.extend(archives.into_iter().filter(|archive| !in_run && is_run_archive(archive)));
        let (mut has_runs, mut has_results) = (!runs.is_empty(), false);
        runs.into_iter().for_each(|file| self.file(file));
        for below in &directories {
            let found = self.directory(below, depth + 1, in_run)?;
            has_results |= found;
            has_runs |= found && is_run(&name(below));
        }
        if has_runs && !in_run {
            self.warnings.extend(files.drain(..).map(|path| Warning::Stray { path }));
        }
        has_results |= has_runs || !files.is_empty();
        if !files.is_empty() {
            let place = self.places.entry(names(path, self.root));
            place.or_insert((PlaceKind::Files, Vec::new())).1.extend(files);
        } else if !has_results && is_named && is_used && !path.join(".multibeam").exists() {
            self.empty.push(path.to_owned());
        }
        Ok(has_results)
    }

    /// Whether a file has results. One that cannot be opened may have some.
    fn is_results(&mut self, file: &Path) -> bool {
        let name = name(file);
        if formats::is_always_results(&name) {
            return true;
        }
        match File::open(file).and_then(|input| formats::open(&name, false, input)) {
            Ok((Format::Unrelated, _)) => false,
            Ok((Format::Json(tool), _)) => {
                self.warnings.push(Warning::Json { path: file.to_owned(), tool });
                false
            }
            _ => true,
        }
    }

    /// Takes a file as a run.
    fn file(&mut self, file: PathBuf) {
        let names = Names { path: file.clone(), ..names(&file, self.root) };
        self.places.insert(names, (PlaceKind::File, vec![file]));
    }

    fn finish(mut self) -> Found {
        // A run that tested nothing must not go unnoticed, or the one before it would be taken for the newest.
        let runs = || self.places.iter().filter(|(_, (kind, _))| *kind != PlaceKind::Own);
        let of_runs = runs().filter_map(|(place, _)| {
            let run = place.path.ancestors().find(|path| stem(path) == place.run)?;
            Some((run.parent()?.to_owned(), place.job.is_none()))
        });
        let of_runs: BTreeMap<PathBuf, bool> = of_runs.collect();
        for path in self.empty {
            let Some(is_target) = path.parent().and_then(|parent| of_runs.get(parent)) else {
                continue;
            };
            if *is_target {
                self.places.insert(names(&path, self.root), (PlaceKind::Files, Vec::new()));
            }
            self.warnings.push(Warning::Empty { path });
        }
        let mut jobs: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for names in self.places.keys() {
            let job = names.job.clone().filter(|job| !is_run(job));
            jobs.entry(names.target.clone()).or_default().extend(job);
        }
        let places = self.places.into_iter().map(|(names, (kind, mut files))| {
            let Names { mut path, run, mut target, job } = names;
            // Folders with the same name in the runs of several jobs are several targets.
            if let Some(job) = job.filter(|_| jobs[&target].len() > 1) {
                target = format!("{job}/{target}");
            }
            files.sort();
            if let (PlaceKind::Files, [report]) = (kind, files.as_slice())
                && report.ends_with(REPORT)
            {
                path.clone_from(report);
            }
            Place { path, kind, run, target, files }
        });
        let places: Vec<Place> = places.collect();
        let targets = BTreeSet::from_iter(places.iter().map(|place| &place.target));
        if let [first, _, _, ..] = places.as_slice()
            && targets.len() == places.len()
            && places.iter().all(|place| place.kind != PlaceKind::Own)
            && (!is_run(&first.run) && places.iter().all(|place| place.run == first.run)
                || targets.iter().all(|target| is_run(target)))
        {
            self.warnings.push(Warning::Layout { targets: places.len(), run: first.run.clone() });
        }
        Found { places, warnings: self.warnings }
    }
}

/// What a directory is, if a file in it says that it is a run.
fn kind(path: &Path, listing: &Listing) -> Option<PlaceKind> {
    let has = |name: &str| listing.files.iter().any(|file| file.ends_with(name));
    if own::has_results(path) {
        Some(PlaceKind::Own)
    } else if has("started.json") || has("finished.json") {
        Some(PlaceKind::Build)
    } else {
        let has_files = |plugin: fs::DirEntry| {
            ["results", "errors"].iter().any(|name| plugin.path().join(name).is_dir())
        };
        let plugins = listing.directories.iter().find(|path| path.ends_with("plugins"))?;
        fs::read_dir(plugins).ok()?.flatten().any(has_files).then_some(PlaceKind::Plugins)
    }
}

/// Whether a name is little more than a date, and not that of a class with the time of its run.
fn is_dated(stem: &str) -> bool {
    time::in_name(stem).is_some() && stem.chars().filter(char::is_ascii_alphabetic).count() <= 10
}

/// Whether an archive has a file with tests, or a run that should have some.
fn has_tests(archive: &Path) -> bool {
    let mut found = files::is_empty(archive);
    let mut look = |path: &str, content: &mut dyn Read| {
        let name = name(Path::new(path));
        let format = || formats::open(&name, false, content).map(|(format, _)| format);
        found = found
            || is_run_file(path)
            || is_archive(path) && !path.ends_with(".zip")
            || formats::may_be_results(&name)
                && matches!(format(), Ok(Format::Junit | Format::Ginkgo | Format::Go));
    };
    // Of one that is damaged, the rest is not known.
    let _ = File::open(archive).map(|file| archive_files(file, "", &mut look));
    found
}
