//! However a run ends and however it is stored, all outputs give the same state, counts, and conclusion, or say that
//! they cannot tell.

use std::fs;
use std::path::Path;

use multibeam_e2e::{ProgramOutput, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it, marked};
use crate::support::interrupted::first_target_counts;
use crate::support::processes::wait_for_suites_to_exit;
use crate::support::storage::Storage;
use crate::support::system::System;

const RUN: &str = "run -f run.yaml --notes known.txt";

/// The facts about a run that every output must report.
#[derive(Clone, Copy, Debug)]
struct ExpectedSummary {
    state: &'static str,
    verdict: Option<&'static str>,
    /// How many specs have passed, failed, were interrupted, and were not run.
    counts: [u32; 4],
    passes: bool,
}

impl ExpectedSummary {
    fn outcome(self) -> String {
        match (self.verdict, self.state) {
            (None, state) => state.to_owned(),
            (Some(verdict), "ended") => verdict.to_owned(),
            (Some(verdict), state) => format!("{verdict} ({state})"),
        }
    }

    fn caveat(self) -> &'static str {
        let is_known = self.passes && self.verdict == Some("failed");
        if is_known { ", but only with known failures" } else { "" }
    }

    fn exit_status(self) -> i32 {
        if self.passes { 0 } else { 2 - i32::from(self.verdict == Some("failed")) }
    }

    fn finished(self) -> u32 {
        self.counts[0] + self.counts[1]
    }

    /// The numbers in the row of a table, which has only the columns that it needs.
    fn row(self) -> Vec<u32> {
        let (always, others) = self.counts.split_at(2);
        always.iter().chain(others.iter().filter(|number| **number > 0)).copied().collect()
    }

    /// Checks a summary with the table of targets.
    #[track_caller]
    fn check_table(self, text: &str) {
        assert_eq!(first_target_counts::<u32>(text), self.row(), "{text}");
    }

    #[track_caller]
    fn check_summary(self, text: &str) {
        self.check_table(text);
        assert_has(text, &[&format!(": {}, 1 target", self.outcome()), self.caveat()]);
        assert_eq!(text.contains(" failed\n"), self.counts[1] > 0, "{text}");
    }
}

/// A suite with a spec that passes, and a later one with the given behavior.
fn suite(behavior: &str, notes: &str) -> GeneratedSuite {
    let suite = GeneratedSuite::new(&[
        it("is first", &["pass"]),
        marked("Serial", it("is last", &[behavior])),
    ]);
    suite.run_file(|file| file.target("t", &["c"]));
    suite.scratch.write("known.txt", notes);
    suite
}

/// The pages of the web UI at some paths.
fn web_pages(
    suite: &GeneratedSuite,
    storage: Storage,
    results: &str,
    paths: &[&str],
) -> Vec<String> {
    let server = storage.start(suite, &format!("web --listen 127.0.0.1:0 --results {results}"));
    paths.iter().map(|path| crate::support::web::page(&server, path)).collect()
}

/// One run in one kind of storage.
struct StoredRunChecker<'a> {
    suite: &'a GeneratedSuite,
    storage: Storage,
    results: String,
    run: String,
    expected: ExpectedSummary,
}

