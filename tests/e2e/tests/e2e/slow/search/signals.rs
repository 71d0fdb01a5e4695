//! Whatever `ginkgo -p` cleans up and reports after a signal, Multibeam does too.
//!
//! A case picks a signal, who gets it, the node during which it comes, and a way to run the suite.

use std::collections::BTreeSet;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use fastrand::Rng;
use multibeam_e2e::{Program, ProgramOutput, Report, search, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, node};
use crate::support::processes::SignalScope;
use crate::support::system::System;

const CASES: u64 = 12;

/// The first id of the nodes that belong to a spec. [`Case::new`] puts the suite nodes before them.
const FIRST_SPEC_NODE_ID: u64 = 9;

#[derive(Clone, Copy, Debug)]
enum LaunchMode {
    Run {
        workers: u32,
    },
    Shard,
    Ginkgo,
    GinkgoShard,
    /// The only worker gets the signal.
    Services,
}

#[derive(Debug)]
struct Case {
    nodes: Vec<Value>,
    is_in_spec: bool,
    processes: u32,
    signal: Signal,
    scope: SignalScope,
    mode: LaunchMode,
}

#[test]
fn a_signal_leaves_nothing_that_ginkgo_would_clean_up() {
    search("signals", CASES, |rng| Case::new(rng).check());
}

impl Case {
    fn new(rng: &mut Rng) -> Self {
        let set_up = |kind| json!({"kind": kind, "does": ["pass"], "marks": ["Cleans"]});
        let tidy = |kind| node(kind, &["tidy"]);
        let pair = |kind, first, all| json!({"kind": kind, "children": [first, all]});
        // A plain suite node ignores its children, which keep the ids the same.
        let mut before = pair("SynchronizedBeforeSuite", set_up("First"), set_up("All"));
        let mut after = pair("SynchronizedAfterSuite", tidy("First"), tidy("All"));
        let mut pause_points = vec!["/0".to_owned(), "/3".to_owned()];
        for (index, suite_node, mut plain) in
            [(1, &mut before, set_up("BeforeSuite")), (2, &mut after, tidy("AfterSuite"))]
        {
            if rng.u8(..3) == 0 {
                plain["children"] = suite_node["children"].take();
                *suite_node = plain;
                pause_points.push(format!("/{index}"));
            } else {
                pause_points.extend([0, 1].map(|child| format!("/{index}/children/{child}")));
            }
        }
        let (mut marks, mut children) =
            (Vec::new(), vec![set_up("BeforeEach"), it("waits", &["pass"]), tidy("AfterEach")]);
        if rng.bool() {
            marks.push("Ordered");
            children.extend([set_up("BeforeAll"), tidy("AfterAll")]);
        }
        marks.extend(rng.bool().then_some("Serial"));
        let is_in_spec = rng.bool();
        if is_in_spec {
            pause_points =
                (0..children.len()).map(|child| format!("/4/children/{child}")).collect();
        }
        children.push(tidy("ReportAfterEach"));
        let container = json!({"kind": "Describe", "text": "a spec", "does": ["pass"], "marks": marks, "children": children});
        let mut nodes = vec![
            node("ReportBeforeSuite", &["pass"]),
            before,
            after,
            tidy("ReportAfterSuite"),
            container,
        ];
        nodes.extend((0..rng.u8(..6)).map(|number| it(&format!("other {number}"), &["slow"])));
        let mut nodes = Value::from(nodes);
        nodes.pointer_mut(&rng.choice(pause_points).unwrap()).unwrap()["does"] =
            json!(["pause", "pass"]);
        let modes = [
            LaunchMode::Run { workers: 1 },
            LaunchMode::Run { workers: 2 },
            LaunchMode::Shard,
            LaunchMode::Ginkgo,
            LaunchMode::GinkgoShard,
            LaunchMode::Services,
        ];
        Self {
            nodes: serde_json::from_value(nodes).unwrap(),
            is_in_spec,
            processes: rng.u32(2..=3),
            signal: rng.choice([Signal::SIGINT, Signal::SIGTERM]).unwrap(),
            scope: rng
                .choice([
                    SignalScope::Process,
                    SignalScope::Group,
                    SignalScope::Tree,
                    SignalScope::TreeFromBelow,
                ])
                .unwrap(),
            mode: rng.choice(modes).unwrap(),
        }
    }

