//! The per-suite cache of `multibeam ginkgo`: recent HTML reports, and spec timings that let the next run start long
//! specs first. A run never fails because one of these files cannot be read or written.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_ginkgo::render::MemorySource;
use multibeam_html_report::input::ReportInput;
use multibeam_html_report::page::render_report;
use multibeam_model::outcome::Verdict;
use multibeam_reader::Run;
use multibeam_run_format::layout::HTML_REPORT;
use multibeam_support::clock;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::files::{read_limited, write_creating_dirs};
use multibeam_support::notice::Notices;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::filter::OutputFilter;
use crate::cache::{cache_directory_for, remove_old_runs};
use crate::context::GinkgoCliContext;
use crate::engine_config::run_name;
use crate::suite::SuiteInvocation;

/// The largest file of timings that is read. That is enough for half a million specs.
const MAX_TIMINGS_BYTES: usize = 64 << 20;

pub(super) struct SuiteCache<'a> {
    suite: &'a SuiteInvocation<'a>,
    filter: &'a OutputFilter,
    directory: PathBuf,
    /// The path of this run's HTML report.
    html_report_path: PathBuf,
}

impl<'a> SuiteCache<'a> {
    pub(super) fn new(
        suite: &'a SuiteInvocation<'a>,
        filter: &'a OutputFilter,
        notices: &Notices,
    ) -> Self {
        let path = suite.package.directory.join(&suite.package.name);
        let directory = cache_directory_for("ginkgo-suites", &path, notices);
        let html_report_path =
            directory.join((clock::now().0 / 1_000_000).to_string()).join(HTML_REPORT);
        Self { suite, filter, directory, html_report_path }
    }

    /// Loads the value that an earlier run saved under `name`, or else the default.
    pub(super) fn load<T: DeserializeOwned + Default>(&self, name: &str) -> T {
        let bytes = read_limited(&self.directory.join(name), MAX_TIMINGS_BYTES).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    pub(super) fn save(&self, name: &str, value: &impl Serialize) {
        let _ = write_creating_dirs(&self.directory.join(name), |out| {
            Ok(serde_json::to_writer(out, value).map_err(io::Error::from)?)
        });
    }

    /// Writes the HTML report from a Ginkgo report file, and returns its verdict.
    pub(super) fn write_html_from_file(&self, report: &Path) -> Result<Option<Verdict>, Error> {
        self.write_html(multibeam_reader::read(report, clock::now())?.require_readable()?)
    }

    /// Writes the HTML report from a report in memory, and prints its path.
    pub(super) fn write_and_announce_html(
        &self,
        report: &MemorySource,
        context: &GinkgoCliContext<'_>,
    ) {
        let run = multibeam_reader::read_from_memory("", report).or_fail(ErrorKind::Environment);
        match run.and_then(|run| self.write_html(run)) {
            Ok(_) => self.announce_html_report(context),
            Err(error) => context.notices.note(format_args!("the run has no HTML report: {error}")),
        }
    }

    pub(super) fn announce_html_report(&self, context: &GinkgoCliContext<'_>) {
        context.announce_html_report(&self.html_report_path);
    }

    fn write_html(&self, mut results: Run) -> Result<Option<Verdict>, Error> {
        let name = run_name(self.suite.package);
        results.targets.iter_mut().for_each(|target| target.name.clone_from(&name));
        let run = ReportInput::from_results(&name, results);
        // Prune old runs only on the first write. A run may write its report twice.
        if !self.html_report_path.exists() {
            remove_old_runs(&self.directory, |_| true);
        }
        write_creating_dirs(&self.html_report_path, |out| {
            Ok(out.write_all(self.filter.redact_html(render_report(&run)).as_bytes())?)
        })?;
        Ok(run.summary.verdict)
    }
}
