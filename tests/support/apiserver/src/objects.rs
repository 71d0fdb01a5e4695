//! The fake API server's object store, with the API semantics that Multibeam relies on.

use std::collections::BTreeMap;

use http::Method;
use serde_json::{Value, json};

use super::select::Selection;
use super::{ReceivedRequest, Reply};

/// Objects by their paths.
pub struct Objects {
    /// The objects.
    pub all: BTreeMap<String, Value>,
    /// The version that `/version` returns.
    pub git_version: String,
    version: u64,
    /// The `resourceVersion` of lists, without which a client does not watch.
    pub list_version: Option<&'static str>,
    /// Whether the user may do everything, as access reviews say.
    pub allowed: bool,
    /// For how many reads a deleted namespace stays visible, even without finalizers.
    pub linger: u32,
    terminating: BTreeMap<String, u32>,
}

/// The kinds in its discovery document: group, plural, kind, and whether they are namespaced. All are `v1`.
const KINDS: [(&str, &str, &str, bool); 14] = [
    ("", "namespaces", "Namespace", false),
    ("", "nodes", "Node", false),
    ("", "pods", "Pod", true),
    (ADMISSION, "mutatingwebhookconfigurations", "MutatingWebhookConfiguration", false),
    (ADMISSION, "validatingwebhookconfigurations", "ValidatingWebhookConfiguration", false),
    ("apiextensions.k8s.io", "customresourcedefinitions", "CustomResourceDefinition", false),
    ("apiregistration.k8s.io", "apiservices", "APIService", false),
    ("coordination.k8s.io", "leases", "Lease", true),
    ("networking.k8s.io", "ingressclasses", "IngressClass", false),
    ("networking.k8s.io", "ipaddresses", "IPAddress", false),
    ("rbac.authorization.k8s.io", "clusterroles", "ClusterRole", false),
    ("rbac.authorization.k8s.io", "rolebindings", "RoleBinding", true),
    ("scheduling.k8s.io", "priorityclasses", "PriorityClass", false),
    ("vendor.example", "widgets", "Widget", false),
];

const ADMISSION: &str = "admissionregistration.k8s.io";

/// What a path refers to.
enum PathKind<'a> {
    Collection,
    Object,
    /// A subresource of the object at this path.
    Subresource(&'a str),
    Nothing,
}

fn classify_path(path: &str) -> PathKind<'_> {
    let parts: Vec<&str> = path.trim_start_matches('/').split('/').collect();
    let inner = match parts.as_slice() {
        ["api", "v1", inner @ ..] | ["apis", _, "v1", inner @ ..] => inner,
        _ => return PathKind::Nothing,
    };
    match inner {
        ["namespaces", _, "finalize" | "status"] | ["nodes", _, "status"] => {
            PathKind::Subresource(path.rsplit_once('/').map_or(path, |(object, _)| object))
        }
        [_] | ["namespaces", _, _] => PathKind::Collection,
        [_, _] | ["namespaces", _, _, _] => PathKind::Object,
        _ => PathKind::Nothing,
    }
}

/// Splits the path of a namespaced object into its API prefix, and its namespace, plural, and name.
fn in_namespace(path: &str) -> Option<(&str, [&str; 3])> {
    let (prefix, inner) = path.split_once("/namespaces/")?;
    let parts: Vec<&str> = inner.split('/').collect();
    Some((prefix, parts.try_into().ok()?))
}

/// Whether a collection has the object at this path. `/api/v1/pods` has the pods of all namespaces.
fn is_in(collection: &str, path: &str) -> bool {
    let across_namespaces = in_namespace(path)
        .is_some_and(|(prefix, [_, plural, _])| collection == format!("{prefix}/{plural}"));
    across_namespaces || path.rsplit_once('/').is_some_and(|(parent, _)| parent == collection)
}

/// The kinds of the core group, or of all others.
fn kinds(core: bool) -> Value {
    let mut groups: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for (group, plural, kind, in_namespaces) in KINDS {
        if group.is_empty() == core {
            groups.entry(group).or_default().push(json!({
                "resource": plural, "scope": if in_namespaces { "Namespaced" } else { "Cluster" },
                "responseKind": {"group": group, "version": "v1", "kind": kind},
                "verbs": ["create", "delete", "get", "list", "patch", "update"]}));
        }
    }
    let groups = groups.into_iter().map(|(name, resources)| {
        json!({"metadata": {"name": name},
               "versions": [{"version": "v1", "freshness": "Current", "resources": resources}]})
    });
    json!({"kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {},
           "items": groups.collect::<Vec<_>>()})
}

impl Default for Objects {
    fn default() -> Self {
        let mut objects = Self {
            all: BTreeMap::new(),
            git_version: "v1.36.2".to_owned(),
            version: 0,
            list_version: None,
            allowed: true,
            linger: 0,
            terminating: BTreeMap::new(),
        };
        objects.put(
            "/api/v1/namespaces/kube-system",
            json!({"metadata": {"uid": "uid-of-kube-system"}}),
        );
        objects
    }
}

impl Objects {
    /// Creates or replaces an object. The name and the version are filled in.
    pub fn put(&mut self, path: &str, mut object: Value) {
        self.version += 1;
        object["metadata"]["name"] = json!(path.rsplit('/').next().unwrap());
        object["metadata"]["resourceVersion"] = json!(self.version.to_string());
        if let Some((_, [namespace, _, _])) = in_namespace(path) {
            object["metadata"]["namespace"] = json!(namespace);
        }
        if object["metadata"]["creationTimestamp"].is_null() {
            // It must always be newer than any earlier list of the objects, whatever the clock says.
            object["metadata"]["creationTimestamp"] = json!("2999-01-01T00:00:00Z");
        }
        if object["metadata"]["uid"].is_null() {
            object["metadata"]["uid"] = json!(format!("uid-{}", self.version));
        }
        self.all.insert(path.to_owned(), object);
    }

