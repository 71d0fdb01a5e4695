//! Plugins in Sonobuoy's format, as pods of the cluster under test.
//!
//! Pure functions read a [`Definition`], make its pod, choose its nodes, and say how far a pod is. A [`PluginPod`]
//! acts on that. Beside the plugin's containers is a sidecar with busybox, which keeps the results after they have
//! ended. This program runs commands in it through the API server: nothing connects to this machine.

mod definition;
mod deployment;
mod nodes;
mod objects;
mod pod;
mod sidecar;
mod state;

pub use definition::{Config, Definition, DefinitionError};
pub use deployment::{PluginDeployment, create_namespace};
pub use objects::Settings;
#[doc(hidden)]
pub use objects::default_pod_spec;
pub use pod::{PluginPod, PluginPodError, PluginPodEvent, PluginResultFiles};

pub use crate::compat::plugins_names::*;
