//! Tests `multibeam images`.

use multibeam_apiserver::{Proxy, ProxyProtocol};
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use multibeam_fixtures::ImageRegistry;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::common::{multibeam, run, suite};

const PAUSE: &str = "registry.k8s.io/pause:3.10";

/// Writes a fake `e2e.test`. If `KUBE_TEST_REPO_LIST` is set, its value appears in the image list.
pub(crate) fn write_fake_e2e_test(dir: &Path) {
    let suite = dir.join("e2e.test");
    let text = r#"#!/bin/sh
case "$1" in
  --version) echo v1.36.2 ;;
  --list-images)
    echo "${KUBE_TEST_REPO_LIST:-registry.k8s.io}/pause:3.10"
    echo registry.k8s.io/e2e-test-images/agnhost:2.55
    echo registry.k8s.io/pause:3.10
    echo registry.k8s.io/volume/iscsi:2.6
    echo invalid.registry.k8s.io/invalid/alpine:3.1 ;;
esac
"#;
    fs::write(&suite, text).unwrap();
    fs::set_permissions(&suite, fs::Permissions::from_mode(0o755)).unwrap();
}

/// An OCI layout with one image.
fn layout(dir: &Path, name: &str) {
    let blobs = dir.join("blobs/sha256");
    fs::create_dir_all(&blobs).unwrap();
    let write = |kind: &str, content: &str| -> Value {
        let hash = Sha256::digest(content);
        let hex: String = hash.iter().map(|byte| format!("{byte:02x}")).collect();
        fs::write(blobs.join(&hex), content).unwrap();
        json!({"mediaType": kind, "digest": format!("sha256:{hex}"), "size": content.len()})
    };
    let config = write("application/vnd.oci.image.config.v1+json", "{}");
    let manifest = json!({"schemaVersion": 2, "config": config, "layers": []}).to_string();
    let mut image = write("application/vnd.oci.image.manifest.v1+json", &manifest);
    image["annotations"] = json!({"org.opencontainers.image.ref.name": name});
    let index = json!({"schemaVersion": 2, "manifests": [image]}).to_string();
    fs::write(dir.join("index.json"), index).unwrap();
}

fn images(home: &Path, args: &[&str]) -> Command {
    let mut command = multibeam(home);
    command.arg("images").args(args).env("DOCKER_CONFIG", home.join("docker"));
    // A local registry must be reached without this proxy.
    command.env("HTTP_PROXY", "http://localhost:0").env_remove("NO_PROXY");
    command
}

#[test]
fn the_images_of_a_suite_are_listed() {
    let home = tempfile::tempdir().unwrap();
    write_fake_e2e_test(home.path());
    let home_path = home.path().to_str().unwrap();
    for args in [&["--suite", "e2e.test"][..], &["--release", "v1.36.2", "--registry", home_path]] {
        let mut list = images(home.path(), &["list", "--conformance"]);
        let (code, stdout, stderr) = run(list.args(args).env("KUBE_TEST_REPO_LIST", "mirror"));
        assert_eq!(code, 0, "{stderr}");
        assert_eq!(stdout, format!("registry.k8s.io/e2e-test-images/agnhost:2.55\n{PAUSE}\n"));
        assert!(stderr.contains("without invalid.registry.k8s.io/invalid/alpine:3.1"), "{stderr}");
    }
    let (_, stdout, _) = run(&mut images(home.path(), &["list", "--suite", "e2e.test", "--json"]));
    let document: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(document["images"].as_array().unwrap().len(), 3);
    assert_eq!(document["untouched"], json!(["invalid.registry.k8s.io/invalid/alpine:3.1"]));
}

#[test]
fn a_dry_run_shows_where_the_images_go() {
    let home = tempfile::tempdir().unwrap();
    write_fake_e2e_test(home.path());
    let args = ["mirror", "localhost:5000/k8s", "--suite", "e2e.test", "--dry-run"];
    let (code, stdout, stderr) = run(&mut images(home.path(), &args));
    assert_eq!(code, 0, "{stderr}");
    for line in [
        "registry.k8s.io/e2e-test-images/agnhost:2.55 -> localhost:5000/k8s/e2e-test-images/agnhost:2.55",
        "registry.k8s.io/conformance:v1.36.2 -> localhost:5000/k8s/conformance:v1.36.2",
    ] {
        assert!(stdout.lines().any(|printed| printed == line), "{stdout}");
    }
    assert!(!stdout.contains("invalid"), "{stdout}");
}

