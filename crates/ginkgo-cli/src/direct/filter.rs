//! Redacts secrets, which are found in a suite's arguments, from the suite's console output and reports. Also escapes
//! text in the output that a CI runner would execute as a command, such as `::add-path::`.

use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use multibeam_ginkgo::argv::given::take;
use multibeam_model::secrets::Redactor;
use multibeam_redact::{Cleaner, Masks};
use multibeam_runner::Error;
use multibeam_runner::files::write_creating_dirs;
use multibeam_text::ci::escape_ci_commands;
use multibeam_text::without_colours;

use crate::context::has_no_color_variable;
use crate::suite::{GINKGO_ONLY_REPORT_FLAGS, SuiteInvocation};

/// Result lines of Go's `testing`. They stay unchanged: scripts look for them, and at worst a CI runner folds its log
/// there.
const GO_RESULT_PREFIXES: [&str; 3] = ["--- PASS: ", "--- FAIL: ", "--- SKIP: "];

/// The commands that Ginkgo prints with `--github-output`.
const GITHUB_COMMANDS: [&str; 4] = ["::group::", "::endgroup::", "::error file=", "::notice file="];

#[derive(Clone, Default)]
pub(super) struct OutputFilter {
    pub(super) redactor: Redactor,
    has_github_output: bool,
    removes_colours: bool,
    /// The values that the suite has asked CI to mask. The CI runner masks them on the console. Shared between clones.
    masks: Arc<Mutex<Masks>>,
}

impl OutputFilter {
    pub(super) fn new(suite: &SuiteInvocation<'_>) -> Self {
        let has_github_output = suite.has_switch(&["ginkgo.github-output"]);
        Self {
            redactor: Redactor::from_arguments(&suite.args),
            has_github_output,
            removes_colours: has_no_color_variable(),
            masks: Arc::default(),
        }
    }

    pub(super) fn masks(&self) -> MutexGuard<'_, Masks> {
        self.masks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Redacts the masked values from an HTML report. Inside tags, values that are ordinary words are kept.
    pub(super) fn redact_html(&self, html: String) -> String {
        let redactor = Redactor::default().with_declared(self.masks().values());
        let cleaner = Cleaner::new(&redactor);
        let clean = |piece: &str| match piece.split_at(piece.find('<').unwrap_or(piece.len())) {
            (_, "</style>" | "</script>") => cleaner.name(piece),
            (text, tag) => redactor.redact(text).into_owned() + &cleaner.name(tag),
        };
        if cleaner.is_idle() { html } else { html.split_inclusive('>').map(clean).collect() }
    }

    /// Makes suite output safe to print. The bytes are unchanged unless something must be redacted or escaped.
    pub(super) fn sanitize<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        let text = String::from_utf8_lossy(bytes);
        self.masks().read_text(bytes);
        let shown = if self.removes_colours { without_colours(&text) } else { Cow::from(&*text) };
        let mut safe = String::with_capacity(text.len());
        for line in self.redactor.redact(&shown).split_inclusive('\n') {
            let (allowed, rest) = line.split_at(self.allowed_prefix_length(line));
            safe.extend([allowed, &escape_ci_commands(rest)]);
        }
        if safe == text { bytes.into() } else { safe.into_bytes().into() }
    }

    /// How many bytes at the start of a line are a command of Go or Ginkgo.
    fn allowed_prefix_length(&self, line: &str) -> usize {
        let commands = GITHUB_COMMANDS.iter().filter(|_| self.has_github_output);
        let rest = commands
            .chain(&GO_RESULT_PREFIXES)
            .find_map(|prefix| line.trim_start().strip_prefix(prefix));
        rest.map_or(0, |rest| line.len() - rest.len())
    }

    /// Redacts secrets from the report files that the suite's arguments name.
    pub(super) fn redact_reports(&self, suite: &SuiteInvocation<'_>) -> Result<(), Error> {
        for name in take(&mut suite.args.clone(), &GINKGO_ONLY_REPORT_FLAGS) {
            self.redact_file(&suite.package.directory.join(name), "txt")?;
        }
        let reports = suite.report_paths();
        reports.iter().try_for_each(|(format, path)| self.redact_file(path, format.extension()))
    }

    /// Redacts secrets from one file. `extension` names its format.
    fn redact_file(&self, path: &Path, extension: &str) -> Result<(), Error> {
        let cleaner = Cleaner::new(&self.redactor);
        if cleaner.is_idle() || !path.is_file() {
            return Ok(());
        }
        write_creating_dirs(path, |out| {
            let copied =
                cleaner.copy_file(&format!("report.{extension}"), File::open(path)?, out)?;
            Ok(copied.map_err(io::Error::other)?)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_commands_of_go_and_ginkgo_stay() {
        let printed = b"--- FAIL: T ##[a]\n  ::group::x\n::add-path::y\n";
        for (has_github_output, group) in [(true, "::group"), (false, r"\::group")] {
            let filter = OutputFilter { has_github_output, ..OutputFilter::default() };
            let expected = format!("--- FAIL: T #\\u0023[a]\n  {group}::x\n\\::add-path::y\n");
            assert_eq!(filter.sanitize(printed), expected.as_bytes());
            assert_eq!(*filter.sanitize(b"caf\xe9"), *b"caf\xe9");
        }
    }
}
