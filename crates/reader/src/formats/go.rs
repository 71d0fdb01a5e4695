//! Reads the events of `go test -json`. Tests get the same names as in the JUnit files of gotestsum.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, Read as _};
use std::path::Path;
use std::time::Duration;

use multibeam_conformance::limits::FAILURE_TEXT;
use multibeam_model::SpecState;
use serde::Deserialize;

use super::message::is_frame;
use crate::cases::{self, Content};
use crate::end::{Reason, Stated};
use crate::error::{FileError, Warning};
use crate::limits::{CASE_BYTES, LINE};
use crate::outcome::Outcome;
use crate::time;

/// The test that stands for a package that fails without a failed test, for example because it does not compile.
const PACKAGE: &str = "TestMain";

/// What an open test or package needs besides its texts, in bytes.
const OVERHEAD: usize = 256;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Event {
    time: String,
    action: String,
    package: String,
    test: String,
    elapsed: Option<f64>,
    output: String,
    /// The package that is being built.
    import_path: String,
    /// The import path of the build that failed.
    failed_build: String,
}

/// A package or a test that has begun.
#[derive(Debug, Default)]
struct Open {
    /// The end of its output.
    output: String,
    /// Whether it waits for its turn to run in parallel.
    is_paused: bool,
    /// The tests of this package that have failed.
    failed: BTreeSet<String>,
    /// Whether an event has said that it runs, so that another one has to say how it ended.
    has_begun: bool,
}

struct Reader<'a> {
    content: &'a mut Content,
    /// By package and test. A package itself has an empty test.
    open: BTreeMap<(String, String), Open>,
    /// What the compiler has said, by import path.
    builds: BTreeMap<String, Open>,
    /// The bytes of all of them.
    bytes: usize,
    line: u64,
}

/// Whether a line is meant to be an event.
pub(super) fn is_event(line: &str) -> bool {
    line.contains("\"Action\":")
        && ["\"Package\":", "\"Test\":", "\"ImportPath\":"].iter().any(|key| line.contains(key))
}

/// Adds what a file says, as far as it can be read.
pub(crate) fn read(
    mut input: impl BufRead,
    path: &Path,
    content: &mut Content,
) -> Result<(), FileError> {
    let mut reader =
        Reader { content, open: BTreeMap::new(), builds: BTreeMap::new(), bytes: 0, line: 0 };
    let (mut bytes, mut has_warned) = (Vec::new(), false);
    while input.by_ref().take(LINE as u64 + 1).read_until(b'\n', &mut bytes)? > 0 {
        reader.line += 1;
        if bytes.len() > LINE {
            return Err(FileError::Limit { most: LINE as u64, what: "bytes in a line" });
        }
        let text = String::from_utf8_lossy(&bytes);
        let words = || Vec::from_iter(text.split_whitespace().take(5));
        match serde_json::from_str::<Event>(&text) {
            Ok(event) if !event.action.is_empty() => reader.event(event)?,
            _ if is_event(&text) || text.starts_with("{\"Time") => {
                return Err(FileError::Event { line: reader.line });
            }
            // Before Go 1.24, this is no event.
            _ if matches!(words()[..], ["FAIL", _, "[build" | "[setup", "failed]"]) => {
                reader.add(words()[1], PACKAGE, failed(&text), None)?;
            }
            _ if text.trim().is_empty() || has_warned => {}
            _ => {
                has_warned = true;
                reader
                    .content
                    .warnings
                    .push(Warning::Lines { path: path.to_owned(), line: reader.line });
            }
        }
        bytes.clear();
    }
    for ((package, test), open) in std::mem::take(&mut reader.open) {
        if open.has_begun {
            reader.content.state(Stated::Incomplete(Reason::CutOff));
        }
        if open.has_begun && !test.is_empty() {
            reader.add(&package, &test, Outcome::Interrupted, None)?;
        }
    }
    Ok(())
}

fn failed(output: &str) -> Outcome {
    Outcome::Failed { state: SpecState::Failed, message: output.trim().to_owned() }
}

// === impl Reader ===

