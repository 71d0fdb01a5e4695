//! Parses API operations from an OpenAPI description: Kubernetes' `swagger.json`, or a cluster's `/openapi/v2`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use multibeam_conformance::MinorRelease;
use multibeam_text::{Hinted, decode};
use serde::de::{Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::{Method, Operation, all_built_in, group_version};

/// The prefixes of schema references to built-in Kubernetes types.
const BUILT_IN_TYPE_PREFIXES: [&str; 3] = [
    "#/definitions/io.k8s.api.",
    "#/definitions/io.k8s.kube-aggregator.",
    "#/definitions/io.k8s.apiextensions-apiserver.",
];

/// How many paths a description may have. Kubernetes has about 600, and each custom resource up to six.
const MAX_PATHS: usize = 50_000;

/// How long a path may be.
const MAX_PATH_BYTES: usize = 1 << 10;

/// The size limit for the JSON of one path. Kubernetes needs up to 20 kB.
const MAX_ENTRY_BYTES: usize = 1 << 20;

/// The release and operations of an OpenAPI description.
#[derive(Debug)]
pub struct OpenApiDescription {
    /// The release, if the description names one.
    pub release: Option<MinorRelease>,
    /// The operations, custom resources included.
    pub operations: Vec<Operation>,
}

/// Why a file is not a usable OpenAPI description.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum DescriptionError {
    /// It is not JSON, or does not have the expected structure.
    #[message("expected an OpenAPI description of version 2")]
    #[hint("`kubectl get --raw /openapi/v2` prints that of a cluster")]
    Json(#[source] serde_json::Error),
    /// It is OpenAPI 3 or later. That is unsupported, because Kubernetes splits it into one document per API group.
    #[message("expected an OpenAPI description of version 2, found version {_0}")]
    #[hint("`kubectl get --raw /openapi/v2` prints that of a cluster")]
    Version(String),
    /// It has no operations.
    #[message("the OpenAPI description has no operations")]
    Empty,
}

#[derive(Deserialize)]
struct Document {
    /// Only version 3 and later have this key.
    openapi: Option<String>,
    #[serde(default)]
    info: Info,
    paths: Paths,
}

/// The data extracted from `paths`. Paths are parsed one at a time, so that the limits bound memory use.
#[derive(Default)]
struct Paths {
    operations: Vec<Operation>,
    /// The API groups that belong to Kubernetes itself, recognised by operations that return a built-in type.
    built_in_groups: BTreeSet<String>,
}

#[derive(Default, Deserialize)]
struct Info {
    #[serde(default)]
    version: String,
}

#[derive(Deserialize)]
struct PathItem {
    get: Option<OperationEntry>,
    post: Option<OperationEntry>,
    put: Option<OperationEntry>,
    patch: Option<OperationEntry>,
    delete: Option<OperationEntry>,
    head: Option<OperationEntry>,
    options: Option<OperationEntry>,
}

#[derive(Deserialize)]
struct OperationEntry {
    #[serde(rename = "operationId", default)]
    name: String,
    #[serde(default)]
    description: String,
    #[serde(default)]
    tags: Vec<String>,
    #[serde(rename = "x-kubernetes-action", default)]
    action: String,
    #[serde(rename = "x-kubernetes-group-version-kind", default)]
    object: GroupVersionKind,
    #[serde(default)]
    responses: BTreeMap<String, Response>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct GroupVersionKind {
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

impl OpenApiDescription {
    /// Reads a description.
    ///
    /// # Errors
    /// If the bytes are not an OpenAPI 2 description with operations.
    pub fn parse(bytes: &[u8]) -> Result<Self, DescriptionError> {
        let text = decode(bytes);
        let bytes = text.as_deref().map_or(bytes, str::as_bytes);
        let document: Document = serde_json::from_slice(bytes).map_err(DescriptionError::Json)?;
        if let Some(version) = document.openapi {
            return Err(DescriptionError::Version(version));
        }
        let release = MinorRelease::parse(document.info.version.trim_start_matches("release-"));
        let Paths { mut operations, mut built_in_groups } = document.paths;
        built_in_groups
            .extend(all_built_in().iter().map(|entry| group(&entry.operation.path).to_owned()));
        for operation in &mut operations {
            operation.custom = !built_in_groups.contains(group(&operation.path));
        }
        if operations.is_empty() {
            Err(DescriptionError::Empty)
        } else {
            Ok(Self { release, operations })
        }
    }
}

impl PathItem {
    fn by_method(self) -> impl Iterator<Item = (Method, Option<OperationEntry>)> {
        let Self { get, post, put, patch, delete, head, options } = self;
        Method::ALL.into_iter().zip([get, post, put, patch, delete, head, options])
    }
}

impl<'de> Deserialize<'de> for Paths {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Paths {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("paths")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        let mut paths = BTreeMap::new();
        while let Some((path, text)) = map.next_entry::<String, &RawValue>()? {
            if paths.len() == MAX_PATHS
                || path.len() > MAX_PATH_BYTES
                || text.get().len() > MAX_ENTRY_BYTES
            {
                return Err(A::Error::custom(format_args!(
                    "expected at most {MAX_PATHS} paths of {MAX_PATH_BYTES} bytes, with {MAX_ENTRY_BYTES} bytes about each"
                )));
            }
            paths.insert(path, text);
        }
        for (path, text) in paths {
            let entries: PathItem = serde_json::from_str(text.get()).map_err(A::Error::custom)?;
            for (method, entry) in
                entries.by_method().filter_map(|(method, entry)| Some((method, entry?)))
            {
                // The `scale` subresource returns a built-in type even for custom resources.
                if entry.returns_built_in_type() && !path.ends_with("/scale") {
                    self.built_in_groups.insert(group(&path).to_owned());
                }
                if !entry.name.is_empty() {
                    self.operations.push(operation(method, &path, entry));
                }
            }
        }
        Ok(self)
    }
}

impl OperationEntry {
    fn returns_built_in_type(&self) -> bool {
        let mut objects = self
            .responses
            .values()
            .filter_map(|response| response.schema.as_ref()?.reference.as_deref());
        objects.any(|object| BUILT_IN_TYPE_PREFIXES.iter().any(|prefix| object.starts_with(prefix)))
    }
}

/// The API group of a path. Empty for the core group, and for paths such as `/version` that are in no group.
fn group(path: &str) -> &str {
    group_version(path).map_or("", |(group, _)| group)
}

fn operation(method: Method, path: &str, entry: OperationEntry) -> Operation {
    let tag = entry.tags.first().map(String::as_str).unwrap_or_default();
    let GroupVersionKind { group, version, kind } = entry.object;
    Operation {
        name: entry.name,
        method,
        path: path.to_owned(),
        category: tag.split('_').next().unwrap_or_default().to_owned(),
        object: [group, version, kind],
        action: entry.action,
        deprecated: entry.description.to_lowercase().contains("deprecated"),
        custom: false,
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
        let parsed = OpenApiDescription::parse(CLUSTER.as_bytes()).unwrap();
        assert_eq!(parsed.release, Some(MinorRelease::new(1, 36)));
        let of = |operation: &Operation| {
            (
                operation.name.clone(),
                operation.category.clone(),
                operation.custom,
                operation.deprecated,
            )
        };
        let expected = [
            ("listCoreV1NamespacedPod", "core", false, false),
            ("listFreshV1Thing", "fresh", false, false),
            ("listSnapshot", "snapshotStorage", true, true),
            ("readScale", "snapshotStorage", true, false),
        ];
        let expected =
            expected.map(|(name, tag, custom, old)| (name.to_owned(), tag.to_owned(), custom, old));
        assert_eq!(parsed.operations.iter().map(of).collect::<Vec<_>>(), expected);
        assert_eq!(parsed.operations[0].object, ["", "v1", "Pod"].map(str::to_owned));
    }

    #[test]
    fn a_description_is_read_as_powershell_saves_it() {
        let text = format!("\u{feff}{CLUSTER}");
        let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(OpenApiDescription::parse(&bytes).unwrap().operations.len(), 4);
    }

    #[test]
    fn a_description_has_limits() {
        let many: Vec<String> = (0..=MAX_PATHS).map(|n| format!("\"/{n}\":{{}}")).collect();
        let long =
            format!("\"/a\":{{\"get\":{{\"tags\":[{}\"\"]}}}}", "\"\",".repeat(MAX_ENTRY_BYTES));
        for paths in [many.join(","), long, format!("\"{}\":{{}}", "/a".repeat(MAX_PATH_BYTES))] {
            let error = OpenApiDescription::parse(format!("{{\"paths\":{{{paths}}}}}").as_bytes());
            assert!(format!("{error:?}").contains("expected at most 50000 paths"), "{error:?}");
        }
    }

    #[test]
    fn other_files_are_refused() {
        let third = CLUSTER.replace("\"swagger\": \"2.0\"", "\"openapi\": \"3.0.0\"");
        assert!(matches!(
            OpenApiDescription::parse(third.as_bytes()),
            Err(DescriptionError::Version(_))
        ));
        for text in ["", "{", "{}", "[]", "{\"paths\": 1}", "{\"paths\": {}}"] {
            OpenApiDescription::parse(text.as_bytes()).unwrap_err();
        }
    }
}