impl StoredRunChecker<'_> {
    fn has_ledger(&self) -> bool {
        !matches!(self.storage, Storage::WithoutHiddenFiles | Storage::OfAnotherUser)
    }

    fn run_command(&self, line: &str) -> ProgramOutput {
        self.storage.start(self.suite, line).wait()
    }

    /// All that a command about the run prints, and its exit status.
    fn output_for_run(&self, command: &str) -> (String, i32) {
        let output =
            self.run_command(&format!("{command} {} --results {}", self.run, self.results));
        (format!("{}{}", output.stdout, output.stderr), output.code())
    }

    /// Checks the commands that decide whether a nightly job passes. They also read archives.
    fn check_gate_and_merge(&self) {
        let (summary, results) = (self.expected, &self.results);
        let gate = self.run_command(&format!("grid {results} --gate"));
        // A single failure is not yet consistent.
        let expected = if summary.exit_status() == 2 { 2 } else { 0 };
        assert_eq!(gate.code(), expected, "{gate:?}");
        let merge = self.run_command(&format!(
            "merge {results} --notes known.txt --results out/{:?}",
            self.storage
        ));
        assert_eq!(merge.code(), summary.exit_status(), "{merge:?}");
        if summary.verdict.is_some() && summary.state != "not started" {
            summary.check_table(&merge.stdout);
        }
        if summary.state == "unknown" {
            assert_has(&gate.stdout, &["killed, or is still running"]);
        }
    }

    fn check_report_of_archive(&self, path: &Path) {
        let (expected, html) = (self.expected, format!("out/archive-{:?}.html", self.storage));
        let report = self.run_command(&format!("report {} --output {html}", path.display()));
        if report.code() == 0 {
            let outcome = format!(">{}</span>{} ", expected.outcome(), expected.caveat());
            assert_has(&self.suite.read(&html), &[&outcome]);
        } else {
            assert!(expected.verdict.is_none() || expected.state == "not started", "{report:?}");
        }
    }

    fn check_lists(&self) {
        let expected = self.expected;
        let listed = self.run_command(&format!("runs --results {}", self.results)).expect(0).stdout;
        let verdict = format!("{}{}", expected.verdict.unwrap_or("-"), expected.caveat());
        let normalized = Vec::from_iter(listed.split_whitespace()).join(" ");
        assert_has(&normalized, &[&format!("{} {} {verdict} ", self.run, expected.state)]);
        let json =
            self.run_command(&format!("runs --json --results {}", self.results)).expect(0).stdout;
        let row = &serde_json::from_str::<Value>(&json).unwrap()[0];
        let state = match expected.state {
            "stopped" | "died" => "left",
            "unknown" if self.has_ledger() => "left",
            "cancelled" | "not started" => "ended",
            other => other,
        };
        assert_eq!((&row["state"], &row["verdict"]), (&json!(state), &json!(expected.verdict)));

        let path = format!("runs/{}", self.run);
        let pages = web_pages(self.suite, self.storage, &self.results, &["", &path]);
        assert_has(&pages[0], &[&format!(">{}</span>{}<", expected.outcome(), expected.caveat())]);
        let (outcome, page) = (format!("\">{}", expected.outcome()), pages[1].to_lowercase());
        assert_has(
            page.split_once("class=\"verdict ").expect(&page).1,
            &[&outcome, expected.caveat()],
        );
        if expected.counts != [0; 4] && !page.contains("have not been written yet") {
            assert_has(&page, &[&format!("{} of 2 specs", expected.finished())]);
            assert_eq!(page.contains("nothing has failed"), expected.counts[1] == 0, "{page}");
            for (number, word) in expected.counts.iter().zip(["passed", "failed", "interrupted"]) {
                assert_eq!(page.contains(&format!(">{number} {word}<")), *number > 0, "{page}");
            }
        }
    }

    fn check_status(&self) {
        let expected = self.expected;
        let (text, _) = self.output_for_run("status");
        let progress = format!("{}/2", expected.finished());
        let outcome =
            if expected.state == "running" { "elapsed".to_owned() } else { expected.outcome() };
        assert_has(&text, &[&outcome, &progress, expected.caveat()]);
        assert_eq!(
            text.matches(" left").count(),
            usize::from(expected.state == "running"),
            "{text}"
        );
        let json = self
            .run_command(&format!("status {} --json --results {}", self.run, self.results))
            .expect(0);
        let status: Value = serde_json::from_str(&json.stdout).unwrap();
        let counts =
            ["passed", "failed", "interrupted", "notRun"].map(|key| &status["counts"][key]);
        assert_eq!(json!([status["state"], counts]), json!([expected.state, expected.counts]));
        assert_eq!(status["conclusion"]["passed"] == true, expected.passes);
        let cause = (expected.counts[2] > 0).then_some("cancelled");
        assert_eq!(status["targets"][0]["cause"], json!(cause));
    }

    fn check_reports(&self) {
        let expected = self.expected;
        // This also writes the files of a run that has none yet.
        expected.check_summary(&self.output_for_run("results").0);
        let (html, markdown) =
            (format!("out/{:?}.html", self.storage), format!("out/{:?}.md", self.storage));
        assert_eq!(self.output_for_run(&format!("report --output {html}")).1, 0);
        let page = self.suite.read(&html);
        assert_has(&page, &[&format!(">{}</span>{} ", expected.outcome(), expected.caveat())]);
        assert_eq!(page.contains(">Failures<"), expected.counts[1] > 0, "{page}");
        assert_eq!(page.contains("by the cancellation"), expected.state == "cancelled", "{page}");
        let row = page.split_once("Results by target").unwrap().1.split_once("</table>").unwrap().0;
        let cells = row.split("<td class=\"number\">").skip(1);
        let numbers = cells.map(|cell| cell.split_once('<').unwrap().0.parse::<u32>().unwrap());
        assert_eq!(Vec::from_iter(numbers), expected.row());
        let is_resumable = ["stopped", "died", "unknown"].contains(&expected.state);
        assert_eq!(page.contains("--resume"), self.has_ledger() && is_resumable);

        let (annotations, _) =
            self.output_for_run(&format!("GITHUB_STEP_SUMMARY={markdown} report --github"));
        assert_eq!(annotations.contains("::error"), !expected.passes, "{annotations}");
        let markdown = self.suite.read(&markdown);
        expected.check_table(&markdown);
        assert_has(&markdown, &[&format!(" {}{}\n", expected.outcome(), expected.caveat())]);
        if expected.state != "running" {
            let (text, status) = self.output_for_run("attach");
            expected.check_summary(&text);
            assert_eq!(status, expected.exit_status(), "{text}");
        }
    }

    fn check(&self) {
        self.check_lists();
        let (text, status) = self.output_for_run("status");
        if status == 0 {
            self.check_status();
            return self.check_reports();
        }
        let reason = match self.expected.state {
            "not started" => "did not start",
            "unknown" => "killed, or is still running",
            _ => panic!("{text}"),
        };
        for command in ["status", "results", "report"] {
            let (text, status) = self.output_for_run(command);
            assert!(status > 1 && text.contains(reason), "{command}: {text}");
        }
    }
}

