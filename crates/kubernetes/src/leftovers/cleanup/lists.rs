//! Lists the cluster-scoped objects that specs may leave behind or change, as input for a clean-up.

use std::collections::BTreeMap;
use std::convert::identity;

use jiff::Timestamp;
use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, ValidatingWebhookConfiguration,
};
use k8s_openapi::api::core::v1::{Namespace, Node};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::Api;

use super::owner::third_party_writer;
use crate::client::read::{list_all, list_metadata};
use crate::client::{Cluster, ClusterError, RetryBudget, server_now};

/// Objects as the server returns them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterScopedObjects {
    pub(crate) namespaces: Vec<Namespace>,
    pub(crate) validating_webhooks: Vec<ValidatingWebhookConfiguration>,
    pub(crate) mutating_webhooks: Vec<MutatingWebhookConfiguration>,
    pub(crate) api_services: Vec<APIService>,
    /// Only the metadata, because the schemas are large.
    pub(crate) custom_resources: Vec<ObjectMeta>,
    pub(crate) nodes: Vec<Node>,
    /// When the lists were read, by the server's clock.
    pub(crate) read_at: Option<Time>,
}

impl ClusterScopedObjects {
    /// Reads all lists from the cluster.
    ///
    /// # Errors
    /// If a list cannot be read.
    pub(crate) async fn read(cluster: &Cluster) -> Result<Self, ClusterError> {
        use RetryBudget::Full;
        let response = cluster.connection.get("/version", Full).await?;
        Ok(Self {
            read_at: Some(Time(server_now(&response.headers))),
            namespaces: list_all(cluster, "namespaces", Full, identity).await?,
            validating_webhooks: list_all(cluster, "validating webhooks", Full, identity).await?,
            mutating_webhooks: list_all(cluster, "mutating webhooks", Full, identity).await?,
            api_services: list_all(cluster, "API services", Full, identity).await?,
            custom_resources: list_crd_metadata(cluster).await?,
            nodes: list_all(cluster, "nodes", Full, identity).await?,
        })
    }

    /// The creation time of each object, by UID.
    pub(crate) fn creation_times(&self) -> BTreeMap<String, Timestamp> {
        self.metadata()
            .filter_map(|meta| Some((meta.uid.clone()?, meta.creation_timestamp.as_ref()?.0)))
            .collect()
    }

    /// Maps an object's UID to a field manager that is neither a suite nor a controller, if it has one.
    pub(crate) fn third_party_writers(&self) -> BTreeMap<String, String> {
        self.metadata()
            .filter_map(|meta| Some((meta.uid.clone()?, third_party_writer(meta)?)))
            .collect()
    }

    /// The metadata of all listed objects except nodes.
    fn metadata(&self) -> impl Iterator<Item = &ObjectMeta> {
        let namespaces = self.namespaces.iter().map(|namespace| &namespace.metadata);
        let validating = self.validating_webhooks.iter().map(|hook| &hook.metadata);
        let mutating = self.mutating_webhooks.iter().map(|hook| &hook.metadata);
        let services = self.api_services.iter().map(|service| &service.metadata);
        let all = namespaces.chain(validating).chain(mutating).chain(services);
        all.chain(&self.custom_resources)
    }
}

/// The metadata of all CustomResourceDefinitions.
pub(super) async fn list_crd_metadata(cluster: &Cluster) -> Result<Vec<ObjectMeta>, ClusterError> {
    let api: Api<CustomResourceDefinition> = Api::all(cluster.connection.client(RetryBudget::Full));
    list_metadata(cluster, "custom resources", &api).await
}
