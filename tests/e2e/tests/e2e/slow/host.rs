//! Which settings, tools, and libraries suites inherit from their host.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, program_path, suites};
use serde_json::json;

use crate::support::lab::{Cluster, Lab, shaped, target};

/// Variables that a user may have set for kubectl. Kubernetes' suite must not inherit them.
const PERSONAL_VARIABLES: [&str; 5] =
    ["KUBERC", "KUBECTL_EXTERNAL_DIFF", "KUBE_FEATURE_WatchListClient", "LC_ALL", "KUBECTL_KYAML"];
/// Variables for logins and proxies, which suites must inherit.
const INHERITED_VARIABLES: [&str; 4] = ["HOME", "KUBECACHEDIR", "AWS_PROFILE", "NO_PROXY"];

/// Wraps a suite in a script that records its arguments, environment, and libraries, except during discovery.
fn recording_wrapper(scratch: &Scratch, suite: &Path) -> PathBuf {
    let script = format!(
        r#"#!/bin/sh
# A suite only gets the flag num-nodes if it has that word.
case "$MULTIBEAM_CLUSTER" in ?*) {{ echo "$*"; env; cat "$KUBERC" /proc/$$/maps; }} >> {}/noted 2>&1 ;; esac
for arg; do shift; [ "$arg" = --minStartupPods=-1 ] || set -- "$@" "$arg"; done
exec {} "$@"
"#,
        scratch.path().display(),
        suite.display()
    );
    let path = scratch.write("suite.test", &script);
    fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    path
}

fn read_recording(scratch: &Scratch) -> String {
    fs::read_to_string(scratch.path().join("noted")).unwrap()
}

/// A run of the kubectl specs of the shaped suite.
fn kubectl_specs(scratch: &Scratch, cluster: &Cluster<'_>) -> RunFile {
    shaped(2000)
        .set(
            &["suite", "binary"],
            recording_wrapper(scratch, &suites::shaped(suites::KUBERNETES)).to_str(),
        )
        .set(&["suite", "focus"], json!(["Kubectl (diff|version)"]))
        .target_json(target("t", &[cluster]))
}

fn run(scratch: &Scratch, file: RunFile, prepare: impl FnOnce(&mut Command)) -> ProgramOutput {
    scratch.run_file("run.yaml", file);
    let mut command = scratch.multibeam(["run", "--plain", "-f", "run.yaml"]);
    prepare(&mut command);
    Program::start(command).wait()
}

fn set_user_variables(command: &mut Command) {
    command.envs(PERSONAL_VARIABLES.iter().chain(&INHERITED_VARIABLES).map(|name| (name, "mine")));
}

#[test]
fn only_the_suite_of_kubernetes_loses_the_settings_of_the_user() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    let _ = run(
        &scratch,
        kubectl_specs(&scratch, &east).env("KUBECTL_KYAML", "set"),
        set_user_variables,
    )
    .expect(0);
    let has = |text: &str, name: &str| text.contains(&format!("\n{name}=mine\n"));
    let recording = read_recording(&scratch);
    assert_eq!(PERSONAL_VARIABLES.map(|name| has(&recording, name)), [false; 5]);
    assert_eq!(INHERITED_VARIABLES.map(|name| has(&recording, name)), [true; 4]);
    assert!(
        recording.contains("\nKUBECTL_KYAML=set\n") && recording.contains("\nkind: Preference\n")
    );

    let scratch = Scratch::new();
    let other = RunFile::new(&recording_wrapper(&scratch, &suites::zoo(suites::KUBERNETES)));
    let other = other.set(&["suite", "focus"], json!(["Names"])).target("t", &["a"]);
    // Some of these specs fail on purpose.
    let _ = run(&scratch, other, set_user_variables).expect(1);
    assert_eq!(PERSONAL_VARIABLES.map(|name| has(&read_recording(&scratch), name)), [true; 5]);
}