impl Reader<'_> {
    fn event(&mut self, event: Event) -> Result<(), FileError> {
        if self.content.started.is_none() {
            self.content.started = time::parse(&event.time).filter(|time| time.0 > time::AHEAD);
        }
        let took = event.elapsed.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let key = (event.package, event.test);
        match event.action.as_str() {
            "start" | "run" | "cont" | "pause" => {
                // `go tool test2json` names no package, and may not say that it has ended.
                self.open((key.0.clone(), String::new())).has_begun |= !key.0.is_empty();
                let open = self.open(key);
                (open.has_begun, open.is_paused) =
                    (open.has_begun || event.action != "start", event.action == "pause");
            }
            "output"
                if !is_frame(&event.output)
                    && (key.1.is_empty() || self.open.contains_key(&key)) =>
            {
                let grown = self.open(key).print(&event.output);
                self.bytes = self.bytes.saturating_add_signed(grown);
            }
            "build-output" => {
                self.bytes += event.import_path.len() + event.output.len() + OVERHEAD;
                self.builds.entry(event.import_path).or_default().print(&event.output);
            }
            "pass" | "fail" | "skip" if key.1.is_empty() => {
                self.end_package(&key.0, event.action == "fail", &event.failed_build)?;
            }
            "pass" | "bench" | "fail" | "skip" => {
                let output = self.close(&key).output;
                let outcome = match event.action.as_str() {
                    "fail" => failed(&output),
                    "skip" => Outcome::Skipped,
                    _ => Outcome::Passed,
                };
                let failed = &mut self.open((key.0.clone(), String::new())).failed;
                // With `-count`, a pass does not make up for a failure. A retry is a new run of the package.
                let is_void = outcome == Outcome::Passed && failed.contains(&key.1);
                failed.extend((event.action == "fail").then(|| key.1.clone()));
                if let Some(at) = output.find("panic: ").filter(|_| event.action == "fail") {
                    // Go prints the panic of a subtest after its end, as output of the test at the top.
                    let name = cases::test(&key.0, &key.1, Outcome::Passed).name;
                    self.content.explain(&format!("{name}/"), output[at..].trim());
                }
                if outcome == Outcome::Passed {
                    // Go loses the end of a subtest whose output does not end with a line break.
                    for below in self.open_with(&key.0, &format!("{}/", key.1)) {
                        self.close(&below);
                        self.add(&below.0, &below.1, Outcome::Passed, None)?;
                    }
                }
                if !is_void {
                    self.add(&key.0, &key.1, outcome, took)?;
                }
            }
            _ => {}
        }
        if self.bytes > CASE_BYTES {
            return Err(FileError::Limit {
                most: CASE_BYTES as u64,
                what: "bytes of tests that run at once",
            });
        }
        Ok(())
    }

    fn open(&mut self, key: (String, String)) -> &mut Open {
        let bytes = key.0.len() + key.1.len() + OVERHEAD;
        self.open.entry(key).or_insert_with(|| {
            self.bytes += bytes;
            Open::default()
        })
    }

    /// The open tests of a package whose names have this beginning.
    fn open_with(&self, package: &str, start: &str) -> Vec<(String, String)> {
        let keys = self.open.range((package.to_owned(), start.to_owned())..).map(|(key, _)| key);
        keys.take_while(|key| key.0 == package && key.1.starts_with(start)).cloned().collect()
    }

    fn close(&mut self, key: &(String, String)) -> Open {
        let Some(open) = self.open.remove(key) else { return Open::default() };
        self.bytes =
            self.bytes.saturating_sub(key.0.len() + key.1.len() + OVERHEAD + open.output.len());
        open
    }

    /// A package has ended. A panic or a timeout leaves the tests that were running without an end of their own.
    fn end_package(
        &mut self,
        package: &str,
        has_failed: bool,
        build: &str,
    ) -> Result<(), FileError> {
        let own = self.close(&(package.to_owned(), String::new()));
        let mut has_failure = !own.failed.is_empty();
        for key in self.open_with(package, "") {
            let open = self.close(&key);
            let outcome = match (has_failed, open.is_paused) {
                (false, _) => Outcome::Passed,
                (true, true) => Outcome::Interrupted,
                (true, false) => {
                    failed(if open.output.is_empty() { &own.output } else { &open.output })
                }
            };
            has_failure |= outcome.failed() == Some(true);
            self.add(package, &key.1, outcome, None)?;
        }
        if has_failed && !has_failure {
            let output = self.builds.get(build).map_or(&own.output, |build| &build.output);
            self.add(package, PACKAGE, failed(output), None)?;
        }
        Ok(())
    }

    fn add(
        &mut self,
        package: &str,
        name: &str,
        outcome: Outcome,
        took: Option<Duration>,
    ) -> Result<(), FileError> {
        let mut test = cases::test(package, name, outcome);
        (test.took, test.line) = (took, Some(self.line));
        // The package is in the name, and gotestsum appends its retries to the file.
        self.content.add(test, Some(0))
    }
}

// === impl Open ===

impl Open {
    /// Adds output, and gives by how many bytes that has grown. What went wrong comes last, but a panic says it before
    /// its stacks.
    fn print(&mut self, text: &str) -> isize {
        let before = self.output.len();
        if before + text.len() > FAILURE_TEXT {
            let panic = self.output.find("panic: ");
            let from = panic.unwrap_or_else(|| self.output.ceil_char_boundary(before / 2));
            self.output.drain(..from);
        }
        self.output.push_str(&text[..text.floor_char_boundary(FAILURE_TEXT - self.output.len())]);
        self.output.len().cast_signed() - before.cast_signed()
    }
}
