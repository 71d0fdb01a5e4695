//! Executes one clean-up [`Action`] against the API server.

use std::fmt::Debug;

use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, ValidatingWebhookConfiguration,
};
use k8s_openapi::api::core::v1::{Namespace, Node};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::action::{Action, LeftoverKind};
use super::state::Taint;
use crate::client::{Cluster, ClusterError, RetryBudget};

/// How often a patch of a node is retried after a conflict.
const MAX_CONFLICTS: u32 = 5;

const FIELD_MANAGER: &str = "multibeam";

pub(super) async fn perform_action(cluster: &Cluster, action: &Action) -> Result<(), ClusterError> {
    let result = match action {
        Action::Delete { kind, name, uid } => match kind {
            LeftoverKind::ValidatingWebhook => {
                delete::<ValidatingWebhookConfiguration>(cluster, name, uid).await
            }
            LeftoverKind::MutatingWebhook => {
                delete::<MutatingWebhookConfiguration>(cluster, name, uid).await
            }
            LeftoverKind::ApiService => delete::<APIService>(cluster, name, uid).await,
            LeftoverKind::CustomResource => {
                delete::<CustomResourceDefinition>(cluster, name, uid).await
            }
            _ => delete::<Namespace>(cluster, name, uid).await,
        },
        Action::DeleteOther { place: collection, name, uid } => {
            let api = collection.api(cluster.connection.client(RetryBudget::Full));
            let operation = format!("delete {}", collection.object_display_name(name));
            cluster
                .connection
                .with_error_context(&operation, api.delete(name, &uid_precondition(uid)))
                .await
                .map(drop)
        }
        Action::RemoveResource { node, key } => {
            let removal = json!({ key: null });
            let patch = json!({"status": {"capacity": removal, "allocatable": removal}});
            let api: Api<Node> = Api::all(cluster.connection.client(RetryBudget::Full));
            let params = patch_params();
            let patch = Patch::Merge(patch);
            let patched = api.patch_status(node, &params, &patch);
            let operation = format!("patch the status of node {node}");
            cluster.connection.with_error_context(&operation, patched).await.map(drop)
        }
        Action::RestoreLabel { node, key, value } => {
            patch_node(cluster, node, json!({"metadata": {"labels": {key: value}}})).await
        }
        Action::Uncordon { node } => {
            patch_node(cluster, node, json!({"spec": {"unschedulable": null}})).await
        }
        Action::RemoveTaint { node, taint } => remove_taint(cluster, node, taint).await,
    };
    let is_deletion = matches!(action, Action::Delete { .. } | Action::DeleteOther { .. });
    match result {
        // The object was already deleted, or recreated with the same name.
        Err(error) if error.is_not_found() || (is_deletion && error.is_conflict()) => Ok(()),
        other => other,
    }
}

async fn delete<K>(cluster: &Cluster, name: &str, uid: &str) -> Result<(), ClusterError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug,
{
    let api: Api<K> = Api::all(cluster.connection.client(RetryBudget::Full));
    let operation = format!("delete {} {name}", K::kind(&()));
    cluster
        .connection
        .with_error_context(&operation, api.delete(name, &uid_precondition(uid)))
        .await?;
    Ok(())
}

fn uid_precondition(uid: &str) -> DeleteParams {
    let preconditions = Preconditions { uid: Some(uid.to_owned()), resource_version: None };
    DeleteParams { preconditions: Some(preconditions), ..DeleteParams::default() }
}

pub(super) fn patch_params() -> PatchParams {
    PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() }
}

async fn remove_taint(cluster: &Cluster, node: &str, taint: &Taint) -> Result<(), ClusterError> {
    let api: Api<Node> = Api::all(cluster.connection.client(RetryBudget::Full));
    let mut tries = 0;
    loop {
        let current = cluster.connection.with_error_context("read a node", api.get(node)).await?;
        let version = current.resource_version();
        let taints = current.spec.and_then(|spec| spec.taints).unwrap_or_default();
        let remaining_taints: Vec<_> =
            taints.iter().filter(|other| Taint::from_api(other) != *taint).collect();
        if remaining_taints.len() == taints.len() {
            return Ok(());
        }
        // `resourceVersion` makes the patch fail if the node has changed in the meantime.
        let patch =
            json!({"metadata": {"resourceVersion": version}, "spec": {"taints": remaining_taints}});
        tries += 1;
        match patch_node(cluster, node, patch).await {
            Err(error) if error.is_conflict() && tries < MAX_CONFLICTS => {}
            other => return other,
        }
    }
}

async fn patch_node(cluster: &Cluster, node: &str, patch: Value) -> Result<(), ClusterError> {
    let api: Api<Node> = Api::all(cluster.connection.client(RetryBudget::Full));
    let operation = format!("patch the node {node}");
    let params = patch_params();
    let patch = Patch::Merge(patch);
    cluster
        .connection
        .with_error_context(&operation, api.patch(node, &params, &patch))
        .await
        .map(drop)
}
