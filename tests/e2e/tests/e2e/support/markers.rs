//! Runs in which every message, stack, report entry, and cause is a unique marker, and what each output has to show.

use std::process::Command;

use multibeam_e2e::{Program, Results, RunFile, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::generated::{GeneratedSuite, it, node};
use super::interrupted::first_target_counts;
use super::processes::wait_for_suites_to_exit;
use super::system::System;
use super::web;

/// Messages that prove a cause, with its title.
const CAUSES: [(&str, &str); 3] = [
    ("database space exceeded", "etcd is full"),
    ("x509: certificate has expired", "A certificate of the cluster was not accepted"),
    (
        "failed to create fsnotify watcher: too many open files",
        "A node has run out of inotify instances",
    ),
];

/// How a spec ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Pass,
    Skip,
    Fail,
    /// It fails, and so does its clean-up.
    FailTwice,
    Panic,
    /// It times out, and then says why.
    Timeout,
    /// Its second attempt passes.
    Flake,
    /// It fails with a message that proves a cause.
    Cause,
}

/// How a run ends. One that does not finish waits in a serial spec, where its live outputs are checked, and never reaches
/// another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunEnd {
    Finished,
    Stopped,
    /// Its process is killed, so this is not for runs on services.
    Died,
}

#[derive(Clone, Debug)]
pub(crate) struct Case {
    /// The names need not differ.
    pub(crate) specs: Vec<(&'static str, Ending)>,
    pub(crate) has_failing_node: bool,
    pub(crate) end: RunEnd,
    pub(crate) clusters: &'static [&'static str],
    pub(crate) is_on_services: bool,
}

/// What the outputs have to show.
#[derive(Debug, Default)]
struct Markers {
    /// Of the attempts that failed a spec or the suite node.
    messages: Vec<String>,
    /// Of the failed attempts of flakes.
    flakes: Vec<String>,
    /// Stacks and report entries of specs that failed.
    details: Vec<String>,
    /// The same for flakes.
    flake_details: Vec<String>,
    causes: Vec<String>,
}

/// A word without digits, which would count as variable when failures are grouped.
fn marker(kind: &str, index: usize) -> String {
    format!("{kind}Of{}Marker", char::from(b'A' + u8::try_from(index).unwrap()))
}

#[track_caller]
fn assert_shows(output: &str, text: &str, markers: &[&[String]]) {
    for marker in markers.concat() {
        assert!(text.contains(&marker), "{output} lacks {marker}:\n{text}");
    }
}

/// The number of failures in the row of a run on the page with all runs, if it has one.
fn failures_in_list(list: &str, run: &str) -> Option<usize> {
    let row =
        list.split_once(&format!("id=\"run-{run}\"")).unwrap().1.split_once("</tr>").unwrap().0;
    let cell = row.split_once("<td class=\"number")?.1;
    Some(cell.split(['>', '<']).nth(1).unwrap().parse().unwrap())
}

impl Case {
    /// One spec of each ending, all with one name.
    pub(crate) fn with_all_endings() -> Self {
        use Ending::{Cause, Fail, FailTwice, Flake, Panic, Pass, Skip, Timeout};
        let specs = [Pass, Skip, Fail, FailTwice, Panic, Timeout, Flake, Cause]
            .map(|ending| ("twin", ending));
        Self {
            specs: specs.into(),
            has_failing_node: true,
            end: RunEnd::Finished,
            clusters: &["a"],
            is_on_services: false,
        }
    }

