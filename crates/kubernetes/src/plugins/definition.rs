//! Reads and checks the YAML file that defines a plugin in Sonobuoy's format.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::api::core::v1::{Container, PodSpec, Volume};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use serde_saphyr::DuplicateKeyPolicy;

/// The maximum length of a plugin's name. The name is used as a label value, which has this limit.
const MAX_NAME_BYTES: usize = 63;

/// A parsed plugin definition. Pod fragments stay raw JSON, to preserve the fields of any Kubernetes release.
#[derive(Clone, Serialize, Deserialize)]
pub struct PluginDefinition {
    /// The settings under `sonobuoy-config`.
    pub config: Config,
    pub(super) container: Value,
    /// The `podSpec`; null if the file has none.
    pub(super) pod: Value,
    pub(super) volumes: Vec<Value>,
    pub(super) config_map: BTreeMap<String, String>,
}

/// The `sonobuoy-config` section of a plugin definition. Unknown keys are ignored, as in Sonobuoy.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Config {
    /// The plugin's name.
    pub plugin_name: String,
    /// `Job` or `DaemonSet`, in upper or lower case.
    pub driver: String,
    /// The format of its results.
    pub result_format: String,
    /// The names of the files with test results. If empty, files are chosen by extension.
    pub result_files: Vec<String>,
    /// Plugins run in ascending order of this number. Those with the same number run concurrently.
    pub order: i64,
    /// Whether the plugin's pods should be left in the cluster after it finishes.
    pub skip_cleanup: bool,
}

/// A plugin definition is invalid.
#[derive(Debug, thiserror::Error)]
pub enum DefinitionError {
    /// The text is not YAML.
    #[error("expected YAML: {0}")]
    Yaml(String),
    /// A key is missing.
    #[error("expected a plugin in Sonobuoy's format, but there is no {0}")]
    Missing(&'static str),
    /// A value has the wrong type.
    #[error("in {key}: {why}")]
    Type {
        /// The top-level key whose section has the error.
        key: &'static str,
        /// The actual and the expected type.
        why: String,
    },
    /// The plugin's driver is unknown.
    #[error("expected Job or DaemonSet as sonobuoy-config.driver, got {0:?}")]
    Driver(String),
    /// Kubernetes does not accept the plugin's name.
    #[error(
        "expected up to {MAX_NAME_BYTES} lower-case letters, digits, dots, and dashes as sonobuoy-config.plugin-name, got {0:?}"
    )]
    Name(String),
}

impl PluginDefinition {
    /// Reads the first document of a text, as Sonobuoy does.
    ///
    /// # Errors
    /// If the text is not a valid plugin definition.
    pub fn parse(text: &str) -> Result<Self, DefinitionError> {
        // Disable snippets, because the lines around an error may contain secrets.
        let options = serde_saphyr::options! {
            legacy_octal_numbers: true, duplicate_keys: DuplicateKeyPolicy::LastWins, with_snippet: false,
        };
        let documents: Vec<Value> = serde_saphyr::from_str_multiple_with_options(text, options)
            .map_err(|error| DefinitionError::Yaml(error.to_string()))?;
        let mut root = documents.into_iter().next().unwrap_or_default();
        drop_nulls(&mut root);
        let config: Config = parse_section(&root, "sonobuoy-config")?
            .ok_or(DefinitionError::Missing("sonobuoy-config"))?;
        let container: Container =
            parse_section(&root, "spec")?.ok_or(DefinitionError::Missing("spec"))?;
        parse_section::<PodSpec>(&root, "podSpec")?;
        parse_section::<Vec<Volume>>(&root, "extra-volumes")?;
        if container.image.is_none_or(|image| image.is_empty()) {
            return Err(DefinitionError::Missing("spec.image"));
        }
        if !["job", "daemonset"].contains(&config.driver.to_lowercase().as_str()) {
            return Err(DefinitionError::Driver(config.driver));
        }
        if !is_valid_plugin_name(&config.plugin_name) {
            return Err(DefinitionError::Name(config.plugin_name));
        }
        Ok(Self {
            config,
            container: root["spec"].clone(),
            pod: root["podSpec"].clone(),
            volumes: parse_section(&root, "extra-volumes")?.unwrap_or_default(),
            config_map: parse_section(&root, "config-map")?.unwrap_or_default(),
        })
    }

    /// The definition in the form of its file.
    pub fn to_document(&self) -> Value {
        json!({
            "config-map": self.config_map, "extra-volumes": self.volumes, "podSpec": self.pod,
            "sonobuoy-config": self.config, "spec": self.container,
        })
    }

    /// Whether the plugin runs one pod on each node, rather than a single pod.
    pub fn is_daemon_set(&self) -> bool {
        self.config.driver.eq_ignore_ascii_case("daemonset")
    }

