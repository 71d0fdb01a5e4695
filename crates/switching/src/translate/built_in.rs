//! The definitions of the plugins `e2e` and `systemd-logs`. Multibeam does their work itself, so it converts between
//! such a definition, which people generate and edit, and the settings of a run.

use multibeam_probe::state::{json_items, json_str};
use std::path::Path;

use multibeam_images::{OFFICIAL_REGISTRY, conformance_image_name};
use multibeam_kubernetes::plugins::{CONFIG_DIR, RELEASE_VARIABLE, default_pod_spec};
use multibeam_runner::Mode;
use multibeam_runner::suites::repo_list::REPO_LIST_ENV;
use multibeam_support::error::Error;
use serde_json::{Value, json};

use super::e2e::{
    ANY_PARALLELISM, E2eSettings, EXTRA_ARGS, FOCUS, PARALLEL, SEPARATOR, SKIP,
    parse_conformance_image,
};
use super::flags::Flags;
use super::host::Host;

pub(super) const E2E: &str = "e2e";
pub(super) const SYSTEMD_LOGS: &str = "systemd-logs";

/// The names of the conformance image's entry point.
const E2E_COMMANDS: [&str; 4] =
    ["/run_e2e.sh", "/gorunner", "kubeconformance", "/usr/local/bin/kubeconformance"];

/// The former name of the official registry.
const OLD_REGISTRY: &str = "k8s.gcr.io";

const JOURNAL_IMAGE: &str = "sonobuoy/systemd-logs:v0.4";
const JOURNAL_COMMAND: &str = "/get_systemd_logs.sh";

const RESULTS_MOUNT: &str = "results";
const RESULTS_DIR: &str = "/tmp/sonobuoy/results";

fn pod_spec(is_daemon_set: bool) -> Value {
    let mut spec = default_pod_spec(is_daemon_set);
    spec["containers"] = json!([]);
    spec["nodeSelector"] = json!({"kubernetes.io/os": "linux"});
    if !is_daemon_set {
        spec["restartPolicy"] = json!("Never");
    }
    spec
}

/// The definition of `e2e`, without variables.
pub(super) fn e2e_definition() -> Value {
    json!({
        "podSpec": pod_spec(false),
        "sonobuoy-config": {"driver": "Job", "plugin-name": E2E, "result-format": "junit"},
        "spec": {
            "command": [E2E_COMMANDS[0]],
            "image": conformance_image_name(OFFICIAL_REGISTRY, &format!("${RELEASE_VARIABLE}")),
            "imagePullPolicy": "IfNotPresent",
            "name": E2E,
            "volumeMounts": [{"mountPath": RESULTS_DIR, "name": RESULTS_MOUNT}],
        },
    })
}

/// The registry and the release of a conformance image. The release is `None` if it is that of the cluster.
fn conformance_image(image: &str) -> Option<(&str, Option<String>)> {
    match image.strip_suffix(&format!("/conformance:${RELEASE_VARIABLE}")) {
        Some(registry) => Some((registry, None)),
        None => parse_conformance_image(image).map(|(registry, release)| (registry, Some(release))),
    }
}

/// The text of the registry list that the value of its variable names in the definition's ConfigMap.
fn repo_list<'a>(definition: &'a Value, name: &str, value: &str) -> Option<&'a str> {
    if name != REPO_LIST_ENV {
        return None;
    }
    let file = value.strip_prefix(CONFIG_DIR)?.strip_prefix('/')?;
    definition["config-map"][file].as_str()
}

/// The first key in a definition of `e2e` that only a pod can honour.
pub(super) fn key_that_needs_pod(definition: &Value) -> Option<&'static str> {
    let pod = &definition["podSpec"];
    let container = &definition["spec"];
    let has_items = |list: &Value| !json_items(list).is_empty();
    let is_usual_mount =
        |mount: &Value| [RESULTS_MOUNT, "sonobuoy-e2e-vol"].contains(&json_str(&mount["name"]));
    let refers_to_pod = |variable: &Value| {
        let name = json_str(&variable["name"]);
        let value = json_str(&variable["value"]);
        let names_file = value.contains(&format!("{CONFIG_DIR}/"))
            && repo_list(definition, name, value).is_none();
        names_file
            || value.contains("$(") && name != FOCUS && name != SKIP
            || !variable["valueFrom"].is_null()
    };
    let is_usual_command =
        match json_items(&container["command"]).iter().map(json_str).collect::<Vec<_>>()[..] {
            [] => true,
            [command] => E2E_COMMANDS.contains(&command),
            _ => false,
        };
    let keys = [
        (
            "sonobuoy-config.driver",
            !json_str(&definition["sonobuoy-config"]["driver"]).eq_ignore_ascii_case("job"),
        ),
        ("spec.image", conformance_image(json_str(&container["image"])).is_none()),
        ("spec.command", !is_usual_command),
        ("spec.args", has_items(&container["args"])),
        ("spec.env", json_items(&container["env"]).iter().any(refers_to_pod)),
        ("spec.envFrom", has_items(&container["envFrom"])),
        ("spec.volumeMounts", !json_items(&container["volumeMounts"]).iter().all(is_usual_mount)),
        ("podSpec.containers", has_items(&pod["containers"])),
        ("podSpec.initContainers", has_items(&pod["initContainers"])),
    ];
    keys.into_iter().find_map(|(key, needs_pod)| needs_pod.then_some(key))
}

