//! The files of Sonobuoy: what `gen` prints, and what `--config`, `--file`, and `--plugin` read.

use multibeam_switching::translate::Host as _;
use multibeam_switching::{Action, Request};
use serde_json::{Value, json};

use super::FakeHost;

impl FakeHost {
    fn printed(&self, line: &str) -> String {
        let Action::Print(text) = self.request(line).unwrap().action else {
            panic!("{line} prints nothing")
        };
        text
    }

    /// The native command, the namespace, and the notes.
    fn run(&self, line: &str) -> Result<(String, String, String), String> {
        let Request { action: Action::Run { native, .. }, place, notes } = self.request(line)?
        else {
            panic!("{line} is no run")
        };
        Ok((native.to_string(), place.namespace, notes.join("\n")))
    }
}

#[test]
fn a_generated_file_runs_as_the_flags_that_made_it() {
    let host = FakeHost::default();
    host.put("lasting", "gcRegistry: r/k\n");
    for flags in [
        "",
        "-m certified-conformance -n mine",
        "-m certified-conformance --e2e-parallel=true",
        "-m quick -p e2e",
        "-m conformance-lite --systemd-logs-image r/j:1",
        "--e2e-focus 'a: b # c' --e2e-skip= --e2e-parallel=true",
        "--e2e-skip= --e2e-parallel=true",
        "--e2e-docker-config-file 'a b/d.json'",
        "--e2e-parallel=false --plugin-env e2e.A=010 --plugin-env 'e2e.E2E_EXTRA_ARGS=--num-nodes=2 --x=y'",
        "--e2e-repo-config lasting --e2e-docker-config-file d.json --ssh-key key",
        "--kube-conformance-image r.example/k/conformance:v1.35.1",
    ] {
        let flags = format!("{flags} --timeout 60 --kubernetes-version v1.36.2");
        host.put("gen.yaml", &host.printed(&format!("sonobuoy gen {flags}")));
        let (direct, from_file) = (
            host.run(&format!("sonobuoy run {flags}")).unwrap(),
            host.run("sonobuoy run -f gen.yaml").unwrap(),
        );
        assert_eq!((from_file.0, from_file.1), (direct.0, direct.1), "{flags}");
        assert_eq!(host.read("lasting".as_ref()).unwrap(), "gcRegistry: r/k\n");
    }
}

