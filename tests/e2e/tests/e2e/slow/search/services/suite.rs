//! The suites of a trial, and what their journal says about the results.

use std::path::PathBuf;
use std::time::Duration;

use fastrand::Rng;
use multibeam_e2e::{Results, RunFile, Scratch, suites};
use serde_json::{Value, json};

use super::plan::{FAULT_WINDOW, MAX_SERVICE_FAULTS, Plan};
use crate::support::generated::{it, marked, node, ordered};

/// The run under test.
pub(super) const RUN_FILE: &str = "run.yaml";
/// A run with a large log.
pub(super) const LOUD_RUN_FILE: &str = "loud.yaml";
/// A run of one spec.
pub(super) const SHORT_RUN_FILE: &str = "short.yaml";

/// The only target of each run.
pub(super) const TARGET: &str = "t";

pub(super) const PROCESSES_PER_WORKER: u32 = 2;

/// What the specs of the loud run print.
pub(super) const LARGE_LOG_BYTES: usize = 6_400_000;
/// Half of these specs have this in their name.
pub(super) const FIRST_HALF: &str = "early";

pub(super) struct Suite<'a> {
    scratch: &'a Scratch,
    cluster_count: usize,
    /// Single specs, and Ordered containers.
    groups: Vec<Vec<Spec>>,
}

struct Spec {
    id: usize,
    text: String,
    /// `pass`, `skip`, or `fail`; `None` if a failure before it holds it back.
    action: Option<&'static str>,
}

impl<'a> Suite<'a> {
    /// Draws the suite under test, and writes all run files.
    pub(super) fn new(rng: &mut Rng, plan: &Plan, scratch: &'a Scratch) -> Self {
        let mut this = Self { scratch, cluster_count: plan.clusters.len(), groups: Vec::new() };
        let processes = u32::try_from(plan.workers().len()).unwrap() * PROCESSES_PER_WORKER;
        let (mut nodes, mut time_left) = (Vec::new(), FAULT_WINDOW * processes);
        let has_failures = rng.u8(..4) == 0;
        while !time_left.is_zero() {
            let actions: &[_] = match rng.u8(..10) {
                _ if has_failures && nodes.is_empty() => &[Some("pass"), Some("fail"), None],
                0 => &[Some("pass"), Some("skip"), Some("pass")],
                1 => &[Some("pass"), Some("pass")],
                2 | 3 => &[Some("skip")],
                _ => &[Some("pass")],
            };
            let time = Duration::from_millis(if rng.u8(..4) == 0 { 3000 } else { 500 });
            time_left = time_left.saturating_sub(time);
            nodes.push(this.add_group(actions, time));
        }
        for _ in 0..rng.usize(..4) {
            nodes.push(marked(
                "Serial",
                this.add_group(&[Some("pass")], Duration::from_millis(500)),
            ));
        }
        let write = |file, nodes: &[Value]| write_run_file(scratch, file, plan.clusters, nodes);
        write(RUN_FILE, &nodes);
        write(SHORT_RUN_FILE, &[it("is short", &["pass"])]);
        write(LOUD_RUN_FILE, &loud_nodes(rng));
        this
    }

