//! API coverage from a webhook, and as a part of a run. The tests play the API server: they make audit events from
//! what the suites record about themselves.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::{Program, RunFile, Scratch, loopback, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::lab::{Lab, target};
use crate::support::processes::{self, DetachedRunGuard};

/// An audit event, as API servers send it.
fn event(agent: &str, uri: &str, nanos: i64) -> Value {
    json!({
        "level": "Request", "auditID": format!("{agent}{}", uri.len()), "verb": "list", "userAgent": agent,
        "requestURI": format!("{uri}?token=hunter2"), "requestObject": {"data": "hunter2"},
        "requestReceivedTimestamp": jiff::Timestamp::from_nanosecond(nanos.into()).unwrap().to_string(),
    })
}

fn list(events: &[Value]) -> String {
    json!({"kind": "EventList", "apiVersion": "audit.k8s.io/v1", "items": events}).to_string()
}

/// Sends a POST request. Returns the status code, if there is a response.
fn post(address: &str, path: &str, headers: &str, body: &str) -> Option<u16> {
    let mut stream = TcpStream::connect(address).ok()?;
    let length = body.len();
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: x\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    );
    stream.write_all(request.as_bytes()).ok()?;
    BufReader::new(stream).lines().next()?.ok()?.split(' ').nth(1)?.parse().ok()
}

fn address(program: &Program) -> String {
    wait_for("the webhook", || {
        Some(program.stderr().split_once("://")?.1.split_once(' ')?.0.to_owned())
    })
}

/// The specs that requests of a run are credited to.
fn credited(scratch: &Scratch, run: &str) -> Vec<String> {
    let listed = scratch.run(["coverage", "operations", "--run", run, "--json"]).expect(0).stdout;
    let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
    assert!(listed.iter().all(|credit| credit["by"] == "its process"), "{listed:?}");
    listed.iter().map(|credit| credit["test"].as_str().unwrap().to_owned()).collect()
}

fn file(audit: &str, clusters: &[&str]) -> RunFile {
    RunFile::new(&suites::shaped(suites::KUBERNETES))
        .processes(2)
        .set(&["suite", "focus"], json!(["Secrets"]))
        .set(&["coverage"], json!({"audit": audit}))
        .target("t", clusters)
}

#[test]
fn a_webhook_adds_and_watches() {
    let scratch = Scratch::new();
    let adding = scratch.start(["coverage", "add", "--listen", "0"]);
    let webhook = address(&adding);
    let old = list(&[event("e2e.test/v1.35.1 -- old", "/api/v1/pods", 1)]);
    assert_eq!(post(&webhook, "/", "", &list(&[event("curl", "/api", 0)])), Some(200));
    assert_eq!(post(&webhook, "/", "Origin: null\r\n", &old), Some(403));
    assert_eq!(post(&webhook, "/", "", &old[..50]), Some(400));
    for _ in 0..2 {
        assert_eq!(post(&webhook, "/events", "", &old), Some(200));
    }

    // Acknowledged events are already stored.
    let watching = scratch.start(["coverage", "watch", "--user-agent", "live", "--listen", "0"]);
    let new = list(&["/api/v1/pods", "/api/v1/nodes"].map(|uri| event("live", uri, 2)));
    assert_eq!(post(&address(&watching), "/", "", &new), Some(200));
    watching.wait_for_output("used by 1 test before\nlistCoreV1Node  NEW");
    watching.signal(Signal::SIGINT);
    assert!(watching.wait().expect(0).stdout.contains("1 before, 2 with this test"));
    adding.signal(Signal::SIGTERM);
    let added = adding.wait().expect(0);
    assert_eq!(added.stderr.matches("refuses a request").count(), 1, "{added:?}");
    assert_eq!(added.stdout, "2 new requests of v1.35 as live, from 3 events\n");

    let open = scratch.run(["coverage", "add", "--listen", "0.0.0.0:0"]).expect(3);
    assert!(open.stderr.contains("expected --ca"), "{open:?}");
}

