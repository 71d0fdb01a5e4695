//! Every command, on a run that is held in each of its phases: alive, suspended, killed, and on a disk that stalls.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::{Program, wait_for};
use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP, SIGTERM};
use serde_json::{Value, json};

use crate::in_cluster::with_launcher;
use crate::support::disk::{Disk, WAITING};
use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Cluster, Lab, target};

/// The commands that only read a run.
const READERS: [&str; 5] = ["status", "logs", "results", "results --to copy", "report"];

/// The expected results of commands in one phase of a run.
struct PhaseCase {
    /// As in `phase.json`.
    phase: &'static str,
    /// The exit status of each of [`READERS`] while the run is alive; `None` if the command waits for the next phase.
    reader_statuses: [Option<i32>; 5],
    /// The verdict in `run.json` after the readers have run.
    verdict: Option<&'static str>,
    /// The exit status of the run after `stop` or `cancel`.
    exit_status: i32,
    /// The state that `runs` lists after `stop`, and after `cancel`.
    listed_states: [&'static str; 2],
    /// The exit status of a resume that has something to do.
    resume_status: i32,
}

/// The state that `runs` lists for a run that ended before its first spec.
const NOT_STARTED: &str = "not started";

const DEFAULT_CASE: PhaseCase = PhaseCase {
    phase: "",
    reader_statuses: [Some(0); 5],
    verdict: None,
    exit_status: 2,
    listed_states: ["left", "ended"],
    resume_status: 0,
};
const TOO_LATE_TO_STOP: PhaseCase = PhaseCase { listed_states: ["ended"; 2], ..DEFAULT_CASE };

macro_rules! table {
    ($($name:ident: $row:expr,)*) => {
        $(#[test] fn $name() { $row.check(); })*

        mod on_a_stalled_disk {
            use super::*;

            $(#[test] fn $name() { $row.stop_and_resume_on_a_stalled_disk(); })*
        }
    };
}

table! {
    starting: PhaseCase { phase: "starting", reader_statuses: [0, 4, 4, 4, 3].map(Some), listed_states: [NOT_STARTED; 2], resume_status: 3, ..DEFAULT_CASE },
    resuming: PhaseCase { phase: "resuming", reader_statuses: [0, 4, 4, 4, 4].map(Some), verdict: Some("incomplete"), ..DEFAULT_CASE },
    running: PhaseCase { phase: "running", ..DEFAULT_CASE },
    reports: PhaseCase { phase: "reports", reader_statuses: [Some(0), Some(0), None, Some(0), None], verdict: Some("passed"), exit_status: 0, ..TOO_LATE_TO_STOP },
    plugins: PhaseCase { phase: "plugins", ..DEFAULT_CASE },
    conclusion: PhaseCase { phase: "conclusion", verdict: Some("failed"), ..DEFAULT_CASE },
    tries: PhaseCase { phase: "tries", verdict: Some("failed"), exit_status: 1, resume_status: 1, ..TOO_LATE_TO_STOP },
}

impl PhaseCase {
    fn check(&self) {
        self.read_and_kill();
        for (command, listed) in ["stop", "cancel"].into_iter().zip(self.listed_states) {
            let lab = Lab::new();
            let (mut blocked, run) = BlockedRun::new(&lab, self.phase);
            blocked.suite.output(command, 0);
            if command == "cancel" || self.phase == "reports" {
                blocked.unblock();
            }
            let _ = run.wait().expect(self.exit_status);
            // The HTML report also shows the run as resumable, even if its suite had finished.
            if listed == "left" && self.phase != "resuming" {
                let html = blocked.suite.read(&format!("results/{}/index.html", blocked.id));
                assert!(html.contains("(stopped)</span>") && html.contains("--resume"));
            }
            blocked.check_idle(listed);
            let resume = format!("run --resume {}", blocked.id);
            if listed == "left" {
                blocked.finish(&resume, self.resume_status);
            } else {
                blocked.suite.output(&resume, 3);
                assert_eq!(blocked.listed_state(), listed, "a refused resume changes nothing");
            }
            if listed == "ended" && self.exit_status == 2 {
                assert!(
                    blocked.summary()["cancelledBy"].is_string()
                        && blocked.summary()["resumable"].is_null()
                );
            }
            if listed == "ended" && ["plugins", "conclusion"].contains(&self.phase) {
                blocked.finish(&format!("{resume} --force"), self.resume_status);
            }
        }
    }

    /// The run ends as it does on a healthy disk, and says so whenever it waits.
    fn stop_and_resume_on_a_stalled_disk(&self) {
        let outlast_stall = |blocked: &BlockedRun<'_>, mut run: Program, status: i32| {
            wait_for("a wait or the end", || {
                (run.stderr().contains(WAITING) || run.has_ended()).then_some(())
            });
            blocked.disk.recover();
            let _ = run.wait().expect(status);
        };
        let lab = Lab::new();
        let (mut blocked, run) = BlockedRun::new(&lab, self.phase);
        blocked.disk.stall();
        blocked.suite.output("status", 0);
        blocked.suite.output("stop", 0);
        if self.phase == "reports" {
            blocked.unblock();
        }
        outlast_stall(&blocked, run, self.exit_status);
        assert_eq!(blocked.listed_state(), self.listed_states[0]);
        if self.listed_states[0] == "left" {
            blocked.processes_lock = None;
            blocked.suite.unpause();
            blocked.disk.stall();
            let resumed = blocked.suite.start(&format!(
                "{} run --resume {}",
                blocked.disk.variables(),
                blocked.id
            ));
            outlast_stall(&blocked, resumed, self.resume_status);
            assert_eq!(blocked.listed_state(), "ended");
        }
    }

    fn read_and_kill(&self) {
        let lab = Lab::new();
        let (mut blocked, run) = BlockedRun::new(&lab, self.phase);
        let suite = &blocked.suite;
        assert_eq!(blocked.listed_state(), "running");
        let mut waiting = Vec::new();
        for (command, status) in READERS.into_iter().zip(self.reader_statuses) {
            match status {
                Some(status) => drop(suite.output(command, status)),
                None => waiting.push(suite.start(command)),
            }
        }
        assert_eq!(blocked.summary()["verdict"].as_str(), self.verdict);
        assert!(suite.output("run --resume", 3).contains("is in progress"));

        if waiting.is_empty() {
            run.signal(SIGSTOP);
            for command in ["status", "logs", "results", "attach", "stop", "cancel"]
                .map(|line| suite.start(line))
            {
                assert!(command.wait().expect(4).stderr.contains("is suspended"));
            }
            run.signal(SIGCONT);
        }
        let attached = suite.start("attach --json");
        run.signal(SIGKILL);
        let _ = run.wait();
        assert_ne!(attached.wait().code(), 0);
        // A job that was killed has not passed, whatever its reports say.
        assert!(!suite.output("runs", 0).contains("passed"));
        waiting.into_iter().for_each(|command| drop(command.wait().expect(0)));
        blocked.check_idle(if self.resume_status == 3 { NOT_STARTED } else { "left" });
        assert_eq!(blocked.summary()["verdict"] == "passed", self.verdict == Some("passed"));
        blocked.finish("run --resume", self.resume_status);
    }
}

/// A run that cannot leave a phase.
struct BlockedRun<'a> {
    suite: GeneratedSuite,
    id: String,
    disk: Disk,
    /// A resume waits for this lock, as it does for the suite processes from before the stop.
    processes_lock: Option<File>,
    /// A pipe in the place of a report. Writing waits for a reader.
    pipe: Option<PathBuf>,
    _cluster: Cluster<'a>,
}

impl<'a> BlockedRun<'a> {
    fn new(lab: &'a Lab, phase: &str) -> (Self, Program) {
        let (specs, flags) = match phase {
            "running" | "resuming" => (vec![it("waits", &["pause"])], ""),
            "conclusion" => (
                vec![it("waits", &["pass", "pause"]), it("is known", &["fail"])],
                "--notes known.txt",
            ),
            "tries" => (vec![it("waits", &["fail", "pause"])], "--confirm-failures"),
            "plugins" => (vec![it("passes", &[])], "--plugin plugin.yaml"),
            _ => (vec![it("passes", &[])], "--report-dir ."),
        };
        let (suite, cluster) = (GeneratedSuite::new(&specs), lab.cluster("a"));
        let directory = suite.scratch.path();
        suite.scratch.write("known.txt", "known is known");
        suite.run_file(|file| match phase {
            // The fake API server never starts these pods.
            "starting" => with_launcher(&suite.scratch, file.without_binary())
                .target_json(target("t", &[&cluster])),
            "plugins" => file.target_json(target("t", &[&cluster])),
            _ => file.target("t", &["a"]),
        });
        if phase == "plugins" {
            cluster.server.run_pods();
            suite.scratch.write("plugin.yaml", &plugin(&directory.join("suite")).to_string());
        }
        let pipe = (phase == "reports").then(|| directory.join("junit_01.xml"));
        assert!(
            pipe.iter().all(|pipe| Command::new("mkfifo").arg(pipe).status().unwrap().success())
        );
        let disk = Disk::new(&suite.scratch);
        let mut run = suite.start(&format!("{} run -f run.yaml {flags}", disk.variables()));
        assert!(
            ["starting", "reports"].contains(&phase) || suite.wait_for_pause(&mut run),
            "{:?}",
            run.wait()
        );
        let results = wait_for("the directory", || suite.scratch.runs().pop());
        let mut processes = None;
        if phase == "resuming" {
            run.signal(SIGTERM);
            let _ = run.wait().expect(2);
            processes = Some(lock(&results.path().join(".multibeam/alive.lock")));
            run = suite.start(&format!("{} run --resume", disk.variables()));
        }
        let stored = || fs::read_to_string(results.path().join(".multibeam/phase.json")).ok();
        wait_for(phase, || stored().filter(|stored| stored.contains(phase)));
        wait_for("the summary", || {
            (pipe.is_none() || results.path().join("run.json").exists()).then_some(())
        });
        (
            Self {
                id: results.run(),
                suite,
                disk,
                processes_lock: processes,
                pipe,
                _cluster: cluster,
            },
            run,
        )
    }

