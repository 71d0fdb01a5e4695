//! However a run is started, stopped, or divided, its conclusion is the one that follows from its suite and its notes.
//!
//! A case is a small suite, a way to run it, and further options. One that fails prints its commands, and keeps its
//! files.

mod model;

use std::cell::RefCell;

use fastrand::Rng;
use multibeam_e2e::{ProgramOutput, search};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use self::model::{Conditions, FLAKE, Model, NonSpecFailure};
use crate::support::generated::GeneratedSuite;
use crate::support::plain::PlainServices;

const CASES: u64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LaunchMode {
    Plain,
    Detached,
    /// With the run file that `--save` writes.
    Saved,
    /// With a signal at some node, and `--resume`.
    Resumed(Signal),
    Shards,
    /// Shards of `multibeam ginkgo`, each followed by a command with another argument.
    Commands,
    /// With `--rerun-failed` after a failure, from the id of the run or from this path in its directory.
    Rerun(Option<&'static str>),
    /// On services, with or without `--detach`.
    Services {
        is_detached: bool,
    },
}

impl LaunchMode {
    fn new(rng: &mut Rng) -> Self {
        match rng.u8(..24) {
            0..6 => Self::Plain,
            6 => Self::Detached,
            7 => Self::Saved,
            8..13 => Self::Resumed(pick(rng, &[Signal::SIGINT, Signal::SIGTERM, Signal::SIGKILL])),
            13..15 => Self::Shards,
            15 => Self::Commands,
            16..20 => Self::Services { is_detached: rng.bool() },
            _ => Self::Rerun(pick(
                rng,
                &[
                    None,
                    None,
                    Some("ipv6"),
                    Some("ipv6/junit_01.xml"),
                    Some("ipv6/report.json"),
                    Some(ARCHIVE),
                ],
            )),
        }
    }

    /// The faulty actions that a spec may have in this mode. docs/own-suite.md says where a leak cannot be seen.
    fn faults(self) -> &'static [&'static str] {
        match self {
            Self::Plain | Self::Detached | Self::Shards => {
                &["fail", "fail-in=ipv6", "fail-in=ipv6", "goroutine", "exit=0", "race", "leak"]
            }
            Self::Services { .. } => &["fail", "fail-in=ipv6", "goroutine", "exit=0", "race"],
            Self::Saved => &["fail", "panic", FLAKE, "goroutine", "leak"],
            Self::Resumed(_) => &["fail", "fail-in=ipv6", "goroutine", "race", "race"],
            Self::Commands => &["fail-with=disk"],
            Self::Rerun(_) => &["fail", "fail-in=ipv6", "goroutine", "race"],
        }
    }

    fn non_spec_failures(self) -> Vec<NonSpecFailure> {
        let mut all = vec![NonSpecFailure::GoTest, NonSpecFailure::TestMain("fail")];
        all.extend(["BeforeSuite", "AfterSuite", "ReportAfterSuite"].map(NonSpecFailure::Node));
        if self != Self::Commands {
            all.push(NonSpecFailure::TestMain("leak"));
        }
        if matches!(self, Self::Services { .. }) {
            // A known failure hides the status of `TestMain` there.
            all.retain(|failure| !matches!(failure, NonSpecFailure::TestMain(_)));
        }
        if matches!(self, Self::Plain | Self::Detached | Self::Services { .. }) {
            all.extend([NonSpecFailure::LastCheck; 6]);
        }
        all
    }

    fn flags(self) -> &'static [&'static str] {
        match self {
            Self::Commands => &[""],
            Self::Shards => &["", "", "--confirm-failures"],
            Self::Rerun(_) => &["", "", FAIL_FAST],
            _ => &["", "", "--repeat 2", "--repeat 2", "--confirm-failures", FAIL_FAST],
        }
    }
}

/// With a run file, this is a key.
const FAIL_FAST: &str = "--fail-fast";

const ARCHIVE: &str = "../../artifact.tgz";

fn pick<T: Clone>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.usize(..all.len())].clone()
}

