//! Operations from an OpenAPI description: Kubernetes' `swagger.json`, or what a cluster answers at `/openapi/v2`.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_conformance::Minor;
use multibeam_conformance::text::decode;
use serde::Deserialize;

use super::{Method, Operation, group_version, known};

/// Definitions of Kubernetes' own objects begin with one of these.
const OWN: [&str; 3] = [
    "#/definitions/io.k8s.api.",
    "#/definitions/io.k8s.kube-aggregator.",
    "#/definitions/io.k8s.apiextensions-apiserver.",
];

/// What an OpenAPI description says about operations.
#[derive(Debug)]
pub struct Description {
    /// The release, if the description names one.
    pub release: Option<Minor>,
    /// The operations, custom resources included.
    pub operations: Vec<Operation>,
}

/// A file is no OpenAPI description.
#[derive(Debug, thiserror::Error)]
pub enum DescriptionError {
    /// It is not JSON, or something else.
    #[error(
        "expected an OpenAPI description of version 2 (hint: `kubectl get --raw /openapi/v2` prints that of a cluster)"
    )]
    Json(#[source] serde_json::Error),
    /// Version 3 describes each group by itself.
    #[error(
        "expected an OpenAPI description of version 2, found version {0} (hint: `kubectl get --raw /openapi/v2` prints that of a cluster)"
    )]
    Version(String),
    /// It has no operations.
    #[error("the OpenAPI description has no operations")]
    Empty,
}

#[derive(Deserialize)]
struct Document {
    /// Only version 3 and later have this key.
    openapi: Option<String>,
    #[serde(default)]
    info: Info,
    paths: BTreeMap<String, Path>,
}

#[derive(Default, Deserialize)]
struct Info {
    #[serde(default)]
    version: String,
}

#[derive(Deserialize)]
struct Path {
    get: Option<Entry>,
    post: Option<Entry>,
    put: Option<Entry>,
    patch: Option<Entry>,
    delete: Option<Entry>,
    head: Option<Entry>,
    options: Option<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    #[serde(rename = "operationId", default)]
    name: String,
    #[serde(default)]
    description: String,
    #[serde(default)]
    tags: Vec<String>,
    #[serde(rename = "x-kubernetes-action", default)]
    action: String,
    #[serde(rename = "x-kubernetes-group-version-kind", default)]
    object: Object,
    #[serde(default)]
    responses: BTreeMap<String, Response>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    group: String,
    version: String,
    kind: String,
}

#[derive(Deserialize)]
struct Response {
    schema: Option<Schema>,
}

#[derive(Deserialize)]
struct Schema {
    #[serde(rename = "$ref")]
    reference: Option<String>,
}

impl Description {
    /// Reads a description.
    ///
    /// # Errors
    /// When it is none.
    pub fn parse(bytes: &[u8]) -> Result<Self, DescriptionError> {
        let text = decode(bytes);
        let bytes = text.as_deref().map_or(bytes, str::as_bytes);
        let document: Document = serde_json::from_slice(bytes).map_err(DescriptionError::Json)?;
        if let Some(version) = document.openapi {
            return Err(DescriptionError::Version(version));
        }
        let own = own_groups(&document);
        let release = Minor::parse(document.info.version.trim_start_matches("release-"));
        let operations: Vec<Operation> = document
            .paths
            .into_iter()
            .flat_map(|(path, entries)| {
                let group = group_version(&path).map(|(group, _)| group).unwrap_or_default();
                let custom = !own.contains(group);
                entries.all().filter_map(move |(method, entry)| {
                    let entry = entry.filter(|entry| !entry.name.is_empty())?;
                    Some(operation(method, &path, entry, custom))
                })
            })
            .collect();
        if operations.is_empty() {
            Err(DescriptionError::Empty)
        } else {
            Ok(Self { release, operations })
        }
    }
}

impl Path {
    fn all(self) -> impl Iterator<Item = (Method, Option<Entry>)> {
        let Self { get, post, put, patch, delete, head, options } = self;
        Method::ALL.into_iter().zip([get, post, put, patch, delete, head, options])
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        let Self { get, post, put, patch, delete, head, options } = self;
        [get, post, put, patch, delete, head, options].into_iter().flatten()
    }
}

