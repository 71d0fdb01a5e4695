//! Sonobuoy's configuration file, as `gen config` prints it and `--config` reads it.

use multibeam_kubernetes::plugins::SERVICE_ACCOUNT_NAME;
use multibeam_run_format::export::sonobuoy::SONOBUOY_VERSION;
use multibeam_support::error::Error;
use serde_json::{Map, Value, json};

use super::flags::Flags;

/// Sonobuoy's time limit for a plugin.
const DEFAULT_TIMEOUT_SECONDS: u64 = 21_600;

/// The keys of a configuration that decide the run, and have no flag.
#[derive(Debug, Default)]
pub(super) struct Config {
    /// If present, only the plugins with these names run.
    pub(super) plugins: Option<Vec<String>>,
    pub(super) has_pull_secret: bool,
}

impl Config {
    /// Reads a configuration. Keys that have a flag become its default. As in Go, the case of a key does not matter.
    pub(super) fn read(text: &str, flags: &mut Flags) -> Result<Self, Error> {
        let mut settings: Map<String, Value> = serde_json::from_str(text)
            .map_err(|error| Error::input("expected an object in JSON").caused_by(error))?;
        let mut config = Self::default();
        let usual = Self::default().to_document("sonobuoy", None);
        let mut default_to = |flag, value: Value| {
            flags.default_to(
                flag,
                vec![value.as_str().map_or_else(|| value.to_string(), str::to_owned)],
            );
        };
        for (key, flag) in [
            ("Namespace", "namespace"),
            ("AggregatorPermissions", "aggregator-permissions"),
            ("ServiceAccountName", "service-account-name"),
            ("ExistingServiceAccount", "existing-service-account"),
            ("E2EDockerConfigFile", "e2e-docker-config-file"),
        ] {
            take(&mut settings, key)
                .filter(|value| *value != usual[key])
                .into_iter()
                .for_each(|value| default_to(flag, value));
        }
        let mut server = match take(&mut settings, "Server") {
            None => Map::new(),
            Some(Value::Object(server)) => server,
            Some(_) => return Err(Error::input("expected an object for Server")),
        };
        take(&mut server, "timeoutseconds")
            .into_iter()
            .for_each(|seconds| default_to("timeout", seconds));
        config.plugins = take(&mut settings, "Plugins").map(plugin_names).transpose()?;
        if take(&mut settings, "SkipPlugins").is_some() {
            config.plugins = Some(Vec::new());
        }
        config.has_pull_secret = take(&mut settings, "ImagePullSecrets").is_some();
        take(&mut settings, "Version");
        for (prefix, others, usual) in
            [("", settings, &usual), ("Server.", server, &usual["Server"])]
        {
            for (key, _) in others.iter().filter(|(key, value)| **value != usual[key]) {
                flags.note_no_effect(format!("the key {prefix}{key}"));
            }
        }
        Ok(config)
    }

    /// The configuration with all of Sonobuoy's usual keys, which scripts edit.
    pub(super) fn to_document(&self, namespace: &str, timeout_seconds: Option<u64>) -> Value {
        let plugins = self
            .plugins
            .as_ref()
            .map(|names| names.iter().map(|name| json!({"name": name})).collect::<Vec<_>>());
        json!({
            "Description": "DEFAULT", "UUID": "", "Version": SONOBUOY_VERSION, "ResultsDir": "/tmp/sonobuoy/results",
            "Resources": null, "Filters": {"Namespaces": ".*", "LabelSelector": ""},
            "Limits": {"PodLogs": {
                "Namespaces": "kube-system", "SonobuoyNamespace": true, "FieldSelectors": [], "LabelSelector": "",
                "Previous": false, "SinceSeconds": null, "SinceTime": null, "Timestamps": false, "TailLines": null,
                "LimitBytes": null,
            }},
            "QPS": 30, "Burst": 50,
            "Server": {
                "bindaddress": "0.0.0.0", "bindport": 8080, "advertiseaddress": "",
                "timeoutseconds": timeout_seconds.unwrap_or(DEFAULT_TIMEOUT_SECONDS),
            },
            "Plugins": plugins, "PluginSearchPath": ["./plugins.d", "/etc/sonobuoy/plugins.d", "~/sonobuoy/plugins.d"],
            "Namespace": namespace, "WorkerImage": format!("sonobuoy/sonobuoy:{SONOBUOY_VERSION}"),
            "ImagePullPolicy": "IfNotPresent", "ImagePullSecrets": "", "AggregatorPermissions": "clusterAdmin",
            "ServiceAccountName": SERVICE_ACCOUNT_NAME, "NamespacePSAEnforceLevel": "privileged",
            "ProgressUpdatesPort": "8099", "SecurityContextMode": "nonroot",
        })
    }
}

/// Removes a key, and returns its value unless that says nothing.
fn take(object: &mut Map<String, Value>, key: &str) -> Option<Value> {
    let found = object.keys().find(|other| other.eq_ignore_ascii_case(key))?.clone();
    object.remove(&found).filter(|value| ![Value::Null, json!(""), json!(false)].contains(value))
}

fn plugin_names(list: Value) -> Result<Vec<String>, Error> {
    let name = |mut entry: Map<String, Value>| Some(take(&mut entry, "name")?.as_str()?.to_owned());
    let entries: Option<Vec<Map<String, Value>>> = serde_json::from_value(list).ok();
    entries
        .and_then(|entries| entries.into_iter().map(name).collect())
        .ok_or_else(|| Error::input(r#"expected a list such as [{"name": "e2e"}] for Plugins"#))
}
