//! The units in deploy/systemd and their example environment files start a whole system, set up as
//! docs/operations.md says: three aggregators, two coordinators, and a worker for each of two clusters. Only
//! the addresses are different, because all hosts are this machine.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use multibeam_e2e::{
    Program, Results, Scratch, Surface, assert_rendered_as_by_ginkgo, suites, trace, wait_for,
};
use serde_json::json;

use crate::support::lab::{Cluster, Lab, shaped};
use crate::support::units::{InstalledUnit, Service, Site};

const AGGREGATOR_HOSTS: [&str; 3] = ["ledger-1", "ledger-2", "ledger-3"];
const COORDINATOR_HOSTS: [&str; 2] = ["runs-1", "runs-2"];
const CLUSTERS: [&str; 2] = ["east", "west"];
/// One target for both clusters, and one that only the second can run, so that both have something to do.
const TARGETS: [(&str, &[&str]); 2] = [("both", &CLUSTERS), ("west", &["west"])];

/// A short part of the suite, and the number of its specs.
const FOCUS: &str = r"\[sig-(auth|cli|instrumentation|scheduling)\]";
const SPECS: usize = 40;

/// A system with installed units.
struct System<'a> {
    site: Site,
    aggregators: Vec<InstalledUnit>,
    coordinators: Vec<InstalledUnit>,
    workers: Vec<InstalledUnit>,
    _clusters: Vec<Cluster<'a>>,
}

impl<'a> System<'a> {
    fn install(lab: &'a Lab) -> Self {
        let mut site = Site::new(&[&AGGREGATOR_HOSTS[..], &COORDINATOR_HOSTS].concat());
        let _ = site.scratch.run(["pki", "issue", "user", "--name", "me"]).expect(0);
        let aggregators = (1..).zip(AGGREGATOR_HOSTS);
        let aggregators = aggregators
            .map(|(node, host)| site.install(Some(host), &Service::aggregator(node)))
            .collect();
        let coordinators = ["coordinator-1", "coordinator-2"].into_iter().zip(COORDINATOR_HOSTS);
        let coordinators = coordinators
            .map(|(name, host)| site.install(Some(host), &Service::coordinator(name)))
            .collect();
        let suite = suites::shaped(suites::KUBERNETES);
        let clusters: Vec<_> = CLUSTERS.iter().map(|name| lab.cluster(name)).collect();
        let workers = clusters.iter().map(|cluster| {
            let files = [
                (format!("worker-{}.kubeconfig", cluster.name), cluster.kubeconfig.clone()),
                // The kubeconfig refers to this file.
                ("ca.crt".to_owned(), cluster.server.dir.path().join("ca.crt")),
            ];
            site.install(None, &Service::worker(cluster.name, &suite, &files))
        });
        let workers = workers.collect();
        Self { site, aggregators, coordinators, workers, _clusters: clusters }
    }

    fn all(&mut self) -> impl Iterator<Item = &mut InstalledUnit> {
        self.workers.iter_mut().chain(&mut self.coordinators).chain(&mut self.aggregators)
    }

    /// Runs a user's command with the coordinators.
    fn user(&self, args: &[&str]) -> Program {
        let endpoints =
            COORDINATOR_HOSTS.map(|host| format!("https://{}:7400", self.site.address(host)));
        let certificate = ["--ca", "pki/ca.pem", "--cert", "pki/user-me.pem"];
        let mut args = args.to_vec();
        let endpoints = endpoints.join(",");
        args.extend(["--endpoint", &endpoints]);
        args.extend(certificate);
        args.extend(["--key", "pki/user-me.key"]);
        self.site.scratch.start(args)
    }

    /// Waits until each service is ready. One of the coordinators is on standby.
    fn wait_until_ready(&self) {
        for service in self.aggregators.iter().chain(&self.workers) {
            service.wait_until_ready();
        }
        wait_for("an active coordinator", || {
            (self.coordinators.iter().filter(|unit| unit.is_ready()).count() == 1).then_some(())
        });
    }

    /// Files that services have written outside of the directories that systemd provides.
    fn files_elsewhere(&self) -> Vec<PathBuf> {
        let hosts = std::fs::read_dir(self.site.scratch.path()).unwrap().flatten();
        let hosts = hosts.filter(|entry| entry.file_name().to_string_lossy().starts_with("host-"));
        let entries = hosts.flat_map(|host| std::fs::read_dir(host.path()).unwrap().flatten());
        let expected_dirs = ["etc", "opt", "usr", "var"];
        let paths = entries.map(|entry| entry.path());
        paths.filter(|path| !expected_dirs.iter().any(|name| path.ends_with(name))).collect()
    }
}

/// Checks that everything has passed once in each target, also according to the suites' traces.
fn assert_all_passed_once(scratch: &Scratch, results: &Results) {
    for (target, _) in TARGETS {
        let report = results.report(target);
        assert!(report.suite_succeeded);
        assert_eq!(report.count("passed"), SPECS);
        assert_rendered_as_by_ginkgo(suites::KUBERNETES, &results.target_dir(target));
    }
    let mut executions = Vec::new();
    for cluster in CLUSTERS {
        let of_cluster = trace::executions(&scratch.trace(cluster));
        trace::assert_serial_alone(cluster, &of_cluster);
        executions.extend(of_cluster);
    }
    let times = trace::times_run(&executions);
    assert_eq!(times.len(), SPECS);
    assert!(times.values().all(|times| *times == TARGETS.len()), "{times:?}");
}