#[test]
fn mistakes_get_a_hint_and_copy_nothing() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("text"), "").unwrap();
    for (args, expected) in [
        (&["list"][..], "--release v1.36.2"),
        (&["list", "--suite", "text"], "cannot start text: "),
        (&["list", "--release", "1.36", "--registry", "localhost"], "such as v1.36.2"),
        (&["mirror", "localhost:5000"], "--from images.tar"),
        (&["mirror", "https://localhost", "a:b"], "without https://"),
        (&["mirror", "./to", PAUSE, "--from", "text"], "text"),
        (&["mirror", "./to", PAUSE, "--from", ".", "--platform", "arm"], "such as linux/amd64"),
    ] {
        let (code, _, stderr) = run(&mut images(home.path(), args));
        assert_eq!(code, 3, "{args:?}: {stderr}");
        assert!(stderr.contains(expected), "{args:?}: {stderr}");
        assert!(!home.path().join("to").exists(), "{args:?}");
    }
}

#[test]
fn one_missing_image_is_named_and_the_others_are_copied() {
    let home = tempfile::tempdir().unwrap();
    layout(&home.path().join("images"), PAUSE);
    let args = ["mirror", "./copy", "--from", "images", PAUSE, "example.com/none:1", "--json"];
    let (code, stdout, stderr) = run(&mut images(home.path(), &args));
    assert_eq!(code, 1, "{stderr}");
    let document: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(document["images"][0]["status"], "copied");
    assert_eq!(document["images"][1]["error"], "there is no image example.com/none:1");
    let (code, stdout, stderr) =
        run(&mut images(home.path(), &["mirror", "./copy", "--from", "images"]));
    assert_eq!((code, stdout.as_str()), (0, "1 image in ./copy\n"), "{stderr}");
    assert!(stderr.contains(&format!("{PAUSE}: there already")), "{stderr}");
}

#[test]
fn a_list_of_registries_says_where_images_go() {
    let home = tempfile::tempdir().unwrap();
    let Some(registry) = ImageRegistry::start(home.path()) else { return };
    layout(&home.path().join("layout"), PAUSE);
    let to = format!("{}/mine", registry.address());
    fs::write(home.path().join("list.yaml"), format!("gcRegistry: {to}\n")).unwrap();
    let mut push = images(home.path(), &["mirror", "--from", "layout"]);
    let (code, _, stderr) = run(&mut push);
    assert_eq!(code, 3, "{stderr}");
    let (code, _, stderr) = run(push.env("KUBE_TEST_REPO_LIST", "list.yaml"));
    assert_eq!(code, 0, "{stderr}");
    let back = ["mirror", "./back", &format!("{to}/pause:3.10")];
    let (code, _, stderr) = run(&mut images(home.path(), &back));
    assert_eq!(code, 0, "{stderr}");
}

#[test]
fn a_private_registry_uses_docker_credentials() {
    let home = tempfile::tempdir().unwrap();
    let Some(registry) = ImageRegistry::start_private(home.path()) else { return };
    layout(&home.path().join("layout"), PAUSE);
    let to = registry.address();
    let args = ["mirror", to, "--from", "layout"];
    let (code, _, stderr) = run(&mut images(home.path(), &args));
    assert_eq!(code, 1, "{stderr}");
    assert!(stderr.contains(&format!("hint: `docker login {to}`")), "{stderr}");

    fs::create_dir(home.path().join("docker")).unwrap();
    // kim:sesame
    let config = json!({"auths": {to: {"auth": "a2ltOnNlc2FtZQ=="}}}).to_string();
    fs::write(home.path().join("docker/config.json"), config).unwrap();
    let (code, _, stderr) = run(&mut images(home.path(), &args));
    assert_eq!(code, 0, "{stderr}");
    assert!(stderr.contains(&format!("{PAUSE}: copied")), "{stderr}");
}

/// Writes a wrapper that records its registry list and Docker config path, then runs a fixture suite.
fn write_recording_suite(home: &Path) {
    let text = format!(
        r#"#!/bin/sh
cd "{home}"
if [ -n "$KUBE_TEST_REPO_LIST" ]; then cat "$KUBE_TEST_REPO_LIST" > list; fi
for word; do
  shift
  case "$word" in
    --e2e-docker-config-file=*) echo "${{word#*=}}" > logins ;;
    *) set -- "$@" "$word" ;;
  esac
done
exec "{suite}" "$@"
"#,
        home = home.display(),
        suite = suite("shaped.test").display()
    );
    fs::write(home.join("noting.test"), text).unwrap();
    let mode = fs::Permissions::from_mode(0o755);
    fs::set_permissions(home.join("noting.test"), mode).unwrap();
}

