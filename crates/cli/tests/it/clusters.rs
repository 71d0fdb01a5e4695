//! `multibeam doctor` and `multibeam clean` against a fake API server.

use std::path::Path;

use multibeam_apiserver::{FakeApiServer, Objects, Reply};
use serde_json::{Value, json};

use crate::common::{multibeam, run};
use crate::images::write_fake_e2e_test;

const OLD: &str = "2026-01-01T00:00:00Z";

/// Runs `multibeam` on a blocking thread, so that the fake API server can respond.
async fn run_cli(home: &Path, args: &[&str]) -> (i32, String, String) {
    let mut command = multibeam(home);
    command.args(args).env_remove("KUBECONFIG").env("HOME", home);
    let outcome = tokio::task::spawn_blocking(move || run(&mut command)).await.unwrap();
    println!("{args:?}: {outcome:#?}");
    outcome
}

fn add_node(objects: &mut Objects, name: &str) {
    let labels = json!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
    objects.put(
        &format!("/api/v1/nodes/{name}"),
        json!({"metadata": {"labels": labels}, "status": status}),
    );
}

fn add_leftover(objects: &mut Objects) {
    let metadata = json!({"creationTimestamp": OLD, "labels": {"e2e-run": "0b9c6a3e-5f1d-4c7a-9e2b-7d8f1a2b3c4d", "e2e-framework": "pods"}});
    objects.put("/api/v1/namespaces/pods-1", json!({"metadata": metadata}));
}

async fn cluster(nodes: &[&str]) -> (FakeApiServer, String) {
    let server = FakeApiServer::start().await;
    server.objects(|objects| nodes.iter().for_each(|name| add_node(objects, name)));
    let kubeconfig = server.kubeconfig("{token: sesame-open}").display().to_string();
    (server, kubeconfig)
}

#[tokio::test]
async fn the_doctor_says_whether_clusters_are_ready() {
    let home = tempfile::tempdir().unwrap();
    let (_good, good) = cluster(&["a", "b"]).await;
    let (_small, small) = cluster(&["a"]).await;

    let (status, out, _) = run_cli(home.path(), &["doctor", "--kubeconfig", &good]).await;
    assert_eq!((status, out.as_str()), (0, "lab  v1.36.2, 2 nodes  ready\n"));

    let both = ["doctor", "--kubeconfig", &good, "--kubeconfig", &small, "--json"];
    let (status, out, _) = run_cli(home.path(), &both).await;
    let parsed: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((status, &parsed["format"]), (1, &json!(1)));
    let clusters = parsed["clusters"].as_array().unwrap();
    assert_eq!((&clusters[0]["name"], &clusters[1]["name"]), (&json!("lab"), &json!("lab-2")));
    assert_eq!(clusters[0]["findings"], json!([]));
    assert_eq!(clusters[1]["findings"][0]["check"], "nodes");

    let other = ["doctor", "--kubeconfig", &good, "--release", "v1.35.1"];
    let (status, out, _) = run_cli(home.path(), &other).await;
    assert!(status == 1 && out.contains("the cluster runs v1.36.2, but the suite is v1.35.1"));
}

#[tokio::test]
async fn a_read_that_fails_is_a_gap_unless_it_is_forbidden() {
    let cases = [
        ("/nodes", 500, "InternalError", 2),
        ("/pods", 500, "InternalError", 2),
        ("/nodes", 404, "NotFound", 2),
        ("/pods", 404, "NotFound", 2),
        ("/selfsubjectaccessreviews", 404, "NotFound", 2),
        ("/apiservices", 404, "NotFound", 2),
        ("/validatingwebhookconfigurations", 404, "NotFound", 2),
        ("/services", 404, "NotFound", 2),
        ("/namespaces", 404, "NotFound", 2),
        ("/apis", 404, "NotFound", 2),
        ("/nodes", 403, "Forbidden", 0),
        ("/pods", 403, "Forbidden", 0),
    ];
    // Most of the time goes to waits between retries.
    let checks = cases.map(|(resource, code, reason, expected)| async move {
        let home = tempfile::tempdir().unwrap();
        let (server, kubeconfig) = cluster(&["a", "b"]).await;
        server.on(move |request, _| {
            request.path.ends_with(resource).then(|| Reply::failure(code, reason, "no"))
        });
        let (status, out, _) = run_cli(home.path(), &["doctor", "--kubeconfig", &kubeconfig]).await;
        assert!(status == expected && out.contains("inconclusive"), "{resource} {code}");
        assert_eq!(out.contains("use credentials"), code == 403);
    });
    futures::future::join_all(checks).await;
}

