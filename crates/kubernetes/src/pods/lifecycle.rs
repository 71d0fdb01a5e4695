//! Creates a run's worker pods in the cluster under test, connects to them, and deletes them.

use std::fmt::Debug;
use std::time::Duration;

use futures::future::OptionFuture;
use k8s_openapi::api::core::v1::{Namespace, Node, Pod, Secret, ServiceAccount};
use k8s_openapi::api::rbac::v1::ClusterRoleBinding;
use kube::api::{ListParams, PostParams};
use kube::{Api, Client, ResourceExt as _};
use multibeam_text::Hinted;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::DuplexStream;
use tokio::time::{Instant, sleep};

use super::binary::WorkerBinaryError;
use super::namespace;
use super::nodes::nodes_to_avoid;
use super::objects::{RUN_LABEL, RunNamespace, WORKER_PORT, WORKER_SERVICE_ACCOUNT, WorkerPod};
use super::state::{WorkerPodState, WorkerPodSummary, worker_pod_state};
use crate::client::{Cluster, ClusterError, RetryBudget, UnreachableReason, json, list_mapped};
use crate::diagnosis::doctor::load::NodeRequests;
use crate::diagnosis::doctor::node::NodeView;

/// How long a pod may take to start, including the image pull.
const START_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// How long a node may retry the image pull. A busy registry may need several attempts.
const PULL_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a connection to a pod may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// How long to wait for pods to terminate, beyond their grace period.
const DELETION_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Why worker pods cannot be started.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum PodError {
    /// The API server is unreachable, or rejects a request.
    #[error(transparent)]
    #[message("{}", _0.message())]
    #[optional_hint(_0.hint())]
    Cluster(#[from] ClusterError),
    /// The namespace that the user named is not ready for workers.
    #[message(
        "cluster `{cluster}`: the namespace {namespace} has no service account {WORKER_SERVICE_ACCOUNT}"
    )]
    #[hint("`multibeam init --example pods` prints what an administrator has to apply first")]
    NotPrepared {
        /// Name of the cluster.
        cluster: String,
        /// The namespace.
        namespace: String,
    },
    /// A pod does not start.
    #[message("cluster `{cluster}`: the worker pod {pod} does not start: {why}")]
    NotStarted {
        /// Name of the cluster.
        cluster: String,
        /// The pod.
        pod: String,
        /// The reason, from the pod's status.
        why: String,
    },
    /// The worker binary cannot be read.
    #[error(transparent)]
    #[message("{}", _0.message())]
    #[optional_hint(_0.hint())]
    Program(#[from] WorkerBinaryError),
    /// The worker binary does not run in the pod.
    #[message("cluster `{cluster}`: cannot start multibeam in the image {image}: {why}")]
    #[hint(
        "the image needs sh, gzip, and sha256sum, as the official conformance image has them; a static binary runs in \
         any image"
    )]
    NotInstalled {
        /// Name of the cluster.
        cluster: String,
        /// The pod's image.
        image: String,
        /// The error output from the pod.
        why: String,
    },
}

/// The pods of a run on one cluster.
#[derive(Clone, Debug)]
pub struct RunPods {
    cluster: Cluster,
    run_namespace: RunNamespace,
}

impl RunPods {
    /// The pods of a run; does not contact the cluster.
    pub fn new(cluster: Cluster, run_namespace: RunNamespace) -> Self {
        Self { cluster, run_namespace }
    }

    /// The cluster's name in the run file.
    pub fn cluster_name(&self) -> &str {
        self.cluster.name()
    }

    /// The run and the namespace of the pods.
    pub fn run_namespace(&self) -> &RunNamespace {
        &self.run_namespace
    }

    /// Creates the namespace, service account, and binding for the pods, unless they exist. If the user supplied the
    /// namespace, so that the run does not own it, only checks that the service account exists.
    ///
    /// # Errors
    /// If the cluster rejects a request, or a user-supplied namespace lacks the service account.
    pub async fn prepare_namespace(&self) -> Result<(), PodError> {
        let run_namespace = &self.run_namespace;
        if !run_namespace.own {
            let accounts: Api<ServiceAccount> =
                Api::namespaced(self.client(), &run_namespace.namespace);
            let account = accounts.get_opt(WORKER_SERVICE_ACCOUNT);
            let cluster = self.cluster.name().to_owned();
            let namespace = run_namespace.namespace.clone();
            return match self
                .with_error_context("read the service account of the workers", account)
                .await
            {
                // Without permission to read the account, assume that it exists. If it does not, creating the first pod
                // will fail.
                Ok(Some(_)) | Err(ClusterError::Forbidden { .. }) => Ok(()),
                Ok(None) => Err(PodError::NotPrepared { cluster, namespace }),
                Err(error) => Err(error.into()),
            };
        }
        Ok(self.create_namespace(run_namespace.manifest(), WORKER_SERVICE_ACCOUNT).await?)
    }