/// Reports the keys of a built-in plugin that differ from those of `usual`, and only concern its pod.
pub(super) fn note_pod_settings(definition: &Value, usual: &Value, flags: &mut Flags) {
    let name = json_str(&definition["sonobuoy-config"]["plugin-name"]);
    for section in ["podSpec", "sonobuoy-config", "spec"] {
        for (key, value) in definition[section].as_object().into_iter().flatten() {
            let is_read = ["args", "command", "driver", "env", "image", "name", "volumeMounts"]
                .contains(&key.as_str());
            let is_unset = [json!(0), json!(false), json!([])].contains(value)
                && usual[section][key].is_null();
            if !is_read && !is_unset && *value != usual[section][key] {
                flags.note_no_effect(format!("{section}.{key} of the plugin {name}"));
            }
        }
    }
}

/// The settings in a definition of `e2e`. `mode` gives the filters that it lacks.
pub(super) fn read_e2e(
    definition: &Value,
    mode: Mode,
    host: &impl Host,
) -> Result<E2eSettings, Error> {
    let mut e2e = E2eSettings::new(mode);
    for variable in json_items(&definition["spec"]["env"])
        .iter()
        .filter(|variable| variable["valueFrom"].is_null())
    {
        let name = json_str(&variable["name"]);
        let value = json_str(&variable["value"]);
        if let Some(list) = repo_list(definition, name, value) {
            e2e.set_env(name, host.write_lasting(list)?.to_string_lossy());
        } else if !is_set_by_sonobuoy(name) {
            e2e.set_env(name, value);
        }
    }
    let filters = e2e.filters();
    if filters[1].is_empty() && e2e.is_parallel() {
        // The image then leaves out the serial specs, which no mode does.
        e2e.mode = Mode::NonDisruptiveConformance;
        e2e.env.extend([FOCUS, SKIP].map(str::to_owned).into_iter().zip(filters));
    } else if let Some(mode) =
        Mode::ALL.into_iter().find(|mode| E2eSettings::new(*mode).filters() == filters)
    {
        e2e.mode = mode;
        e2e.env.retain(|name, _| name != FOCUS && name != SKIP);
    }
    let image = json_str(&definition["spec"]["image"]);
    match conformance_image(image) {
        Some((registry, release)) => {
            e2e.registry = (![OFFICIAL_REGISTRY, OLD_REGISTRY].contains(&registry))
                .then(|| registry.to_owned());
            e2e.release = release;
        }
        None => e2e.image = Some(image.to_owned()),
    }
    Ok(e2e)
}

