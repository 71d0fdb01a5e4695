//! Report files and coverage profiles: one for each suite, which are merged in the end, where Ginkgo puts them.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use multibeam_ginkgo::render::{Dialect, MemorySource, ReportSource, json, junit};
use multibeam_ginkgo::report::SuiteHeader;
use multibeam_ginkgo::version::Version;
use multibeam_results::ExportError;
use multibeam_runner::Error;
use multibeam_runner::files::{write_file, write_whole};
use multibeam_runner::shards::merge_profiles;

use crate::flags::CommandLine;
use crate::packages::Package;

/// The formats of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Json,
    Junit,
}

impl Format {
    pub(crate) const ALL: [Self; 2] = [Self::Json, Self::Junit];

    /// The flag that names the file of this report.
    pub(crate) fn flag(self) -> &'static str {
        match self {
            Self::Json => "json-report",
            Self::Junit => "junit-report",
        }
    }

    /// The argument that makes a suite write this report.
    pub(crate) fn argument(self, path: &Path) -> String {
        format!("--ginkgo.{}={}", self.flag(), path.display())
    }

    pub(crate) fn extension(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Junit => "xml",
        }
    }

    pub(crate) fn write(
        self,
        path: &Path,
        report: &impl ReportSource,
        dialect: Dialect,
    ) -> Result<(), Error> {
        write_whole(path, |out| {
            let written = match self {
                Self::Json => json::write(report, out),
                Self::Junit => junit::write_complete(report, dialect, out),
            };
            Ok(written.map_err(io::Error::other)?)
        })
    }
}

/// Where the reports and coverage profiles of a command go.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Files<'a> {
    pub(crate) line: &'a CommandLine,
    /// The working directory.
    pub(crate) here: &'a Path,
    /// A directory that is removed in the end.
    pub(crate) scratch: &'a Path,
}

impl Files<'_> {
    /// The reports of a suite.
    pub(crate) fn reports(self, package: &Package) -> Vec<(Format, PathBuf)> {
        let is_kept = self.line.has("keep-separate-reports");
        let named = |format: Format| {
            Some((format, self.own(package, self.line.get(format.flag())?, is_kept)))
        };
        Format::ALL.into_iter().filter(|_| package.is_ginkgo).filter_map(named).collect()
    }

    /// The name of coverage profiles, if they are wanted.
    pub(crate) fn profile_name(&self) -> Option<&str> {
        let is_wanted = ["cover", "covermode", "coverpkg"].iter().any(|flag| self.line.has(flag));
        self.line.get("coverprofile").or(is_wanted.then_some("coverprofile.out"))
    }

    /// The coverage profile of a suite.
    pub(crate) fn profile(self, package: &Package) -> Option<PathBuf> {
        Some(self.own(package, self.profile_name()?, self.line.has("keep-separate-coverprofiles")))
    }

    /// The path of one suite's file. It is temporary unless it `is_kept` beside those of other suites.
    fn own(self, package: &Package, name: &str, is_kept: bool) -> PathBuf {
        match self.line.get("output-dir") {
            _ if !is_kept => {
                self.scratch.join(format!("{}-{}", package.number, name.replace('/', "_")))
            }
            Some(directory) => {
                self.here.join(directory).join(format!("{}_{name}", package.flat_name()))
            }
            None => package.directory.join(name.trim_start_matches('/')),
        }
    }

    /// The path of the file into which those of all suites are merged.
    fn merged(self, name: &str) -> PathBuf {
        match self.line.get("output-dir") {
            Some(directory) => self.here.join(directory).join(name.trim_start_matches('/')),
            None => self.here.join(name),
        }
    }

    /// Writes the reports of a suite that did not run, with the reason.
    pub(crate) fn write_empty(
        self,
        package: &Package,
        reason: &str,
        succeeded: bool,
    ) -> Result<(), Error> {
        let suite = SuiteHeader {
            suite_path: package.directory.to_string_lossy().into_owned(),
            suite_succeeded: succeeded,
            special_suite_failure_reasons: vec![reason.to_owned()],
            ..SuiteHeader::default()
        };
        let report = MemorySource::new(suite, []).unwrap_or_default();
        let write = |(format, path): (Format, PathBuf)| {
            format.write(&path, &report, Dialect::new(Version::NEWEST))
        };
        self.reports(package).into_iter().try_for_each(write)
    }

    /// Removes the files of a suite's earlier run, so that a crash cannot leave a report that says "passed".
    pub(crate) fn remove_earlier(self, package: &Package) {
        let reports = self.reports(package).into_iter().map(|(_, path)| path);
        for path in
            reports.chain(self.profile(package)).filter(|path| path.is_file() && !path.is_symlink())
        {
            // If it cannot be removed, it cannot be written either, and that is reported.
            let _ = std::fs::remove_file(path);
        }
    }

    /// Whether a report of a suite that has run is missing.
    pub(crate) fn lacks_reports(self, package: &Package) -> bool {
        self.reports(package).iter().any(|(_, path)| !path.exists())
    }

    /// Merges the files of all suites, unless they are to be kept apart. Returns the sum of the coverage `profiles`.
    pub(crate) fn merge(
        self,
        packages: &[Package],
        profiles: &[PathBuf],
    ) -> Result<Option<String>, Error> {
        let files = |name: &str| {
            let files = packages.iter().map(|package| self.own(package, name, false));
            Vec::from_iter(files.filter(|path| path.metadata().is_ok_and(|file| file.len() > 0)))
        };
        for format in Format::ALL.into_iter().filter(|_| !self.line.has("keep-separate-reports")) {
            let Some(name) = self.line.get(format.flag()) else { continue };
            let (files, merged) = (files(name), self.merged(name));
            write_whole(&merged, |out| match format {
                Format::Json => merge_json(&files, out).map_err(ExportError::from),
                Format::Junit => merge_junit(&files, out).map_err(ExportError::from),
            })?;
        }
        let sum = merge_profiles(profiles)?;
        if let Some((name, sum)) = self.composite_name().zip(sum.as_ref()) {
            write_file(&self.merged(name), sum.as_bytes())?;
        }
        Ok(sum)
    }

    /// The name of the coverage profile of all suites, if one is wanted.
    pub(crate) fn composite_name(&self) -> Option<&str> {
        self.profile_name().filter(|_| !self.line.has("keep-separate-coverprofiles"))
    }
}