    /// Whether an object exists.
    pub fn has(&self, path: &str) -> bool {
        self.all.contains_key(path)
    }

    /// Counts a read of the terminating namespaces, and removes those that have lingered long enough.
    fn expire_terminating(&mut self) {
        let mut expired = Vec::new();
        for (path, reads_left) in &mut self.terminating {
            match reads_left.checked_sub(1) {
                Some(fewer) => *reads_left = fewer,
                None => expired.push(path.clone()),
            }
        }
        for path in expired {
            self.terminating.remove(&path);
            self.all.remove(&path);
        }
    }

    /// Performs a request, and returns the answer.
    pub fn answer(&mut self, request: &ReceivedRequest) -> Reply {
        let path = request.path.as_str();
        let reads_namespaces = path == "/api/v1/namespaces" || self.terminating.contains_key(path);
        if reads_namespaces && request.method == Method::GET {
            self.expire_terminating();
        }
        match path {
            "/version" => {
                let version = json!({"major": "1", "minor": "36", "gitVersion": self.git_version, "gitCommit": "c",
                    "gitTreeState": "clean", "buildDate": "d", "goVersion": "go1.26", "compiler": "gc",
                    "platform": "linux/amd64"});
                return Reply::json(200, &version);
            }
            "/readyz" => return Reply::text(200, "ok"),
            "/api" => return Reply::json(200, &kinds(true)),
            "/apis" => return Reply::json(200, &kinds(false)),
            "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" => {
                let mut review = request.body.clone();
                review["status"] = json!({"allowed": self.allowed});
                return Reply::json(201, &review);
            }
            _ => {}
        }
        let path = match classify_path(path) {
            PathKind::Collection => {
                return match request.method {
                    Method::GET => self.list(path, &request.query),
                    Method::POST => self.create(path, request),
                    _ => Reply::failure(405, "MethodNotAllowed", "not this"),
                };
            }
            PathKind::Subresource(object) => object,
            PathKind::Object | PathKind::Nothing => path,
        };
        let Some(current) = self.all.get(path).cloned() else {
            return Reply::failure(404, "NotFound", &format!("{path} not found"));
        };
        match request.method {
            Method::GET => Reply::json(200, &current),
            Method::PUT => self.write(path, &current, request.body.clone()),
            Method::PATCH => {
                let mut next = current.clone();
                merge(&mut next, &request.body);
                self.write(path, &current, next)
            }
            Method::DELETE => self.delete(path, &current, &request.body),
            _ => Reply::failure(405, "MethodNotAllowed", "not this"),
        }
    }

    fn list(&self, collection: &str, query: &str) -> Reply {
        let selection = Selection::from_query(query);
        let items = self.all.iter().filter(|(path, _)| is_in(collection, path));
        let items = items.map(|(_, object)| object).filter(|object| selection.matches(object));
        let (items, rest) = selection.page(items.collect());
        let metadata = json!({"continue": rest, "resourceVersion": self.list_version});
        Reply::json(
            200,
            &json!({"kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items}),
        )
    }

    fn create(&mut self, collection: &str, request: &ReceivedRequest) -> Reply {
        let mut object = request.body.clone();
        let path = format!("{collection}/{}", object["metadata"]["name"].as_str().unwrap());
        if let Some(agent) = &request.user_agent {
            // The name of a client is the part of its user agent before the slash.
            let manager = agent.split('/').next().unwrap_or_default();
            object["metadata"]["managedFields"] = json!([{"manager": manager, "operation": "Update",
                "apiVersion": "v1", "time": "2026-01-01T00:00:00Z", "fieldsType": "FieldsV1",
                "fieldsV1": {"f:metadata": {}}}]);
        }
        if self.has(&path) {
            return Reply::failure(409, "AlreadyExists", "already exists");
        }
        self.put(&path, object);
        if collection == "/api/v1/namespaces" {
            // A controller does this.
            self.put(&format!("{path}/serviceaccounts/default"), json!({}));
        }
        Reply::json(201, &self.all[&path])
    }

    fn write(&mut self, path: &str, current: &Value, next: Value) -> Reply {
        let version = &next["metadata"]["resourceVersion"];
        if !version.is_null() && *version != current["metadata"]["resourceVersion"] {
            return Reply::failure(409, "Conflict", "the object has been modified");
        }
        self.put(path, next);
        Reply::json(200, &self.all[path])
    }

    fn delete(&mut self, path: &str, current: &Value, options: &Value) -> Reply {
        for field in ["uid", "resourceVersion"] {
            let expected = &options["preconditions"][field];
            if !expected.is_null() && *expected != current["metadata"][field] {
                return Reply::failure(409, "Conflict", "the precondition does not hold");
            }
        }
        let stuck = current["metadata"]["finalizers"].as_array().is_some_and(|all| !all.is_empty());
        if path.starts_with("/api/v1/namespaces/") {
            let mut terminating = current.clone();
            terminating["status"]["phase"] = json!("Terminating");
            self.put(path, terminating);
            if !stuck {
                self.terminating.insert(path.to_owned(), self.linger);
            }
        } else if !stuck {
            self.all.remove(path);
        }
        Reply::json(200, &json!({"kind": "Status", "apiVersion": "v1", "status": "Success"}))
    }
}

/// Applies a JSON merge patch (RFC 7386).
fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(patch) = patch else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = json!({});
    }
    let object = target.as_object_mut().unwrap();
    for (key, value) in patch {
        if value.is_null() {
            object.remove(key);
        } else {
            merge(object.entry(key.clone()).or_insert(Value::Null), value);
        }
    }
}
