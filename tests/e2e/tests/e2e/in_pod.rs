//! Multibeam in a pod without a kubeconfig, and the script of the example Job. A mount namespace stands for the pod.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use multibeam_e2e::{Program, Scratch, program_path, suites};
use nix::sys::signal::Signal;

use crate::support::github::root;
use crate::support::lab::{Cluster, Lab};

const MOUNT: &str = r#"mount -t tmpfs none /var/run; mount --bind bin /usr/local/bin
    mkdir -p /var/run/secrets/kubernetes.io; ln -s "$PWD/account" /var/run/secrets/kubernetes.io/serviceaccount
    exec "$@""#;

fn set_up(cluster: &Cluster<'_>) -> Option<Scratch> {
    if !Command::new("unshare")
        .args(["--mount", "true"])
        .output()
        .is_ok_and(|output| output.status.success())
    {
        multibeam_fixtures::skip("mount namespaces are not available", "MULTIBEAM_DISK_TESTS");
        return None;
    }
    let scratch = Scratch::new();
    scratch.write("account/token", "sesame-open");
    scratch.write("account/ca.crt", &cluster.server.ca_pem());
    fs::create_dir(scratch.path().join("bin")).unwrap();
    for (name, file) in [
        ("e2e.test", suites::shaped(suites::KUBERNETES)),
        ("kubectl", "/bin/true".into()),
        ("multibeam", program_path()),
    ] {
        symlink(file, scratch.path().join("bin").join(name)).unwrap();
    }
    Some(scratch)
}

fn in_pod(scratch: &Scratch, cluster: &Cluster<'_>, words: &[&str]) -> Command {
    let mut command =
        scratch.multibeam_at("unshare".as_ref(), ["--mount", "sh", "-ec", MOUNT, "sh"]);
    let url = cluster.server.url();
    let (host, port) = url.trim_start_matches("https://").rsplit_once(':').unwrap();
    command.args(words).env("KUBERNETES_SERVICE_HOST", host).env("KUBERNETES_SERVICE_PORT", port);
    command
        .env("HOME", scratch.path())
        .env_remove("KUBECONFIG")
        .env("PATH", "/usr/local/bin:/usr/bin:/bin");
    command
}

#[test]
fn the_account_stands_in_only_if_no_kubeconfig_is_named() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let Some(scratch) = set_up(&east) else { return };
    let list =
        || in_pod(&scratch, &east, &["multibeam", "list", "--counts", "--registry=/usr/local/bin"]);
    let stderr = Program::start(list()).wait().expect(0).stderr;
    assert!(
        stderr.contains("v1.36.2: all conformance tests, for certification, on in-cluster"),
        "{stderr}"
    );
    for (value, expected) in [("absent", "absent"), ("", "--context in-cluster")] {
        let mut mistyped = list();
        mistyped.env("KUBECONFIG", value);
        let stderr = Program::start(mistyped).wait().expect(3).stderr;
        assert!(stderr.contains(expected), "{stderr}");
    }
}

/// The command of the example Job's pod.
fn job_pod(scratch: &Scratch, cluster: &Cluster<'_>) -> Command {
    let text = fs::read_to_string(root().join("examples/kubernetes/conformance-job.yaml")).unwrap();
    let job: serde_json::Value =
        serde_saphyr::from_str(text.rsplit("---\n").next().unwrap()).unwrap();
    let pod = &job["spec"]["template"]["spec"];
    assert_eq!(pod["initContainers"][0]["image"], concat!("multibeam:", env!("CARGO_PKG_VERSION")));
    let words =
        ["command", "args"].iter().flat_map(|key| pod["containers"][0][key].as_array().unwrap());
    let words = Vec::from_iter(words.map(|word| word.as_str().unwrap()));
    let mut command = in_pod(scratch, cluster, &words);
    // The conformance image has an empty `KUBECONFIG`.
    command.env("KUBECONFIG", "").env("SHAPED_SCALE", "5000");
    command.env("MULTIBEAM_RESULTS", scratch.path().join("results"));
    command
}

#[test]
fn slow_the_example_job_does_not_start_over_after_a_failure() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let Some(scratch) = set_up(&east) else { return };
    let mut failing = job_pod(&scratch, &east);
    failing.env("SHAPED_FAIL", "Kubectl version");
    let _ = Program::start(failing).wait().expect(1);
    let _ = Program::start(job_pod(&scratch, &east)).wait().expect(1);
    assert_eq!(scratch.runs().len(), 1);
}

#[test]
fn slow_the_example_job_resumes_in_its_next_pod() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    let Some(scratch) = set_up(&east) else { return };
    let start = || {
        let mut command = job_pod(&scratch, &east);
        command.env("SHAPED_GATE", scratch.path().join("gate"));
        command.env("MULTIBEAM_TRACE", scratch.path().join("%c.trace"));
        Program::start(command)
    };
    let first = start();
    scratch.wait_for_a_spec("in-cluster");
    first.signal(Signal::SIGTERM);
    let _ = first.wait().expect(2);
    scratch.write("gate.parallel", "");
    scratch.write("gate.serial", "");
    let _ = start().wait().expect(0);
    // A pod may also be evicted just after its run has ended.
    let _ = start().wait().expect(0);
    assert_eq!(scratch.runs().len(), 1);
    assert_eq!(scratch.results().target("v1.36.2")["specs"]["states"]["passed"], 402);
}
