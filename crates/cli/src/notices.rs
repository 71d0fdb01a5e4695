//! Prints the progress messages, notes, and warnings that the libraries emit.

use std::io::{self, IsTerminal as _};

use multibeam_runner::doctor::ClusterCheckReport;
use multibeam_support::notice::{Notice, Notices};

use crate::error::CliError;
use crate::terminal::{
    ProgressMeter, diagnostic_styles, print_message, print_note, print_stderr, stderr_style,
    terminal_width, warn,
};
use crate::view::doctor::write_findings_text;

/// Returns a sink that prints each notice on standard error.
pub(crate) fn stderr_notices() -> Notices {
    let progress = ProgressMeter::default();
    Notices::new(move |notice| match notice {
        Notice::Info(text) => print_message(text),
        Notice::Note(text) => print_note(text),
        Notice::Warning(text) | Notice::Stall(text) => warn(text),
        Notice::Step(text) if !io::stderr().is_terminal() => print_message(text),
        Notice::Progress(text) => progress.show(|| text.to_owned()),
        Notice::ProgressEnded => progress.clear(),
        Notice::Findings(diagnostics) => print_stderr(diagnostics.render(&diagnostic_styles())),
        Notice::Failure(error) => print_stderr(CliError::from(error)),
        Notice::Clusters(clusters) => {
            let reports = clusters.into_iter().map(|(name, diagnosis)| ClusterCheckReport {
                name,
                server: None,
                outcome: Ok(diagnosis),
                unpulled: Vec::new(),
                probed: None,
            });
            let reports: Vec<_> = reports.collect();
            let mut out = Vec::new();
            if write_findings_text(&mut out, &reports, stderr_style(), terminal_width()).is_ok() {
                print_stderr(String::from_utf8_lossy(&out));
            }
        }
        _ => {}
    })
}
