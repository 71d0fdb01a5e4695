//! Paginated list requests, which bound memory use and request time on large clusters.

use std::fmt::Debug;

use kube::api::ListParams;
use kube::{Api, Resource};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::cluster::Cluster;
use super::error::ClusterError;
use super::retry::RetryBudget;

/// How many objects one response may have.
const PAGE_SIZE: u32 = 500;

/// Lists the objects that `params` select, and maps each with `convert`. `resource` names them in errors.
///
/// # Errors
/// If one of the pages cannot be read.
pub(crate) async fn list_mapped<K, T>(
    cluster: &Cluster,
    resource: &str,
    api: &Api<K>,
    params: ListParams,
    mut convert: impl FnMut(K) -> T,
) -> Result<Vec<T>, ClusterError>
where
    K: Clone + DeserializeOwned + Debug,
{
    let operation = format!("list {resource}");
    let mut params = params.limit(PAGE_SIZE);
    let mut items = Vec::new();
    loop {
        let page = cluster.connection.with_error_context(&operation, api.list(&params)).await?;
        items.extend(page.items.into_iter().map(&mut convert));
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params.continue_token = Some(token),
            None => return Ok(items),
        }
    }
}

/// Lists all objects of a kind in the cluster, and maps each with `convert`. `resource` names them in errors.
pub(crate) async fn list_all<K, T>(
    cluster: &Cluster,
    resource: &str,
    retry_budget: RetryBudget,
    convert: impl FnMut(K) -> T,
) -> Result<Vec<T>, ClusterError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug,
{
    let api = Api::all(cluster.connection.client(retry_budget));
    list_mapped(cluster, resource, &api, ListParams::default(), convert).await
}

/// Passes up to `limit` objects of the collection at `path` to `visit` as JSON. Returns the list's `resourceVersion`.
///
/// # Errors
/// If one of the pages cannot be read.
pub(crate) async fn list_untyped(
    cluster: &Cluster,
    path: &str,
    mut limit: usize,
    mut visit: impl FnMut(Value),
) -> Result<Option<String>, ClusterError> {
    let (operation, client) =
        (format!("list {path}"), cluster.connection.client(RetryBudget::Short));
    let mut params = ListParams::default();
    loop {
        params.limit = Some(u32::try_from(limit).unwrap_or(PAGE_SIZE).clamp(1, PAGE_SIZE));
        let page = async {
            let request = kube::core::Request::new(path).list(&params);
            client.request::<Value>(request.map_err(kube::Error::BuildRequest)?).await
        };
        let mut page = cluster.connection.with_error_context(&operation, page).await?;
        if let Some(Value::Array(items)) = page.get_mut("items").map(Value::take) {
            let remaining = limit;
            limit = limit.saturating_sub(items.len().max(1));
            items.into_iter().take(remaining).for_each(&mut visit);
        } else {
            limit = 0;
        }
        let text = |key| page["metadata"][key].as_str().filter(|text| !text.is_empty());
        params.continue_token = text("continue").map(str::to_owned);
        if params.continue_token.is_none() || limit == 0 {
            return Ok(text("resourceVersion").map(str::to_owned));
        }
    }
}