/// Puts settings into a definition of `e2e`.
pub(super) fn write_e2e(
    mut e2e: E2eSettings,
    mut definition: Value,
    host: &impl Host,
) -> Result<Value, Error> {
    let [focus, skip] = e2e.filters();
    if e2e.is_parallel() && skip.is_empty() && e2e.filters() == E2eSettings::new(e2e.mode).filters()
    {
        // In a file, `true` would leave out the serial specs of this mode.
        e2e.set_env(PARALLEL, ANY_PARALLELISM);
    }
    for (name, value) in [("E2E_USE_GO_RUNNER", "true"), ("RESULTS_DIR", RESULTS_DIR)] {
        e2e.env.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    e2e.env.extend([(FOCUS.to_owned(), focus), (SKIP.to_owned(), skip)]);
    if let Some(path) =
        e2e.env.get_mut(REPO_LIST_ENV).filter(|path| !path.is_empty() && !path.contains("://"))
        && !json_items(&definition["spec"]["env"])
            .iter()
            .any(|variable| variable["value"] == **path)
    {
        let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy().into_owned();
        definition["config-map"][&name] = host.read(Path::new(path))?.into();
        *path = format!("{CONFIG_DIR}/{name}");
    }
    if !e2e.suite_args.is_empty() {
        let separator = e2e
            .env
            .get(SEPARATOR)
            .filter(|text| !text.is_empty())
            .map_or(" ", String::as_str)
            .to_owned();
        let given = e2e.env.remove(EXTRA_ARGS).filter(|args| !args.is_empty());
        let args: Vec<_> = given.into_iter().chain(e2e.suite_args.clone()).collect();
        e2e.set_env(EXTRA_ARGS, args.join(&separator));
    }
    let mut variables = json_items(&definition["spec"]["env"]).to_vec();
    for (name, value) in e2e.env {
        let variable = json!({"name": name, "value": value});
        match variables.iter_mut().find(|variable| variable["name"] == name) {
            Some(existing) => *existing = variable,
            None => variables.push(variable),
        }
    }
    definition["spec"]["env"] = variables.into();
    let tag = e2e.release.unwrap_or_else(|| format!("${RELEASE_VARIABLE}"));
    let official =
        || conformance_image_name(e2e.registry.as_deref().unwrap_or(OFFICIAL_REGISTRY), &tag);
    let image = e2e.image.unwrap_or_else(official);
    definition["spec"]["image"] = image.replace(&format!("${RELEASE_VARIABLE}"), &tag).into();
    Ok(definition)
}

/// The definition of `systemd-logs`.
pub(super) fn journal_definition(image: Option<&str>) -> Value {
    json!({
        "podSpec": pod_spec(true),
        "sonobuoy-config": {"driver": "DaemonSet", "plugin-name": SYSTEMD_LOGS, "result-format": "raw"},
        "spec": {
            "command": [JOURNAL_COMMAND],
            "env": [
                {"name": "CHROOT_DIR", "value": "/node"},
                {"name": "NODE_NAME", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}},
            ],
            "image": image.unwrap_or(JOURNAL_IMAGE),
            "imagePullPolicy": "IfNotPresent",
            "name": SYSTEMD_LOGS,
            "securityContext": {"privileged": true},
            "volumeMounts": [{"mountPath": "/node", "name": "root"}, {"mountPath": RESULTS_DIR, "name": RESULTS_MOUNT}],
        },
    })
}

/// Whether a definition that is named `systemd-logs` does nothing but collect journals, and then wait.
pub(super) fn collects_journals(definition: &Value) -> bool {
    let container = &definition["spec"];
    let words: Vec<_> = json_items(&container["command"])
        .iter()
        .chain(json_items(&container["args"]))
        .map(json_str)
        .collect();
    let ([script] | [_, "-c", script]) = words[..] else { return false };
    let only_waits = |step: &str| {
        let command = step.trim().trim_start_matches("do ").split(' ').next().unwrap_or_default();
        step.trim() == "while true" || ["", "echo", "sleep", "done"].contains(&command)
    };
    script.strip_prefix(JOURNAL_COMMAND).is_some_and(|rest| {
        !rest.contains(['$', '`', '>', '|']) && rest.split([';', '&', '\n']).all(only_waits)
    })
}

/// Reports the variables and mounts that were added to a definition of `systemd-logs`.
pub(super) fn note_journal_settings(definition: &Value, flags: &mut Flags) {
    let usual = journal_definition(None);
    note_pod_settings(definition, &usual, flags);
    for key in ["env", "volumeMounts"] {
        for name in json_items(&definition["spec"][key]).iter().map(|item| json_str(&item["name"]))
        {
            if !is_set_by_sonobuoy(name)
                && json_items(&usual["spec"][key]).iter().all(|item| item["name"] != name)
            {
                flags.note_no_effect(format!("{name} in spec.{key} of the plugin {SYSTEMD_LOGS}"));
            }
        }
    }
}

fn is_set_by_sonobuoy(variable: &str) -> bool {
    variable.starts_with("SONOBUOY") || ["RESULTS_DIR", "E2E_USE_GO_RUNNER"].contains(&variable)
}

/// The image in a definition of `systemd-logs`, unless it is Sonobuoy's, which Multibeam does not need.
pub(super) fn journal_image(definition: &Value) -> Option<String> {
    Some(json_str(&definition["spec"]["image"]).to_owned())
        .filter(|image| !image.starts_with("sonobuoy/systemd-logs:"))
}