#[test]
fn a_kubectl_that_accepts_no_other_kuberc_gets_none() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    for (version, is_off) in [("v1.34.3", true), ("v1.35.0", false)] {
        let scratch = Scratch::new();
        fs::create_dir(scratch.path().join(".kube")).unwrap();
        scratch.write(".kube/kuberc", "");
        let kubectl =
            scratch.write("kubectl", &format!("#!/bin/sh\necho Client Version: {version}"));
        fs::set_permissions(kubectl, Permissions::from_mode(0o755)).unwrap();
        let file = kubectl_specs(&scratch, &east)
            .set(&["suite", "args"], json!(["--kubectl-path=./kubectl"]));
        let _ = run(&scratch, file, |command| _ = command.env("HOME", scratch.path())).expect(0);
        assert_eq!(read_recording(&scratch).contains("\nKUBERC=off\n"), is_off, "{version}");
    }
}

#[test]
fn missing_programs_are_named_before_the_run() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    let output =
        run(&scratch, kubectl_specs(&scratch, &east).env("PATH", "/nowhere"), |_| {}).expect(0);
    let doctor = scratch.run(["doctor", "--json", "-f", "run.yaml"]).stdout;
    for message in
        ["not found on this host: `diff`", "diffutils", "not found on this host: `kubectl`"]
    {
        assert_eq!(output.stderr.matches(message).count(), 1, "{}", output.stderr);
        assert!(doctor.contains(message), "{doctor}");
    }
}

/// A copy of a program in which a name is replaced. `None` if it has no such name, because it is static.
fn patched(scratch: &Scratch, program: &Path, old: &str, new: &str) -> Option<PathBuf> {
    let copy = scratch.path().join("patched");
    assert!(Command::new("strip").arg("-o").arg(&copy).arg(program).status().unwrap().success());
    let bytes = fs::read(&copy).unwrap();
    let offset =
        bytes.windows(old.len()).take(1 << 20).position(|window| window == old.as_bytes())?;
    // `dd` writes the copy: a child of this process could inherit the open file, and keep the copy from being executed.
    let mut dd = Command::new("dd");
    dd.arg(format!("if={}", scratch.write("name", new).display()))
        .arg(format!("of={}", copy.display()));
    assert!(
        dd.args(["bs=1", "conv=notrunc", "status=none", &format!("seek={offset}")])
            .status()
            .unwrap()
            .success()
    );
    Some(copy)
}

#[test]
fn a_suite_for_another_c_library_is_refused_with_a_hint() {
    for (old, new, message) in
        [("/ld-linux", "/ld-other", "needs the loader"), ("GLIBC_2.", "GLIBC_9.", "GLIBC_9.")]
    {
        let scratch = Scratch::new();
        let suite = patched(&scratch, Path::new("/bin/sleep"), old, new).unwrap();
        let by_file = run(&scratch, RunFile::new(&suite).target("t", &["a"]), |_| {});
        for output in [by_file, scratch.run(["run", "--suite", suite.to_str().unwrap()])] {
            let text = output.expect(3).stderr;
            assert!(text.contains(message) && text.contains("--in-cluster"), "{text}");
        }
    }
}

#[test]
fn the_suite_does_not_wait_for_the_pods_of_a_lost_node() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    // The node is lost after the run has looked at the cluster.
    east.server.on(|request, objects| {
        if request.method == "POST" && request.path.ends_with("/leases") {
            let conditions = json!([{"type": "Ready", "status": "Unknown"}]);
            let ready = json!([{"type": "Ready", "status": "True"}]);
            objects.put("/api/v1/nodes/usable", json!({"status": {"conditions": ready}}));
            objects.put("/api/v1/nodes/lost", json!({"status": {"conditions": conditions}}));
            let pod = json!({"spec": {"nodeName": "lost", "containers": []}});
            objects.put("/api/v1/namespaces/kube-system/pods/proxy", pod);
        }
        None
    });
    let file = kubectl_specs(&scratch, &east)
        .set(&["suite", "args"], json!(["--allowed-not-ready-nodes=1"]));
    let _ = run(&scratch, file, |_| {}).expect(0);
    assert!(read_recording(&scratch).contains("--minStartupPods=-1"));

    let scratch = Scratch::new();
    let _ = run(&scratch, kubectl_specs(&scratch, &east), |_| {}).expect(0);
    assert!(read_recording(&scratch).contains("--allowed-not-ready-nodes=1 --minStartupPods=-1"));
}