#[test]
fn every_way_to_run_a_suite_gives_the_same_conclusion() {
    search("options", CASES, |rng| Case::new(rng).check());
}

struct Case {
    model: Model,
    mode: LaunchMode,
    flags: &'static str,
    services: Option<PlainServices>,
    suite: GeneratedSuite,
    /// The commands so far, with what they have printed.
    transcript: RefCell<Vec<String>>,
}

impl Case {
    fn new(rng: &mut Rng) -> Self {
        let mode = LaunchMode::new(rng);
        let model = Model::new(
            rng,
            mode.faults(),
            &mode.non_spec_failures(),
            matches!(mode, LaunchMode::Rerun(_)),
        );
        let pause = matches!(mode, LaunchMode::Resumed(_)).then(|| rng.usize(..1000));
        let suite = GeneratedSuite::from_description(model.description(pause));
        let clusters = pick(
            rng,
            &[
                json!([{"name": "east"}]),
                json!([{"name": "east", "processes": 2}]),
                json!([{"name": "east", "workers": 2}]),
                json!([{"name": "west"}, {"name": "east"}]),
            ],
        );
        let flags = pick(rng, mode.flags());
        let seed = rng.u32(1..1000);
        suite.run_file(|file| {
            file.set(&["seed"], seed)
                .set(&["failFast"], flags == FAIL_FAST)
                .target_json(json!({"name": "ipv6", "clusters": clusters}))
        });
        suite.scratch.write("notes", &model.notes());
        let services = matches!(mode, LaunchMode::Services { .. }).then(|| {
            let workers = clusters.as_array().unwrap().iter().flat_map(|cluster| {
                let number = |key| cluster[key].as_u64().unwrap_or(1);
                let worker = (cluster["name"].as_str().unwrap(), number("processes"));
                (0..number("workers")).map(move |_| worker)
            });
            PlainServices::start(&suite.scratch, &Vec::from_iter(workers))
        });
        Self { model, mode, flags, services, suite, transcript: RefCell::default() }
    }

    fn record_command(&self, line: &str, output: &ProgramOutput) {
        self.transcript
            .borrow_mut()
            .push(format!("$ multibeam {line}\n{}{}", output.stdout, output.stderr));
    }

    fn status(&self, line: &str) -> i32 {
        let flags = self.services.as_ref().map_or("", |services| &services.flags);
        let line = &format!("{line} {flags}");
        let output = self.suite.start(line).wait();
        self.record_command(line, &output);
        output.code()
    }

    /// Runs the suite in the case's launch mode, and returns the final exit status.
    fn run(&self) -> i32 {
        let notes = if self.model.notes().is_empty() { "" } else { "--notes notes" };
        let run = format!("run -f run.yaml {notes} {}", self.flags.replace(FAIL_FAST, ""));
        let merge = format!("merge jobs {notes}");
        match self.mode {
            LaunchMode::Plain | LaunchMode::Services { is_detached: false } => self.status(&run),
            LaunchMode::Services { is_detached: true } => {
                self.status(&format!("{run} --detach"));
                let status = self.status("attach");
                self.status("results");
                status
            }
            LaunchMode::Detached => {
                self.status(&format!("{run} --detach"));
                self.status("attach")
            }
            LaunchMode::Saved => {
                self.status(&format!(
                    "run --suite ./s.test --processes 2 {notes} {} --save saved.yaml",
                    self.flags
                ));
                for directory in ["results", "suite"] {
                    std::fs::remove_dir_all(self.suite.scratch.path().join(directory)).unwrap();
                }
                self.status("run -f saved.yaml")
            }
            LaunchMode::Resumed(signal) => {
                let first = self.suite.interrupt(&run, signal);
                self.record_command(&run, &first);
                match first.status.code() {
                    Some(status @ (0 | 1)) => status,
                    Some(status) if self.has_ended_incomplete() => status,
                    _ => self.status("run --resume"),
                }
            }
            LaunchMode::Shards => {
                for shard in [1, 2] {
                    self.status(&format!("{run} --shard {shard}/2 --results jobs"));
                }
                self.status(&merge)
            }
            LaunchMode::Commands => {
                for (shard, store) in [(1, "disk"), (1, "memory"), (2, "disk"), (2, "memory")] {
                    self.status(&format!("MULTIBEAM_RESULTS=jobs MULTIBEAM_SHARD={shard}/2 ginkgo s.test -- --store={store}"));
                }
                self.status(&merge)
            }
            LaunchMode::Rerun(path) => match self.status(&run) {
                0 => 0,
                _ => self.status(&format!("run --rerun-failed {} {notes}", self.source(path))),
            },
        }
    }

