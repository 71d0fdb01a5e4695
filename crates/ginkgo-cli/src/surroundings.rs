//! The console and the signals of a command.

use std::fmt::Display;
use std::io::{IsTerminal as _, Write};
use std::path::Path;

use multibeam_ginkgo::argv::given::take_switch;
use multibeam_ginkgo::render::Palette;
use multibeam_runner::Notices;
use multibeam_text::ci::as_text;
use tokio::sync::watch;

/// What a command needs of the program around it.
pub struct Surroundings<'a> {
    /// Ginkgo's console. Nothing that suites print there is a command for a CI runner.
    pub out: &'a mut dyn Write,
    /// Takes warnings, errors, and the place of each run's page.
    pub notices: Notices,
    /// How often the user has asked for the end. The first time interrupts specs, and the second kills them.
    pub interrupts: watch::Receiver<u32>,
}

impl Surroundings<'_> {
    /// Prints a line.
    pub(crate) fn say(&mut self, line: impl Display) {
        self.print(as_text(&format!("{line}\n")).as_bytes());
    }

    /// Prints text that is safe already. A reader that is gone does not stop the tests.
    pub(crate) fn print(&mut self, text: impl AsRef<[u8]>) {
        let _ = self.out.write_all(text.as_ref()).and_then(|()| self.out.flush());
    }

    pub(crate) fn announce_page(&self, page: &Path) {
        self.notices.note(format_args!("the page of the run is {}", page.display()));
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        *self.interrupts.borrow() > 0
    }
}

/// The colours for a suite with these arguments.
pub(crate) fn palette(args: &[String]) -> Palette {
    let is_off = take_switch(&mut args.to_vec(), &["ginkgo.no-color", "ginkgo.noColor"])
        == Some(true)
        || std::env::var_os("GINKGO_NO_COLOR").is_some()
        || std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    if is_off || !std::io::stdout().is_terminal() { Palette::Plain } else { Palette::Terminal }
}
