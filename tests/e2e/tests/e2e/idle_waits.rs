//! `--skip-idle-waits`, with a suite that has the names of Kubernetes' specs, and a fake API server.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, ProgramOutput, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::lab::{Cluster, Lab};

const FLAG: &str = "--skip-idle-waits";
/// Selects two serial specs with the wait, and one without it.
const FOCUS: &str = "--focus=NoExecuteTaintManager|should patch a Namespace";
const JOBS: &str = "/apis/batch/v1/namespaces/kube-system/jobs";
const PODS: &str = "/api/v1/namespaces/kube-system/pods";
const EARLIER_PODS: &str = "/api/v1/namespaces/earlier/pods";

fn multibeam(scratch: &Scratch, cluster: &Cluster<'_>, args: &[&str]) -> ProgramOutput {
    start(scratch, cluster, args).wait()
}

fn start(scratch: &Scratch, cluster: &Cluster<'_>, args: &[&str]) -> Program {
    let node = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    cluster.server.objects(|objects| objects.put("/api/v1/nodes/west-1", node));
    let script = format!(
        "#!/bin/sh\ncase $* in *--list-images*) exec echo mirror.example/pause:3.10;; esac\nfor word; do shift; [ \"$word\" = --clean-start ] || set -- \"$@\" \"$word\"; done\nSHAPED_SCALE=1000 exec {} \"$@\"\n",
        suites::shaped(suites::KUBERNETES).display()
    );
    let suite = scratch.write("e2e.test", &script);
    fs::set_permissions(&suite, Permissions::from_mode(0o755)).unwrap();
    let [suite, kubeconfig] = [&suite, &cluster.kubeconfig].map(|path| path.to_str().unwrap());
    scratch
        .start([&args[..1], &["--suite", suite, "--kubeconfig", kubeconfig], &args[1..]].concat())
}

#[test]
fn slow_specs_wait_for_placeholders_and_earlier_pods_and_the_run_is_not_certifiable() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("west");
    let mut polls = 0;
    cluster.server.on(move |request, objects| {
        if request.path == PODS {
            let pods = objects.all.iter_mut().filter(|(path, _)| path.starts_with(PODS));
            pods.for_each(|(_, pod)| pod["status"] = json!({"phase": "Running"}));
            let metadata = json!({"labels": {"e2e-framework": "a"}, "deletionTimestamp": "2026-01-01T00:00:00Z"});
            objects.put("/api/v1/namespaces/earlier", json!({"metadata": metadata}));
        }
        // Every third poll finds that the pod of an earlier spec was deleted.
        polls += u32::from(request.path == EARLIER_PODS);
        let list = json!({"metadata": {}, "items": [{"metadata": {"name": "victim"}}]});
        (request.path == EARLIER_PODS && polls % 3 != 0).then(|| Reply::json(200, &list))
    });
    let _ = multibeam(&scratch, &cluster, &["run", "--plain", FOCUS, FLAG]).expect(0);

    let log = cluster.server.log();
    let posts_to = |path| {
        Vec::from_iter(
            log.iter().filter(|request| request.method == "POST" && request.path == path),
        )
    };
    assert_eq!((posts_to(JOBS).len(), posts_to(PODS).len()), (2, 2));
    assert_eq!(log.iter().filter(|request| request.path == EARLIER_PODS).count(), 6);
    let (job, pod) = (&posts_to(JOBS)[0].body, &posts_to(PODS)[0].body);
    assert_eq!(job["spec"]["ttlSecondsAfterFinished"], 0);
    assert_eq!(pod["metadata"]["ownerReferences"][0]["name"], job["metadata"]["name"]);
    assert_eq!(pod["spec"]["nodeName"], "west-1");
    assert_eq!(pod["spec"]["containers"][0]["image"], "mirror.example/pause:3.10");
    assert!(
        !cluster.server.objects(|objects| objects.all.keys().any(|path| path.starts_with(JOBS)))
    );

    let refusal = scratch.run(["bundle"]).expect(3).stderr;
    assert!(refusal.contains("it had --skip-idle-waits"), "{refusal}");
    let results = scratch.results();
    for file in ["e2e.log", "junit_01.xml"] {
        scratch.write(file, &results.read(&format!("v1.36.2/{file}")));
    }
    let verdict = scratch.run(["verify", "e2e.log", "junit_01.xml"]).expect(1).stdout;
    assert!(verdict.contains("the run had --skip-idle-waits"), "{verdict}");

    let _ = scratch.run(["history", "import", results.path().to_str().unwrap()]).expect(0);
    let plan = multibeam(&scratch, &cluster, &["plan", FOCUS]).expect(0).stdout;
    assert!(plan.contains("2 specs from the built-in table"), "{plan}");
    assert!(plan.contains("(1m50s less), but not certifiable"), "{plan}");
}