    /// The suite. A healthy one has the same specs, and all of them pass.
    fn suite(&self, is_healthy: bool) -> (GeneratedSuite, Markers) {
        let (mut markers, mut nodes) = (Markers::default(), Vec::new());
        let does = |actions: &[&str]| json!(if is_healthy { &["pass"] } else { actions });
        for (index, (name, ending)) in self.specs.iter().enumerate() {
            let [message, second, entry] =
                ["message", "second", "entry"].map(|kind| marker(kind, index));
            let (frame, (sign, cause)) = (0x5eed00 + index, CAUSES[index % CAUSES.len()]);
            let fails = |action: &str| format!("entry={entry}+frame={frame}:{action}");
            let say = fails(&format!("say={message}"));
            let (action, mark) = match ending {
                Ending::Pass => ("pass".to_owned(), None),
                Ending::Skip => ("skip".to_owned(), None),
                Ending::Fail => (say, None),
                Ending::FailTwice => (format!("afterwards=say={second}+{say}"), None),
                Ending::Panic => (fails(&format!("throw={message}")), None),
                Ending::Timeout => (format!("hang+{say}"), Some("SpecTimeout=1s")),
                Ending::Flake => (say, Some("FlakeAttempts=2")),
                Ending::Cause => (format!("{say} {sign}"), None),
            };
            let actions =
                if *ending == Ending::Flake { &[&*action, "pass"][..] } else { &[&*action] };
            // A healthy spec has no time limit, because a busy machine could reach it.
            let marks = Vec::from_iter(mark.filter(|_| !is_healthy));
            nodes.push(json!({"kind": "It", "text": name, "line": index + 1, "marks": marks, "does": does(actions)}));
            let (messages, details) = match ending {
                Ending::Pass | Ending::Skip => continue,
                Ending::Flake => (&mut markers.flakes, &mut markers.flake_details),
                _ => (&mut markers.messages, &mut markers.details),
            };
            messages.extend(
                [message].into_iter().chain((*ending == Ending::FailTwice).then_some(second)),
            );
            details.extend([entry, format!("inFrame({frame:#x}")]);
            markers.causes.extend((*ending == Ending::Cause).then(|| cause.to_owned()));
        }
        if self.has_failing_node {
            let message = marker("node", 0);
            let action = if is_healthy { "pass".to_owned() } else { format!("say={message}") };
            nodes.push(node("AfterSuite", &[&action]));
            markers.messages.push(message);
        }
        if self.end != RunEnd::Finished {
            let steps = [
                it("waits", &[if is_healthy { "pass" } else { "pause" }]),
                it("comes too late", &[]),
            ];
            nodes.push(json!({"kind": "Describe", "text": "last", "marks": ["Ordered", "Serial"], "children": steps}));
        }
        (GeneratedSuite::new(&nodes), markers)
    }

    /// The numbers of specs that passed, failed, were interrupted, skipped themselves, and were not run.
    fn counts(&self) -> [usize; 5] {
        let count = |endings: &[Ending]| {
            self.specs.iter().filter(|(_, ending)| endings.contains(ending)).count()
        };
        let (passed, skipped) = (count(&[Ending::Pass, Ending::Flake]), count(&[Ending::Skip]));
        let stopped = usize::from(self.end == RunEnd::Stopped);
        [passed, self.specs.len() - passed - skipped, stopped, skipped, stopped]
    }

    fn file(&self, suite: &GeneratedSuite) -> RunFile {
        suite.file().processes(2).target("t", self.clusters)
    }

    /// Runs the healthy suite and then the one with markers, and checks every output of the second run.
    pub(crate) fn check(&self) {
        eprintln!("{self:?}");
        let ((suite, _), (marked, markers)) = (self.suite(true), self.suite(false));
        let system = self.is_on_services.then(|| System::start(&suite.scratch));
        let site = system.as_ref().map_or(String::new(), |system| system.user_args(&[]).join(" "));
        suite.scratch.write("run.yaml", &self.file(&suite).text());
        suite.output(&format!("run -f run.yaml {site}"), 0);
        // On services, the ids of two runs that start in the same second are in any order.
        let healthy = suite.results().run();
        suite.scratch.write("suite.json", &marked.read("suite.json"));
        let mut run = suite.start(&format!("run -f run.yaml {site}"));
        let outputs = Outputs { case: self, suite: &suite, markers };
        if self.end != RunEnd::Finished {
            assert!(suite.wait_for_pause(&mut run), "{:?}", run.wait());
            // Another cluster may still be running parallel specs.
            wait_for("all other specs", || {
                let status = suite.start(&format!("status --json {site}")).wait().expect(0).stdout;
                let counts = &serde_json::from_str::<Value>(&status).unwrap()["counts"];
                (counts["passed"] == self.counts()[0] && counts["failed"] == self.counts()[1])
                    .then_some(())
            });
            outputs.check_unfinished("running", &site);
            if self.end == RunEnd::Died {
                run.signal(Signal::SIGKILL);
                let _ = run.wait();
                wait_for_suites_to_exit(suite.scratch.path());
                outputs.check_unfinished("died", &site);
                return;
            }
            match &system {
                Some(system) => drop(system.run(&["cancel"]).expect(0)),
                None => run.signal(Signal::SIGTERM),
            }
        }
        let summary = run.wait().stdout;
        let results = suite.scratch.runs().into_iter().find(|run| run.run() != healthy).unwrap();
        outputs.check_summary("run", &summary);
        outputs.check_files(&results);
        outputs.check_commands(&results.run(), &site);
        outputs.check_grid(&site);

        let path = results.path().display();
        outputs.check_summary("merge", &outputs.of(&format!("merge {path} --results merged")));
        let merged = std::fs::read_dir(suite.scratch.path().join("merged")).unwrap();
        let merged = merged.map(|entry| entry.unwrap().path()).find(|path| path.is_dir()).unwrap();
        let merged = Results::at(merged);
        outputs.check_files(&merged);
        outputs.check_commands(&merged.run(), "--results merged");

        let mut tar = Command::new("tar");
        tar.args(["czf", "run.tar.gz", "-C", "results", &results.run()]);
        assert!(tar.current_dir(suite.scratch.path()).status().unwrap().success());
        suite.output("report run.tar.gz -o archive.html", 0);
        outputs.check_report("the report of an archive", &suite.read("archive.html"));
        outputs.check_logs("run.tar.gz", "");
        outputs.check_comparison("run.tar.gz");
    }
}