#[tokio::test]
async fn slow_a_cluster_of_a_run_file_that_does_not_answer_is_named() {
    let home = tempfile::tempdir().unwrap();
    let (mut server, kubeconfig) = cluster(&["a", "b"]).await;
    let file = format!(
        "apiVersion: multibeam.dev/v1\nkind: Run\nsuite: {{binary: ./missing}}\n\
         targets: [{{name: t, clusters: [{{name: east, kubeconfig: '{kubeconfig}'}}]}}]\n"
    );
    std::fs::write(home.path().join("run.yaml"), file).unwrap();
    let (status, out, _) = run_cli(home.path(), &["doctor", "-f", "run.yaml"]).await;
    assert_eq!((status, out.as_str()), (0, "east  v1.36.2, 2 nodes  ready\n"));
    server.die().await;
    let (status, out, _) = run_cli(home.path(), &["doctor", "-f", "run.yaml"]).await;
    assert!(status == 4 && out.contains("connection refused"), "{out}");
    assert!(!out.contains("cluster `east`"), "the name is there already: {out}");
}

#[tokio::test]
async fn invalid_input_is_reported_before_any_request() {
    let home = tempfile::tempdir().unwrap();
    let (server, kubeconfig) = cluster(&["a", "b"]).await;
    let (status, _, stderr) = run_cli(home.path(), &["doctor"]).await;
    assert!(status == 3 && stderr.contains("no kubeconfig found"), "{stderr}");
    let pull = ["doctor", "--kubeconfig", &kubeconfig, "--pull"];
    let empty = [&pull[..], &["--images", "/dev/null"]].concat();
    let (status, _, stderr) = run_cli(home.path(), &empty).await;
    assert!(status == 3 && stderr.contains("expected images to pull"), "{stderr}");
    let suite = [&pull[..], &["--suite", "/bin/true"]].concat();
    let (status, _, stderr) = run_cli(home.path(), &suite).await;
    assert!(status == 3 && stderr.contains("does not list images"), "{stderr}");
    assert!(server.log().is_empty());
}

async fn cluster_with_failing_pulls() -> (FakeApiServer, String) {
    let (server, kubeconfig) = cluster(&["a", "b"]).await;
    server.on(|request, objects| {
        if request.method != "POST" || !request.path.ends_with("/pods") {
            return None;
        }
        let reply = objects.answer(request);
        let path =
            format!("{}/{}", request.path, request.body["metadata"]["name"].as_str().unwrap());
        let mut pod = objects.all[&path].clone();
        let waiting = json!({"waiting": {"reason": "InvalidImageName", "message": "no such name"}});
        let container = json!({"name": "image", "image": "x", "imageID": "", "ready": false,
                               "restartCount": 0, "state": waiting});
        pod["status"] = json!({"phase": "Pending", "containerStatuses": [container]});
        objects.put(&path, pod);
        Some(reply)
    });
    (server, kubeconfig)
}

/// The objects of a kind that were sent to a server.
fn created(server: &FakeApiServer, kind: &str) -> Vec<Value> {
    let posts = server
        .log()
        .into_iter()
        .filter(|request| request.method == "POST" && request.path.ends_with(kind));
    posts.map(|post| post.body).collect()
}

#[tokio::test]
async fn a_kubeconfig_is_enough_to_know_the_images() {
    let home = tempfile::tempdir().unwrap();
    write_fake_e2e_test(home.path());
    let (server, kubeconfig) = cluster_with_failing_pulls().await;
    let home_path = home.path().to_str().unwrap();
    let pull = ["doctor", "--kubeconfig", &kubeconfig, "--pull", "--registry", home_path];
    let (status, out, _) = run_cli(home.path(), &pull).await;
    assert!(status == 1 && out.contains("e2e-test-images/agnhost:2.55"), "{out}");
    assert_eq!(created(&server, "/pods").len(), 4, "two images on two nodes");
}

