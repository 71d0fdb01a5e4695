//! Flags for running plugins in Sonobuoy's format.

use std::path::PathBuf;

use clap::Args;
use multibeam_runfile::{DEFAULT_PLUGIN_TIMEOUT, HumanDuration};
use multibeam_runner::plugins::{PluginOptions, PluginVariable};

/// The plugins of a run.
#[derive(Args, Clone, Debug, Default)]
#[group(conflicts_with = "rerun_failed")]
pub struct PluginArgs {
    /// Run this plugin in Sonobuoy's format, or all in this directory, after the suite. If no flag selects
    /// specs, only plugins run. Can be repeated.
    #[arg(long, value_name = "FILE|DIR")]
    pub plugin: Vec<PathBuf>,

    /// Set a variable in a plugin. An empty value removes it. Can be repeated.
    #[arg(long, value_name = "PLUGIN.NAME=VALUE", conflicts_with = "save")]
    pub plugin_env: Vec<PluginVariable>,

    /// The time limit of each plugin.
    #[arg(long, value_name = "DURATION", help = format!("How long each plugin may take, such as 30m. Default: {DEFAULT_PLUGIN_TIMEOUT}"))]
    pub plugin_timeout: Option<HumanDuration>,
}

impl From<&PluginArgs> for PluginOptions {
    fn from(args: &PluginArgs) -> Self {
        let PluginArgs { plugin: paths, plugin_env: env, plugin_timeout } = args.clone();
        Self { paths, env, timeout: plugin_timeout.map(|timeout| timeout.0), sidecar_image: None }
    }
}