struct Outputs<'a> {
    case: &'a Case,
    suite: &'a GeneratedSuite,
    markers: Markers,
}

impl Outputs<'_> {
    /// What a command prints, whatever its exit status says about the run.
    fn of(&self, line: &str) -> String {
        let output = self.suite.start(line).wait();
        assert!(output.code() <= 2, "{line}: {output:?}");
        output.stdout
    }

    #[track_caller]
    fn assert_failures(&self, output: &str, text: &str) {
        let Markers { messages, flakes, causes, .. } = &self.markers;
        assert_shows(output, text, &[messages, flakes, causes]);
    }

    fn check_summary(&self, output: &str, text: &str) {
        self.assert_failures(output, text);
        assert_eq!(
            text.contains("1 suite node failed"),
            self.case.has_failing_node,
            "{output}: {text}"
        );
        let columns = self.case.counts().into_iter().enumerate();
        let row =
            Vec::from_iter(columns.filter_map(|(column, n)| (column < 2 || n > 0).then_some(n)));
        assert!(first_target_counts(text).starts_with(&row), "{output}: {row:?}\n{text}");
        let failed = format!("{} spec", row[1]);
        let has_title = text.lines().any(|line| {
            line.trim_start_matches("### ").starts_with(&failed) && line.contains("failed")
        });
        assert!(has_title || row[1] == 0, "{output}: {failed}\n{text}");
    }

    fn check_report(&self, output: &str, page: &str) {
        self.assert_failures(output, page);
        assert_shows(output, page, &[&self.markers.details, &self.markers.flake_details]);
        let headline =
            page.split_once("class=\"headline\"").unwrap().1.split_once("</p>").unwrap().0;
        let has_node = headline.contains("1 suite node failed");
        assert_eq!(has_node, self.case.has_failing_node, "{output}: {headline}");
        let [passed, others @ ..] = self.case.counts();
        assert!(headline.contains(&format!(" {passed} spec")), "{output}: {headline}");
        for (number, label) in
            others.into_iter().zip(["failed", "interrupted", "skipped", "not run"])
        {
            assert_eq!(
                headline.contains(&format!(", {number} {label}")),
                number > 0,
                "{output}: {headline}"
            );
        }
    }

    /// Checks the outputs of a run that is in `state`, which is not its end.
    fn check_unfinished(&self, state: &str, place: &str) {
        let [passed, failed, ..] = self.case.counts();
        let status: Value =
            serde_json::from_str(&self.of(&format!("status --json {place}"))).unwrap();
        assert_eq!(status["state"], state, "{status:#}");
        assert_eq!([&status["counts"]["passed"], &status["counts"]["failed"]], [passed, failed]);
        let run = status["run"].as_str().unwrap();

        let server = self.suite.start(&format!("web --listen 127.0.0.1:0 {place}"));
        let list = web::page(&server, "");
        let page = web::page(&server, &format!("runs/{run}"));
        let report = web::page(&server, &format!("runs/{run}/report"));
        let results = self.of(&format!("results {run} --to results-{state} {place}"));
        for (output, text) in
            [("list", &list), ("page", &page), ("report", &report), ("results", &results)]
        {
            assert!(text.to_lowercase().contains(state), "the {output} lacks {state}:\n{text}");
        }
        // The list opens no ledger, so it has no counts of a run that died.
        assert_eq!(failures_in_list(&list, run), (state != "died").then_some(failed), "{list}");
        let title = format!("{failed} spec{} failed", if failed == 1 { "" } else { "s" });
        for (output, text) in [("page", &page), ("results", &results)] {
            assert!(failed == 0 || text.contains(&title), "the {output} lacks {title}:\n{text}");
            assert_shows(output, text, &[&self.markers.messages]);
        }
        self.assert_failures("the report so far", &report);
        assert!(failed == 0 || report.contains(&format!(", {failed} failed")), "{report}");
    }

    fn check_files(&self, results: &Results) {
        let Markers { messages, flakes, details, causes, .. } = &self.markers;
        self.check_report("index.html", &results.read("index.html"));
        assert_shows("run.json", &results.read("run.json"), &[causes]);
        assert_shows("report.json", &results.read("t/report.json"), &[messages, flakes, details]);
        self.check_comparison(&results.path().display().to_string());
    }

    fn check_logs(&self, run: &str, place: &str) {
        let Markers { messages, flakes, details, flake_details, .. } = &self.markers;
        assert_shows(
            "logs --failed",
            &self.of(&format!("logs {run} --failed {place}")),
            &[messages, details],
        );
        assert_shows(
            "logs",
            &self.of(&format!("logs {run} {place}")),
            &[messages, flakes, details, flake_details],
        );
    }

    /// Checks the commands and pages that take the id of a run, and the flags that say where it is.
    fn check_commands(&self, run: &str, place: &str) {
        self.check_summary("results", &self.of(&format!("results {run} {place}")));
        let markdown = self.of(&format!("results {run} --markdown {place}"));
        self.check_summary("results --markdown", &markdown);
        let results = if place.starts_with("--results") { place } else { "" };
        self.suite.scratch.write("summary.md", "");
        let annotations =
            self.of(&format!("GITHUB_STEP_SUMMARY=summary.md report {run} --github {results}"));
        assert_shows("annotations", &annotations, &[&self.markers.causes]);
        self.check_summary("the GitHub summary", &self.suite.read("summary.md"));
        if !self.case.is_on_services {
            assert_eq!(self.suite.read("summary.md").trim(), markdown.trim());
        }
        self.check_logs(run, place);

        let server: Program = self.suite.start(&format!("web --listen 127.0.0.1:0 {place}"));
        let page = web::page(&server, &format!("runs/{run}"));
        self.assert_failures("the page of the run", &page);
        assert_eq!(page.contains("1 suite node failed"), self.case.has_failing_node, "{page}");
        let failures = self.case.counts()[1] + usize::from(self.case.has_failing_node);
        let list = web::page(&server, "");
        // A coordinator lists its earlier runs without counts.
        let expected = (!place.contains("--endpoint")).then_some(failures);
        assert_eq!(failures_in_list(&list, run), expected, "{list}");
        self.check_report("the served report", &web::page(&server, &format!("runs/{run}/report")));
        let log = web::page(&server, &format!("runs/{run}/log"));
        assert_shows("the served log", &log, &[&self.markers.messages, &self.markers.details]);
    }

    fn check_comparison(&self, path: &str) {
        for flags in ["--html compare.html", "--markdown", "--json"] {
            self.assert_failures(
                &format!("compare {path} {flags}"),
                &self.of(&format!("compare {path} {flags}")),
            );
        }
        self.assert_failures("compare.html", &self.suite.read("compare.html"));
        let json: Value =
            serde_json::from_str(&self.of(&format!("compare {path} --json"))).unwrap();
        let count = |key| json["targets"][0][key].as_u64().unwrap() as usize;
        let mut counts = ["passed", "failed", "interrupted", "skipped", "notRun"].map(count);
        counts[1] -= count("failedSuiteNodes");
        assert_eq!(counts, self.case.counts(), "{json:#}");
    }

    fn check_grid(&self, place: &str) {
        let Markers { messages, flakes, causes, .. } = &self.markers;
        let gate = format!("grid --gate --failures 1 {place}");
        for flags in ["--html grid.html --junit grid.xml", "--markdown", "--json", "--github"] {
            assert_shows(
                &format!("grid {flags}"),
                &self.of(&format!("{gate} {flags}")),
                &[messages, causes],
            );
        }
        assert_shows("grid.html", &self.suite.read("grid.html"), &[messages, flakes, causes]);
        assert_shows("grid.xml", &self.suite.read("grid.xml"), &[messages, causes]);
        let text = self.of(&format!("grid --json {place}"));
        assert_shows("the grid as JSON", &text, &[messages, flakes, causes]);
        let json: Value = serde_json::from_str(&text).unwrap();
        let newest = &json["targets"][0]["runs"][0];
        let [passed, failed, ..] = self.case.counts();
        // A grid has a row for a suite node that failed.
        let failed = failed + usize::from(self.case.has_failing_node);
        assert_eq!([&newest["passed"], &newest["failed"]], [passed, failed], "{newest:#}");
    }
}