/// The groups of Kubernetes itself: built-in ones, and those whose objects Kubernetes defines.
fn own_groups(document: &Document) -> BTreeSet<String> {
    let group = |path: &str| group_version(path).map(|(group, _)| group.to_owned());
    let built_in = known().into_iter().filter_map(|known| group(&known.operation.path));
    // The scale of a custom resource is an object of Kubernetes.
    let paths = document.paths.iter().filter(|(path, _)| !path.ends_with("/scale"));
    let defined = paths.filter_map(|(path, entries)| {
        let mut schemas = entries.entries().flat_map(|entry| entry.responses.values());
        let is_own = schemas.any(|response| {
            let reference = response.schema.as_ref().and_then(|schema| schema.reference.as_deref());
            reference.is_some_and(|it| OWN.iter().any(|own| it.starts_with(own)))
        });
        is_own.then(|| group(path))?
    });
    built_in.chain(defined).chain([String::new()]).collect()
}

fn operation(method: Method, path: &str, entry: Entry, custom: bool) -> Operation {
    let tag = entry.tags.first().map(String::as_str).unwrap_or_default();
    let Object { group, version, kind } = entry.object;
    Operation {
        name: entry.name,
        method,
        path: path.to_owned(),
        category: tag.split('_').next().unwrap_or_default().to_owned(),
        object: [group, version, kind],
        action: entry.action,
        deprecated: entry.description.to_lowercase().contains("deprecated"),
        custom,
        description: entry.description,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str = r##"{
      "swagger": "2.0", "info": {"title": "Kubernetes", "version": "v1.36.2"},
      "paths": {
        "/api/v1/namespaces/{namespace}/pods": {
          "parameters": [{"name": "namespace"}],
          "get": {"operationId": "listCoreV1NamespacedPod", "tags": ["core_v1"], "description": "list pods",
            "x-kubernetes-action": "list", "x-kubernetes-group-version-kind": {"group": "", "version": "v1", "kind": "Pod"},
            "responses": {"200": {"schema": {"$ref": "#/definitions/io.k8s.api.core.v1.PodList"}}, "401": {"description": "no"}}}},
        "/apis/fresh.k8s.io/v1/things": {
          "get": {"operationId": "listFreshV1Thing", "tags": ["fresh_v1"],
            "responses": {"200": {"schema": {"$ref": "#/definitions/io.k8s.api.fresh.v1.ThingList"}}}}},
        "/apis/snapshot.storage.k8s.io/v1/volumesnapshots": {
          "get": {"operationId": "listSnapshot", "tags": ["snapshotStorage_v1"], "description": "DEPRECATED: no",
            "responses": {"200": {"schema": {"$ref": "#/definitions/io.k8s.storage.snapshot.v1.VolumeSnapshotList"}}}}},
        "/apis/snapshot.storage.k8s.io/v1/volumesnapshots/{name}/scale": {
          "get": {"operationId": "readScale", "tags": ["snapshotStorage_v1"],
            "responses": {"200": {"schema": {"$ref": "#/definitions/io.k8s.api.autoscaling.v1.Scale"}}}}}
      }}"##;

    #[test]
    fn custom_resources_of_a_cluster_are_told_apart() {
        let found = Description::parse(CLUSTER.as_bytes()).unwrap();
        assert_eq!(found.release, Some(Minor::new(1, 36)));
        let of = |it: &Operation| (it.name.clone(), it.category.clone(), it.custom, it.deprecated);
        let expected = [
            ("listCoreV1NamespacedPod", "core", false, false),
            ("listFreshV1Thing", "fresh", false, false),
            ("listSnapshot", "snapshotStorage", true, true),
            ("readScale", "snapshotStorage", true, false),
        ];
        let expected =
            expected.map(|(name, tag, custom, old)| (name.to_owned(), tag.to_owned(), custom, old));
        assert_eq!(found.operations.iter().map(of).collect::<Vec<_>>(), expected);
        assert_eq!(found.operations[0].object, ["", "v1", "Pod"].map(str::to_owned));
    }

    #[test]
    fn a_description_is_read_as_powershell_saves_it() {
        let text = format!("\u{feff}{CLUSTER}");
        let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(Description::parse(&bytes).unwrap().operations.len(), 4);
    }

    #[test]
    fn other_files_are_refused() {
        let third = CLUSTER.replace("\"swagger\": \"2.0\"", "\"openapi\": \"3.0.0\"");
        assert!(matches!(Description::parse(third.as_bytes()), Err(DescriptionError::Version(_))));
        for text in ["", "{", "{}", "[]", "{\"paths\": 1}", "{\"paths\": {}}"] {
            Description::parse(text.as_bytes()).unwrap_err();
        }
    }
}