#[test]
fn gen_says_that_its_output_is_not_for_kubectl() {
    let Request { action: Action::Print(text), notes, .. } =
        FakeHost::default().request("sonobuoy gen").unwrap()
    else {
        panic!()
    };
    assert!(
        text.lines().next().unwrap().contains("not for `kubectl apply`")
            && notes[0].contains("not for `kubectl apply`")
    );
    // Scripts edit these lines.
    for line in [
        "\"timeoutseconds\":21600",
        "  image: registry.k8s.io/conformance:v1.36.2\n",
        "- name: E2E_FOCUS\n",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
}

#[test]
fn edits_of_a_generated_file_are_honoured_reported_or_refused() {
    let host = FakeHost::default();
    let file = host.printed("sonobuoy gen -p e2e --e2e-focus FIRST");
    let append = |object: &str| format!("{file}---\n{object}\n");
    for (edited, expected) in [
        (file.replace("FIRST", "second"), Ok("--focus second ")),
        (file.replace("21600", "90"), Ok("--timeout 90s ")),
        (file.replace("registry.k8s.io/", "r.example/k/"), Ok("MULTIBEAM_REGISTRY=r.example/k ")),
        (file.replace("value: auto", "value: 'false'"), Ok("--processes 1 ")),
        (file.replace('\n', "\r\n"), Ok("--focus FIRST ")),
        (file.replace("CriticalAddonsOnly", "mine"), Ok("podSpec.tolerations of the plugin e2e")),
        (file.replace("\"QPS\":30", "\"QPS\":5"), Ok("the key QPS")),
        (file.replace("/run_e2e.sh", "/mine.sh"), Ok("because of its spec.command")),
        (append("{kind: Pod, metadata: {name: sonobuoy}}"), Ok("the Pod sonobuoy")),
        (append("{kind: NetworkPolicy, metadata: {name: open}}"), Err("the NetworkPolicy open")),
        (
            append("{kind: ClusterRoleBinding, metadata: {name: mine}}"),
            Err("the ClusterRoleBinding mine"),
        ),
        (
            file.replace("result-format: junit", "result-format: raw"),
            Ok("sonobuoy-config.result-format"),
        ),
        (append("{kind: ConfigMap, metadata: {name: more}}"), Err("the ConfigMap more")),
        (file.replace("clusterAdmin", "clusterRead"), Err("clusterRead")),
    ] {
        assert_ne!(edited, file, "{expected:?}");
        host.put("gen.yaml", &edited);
        match (host.run("sonobuoy run -f gen.yaml --wait"), expected) {
            (Ok((command, _, notes)), Ok(part)) => {
                assert!(format!("{command} {notes}").contains(part), "{part}: {command} {notes}")
            }
            (Err(error), Err(part)) => assert!(error.contains(part), "{part}: {error}"),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn flags_apply_to_the_plugin_that_is_named_e2e() {
    let host = FakeHost::default();
    let file = host.printed("sonobuoy gen plugin e2e -m certified-conformance");
    host.put("e2e.yaml", &file);
    for (flags, expected) in [
        ("", "run --mode certified-conformance --suite v1.36.2 "),
        ("-m quick", "run --mode quick "),
        ("--e2e-focus a --plugin-env e2e.A=b", "run --focus a --suite v1.36.2 --env 'A=b' "),
    ] {
        let (command, ..) = host.run(&format!("sonobuoy run -p e2e.yaml {flags}")).unwrap();
        assert!(command.contains(expected), "{flags}: {command}");
    }
    host.put("e2e.yaml", &file.replace("value: auto", "value: 'false'"));
    let (command, _, notes) =
        host.run("sonobuoy run -p e2e.yaml -m certified-conformance").unwrap();
    assert!(
        command.contains("--processes 1 ") && notes.contains("one at a time"),
        "{command} {notes}"
    );
    // Another image runs in a pod, and gets the same variables.
    host.put(
        "e2e.yaml",
        &file
            .replace("registry.k8s.io/conformance:v1.36.2", "localhost/ours:$SONOBUOY_K8S_VERSION"),
    );
    let (command, _, notes) = host
        .run("sonobuoy run -p e2e.yaml --e2e-focus 'host IP' --kubernetes-version v1.30.0")
        .unwrap();
    assert!(
        command.contains("--plugin temporary") && notes.contains("spec.image"),
        "{command} {notes}"
    );
    let plugin: Value = serde_json::from_str(&host.read("temporary".as_ref()).unwrap()).unwrap();
    assert_eq!(plugin["spec"]["image"], "localhost/ours:v1.30.0");
    assert!(
        plugin["spec"]["env"]
            .as_array()
            .unwrap()
            .contains(&json!({"name": "E2E_FOCUS", "value": "host IP"}))
    );
}

#[test]
fn a_configuration_gives_defaults_and_selects_plugins() {
    let host = FakeHost::default();
    let run = |config: &str, flags: &str| {
        host.put("c.json", config);
        host.run(&format!("sonobuoy run --config c.json -m quick {flags}"))
    };
    let command = |rest: &str| format!("multibeam run --mode quick {rest} -- '--provider=local'");
    let (usual, none) = ("sonobuoy".to_owned(), String::new());
    assert_eq!(
        run(r#"{"Plugins": [{"name": "e2e"}]}"#, ""),
        Ok((command("--snapshot"), usual.clone(), none.clone()))
    );
    let config = r#"{"namespace": "mine", "server": {"TimeoutSeconds": 5}}"#;
    assert_eq!(
        run(config, "-p e2e"),
        Ok((command("--timeout 5s --snapshot"), "mine".to_owned(), none.clone()))
    );
    assert_eq!(
        run(config, "-p e2e --timeout 7 -n other"),
        Ok((command("--timeout 7s --snapshot"), "other".to_owned(), none.clone()))
    );
    let generated = host.printed("sonobuoy gen config");
    assert_eq!(
        run(&generated, "-p e2e"),
        Ok((command("--timeout 21600s --snapshot"), usual, none))
    );
    assert_eq!(
        run(r#"{"Resources": []}"#, "").unwrap().2,
        "the key Resources has no effect in Multibeam"
    );
    for (config, flags, named) in [
        (r#"{"Plugins": [{"name": "other"}]}"#, "", "other"),
        (r#"{"Plugins": ["e2e"]}"#, "", "Plugins"),
        (r#"{"ImagePullSecrets": "s"}"#, "-p mine.yaml", "ImagePullSecrets"),
        (r#"{"SkipPlugins": true}"#, "", "without tests"),
    ] {
        assert!(run(config, flags).unwrap_err().contains(named), "{config}");
    }
}

#[test]
fn an_edited_journal_plugin_runs_in_a_pod_or_is_reported() {
    let host = FakeHost::default();
    let file = host.printed("sonobuoy gen plugin systemd-logs");
    let with_script = |rest: &str| {
        file.replace(
            "- /get_systemd_logs.sh",
            &format!("- /bin/sh\n  - -c\n  - '/get_systemd_logs.sh{rest}'"),
        )
    };
    for (edited, expected) in [
        (with_script(r#"; while true; do echo "Done."; sleep 3600; done"#), "--journal-pod"),
        (with_script(" && sleep 3600"), "--journal-pod"),
        (with_script("; /my_check.sh"), "--plugin "),
        (file.replace("CHROOT_DIR", "LOG_MINUTES"), "LOG_MINUTES in spec.env"),
    ] {
        assert_ne!(edited, file);
        host.put("j.yaml", &edited);
        let (command, _, notes) = host.run("sonobuoy run -p e2e -p j.yaml").unwrap();
        assert!(format!("{command} {notes}").contains(expected), "{expected}: {command} {notes}");
    }
}

#[tokio::test]
async fn a_refused_file_names_the_namespace_of_its_run() {
    let host = FakeHost::default();
    host.put("gen.yaml", r#"{kind: Secret, metadata: {name: s}}
---
{kind: ConfigMap, metadata: {name: sonobuoy-config-cm}, data: {config.json: '{"Namespace": "ci"}'}}"#);
    host.put("c.json", r#"{"Namespace": "ci", "Server": 1}"#);
    for line in ["run -f gen.yaml -n other", "run --config c.json"] {
        let args = Vec::from_iter(line.split(' ').map(str::to_owned));
        let refusal = multibeam_switching::translate::sonobuoy(&args, &host).await.unwrap_err();
        assert_eq!(refusal.run.unwrap().namespace, "ci", "{line}");
    }
}