#[test]
fn slow_a_run_tells_its_suite_about_the_mirror() {
    let home = tempfile::tempdir().unwrap();
    write_recording_suite(home.path());
    let text = "apiVersion: multibeam.dev/v1
kind: Run
images: {mirror: localhost:5000/k8s, dockerConfig: ./docker.json}
suite: {binary: ./noting.test, args: [--provider=skeleton], env: {SHAPED_SCALE: '100000'}}
targets: [{name: a, clusters: [{name: x, processes: 1}]}]
";
    fs::write(home.path().join("run.yaml"), text).unwrap();
    let call = |args: &[&str]| run(multibeam(home.path()).args(args).args(["-f", "run.yaml"]));
    let (code, _, stderr) = call(&["check"]);
    assert_eq!(code, 3);
    assert!(stderr.contains("run.yaml:3:52: error: expected a Docker config file"), "{stderr}");

    fs::write(home.path().join("docker.json"), r#"{"auths": {}}"#).unwrap();
    let (code, _, stderr) = call(&["list", "--mode", "quick"]);
    assert_eq!(code, 0, "{stderr}");
    assert!(!home.path().join("list").exists(), "discovery pulls no images");
    let (code, _, stderr) = call(&["run", "--mode", "quick"]);
    assert_eq!(code, 0, "{stderr}");
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    assert!(read("list").contains("gcRegistry: \"localhost:5000/k8s\"\n"), "{}", read("list"));
    let logins = home.path().join("docker.json");
    assert_eq!(
        Path::new(read("logins").trim()).canonicalize().unwrap(),
        logins.canonicalize().unwrap()
    );
}

/// A server that gives every request the same answer. Its thread ends with the tests.
fn serve_fixed_response(answer: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 1]);
            let _ = stream.write_all(answer.as_bytes());
            let _ = stream.read_to_end(&mut Vec::new());
        }
    });
    port
}

#[test]
fn slow_every_command_tells_a_registry_without_tls_from_one_that_blocks() {
    let home = tempfile::tempdir().unwrap();
    let port = serve_fixed_response(
        "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
    );
    // This is 127.0.0.1, but is taken for another machine.
    let host = format!("127.1:{port}");
    let file = json!({
        "apiVersion": "multibeam.dev/v1", "kind": "Run",
        "suite": {"release": "v1.36.2", "registry": host},
        "targets": [{"name": "a", "clusters": [{"name": "x", "processes": 1}]}],
    });
    fs::write(home.path().join("run.yaml"), file.to_string()).unwrap();
    let image = format!("{host}/pause:1");
    for args in [
        &["images", "list", "--release", "v1.36.2", "--registry", &host][..],
        &["images", "mirror", "./to", &image],
        &["list", "-f", "run.yaml"],
        &["plan", "-f", "run.yaml"],
        &["run", "-f", "run.yaml"],
    ] {
        let (_, _, stderr) = run(multibeam(home.path()).args(args));
        assert!(stderr.contains(&format!("MULTIBEAM_PLAIN_HTTP={host}")), "{args:?}: {stderr}");
        assert!(!stderr.contains("HTTPS_PROXY"), "{args:?}: {stderr}");
        let (status, _, stderr) =
            run(multibeam(home.path()).args(args).env("MULTIBEAM_PLAIN_HTTP", &host));
        assert!(status == 4 && stderr.contains("blocks this address"), "{args:?}: {stderr}");
    }
}

#[test]
fn an_archive_can_be_loaded_by_dockers_classic_store() {
    let home = tempfile::tempdir().unwrap();
    layout(&home.path().join("layout"), PAUSE);
    let (code, _, stderr) =
        run(&mut images(home.path(), &["mirror", "./a.tar", "--from", "layout"]));
    assert_eq!(code, 0, "{stderr}");
    let member = |name: &str| {
        Command::new("tar")
            .args(["xOf", "a.tar", name])
            .current_dir(home.path())
            .output()
            .unwrap()
            .stdout
    };
    let manifest: Value = serde_json::from_slice(&member("manifest.json")).unwrap();
    assert_eq!((&manifest[0]["RepoTags"], &manifest[0]["Layers"]), (&json!([PAUSE]), &json!([])));
    assert_eq!(member(manifest[0]["Config"].as_str().unwrap()), b"{}");
}

#[test]
fn a_registry_gets_its_proxy_by_the_rule_of_go() {
    let home = tempfile::tempdir().unwrap();
    let Some(registry) = ImageRegistry::start(home.path()) else { return };
    layout(&home.path().join("layout"), PAUSE);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let port: u16 = registry.address().rsplit(':').next().unwrap().parse().unwrap();
    let proxy =
        runtime.block_on(Proxy::start(ProxyProtocol::Socks5, ([127, 0, 0, 1], port).into()));
    // Only the proxy can resolve this name.
    let push = |url: &str| {
        let mut push =
            images(home.path(), &["mirror", "registry.invalid:5000", "--from", "layout"]);
        push.env("MULTIBEAM_PLAIN_HTTP", "registry.invalid:5000")
            .env("ALL_PROXY", "socks4://localhost:0");
        run(push.env("HTTP_PROXY", url).env("HTTPS_PROXY", url).env_remove("no_proxy"))
    };
    let (code, _, stderr) = push(&format!("socks5://me:sesame@{}", proxy.address));
    assert_eq!(
        (code, proxy.requests()[0].as_str()),
        (0, "me:sesame registry.invalid:5000"),
        "{stderr}"
    );
    let (code, _, stderr) = push("ftp://me:sesame@localhost:0");
    assert!(
        code != 0 && stderr.contains("it speaks ftp") && !stderr.contains("sesame"),
        "{stderr}"
    );
}