/// Process 1 counts the nodes by itself, and tells no other process.
#[test]
fn the_other_processes_get_num_nodes_unless_the_user_sets_it() {
    let lab = Lab::new();
    let east = lab.cluster("east");
    east.server.on(|request, objects| {
        if request.method == "POST" && request.path.ends_with("/leases") {
            let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
            for (name, is_cordoned) in [("a", false), ("b", false), ("c", true)] {
                let node = json!({"spec": {"unschedulable": is_cordoned}, "status": status});
                objects.put(&format!("/api/v1/nodes/{name}"), node);
            }
        }
        None
    });
    let num_nodes_flags = |args: &[&str]| {
        let scratch = Scratch::new();
        let file = kubectl_specs(&scratch, &east).set(&["suite", "args"], json!(args));
        let _ = run(&scratch, file, |_| {}).expect(0);
        let text = read_recording(&scratch);
        let flags = text.split_whitespace().filter(|word| word.starts_with("--num-nodes"));
        flags.map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(num_nodes_flags(&[]), ["--num-nodes=2"]);
    assert_eq!(num_nodes_flags(&["--num-nodes=7"]), ["--num-nodes=7"; 2]);
}

/// The `multibeam` binary needs a library that only this host has, as if its glibc were newer than that of the pods.
#[test]
fn the_binary_brings_the_libraries_that_its_pods_lack() {
    let lab = Lab::new();
    let (east, scratch) = (lab.cluster("east"), Scratch::new());
    east.server.run_pods();
    let Some(program) = patched(&scratch, &program_path(), "libgcc_s.so", "libnewer.so") else {
        return multibeam_fixtures::skip("the program is static", "MULTIBEAM_LIBRARY_TESTS");
    };
    let maps = fs::read_to_string("/proc/self/maps").unwrap();
    let library = maps.split_whitespace().find(|word| word.contains("/libgcc_s")).unwrap();
    symlink(library, scratch.path().join("libnewer.so.1")).unwrap();
    assert!(!Command::new(&program).arg("--version").output().unwrap().status.success());
    scratch.set_program(&program);
    let file = kubectl_specs(&scratch, &east).without_binary();
    let file = file.set(&["pods"], json!({"suite": scratch.path().join("suite.test")}));

    // The pod's copy installs itself elsewhere, while a spec runs.
    let install_command = r#"[ -z "$MULTIBEAM_CLUSTER" ] || [ -e again ] || { mkdir again && "$HOME/multibeam" install again; }"#;
    let script = fs::read_to_string(scratch.path().join("suite.test")).unwrap();
    scratch.write("suite.test", &script.replace("\nexec ", &format!("\n{install_command}\nexec ")));
    let _ =
        run(&scratch, file, |command| _ = command.env("LD_LIBRARY_PATH", scratch.path())).expect(0);
    assert_eq!(scratch.results().report("t").count("passed"), 2);
    let recording = read_recording(&scratch);
    assert!(!recording.contains("multibeam.lib") && !recording.contains("\nLD_"), "{recording}");

    // That copy starts itself again for a run in the background, and as a guard.
    let scratch_of_copy = Scratch::new();
    scratch_of_copy.set_program(&scratch.path().join("again/multibeam"));
    scratch_of_copy
        .run_file("run.yaml", scratch_of_copy.gated(kubectl_specs(&scratch_of_copy, &east)));
    let run = scratch_of_copy.run(["run", "--detach", "-f", "run.yaml"]).expect(0).stdout;
    let attached = scratch_of_copy.start(["attach", "--plain", run.trim()]);
    attached.wait_for_output("following run");
    scratch_of_copy.open_gate();
    let _ = attached.wait().expect(0);
}
