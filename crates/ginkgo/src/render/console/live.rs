//! Renders the `ginkgo` command's console output incrementally, one spec at a time.

use std::borrow::Cow;

use super::{
    ConsoleSettings, Verbosity, failure_summary_line, print_header, print_spec, print_suite_result,
};
use crate::render::printer::Printer;
use crate::render::{Palette, RenderError, ReportDialect, ReportSource, progress};
use crate::report::{ProgressReport, SpecReport, SuiteHeader, duration};

/// Buffers the output that Ginkgo's default reporter would print for a parallel run.
#[derive(Debug)]
pub struct Console {
    out: Printer<Vec<u8>>,
    dialect: ReportDialect,
    failures: Vec<String>,
}

impl Console {
    /// Creates a console without colours, and prints the suite's banner.
    ///
    /// # Errors
    /// If it cannot be printed.
    pub fn new(
        suite: &SuiteHeader,
        dialect: ReportDialect,
        settings: ConsoleSettings,
    ) -> Result<Self, RenderError> {
        Self::with_palette(suite, dialect, settings, Palette::Plain)
    }

    /// [`Self::new`] with a choice of colours.
    pub fn with_palette(
        suite: &SuiteHeader,
        dialect: ReportDialect,
        settings: ConsoleSettings,
        palette: Palette,
    ) -> Result<Self, RenderError> {
        let mut out = Printer::new(Vec::new()).with_settings(settings);
        out.palette = palette;
        if settings.verbosity == Verbosity::Succinct {
            out.write_inline(0, succinct_header(suite, palette))?;
        } else {
            print_header(&mut out, suite, dialect)?;
        }
        Ok(Self { out, dialect, failures: Vec::new() })
    }

    /// Adds a spec or suite node that has ended.
    ///
    /// # Errors
    /// If this is not the JSON of a spec report.
    pub fn add_spec_report(&mut self, json: &[u8]) -> Result<(), RenderError> {
        let spec =
            SpecReport::parse(json).map_err(|source| RenderError::Spec { index: 0, source })?;
        self.failures.extend(failure_summary_line(&spec, self.dialect, self.out.palette));
        print_spec(&mut self.out, &spec, self.dialect)
    }

    /// Adds the progress report of a running spec. Prints nothing if `json` cannot be parsed, as when an oversized
    /// report was dropped.
    pub fn add_progress_report(&mut self, json: &[u8]) -> Result<(), RenderError> {
        #[derive(serde::Deserialize)]
        struct ProgressMessage {
            #[serde(rename = "ParallelProcess", default)]
            process: u32,
            #[serde(flatten)]
            report: ProgressReport,
        }
        let Ok(ProgressMessage { process, report }) = serde_json::from_slice(json) else {
            return Ok(());
        };
        Ok(progress::print_live(&mut self.out, &report, process)?)
    }

    /// Adds the summary.
    ///
    /// # Errors
    /// If it cannot be printed.
    pub fn add_summary<S: ReportSource + ?Sized>(&mut self, source: &S) -> Result<(), RenderError> {
        let suite = source.suite();
        if self.out.settings.verbosity == Verbosity::Succinct && suite.suite_succeeded {
            let success = self.out.palette.paint("green", "SUCCESS!");
            self.out.write_inline(
                0,
                format!(" {success} {} ", duration::format_nanos(suite.run_time)),
            )?;
        } else {
            print_suite_result(&mut self.out, &self.failures, source)?;
        }
        Ok(self.out.write_inline(0, "\n")?)
    }

    /// Drains the buffered output. All of it goes through `escape`, except for Ginkgo's own GitHub workflow commands.
    pub fn take_output(&mut self, escape: impl Fn(&str) -> Cow<'_, str>) -> String {
        let (bytes, commands) = self.out.take_output();
        let mut text = String::new();
        let mut copied = 0;
        for command in commands.into_iter().chain(std::iter::once(bytes.len()..bytes.len())) {
            text += &escape(&String::from_utf8_lossy(&bytes[copied..command.start]));
            copied = command.end;
            text += &String::from_utf8_lossy(&bytes[command]);
        }
        text
    }
}

fn succinct_header(suite: &SuiteHeader, palette: Palette) -> String {
    let config = &suite.suite_config;
    let stats = &suite.pre_run_stats;
    let mut line =
        format!("[{}] {} ", config.random_seed, palette.paint("bold", &suite.suite_description));
    for list in [&suite.suite_labels, &suite.suite_sem_ver_constraints] {
        if !list.is_empty() {
            line += &palette.paint("coral", format_args!("[{}]", list.join(", ")));
            line.push(' ');
        }
    }
    line += &format!("- {}/{} specs ", stats.specs_that_will_run, stats.total_specs);
    if config.parallel_total > 1 {
        line += &format!("- {} procs ", config.parallel_total);
    }
    line
}
