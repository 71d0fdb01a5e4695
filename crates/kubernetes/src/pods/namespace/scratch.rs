//! A temporary namespace for a few short-lived pods. If `multibeam` is killed, the pods terminate by themselves, and a
//! [`sweep`](crate::sweep) or [`clean`](crate::clean) finds the namespace.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use http::header::CONTENT_TYPE;
use http::{Method, Request};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::Api;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::namespace_manifest;
use crate::client::{Cluster, ClusterError, RetryBudget};
use crate::leftovers::cleanup::E2E_RUN_LABEL;
use crate::pods::labels::{CREATOR_ANNOTATION, MANAGED_BY, RUN_LABEL};
use crate::pods::pull_secret::PullSecret;

const PULL_SECRET_NAME: &str = "logins";

/// The UID and GID of `nobody`. Clusters may reject pods without numeric ids.
const NOBODY: i64 = 65_534;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScratchPurpose {
    /// For testing image pulls.
    Pull,
    /// For testing the cluster's network and controllers.
    Probe,
    /// For privileged pods that read node journals.
    Journal,
    /// For checking spec requirements, with objects that imitate those of specs.
    Checkup,
}

/// A temporary namespace, which may not exist yet.
#[derive(Debug)]
pub(crate) struct ScratchNamespace {
    cluster: Cluster,
    /// The name is generated locally and not with `generateName`, so the namespace can be deleted even if the response
    /// to the create request is lost.
    pub(crate) name: String,
    purpose: ScratchPurpose,
    secret: Option<PullSecret>,
}

impl ScratchPurpose {
    fn as_str(self) -> &'static str {
        match self {
            Self::Pull => "pull",
            Self::Probe => "probe",
            Self::Journal => "journal",
            Self::Checkup => "checkup",
        }
    }

    fn retry_budget(self) -> RetryBudget {
        if self == Self::Pull { RetryBudget::Full } else { RetryBudget::Short }
    }

    /// The namespace's name prefix. For `Checkup`, it does not start with `multibeam-`: those checks must face the same
    /// admission policies as specs, even if the cluster exempts Multibeam's own namespaces.
    fn prefix(self) -> String {
        let e2e_prefix = if self == Self::Checkup { "e2e-" } else { "" };
        format!("{e2e_prefix}multibeam-{}-", self.as_str())
    }

    /// Whether a namespace has the name of a scratch namespace, for any purpose.
    pub(crate) fn is_scratch_name(namespace: &str) -> bool {
        Self::of_namespace(namespace).is_some()
    }

    /// The purpose that a namespace's name shows, if it is that of a scratch namespace.
    pub(crate) fn of_namespace(name: &str) -> Option<Self> {
        let purposes = [Self::Pull, Self::Probe, Self::Journal, Self::Checkup];
        purposes.into_iter().find(|purpose| name.starts_with(&purpose.prefix()))
    }
}