/// Checks the output of all commands for the only run of a suite, in each kind of storage.
fn check_everywhere(suite: &GeneratedSuite, expected: ExpectedSummary) {
    let root = suite.scratch.path();
    let run = fs::read_dir(root.join("results"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| path.is_dir());
    let run = run.unwrap();
    // The original comes last, because commands write files into it.
    for storage in Storage::ALL.into_iter().rev() {
        eprintln!("{storage:?}");
        let is_original = storage == Storage::AsItIs;
        let results = if is_original { "results".to_owned() } else { format!("{storage:?}") };
        let stored =
            if is_original { run.clone() } else { storage.store(&run, &root.join(&results)) };
        // Only the original shows whether a run is alive.
        let state =
            if is_original || expected.verdict.is_some() { expected.state } else { "unknown" };
        let run = run.file_name().unwrap().to_string_lossy().into_owned();
        let checker = StoredRunChecker {
            suite,
            storage,
            results,
            run,
            expected: ExpectedSummary { state, ..expected },
        };
        checker.check_gate_and_merge();
        if stored.is_file() {
            checker.check_report_of_archive(&stored);
        }
        storage.unpack(&stored);
        checker.check();
    }
}

fn check_end(suite: &GeneratedSuite, output: ProgramOutput, expected: ExpectedSummary) {
    expected.check_summary(&output.expect(expected.exit_status()).stdout);
    check_everywhere(suite, expected);
}

const PASSED: ExpectedSummary =
    ExpectedSummary { state: "ended", verdict: Some("passed"), counts: [2, 0, 0, 0], passes: true };
const FAILED: ExpectedSummary =
    ExpectedSummary { verdict: Some("failed"), counts: [1, 1, 0, 0], passes: false, ..PASSED };
const STOPPED: ExpectedSummary = ExpectedSummary {
    state: "stopped",
    verdict: Some("incomplete"),
    counts: [1, 0, 1, 0],
    passes: false,
};
const RUNNING: ExpectedSummary =
    ExpectedSummary { state: "running", verdict: None, counts: [1, 0, 0, 1], passes: false };

#[test]
fn passed() {
    let suite = suite("pass", "");
    check_end(&suite, suite.start(RUN).wait(), PASSED);
}

#[test]
fn failed() {
    let suite = suite("fail", "");
    check_end(&suite, suite.start(RUN).wait(), FAILED);
}

#[test]
fn slow_known_failures() {
    let suite = suite("fail", "known is last\n");
    check_end(&suite, suite.start(RUN).wait(), ExpectedSummary { passes: true, ..FAILED });
}

#[test]
fn could_not_start() {
    let suite = suite("pass", "");
    suite.scratch.write("suite.json", &json!({"main": {"before": "exit=2"}}).to_string());
    suite.output(RUN, 3);
    check_everywhere(&suite, ExpectedSummary { state: "not started", counts: [0; 4], ..STOPPED });
}

#[test]
fn stopped() {
    let suite = suite("pause", "");
    let run = suite.start_paused(RUN);
    run.signal(Signal::SIGINT);
    check_end(&suite, run.wait(), STOPPED);
}

#[test]
fn cancelled() {
    let suite = suite("pause", "");
    let run = suite.start_paused(RUN);
    suite.output("cancel", 0);
    check_end(&suite, run.wait(), ExpectedSummary { state: "cancelled", ..STOPPED });
}

#[test]
fn killed() {
    let suite = suite("pause", "");
    let run = suite.start_paused(RUN);
    wait_for_the_first_result(&suite);
    run.signal(Signal::SIGKILL);
    let _ = run.wait();
    wait_for_suites_to_exit(suite.scratch.path());
    check_everywhere(&suite, ExpectedSummary { state: "died", ..RUNNING });
}

#[test]
fn slow_still_running() {
    let suite = suite("pause", "");
    let run = suite.start_paused(RUN);
    wait_for_the_first_result(&suite);
    check_everywhere(&suite, RUNNING);
    suite.unpause();
    PASSED.check_summary(&run.wait().expect(0).stdout);
}

/// Runs a suite on services, and checks what the commands say that read it from there or from its downloaded files.
fn check_on_services(behavior: &str, expected: ExpectedSummary) {
    let suite = suite(behavior, "");
    let system = System::without_workers(&suite.scratch);
    let mut worker = system.worker("a", "a", "data");
    let run = system.submit(suite.file().target("t", &["a"]));
    if expected.state == "cancelled" {
        assert!(suite.wait_for_pause(&mut worker));
        let _ = system.run(&["cancel", &run]).expect(0);
    }
    let attach = system.run(&["attach", "--plain", &run]).expect(expected.exit_status());
    assert_has(
        &attach.stdout,
        &[&format!("{} in ", expected.outcome()), &format!("{}/2", expected.finished())],
    );
    let listed = system.run(&["runs"]).expect(0).stdout;
    let row = format!("{run} {} {} ", expected.state, expected.verdict.unwrap());
    assert_has(&Vec::from_iter(listed.split_whitespace()).join(" "), &[&row]);
    let json: Value = serde_json::from_str(&system.run(&["runs", "--json"]).stdout).unwrap();
    assert_eq!(json[0]["state"], "ended");
    let status = system.status(&run);
    let counts = ["passed", "failed", "interrupted", "notRun"].map(|key| &status["counts"][key]);
    assert_eq!(json!([status["state"], counts]), json!([expected.state, expected.counts]));
    assert_eq!(status["conclusion"]["passed"], expected.passes);
    expected.check_summary(&system.run(&["results", &run, "--to", "fetched/run"]).stdout);
    suite.output("report fetched/run --output report.html", 0);
    assert_has(&suite.read("report.html"), &[&format!(">{}</span> ", expected.outcome())]);
    let merge = suite.output("merge fetched --results merged", expected.exit_status());
    expected.check_table(&merge);
}

#[test]
fn slow_passed_and_failed_on_services() {
    check_on_services("pass", PASSED);
    check_on_services("fail", FAILED);
}

#[test]
fn cancelled_on_services() {
    check_on_services("pause", ExpectedSummary { state: "cancelled", ..STOPPED });
}

/// The ledger stores a result a moment after the spec has ended.
fn wait_for_the_first_result(suite: &GeneratedSuite) {
    wait_for("a result", || suite.output("logs", 0).contains("passed").then_some(()));
}
