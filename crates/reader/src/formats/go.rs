//! Reads the events of `go test -json`. Tests get the same names as in the JUnit files of gotestsum.

use crate::outcome::FailureKind;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, Read as _};
use std::path::Path;
use std::time::Duration;

use multibeam_conformance::limits::MAX_FAILURE_TEXT_BYTES;
use multibeam_model::SpecState;
use serde::Deserialize;

use super::message::is_go_status_line;
use crate::cases::{self, FileResults};
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::{FileError, Warning};
use crate::limits::{MAX_EVENT_LINE_BYTES, MAX_TOTAL_CASE_BYTES};
use crate::outcome::Outcome;
use crate::time;

/// The test name under which a package's failure is reported if no test failed, for example after a compile error.
const PACKAGE_FAILURE_TEST: &str = "TestMain";

/// The memory that a running test or package needs, apart from its strings.
const ENTRY_OVERHEAD_BYTES: usize = 256;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Event {
    time: String,
    pub(crate) action: String,
    package: String,
    pub(crate) test: String,
    elapsed: Option<f64>,
    output: String,
    /// The package that is being built.
    import_path: String,
    /// The import path of the build that failed.
    failed_build: String,
}

/// A package or test that has not finished yet.
#[derive(Debug, Default)]
struct RunningEntry {
    /// The tail of its output.
    output: String,
    /// Whether it waits for its turn to run in parallel.
    is_paused: bool,
    /// The tests of this package that have failed.
    failed: BTreeSet<String>,
    /// Whether its start event was seen, so that an end event must follow.
    has_started: bool,
}

struct Reader<'a> {
    content: &'a mut FileResults,
    /// Keyed by package and test name. The package's own entry has an empty test name.
    running: BTreeMap<(String, String), RunningEntry>,
    /// Compiler output, by import path.
    builds: BTreeMap<String, RunningEntry>,
    /// The approximate memory use of `running` and `builds`.
    bytes: usize,
    line: u64,
}

/// Whether a line looks like an event, even if it is malformed.
pub(super) fn is_event(line: &str) -> bool {
    line.contains("\"Action\":")
        && ["\"Package\":", "\"Test\":", "\"ImportPath\":"].iter().any(|key| line.contains(key))
}

