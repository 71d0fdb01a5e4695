//! Prints what the libraries have to say.

use std::io::{self, IsTerminal as _};

use multibeam_runner::doctor::Examined;
use multibeam_runner::{Notice, Notices};

use crate::error::CliError;
use crate::terminal::{Meter, columns, error_style, finding_styles, note, print_error, say, warn};
use crate::view::doctor::text;

/// Prints notices on standard error.
pub(crate) fn notices() -> Notices {
    let meter = Meter::default();
    Notices::new(move |notice| match notice {
        Notice::Info(text) => say(text),
        Notice::Note(text) => note(text),
        Notice::Warning(text) | Notice::Stall(text) => warn(text),
        Notice::Step(text) if !io::stderr().is_terminal() => say(text),
        Notice::Progress(text) => meter.show(|| text.to_owned()),
        Notice::ProgressEnded => meter.clear(),
        Notice::Findings(found) => print_error(found.render(&finding_styles())),
        Notice::Failure(error) => print_error(CliError::from(error)),
        Notice::Clusters(clusters) => {
            let examined = clusters.into_iter().map(|(name, diagnosis)| Examined {
                name,
                server: None,
                outcome: Ok(diagnosis),
                unpulled: Vec::new(),
                probed: None,
            });
            let mut out = Vec::new();
            if text(&mut out, &Vec::from_iter(examined), error_style(), columns()).is_ok() {
                print_error(String::from_utf8_lossy(&out));
            }
        }
        _ => {}
    })
}