    /// Whether a failure has ended the run before the signal could.
    fn has_ended_incomplete(&self) -> bool {
        let summary = self.suite.results().summary();
        summary["verdict"] == "incomplete" && summary["resumable"] != true
    }

    fn source(&self, path: Option<&str>) -> String {
        let id = self.suite.results().run();
        if path == Some(ARCHIVE) {
            let args = ["-czf", "artifact.tgz", "--exclude", ".multibeam", "results"];
            assert!(
                self.suite.scratch.multibeam_at("tar".as_ref(), args).status().unwrap().success()
            );
        }
        path.map(|path| format!("results/{id}/{path} -f run.yaml")).unwrap_or(id)
    }

    fn check(&self) {
        let status = self.run();
        let is_rerun = matches!(self.mode, LaunchMode::Rerun(_));
        let has_used_east = self.suite.runs_of("It").iter().any(|run| run["cluster"] == "east");
        let passes = |has_used_east| {
            self.model.passes(Conditions { forgives_flakes: is_rerun, has_used_east })
        };
        self.expect(status != 0 || passes(has_used_east), "a false pass");

        // A failure, even a known one, may leave these runs incomplete.
        let has_failure = self.model.non_spec_failure.is_some()
            || self.model.specs.iter().any(|spec| spec.action != "pass");
        let may_be_incomplete =
            has_failure && (self.flags == FAIL_FAST || self.mode == LaunchMode::Commands);
        let runs_no_spec = self.model.non_spec_failure == Some(NonSpecFailure::Node("BeforeSuite"));
        let is_unchecked = has_failure
            && matches!(self.mode, LaunchMode::Services { .. })
            && self
                .transcript
                .borrow()
                .iter()
                .any(|text| text.contains("hides the exit status of TestMain"));
        let is_right = match status {
            0 => true,
            1 => !passes(true) || may_be_incomplete,
            2 => may_be_incomplete || runs_no_spec || is_unchecked,
            // No spec has failed, so none can run again.
            3 => is_rerun && runs_no_spec,
            _ => false,
        };
        self.expect(is_right, &format!("the exit status {status}"));
        if !is_rerun && status <= 1 {
            self.expect(self.status("status --watch") == status, "another conclusion in `status`");
            self.check_findings();
        }
    }

    /// A spec that always fails does so in its retries too.
    fn check_findings(&self) {
        let run = self.suite.results();
        let has_failed =
            run.summary()["targets"][0]["specs"]["states"]["failed"].as_u64() > Some(0);
        let is_consistent = self.model.specs.iter().all(|spec| spec.action != FLAKE);
        if self.flags == "--confirm-failures" && has_failed && is_consistent {
            let triage = std::fs::read(run.path().join("triage.json")).unwrap_or_default();
            let triage: Value = serde_json::from_slice(&triage).unwrap_or_default();
            let finding = &triage["alone"][0]["finding"];
            let is_consistent = finding == "fails alone, 3 of 3"
                || finding
                    .as_str()
                    .is_some_and(|text| text.starts_with("fails everywhere: 3 of 3"));
            self.expect(is_consistent, &format!("the finding {finding}"));
        }
    }

    fn expect(&self, condition: bool, problem: &str) {
        let Self { model, mode, flags, transcript, .. } = self;
        assert!(
            condition,
            "found {problem}: {mode:?} {flags} {model:?}\n{}",
            transcript.borrow().join("\n")
        );
    }
}