    /// Creates the namespace, with a service account called `name` that is bound to cluster-admin.
    pub(crate) async fn create_namespace(
        &self,
        namespace: Value,
        name: &str,
    ) -> Result<(), ClusterError> {
        let client = self.client();
        let run_namespace = &self.run_namespace;
        let deadline = Instant::now() + START_TIMEOUT;
        let namespace = loop {
            let namespaces = Api::<Namespace>::all(client.clone());
            let namespace = self.create_or_get(namespaces, namespace.clone(), "namespace").await?;
            // The namespace of a run that was just stopped has to disappear first.
            if namespace.metadata.deletion_timestamp.is_none() || Instant::now() >= deadline {
                break namespace;
            }
            sleep(POLL_INTERVAL).await;
        };
        let mut account = run_namespace.account();
        let mut binding = run_namespace.binding(&namespace.uid().unwrap_or_default());
        account["metadata"]["name"] = name.into();
        binding["subjects"][0]["name"] = name.into();
        let accounts = Api::<ServiceAccount>::namespaced(client.clone(), &run_namespace.namespace);
        self.create_or_get(accounts, account, "service account").await?;
        self.create_or_get(Api::<ClusterRoleBinding>::all(client), binding, "cluster role binding")
            .await?;
        Ok(())
    }

    /// Lists this run's pods, including terminated ones.
    ///
    /// # Errors
    /// If the pods cannot be listed.
    pub async fn list_pods(&self) -> Result<Vec<WorkerPodSummary>, ClusterError> {
        let selector =
            ListParams::default().labels(&format!("{RUN_LABEL}={}", self.run_namespace.run));
        list_mapped(&self.cluster, "the worker pods", &self.api(), selector, |pod| {
            WorkerPodSummary::from_pod(&pod)
        })
        .await
    }

    /// Creates the pod of a worker, unless it exists, and returns its name. `generation` is 1 for the worker's first
    /// pod, 2 for its replacement, and so on.
    ///
    /// # Errors
    /// If the pod or its Secret cannot be created.
    pub async fn create(
        &self,
        worker: &WorkerPod,
        generation: u32,
    ) -> Result<String, ClusterError> {
        // The nodes are listed only to decide which ones the pod should avoid. If the listing fails, the pod may run on
        // any node.
        let nodes = Api::<Node>::all(self.client());
        let nodes =
            list_mapped(&self.cluster, "the nodes", &nodes, ListParams::default(), |node| node)
                .await
                .unwrap_or_default();
        // Listing all pods is expensive, and free capacity matters only if some nodes are tainted.
        let has_taints =
            nodes.iter().any(|node| node.spec.as_ref().is_some_and(|spec| spec.taints.is_some()));
        let requested =
            OptionFuture::from(has_taints.then(|| NodeRequests::read(&self.cluster))).await;
        let requested = requested.and_then(Result::ok);
        let has_capacity = |node: &NodeView| {
            let cpu = &worker.settings.cpu;
            let memory = &worker.settings.memory;
            requested.as_ref().is_some_and(|requested| requested.has_capacity(node, cpu, memory))
        };
        let pod = self.run_namespace.pod(
            worker,
            generation,
            &nodes_to_avoid(nodes, &worker.node_labels(), has_capacity),
        );
        let uid =
            self.create_or_get(self.api(), pod, "worker pod").await?.uid().unwrap_or_default();
        let name = self.run_namespace.pod_name(worker.number, generation);
        if let Some(secret) = &worker.secret {
            // The Secret can be created after the pod, because the pod waits for it.
            let secrets = Api::<Secret>::namespaced(self.client(), &self.run_namespace.namespace);
            let secret = json::from_value(&self.run_namespace.secret_manifest(secret, &name, &uid));
            let params = PostParams::default();
            let secret = secret.expect("a test reads it");
            let created =
                self.with_error_context("create a secret", secrets.create(&params, &secret)).await;
            if let Some(error) = created.err().filter(|error| !error.is_conflict()) {
                self.delete_pod(&name).await?;
                return Err(error);
            }
        }
        Ok(name)
    }

