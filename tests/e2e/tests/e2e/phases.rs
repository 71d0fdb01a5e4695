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

/// The commands that only look at a run.
const READERS: [&str; 5] = ["status", "logs", "results", "results --to copy", "report"];

/// What commands give in a phase.
struct Row {
    /// As in `phase.json`.
    phase: &'static str,
    /// The exit status of each of [`READERS`] while the run is alive; `None` if the command waits for the next phase.
    alive: [Option<i32>; 5],
    /// The verdict in `run.json` after that.
    verdict: Option<&'static str>,
    /// The exit status of the run after `stop` or `cancel`.
    ended: i32,
    /// What `runs` says after `stop`, and after `cancel`.
    listed: [&'static str; 2],
    /// The exit status of a resume that has something to do.
    resumed: i32,
}

/// What `runs` says of a run that has only its record.
const NOT_STARTED: &str = "not started";

const USUAL: Row = Row {
    phase: "",
    alive: [Some(0); 5],
    verdict: None,
    ended: 2,
    listed: ["left", "ended"],
    resumed: 0,
};
const TOO_LATE: Row = Row { listed: ["ended"; 2], ..USUAL };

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
    starting: Row { phase: "starting", alive: [0, 4, 4, 4, 3].map(Some), listed: [NOT_STARTED; 2], resumed: 3, ..USUAL },
    resuming: Row { phase: "resuming", alive: [0, 4, 4, 4, 4].map(Some), verdict: Some("incomplete"), ..USUAL },
    running: Row { phase: "running", ..USUAL },
    reports: Row { phase: "reports", alive: [Some(0), Some(0), None, Some(0), None], verdict: Some("passed"), ended: 0, ..TOO_LATE },
    plugins: Row { phase: "plugins", ..USUAL },
    conclusion: Row { phase: "conclusion", verdict: Some("failed"), ..USUAL },
    tries: Row { phase: "tries", verdict: Some("failed"), ended: 1, resumed: 1, ..TOO_LATE },
}

impl Row {
    fn check(&self) {
        self.look_and_kill();
        for (command, listed) in ["stop", "cancel"].into_iter().zip(self.listed) {
            let lab = Lab::new();
            let (mut held, run) = BlockedRun::new(&lab, self.phase);
            held.suite.output(command, 0);
            if command == "cancel" || self.phase == "reports" {
                held.unblock();
            }
            let _ = run.wait().expect(self.ended);
            // All readers agree that it can be resumed, also if its suite had ended.
            if listed == "left" && self.phase != "resuming" {
                let page = held.suite.read(&format!("results/{}/index.html", held.id));
                assert!(page.contains("(stopped)</span>") && page.contains("--resume"));
            }
            held.check_idle(listed);
            let resume = format!("run --resume {}", held.id);
            if listed == "left" {
                held.finish(&resume, self.resumed);
            } else {
                held.suite.output(&resume, 3);
                assert_eq!(held.listed(), listed, "a refused resume changes nothing");
            }
            if listed == "ended" && self.ended == 2 {
                assert!(
                    held.summary()["cancelledBy"].is_string()
                        && held.summary()["resumable"].is_null()
                );
            }
            if listed == "ended" && ["plugins", "conclusion"].contains(&self.phase) {
                held.finish(&format!("{resume} --force"), self.resumed);
            }
        }
    }