/// The spec of a pod that fits the strictest level of Pod Security.
pub(crate) fn restricted_pod_spec(mut container: Value) -> Value {
    container["securityContext"] =
        json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
    json!({
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": NOBODY, "runAsGroup": NOBODY,
            "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container]})
}

impl ScratchNamespace {
    /// Names a namespace, and creates nothing yet. Its pods pull their images with `secret`.
    pub(crate) fn new(
        cluster: &Cluster,
        purpose: ScratchPurpose,
        secret: Option<PullSecret>,
    ) -> Self {
        let name = format!("{}{:x}", purpose.prefix(), Timestamp::now().as_nanosecond());
        Self { cluster: cluster.clone(), name, purpose, secret }
    }

    /// The namespace of this name, if it is a scratch namespace.
    pub(crate) fn existing(cluster: &Cluster, name: &str) -> Option<Self> {
        let purpose = ScratchPurpose::of_namespace(name)?;
        Some(Self { cluster: cluster.clone(), name: name.to_owned(), purpose, secret: None })
    }

    /// The labels of the namespace, and of the objects that belong to it.
    pub(crate) fn labels(&self) -> BTreeMap<&str, &str> {
        let run = self.cluster.creator.as_ref().map(|creator| (RUN_LABEL, creator.run.as_str()));
        [MANAGED_BY, ("app.kubernetes.io/component", self.purpose.as_str())]
            .into_iter()
            .chain(run)
            .collect()
    }

    /// The metadata of an object.
    pub(crate) fn object_metadata(&self, name: &str) -> Value {
        json!({"name": name, "labels": self.labels()})
    }

    /// The API path of a collection in the namespace. `version` is an API version, such as `v1` or `apps/v1`.
    pub(crate) fn collection_path(&self, version: &str, plural: &str) -> String {
        let root = if version.contains('/') { "apis" } else { "api" };
        format!("/{root}/{version}/namespaces/{}/{plural}", self.name)
    }

    /// Creates the namespace and its image pull Secret.
    pub(crate) async fn create(&self) -> Result<(), ClusterError> {
        let mut namespace = namespace_manifest(&self.name, &self.labels());
        // Add the labels of the e2e framework's namespaces, so that admission policies treat this namespace like a
        // spec's.
        let needs_privileged_pods =
            matches!(self.purpose, ScratchPurpose::Journal | ScratchPurpose::Checkup);
        let labels = &mut namespace["metadata"]["labels"];
        labels["e2e-framework"] = json!("multibeam");
        labels[E2E_RUN_LABEL] = json!("multibeam");
        for mode in ["enforce", "warn", "audit"] {
            labels[format!("pod-security.kubernetes.io/{mode}")] =
                json!(if needs_privileged_pods { "privileged" } else { "baseline" });
        }
        if let Some(creator) = &self.cluster.creator {
            namespace["metadata"]["annotations"] = json!({CREATOR_ANNOTATION: creator.worker});
        }
        self.post("namespaces", "/api/v1/namespaces", &namespace).await?;
        match &self.secret {
            Some(secret) => {
                self.create_object(
                    "v1",
                    "secrets",
                    &secret.manifest(&self.object_metadata(PULL_SECRET_NAME)),
                )
                .await
            }
            None => Ok(()),
        }
    }

    /// Waits until the default service account exists, or until `deadline`. The API server rejects pods until a
    /// controller has created that account.
    pub(crate) async fn wait_for_service_account(
        &self,
        deadline: Instant,
        poll: Duration,
    ) -> Result<(), ClusterError> {
        let connection = &self.cluster.connection;
        let client = connection.client(self.purpose.retry_budget());
        let accounts = Api::<ServiceAccount>::namespaced(client, &self.name);
        let read =
            || connection.with_error_context("read a service account", accounts.get_opt("default"));
        while read().await?.is_none() && Instant::now() < deadline {
            sleep(poll).await;
        }
        Ok(())
    }

    /// Creates an object in the namespace, unless it exists.
    pub(crate) async fn create_object(
        &self,
        version: &str,
        plural: &str,
        object: &Value,
    ) -> Result<(), ClusterError> {
        self.post(plural, &self.collection_path(version, plural), object).await
    }

    async fn post(&self, plural: &str, path: &str, object: &Value) -> Result<(), ClusterError> {
        let operation = format!("create a {}", plural.trim_end_matches('s'));
        match self.send(&operation, Method::POST, path, object).await {
            // An earlier attempt has created it.
            Err(error) if error.is_conflict() => Ok(()),
            result => result,
        }
    }

    async fn send(
        &self,
        operation: &str,
        method: Method,
        path: &str,
        body: &Value,
    ) -> Result<(), ClusterError> {
        let connection = &self.cluster.connection;
        let retry_budget = self.purpose.retry_budget();
        let request =
            Request::builder().method(method).uri(path).header(CONTENT_TYPE, "application/json");
        let sent = async {
            let request = request.body(body.to_string().into_bytes());
            connection
                .client(retry_budget)
                .request_text(request.map_err(kube::Error::HttpError)?)
                .await
        };
        connection.with_error_context(operation, sent).await.map(drop)
    }

    /// Builds a pod that meets the `restricted` Pod Security level, and terminates a minute after `lifetime`. Without
    /// `node`, the scheduler places it.
    pub(crate) fn pod_manifest(
        &self,
        name: &str,
        node: Option<&str>,
        container: Value,
        lifetime: Duration,
    ) -> Value {
        let mut pod =
            json!({"metadata": self.object_metadata(name), "spec": restricted_pod_spec(container)});
        pod["spec"]["nodeName"] = json!(node);
        // Only journal pods run on tainted nodes.
        if self.purpose == ScratchPurpose::Journal {
            pod["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
        }
        self.apply_pod_defaults(&mut pod, lifetime);
        pod
    }

    /// Adds the pull Secret to a pod, and makes it terminate a minute after `lifetime`.
    pub(crate) fn apply_pod_defaults(&self, pod: &mut Value, lifetime: Duration) {
        let spec = &mut pod["spec"];
        spec["restartPolicy"] = json!("Never");
        spec["activeDeadlineSeconds"] = json!(lifetime.as_secs() + 60);
        spec["imagePullSecrets"] =
            json!(self.secret.as_ref().map(|_| json!([{"name": PULL_SECRET_NAME}])));
        spec["terminationGracePeriodSeconds"] = json!(0);
    }

    /// Deletes the namespace, ignoring errors. [`Self::wait_until_deleted`] shows whether it worked.
    pub(crate) async fn delete(&self) {
        let _ = super::delete(&self.cluster, &self.name, self.purpose.retry_budget()).await;
    }

    /// Deletes all objects of a core kind directly, because the namespace controller may be slow or broken.
    pub(crate) async fn delete_all(&self, plural: &str) {
        let _ = self.delete_at_path(&self.collection_path("v1", plural)).await;
    }

    /// Deletes the objects outside of the namespace that belong to it, because the garbage collector may be slow or broken.
    pub(crate) async fn delete_cluster_scoped(&self) {
        let name = &self.name;
        let paths = [
            format!("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{name}"),
            format!(
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/trials.{name}.example.com"
            ),
            format!("/api/v1/persistentvolumes/{name}"),
        ];
        if self.purpose == ScratchPurpose::Checkup {
            join_all(paths.iter().map(|path| self.delete_at_path(path))).await;
        }
    }

    async fn delete_at_path(&self, path: &str) -> Result<(), ClusterError> {
        let options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
        self.send("delete a namespace", Method::DELETE, path, &options).await
    }

    /// Returns false if the namespace still exists after `limit`.
    pub(crate) async fn wait_until_deleted(&self, limit: Duration, poll: Duration) -> bool {
        let path = format!("/api/v1/namespaces/{}", self.name);
        let get = || self.cluster.connection.get(&path, RetryBudget::None);
        let deleted = async {
            // 403 counts as deleted: a user who may not read the namespace could not have created it.
            while !get().await.is_ok_and(|response| matches!(response.status, 403 | 404)) {
                sleep(poll).await;
            }
        };
        timeout(limit, deleted).await.is_ok()
    }
}
