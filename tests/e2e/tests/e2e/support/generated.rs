//! A scratch directory with the generated Ginkgo suite as `s.test`, and the JSON from which the suite builds its specs.

use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, Results, RunFile, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::processes::{DetachedRunGuard, wait_for_suites_to_exit};

/// A spec. It does the first action the first time, and so on.
pub(crate) fn it(text: &str, actions: &[&str]) -> Value {
    json!({"kind": "It", "text": text, "does": actions})
}

/// A Ginkgo node other than a spec, such as `BeforeSuite`.
pub(crate) fn node(kind: &str, actions: &[&str]) -> Value {
    json!({"kind": kind, "does": actions})
}

/// A `ReportAfterSuite` that acts if it sees that a spec has passed.
pub(crate) fn check_after(spec: &str, action: &str) -> Value {
    json!({"kind": "ReportAfterSuite", "text": spec, "does": [action]})
}

pub(crate) fn ordered(text: &str, children: &[Value]) -> Value {
    json!({"kind": "Describe", "text": text, "marks": ["Ordered"], "children": children})
}

/// A synchronized suite node, with what process 1 does and what all processes do.
pub(crate) fn synchronized(kind: &str, first: &[&str], all: &[&str]) -> Value {
    json!({"kind": kind, "children": [node("First", first), node("All", all)]})
}

pub(crate) fn marked(mark: &str, mut node: Value) -> Value {
    node["marks"] = json!([mark]);
    node
}

pub(crate) struct GeneratedSuite {
    pub(crate) scratch: Scratch,
}

impl GeneratedSuite {
    pub(crate) fn new(nodes: &[Value]) -> Self {
        Self::from_description(json!({"nodes": nodes}))
    }

    /// A suite with the title of Kubernetes', whose `TestMain` needs no check.
    pub(crate) fn without_test_main(nodes: &[Value]) -> Self {
        Self::from_description(json!({"title": "Kubernetes e2e suite", "nodes": nodes}))
    }

    /// The nodes get their ids in the order in which they are written, from 1.
    pub(crate) fn from_description(mut suite: Value) -> Self {
        fn number(nodes: &mut Value, last: &mut u32) {
            for node in nodes.as_array_mut().into_iter().flatten() {
                *last += 1;
                node["id"] = json!(last);
                number(&mut node["children"], last);
            }
        }
        number(&mut suite["nodes"], &mut 0);
        let text = suite.to_string();
        let build = if text.contains("race\"") { "race" } else { suites::KUBERNETES };
        let scratch = Scratch::new();
        scratch.write("suite.json", &text);
        std::os::unix::fs::symlink(
            suites::built(build, "generated.test"),
            scratch.path().join("s.test"),
        )
        .unwrap();
        Self { scratch }
    }

    pub(crate) fn variables(&self) -> [(&'static str, String); 3] {
        let path = |name| self.scratch.path().join(name).display().to_string();
        [
            ("GENERATED_SUITE", path("suite.json")),
            ("GENERATED_STATE", path("suite")),
            ("GORACE", "atexit_sleep_ms=0".to_owned()),
        ]
    }

    /// A run file without targets.
    pub(crate) fn file(&self) -> RunFile {
        let file = RunFile::new(&self.scratch.path().join("s.test")).processes(1);
        self.variables().iter().fold(file, |file, (name, value)| file.env(name, value))
    }

    /// Writes `run.yaml`.
    pub(crate) fn run_file(&self, change: impl FnOnce(RunFile) -> RunFile) {
        self.scratch.write("run.yaml", &change(self.file()).text());
    }

    /// A `multibeam` command with these arguments. Variables may come before them, as in a shell.
    pub(crate) fn command(&self, line: &str) -> Command {
        let words = shlex::split(line).unwrap();
        let variables: Vec<_> = words.iter().map_while(|word| word.split_once('=')).collect();
        let mut command = self.scratch.multibeam(&words[variables.len()..]);
        command.envs(self.variables()).envs(variables);
        command
    }

    pub(crate) fn start(&self, line: &str) -> Program {
        Program::start(self.command(line))
    }

    /// Runs a command, checks its exit status, and returns its stdout followed by its stderr.
    #[track_caller]
    pub(crate) fn output(&self, line: &str, status: i32) -> String {
        let output = self.start(line).wait().expect(status);
        output.stdout + &output.stderr
    }

    /// Waits until a node pauses. False if the program ends before that.
    pub(crate) fn wait_for_pause(&self, program: &mut Program) -> bool {
        let is_paused = || self.scratch.path().join("suite/paused").exists();
        wait_for("a pause", || (is_paused() || program.has_ended()).then(is_paused))
    }

    pub(crate) fn unpause(&self) {
        self.scratch.write("suite/go-on", "");
    }

    /// Sends a command a signal when a node pauses, and unpauses that node once the signal has taken effect.
    pub(crate) fn interrupt(&self, line: &str, signal: Signal) -> ProgramOutput {
        let mut program = self.start(line);
        if self.wait_for_pause(&mut program) {
            program.signal(signal);
            if signal == Signal::SIGKILL {
                wait_for_suites_to_exit(self.scratch.path());
            } else {
                wait_for("the stop", || {
                    (program.has_ended()
                        || (program.stderr() + &program.stdout()).contains("stopping"))
                    .then_some(())
                });
            }
        }
        self.unpause();
        program.wait()
    }

    /// The only run.
    pub(crate) fn results(&self) -> Results {
        self.scratch.results()
    }

    pub(crate) fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.scratch.path().join(file)).unwrap()
    }

    /// The lines of the trace for each time that a node of some kind has run.
    pub(crate) fn runs_of(&self, kind: &str) -> Vec<Value> {
        self.events("run").into_iter().filter(|event| event["kind"] == kind).collect()
    }

    /// The lines of the trace with this event, except those of a discovery.
    pub(crate) fn events(&self, name: &str) -> Vec<Value> {
        let trace =
            std::fs::read_to_string(self.scratch.path().join("suite/trace")).unwrap_or_default();
        let events = trace.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        events.filter(|event| event["event"] == name && event["is_discovery"] == false).collect()
    }

    /// Starts a command, and waits until a node pauses.
    pub(crate) fn start_paused(&self, line: &str) -> Program {
        let mut program = self.start(line);
        assert!(self.wait_for_pause(&mut program), "{:?}", program.wait());
        program
    }
}

impl Drop for GeneratedSuite {
    fn drop(&mut self) {
        drop(DetachedRunGuard(&self.scratch));
    }
}