    /// Removes the obstacles that no request to the run can overcome.
    fn unblock(&mut self) {
        self.processes_lock = None;
        if let Some(pipe) = &self.pipe {
            fs::read(pipe).unwrap();
        }
    }

    /// Resumes the run to its end.
    fn finish(&mut self, line: &str, status: i32) {
        self.processes_lock = None;
        self.pipe.take().into_iter().for_each(|pipe| fs::remove_file(pipe).unwrap());
        fs::create_dir_all(self.suite.scratch.path().join("suite")).unwrap();
        self.suite.unpause();
        self.suite.output(line, status);
        assert_eq!(self.listed_state(), if status == 3 { NOT_STARTED } else { "ended" });
        assert!(self.summary()["cancelledBy"].is_null());
    }

    /// Tries the commands on a run without a process.
    fn check_idle(&self, listed: &str) {
        for command in READERS {
            self.suite.output(command, if listed == NOT_STARTED { 3 } else { 0 });
        }
        for command in ["stop", "cancel"] {
            self.suite.output(command, 3);
        }
        assert_eq!(self.listed_state(), listed);
    }

    fn listed_state(&self) -> String {
        if self.suite.output("runs", 0).contains(NOT_STARTED) {
            return NOT_STARTED.to_owned();
        }
        let runs: Value = serde_json::from_str(&self.suite.output("runs --json", 0)).unwrap();
        runs[0]["state"].as_str().unwrap_or_default().to_owned()
    }

