//! Runs plugins in Sonobuoy's format as pods in the cluster under test.
//!
//! Pure functions parse a [`PluginDefinition`], build its pod, choose its nodes, and interpret the pod's status.
//! [`PluginPod`] makes the requests. A busybox sidecar holds the results after the plugin's containers exit. Multibeam
//! execs into it through the API server, so nothing connects to this machine.

mod definition;
mod deployment;
mod nodes;
mod objects;
mod pod;
mod sidecar;
mod state;

pub use definition::{Config, DefinitionError, PluginDefinition};
pub use deployment::{PluginDeployment, create_namespace};
pub use objects::{
    CONFIG_DIR, PluginRunSettings, RELEASE_VARIABLE, SERVICE_ACCOUNT_NAME, default_pod_spec,
};
pub use pod::{PluginPod, PluginPodError, PluginPodEvent, PluginResultFiles};