/// Checks that the services have exactly the metrics that are documented for operators.
fn assert_metrics(system: &System<'_>) {
    let page = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/monitoring.md"
    ));
    let page = page.unwrap();
    let rows = page.lines().filter(|line| line.starts_with("| `"));
    let names = rows.flat_map(|line| line.split('|').nth(1).unwrap().split('`').skip(1).step_by(2));
    let documented: BTreeSet<&str> = names
        .filter(|name| name.starts_with("multibeam_") || name.starts_with("process_"))
        .collect();
    let mut sums: BTreeMap<String, f64> = BTreeMap::new();
    let mut surface = Surface::default();
    for unit in system.aggregators.iter().chain(&system.coordinators).chain(&system.workers) {
        let page = unit.admin_get("/metrics").unwrap();
        surface.metrics(&page);
        for line in page.lines().filter(|line| !line.starts_with('#')) {
            let (name, value) = line.split_once(['{', ' ']).unwrap();
            let value = value.rsplit(' ').next().unwrap();
            let family =
                ["_bucket", "_sum", "_count"].iter().find_map(|end| name.strip_suffix(end));
            let family = family.filter(|name| documented.contains(name)).unwrap_or(name);
            *sums.entry(family.to_owned()).or_default() += value.parse::<f64>().unwrap();
        }
    }
    let exposed: BTreeSet<&str> = sums.keys().map(String::as_str).collect();
    assert_eq!(
        exposed, documented,
        "the metrics in /metrics, and those in docs/reference/monitoring.md"
    );
    surface.assert_compatible("metrics");
    let total = |name: &str| sums[name];
    assert!(total("multibeam_coordinator_epoch") == 1.0, "one coordinator is active");
    assert!(total("multibeam_coordinator_workers") == CLUSTERS.len() as f64);
    assert!(total("multibeam_coordinator_hand_outs_total") >= 2.0);
    assert!(total("multibeam_coordinator_attempts_lost_total") == 0.0);
    let [assigned, received] =
        ["multibeam_coordinator_hand_outs_total", "multibeam_worker_hand_outs_total"].map(total);
    assert!(assigned == received, "{assigned} groups were assigned, but {received} arrived");
    assert!(total("multibeam_worker_reports_total") >= (SPECS * TARGETS.len()) as f64);
    assert!(total("multibeam_worker_reports_waiting") == 0.0);
    assert!(total("multibeam_worker_lease_left_seconds") > 0.0);
}

#[test]
fn slow_the_units_start_a_system_that_runs_suites() {
    let lab = Lab::new();
    let mut system = System::install(&lab);
    // All start at once, in no particular order, like after a power failure.
    system.all().for_each(InstalledUnit::start);
    system.wait_until_ready();
    system.all().for_each(|unit| unit.reload());

    // Only workers know the locations of clusters and suites.
    let file =
        shaped(1000).set(&["suite", "binary"], "e2e.test").set(&["suite", "focus"], json!([FOCUS]));
    let file = TARGETS.into_iter().fold(file, |file, (name, clusters)| file.target(name, clusters));
    let path = system.site.scratch.run_file("run.yaml", file);
    let _ = system.user(&["run", "--plain", "-f", path.to_str().unwrap()]).wait().expect(0);
    let results = system.site.scratch.results();
    assert_all_passed_once(&system.site.scratch, &results);

    wait_for("the metrics of the run", || {
        let mut pages = system.coordinators.iter().map(|unit| unit.admin_get("/metrics").unwrap());
        pages.any(|page| page.contains("multibeam_last_run_exit_status{")).then_some(())
    });
    assert_metrics(&system);

    let more = [("nightly.yaml".to_owned(), path.clone())];
    let night = system.site.install(None, &Service::nightly(&more)).run();
    let _ = system.user(&["attach", "--plain", night.trim()]).wait().expect(0);

    // After a restart with the same command lines, they still have their data.
    system.aggregators.iter_mut().for_each(InstalledUnit::stop);
    let expected_error = "no aggregator answers";
    system.coordinators.iter().for_each(|unit| unit.wait_until_unready(expected_error));
    let commands = [&["run", "--detach", "-f", path.to_str().unwrap()][..], &["runs"], &["status"]];
    for client in commands.map(|command| system.user(command)) {
        let refused = client.wait().expect(4);
        assert!(refused.stderr.contains(expected_error), "{}", refused.stderr);
    }
    system.aggregators.iter_mut().for_each(InstalledUnit::start);
    system.wait_until_ready();
    let run = results.run();
    let again = system.site.scratch.path().join("again");
    let _ = system.user(&["results", &run, "--to", again.to_str().unwrap()]).wait().expect(0);
    let again = Results::at(again);
    for (target, _) in TARGETS {
        for name in ["report.json", "junit_01.xml", "e2e.log"] {
            let read =
                |source: &Results| std::fs::read(source.target_dir(target).join(name)).unwrap();
            assert!(read(&results) == read(&again), "{name} of {target} has changed");
        }
    }
    std::fs::remove_file(system.workers[0].suite.as_ref().unwrap()).unwrap();
    system.workers[0].wait_until_unready("suite: ");
    system.coordinators.iter_mut().for_each(InstalledUnit::stop);
    system.workers[1].wait_until_unready("coordinator: no coordinator");
    system.workers.iter_mut().chain(&mut system.aggregators).for_each(InstalledUnit::stop);
    assert_eq!(system.files_elsewhere(), Vec::<PathBuf>::new());
}
