//! `doctor --snapshot` against a fake API server.

use std::fs;
use std::path::Path;
use std::process::Command;

use multibeam_apiserver::Reply;
use multibeam_e2e::{ProgramOutput, Scratch};
use serde_json::{Value, json};

use crate::support::lab::{Cluster, Lab};

/// Gives a cluster two nodes, of which `open` offers its journal, a system pod, and secrets in several places. Widgets
/// may not be listed. A journal pod ends at once, unless its image is `missing`.
pub(crate) fn populate_cluster(cluster: &Cluster<'_>) {
    cluster.server.objects(|objects| {
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        for node in ["open", "closed"] {
            objects.put(&format!("/api/v1/nodes/{node}"), json!({"status": status}));
        }
        let container = json!({"name": "dns", "image": "i", "imageID": "", "ready": true, "restartCount": 1,
            "state": {"running": {}}, "lastState": {"terminated": {"exitCode": 1}}});
        let spec = json!({"containers": [{"name": "dns", "env": [{"name": "TOKEN", "value": "hunter2"}]}]});
        let pod = json!({"spec": spec, "status": {"phase": "Running", "containerStatuses": [container]}});
        objects.put("/api/v1/namespaces/kube-system/pods/dns", pod);
        objects.put("/api/v1/namespaces/a/secrets/s", json!({"data": {"a": "hunter2"}}));
    });
    cluster.server.on(|request, objects| {
        let path = request.path.as_str();
        let is_journal_pod = path.contains("/multibeam-journal-") && path.contains("/pods/");
        Some(match path.rsplit('/').find(|part| !part.is_empty())? {
            "widgets" => Reply::failure(403, "Forbidden", "not for you"),
            "healthz" => Reply::text(200, "ok"),
            "configz" => {
                Reply::json(200, &json!({"kubeletconfig": {"enableSystemLogQuery": path.contains("/open/")}}))
            }
            "logs" => Reply::text(200, &format!("from the kubelet {}\n", request.query)),
            "log" if is_journal_pod => {
                let time = if request.query.contains("timestamps=true") { "TIME " } else { "" };
                Reply::text(200, &format!("{time}from a pod, password=hunter2\n"))
            }
            "log" if !path.contains("-plugins-") => Reply::text(200, "login with password=hunter2\n"),
            _ if is_journal_pod => {
                let mut pod = objects.all.get(path)?.clone();
                let waiting = json!({"name": "journal", "image": "", "imageID": "", "ready": false, "restartCount": 0,
                    "state": {"waiting": {"reason": "ErrImagePull", "message": "no such image"}}});
                pod["status"] = if pod["spec"]["containers"][0]["image"] == "missing" { json!({"phase": "Pending", "containerStatuses": [waiting]}) } else { json!({"phase": "Succeeded"}) };
                Reply::json(200, &pod)
            }
            _ => return None,
        })
    });
}

fn doctor(scratch: &Scratch, cluster: &Cluster<'_>, args: &[&str]) -> ProgramOutput {
    let kubeconfig = cluster.kubeconfig.to_str().unwrap();
    scratch.run([&["doctor", "--kubeconfig", kubeconfig, "--snapshot"], args].concat())
}

fn json_in(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn add_pods(cluster: &Cluster<'_>, numbers: std::ops::Range<usize>, pod: &Value) {
    cluster.server.objects(|objects| {
        for number in numbers {
            objects.put(&format!("/api/v1/namespaces/n{}/pods/p{number}", number % 2), pod.clone());
        }
    });
}

#[test]
fn a_snapshot_has_no_secrets_and_names_what_it_lacks() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    populate_cluster(&east);
    add_pods(&east, 0..600, &json!({"status": {"phase": "Running"}}));
    east.server.objects(|objects| {
        let lease = json!({"metadata": {"name": "l", "namespace": "../../../out"}});
        objects.all.insert("/apis/coordination.k8s.io/v1/namespaces/x/leases/l".to_owned(), lease);
    });
    let output = doctor(&scratch, &east, &["s"]);
    let snapshot_dir = scratch.path().join("s");
    let text = |name: &str| {
        fs::read_to_string(snapshot_dir.join(name))
            .unwrap_or_else(|_| panic!("{name}: {}", output.stderr))
    };
    assert!(
        text("podlogs/kube-system/dns/logs/dns.previous.txt").starts_with("login with password=")
    );
    assert!(text("hosts/closed/configz.json").contains("kubeletconfig"));
    assert!(text("servergroups.json").contains("vendor.example/v1"));
    // The pods of the second namespace continue on the second page of the list.
    let pods = json_in(&snapshot_dir.join("resources/ns/n1/core_v1_pods.json"));
    assert_eq!(
        (pods["kind"].as_str(), pods["items"].as_array().unwrap().len()),
        (Some("PodList"), 300)
    );
    assert_eq!(
        json_in(&snapshot_dir.join("meta/clusterhealth.json"))["pod_health"]["healthy_nodes"],
        601
    );

    let index = json_in(&snapshot_dir.join("meta/snapshot.json"));
    let second = |time: &str| time.trim().parse::<jiff::Timestamp>().unwrap().as_second();
    let requested = second(text("hosts/open/journal.txt").rsplit_once("sinceTime=").unwrap().1);
    let [since, taken] = ["since", "taken"].map(|key| second(index[key].as_str().unwrap()));
    assert!(since <= requested && requested < taken, "{requested}: {index}");
    let mut missing = Vec::from_iter(
        index["missing"].as_array().unwrap().iter().map(|entry| entry["what"].as_str().unwrap()),
    );
    let dead_apis = missing.extract_if(.., |what| *what == "the objects of metrics.k8s.io").count();
    assert_eq!(dead_apis, usize::from(std::env::var_os("MULTIBEAM_TEST_AWKWARD_API").is_some()));
    let leases = "resources/ns/../../../out/coordination.k8s.io_v1_leases.json";
    assert_eq!(missing, [leases, "the journals of closed", "widgets of vendor.example/v1"]);
    assert!(output.stderr.contains("it lacks widgets") && !scratch.path().join("out").exists());
    assert_eq!(
        Command::new("grep").args(["-r", "hunter2"]).arg(&snapshot_dir).status().unwrap().code(),
        Some(1)
    );
    assert!(
        east.server
            .log()
            .iter()
            .all(|requested| requested.method == "GET" || requested.path.ends_with("reviews"))
    );

    assert!(doctor(&scratch, &east, &["s"]).expect(3).stderr.contains("s is not empty"));
}

