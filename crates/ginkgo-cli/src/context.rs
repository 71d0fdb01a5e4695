//! Console output, colours, and interrupts for `multibeam ginkgo`.

use std::fmt::Display;
use std::io::{self, Write};
use std::path::Path;

use multibeam_ginkgo::argv::given::take_switch;
use multibeam_ginkgo::render::Palette;
use multibeam_support::notice::Notices;
use multibeam_text::ci::escape_ci_commands;
use tokio::sync::watch;

/// The output streams and the interrupt signal that the caller provides.
pub struct GinkgoCliContext<'a> {
    /// Receives Ginkgo's console output. Text that a CI runner would execute as a command is escaped first.
    pub out: &'a mut dyn Write,
    /// Receives warnings, errors, and the path of each run's HTML report.
    pub notices: Notices,
    /// The number of user interrupts so far. The first interrupts specs, and the second kills them.
    pub interrupts: watch::Receiver<u32>,
}

impl GinkgoCliContext<'_> {
    /// Prints a line, with CI runner commands escaped.
    pub(crate) fn print_line(&mut self, line: impl Display) {
        self.print(escape_ci_commands(&format!("{line}\n")).as_bytes());
    }

    /// Prints text that is already escaped. Write errors are ignored so that, as under `ginkgo`, a full disk does not
    /// stop the tests.
    pub(crate) fn print(&mut self, text: impl AsRef<[u8]>) {
        let _ = self.out.write_all(text.as_ref()).and_then(|()| self.out.flush());
    }

    pub(crate) fn announce_html_report(&self, path: &Path) {
        self.notices.note(format_args!("the HTML report is {}", path.display()));
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        *self.interrupts.borrow() > 0
    }
}

/// A writer that interrupts the command on a broken pipe.
pub(crate) struct BrokenPipeWatcher<'a> {
    pub(crate) out: &'a mut dyn Write,
    pub(crate) interrupts: &'a watch::Sender<u32>,
    pub(crate) is_pipe_broken: bool,
}

impl BrokenPipeWatcher<'_> {
    fn on_error(&mut self, error: &io::Error) {
        if error.kind() == io::ErrorKind::BrokenPipe {
            self.is_pipe_broken = true;
            raise_interrupt_count(self.interrupts, 1);
        }
    }
}

impl Write for BrokenPipeWatcher<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write(bytes).inspect_err(|error| self.on_error(error))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush().inspect_err(|error| self.on_error(error))
    }
}

/// Raises the interrupt count to `at_least`, instead of incrementing it. One Ctrl-C can arrive both as a signal and as
/// a broken pipe, by terminating a reader such as `tee`. Counting it twice would skip the suite's clean-up.
pub(crate) fn raise_interrupt_count(interrupts: &watch::Sender<u32>, at_least: u32) {
    interrupts.send_if_modified(|count| std::mem::replace(count, at_least.max(*count)) < at_least);
}

/// The colours for a suite with these arguments. Ginkgo uses colours even without a terminal.
pub(crate) fn palette_from_args(args: &[String]) -> Palette {
    let is_off = take_switch(&mut args.to_vec(), &["ginkgo.no-color", "ginkgo.noColor"])
        == Some(true)
        || std::env::var_os("GINKGO_NO_COLOR").is_some();
    if is_off || has_no_color_variable() { Palette::Plain } else { Palette::Terminal }
}

/// Whether `NO_COLOR` is set. Ginkgo does not know that variable.
pub(crate) fn has_no_color_variable() -> bool {
    std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
}
