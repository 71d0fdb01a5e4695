//! Every list request. As in client-go, lists come in pages, a throttled page is requested again, a list whose pages
//! have expired starts again in one piece, and `null` stands for no items.

use std::collections::HashSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::ListParams;
use kube::core::Request;
use kube::{Api, Client, Resource};
use serde::Deserialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Value;
use serde_json::value::RawValue;

use super::cluster::Cluster;
use super::error::ClusterError;
use super::retry::RetryBudget;

/// How many objects one response may have.
const PAGE_SIZE: usize = 500;

/// What to list.
struct Listing<'a> {
    client: Client,
    /// Names the objects in errors.
    resource: &'a str,
    path: &'a str,
    params: ListParams,
    only_metadata: bool,
    /// How many objects are wanted at most.
    limit: usize,
}

#[derive(Deserialize)]
struct Page<'a> {
    kind: Option<&'a str>,
    metadata: Option<Position>,
    #[serde(borrow)]
    items: Option<Vec<&'a RawValue>>,
}

#[derive(Default, Deserialize)]
struct Position {
    #[serde(rename = "continue")]
    next: Option<String>,
    #[serde(rename = "resourceVersion")]
    version: Option<String>,
}

#[derive(Deserialize)]
struct WithMetadata<T> {
    metadata: T,
}

#[derive(PartialEq, Eq, Hash, Deserialize)]
struct ObjectName {
    namespace: Option<String>,
    name: Option<String>,
}

impl Listing<'_> {
    /// Passes the JSON of each object to `visit`, once. Returns the list's `resourceVersion`.
    async fn run(
        self,
        cluster: &Cluster,
        visit: impl FnMut(&str) -> serde_json::Result<()>,
    ) -> Result<Option<String>, ClusterError> {
        let operation = format!("list {}", self.resource);
        cluster.connection.with_error_context(&operation, Box::pin(self.read_pages(visit))).await
    }

    async fn read_pages(
        mut self,
        mut visit: impl FnMut(&str) -> serde_json::Result<()>,
    ) -> kube::Result<Option<String>> {
        let mut seen = HashSet::new();
        let mut tokens = HashSet::new();
        let mut has_expired = false;
        loop {
            self.params.limit = (!has_expired).then(|| self.limit.clamp(1, PAGE_SIZE) as u32);
            let request = Request::new(self.path);
            let request = if self.only_metadata {
                request.list_metadata(&self.params)
            } else {
                request.list(&self.params)
            };
            let text =
                match self.client.request_text(request.map_err(kube::Error::BuildRequest)?).await {
                    Err(kube::Error::Api(status))
                        if matches!(status.code, 404 | 410)
                            && !has_expired
                            && self.params.continue_token.take().is_some() =>
                    {
                        has_expired = true;
                        continue;
                    }
                    text => text?,
                };
            let position =
                self.visit_page(&text, &mut seen, &mut visit).map_err(kube::Error::SerdeError)?;
            let [next, version] =
                [position.next, position.version].map(|text| text.filter(|text| !text.is_empty()));
            // A server that repeats a token would otherwise be asked for ever.
            if next.clone().is_some_and(|next| !tokens.insert(next)) {
                return Err(kube::Error::SerdeError(serde_json::Error::custom(
                    "its pages form a circle",
                )));
            }
            if next.is_none() || self.limit == 0 {
                return Ok(version);
            }
            self.params.continue_token = next;
        }
    }

    fn visit_page(
        &mut self,
        text: &str,
        seen: &mut HashSet<ObjectName>,
        visit: &mut dyn FnMut(&str) -> serde_json::Result<()>,
    ) -> serde_json::Result<Position> {
        let Page { kind, metadata, items } = serde_json::from_str(text)?;
        if items.is_none() && !kind.is_some_and(|kind| kind.ends_with("List")) {
            return Err(serde_json::Error::custom("expected a list"));
        }
        let position = metadata.unwrap_or_default();
        // Only a list with several pages can start again, and then repeats objects.
        let may_repeat =
            !seen.is_empty() || position.next.as_ref().is_some_and(|next| !next.is_empty());
        for item in items.into_iter().flatten().map(RawValue::get) {
            let named = may_repeat.then(|| serde_json::from_str::<WithMetadata<ObjectName>>(item));
            let name = named.and_then(Result::ok).map(|object| object.metadata);
            if self.limit > 0 && name.is_none_or(|name| name.name.is_none() || seen.insert(name)) {
                self.limit -= 1;
                visit(item)?;
            }
        }
        Ok(position)
    }
}

impl<'a> Listing<'a> {
    fn of<K: Resource + Clone>(resource: &'a str, api: &'a Api<K>, params: ListParams) -> Self {
        let client = api.clone().into_client();
        let path = api.resource_url();
        Self { client, resource, path, params, only_metadata: false, limit: usize::MAX }
    }
}

/// Lists the objects that `params` select, and maps each with `convert`. `resource` names them in errors.
///
/// # Errors
/// If one of the pages cannot be read.
pub(crate) async fn list_mapped<K: Resource + Clone + DeserializeOwned, T>(
    cluster: &Cluster,
    resource: &str,
    api: &Api<K>,
    params: ListParams,
    mut convert: impl FnMut(K) -> T,
) -> Result<Vec<T>, ClusterError> {
    let mut items = Vec::new();
    let keep = |json: &str| serde_json::from_str(json).map(|object| items.push(convert(object)));
    Listing::of(resource, api, params).run(cluster, keep).await?;
    Ok(items)
}

/// Lists all objects of a kind in the cluster, and maps each with `convert`. `resource` names them in errors.
pub(crate) async fn list_all<K, T>(
    cluster: &Cluster,
    resource: &str,
    retry_budget: RetryBudget,
    convert: impl FnMut(K) -> T,
) -> Result<Vec<T>, ClusterError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned,
{
    let api = Api::all(cluster.connection.client(retry_budget));
    list_mapped(cluster, resource, &api, ListParams::default(), convert).await
}

/// Lists only the metadata of all objects of `api`.
pub(crate) async fn list_metadata<K: Resource + Clone>(
    cluster: &Cluster,
    resource: &str,
    api: &Api<K>,
) -> Result<Vec<ObjectMeta>, ClusterError> {
    let mut items = Vec::new();
    let keep = |json: &str| {
        serde_json::from_str(json).map(|WithMetadata { metadata }| items.push(metadata))
    };
    let listing =
        Listing { only_metadata: true, ..Listing::of(resource, api, ListParams::default()) };
    listing.run(cluster, keep).await?;
    Ok(items)
}

/// Passes up to `limit` objects of the collection at `path` to `visit` as JSON. Returns the list's `resourceVersion`.
///
/// # Errors
/// If one of the pages cannot be read.
pub(crate) async fn list_untyped(
    cluster: &Cluster,
    path: &str,
    limit: usize,
    mut visit: impl FnMut(Value),
) -> Result<Option<String>, ClusterError> {
    let client = cluster.connection.client(RetryBudget::Short);
    let params = ListParams::default();
    let listing = Listing { client, resource: path, path, params, only_metadata: false, limit };
    listing.run(cluster, |json| serde_json::from_str(json).map(&mut visit)).await
}