    fn check(&self) {
        let [ginkgo_suite, multibeam_suite] = [(); 2].map(|()| GeneratedSuite::new(&self.nodes));
        let flags = format!("--procs={} --json-report=report.json s.test", self.processes);
        let mut ginkgo = ginkgo_suite
            .scratch
            .multibeam_at(&suites::built(suites::KUBERNETES, "ginkgo"), flags.split(' '));
        ginkgo.envs(ginkgo_suite.variables());
        // `ginkgo` does not forward signals to its processes.
        self.signal(
            &ginkgo_suite,
            ginkgo,
            if self.scope == SignalScope::Process { SignalScope::Group } else { self.scope },
        );
        let expected = self.cleaned(&ginkgo_suite);
        let read_report =
            |suite: &GeneratedSuite| Report::read(&suite.scratch.path().join("report.json"));
        let compare = |report: &dyn Fn() -> Report| {
            let cleaned = self.cleaned(&multibeam_suite);
            assert!(
                expected.is_subset(&cleaned),
                "expected {expected:?}, found {cleaned:?}: {self:?}"
            );
            assert_eq!(multibeam_suite.events("fault"), [Value::Null; 0], "{self:?}");
            if self.is_in_spec {
                assert_eq!(report().spec("a spec waits").state, "interrupted", "{self:?}");
            }
        };
        let workers = if let LaunchMode::Run { workers } = self.mode { workers } else { 1 };
        let target = json!({"name": "t", "clusters": [{"name": "a", "workers": workers}]});
        let file = multibeam_suite.file().processes(self.processes).target_json(target);
        match self.mode {
            LaunchMode::Run { .. } | LaunchMode::Shard => {
                multibeam_suite.scratch.write("run.yaml", &file.text());
                let shard = if matches!(self.mode, LaunchMode::Shard) { "--shard 1/1" } else { "" };
                let _ = self
                    .signal(
                        &multibeam_suite,
                        multibeam_suite.command(&format!("run -f run.yaml {shard}")),
                        self.scope,
                    )
                    .expect(2);
                compare(&|| multibeam_suite.results().report("t"));
                multibeam_suite.output("run --resume", 0);
                assert!(
                    !multibeam_suite.results().read("t/junit_01.xml").contains("interrupted"),
                    "{self:?}"
                );
            }
            LaunchMode::Ginkgo | LaunchMode::GinkgoShard => {
                let shard = if matches!(self.mode, LaunchMode::Ginkgo) {
                    ""
                } else {
                    "MULTIBEAM_SHARD=1/1"
                };
                let _ = self
                    .signal(
                        &multibeam_suite,
                        multibeam_suite.command(&format!("{shard} ginkgo {flags}")),
                        self.scope,
                    )
                    .expect(1);
                compare(&|| read_report(&multibeam_suite));
            }
            LaunchMode::Services => {
                let system = System::without_workers(&multibeam_suite.scratch);
                let mut worker = system.worker("a", "a", "data");
                let run = system.submit(file);
                assert!(multibeam_suite.wait_for_pause(&mut worker));
                if self.scope == SignalScope::Group { SignalScope::Process } else { self.scope }
                    .send(&worker, self.signal);
                let _ = worker.wait().expect(0);
                let _ = system.run(&["results", &run]).expect(0);
                compare(&|| multibeam_suite.results().report("t"));
                let _next = system.worker("a", "a", "data");
                system.finish(&run, 0);
            }
        }
    }

    fn signal(
        &self,
        suite: &GeneratedSuite,
        mut command: Command,
        scope: SignalScope,
    ) -> ProgramOutput {
        // `ginkgo` gives up on a suite if one of its processes dies before it handles signals.
        let starts_all = command.get_args().any(|arg| arg == "s.test")
            && command.get_envs().all(|(name, _)| name != "MULTIBEAM_SHARD");
        command.process_group(0);
        let mut program = Program::start(command);
        assert!(suite.wait_for_pause(&mut program), "{:?}", program.wait());
        let have_started = || suite.runs_of("Describe").len() >= self.processes as usize;
        wait_for("all processes", || (!starts_all || have_started()).then_some(()));
        scope.send(&program, self.signal);
        program.wait()
    }

    /// The nodes whose clean-up has finished in some process. How far specs and set-up get while a suite node is paused
    /// depends on timing, so a deferred clean-up counts unless it was registered and did not run.
    fn cleaned(&self, suite: &GeneratedSuite) -> BTreeSet<(&'static str, u64)> {
        let ids = |event| {
            Vec::from_iter(suite.events(event).iter().map(|event| event["node"].as_u64().unwrap()))
        };
        let (registered, done) = (ids("set-up"), ids("torn-down"));
        let count = |all: &[u64], id| all.iter().filter(|other| **other == id).count();
        let deferred = (1..2 * FIRST_SPEC_NODE_ID)
            .filter(|id| count(&registered, *id) == count(&done, *id))
            .map(|id| ("deferred", id));
        let all = ids("tidied").into_iter().map(|id| ("node", id)).chain(deferred);
        all.filter(|(_, id)| self.is_in_spec || *id < FIRST_SPEC_NODE_ID).collect()
    }
}
