//! The console of the `ginkgo` command, one spec at a time.

use std::borrow::Cow;

use super::{Settings, Verbosity, print_end, print_header, print_spec, summary_line};
use crate::render::printer::Printer;
use crate::render::{Dialect, RenderError, ReportSource};
use crate::report::{SpecReport, SuiteHeader, duration};

/// Collects what Ginkgo's default reporter prints for a parallel run, without colours.
#[derive(Debug)]
pub struct Console {
    out: Printer<Vec<u8>>,
    dialect: Dialect,
    failures: Vec<String>,
}

impl Console {
    /// Begins with the banner of a suite.
    ///
    /// # Errors
    /// If it cannot be printed.
    pub fn new(
        suite: &SuiteHeader,
        dialect: Dialect,
        settings: Settings,
    ) -> Result<Self, RenderError> {
        let mut out = Printer::new(Vec::new()).with(settings);
        if settings.verbosity == Verbosity::Succinct {
            out.run_on(0, succinct_header(suite))?;
        } else {
            print_header(&mut out, suite, dialect)?;
        }
        Ok(Self { out, dialect, failures: Vec::new() })
    }

    /// Adds a spec or suite node that has ended.
    ///
    /// # Errors
    /// If this is not the JSON of a spec report.
    pub fn spec(&mut self, json: &[u8]) -> Result<(), RenderError> {
        let spec =
            SpecReport::parse(json).map_err(|source| RenderError::Spec { index: 0, source })?;
        self.failures.extend(summary_line(&spec, self.dialect));
        print_spec(&mut self.out, &spec, self.dialect)
    }

    /// Adds the summary.
    ///
    /// # Errors
    /// If it cannot be printed.
    pub fn end<S: ReportSource + ?Sized>(&mut self, source: &S) -> Result<(), RenderError> {
        let suite = source.suite();
        if self.out.settings.verbosity == Verbosity::Succinct && suite.suite_succeeded {
            self.out.run_on(0, format!(" SUCCESS! {} ", duration::display(suite.run_time)))?;
        } else {
            print_end(&mut self.out, &self.failures, source)?;
        }
        Ok(self.out.run_on(0, "\n")?)
    }

    /// Takes what was added. All of it goes through `as_text`, except for Ginkgo's own commands to GitHub.
    pub fn take(&mut self, as_text: impl Fn(&str) -> Cow<'_, str>) -> String {
        let (bytes, commands) = self.out.take();
        let (mut text, mut done) = (String::new(), 0);
        for command in commands.into_iter().chain(std::iter::once(bytes.len()..bytes.len())) {
            text += &as_text(&String::from_utf8_lossy(&bytes[done..command.start]));
            done = command.end;
            text += &String::from_utf8_lossy(&bytes[command]);
        }
        text
    }
}

fn succinct_header(suite: &SuiteHeader) -> String {
    let (config, stats) = (&suite.suite_config, &suite.pre_run_stats);
    let mut line = format!("[{}] {} ", config.random_seed, suite.suite_description);
    for list in [&suite.suite_labels, &suite.suite_sem_ver_constraints] {
        line.extend((!list.is_empty()).then(|| format!("[{}] ", list.join(", "))));
    }
    line += &format!("- {}/{} specs ", stats.specs_that_will_run, stats.total_specs);
    line.extend((config.parallel_total > 1).then(|| format!("- {} procs ", config.parallel_total)));
    line
}