    fn summary(&self) -> Value {
        let json =
            fs::read(self.suite.scratch.path().join("results").join(&self.id).join("run.json"));
        json.map_or(Value::Null, |json| serde_json::from_slice(&json).unwrap())
    }
}

/// A plugin that pauses as a spec does.
fn plugin(state: &Path) -> Value {
    let script = format!(
        "cd {}; touch paused; until [ -e go-on ]; do sleep 0.1; done; cd $SONOBUOY_RESULTS_DIR
        echo '<testsuite><testcase name=\"a\"/></testsuite>' > junit.xml; echo $PWD/junit.xml > done",
        state.display()
    );
    json!({
        "sonobuoy-config": {"plugin-name": "waits", "driver": "Job", "result-format": "junit"},
        "spec": {"name": "plugin", "image": "i", "command": ["sh", "-c", script]},
    })
}

/// Locks a file, as another process would.
fn lock(path: &Path) -> File {
    let file = File::open(path).unwrap();
    file.lock().unwrap();
    file
}

#[test]
fn a_resume_waits_for_a_command_and_attach_waits_for_the_resume() {
    let lab = Lab::new();
    let (blocked, run) = BlockedRun::new(&lab, "running");
    let suite = &blocked.suite;
    run.signal(SIGTERM);
    let _ = run.wait().expect(2);
    let [command, processes] = ["owner.lock", "alive.lock"]
        .map(|name| lock(&suite.results().path().join(".multibeam").join(name)));
    let resumed = suite.start("run --resume");
    resumed.wait_for_text("waiting while another command uses");
    assert_eq!(blocked.listed_state(), "left");
    drop(command);
    resumed.wait_for_text("earlier suite processes");
    let attached = suite.start("attach");
    attached.wait_for_text("is starting");
    drop(processes);
    suite.unpause();
    for program in [resumed, attached] {
        assert!(program.wait().expect(0).stdout.contains("passed"));
    }
}