    /// Whether the plugin's pods use the host network.
    pub fn has_host_network(&self) -> bool {
        self.pod["hostNetwork"] == true || self.pod.is_null() && self.is_daemon_set()
    }

    /// The image of the plugin's main container, as it is written.
    pub fn image(&self) -> &str {
        self.container["image"].as_str().unwrap_or_default()
    }

    /// Sets an environment variable in all of the plugin's containers. An empty value removes it.
    pub fn set_env_var(&mut self, name: &str, value: &str) {
        let others = self.pod.get_mut("containers").and_then(Value::as_array_mut);
        for container in others.into_iter().flatten().chain([&mut self.container]) {
            let variables = array_mut(container, "env");
            let index = variables.iter().position(|variable| variable["name"] == name).unwrap_or(0);
            variables.retain(|variable| variable["name"] != name);
            if !value.is_empty() {
                // Keep the position, because a variable can only reference earlier ones.
                variables.insert(index, json!({"name": name, "value": value}));
            }
        }
    }

    /// The names and values of the variables in all of its containers.
    pub fn env_vars(&self) -> impl Iterator<Item = (&str, &str)> {
        let others =
            array_items(&self.pod["containers"]).chain(array_items(&self.pod["initContainers"]));
        let variables =
            others.chain([&self.container]).flat_map(|container| array_items(&container["env"]));
        variables.filter_map(|entry| Some((entry["name"].as_str()?, entry["value"].as_str()?)))
    }
}

impl fmt::Debug for PluginDefinition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The other fields may contain secrets.
        f.debug_struct("Definition").field("config", &self.config).finish_non_exhaustive()
    }
}

fn parse_section<T: DeserializeOwned>(
    root: &Value,
    key: &'static str,
) -> Result<Option<T>, DefinitionError> {
    Option::deserialize(&root[key])
        .map_err(|error| DefinitionError::Type { key, why: error.to_string() })
}

/// Removes the keys without a value, which Go treats as missing.
fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(object) => {
            object.retain(|_, value| !value.is_null());
            object.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

fn is_valid_plugin_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_part = |part: &str| {
        part.starts_with(is_plain)
            && part.ends_with(is_plain)
            && part.chars().all(|c| is_plain(c) || c == '-')
    };
    name.len() <= MAX_NAME_BYTES && name.split('.').all(is_part)
}

/// The items of a list that may be missing.
pub(super) fn array_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The array under `key`, which is created if it is missing.
pub(super) fn array_mut<'a>(object: &'a mut Value, key: &str) -> &'a mut Vec<Value> {
    if !object[key].is_array() {
        object[key] = json!([]);
    }
    object[key].as_array_mut().expect("it was just made a list")
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "sonobuoy-config: {driver: job, plugin-name: a, source_url: x, order: }\n";

    #[test]
    fn a_definition_is_read_as_go_reads_it() {
        let rest = "spec: {image: i, env: , newField: yes}\nextra-volumes: [{name: v, secret: {defaultMode: 0755}}]\n---\n";
        let definition = PluginDefinition::parse(&format!("---\n{HEAD}{rest}")).unwrap();
        assert_eq!(definition.container, json!({"image": "i", "newField": true}));
        assert_eq!(definition.volumes[0]["secret"]["defaultMode"], 0o755);
    }

    #[test]
    fn mistakes_are_named() {
        let with = |from: &str, to: &str| format!("{HEAD}spec: {{image: i}}").replace(from, to);
        for (text, expected_message) in [
            (String::new(), "there is no sonobuoy-config"),
            ("- a".to_owned(), "there is no sonobuoy-config"),
            ("a: [hunter2".to_owned(), "expected YAML"),
            (with("spec", "spek"), "there is no spec"),
            (with("image", "name"), "there is no spec.image"),
            (with("job", "Deployment"), "expected Job or DaemonSet"),
            (with("name: a", "name: ../a"), "lower-case letters"),
            (with("image: i", "image: i, env: [a]"), "in spec: invalid type"),
            (with("spec:", "podSpec: {containers: [1]}\nspec:"), "in podSpec: invalid type"),
        ] {
            let error = PluginDefinition::parse(&text).unwrap_err().to_string();
            assert!(
                error.contains(expected_message) && !error.contains("hunter2"),
                "{text}: {error}"
            );
        }
    }

    #[test]
    fn a_variable_is_replaced_added_or_removed() {
        let spec = "spec: {image: i, env: [{name: A, value: a}, {name: B, value: b}, {name: C, value: c}]}";
        let mut definition = PluginDefinition::parse(&format!("{HEAD}{spec}")).unwrap();
        for (name, value) in [("C", "new"), ("A", ""), ("D", "d")] {
            definition.set_env_var(name, value);
        }
        assert_eq!(Vec::from_iter(definition.env_vars()), [("D", "d"), ("B", "b"), ("C", "new")]);
    }
}
