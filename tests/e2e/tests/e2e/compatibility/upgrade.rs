//! Services of two versions work together, as they have to during an upgrade. `tests/compatibility/upgrade` builds the
//! last release, and sets `MULTIBEAM_RELEASED` to the path of its binary.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use multibeam_e2e::{
    Program, ProgramOutput, Results, RunFile, Scratch, loopback, program_path, suites, wait_for,
};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::aggregator_group::{certificate_args, strings};
use crate::support::generated::{GeneratedSuite, it};

/// The binary of the last release, if it has been built.
fn released() -> Option<PathBuf> {
    let program = std::env::var_os("MULTIBEAM_RELEASED");
    if program.is_none() {
        let obstacle =
            "the last release is not built (hint: tests/compatibility/upgrade builds it)";
        multibeam_fixtures::skip(obstacle, "MULTIBEAM_UPGRADE_TESTS");
    }
    program.map(PathBuf::from)
}

/// Services by their names, such as `aggregator-1`. Each can be replaced by one of another version.
struct Site {
    scratch: Scratch,
    host: String,
    aggregators: usize,
    services: BTreeMap<String, Program>,
}

impl Site {
    fn new(aggregators: usize) -> Self {
        let (scratch, host) = (Scratch::new(), loopback());
        scratch.certificates(&["--host", &host]);
        Self { scratch, host, aggregators, services: BTreeMap::new() }
    }

    /// A flag for each service of a role.
    fn url_flags(&self, flag: &str, port: usize, count: usize) -> Vec<String> {
        let url = |n| format!("https://{}:{}", self.host, port + n);
        (1..=count).flat_map(|n| [flag.to_owned(), url(n)]).collect()
    }

    fn user(&self, program: &Path, args: &[&str]) -> Program {
        self.scratch.set_program(program);
        let args =
            [strings(args), self.url_flags("--endpoint", 7410, 2), certificate_args("user-me")]
                .concat();
        self.scratch.start(args)
    }

    /// Starts a service. It replaces the one with the same name.
    fn start(&mut self, name: &str, program: &Path) {
        if let Some(old) = self.services.remove(name) {
            old.signal(Signal::SIGTERM);
            let _ = old.wait();
        }
        let (role, instance) = name.split_once('-').unwrap();
        let address =
            |port: usize| format!("{}:{}", self.host, port + instance.parse::<usize>().unwrap());
        let aggregators = self.url_flags("--aggregator", 7400, self.aggregators);
        let mut args = match role {
            "aggregator" => {
                let role_args =
                    strings(&["--node", instance, "--data", name, "--listen", &address(7400)]);
                let member = |n| format!("{n}=https://{}:{}", self.host, 7400 + n);
                let members =
                    (1..=self.aggregators).flat_map(|n| strings(&["--member", &member(n)]));
                role_args.into_iter().chain(members).collect()
            }
            "coordinator" => {
                [strings(&["--name", name, "--listen", &address(7410)]), aggregators].concat()
            }
            _ => {
                let role_args =
                    strings(&["--cluster", instance, "--processes", "2", "--data", name]);
                [role_args, aggregators, self.url_flags("--coordinator", 7410, 2)].concat()
            }
        };
        let holder = if role == "worker" { name.to_owned() } else { format!("{role}-one") };
        args.insert(0, role.to_owned());
        args.extend(certificate_args(&holder));
        self.scratch.set_program(program);
        let service = self.scratch.start(args);
        let ready = format!("{role} ready");
        wait_for(name, || service.stderr().contains(&ready).then_some(()));
        self.services.insert(name.to_owned(), service);
    }

    /// Waits until all members of the group are alive. Only then may the next one be stopped.
    fn wait_for_members(&self) {
        wait_for("all members", || {
            let aggregators = self.url_flags("--aggregator", 7400, self.aggregators);
            let list = strings(&["aggregator", "list", "--json"]);
            let listed =
                self.scratch.run([list, aggregators, certificate_args("user-me")].concat());
            let listed: Value = serde_json::from_str(&listed.stdout).ok()?;
            let members = listed["members"].as_array()?;
            (listed["stale"] != true && members.iter().all(|member| member["alive"] == true))
                .then_some(())
        });
    }

    /// A run file for specs that take this long.
    fn run_file(&self, focus: &str, milliseconds: u32) -> PathBuf {
        let once = self.scratch.path().join("once");
        let file = RunFile::new(&suites::built("frozen", "frozen.test"))
            .env("FROZEN_MS", &milliseconds.to_string())
            .env("FROZEN_ONCE", once.to_str().unwrap())
            .set(&["suite", "focus"], json!([focus]))
            .set(&["limits"], json!({"grace": "2s", "lease": "10s", "heartbeat": "1s"}))
            .target("t", &["a"]);
        self.scratch.run_file("run.yaml", file)
    }
}

/// The state of every spec.
fn states(results: &Results) -> BTreeMap<String, String> {
    results.report("t").specs().map(|spec| (spec.text(), spec.state.clone())).collect()
}

/// Runs the whole suite, and uses the commands that users need. Returns the states that no version may change.
fn whole_run(site: &Site, user: &Path) -> BTreeMap<String, String> {
    let file = site.run_file("sig-frozen", 5);
    let _ = site.user(user, &["run", "--plain", "-f", file.to_str().unwrap()]).wait().expect(1);
    let results = site.scratch.results();
    let (run, ask) = (results.run(), |args: &[&str]| -> ProgramOutput {
        site.user(user, args).wait().expect(0)
    });
    assert!(ask(&["runs"]).stdout.contains(&run));
    assert!(ask(&["logs", &run]).stdout.contains("takes step"));
    assert!(ask(&["history", "export"]).stdout.contains("takes step"));
    let status: Value = serde_json::from_str(&ask(&["status", "--json", &run]).stdout).unwrap();
    assert_eq!(status["verdict"], "failed");
    let lost = results.target("t")["lostAttempts"].as_array().unwrap().len();
    let states = states(&results);
    let crashing = states.keys().find(|text| text.contains("ends its process")).unwrap().clone();
    assert_eq!((lost, &*states[&crashing]), (0, "failed"));
    states
}

