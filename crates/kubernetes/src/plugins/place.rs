//! Creates and removes what the pods of a plugin need in a cluster: a namespace, a ConfigMap, and a Secret.

use k8s_openapi::api::core::v1::{ConfigMap, Node, PodSpec, Secret, ServiceAccount};
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::definition::Definition;
use super::nodes::fits;
use super::objects::{ACCOUNT, Objects, Settings};
use crate::client::{Cluster, ClusterError, read};
use crate::pods::namespace::allow_privileged_pods;
use crate::pods::{RunPods, Site};

/// Creates the namespace for plugins, unless it is there. As in Sonobuoy, their pods may be privileged, and their
/// service account may do everything. [`RunPods::remove`] removes it.
///
/// # Errors
/// If the cluster refuses it.
pub async fn create_namespace(place: &RunPods) -> Result<(), ClusterError> {
    let mut namespace = place.site().namespace();
    allow_privileged_pods(&mut namespace);
    place.create_namespace(namespace, ACCOUNT).await?;
    // A controller makes this one, but the first pod may come earlier.
    let accounts = Api::<ServiceAccount>::namespaced(place.client(), &place.site().namespace);
    place.make(accounts, json!({"metadata": {"name": "default"}}), "service account").await?;
    Ok(())
}

/// A plugin on one cluster.
#[derive(Debug)]
pub struct PluginPlace {
    pub(super) cluster: Cluster,
    pub(super) pods: RunPods,
    pub(super) objects: Objects,
}

impl PluginPlace {
    /// Describes a plugin on a cluster, without contacting the cluster.
    #[must_use]
    pub fn new(cluster: Cluster, site: Site, definition: Definition, settings: Settings) -> Self {
        let pods = RunPods::new(cluster.clone(), site.clone());
        Self { cluster, pods, objects: Objects { definition, settings, site } }
    }

    /// The names of the nodes that get a pod if the plugin is a DaemonSet.
    ///
    /// # Errors
    /// If the cluster does not list them.
    pub async fn nodes(&self) -> Result<Vec<String>, ClusterError> {
        let spec: PodSpec = serde_json::from_value(self.objects.pod_spec()).unwrap_or_default();
        let (nodes, all) = (Api::<Node>::all(self.pods.client()), ListParams::default());
        let keep = |node: Node| fits(&spec, &node).then(|| node.name_any());
        let names = read::each(&self.cluster, "the nodes", &nodes, all, keep).await?;
        Ok(names.into_iter().flatten().collect())
    }

    /// Creates the plugin's ConfigMap and the Secret with the logins for its images, if it has any.
    ///
    /// # Errors
    /// If the cluster refuses it.
    pub async fn prepare(&self) -> Result<(), ClusterError> {
        let Objects { definition, settings, .. } = &self.objects;
        let (maps, secrets) = self.apis();
        if !definition.config_map.is_empty() {
            let metadata = self.objects.metadata(&self.objects.config_map_name());
            let map = json!({"metadata": metadata, "data": definition.config_map});
            self.pods.make(maps, map, "ConfigMap").await?;
        }
        if let Some(secret) = &settings.secret {
            let secret = secret.object(&self.objects.metadata(&self.objects.name(None)));
            self.pods.make(secrets, secret, "secret").await?;
        }
        Ok(())
    }

    /// Removes what [`prepare`](Self::prepare) creates.
    ///
    /// # Errors
    /// If the cluster refuses it.
    pub async fn remove(&self) -> Result<(), ClusterError> {
        let (maps, secrets) = self.apis();
        if !self.objects.definition.config_map.is_empty() {
            self.cluster.connection.delete(&maps, &self.objects.config_map_name()).await?;
        }
        if self.objects.settings.secret.is_some() {
            self.cluster.connection.delete(&secrets, &self.objects.name(None)).await?;
        }
        Ok(())
    }

    fn apis(&self) -> (Api<ConfigMap>, Api<Secret>) {
        let (client, namespace) = (self.pods.client(), &self.objects.site.namespace);
        (Api::namespaced(client.clone(), namespace), Api::namespaced(client, namespace))
    }
}
