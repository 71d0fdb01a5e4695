//! Reading whole collections, page by page, so that those of large clusters fit into memory and time.

use std::fmt::Debug;

use kube::api::ListParams;
use kube::{Api, Resource};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::cluster::Cluster;
use super::error::ClusterError;
use super::repeat::Patience;

/// How many objects one response may have.
const PAGE: u32 = 500;

/// Reads all objects that `params` select, and keeps what `keep` makes of each. `what` is their name in
/// errors.
///
/// # Errors
/// If one of the pages cannot be read.
pub(crate) async fn each<K, T>(
    cluster: &Cluster,
    what: &str,
    api: &Api<K>,
    params: ListParams,
    mut keep: impl FnMut(K) -> T,
) -> Result<Vec<T>, ClusterError>
where
    K: Clone + DeserializeOwned + Debug,
{
    let operation = format!("list {what}");
    let mut params = params.limit(PAGE);
    let mut kept = Vec::new();
    loop {
        let page = cluster.connection.explained(&operation, api.list(&params)).await?;
        kept.extend(page.items.into_iter().map(&mut keep));
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params.continue_token = Some(token),
            None => return Ok(kept),
        }
    }
}

/// Reads all objects of a kind in the whole cluster, and keeps what `keep` makes of each. `what` is their name in errors.
pub(crate) async fn all<K, T>(
    cluster: &Cluster,
    what: &str,
    patience: Patience,
    keep: impl FnMut(K) -> T,
) -> Result<Vec<T>, ClusterError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug,
{
    let api = Api::all(cluster.connection.client(patience));
    each(cluster, what, &api, ListParams::default(), keep).await
}

/// Reads the first `most` objects of the collection at `path`, of any kind, and returns the version of the list.
///
/// # Errors
/// If one of the pages cannot be read.
pub(crate) async fn untyped(
    cluster: &Cluster,
    path: &str,
    mut most: usize,
    mut keep: impl FnMut(Value),
) -> Result<Option<String>, ClusterError> {
    let (operation, client) = (format!("list {path}"), cluster.connection.client(Patience::Short));
    let mut params = ListParams::default();
    loop {
        params.limit = Some(u32::try_from(most).unwrap_or(PAGE).clamp(1, PAGE));
        let page = async {
            let request = kube::core::Request::new(path).list(&params);
            client.request::<Value>(request.map_err(kube::Error::BuildRequest)?).await
        };
        let mut page = cluster.connection.explained(&operation, page).await?;
        if let Some(Value::Array(items)) = page.get_mut("items").map(Value::take) {
            let left = most;
            most = most.saturating_sub(items.len().max(1));
            items.into_iter().take(left).for_each(&mut keep);
        } else {
            most = 0;
        }
        let text = |key| page["metadata"][key].as_str().filter(|text| !text.is_empty());
        params.continue_token = text("continue").map(str::to_owned);
        if params.continue_token.is_none() || most == 0 {
            return Ok(text("resourceVersion").map(str::to_owned));
        }
    }
}