#[test]
fn slow_only_the_doomed_pods_of_this_run_are_deleted_before_a_spec() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("west");
    cluster.server.on(|request, objects| {
        let pods = objects.all.iter_mut().filter(|(path, _)| path.starts_with(PODS));
        pods.for_each(|(_, pod)| pod["status"] = json!({"phase": "Running"}));
        let list = json!({"metadata": {}, "items": []});
        (request.method == "DELETE" && request.path.ends_with("/pods"))
            .then(|| Reply::json(200, &list))
    });
    let gate = format!("--env=SHAPED_GATE={}", scratch.path().join("gate").display());
    let run = start(&scratch, &cluster, &["run", "--json", "--no-probe", FOCUS, FLAG, &gate]);
    run.wait_for_text("spec-started");
    let id = fs::read_dir(scratch.path().join("results")).unwrap().flatten();
    let id = id.map(|entry| entry.file_name().into_string().unwrap().replace('-', "")).min();
    let id = id.unwrap();
    let own = format!("e2e.test.mb-{}-s0-1-0", &id[id.len() - 12..]);
    for (name, manager, is_terminating) in [
        ("own", own.as_str(), true),
        ("kept", own.as_str(), false),
        ("other-run", "e2e.test.mb-000000000000-s0-1-0", true),
        ("plain-ginkgo", "e2e.test", true),
    ] {
        let mut metadata =
            json!({"labels": {"e2e-framework": "a"}, "managedFields": [{"manager": manager}]});
        if is_terminating {
            metadata["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        }
        let path = format!("/api/v1/namespaces/{name}");
        cluster.server.objects(|objects| objects.put(&path, json!({"metadata": metadata})));
    }
    scratch.open_gate();
    let _ = run.wait().expect(0);

    let log = cluster.server.log();
    let deletions: BTreeSet<_> = log
        .iter()
        .filter(|request| request.method == "DELETE" && request.path.ends_with("/pods"))
        .filter(|request| request.path != PODS)
        .map(|request| (request.path.as_str(), request.body["gracePeriodSeconds"].as_u64()))
        .collect();
    assert_eq!(deletions, BTreeSet::from([("/api/v1/namespaces/own/pods", Some(1))]));
}

#[test]
fn slow_without_permission_to_create_placeholders_the_run_warns_once_and_continues() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("west");
    cluster.server.on(|request, _| {
        (request.path == JOBS).then(|| Reply::failure(403, "Forbidden", "no jobs"))
    });
    let job_requests =
        || cluster.server.log().iter().filter(|request| request.path == JOBS).count();
    let _ = multibeam(&scratch, &cluster, &["run", "--plain", FOCUS, "--save=run.yaml"]).expect(0);
    assert_eq!(job_requests(), 0, "the option is never on by itself");

    let file =
        fs::read_to_string(scratch.path().join("run.yaml")).unwrap() + "skipIdleWaits: true\n";
    scratch.write("run.yaml", &file);
    let events = scratch.run(["run", "--json", "-f", "run.yaml"]).expect(0).stdout;
    assert!(events.contains("idle waits are not skipped on "), "{events}");
    assert_eq!(job_requests(), 1);

    scratch.write("run.yaml", &(file + "certified: true\n"));
    let refusal = scratch.run(["run", "-f", "run.yaml"]).expect(3).stderr;
    assert!(refusal.contains("skipIdleWaits is not allowed"), "{refusal}");
    let refusal = multibeam(&scratch, &cluster, &["run", "--mode=certified-conformance", FLAG])
        .expect(3)
        .stderr;
    assert!(refusal.contains("a certified run cannot skip idle waits"), "{refusal}");
}

const HOST_PORT: &str = "exists conflict between pods with same hostPort";
const WAITING_PODS: &str = "/api/v1/namespaces/sched-pred-1/pods";

/// Starts the host port spec, another serial spec, and a parallel one. All wait at their gates.
fn start_gated(scratch: &Scratch, cluster: &Cluster<'_>, flags: &[&str]) -> Program {
    let focus = format!(
        "--focus={HOST_PORT}|should patch a Namespace|should not schedule jobs when suspended"
    );
    let gate = format!("--env=SHAPED_GATE={}", scratch.path().join("gate").display());
    start(
        scratch,
        cluster,
        &[&["run", "--json", "--no-probe", "--processes=4", &focus, &gate], flags].concat(),
    )
}

