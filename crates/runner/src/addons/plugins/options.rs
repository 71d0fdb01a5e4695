//! Options for Sonobuoy plugins, from the command line or a library caller.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// Additional plugins for a run, and settings for all plugins, including those in the run file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PluginOptions {
    /// Plugin definition files, or directories with such files named `*.yaml`.
    pub paths: Vec<PathBuf>,
    /// Variables for the plugins' containers.
    pub env: Vec<PluginVariable>,
    /// How long each plugin may take.
    pub timeout: Option<Duration>,
    /// An image with busybox, for the sidecar container that delivers the results.
    pub sidecar_image: Option<String>,
}

/// A variable for a plugin, written `PLUGIN.NAME=VALUE`.
#[derive(Clone, PartialEq, Eq)]
pub struct PluginVariable {
    /// The plugin's name.
    pub plugin: String,
    /// The variable's name.
    pub name: String,
    /// The variable's value. An empty one removes the variable.
    pub value: String,
}

impl FromStr for PluginVariable {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (key, value) = text.split_once('=').unwrap_or((text, ""));
        match key.rsplit_once('.') {
            Some((plugin, name)) if !plugin.is_empty() && !name.is_empty() => Ok(Self {
                plugin: plugin.to_owned(),
                name: name.to_owned(),
                value: value.to_owned(),
            }),
            _ => Err("expected PLUGIN.NAME=VALUE"),
        }
    }
}

impl fmt::Debug for PluginVariable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The value may be a secret.
        write!(f, "{}.{}", self.plugin, self.name)
    }
}
