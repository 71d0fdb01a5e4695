//! Translates `sonobuoy gen plugin`: generates a plugin's YAML definition from flags.

use multibeam_run_format::export::sonobuoy::to_yaml;
use std::collections::BTreeMap;
use std::path::Path;

use multibeam_kubernetes::plugins::{PluginDefinition, default_pod_spec};
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use serde_json::{Value, json};

use super::flags::{Flags, invalid_value};
use super::host::Host;

/// The long name of a one-letter flag of `gen plugin`.
pub(super) fn long_name(letter: char) -> Option<&'static str> {
    let names = ["arg", "cmd", "env", "format", "image", "name", "type", "url"];
    let matching = names.into_iter().find(|name| name.starts_with(letter));
    matching.or((letter == 'D').then_some("description"))
}

/// The definition of a plugin in YAML.
pub(super) fn definition(flags: &mut Flags, host: &impl Host) -> Result<String, Error> {
    let (Some(name), Some(image)) = (flags.take_value("name"), flags.take_value("image")) else {
        return Err(Error::input("expected --name and --image for `sonobuoy gen plugin`"));
    };
    let driver = match flags.take_value("type") {
        None => "Job",
        Some(given) => ["Job", "DaemonSet"]
            .into_iter()
            .find(|driver| driver.eq_ignore_ascii_case(&given))
            .ok_or_else(|| invalid_value("job or daemonset", "type", &given))?,
    };
    let mut command = flags.take_values("cmd");
    if command.is_empty() {
        command.push("./run.sh".to_owned());
    }
    let mut plugin = json!({
        "config-map": take_config_map(flags, host)?,
        "podSpec": pod_spec(flags, driver == "DaemonSet")?,
        "sonobuoy-config": {
            "description": flags.take_value("description"),
            "driver": driver,
            "plugin-name": name,
            "result-format": flags.take_value("format").as_deref().unwrap_or("raw"),
            "source-url": flags.take_value("url"),
        },
        "spec": {
            "args": flags.take_values("arg"),
            "command": command,
            "env": take_env_variables(flags),
            "image": image,
            "name": "plugin",
        },
    });

    drop_empty(&mut plugin);
    let text = to_yaml(&plugin).or_fail(ErrorKind::Input)?;
    PluginDefinition::parse(&text).or_fail(ErrorKind::Input)?;
    Ok(text + "\n")
}

/// The container's variables from `--env`. A name without a value removes the variable.
fn take_env_variables(flags: &mut Flags) -> Vec<Value> {
    let mut env = BTreeMap::new();
    for setting in flags.take_values("env") {
        match setting.split_once('=') {
            Some((name, value)) => env.insert(name.to_owned(), value.to_owned()),
            None => env.remove(&setting),
        };
    }
    env.iter().map(|(name, value)| json!({"name": name, "value": value})).collect()
}

pub(super) fn take_config_map(
    flags: &mut Flags,
    host: &impl Host,
) -> Result<BTreeMap<String, String>, Error> {
    let entry = |file: String| {
        let path = Path::new(&file);
        Ok((path.file_name().unwrap_or_default().to_string_lossy().into_owned(), host.read(path)?))
    };
    flags.take_values("configmap").into_iter().map(entry).collect()
}

/// The plugin's `podSpec`, or null. As in Sonobuoy, `--node-selector` without `--show-default-podspec` yields a spec
/// with none of the default fields.
fn pod_spec(flags: &mut Flags, is_daemon_set: bool) -> Result<Value, Error> {
    let mut spec = Value::Null;
    if flags.take_bool("show-default-podspec")? {
        spec = default_pod_spec(is_daemon_set);
    }
    let selectors = flags.take_values("node-selector");
    let pairs = selectors.iter().flat_map(|selector| selector.split(',')).map(|pair| {
        pair.split_once('=').ok_or_else(|| invalid_value("KEY=VALUE", "node-selector", pair))
    });
    let labels = pairs.collect::<Result<BTreeMap<_, _>, _>>()?;
    if !labels.is_empty() {
        spec["nodeSelector"] = json!(labels);
    }
    if !spec.is_null() {
        spec["containers"] = json!([]);
    }
    Ok(spec)
}

/// Removes the keys of a definition that say nothing.
pub(super) fn drop_empty(definition: &mut Value) {
    let empty = [Value::Null, json!([]), json!({}), json!(""), json!(0), json!(false)];
    for section in ["/sonobuoy-config", "/spec", ""] {
        if let Some(fields) = definition.pointer_mut(section).and_then(Value::as_object_mut) {
            fields.retain(|_, value| !empty.contains(value));
        }
    }
}