#[test]
fn every_service_and_user_of_either_version() {
    let Some(released) = released() else { return };
    let new = program_path();
    let mut first = None;
    for mixture in 0..16 {
        let program = |bit: u32| if mixture & (1 << bit) == 0 { &released } else { &new };
        let mut site = Site::new(1);
        for (bit, name) in (0..).zip(["aggregator-1", "coordinator-1", "worker-a"]) {
            site.start(name, program(bit));
        }
        let actual = whole_run(&site, program(3));
        assert_eq!(&actual, first.get_or_insert_with(|| actual.clone()), "mixture {mixture:04b}");
    }
}

/// Replaces the services one by one during a run.
fn assert_rolling_upgrade(order: &[&str]) {
    let Some(released) = released() else { return };
    let new = program_path();
    let mut site = Site::new(3);
    let mut services = order.to_vec();
    // Aggregators start first, because the others need them.
    services.sort_unstable();
    services.iter().for_each(|name| site.start(name, &released));
    site.wait_for_members();
    let file = site.run_file("Steps", 3000);
    let run = site.user(&released, &["run", "--plain", "-f", file.to_str().unwrap()]);
    run.wait_for_output("parallel specs");
    for name in order {
        site.start(name, &new);
        site.wait_for_members();
    }
    assert!(!run.stdout().contains("run ended"), "it was over too soon: {}", run.stdout());
    let output = run.wait();
    let results = site.scratch.results();
    assert_eq!(results.summary()["verdict"], "passed", "{}", output.stdout);
    // If the worker was running specs when it was replaced, nobody knows how this suite's `TestMain` would have ended.
    if results.target("t")["lostAttempts"] == json!([]) {
        let _ = output.expect(0);
    } else {
        let stdout = output.expect(2).stdout;
        assert!(stdout.contains("hides the exit status of TestMain"), "{stdout}");
    }
    let actual = states(&results);
    assert_eq!(actual.values().filter(|state| *state == "passed").count(), 16, "{actual:#?}");
}

#[test]
fn a_site_is_upgraded_in_the_order_of_the_documentation() {
    assert_rolling_upgrade(&[
        "aggregator-1",
        "aggregator-2",
        "aggregator-3",
        "coordinator-2",
        "coordinator-1",
        "worker-a",
    ]);
}

#[test]
fn a_site_is_upgraded_the_other_way_round() {
    assert_rolling_upgrade(&[
        "worker-a",
        "coordinator-1",
        "coordinator-2",
        "aggregator-3",
        "aggregator-2",
        "aggregator-1",
    ]);
}

#[test]
fn a_standby_of_the_last_release_takes_over() {
    let Some(released) = released() else { return };
    let new = program_path();
    let mut site = Site::new(1);
    for name in ["aggregator-1", "coordinator-1", "worker-a"] {
        site.start(name, &new);
    }
    site.start("coordinator-2", &released);
    let file = site.run_file("Steps", 500);
    let run = site.user(&new, &["run", "--plain", "-f", file.to_str().unwrap()]);
    run.wait_for_output("parallel specs");
    let active = site.services.remove("coordinator-1").unwrap();
    active.signal(Signal::SIGTERM);
    let _ = active.wait().expect(0);
    let _ = run.wait().expect(0);
    let results = site.scratch.results();
    assert_eq!(results.report("t").count("passed"), 16);
    assert_eq!(results.target("t")["lostAttempts"], json!([]));
}

/// Runs a suite on two clusters, of which `b` skips every spec. Only the aggregator is of another version.
fn run_with_skips(aggregator: &Path, others: &Path) -> (Site, ProgramOutput) {
    // Specs wait until both clusters have one, so `b` skips at least one.
    let spec = |text: &str, on_a: &str| it(text, &[&format!("meet=a,b+on=b:skip+{on_a}")]);
    let mut specs = Vec::from_iter((0..8).map(|number| spec(&format!("case {number}"), "slow")));
    specs.extend([spec("has a bug", "fail"), spec("skips everywhere", "skip")]);
    let suite = GeneratedSuite::new(&specs);
    let mut site = Site::new(1);
    site.start("aggregator-1", aggregator);
    for name in ["coordinator-1", "worker-a", "worker-b"] {
        site.start(name, others);
    }
    site.scratch.write("run.yaml", &suite.file().target("t", &["a", "b"]).text());
    let output = site.user(others, &["run", "--plain", "-f", "run.yaml"]).wait();
    (site, output)
}

#[test]
fn a_cluster_skips_specs_that_another_one_runs() {
    let Some(released) = released() else { return };
    let new = program_path();
    for (aggregator, others) in [(&new, &released), (&released, &new)] {
        let (site, output) = run_with_skips(aggregator, others);
        let _ = output.expect(1);
        let results = site.scratch.results();
        let counts = &results.target("t")["specs"]["states"];
        assert_eq!(*counts, json!({"passed": 8, "failed": 1, "skipped": 1}));
        let report = results.report("t");
        assert_eq!((report.specs().count(), &*report.spec("has a bug").state), (10, "failed"));
    }
}