/// The events that say that a spec has started or ended, such as `spec-done host port`.
fn spec_events(stdout: &str) -> Vec<String> {
    let events = stdout.lines().filter_map(|line| {
        let event = ["spec-started", "spec-done"].into_iter().find(|name| line.contains(name))?;
        let specs = [
            (HOST_PORT, "host port"),
            ("patch a Namespace", "serial"),
            ("when suspended", "parallel"),
        ];
        let (_, spec) = specs.into_iter().find(|(text, _)| line.contains(text))?;
        Some(format!("{event} {spec}"))
    });
    events.collect()
}

#[test]
fn slow_the_host_port_spec_runs_beside_parallel_specs_and_before_all_serial_ones() {
    for (failing, status) in [("nothing", 0), (HOST_PORT, 1)] {
        let (lab, scratch) = (Lab::new(), Scratch::new());
        let cluster = lab.cluster("west");
        let run = start_gated(&scratch, &cluster, &[FLAG, &format!("--env=SHAPED_FAIL={failing}")]);
        wait_for("both specs", || (spec_events(&run.stdout()).len() == 2).then_some(()));
        cluster.server.objects(|objects| {
            let metadata = json!({"labels": {"e2e-framework": "sched-pred"}, "deletionTimestamp": "2026-01-01T00:00:00Z"});
            objects.put("/api/v1/namespaces/sched-pred-1", json!({"metadata": metadata}));
            objects.put(&format!("{WAITING_PODS}/pod4"), json!({}));
        });
        scratch.open_gate();
        let polls =
            || cluster.server.log().iter().filter(|request| request.path == WAITING_PODS).count();
        wait_for("the wait for the pod", || (polls() > 2).then_some(()));
        let events = spec_events(&run.stdout());
        assert!(
            events.contains(&"spec-done host port".to_owned())
                && !events.contains(&"spec-done serial".to_owned()),
            "{events:?}"
        );
        cluster
            .server
            .objects(|objects| objects.all.retain(|path, _| !path.starts_with(WAITING_PODS)));
        let _ = run.wait().expect(status);
        let report = scratch.results().report("v1.36.2");
        assert_eq!(
            (report.count("passed"), report.count("failed")),
            (3 - status as usize, status as usize)
        );
    }
}

#[test]
fn slow_the_host_port_spec_waits_for_its_phase_if_it_may_not_overlap() {
    for flags in [
        &[][..],
        &[FLAG, "--", "--clean-start"],
        &[FLAG, "--env=SHAPED_EXTRA=1", "--focus=spec 00001 is never"],
    ] {
        let (lab, scratch) = (Lab::new(), Scratch::new());
        let cluster = lab.cluster("west");
        scratch.open_gate();
        let stdout = start_gated(&scratch, &cluster, flags).wait().expect(0).stdout;
        assert_eq!(stdout.matches("session-opened").count(), 1, "{flags:?}");
    }
}

#[test]
fn slow_fail_fast_lets_the_host_port_spec_finish() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("west");
    let run =
        start_gated(&scratch, &cluster, &[FLAG, "--fail-fast", "--env=SHAPED_FAIL=suspended"]);
    wait_for("both specs", || (spec_events(&run.stdout()).len() == 2).then_some(()));
    scratch.write("gate.parallel", "");
    run.wait_for_text("session-closed");
    scratch.open_gate();
    let _ = run.wait().expect(2);
    let report = scratch.results().report("v1.36.2");
    assert_eq!(["passed", "failed", "interrupted"].map(|state| report.count(state)), [1, 1, 0]);
}

#[test]
fn slow_a_run_that_is_stopped_during_the_overlap_resumes() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("west");
    let run = start_gated(&scratch, &cluster, &[FLAG]);
    wait_for("both specs", || (spec_events(&run.stdout()).len() == 2).then_some(()));
    run.signal(Signal::SIGINT);
    let _ = run.wait().expect(2);
    scratch.open_gate();
    let _ = scratch.run(["run", "--resume"]).expect(0);
    assert_eq!(scratch.results().report("v1.36.2").count("passed"), 3);
}

#[test]
fn slow_a_run_that_cannot_be_certified_says_what_the_option_would_save() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("west");
    start_gated(&scratch, &cluster, &[]).wait_for_text(r#""idleWaits":"#);
}