/// Sums up a profile as Go does: `coverage: 75.0% of statements`.
pub(crate) fn coverage(profile: &str) -> String {
    let (mut covered, mut all) = (0.0, 0.0);
    for line in profile.lines().skip(1) {
        let mut numbers = line.rsplit(' ').map(|number| number.parse::<f64>().unwrap_or_default());
        let (count, statements) = (numbers.next(), numbers.next().unwrap_or_default());
        all += statements;
        covered += if count > Some(0.0) { statements } else { 0.0 };
    }
    if covered > 0.0 {
        format!("coverage: {:.1}% of statements", 100.0 * covered / all)
    } else {
        "coverage: [no statements]".to_owned()
    }
}

/// Merges JSON reports. Each file is a list with one report, and its last line closes the list.
fn merge_json(files: &[PathBuf], out: &mut impl io::Write) -> io::Result<()> {
    out.write_all(b"[")?;
    for (index, path) in files.iter().enumerate() {
        out.write_all(if index == 0 { b"" } else { b"," })?;
        let mut lines = BufReader::new(File::open(path)?).lines();
        let mut last = lines.next().transpose()?.unwrap_or_default().replacen('[', "", 1);
        for line in lines {
            writeln!(out, "{}", std::mem::replace(&mut last, line?))?;
        }
        out.write_all(last.strip_suffix(']').unwrap_or(&last).as_bytes())?;
    }
    out.write_all(b"]\n")
}

/// Merges JUnit reports. Each has the tags of its root on lines of their own, as Go writes them. Texts have no line ends.
fn merge_junit(files: &[PathBuf], out: &mut impl io::Write) -> io::Result<()> {
    let mut sums =
        [("tests", 0.0), ("disabled", 0.0), ("errors", 0.0), ("failures", 0.0), ("time", 0.0)];
    let lines = |path: &Path| File::open(path).map(|file| BufReader::new(file).lines().skip(1));
    for path in files {
        let root = lines(path)?.next().transpose()?.unwrap_or_default();
        let numbers = root.split('"').skip(1).step_by(2).map(str::parse::<f64>);
        sums.iter_mut().zip(numbers).for_each(|(sum, number)| sum.1 += number.unwrap_or_default());
    }
    write!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n  <testsuites")?;
    sums.iter().try_for_each(|(name, sum)| write!(out, " {name}=\"{sum}\""))?;
    writeln!(out, ">")?;
    for path in files {
        for line in lines(path)?.skip(1) {
            let line = line?;
            if line.trim() != "</testsuites>" {
                writeln!(out, "{line}")?;
            }
        }
    }
    write!(out, "  </testsuites>")
}
