//! Reads a target's Ginkgo `report.json`, so that JUnit and other formats can be generated from it. Spec reports are
//! spooled to a temporary file, so only one at a time is in memory.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use multibeam_ginkgo::render::{
    MatrixTarget, ReportDialect, ReportSource, json, junit, matrix_junit,
};
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader, read_raw_reports};
use multibeam_ginkgo::version::Version;
use multibeam_run_format::layout::{JUNIT, MATRIX_JUNIT, REPORT_JSON};
use multibeam_run_format::run_json::{RunJson, TargetJson};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::{read_error, write_atomically, write_file_with};

/// The merged report of a target.
#[derive(Debug)]
pub struct ReportFile {
    /// The report format of the suite's Ginkgo version.
    pub dialect: ReportDialect,
    /// The report without its spec reports.
    pub suite: SuiteHeader,
    /// Each spec report's summary, with the offset and length of the full report in `spool`.
    specs: Vec<(SpecSummary, u64, usize)>,
    spool: File,
}

impl ReportFile {
    /// Reads the report of a target in the directory of a run.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn for_target(run_dir: &Path, target: &TargetJson) -> Result<Self, Error> {
        let ginkgo = target.suite.as_ref().and_then(|suite| suite.ginkgo.split(' ').next());
        let dialect =
            ReportDialect::new(ginkgo.and_then(Version::parse).unwrap_or(Version::NEWEST));
        let path = run_dir.join(&target.dir).join(REPORT_JSON);
        Self::read(&path, dialect).map_err(|error| read_error(ErrorKind::Environment, &path, error))
    }

    /// Appends the spec report of a failure, without changing `report.json` on disk.
    pub fn add_failure(&mut self, report: &[u8]) -> io::Result<()> {
        let offset = self.spool.metadata()?.len();
        self.spool.write_all_at(report, offset)?;
        self.specs.push((
            SpecSummary::parse(report).map_err(io::Error::other)?,
            offset,
            report.len(),
        ));
        self.suite.suite_succeeded = false;
        Ok(())
    }

    fn read(path: &Path, dialect: ReportDialect) -> io::Result<Self> {
        // The results directory may be read-only, so fall back to the system's temporary directory.
        let sibling = tempfile::tempfile_in(path.parent().unwrap_or(path));
        let mut spool = BufWriter::new(sibling.or_else(|_| tempfile::tempfile())?);
        let mut specs = Vec::new();
        let mut offset = 0;
        let suites = read_raw_reports(&mut File::open(path)?, &mut |raw| {
            let raw = raw.get().as_bytes();
            let summary = spool.write_all(raw).map(|()| SpecSummary::parse(raw));
            let summary = summary.and_then(|summary| summary.map_err(io::Error::other));
            specs.push(summary.map(|summary| (summary, offset, raw.len())));
            offset += raw.len() as u64;
        });
        let suite = suites.map_err(io::Error::other)?.pop().unwrap_or_default();
        let specs = specs.into_iter().collect::<Result<_, _>>()?;
        Ok(Self { dialect, suite, specs, spool: spool.into_inner()? })
    }
}

impl ReportSource for ReportFile {
    type Error = io::Error;

    fn suite(&self) -> &SuiteHeader {
        &self.suite
    }

    fn len(&self) -> usize {
        self.specs.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        &self.specs[index].0
    }

    fn load(&self, index: usize) -> io::Result<Vec<u8>> {
        let (_, offset, length) = self.specs[index];
        let mut bytes = vec![0; length];
        self.spool.read_exact_at(&mut bytes, offset).map(|()| bytes)
    }
}

/// Writes the JSON and JUnit reports of a target into its directory.
pub fn write_reports(
    source: &impl ReportSource<Error = io::Error>,
    dialect: ReportDialect,
    target_dir: &Path,
) -> io::Result<()> {
    write_atomically(&target_dir.join(REPORT_JSON), |out| {
        json::write(source, out).map_err(io::Error::other)
    })?;
    write_atomically(&target_dir.join(JUNIT), |out| {
        junit::write(source, dialect, out).map_err(io::Error::other)
    })
}

/// Writes the JUnit file with all targets of a run.
pub fn write_matrix_junit(summary: &RunJson, run_dir: &Path) -> Result<(), Error> {
    let targets = || summary.targets.iter().filter(|target| target.suite.is_some());
    let files = targets()
        .map(|target| ReportFile::for_target(run_dir, target))
        .collect::<Result<Vec<_>, _>>()?;
    let matrix_targets = targets().zip(&files).map(|(target, source)| MatrixTarget {
        name: &target.name,
        source,
        dialect: source.dialect,
    });
    let matrix_targets: Vec<_> = matrix_targets.collect();
    write_file_with(&run_dir.join(MATRIX_JUNIT), |out| {
        matrix_junit(&matrix_targets, out).map_err(io::Error::other)
    })
}
