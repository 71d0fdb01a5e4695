//! Runs in which something interrupts one step of an `Ordered` container, and the endings that all outputs must show.

use std::os::unix::process::CommandExt as _;

use multibeam_e2e::{Program, ProgramOutput, Report, Results, SpecLine, suites};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::generated::{GeneratedSuite, it, marked, synchronized};
use super::lab::{Cluster, Lab};
use super::processes::SignalScope;

/// What happens during the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Stop,
    Cancel,
    /// The step calls `AbortSuite`.
    Abort,
    /// The step reaches `specTimeout`.
    TimeLimit,
    /// The step fails, and its cluster is gone for good.
    Outage,
    /// The step still runs when its cluster is given up.
    ClusterLoss,
    /// The step's process is killed in every attempt.
    Kill,
}

#[derive(Clone, Debug)]
pub(crate) struct Case {
    pub(crate) event: Event,
    /// The actions of the steps before the interrupted one.
    pub(crate) earlier_steps: Vec<&'static str>,
    pub(crate) later_steps: usize,
    /// Whether the container ends with a step that is not selected.
    pub(crate) has_pending_step: bool,
    /// Specs outside of the container, which pass if they run.
    pub(crate) other_specs: usize,
    pub(crate) continues_on_failure: bool,
    pub(crate) is_serial: bool,
    /// Whether the step has failed, and hangs in its clean-up.
    pub(crate) has_failed: bool,
    /// Whether there is a second cluster, which skips all steps.
    pub(crate) has_skipping_cluster: bool,
    pub(crate) processes: u32,
}

/// The labels of the counts, in the order of the columns.
const ENDINGS: [&str; 6] = ["passed", "failed", "interrupted", "lost", "skipped", "not run"];