    /// Deletes one pod, without waiting for it to terminate.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn delete_pod(&self, pod: &str) -> Result<(), ClusterError> {
        self.cluster.connection.delete_if_exists(&self.api(), pod).await
    }

    /// Waits until a pod is running, and returns its node's name. `on_wait` receives the reason for the wait whenever
    /// it changes.
    ///
    /// # Errors
    /// If the pod terminates, its image cannot be pulled, or it does not start in time.
    pub async fn wait_until_running(
        &self,
        pod: &str,
        mut on_wait: impl FnMut(&str),
    ) -> Result<String, PodError> {
        let deadline = Instant::now() + START_TIMEOUT;
        let mut last_reason = String::new();
        let mut pull_failing_since: Option<Instant> = None;
        let failed = |reason| PodError::NotStarted {
            cluster: self.cluster.name().to_owned(),
            pod: pod.to_owned(),
            why: reason,
        };
        loop {
            let reason = match self.pod_state(pod).await? {
                WorkerPodState::Running(node) => return Ok(node),
                WorkerPodState::Over(reason) => return Err(failed(reason)),
                WorkerPodState::Unpulled(reason)
                    if pull_failing_since.get_or_insert_with(Instant::now).elapsed()
                        >= PULL_TIMEOUT =>
                {
                    return Err(failed(reason));
                }
                WorkerPodState::Waiting(reason) | WorkerPodState::Unpulled(reason) => reason,
            };
            if Instant::now() >= deadline {
                return Err(failed(format!(
                    "{reason}, for {} minutes",
                    START_TIMEOUT.as_secs() / 60
                )));
            }
            if reason != last_reason {
                on_wait(&reason);
                last_reason = reason;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads a pod's current state.
    ///
    /// # Errors
    /// If the pod cannot be read.
    pub async fn pod_state(&self, pod: &str) -> Result<WorkerPodState, ClusterError> {
        let current = self.with_error_context("read a worker pod", self.api().get_opt(pod)).await?;
        Ok(current.map_or_else(
            || WorkerPodState::Over("it was deleted".to_owned()),
            |pod| worker_pod_state(&pod),
        ))
    }

    /// Opens a connection to the worker in a pod.
    ///
    /// # Errors
    /// If the pod cannot be reached.
    pub async fn connect(&self, pod: &str) -> Result<DuplexStream, ClusterError> {
        // No retries here, because the caller has its own retry loop.
        let client = self.cluster.connection.client(RetryBudget::None);
        let pods: Api<Pod> = Api::namespaced(client, &self.run_namespace.namespace);
        let info = &self.cluster.connection.info;
        let forward = self
            .with_error_context("connect to a worker pod", pods.portforward(pod, &[WORKER_PORT]));
        let stream = info.with_timeout(CONNECT_TIMEOUT, forward).await?.take_stream(WORKER_PORT);
        stream.ok_or_else(|| info.unreachable_error(UnreachableReason::Timeout(CONNECT_TIMEOUT)))
    }

    /// Deletes the pods and waits for them to terminate. Running specs get `grace` to clean up. Then deletes the
    /// namespace and its ClusterRoleBinding, if the run created them.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn remove(&self, grace: Duration) -> Result<(), ClusterError> {
        let deadline = Instant::now() + grace + DELETION_TIMEOUT;
        // Delete the pods before the namespace, because workers need their service account to release the cluster's
        // lock as they exit.
        for pod in self.list_pods().await? {
            self.delete_pod(&pod.name).await?;
        }
        while !self.list_pods().await?.is_empty() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        if self.run_namespace.own {
            let bindings = Api::<ClusterRoleBinding>::all(self.client());
            self.cluster
                .connection
                .delete_if_exists(&bindings, &self.run_namespace.namespace)
                .await?;
            namespace::delete(&self.cluster, &self.run_namespace.namespace, RetryBudget::Full)
                .await?;
        }
        Ok(())
    }

    /// Creates an object. If one with the same name already exists, returns the existing object.
    pub(crate) async fn create_or_get<K>(
        &self,
        api: Api<K>,
        object: Value,
        kind: &str,
    ) -> Result<K, ClusterError>
    where
        K: Clone + Debug + DeserializeOwned + Serialize,
    {
        let name = object["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        let object: K = json::from_value(&object).expect("a test reads these objects");
        let params = PostParams::default();
        let created = api.create(&params, &object);
        match self.with_error_context(&format!("create the {kind} {name}"), created).await {
            Err(error) if error.is_conflict() => {
                self.with_error_context(&format!("read the {kind} {name}"), api.get(&name)).await
            }
            created => created,
        }
    }

    pub(crate) async fn with_error_context<T>(
        &self,
        operation: &str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, ClusterError> {
        self.cluster.connection.with_error_context(operation, request).await
    }

    pub(crate) fn api(&self) -> Api<Pod> {
        Api::namespaced(self.client(), &self.run_namespace.namespace)
    }

    pub(crate) fn client(&self) -> Client {
        self.cluster.connection.client(RetryBudget::Full)
    }
}