    /// Adds a group that takes this long, and returns its description.
    fn add_group(&mut self, actions: &[Option<&'static str>], time: Duration) -> Value {
        let container = format!("group {}", self.groups.len());
        let wait = time.as_millis() / actions.len() as u128;
        let (mut specs, mut nodes) = (Vec::new(), Vec::new());
        for (id, &action) in (self.groups.iter().flatten().count() + 1..).zip(actions) {
            let leaf = format!("spec {id}");
            // `tidy` notes in the journal that the spec has got that far.
            let mut node =
                it(&leaf, &[&format!("wait={wait}ms+tidy+{}", action.unwrap_or("pass"))]);
            node["id"] = json!(id);
            nodes.push(node);
            let text = if actions.len() > 1 { format!("{container} {leaf}") } else { leaf };
            specs.push(Spec { id, text, action });
        }
        self.groups.push(specs);
        if nodes.len() > 1 { ordered(&container, &nodes) } else { nodes.remove(0) }
    }

    /// The exit status of a command that follows the run.
    pub(super) fn exit_status(&self) -> i32 {
        self.groups.iter().flatten().any(|spec| spec.action == Some("fail")).into()
    }

    /// Whether a command that has followed the run ended as it should. After a lost process, `TestMain` is unchecked.
    pub(super) fn has_right_ending(&self, status: Option<i32>, stdout: &str) -> bool {
        let is_unchecked = stdout.contains("hides the exit status of TestMain")
            || stdout.contains("test-main-unchecked");
        status == Some(if is_unchecked && self.exit_status() == 0 { 2 } else { self.exit_status() })
    }

    /// What the suite under test has recorded so far, without discoveries.
    fn journal(&self) -> Vec<Value> {
        let path = self.scratch.path().join(format!("{RUN_FILE}.state/trace"));
        let text = std::fs::read_to_string(path).unwrap_or_default();
        // The last line may be incomplete.
        let lines = text.lines().map_while(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter(|line| line["is_discovery"] == false).collect()
    }

    /// How often a spec has begun so far.
    pub(super) fn begun_specs(&self) -> usize {
        self.journal().iter().filter(|line| line["event"] == "run").count()
    }

    /// What is wrong with the results: each spec has the state that it has without faults, has really run, and has
    /// not run more often than its losses explain.
    pub(super) fn check_results(&self, results: &Results, worker_stops: usize) -> Vec<String> {
        let (journal, report) = (self.journal(), results.report(TARGET));
        let events =
            |event: &'static str| journal.iter().filter(move |line| line["event"] == event);
        let count =
            |event, spec: &Spec| events(event).filter(|line| line["node"] == spec.id).count();
        let mut errors =
            Vec::from_iter(events("fault").map(|line| format!("the suite saw {line}")));
        let target = results.target(TARGET);
        if target["verdict"] != if self.exit_status() == 0 { "passed" } else { "failed" } {
            errors.push(format!("the run is {}: {}", target["verdict"], target["cause"]));
            return errors;
        }
        for spec in self.groups.iter().flatten() {
            let reported = report.specs().filter(|line| line.text() == spec.text);
            let states = Vec::from_iter(reported.map(|line| line.state.as_str()));
            let completed = count("tidied", spec);
            if states != [spec.state()] || (completed > 0) != spec.action.is_some() {
                errors.push(format!(
                    "{} should be {}, but is {states:?}, and was completed {completed} times",
                    spec.text,
                    spec.state()
                ));
            }
        }
        let mut repeated = Vec::new();
        for group in &self.groups {
            let lost = target["lostAttempts"].as_array().unwrap().iter();
            let lost = lost.filter(|attempt| attempt["specs"][0] == *group[0].text).count();
            let is_offered = group.iter().any(|spec| spec.action == Some("skip"));
            let explained = lost + if is_offered { self.cluster_count } else { 1 };
            repeated.extend((explained..count("run", &group[0])).map(|_| &group[0].text));
        }
        // A process that was killed may have begun a spec unnoticed, and a stop interrupts specs without losing them.
        let killed = events("set-up").count() - events("torn-down").count();
        if repeated.len() > killed + worker_stops * PROCESSES_PER_WORKER as usize {
            errors.push(format!("{repeated:?} ran again without a loss; {killed} processes died"));
        }
        errors
    }
}

impl Spec {
    fn state(&self) -> &'static str {
        match self.action {
            Some("pass") => "passed",
            Some("fail") => "failed",
            _ => "skipped",
        }
    }
}

/// The program of all suites.
pub(super) fn binary() -> PathBuf {
    suites::built(suites::KUBERNETES, "generated.test")
}

fn loud_nodes(rng: &mut Rng) -> Vec<Value> {
    const SPECS: usize = 32;
    const LINE_BYTES: usize = 1000;
    let mut print =
        || format!("print={}", String::from_iter((0..LINE_BYTES).map(|_| rng.alphabetic())));
    let prints = Vec::from_iter((0..LARGE_LOG_BYTES / SPECS / LINE_BYTES).map(|_| print()));
    let half = |index| if index < SPECS / 2 { FIRST_HALF } else { "late" };
    let specs = (0..SPECS).map(|index| it(&format!("{} {index}", half(index)), &["pass"]));
    specs.chain([node("BeforeEach", &[&prints.join("+")])]).collect()
}

fn write_run_file(scratch: &Scratch, name: &str, clusters: &[&str], nodes: &[Value]) {
    let description = scratch.write(&format!("{name}.json"), &json!({"nodes": nodes}).to_string());
    let state = scratch.path().join(format!("{name}.state"));
    let limits = json!({"grace": "2s", "lease": "10s", "heartbeat": "1s", "attempts": MAX_SERVICE_FAULTS + 1});
    let file = RunFile::new(&binary())
        .env("GENERATED_SUITE", description.to_str().unwrap())
        .env("GENERATED_STATE", state.to_str().unwrap())
        .set(&["limits"], limits)
        .target(TARGET, clusters);
    scratch.write(name, &file.text());
}
