//! Creates and deletes the supporting objects of a plugin's pods: a namespace, a ConfigMap, and a Secret.

use k8s_openapi::api::core::v1::{ConfigMap, Node, PodSpec, Secret, ServiceAccount};
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::definition::PluginDefinition;
use super::nodes::can_run_on_node;
use super::objects::{PluginManifests, PluginRunSettings, SERVICE_ACCOUNT_NAME};
use crate::client::{Cluster, ClusterError, json, read};
use crate::pods::namespace::allow_privileged_pods;
use crate::pods::{RunNamespace, RunPods};

/// Creates the namespace for plugins, unless it exists. As in Sonobuoy, plugin pods may be privileged, and their
/// service account is cluster-admin. [`RunPods::remove`] deletes the namespace.
///
/// # Errors
/// If the cluster refuses it.
pub async fn create_namespace(pods: &RunPods) -> Result<(), ClusterError> {
    let mut namespace = pods.run_namespace().manifest();
    allow_privileged_pods(&mut namespace);
    pods.create_namespace(namespace, SERVICE_ACCOUNT_NAME).await?;
    // Create the default service account here, because Kubernetes' controller may not have created it yet when the
    // first pod needs it.
    let accounts =
        Api::<ServiceAccount>::namespaced(pods.client(), &pods.run_namespace().namespace);
    pods.create_or_get(accounts, json!({"metadata": {"name": "default"}}), "service account")
        .await?;
    Ok(())
}

/// A plugin on one cluster.
#[derive(Debug)]
pub struct PluginDeployment {
    pub(super) cluster: Cluster,
    pub(super) pods: RunPods,
    pub(super) manifests: PluginManifests,
}

impl PluginDeployment {
    /// Describes a plugin on a cluster, without contacting the cluster.
    pub fn new(
        cluster: Cluster,
        run_namespace: RunNamespace,
        definition: PluginDefinition,
        settings: PluginRunSettings,
    ) -> Self {
        let pods = RunPods::new(cluster.clone(), run_namespace.clone());
        Self { cluster, pods, manifests: PluginManifests { definition, settings, run_namespace } }
    }

    /// The names of the nodes that get a pod if the plugin is a DaemonSet.
    ///
    /// # Errors
    /// If the nodes cannot be listed.
    pub async fn nodes(&self) -> Result<Vec<String>, ClusterError> {
        let spec: PodSpec = json::from_value(&self.manifests.pod_spec()).unwrap_or_default();
        let nodes = Api::<Node>::all(self.pods.client());
        let params = ListParams::default();
        let keep = |node: Node| can_run_on_node(&spec, &node).then(|| node.name_any());
        let names = read::list_mapped(&self.cluster, "the nodes", &nodes, params, keep).await?;
        Ok(names.into_iter().flatten().collect())
    }

    /// Creates the plugin's ConfigMap and image pull Secret, if it needs them.
    ///
    /// # Errors
    /// If either object cannot be created.
    pub async fn create_config_and_secret(&self) -> Result<(), ClusterError> {
        let PluginManifests { definition, settings, .. } = &self.manifests;
        let (maps, secrets) = self.apis();
        if !definition.config_map.is_empty() {
            let metadata = self.manifests.metadata(&self.manifests.config_map_name());
            let map = json!({"metadata": metadata, "data": definition.config_map});
            self.pods.create_or_get(maps, map, "ConfigMap").await?;
        }
        if let Some(secret) = &settings.secret {
            let secret =
                secret.manifest(&self.manifests.metadata(&self.manifests.object_name(None)));
            self.pods.create_or_get(secrets, secret, "secret").await?;
        }
        Ok(())
    }

    /// Deletes the plugin's ConfigMap and image pull Secret, if it has them.
    ///
    /// # Errors
    /// If either object cannot be deleted.
    pub async fn delete_config_and_secret(&self) -> Result<(), ClusterError> {
        let (maps, secrets) = self.apis();
        if !self.manifests.definition.config_map.is_empty() {
            self.cluster
                .connection
                .delete_if_exists(&maps, &self.manifests.config_map_name())
                .await?;
        }
        if self.manifests.settings.secret.is_some() {
            self.cluster
                .connection
                .delete_if_exists(&secrets, &self.manifests.object_name(None))
                .await?;
        }
        Ok(())
    }

    fn apis(&self) -> (Api<ConfigMap>, Api<Secret>) {
        let client = self.pods.client();
        let namespace = &self.manifests.run_namespace.namespace;
        (Api::namespaced(client.clone(), namespace), Api::namespaced(client, namespace))
    }
}
