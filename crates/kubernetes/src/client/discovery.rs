//! Finds the kinds of objects that a cluster serves. As in client-go, an API that does not answer spoils only its own
//! part, and `null` stands for an empty list.

use futures::future::{join_all, try_join};
use http::Request;
use http::header::ACCEPT;
use kube::api::ApiResource;
use kube::core::GroupVersionKind;
use multibeam_probe::state::{json_items, json_str};
use serde_json::Value;

use super::cluster::Cluster;
use super::error::ClusterError;
use super::retry::RetryBudget;

/// Servers before v1.27 answer with plain JSON, and have to be asked for each version of each group.
const FORMATS: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
    application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json";

/// An API group. The name of the core group is empty.
#[derive(Debug)]
pub(crate) struct ServedGroup {
    pub(crate) name: String,
    /// The preferred version comes first.
    pub(crate) versions: Vec<String>,
    /// Each kind in the first version that has it.
    pub(crate) kinds: Vec<ServedKind>,
    /// Why the kinds of some versions are unknown.
    pub(crate) errors: Vec<ClusterError>,
}

#[derive(Debug)]
pub(crate) struct ServedKind {
    pub(crate) resource: ApiResource,
    pub(crate) is_namespaced: bool,
    verbs: Vec<String>,
}

impl ServedKind {
    pub(crate) fn supports(&self, verb: &str) -> bool {
        self.verbs.iter().any(|supported| supported == verb)
    }
}

/// All groups, sorted by name.
///
/// # Errors
/// If the groups themselves cannot be read.
pub(crate) async fn discover(cluster: &Cluster) -> Result<Vec<ServedGroup>, ClusterError> {
    let (core, others) =
        try_join(get(cluster, "/api", RetryBudget::Full), get(cluster, "/apis", RetryBudget::Full))
            .await?;
    let mut groups = Vec::new();
    for document in [&core, &others] {
        let listed = match json_str(&document["kind"]) {
            "APIGroupDiscoveryList" => json_items(&document["items"])
                .iter()
                .map(|group| aggregated_group(cluster, group))
                .collect::<Vec<_>>(),
            "APIVersions" => {
                vec![
                    ask_group(
                        cluster,
                        "",
                        json_items(&document["versions"]).iter().map(json_str).collect(),
                    )
                    .await,
                ]
            }
            "APIGroupList" => {
                join_all(json_items(&document["groups"]).iter().map(|group| {
                    let mut versions: Vec<_> = json_items(&group["versions"])
                        .iter()
                        .map(|entry| json_str(&entry["version"]))
                        .collect();
                    versions
                        .sort_by_key(|version| group["preferredVersion"]["version"] != *version);
                    ask_group(cluster, json_str(&group["name"]), versions)
                }))
                .await
            }
            _ => {
                return Err(cluster.connection.info.not_kubernetes_error("it names no API groups"));
            }
        };
        groups.extend(listed);
    }
    groups.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(groups)
}

async fn get(cluster: &Cluster, path: &str, budget: RetryBudget) -> Result<Value, ClusterError> {
    let client = cluster.connection.client(budget);
    let response = async {
        let request = Request::get(path).header(ACCEPT, FORMATS).body(Vec::new());
        client.request(request.map_err(kube::Error::HttpError)?).await
    };
    cluster.connection.with_error_context(&operation(path), response).await
}

fn operation(path: &str) -> String {
    format!("discover the kinds of objects in {path}")
}

fn aggregated_group(cluster: &Cluster, document: &Value) -> ServedGroup {
    let mut group = ServedGroup::new(json_str(&document["metadata"]["name"]));
    for entry in json_items(&document["versions"]) {
        let version = json_str(&entry["version"]);
        group.versions.push(version.to_owned());
        if entry["freshness"] == "Stale" {
            let operation = operation(&group.path(version));
            let message = "its server does not answer";
            group.errors.push(cluster.connection.info.explain_status(&operation, 503, message));
            continue;
        }
        for kind in json_items(&entry["resources"]) {
            let names = [&kind["resource"], &kind["responseKind"]["kind"]].map(json_str);
            group.add_kind(version, names, kind["scope"] == "Namespaced", &kind["verbs"]);
        }
    }
    group
}

async fn ask_group(cluster: &Cluster, name: &str, versions: Vec<&str>) -> ServedGroup {
    let mut group = ServedGroup::new(name);
    for version in versions {
        group.versions.push(version.to_owned());
        match get(cluster, &group.path(version), RetryBudget::Short).await {
            Ok(list) if list.get("resources").is_none() => {
                let detail = format!("{} names no kinds", group.path(version));
                group.errors.push(cluster.connection.info.not_kubernetes_error(&detail));
            }
            Ok(list) => {
                for kind in json_items(&list["resources"]) {
                    let names = [&kind["name"], &kind["kind"]].map(json_str);
                    group.add_kind(version, names, kind["namespaced"] == true, &kind["verbs"]);
                }
            }
            Err(error) => group.errors.push(error),
        }
    }
    group
}

impl ServedGroup {
    fn new(name: &str) -> Self {
        Self { name: name.to_owned(), versions: Vec::new(), kinds: Vec::new(), errors: Vec::new() }
    }

    fn path(&self, version: &str) -> String {
        if self.name.is_empty() {
            format!("/api/{version}")
        } else {
            format!("/apis/{}/{version}", self.name)
        }
    }

    fn add_kind(
        &mut self,
        version: &str,
        [plural, kind]: [&str; 2],
        is_namespaced: bool,
        verbs: &Value,
    ) {
        let is_subresource = plural.contains('/') || kind.is_empty();
        if !is_subresource && self.kinds.iter().all(|known| known.resource.plural != plural) {
            let resource = ApiResource::from_gvk_with_plural(
                &GroupVersionKind::gvk(&self.name, version, kind),
                plural,
            );
            let verbs = json_items(verbs).iter().map(|verb| json_str(verb).to_owned()).collect();
            self.kinds.push(ServedKind { resource, is_namespaced, verbs });
        }
    }
}