/// Whether a line is part of a failure in another layout, such as indented JSON.
fn reports_failure(line: &str) -> bool {
    line.to_ascii_lowercase().replace(' ', "").contains(r#""action":"fail""#)
}

/// Adds a file's results to `content`, as far as they can be read. Returns whether it has any event.
pub(crate) fn read(
    mut input: impl BufRead,
    path: &Path,
    content: &mut FileResults,
) -> Result<bool, FileError> {
    let mut reader =
        Reader { content, running: BTreeMap::new(), builds: BTreeMap::new(), bytes: 0, line: 0 };
    let mut bytes = Vec::new();
    let mut has_warned = false;
    let mut has_event = false;
    while input.by_ref().take(MAX_EVENT_LINE_BYTES as u64 + 1).read_until(b'\n', &mut bytes)? > 0 {
        reader.line += 1;
        if bytes.len() > MAX_EVENT_LINE_BYTES {
            return Err(FileError::Limit {
                most: MAX_EVENT_LINE_BYTES as u64,
                what: "bytes in a line",
            });
        }
        let text = String::from_utf8_lossy(&bytes);
        let words = || text.split_whitespace().take(5).collect::<Vec<_>>();
        if let Ok(event) = serde_json::from_str::<Event>(&text)
            && !event.action.is_empty()
        {
            has_event = true;
            reader.handle_event(event)?;
        } else if is_event(&text) || reports_failure(&text) || text.starts_with("{\"Time") {
            return Err(FileError::Event { line: reader.line });
        } else if matches!(words()[..], ["FAIL", _, "[build" | "[setup", "failed]"]) {
            // Before Go 1.24, build failures are plain text instead of events.
            has_event = true;
            reader.add_test(words()[1], PACKAGE_FAILURE_TEST, FAILED, &text, None)?;
        } else if !text.trim().is_empty() && !has_warned {
            has_warned = true;
            reader
                .content
                .warnings
                .push(Warning::Lines { path: path.to_owned(), line: reader.line });
        }
        bytes.clear();
    }
    for ((package, test), entry) in std::mem::take(&mut reader.running) {
        if entry.has_started {
            reader.content.merge_status(ReportedRunStatus::Incomplete(IncompleteReason::CutOff));
        }
        if entry.has_started && !test.is_empty() {
            reader.add_test(&package, &test, Outcome::Interrupted, "", None)?;
        }
    }
    Ok(has_event)
}

const FAILED: Outcome = Outcome::Failed { state: SpecState::Failed, kind: FailureKind::Failed };

impl Reader<'_> {
    /// Updates the running tests for one event, and records each test that ends. `key` is `(package, test)`.
    fn handle_event(&mut self, event: Event) -> Result<(), FileError> {
        if self.content.started.is_none() {
            self.content.started =
                time::parse(&event.time).filter(|time| time.0 > time::TIME_ZONE_TOLERANCE);
        }
        let duration = event.elapsed.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let key = (event.package, event.test);
        match event.action.as_str() {
            "start" | "run" | "cont" | "pause" => {
                // Expect an end event only for a named package. `go tool test2json` leaves the name empty, and may emit
                // no end event for the package.
                self.get_or_insert_running((key.0.clone(), String::new())).has_started |=
                    !key.0.is_empty();
                let entry = self.get_or_insert_running(key);
                entry.has_started = entry.has_started || event.action != "start";
                entry.is_paused = event.action == "pause";
            }
            "output"
                if !is_go_status_line(&event.output)
                    && (key.1.is_empty() || self.running.contains_key(&key)) =>
            {
                let growth = self.get_or_insert_running(key).append_output(&event.output);
                self.bytes = self.bytes.saturating_add_signed(growth);
            }
            "build-output" => {
                self.bytes += event.import_path.len() + event.output.len() + ENTRY_OVERHEAD_BYTES;
                self.builds.entry(event.import_path).or_default().append_output(&event.output);
            }
            "pass" | "fail" | "skip" if key.1.is_empty() => {
                self.end_package(&key.0, event.action == "fail", &event.failed_build)?;
            }
            "pass" | "bench" | "fail" | "skip" => {
                let output = self.remove_running(&key).output;
                let outcome = match event.action.as_str() {
                    "fail" => FAILED,
                    "skip" => Outcome::SKIPPED,
                    _ => Outcome::Passed,
                };
                let failed = &mut self.get_or_insert_running((key.0.clone(), String::new())).failed;
                // With `-count`, a test runs several times within one run of its package, and a later pass must not
                // hide a failure. Real retries are not affected, because they run the package again.
                let is_ignored_pass = outcome == Outcome::Passed && failed.contains(&key.1);
                if event.action == "fail" {
                    failed.insert(key.1.clone());
                    if let Some(at) = output.find("panic: ") {
                        // Go prints a subtest's panic after the subtest's end, as output of the top-level test.
                        let name = cases::test_from_case(&key.0, &key.1, Outcome::Passed).name;
                        self.content
                            .fill_missing_messages(&format!("{name}/"), output[at..].trim());
                    }
                }
                if outcome == Outcome::Passed {
                    // Go emits no end event for a subtest whose output lacks a final newline. The parent passed, so
                    // such subtests passed too.
                    for subtest in self.running_with_prefix(&key.0, &format!("{}/", key.1)) {
                        self.remove_running(&subtest);
                        self.add_test(&subtest.0, &subtest.1, Outcome::Passed, "", None)?;
                    }
                }
                if !is_ignored_pass {
                    self.add_test(&key.0, &key.1, outcome, &output, duration)?;
                }
            }
            _ => {}
        }
        if self.bytes > MAX_TOTAL_CASE_BYTES {
            return Err(FileError::Limit {
                most: MAX_TOTAL_CASE_BYTES as u64,
                what: "bytes of tests that run at once",
            });
        }
        Ok(())
    }

    fn get_or_insert_running(&mut self, key: (String, String)) -> &mut RunningEntry {
        let bytes = key.0.len() + key.1.len() + ENTRY_OVERHEAD_BYTES;
        self.running.entry(key).or_insert_with(|| {
            self.bytes += bytes;
            RunningEntry::default()
        })
    }

    /// The running tests of a package whose names start with `prefix`.
    fn running_with_prefix(&self, package: &str, prefix: &str) -> Vec<(String, String)> {
        let keys =
            self.running.range((package.to_owned(), prefix.to_owned())..).map(|(key, _)| key);
        keys.take_while(|key| key.0 == package && key.1.starts_with(prefix)).cloned().collect()
    }

    fn remove_running(&mut self, key: &(String, String)) -> RunningEntry {
        let Some(entry) = self.running.remove(key) else { return RunningEntry::default() };
        self.bytes = self
            .bytes
            .saturating_sub(key.0.len() + key.1.len() + ENTRY_OVERHEAD_BYTES + entry.output.len());
        entry
    }

    /// Handles the end of a package. After a panic or a timeout, the running tests get no end events of their own.
    fn end_package(
        &mut self,
        package: &str,
        package_failed: bool,
        failed_build: &str,
    ) -> Result<(), FileError> {
        let package_entry = self.remove_running(&(package.to_owned(), String::new()));
        let mut any_test_failed = !package_entry.failed.is_empty();
        for key in self.running_with_prefix(package, "") {
            let entry = self.remove_running(&key);
            let outcome = match (package_failed, entry.is_paused) {
                (false, _) => Outcome::Passed,
                (true, true) => Outcome::Interrupted,
                (true, false) => FAILED,
            };
            let output =
                if entry.output.is_empty() { &package_entry.output } else { &entry.output };
            any_test_failed |= outcome.failed() == Some(true);
            self.add_test(package, &key.1, outcome, output, None)?;
        }
        if package_failed && !any_test_failed {
            let output = self
                .builds
                .get(failed_build)
                .map_or(&package_entry.output, |failed_build| &failed_build.output);
            self.add_test(package, PACKAGE_FAILURE_TEST, FAILED, &output.clone(), None)?;
        }
        Ok(())
    }

    fn add_test(
        &mut self,
        package: &str,
        name: &str,
        outcome: Outcome,
        output: &str,
        duration: Option<Duration>,
    ) -> Result<(), FileError> {
        let mut test =
            cases::test_from_case(package, name, outcome).with_failure(output.trim(), None);
        test.took = duration;
        test.line = Some(self.line);
        // The constant `Some(0)` makes all results with the same name count as attempts of one test. That is right
        // because the name includes the package, and gotestsum appends its retries to the same file.
        self.content.add(test, Some(0))
    }
}

impl RunningEntry {
    /// Appends output, and returns the change in length. If the output grows too long, its older half is dropped,
    /// because errors usually come last. After a panic, the text from `panic: ` onward is kept instead, because the
    /// message precedes the stack traces.
    fn append_output(&mut self, text: &str) -> isize {
        let before = self.output.len();
        if before + text.len() > MAX_FAILURE_TEXT_BYTES {
            let panic = self.output.find("panic: ");
            let from = panic.unwrap_or_else(|| self.output.ceil_char_boundary(before / 2));
            self.output.drain(..from);
        }
        self.output.push_str(
            &text[..text.floor_char_boundary(MAX_FAILURE_TEXT_BYTES - self.output.len())],
        );
        self.output.len().cast_signed() - before.cast_signed()
    }
}