#[test]
fn a_truncated_journal_is_reported() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    east.server.objects(|objects| objects.put("/api/v1/nodes/n", json!({})));
    east.server.on(|request, _| match request.path.split_once("/proxy/")?.1 {
        "configz" => {
            Some(Reply::json(200, &json!({"kubeletconfig": {"enableSystemLogQuery": true}})))
        }
        _ => Some(Reply::text(200, &"a\n".repeat(100_000))),
    });
    let stderr = doctor(&scratch, &east, &["s"]).stderr;
    assert!(stderr.contains("it lacks the beginning of hosts/n/journal.txt"), "{stderr}");
}

#[test]
fn a_pod_reads_the_journals_that_kubelets_do_not_offer() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    populate_cluster(&east);
    let _ = doctor(&scratch, &east, &["s", "--journal-pod"]);
    let journal = fs::read_to_string(scratch.path().join("s/hosts/closed/journal.txt")).unwrap();
    assert_eq!(journal, "from a pod, password=[redacted]\n");
    let output = doctor(&scratch, &east, &["t", "--journal-pod=missing"]);
    assert!(
        output.stderr.contains("closed/journal.txt: its pod cannot start: no such image"),
        "{}",
        output.stderr
    );

    let created_pods = east
        .server
        .log()
        .into_iter()
        .filter(|request| request.method == "POST" && request.path.ends_with("/pods"));
    let created_pods = Vec::from_iter(
        created_pods.map(|request| (request.path, request.body["spec"]["nodeName"].clone())),
    );
    assert_eq!(created_pods.len(), 2);
    for (path, node) in created_pods {
        assert!(node == "closed" && !east.has_namespace(path.split('/').nth(4).unwrap()), "{path}");
    }
}

#[test]
#[ignore = "it takes long, and needs GNU time"]
fn memory_does_not_grow_with_the_cluster() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    let env = Vec::from_iter(
        (0..40)
            .map(|number| json!({"name": format!("V{number}"), "value": "some words ".repeat(6)})),
    );
    let pod = json!({"spec": {"nodeName": "a", "containers": [{"name": "c", "env": env}]}, "status": {"phase": "Running"}});
    let peaks = [0..1_000, 1_000..10_000].map(|numbers| {
        let directory = numbers.end.to_string();
        add_pods(&east, numbers, &pod);
        // A direct child would inherit the peak memory of this test process, which holds all the pods.
        let mut command = Command::new("time");
        command
            .args(["-f", "%M", "-qo", "peak"])
            .arg(multibeam_e2e::program_path())
            .current_dir(scratch.path());
        command
            .args(["doctor", "--snapshot", &directory, "--kubeconfig"])
            .arg(&east.kubeconfig)
            .status()
            .unwrap();
        let peak =
            fs::read_to_string(scratch.path().join("peak")).unwrap().trim().parse::<u64>().unwrap();
        println!("{directory} pods: {peak} KiB");
        peak
    });
    assert_eq!(
        json_in(&scratch.path().join("10000/meta/clusterhealth.json"))["pod_health"]["total_nodes"],
        10_000
    );
    assert!(peaks[1] < peaks[0] + peaks[0] / 4, "{peaks:?}");
}

#[test]
fn a_snapshot_of_openshift_has_its_logs_and_not_its_credentials() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    populate_cluster(&east);
    east.server.objects(|objects| {
        let mut pod = objects.all["/api/v1/namespaces/kube-system/pods/dns"].clone();
        let files = json!([
            {"path": "/etc/proxy.env", "source": "data:,PROXY%3Dhttp%3A%2F%2Fbob%3Aswordfish%40proxy%0A"},
            {"path": "/etc/config.json", "source": "data:,%7B%22auth%22%3A%22Ym9iOnBpa2U%3D%22%7D"},
        ]);
        let notes = json!({"files": files.to_string(), "note": "the kubeconfig has sesame-open"});
        pod["metadata"] = json!({"annotations": notes});
        objects.put("/api/v1/namespaces/openshift-dns/pods/dns", pod);
    });
    doctor(&scratch, &east, &["s"]);
    assert!(scratch.path().join("s/podlogs/openshift-dns/dns/logs/dns.txt").is_file());
    let pods =
        json_in(&scratch.path().join("s/resources/ns/openshift-dns/core_v1_pods.json")).to_string();
    assert!(
        pods.contains("/etc/proxy.env") && pods.contains("the kubeconfig has [redacted]"),
        "{pods}"
    );
    assert!(!pods.contains("swordfish") && !pods.contains("Ym9iOnBpa2U"), "{pods}");
}
