//! Finds secrets in a suite's arguments and variables, and redacts them from its console output and reports. Also
//! escapes text in the output that a CI runner would execute as a command, such as `::add-path::`.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_model::secrets::{INHERITED_SECRETS, Redactor};
use multibeam_redact::{MaskedValues, SecretCleaner};
use multibeam_support::error::Error;
use multibeam_support::files::{write_creating_dirs, write_error};
use multibeam_text::ci::escape_ci_commands;
use multibeam_text::without_colours;

use crate::context::has_no_color_variable;
use crate::suite::{GINKGO_ONLY_REPORT_FLAGS, SuiteInvocation};

/// Prefixes of the result lines of Go's `testing`. Some CI runners treat a leading `---` as a command to fold the log.
/// That is harmless, and scripts look for these lines, so the prefixes are not escaped.
const GO_RESULT_PREFIXES: [&str; 3] = ["--- PASS: ", "--- FAIL: ", "--- SKIP: "];

/// The commands that Ginkgo prints with `--github-output`.
const GITHUB_COMMANDS: [&str; 4] = ["::group::", "::endgroup::", "::error file=", "::notice file="];

/// The redactor for inherited variables, which all suites of a command share.
static INHERITED: LazyLock<Redactor> = LazyLock::new(|| Redactor::of_inherited(&INHERITED_SECRETS));

/// The inherited variables whose secrets have been redacted from the suites that ran without the engine.
pub(crate) fn redacted_variables() -> BTreeSet<String> {
    LazyLock::get(&INHERITED).map(Redactor::redacted_variables).unwrap_or_default()
}

#[derive(Clone, Default)]
pub(super) struct OutputFilter {
    pub(super) redactor: Redactor,
    has_github_output: bool,
    removes_colours: bool,
}

impl OutputFilter {
    pub(super) fn new(suite: &SuiteInvocation<'_>) -> Self {
        let has_github_output = suite.has_switch(&["ginkgo.github-output"]);
        Self {
            redactor: INHERITED.with_secrets(Redactor::from_arguments(&suite.args).secrets()),
            has_github_output,
            removes_colours: has_no_color_variable(),
        }
    }

    /// The values that suites have asked CI to mask. The CI runner masks them on the console, for the rest of the job.
    pub(super) fn ci_masks(&self) -> MutexGuard<'static, MaskedValues> {
        static MASKS: LazyLock<Mutex<MaskedValues>> = LazyLock::new(Mutex::default);
        MASKS.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Redacts the values that the suite asked CI to mask from an HTML report. Within markup, a value that is an
    /// ordinary word is kept, because it may be a tag or class name.
    pub(super) fn redact_html(&self, html: String) -> String {
        let redactor = Redactor::of_values(self.ci_masks().values().to_vec());
        let cleaner = SecretCleaner::new(&redactor);
        let clean = |piece: &str| match piece.split_at(piece.find('<').unwrap_or(piece.len())) {
            (_, "</style>" | "</script>") => cleaner.redact_file_name(piece),
            (text, tag) => redactor.redact(text).into_owned() + &cleaner.redact_file_name(tag),
        };
        if cleaner.has_no_secrets() { html } else { html.split_inclusive('>').map(clean).collect() }
    }

    /// Makes suite output safe to print. The bytes are unchanged unless something must be redacted or escaped.
    pub(super) fn sanitize<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        let text = String::from_utf8_lossy(bytes);
        self.ci_masks().read_text(bytes);
        let shown = if self.removes_colours { without_colours(&text) } else { Cow::from(&*text) };
        let mut safe = String::with_capacity(text.len());
        for line in self.redactor.redact(&shown).split_inclusive('\n') {
            let (allowed, rest) = line.split_at(self.allowed_prefix_length(line));
            safe.extend([allowed, &escape_ci_commands(rest)]);
        }
        if safe == text { bytes.into() } else { safe.into_bytes().into() }
    }

    /// The length of the line's prefix that must not be escaped: a Go result prefix, or one of Ginkgo's GitHub
    /// commands. Zero if there is none.
    fn allowed_prefix_length(&self, line: &str) -> usize {
        let commands: &[&str] = if self.has_github_output { &GITHUB_COMMANDS } else { &[] };
        let rest = commands
            .iter()
            .chain(&GO_RESULT_PREFIXES)
            .find_map(|prefix| line.trim_start().strip_prefix(prefix));
        rest.map_or(0, |rest| line.len() - rest.len())
    }

    /// Redacts secrets and masked values from the report files that the suite's arguments name.
    pub(super) fn redact_reports(&self, suite: &SuiteInvocation<'_>) -> Result<(), Error> {
        let others = take_flag_values(&mut suite.args.clone(), &GINKGO_ONLY_REPORT_FLAGS);
        let others = others.into_iter().map(|name| ("txt", suite.package.directory.join(name)));
        let reports =
            suite.report_paths().into_iter().map(|(format, path)| (format.extension(), path));
        let files: Vec<_> = reports.chain(others).filter(|(_, path)| path.is_file()).collect();
        // The console does not show what passed specs have written to `GinkgoWriter`.
        for (extension, path) in &files {
            self.read_masks(path, extension).map_err(|error| write_error(path, error))?;
        }
        let redactor = self.redactor.with_secrets(self.ci_masks().values());
        let cleaner = SecretCleaner::new(&redactor);
        if cleaner.has_no_secrets() {
            return Ok(());
        }
        files.iter().try_for_each(|(extension, path)| {
            write_creating_dirs(path, |out| {
                let copied =
                    cleaner.copy_file(&format!("report.{extension}"), File::open(path)?, out)?;
                Ok(copied.map_err(io::Error::other)?)
            })
        })
    }

    /// Ginkgo writes each piece of output on one line of a report.
    fn read_masks(&self, path: &Path, extension: &str) -> io::Result<()> {
        for line in BufReader::new(File::open(path)?).split(b'\n') {
            match extension {
                "json" => self.ci_masks().read_json_line(&line?),
                "xml" => self.ci_masks().read_junit_line(&line?),
                _ => {}
            }
        }
        Ok(())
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
