//! Chooses the paths of each suite's report files and coverage profile as Ginkgo does, and merges them at the end.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use multibeam_ginkgo::render::{MemorySource, ReportDialect, ReportSource, json, junit};
use multibeam_ginkgo::report::SuiteHeader;
use multibeam_ginkgo::version::Version;
use multibeam_run_format::ExportError;
use multibeam_runner::shards::merge_coverage_profiles;
use multibeam_support::error::Error;
use multibeam_support::files::{write_creating_dirs, write_error, write_file};

use crate::binary_paths::is_read_only;
use crate::flags::CommandLine;
use crate::packages::{Package, absolute_path, normalize_path};
use crate::project::go_command;

const SEPARATE_REPORTS_FLAG: &str = "keep-separate-reports";
const SEPARATE_PROFILES_FLAG: &str = "keep-separate-coverprofiles";

/// The formats of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReportFormat {
    Json,
    Junit,
}

impl ReportFormat {
    pub(crate) const ALL: [Self; 2] = [Self::Json, Self::Junit];

    /// The flag that names the file of this report.
    pub(crate) fn flag(self) -> &'static str {
        match self {
            Self::Json => "json-report",
            Self::Junit => "junit-report",
        }
    }

    /// The argument that makes a suite write this report.
    pub(crate) fn suite_argument(self, path: &Path) -> String {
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
        dialect: ReportDialect,
    ) -> Result<(), Error> {
        write_creating_dirs(path, |out| {
            let write_result = match self {
                Self::Json => json::write(report, out),
                Self::Junit => junit::write_complete(report, dialect, out),
            };
            Ok(write_result.map_err(io::Error::other)?)
        })
    }
}

/// Where the reports and coverage profiles of a command go.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OutputFiles<'a> {
    pub(crate) command_line: &'a CommandLine,
    pub(crate) working_dir: &'a Path,
    /// A temporary directory, removed when the command exits.
    pub(crate) scratch_dir: &'a Path,
}

impl OutputFiles<'_> {
    /// The paths of a suite's report files.
    pub(crate) fn report_paths(self, package: &Package) -> Vec<(ReportFormat, PathBuf)> {
        if !package.is_ginkgo {
            return Vec::new();
        }
        let with_path = |format: ReportFormat| {
            Some((
                format,
                self.suite_file_path(
                    package,
                    self.command_line.flag_value(format.flag())?,
                    SEPARATE_REPORTS_FLAG,
                ),
            ))
        };
        ReportFormat::ALL.into_iter().filter_map(with_path).collect()
    }

    /// The file name of coverage profiles, if coverage is requested.
    pub(crate) fn coverage_profile_name(&self) -> Option<&str> {
        let is_requested =
            ["cover", "covermode", "coverpkg"].iter().any(|flag| self.command_line.has_flag(flag));
        self.command_line.flag_value("coverprofile").or(is_requested.then_some("coverprofile.out"))
    }

    /// The coverage profile of a suite.
    pub(crate) fn coverage_profile_path(self, package: &Package) -> Option<PathBuf> {
        Some(self.suite_file_path(package, self.coverage_profile_name()?, SEPARATE_PROFILES_FLAG))
    }

    /// Where a suite writes its report or profile called `name`, following Ginkgo's rules. For a read-only package, the
    /// file goes to the scratch directory, unless `keep_flag` (such as `keep-separate-reports`) asks to keep it.
    fn suite_file_path(self, package: &Package, name: &str, keep_flag: &str) -> PathBuf {
        normalize_path(&match self.command_line.flag_value("output-dir") {
            Some(directory) => absolute_path(self.working_dir, directory)
                .join(format!("{}_{name}", package.flat_name())),
            None if !self.command_line.has_flag(keep_flag) && is_read_only(&package.directory) => {
                self.scratch_dir.join(format!("{}-{}", package.number, name.replace('/', "_")))
            }
            None => package.directory.join(name.trim_start_matches('/')),
        })
    }

    /// The path of a private copy of a suite's report or profile. The copy is needed because two suites may write to
    /// the same path.
    pub(crate) fn scratch_copy_path(self, package: &Package, extension: &str) -> PathBuf {
        self.scratch_dir.join(format!("{}.{extension}", package.number))
    }

    /// Copies the reports that a suite has now, for [`Self::merge`].
    pub(crate) fn copy_reports_for_merge(self, package: &Package) -> Result<(), Error> {
        if self.command_line.has_flag(SEPARATE_REPORTS_FLAG) {
            return Ok(());
        }
        for (format, path) in self.report_paths(package) {
            let copy = self.scratch_copy_path(package, format.extension());
            let copied =
                if path.is_file() { fs::copy(path, &copy).map(drop) } else { fs::write(&copy, "") };
            copied.map_err(|error| write_error(&copy, error))?;
        }
        Ok(())
    }

    /// The path of the merged file for all suites.
    pub(crate) fn merged_path(self, name: &str) -> PathBuf {
        match self.command_line.flag_value("output-dir") {
            Some(directory) => self.working_dir.join(directory).join(name.trim_start_matches('/')),
            None => self.working_dir.join(name),
        }
    }

    /// Writes the reports of a suite that did not run, with the reason.
    pub(crate) fn write_empty_reports(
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
        let write = |(format, path): (ReportFormat, PathBuf)| {
            format.write(&path, &report, ReportDialect::new(Version::NEWEST))
        };
        self.report_paths(package).into_iter().try_for_each(write)
    }

    /// Removes the files of a suite's earlier run, so that a crash cannot leave a report that says "passed".
    pub(crate) fn remove_stale(self, package: &Package) {
        let reports = self.report_paths(package).into_iter().map(|(_, path)| path);
        reports.chain(self.coverage_profile_path(package)).for_each(remove_or_truncate);
    }

    /// Whether a report of a suite that has run is missing.
    pub(crate) fn lacks_reports(self, package: &Package) -> bool {
        self.report_paths(package).iter().any(|(_, path)| !has_content(path))
    }

    /// Merges the files of all suites, unless they are to be kept separate. Returns the merged coverage profile.
    pub(crate) fn merge(
        self,
        packages: &[Package],
        profiles: &[PathBuf],
    ) -> Result<Option<String>, Error> {
        let merges_reports = !self.command_line.has_flag(SEPARATE_REPORTS_FLAG);
        for package in packages {
            let reports = if merges_reports { self.report_paths(package) } else { Vec::new() };
            let profile = self.merged_profile_name().and(self.coverage_profile_path(package));
            reports.into_iter().map(|(_, path)| path).chain(profile).for_each(remove_or_truncate);
        }
        if merges_reports {
            for format in ReportFormat::ALL {
                let Some(name) = self.command_line.flag_value(format.flag()) else { continue };
                let copies = packages
                    .iter()
                    .map(|package| self.scratch_copy_path(package, format.extension()));
                let files: Vec<PathBuf> = copies.filter(|path| has_content(path)).collect();
                write_creating_dirs(&self.merged_path(name), |out| match format {
                    ReportFormat::Json => merge_json(&files, out).map_err(ExportError::from),
                    ReportFormat::Junit => merge_junit(&files, out).map_err(ExportError::from),
                })?;
            }
        }
        let merged_profile = merge_coverage_profiles(profiles)?;
        if let Some((name, merged_profile)) =
            self.merged_profile_name().zip(merged_profile.as_ref())
        {
            write_file(&self.merged_path(name), merged_profile.as_bytes())?;
        }
        Ok(merged_profile)
    }

    /// The file name of the merged coverage profile, if one is requested.
    pub(crate) fn merged_profile_name(&self) -> Option<&str> {
        if self.command_line.has_flag(SEPARATE_PROFILES_FLAG) {
            return None;
        }
        self.coverage_profile_name()
    }
}