    /// The run ends as it does on a healthy disk, and says so whenever it waits.
    fn stop_and_resume_on_a_stalled_disk(&self) {
        let outlast_stall = |held: &BlockedRun<'_>, mut run: Program, status: i32| {
            wait_for("a wait or the end", || {
                (run.stderr().contains(WAITING) || run.has_ended()).then_some(())
            });
            held.disk.recover();
            let _ = run.wait().expect(status);
        };
        let lab = Lab::new();
        let (mut held, run) = BlockedRun::new(&lab, self.phase);
        held.disk.stall();
        held.suite.output("status", 0);
        held.suite.output("stop", 0);
        if self.phase == "reports" {
            held.unblock();
        }
        outlast_stall(&held, run, self.ended);
        assert_eq!(held.listed(), self.listed[0]);
        if self.listed[0] == "left" {
            held.processes = None;
            held.suite.go_on();
            held.disk.stall();
            let resumed =
                held.suite.start(&format!("{} run --resume {}", held.disk.variables(), held.id));
            outlast_stall(&held, resumed, self.resumed);
            assert_eq!(held.listed(), "ended");
        }
    }

    fn look_and_kill(&self) {
        let lab = Lab::new();
        let (mut held, run) = BlockedRun::new(&lab, self.phase);
        let suite = &held.suite;
        assert_eq!(held.listed(), "running");
        let mut waiting = Vec::new();
        for (command, status) in READERS.into_iter().zip(self.alive) {
            match status {
                Some(status) => drop(suite.output(command, status)),
                None => waiting.push(suite.start(command)),
            }
        }
        assert_eq!(held.summary()["verdict"].as_str(), self.verdict);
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
        held.check_idle(if self.resumed == 3 { NOT_STARTED } else { "left" });
        assert_eq!(held.summary()["verdict"] == "passed", self.verdict == Some("passed"));
        held.finish("run --resume", self.resumed);
    }
}

/// A run that cannot leave a phase.
struct BlockedRun<'a> {
    suite: GeneratedSuite,
    id: String,
    disk: Disk,
    /// A resume waits for this lock, as for the suite processes of the earlier program.
    processes: Option<File>,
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
        let at = suite.scratch.path();
        suite.scratch.write("known.txt", "known is known");
        suite.run_file(|file| match phase {
            // Nobody runs these pods.
            "starting" => with_launcher(&suite.scratch, file.without_binary())
                .target_json(target("t", &[&cluster])),
            "plugins" => file.target_json(target("t", &[&cluster])),
            _ => file.target("t", &["a"]),
        });
        if phase == "plugins" {
            cluster.server.run_pods();
            suite.scratch.write("plugin.yaml", &plugin(&at.join("suite")).to_string());
        }
        let pipe = (phase == "reports").then(|| at.join("junit_01.xml"));
        assert!(
            pipe.iter().all(|pipe| Command::new("mkfifo").arg(pipe).status().unwrap().success())
        );
        let disk = Disk::new(&suite.scratch);
        let mut run = suite.start(&format!("{} run -f run.yaml {flags}", disk.variables()));
        assert!(
            ["starting", "reports"].contains(&phase) || suite.pauses(&mut run),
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
        (Self { id: results.run(), suite, disk, processes, pipe, _cluster: cluster }, run)
    }

    /// Removes the obstacles that no request to the run can overcome.
    fn unblock(&mut self) {
        self.processes = None;
        if let Some(pipe) = &self.pipe {
            fs::read(pipe).unwrap();
        }
    }

    /// Resumes the run to its end.
    fn finish(&mut self, line: &str, status: i32) {
        self.processes = None;
        self.pipe.take().into_iter().for_each(|pipe| fs::remove_file(pipe).unwrap());
        fs::create_dir_all(self.suite.scratch.path().join("suite")).unwrap();
        self.suite.go_on();
        self.suite.output(line, status);
        assert_eq!(self.listed(), if status == 3 { NOT_STARTED } else { "ended" });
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
        assert_eq!(self.listed(), listed);
    }

    fn listed(&self) -> String {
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

/// Holds a file, as another process would.
fn lock(path: &Path) -> File {
    let file = File::open(path).unwrap();
    file.lock().unwrap();
    file
}

#[test]
fn a_resume_waits_for_a_command_and_attach_waits_for_the_resume() {
    let lab = Lab::new();
    let (held, run) = BlockedRun::new(&lab, "running");
    let suite = &held.suite;
    run.signal(SIGTERM);
    let _ = run.wait().expect(2);
    let [command, processes] = ["owner.lock", "alive.lock"]
        .map(|name| lock(&suite.results().path().join(".multibeam").join(name)));
    let resumed = suite.start("run --resume");
    resumed.wait_for_text("waiting while another command uses");
    assert_eq!(held.listed(), "left");
    drop(command);
    resumed.wait_for_text("earlier suite processes");
    let attached = suite.start("attach");
    attached.wait_for_text("is starting");
    drop(processes);
    suite.go_on();
    for program in [resumed, attached] {
        assert!(program.wait().expect(0).stdout.contains("passed"));
    }
}