#[test]
fn slow_a_run_credits_requests_to_the_specs_of_its_processes() {
    let scratch = Scratch::new();
    let (run_output, results) = scratch.run_to_end(file("${cluster.name}.log", &["a", "b"]));
    assert!(
        run_output.expect(0).stderr.contains("no API coverage of cluster"),
        "the logs come later"
    );
    let run = results.run();
    let letters = run.replace('-', "");
    let mut expected = Vec::new();
    for session in results.target("t")["sessions"].as_array().unwrap() {
        let cluster = session["cluster"].as_str().unwrap();
        let mut events = vec![event("e2e.test/v1.36.2 -- long before", "/api/v1/nodes", 1)];
        for line in scratch.trace(cluster).into_iter().filter(|line| line.event == "start") {
            let agent = format!("x.mb-{}-{}-{}-1", &letters[6..], session["session"], line.process);
            events.push(event(&agent, "/api/v1/pods", line.time));
            expected.push(line.text);
        }
        scratch.write(&format!("{cluster}.log"), &list(&events));
    }
    let output = scratch.run(["results"]).expect(0);
    assert!(output.stderr.contains("API coverage of v1.36: 1 of 664"), "{output:?}");
    expected.sort();
    assert_eq!(credited(&scratch, &run), expected);
}

#[test]
fn slow_a_run_listens_also_in_the_background_and_after_a_resume() {
    let scratch = Scratch::new();
    let _background = DetachedRunGuard(&scratch);
    let webhook = format!("{}:7490", loopback());
    // Its specs take hours, so the test decides when it ends.
    let file = file(&format!("http://{webhook}"), &["a"]).env("SHAPED_SCALE", "0.00001");
    let file = scratch.run_file("run.yaml", file);
    let _ = scratch.run(["run", "--detach", "-f", file.to_str().unwrap()]).expect(0);
    // A request under the name that the worker has given a process.
    let send = |uri: &str| {
        let (name, time) = wait_for("a running spec", || {
            let line = scratch.trace("a").into_iter().rfind(|line| line.event == "start")?;
            let cmdline = fs::read_to_string(format!("/proc/{}/cmdline", line.pid)).ok()?;
            Some((cmdline.split_once('\0')?.0.to_owned(), line.time))
        });
        assert_eq!(post(&webhook, "/", "", &list(&[event(&name, uri, time)])), Some(200));
    };
    send("/api/v1/pods");
    let _ = scratch.run(["stop"]).expect(0);
    wait_for("the end of the program", || {
        processes::background(scratch.path()).is_none().then_some(())
    });

    let mut resumed = scratch.start(["run", "--resume", "--plain"]);
    send("/api/v1/nodes");
    let _ = scratch.run(["cancel"]).expect(0);
    wait_for("the end of the run", || {
        post(&webhook, "/", "", &list(&[event("kubelet", "/healthz", 1)]));
        resumed.has_ended().then_some(())
    });
    let run_output = resumed.wait();
    assert!(run_output.stderr.contains("API coverage of v1.36: 2 of 664"), "{run_output:?}");
    assert!(!scratch.results().read(".coverage/a.jsonl").contains("hunter2"));
}

#[test]
fn slow_a_release_that_is_not_built_in_is_described_by_its_cluster() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    cluster.server.objects(|objects| objects.git_version = "v1.99.1-eks-1".to_owned());
    let description = json!({"paths": {"/api/v1/things": {"get": {"operationId": "listThing"}}}});
    let expected_args = format!(
        "get --raw /openapi/v2 --kubeconfig={} --context=lab",
        cluster.kubeconfig.display()
    );
    let kubectl = scratch.write(
        "kubectl",
        &format!("#!/bin/sh\n[ \"$*\" = '{expected_args}' ] && echo '{description}'"),
    );
    fs::set_permissions(&kubectl, fs::Permissions::from_mode(0o755)).unwrap();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES))
        .set(&["suite", "focus"], json!(["Secrets"]))
        .set(&["suite", "args"], json!([format!("--kubectl-path={}", kubectl.display())]))
        .set(&["coverage"], json!({"audit": "a.log"}))
        .target_json(target("t", &[&cluster]));
    let _ = scratch.run_to_end(file).0.expect(0);
    // The audit log arrives after the cluster was deleted.
    let time = scratch.trace("a")[0].time;
    drop(cluster);
    scratch.write("a.log", &list(&[event("e2e.test/v1.99.1 -- a", "/api/v1/things", time)]));
    let output = scratch.run(["results"]).expect(0);
    assert!(output.stderr.contains("API coverage of v1.99: 1 of 1 "), "{output:?}");
}