/// Removes a file. A link, or a file that is mounted into a container, is emptied instead.
pub(crate) fn remove_or_truncate(path: PathBuf) {
    if path.is_file() && (path.is_symlink() || fs::remove_file(&path).is_err()) {
        // Ignore errors: writing the file later would fail too, and report the problem.
        let _ = File::create(path);
    }
}

fn has_content(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.len() > 0)
}

/// Summarizes `profile`, which is stored at `path`, as Ginkgo does: `coverage: 75.0% of statements`.
pub(crate) async fn coverage_summary(path: &Path, profile: &str) -> String {
    let percent =
        percent_in_functions(path).await.unwrap_or_else(|| percent_of_all_statements(profile));
    if percent > 0.0 {
        format!("coverage: {percent:.1}% of statements")
    } else {
        "coverage: [no statements]".to_owned()
    }
}

/// The total coverage according to `go tool cover -func`, which ignores function literals in package variables. `None`
/// if the tool fails, for example because the source is missing.
async fn percent_in_functions(path: &Path) -> Option<f64> {
    let path = Some(path).filter(|path| path.is_file())?;
    let output = go_command().args(["tool", "cover", "-func"]).arg(path).output().await.ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let total = text.lines().last()?.strip_prefix("total:")?;
    total.split_whitespace().last()?.strip_suffix('%')?.parse().ok()
}

fn percent_of_all_statements(profile: &str) -> f64 {
    let mut covered = 0.0;
    let mut total = 0.0;
    for line in profile.lines().skip(1) {
        let mut numbers = line.rsplit(' ').map(|number| number.parse::<f64>().unwrap_or_default());
        let count = numbers.next();
        let statements = numbers.next().unwrap_or_default();
        total += statements;
        covered += if count > Some(0.0) { statements } else { 0.0 };
    }
    100.0 * covered / f64::max(total, 1.0)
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

/// Merges JUnit reports. Relies on Go's layout: the root tags are on lines of their own, and text has no raw newlines.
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