/// A spec's name, and one of [`ENDINGS`].
type Endings = Vec<(String, &'static str)>;

impl Case {
    /// The second of three steps is interrupted, on one cluster.
    pub(crate) fn new(event: Event) -> Self {
        Self {
            event,
            earlier_steps: vec!["pass"],
            later_steps: 1,
            has_pending_step: false,
            other_specs: 0,
            continues_on_failure: false,
            is_serial: false,
            has_failed: false,
            has_skipping_cluster: false,
            processes: 1,
        }
    }

    pub(crate) fn check(&self) {
        eprintln!("{self:?}");
        let suite = self.suite();
        let output = self.run(&suite);
        let results = suite.results();
        let endings = self.endings(&results.report("t"));
        self.check_outputs(&suite, &results, &output, &endings);
        self.check_teardown(&suite);
        self.check_against_ginkgo(&results.report("t"));

        let merge = suite.start("merge results --results merged").wait();
        let merged = std::fs::read_dir(suite.scratch.path().join("merged")).unwrap();
        let merged = merged.map(|entry| entry.unwrap().path()).find(|path| path.is_dir()).unwrap();
        assert_eq!(merge.code(), output.code(), "{merge:?}");
        self.check_outputs(&suite, &Results::at(merged), &merge, &endings);

        if self.event == Event::Stop {
            suite.unpause();
            let failed = endings.iter().filter(|(_, ending)| *ending == "failed");
            suite.output("run --resume", i32::from(failed.clone().count() > 0));
            let report = suite.results().report("t");
            failed.for_each(|(name, _)| assert_eq!(report.spec(name).state, "failed", "{name}"));
        }
    }

    fn loses_cluster(&self) -> bool {
        matches!(self.event, Event::Outage | Event::ClusterLoss)
    }

    fn suite(&self) -> GeneratedSuite {
        let interrupted = match self.event {
            _ if self.has_failed => "once=stick",
            Event::Stop | Event::Cancel | Event::TimeLimit | Event::ClusterLoss => "pause",
            Event::Abort => "abort",
            Event::Outage => "pause+fail",
            Event::Kill => "kill",
        };
        let actions =
            [&self.earlier_steps[..], &[interrupted], &vec!["pass"; self.later_steps]].concat();
        let steps = actions.iter().enumerate();
        let steps =
            steps.map(|(index, action)| it(&step(index), &[&format!("on=b:skip+{action}")]));
        let steps = steps.chain(self.has_pending_step.then(|| marked("Pending", it("waits", &[]))));
        let marks = [
            (true, "Ordered"),
            (self.continues_on_failure, "ContinueOnFailure"),
            (self.is_serial, "Serial"),
        ];
        let marks =
            Vec::from_iter(marks.into_iter().filter_map(|(is_on, mark)| is_on.then_some(mark)));
        let mut nodes = vec![
            synchronized("SynchronizedBeforeSuite", &["pass"], &["pass"]),
            synchronized("SynchronizedAfterSuite", &["pass"], &["pass"]),
            json!({"kind": "Describe", "text": "container", "marks": marks, "children": Vec::from_iter(steps)}),
        ];
        nodes.extend((0..self.other_specs).map(|index| it(&other(index), &["slow"])));
        GeneratedSuite::new(&nodes)
    }

    fn run(&self, suite: &GeneratedSuite) -> ProgramOutput {
        let lab = Lab::new();
        let mut cluster = self.loses_cluster().then(|| lab.cluster("a"));
        let mut clusters = vec![cluster.as_ref().map_or(json!({"name": "a"}), Cluster::entry)];
        clusters.extend(self.has_skipping_cluster.then(|| json!({"name": "b"})));
        let limit = if self.event == Event::TimeLimit { "2s" } else { "off" };
        // It takes more than 10 s to find that an outage explains a failure.
        let give_up_after = if self.event == Event::Outage { "25s" } else { "1s" };
        suite.run_file(|file| {
            file.target_json(json!({"name": "t", "clusters": clusters}))
                .processes(self.processes)
                .set(&["specTimeout", "byTag"], json!([{"match": "container", "timeout": limit}]))
                .set(&["limits", "grace"], if self.has_failed { "1s" } else { "30s" })
                .set(&["limits", "clusterUnreadyGiveUp"], give_up_after)
        });
        let mut run = suite.start("run -f run.yaml");
        if matches!(self.event, Event::Stop | Event::Cancel) || self.loses_cluster() {
            assert!(suite.wait_for_pause(&mut run), "{:?}", run.wait());
        }
        match self.event {
            Event::Stop => run.signal(Signal::SIGTERM),
            Event::Cancel => drop(suite.output("cancel", 0)),
            Event::Outage | Event::ClusterLoss => cluster.iter_mut().for_each(Cluster::die),
            Event::Abort | Event::TimeLimit | Event::Kill => {}
        }
        if self.event == Event::Outage {
            suite.unpause();
        }
        let output = run.wait();
        let statuses: &[i32] = match self.event {
            Event::TimeLimit => &[1],
            // That depends on whether other specs are left.
            Event::Abort => &[1, 2],
            _ if self.loses_cluster() && !self.has_skipping_cluster => &[4],
            _ => &[2],
        };
        assert!(statuses.contains(&output.code()), "{self:?}: {output:?}");
        output
    }

    /// The ending of each spec. How far the specs outside of the container got is taken from `report`.
    fn endings(&self, report: &Report) -> Endings {
        let (interrupted, later) = match self.event {
            Event::Stop | Event::Cancel if self.has_failed => ("failed", "not run"),
            Event::Stop | Event::Cancel => ("interrupted", "not run"),
            Event::Abort | Event::TimeLimit => ("failed", "skipped"),
            Event::Outage | Event::Kill | Event::ClusterLoss => ("lost", "not run"),
        };
        let earlier = self.earlier_steps.iter().map(|action| match *action {
            "pass" => "passed",
            "skip" => "skipped",
            _ => "failed",
        });
        let steps = earlier.chain([interrupted]).chain(vec![later; self.later_steps]);
        let others = (0..self.other_specs).map(other).map(|name| {
            let ending = match (report.spec(&name).state.as_str(), self.event) {
                ("interrupted", Event::Stop | Event::Cancel) => "interrupted",
                ("interrupted", Event::Abort) => "failed",
                ("skipped", event) if !matches!(event, Event::TimeLimit | Event::Kill) => "not run",
                _ => "passed",
            };
            (name, ending)
        });
        steps.enumerate().map(|(index, ending)| (step(index), ending)).chain(others).collect()
    }

    /// Checks the files of a run, the `output` of the command that wrote them, and the commands that read them.
    fn check_outputs(
        &self,
        suite: &GeneratedSuite,
        results: &Results,
        output: &ProgramOutput,
        endings: &Endings,
    ) {
        let context = format!("{self:?} in {}\n{}", results.path().display(), output.stdout);
        let (report, junit, log) = (results.report("t"), results.junit("t"), results.log("t"));
        let listed = results.target("t")["failures"].clone();
        for (name, ending) in endings {
            let spec = report.spec(name);
            assert!(fits(spec, ending), "{name} is not {ending}: {spec:?}\n{context}");
            assert_eq!(junit.case(name).status, spec.state, "{name}: {context}");
            let is_listed =
                listed.as_array().unwrap().iter().any(|entry| entry["spec"] == spec.text());
            assert_eq!(
                is_listed,
                !["passed", "skipped"].contains(&&*spec.state),
                "{name}: {context}"
            );
        }
        assert!(!report.suite_succeeded && log.contains("FAIL!"), "{context}");

        let count = |label| endings.iter().filter(|(_, ending)| *ending == label).count();
        let columns = ENDINGS.map(count).into_iter().enumerate();
        let row =
            Vec::from_iter(columns.filter_map(|(column, n)| (column < 2 || n > 0).then_some(n)));
        // The last column may count lost attempts.
        assert!(first_target_counts(&output.stdout).starts_with(&row), "{row:?}: {context}");
        let directory = results.path().parent().unwrap().display();
        let status = suite.start(&format!("status --json --results {directory}")).wait().expect(0);
        let status: Value = serde_json::from_str(&status.stdout).unwrap();
        let counts = ENDINGS.map(|label| status["counts"][label.replace(" r", "R")].clone());
        assert_eq!(json!(counts), json!(ENDINGS.map(count)), "{context}");

        // An abort can interrupt the before-suite of another process, which is then one more failure.
        let nodes = results.target("t")["specs"]["failedSuiteNodes"].as_u64().unwrap() as usize;
        assert!(nodes == 0 || matches!(self.event, Event::Abort | Event::Cancel), "{context}");
        assert!(!log.contains("Process #1 disappeared"), "{context}");
        let nodes = if self.event == Event::Abort { nodes } else { 0 };
        let failures = count("failed") + count("lost");
        let page = results.read("index.html");
        assert_eq!(page.contains(">Failures<"), failures > 0, "{context}");
        let headline =
            page.split_once("class=\"headline\"").unwrap().1.split_once("</p>").unwrap().0;
        for label in ["failed", "lost"] {
            let part = format!(", {} {label}", count(label));
            assert_eq!(headline.contains(&part), count(label) > 0, "{headline}: {context}");
        }
        let also = if nodes > 0 { "," } else { " failed" };
        for (label, after) in [("failed", also), ("lost", " lost")] {
            let title = format!("{}{after}", counted(count(label), "spec"));
            assert!(output.stdout.contains(&title) || count(label) == 0, "{context}");
        }
        if failures == 0 {
            assert!(!output.stdout.contains("spec failed"), "{context}");
            assert_eq!(results.target("t")["lostAttempts"], json!([]), "{context}");
            let grid = suite.output(&format!("grid {directory} --gate"), 2);
            assert!(!grid.contains("Interrupted by User"), "{grid}\n{context}");
        }
        if self.event == Event::TimeLimit && !self.has_failed {
            for text in [&log, &page, &results.read("t/junit_01.xml"), &output.stdout] {
                let blames_user = text.contains("Interrupted by User");
                assert!(text.contains("specTimeout") && !blames_user, "{text}\n{context}");
            }
        }
    }

    /// If the run ends by itself, the last suite node on each reachable cluster is its after-suite.
    fn check_teardown(&self, suite: &GeneratedSuite) {
        // The parts of the before-suite and the after-suite that only process 1 runs.
        let nodes = suite.runs_of("First");
        for cluster in
            ["a", "b"].into_iter().filter(|_| matches!(self.event, Event::TimeLimit | Event::Kill))
        {
            let last = nodes.iter().rfind(|node| node["cluster"] == cluster);
            assert!(last.map_or(cluster == "b", |node| node["node"] == 5), "{self:?}: {nodes:?}");
        }
    }

    /// On one cluster, the steps have the states that they have if `ginkgo` is interrupted at the same point.
    fn check_against_ginkgo(&self, report: &Report) {
        // `ginkgo` would wait for the clean-up, or write no report.
        if self.has_skipping_cluster
            || self.has_failed
            || self.loses_cluster()
            || self.event == Event::Kill
        {
            return;
        }
        let (suite, ginkgo) = (self.suite(), suites::built(suites::KUBERNETES, "ginkgo"));
        let mut command =
            suite.scratch.multibeam_at(&ginkgo, ["--json-report=report.json", "s.test"]);
        command.envs(suite.variables()).process_group(0);
        let mut program = Program::start(command);
        if suite.wait_for_pause(&mut program) {
            SignalScope::Group.send(&program, Signal::SIGINT);
        }
        let _ = program.wait();
        let expected = Report::read(&suite.scratch.path().join("report.json"));
        for name in (0..=self.earlier_steps.len() + self.later_steps).map(step) {
            assert_eq!(report.spec(&name).state, expected.spec(&name).state, "{name}: {self:?}");
        }
    }
}

/// The numbers in the first row of a summary's table of targets.
#[track_caller]
pub(crate) fn first_target_counts<N: std::str::FromStr>(summary: &str) -> Vec<N> {
    let row = summary.lines().skip_while(|line| !line.starts_with("target ")).nth(1);
    Vec::from_iter(row.expect(summary).split_whitespace().filter_map(|word| word.parse().ok()))
}

fn counted(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

fn step(index: usize) -> String {
    format!("step {index}")
}

fn other(index: usize) -> String {
    format!("other {index}")
}

/// Whether a spec's report shows this ending.
fn fits(spec: &SpecLine, ending: &str) -> bool {
    let is_lost = spec.message().starts_with("interrupted: ");
    let is_not_run = spec.message().starts_with("not run: ");
    match spec.state.as_str() {
        "interrupted" if is_lost => ending == "lost",
        "interrupted" => ending == "interrupted" || ending == "failed",
        "skipped" if is_not_run => ending == "not run",
        "aborted" => ending == "failed",
        state => ending == state,
    }
}