#[tokio::test]
async fn a_run_file_gives_the_release_the_mirror_and_its_logins() {
    let home = tempfile::tempdir().unwrap();
    write_fake_e2e_test(home.path());
    let (server, kubeconfig) = cluster_with_failing_pulls().await;
    server.objects(|objects| objects.git_version = "v1.35.1".to_owned());
    let file = json!({"apiVersion": "multibeam.dev/v1", "kind": "Run", "suite": {"binary": "./e2e.test"},
        "images": {"mirror": "mirror.test/k8s", "dockerConfig": "./logins.json"},
        "targets": [{"name": "t", "clusters": [{"name": "east", "kubeconfig": kubeconfig}]}]});
    std::fs::write(home.path().join("run.yaml"), file.to_string()).unwrap();
    std::fs::write(home.path().join("logins.json"), r#"{"auths": {"m": {}}, "proxies": {}}"#)
        .unwrap();
    let (_, out, _) = run_cli(home.path(), &["doctor", "-f", "run.yaml", "--pull"]).await;
    assert!(out.contains("the cluster runs v1.35.1, but the suite is v1.36.2"), "{out}");
    assert!(out.contains("mirror.test/k8s/pause:3.10"), "{out}");
    let (secret, pod) = (&created(&server, "/secrets")[0], &created(&server, "/pods")[0]);
    assert_eq!(secret["stringData"][".dockerconfigjson"], r#"{"auths":{"m":{}}}"#);
    assert_eq!(pod["spec"]["imagePullSecrets"], json!([{"name": secret["metadata"]["name"]}]));
}

#[tokio::test]
async fn slow_a_list_from_windows_has_the_same_images() {
    let home = tempfile::tempdir().unwrap();
    let text = "\u{feff}x\r\n\r\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), &utf16] {
        let (server, kubeconfig) = cluster_with_failing_pulls().await;
        std::fs::write(home.path().join("list"), bytes).unwrap();
        run_cli(
            home.path(),
            &["doctor", "--kubeconfig", &kubeconfig, "--pull", "--images", "list"],
        )
        .await;
        assert_eq!(created(&server, "/pods")[0]["spec"]["containers"][0]["image"], "x");
    }
}

#[tokio::test]
async fn an_image_that_no_node_can_pull_is_an_error() {
    let home = tempfile::tempdir().unwrap();
    let (_server, kubeconfig) = cluster_with_failing_pulls().await;
    let pull = ["doctor", "--kubeconfig", &kubeconfig, "--pull", "--image", "x"];
    let (status, out, _) = run_cli(home.path(), &pull).await;
    assert!(status == 1 && out.contains("a, b cannot pull x"), "{out}");
    assert!(out.contains("no such name"), "{out}");
}

#[tokio::test]
async fn only_the_probe_tests_networking_and_it_reports_forbidden_checks() {
    let home = tempfile::tempdir().unwrap();
    write_fake_e2e_test(home.path());
    let (server, kubeconfig) = cluster(&["a", "b"]).await;
    let doctor = ["doctor", "--kubeconfig", &kubeconfig];
    let (_, _, stderr) = run_cli(home.path(), &doctor).await;
    assert!(stderr.contains("networking was not tested"), "{stderr}");
    let (status, _, stderr) =
        run_cli(home.path(), &[&doctor[..], &["--probe", "--image=x"]].concat()).await;
    assert!(status == 3 && stderr.contains("expected agnhost"), "{stderr}");
    assert!(created(&server, "/namespaces").is_empty());

    server.on(|request, _| {
        let is_refused = request.method == "POST" && request.path.ends_with("/namespaces");
        is_refused.then(|| Reply::failure(403, "Forbidden", "not for you"))
    });
    let probe = ["--probe", "--json", "--registry", home.path().to_str().unwrap()];
    let (status, out, _) = run_cli(home.path(), &[&doctor[..], &probe].concat()).await;
    let parsed = &serde_json::from_str::<Value>(&out).unwrap()["clusters"][0];
    assert_eq!((status, &parsed["findings"][0]["check"]), (2, &json!("unprobed")));
    assert_eq!(parsed["probe"]["faults"], json!([]));
    assert!(parsed["probe"]["checks"][0]["said"].as_str().unwrap().contains("not for you"));
}

#[tokio::test]
async fn leftovers_are_listed_and_deleted_only_when_confirmed() {
    let home = tempfile::tempdir().unwrap();
    let (server, kubeconfig) = cluster(&["a", "b"]).await;
    server.objects(add_leftover);
    let leftover_exists = || server.objects(|objects| objects.has("/api/v1/namespaces/pods-1"));
    let clean_args =
        |more: &[&'static str]| [&["clean", "--kubeconfig", &kubeconfig], more].concat();

    let (status, out, _) = run_cli(home.path(), &clean_args(&["--dry-run"])).await;
    assert!(status == 0 && out.starts_with("lab: 1 object left\n"), "{out}");
    assert!(out.contains("pods-1") && out.contains("labelled e2e-run=0b9c"), "{out}");
    let (status, _, stderr) = run_cli(home.path(), &clean_args(&[])).await;
    assert!(status == 1 && stderr.contains("hint: use --yes") && leftover_exists(), "{stderr}");

    let (status, out, _) = run_cli(home.path(), &clean_args(&["--yes", "--json"])).await;
    let report: Value = serde_json::from_str(&out).unwrap();
    let cluster = &report["clusters"][0];
    assert_eq!((status, &cluster["removed"][0]["name"]), (0, &json!("pods-1")));
    assert_eq!((&cluster["leftovers"][0]["made"], leftover_exists()), (&json!(OLD), false));
    let (status, out, _) = run_cli(home.path(), &clean_args(&["--yes"])).await;
    assert_eq!((status, out.as_str()), (0, "lab: no leftovers from earlier runs\n"));

    server.objects(add_leftover);
    server.on(|request, _| {
        (request.method == "DELETE" && request.path.contains("pods-1"))
            .then(|| Reply::failure(403, "Forbidden", "not you"))
    });
    let (status, out, _) = run_cli(home.path(), &clean_args(&["--yes"])).await;
    assert!(
        status == 1 && out.contains("not removed: namespace pods-1") && leftover_exists(),
        "{out}"
    );
}
