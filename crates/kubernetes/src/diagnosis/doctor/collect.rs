//! Collects the cluster state that `doctor` checks. Read-only: access reviews are sent with POST, but are not stored.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::authorization::v1::{
    NonResourceAttributes, ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec,
};
use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::api::{ListParams, PostParams};
use kube::{Api, Client};
use multibeam_text::version::ClusterVersion;

use super::kubelet::dns_servers;
use super::node::NodeView;
use super::pod::PodView;
use super::webhook::{BackendService, BlockingWebhook};
use crate::client::cluster::VersionInfo;
use crate::client::{
    Cluster, ClusterError, RetryBudget, list_mapped, message_without_cluster, read, server_now,
};
use crate::leftovers::clean::{Leftover, scan_for_leftovers};

/// The usual names and `k8s-app` labels of the cluster DNS Service.
const DNS_SERVICE_NAMES: [&str; 2] = ["kube-dns", "coredns"];

/// The input of the checks. A field is `None` or empty if it could not be read.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedCluster {
    pub(super) version: ClusterVersion,
    /// The server's time.
    pub(super) now: Timestamp,
    /// How long the caller has already waited for the cluster to start.
    pub(super) time_waited: Duration,
    /// By how much this host's clock is ahead.
    pub(super) clock_ahead: SignedDuration,
    /// Whether the user may do everything with every object.
    pub(super) is_admin: Option<bool>,
    pub(super) can_read_non_resource_urls: Option<bool>,
    pub(super) nodes: Option<Vec<NodeView>>,
    pub(super) pods: Option<Vec<PodView>>,
    /// Aggregated API services that are not available, and why.
    pub(super) unavailable_apis: Vec<(String, String)>,
    pub(super) webhooks: Vec<BlockingWebhook>,
    /// The Services for DNS that pods may be using.
    pub(super) dns_services: Vec<BackendService>,
    /// For each webhook and DNS Service, whether it has a ready endpoint.
    pub(super) backend_ready: BTreeMap<BackendService, bool>,
    /// `IPv4` and `IPv6`, the main one first.
    pub(super) ip_families: Vec<String>,
    /// Descriptions of the runs in progress.
    pub(super) active_runs: Vec<String>,
    /// The names of objects left behind by earlier runs.
    pub(super) leftovers: Vec<String>,
    /// The resources that could not be read, each with its error.
    pub(super) read_errors: Vec<(&'static str, String)>,
    /// The first of those errors that is not a missing permission.
    pub(super) failed_read: Option<String>,
}

/// Reads the nodes, the pods in kube-system, and the server's time.
pub(super) async fn nodes_and_system_pods(
    cluster: &Cluster,
) -> Result<(Vec<NodeView>, Vec<PodView>, Timestamp), ClusterError> {
    let pods = Api::<Pod>::namespaced(cluster.connection.client(RetryBudget::None), "kube-system");
    tokio::try_join!(
        read::list_all(cluster, "nodes", RetryBudget::None, NodeView::from_node),
        list_mapped(cluster, "pods", &pods, ListParams::default(), PodView::new),
        async {
            Ok(server_now(&cluster.connection.get("/version", RetryBudget::None).await?.headers))
        },
    )
}

/// Reads everything that the checks need, with concurrent requests.
///
/// # Errors
/// If the API server cannot be reached or does not accept the credentials.
pub(super) async fn read_cluster(
    cluster: &Cluster,
    with_leftovers: bool,
) -> Result<ObservedCluster, ClusterError> {
    let mut observed = read_version_and_clock(cluster).await?;
    let client = cluster.connection.client(RetryBudget::Short);
    let services = Api::<Service>::namespaced(client.clone(), "kube-system");
    let kubernetes_service = Api::<Service>::namespaced(client.clone(), "default");
    let (
        is_admin,
        can_read_urls,
        nodes,
        pods,
        unavailable_apis,
        validating,
        mutating,
        services,
        kubernetes_service,
        leftover_scan,
    ) = tokio::join!(
        is_allowed(cluster, &client, all_resources_review()),
        is_allowed(cluster, &client, all_urls_review()),
        read::list_all(cluster, "nodes", RetryBudget::Short, NodeView::from_node),
        read::list_all(cluster, "pods", RetryBudget::Short, PodView::new),
        read::list_all(cluster, "API services", RetryBudget::Short, unavailable_api),
        read::list_all(
            cluster,
            "validating webhooks",
            RetryBudget::Short,
            BlockingWebhook::from_validating
        ),
        read::list_all(
            cluster,
            "mutating webhooks",
            RetryBudget::Short,
            BlockingWebhook::from_mutating
        ),
        list_mapped(cluster, "services", &services, ListParams::default(), as_dns_service),
        cluster.connection.with_error_context(
            "read the service kubernetes",
            kubernetes_service.get_opt("kubernetes")
        ),
        OptionFuture::from(with_leftovers.then(|| scan_for_leftovers(cluster, false))),
    );
    observed.is_admin = observed.ok_or_record("rights", is_admin);
    observed.can_read_non_resource_urls = observed.ok_or_record("rights", can_read_urls);
    observed.nodes = observed.ok_or_record("nodes", nodes);
    observed.pods = observed.ok_or_record("pods", pods);
    observed.unavailable_apis = observed
        .ok_or_record("API services", unavailable_apis)
        .into_iter()
        .flatten()
        .flatten()
        .collect();
    let hooks = [
        observed.ok_or_record("webhooks", validating),
        observed.ok_or_record("webhooks", mutating),
    ];
    observed.webhooks = hooks.into_iter().flatten().flatten().flatten().collect();
    let dns: Vec<(BackendService, String)> =
        observed.ok_or_record("services", services).into_iter().flatten().flatten().collect();
    observed.dns_services = dns.iter().map(|(backend, _)| backend.clone()).collect();
    observed.ip_families = observed
        .ok_or_record("services", kubernetes_service)
        .flatten()
        .and_then(|service| service.spec?.ip_families)
        .unwrap_or_default();
    if let Some(leftover_scan) =
        leftover_scan.and_then(|leftover_scan| observed.ok_or_record("leftovers", leftover_scan))
    {
        let not_terminating =
            leftover_scan.leftovers.iter().filter(|leftover| !leftover.is_terminating);
        observed.leftovers = not_terminating.map(Leftover::name).collect();
        observed.active_runs = leftover_scan.busy;
        for error in leftover_scan.unseen {
            observed.ok_or_record::<()>("leftovers", Err(error));
        }
    }

    let backends = observed
        .webhooks
        .iter()
        .filter_map(|hook| hook.backend.clone())
        .chain(observed.dns_services.clone());
    let requests = backends.map(|backend| has_ready_endpoint(cluster, &client, backend));
    for (backend, is_ready) in join_all(requests).await {
        if let Some(Some(is_ready)) = observed.ok_or_record("endpoints", is_ready) {
            observed.backend_ready.insert(backend, is_ready);
        }
    }
    if observed
        .dns_services
        .iter()
        .any(|backend| observed.backend_ready.get(backend) == Some(&false))
    {
        let node = observed.nodes.iter().flatten().find(|node| node.is_usable());
        let kubelet_dns_ips =
            OptionFuture::from(node.map(|node| dns_servers(cluster, &node.name))).await;
        observed.dns_services =
            dns_services_in_use(dns, &kubelet_dns_ips.unwrap_or_default(), &observed.backend_ready);
    }
    Ok(observed)
}

async fn read_version_and_clock(cluster: &Cluster) -> Result<ObservedCluster, ClusterError> {
    let connection = &cluster.connection;
    let before = Timestamp::now();
    let response = connection.get("/version", RetryBudget::Short).await?;
    let after = Timestamp::now();
    let now = server_now(&response.headers);
    let version = match response.status {
        // Some clusters restrict access to `/version`.
        403 => ClusterVersion::default(),
        _ => connection.parse_response::<VersionInfo>("read /version", &response)?.version(),
    };
    Ok(ObservedCluster {
        version,
        now,
        clock_ahead: clock_skew(before, after, now),
        ..ObservedCluster::default()
    })
}

/// How far this host's clock is ahead of the server's. `before` and `after` are the local times around a request, and
/// `server_time` is the time in the response, which is truncated to whole seconds.
fn clock_skew(before: Timestamp, after: Timestamp, server_time: Timestamp) -> SignedDuration {
    let second = SignedDuration::from_secs(1);
    let latest = server_time.checked_add(second).unwrap_or(server_time);
    if before > latest {
        before.duration_since(latest)
    } else if after < server_time {
        after.duration_since(server_time)
    } else {
        SignedDuration::ZERO
    }
}

fn all_resources_review() -> SelfSubjectAccessReviewSpec {
    let any = || Some("*".to_owned());
    let resource_attributes =
        ResourceAttributes { verb: any(), group: any(), resource: any(), ..Default::default() };
    SelfSubjectAccessReviewSpec {
        resource_attributes: Some(resource_attributes),
        ..Default::default()
    }
}

fn all_urls_review() -> SelfSubjectAccessReviewSpec {
    let attributes =
        NonResourceAttributes { path: Some("*".to_owned()), verb: Some("get".to_owned()) };
    SelfSubjectAccessReviewSpec { non_resource_attributes: Some(attributes), ..Default::default() }
}

async fn is_allowed(
    cluster: &Cluster,
    client: &Client,
    spec: SelfSubjectAccessReviewSpec,
) -> Result<bool, ClusterError> {
    let api: Api<SelfSubjectAccessReview> = Api::all(client.clone());
    let params = PostParams::default();
    let review = SelfSubjectAccessReview { spec, ..Default::default() };
    let response = api.create(&params, &review);
    let response =
        cluster.connection.with_error_context("review the user's rights", response).await?;
    Ok(response.status.is_some_and(|status| status.allowed))
}

/// The name of an API service that is not available, and why.
fn unavailable_api(service: APIService) -> Option<(String, String)> {
    let conditions = service.status?.conditions?;
    let available = conditions.into_iter().find(|condition| condition.type_ == "Available")?;
    let reason = available.message.or(available.reason).unwrap_or_default();
    (available.status == "False").then(|| (service.metadata.name.unwrap_or_default(), reason))
}

/// Selects the DNS Services that pods may be using: those whose cluster IP is in `kubelet_dns_ips`.
///
/// If the kubelet's DNS addresses are unknown, returns all Services if none is ready. If one is ready, DNS is assumed
/// to work, and the result is empty.
fn dns_services_in_use(
    services: Vec<(BackendService, String)>,
    kubelet_dns_ips: &[String],
    backend_ready: &BTreeMap<BackendService, bool>,
) -> Vec<BackendService> {
    let is_any_ready =
        services.iter().any(|(backend, _)| backend_ready.get(backend) == Some(&true));
    let used = services.into_iter().filter(|(_, address)| {
        if kubelet_dns_ips.is_empty() { !is_any_ready } else { kubelet_dns_ips.contains(address) }
    });
    used.map(|(backend, _)| backend).collect()
}

/// A Service and its address, if it may be the cluster's DNS.
fn as_dns_service(service: Service) -> Option<(BackendService, String)> {
    let address = service.spec.and_then(|spec| spec.cluster_ip).unwrap_or_default();
    let name = service.metadata.name?;
    let labels = service.metadata.labels.unwrap_or_default();
    let app = labels.get("k8s-app").map(String::as_str).unwrap_or_default();
    (DNS_SERVICE_NAMES.contains(&name.as_str()) || DNS_SERVICE_NAMES.contains(&app))
        .then(|| (("kube-system".to_owned(), name), address))
}

/// Returns the Service, and whether it has a ready endpoint. The answer is `None` for an ExternalName Service, which
/// needs no endpoints.
async fn has_ready_endpoint(
    cluster: &Cluster,
    client: &Client,
    backend: BackendService,
) -> (BackendService, Result<Option<bool>, ClusterError>) {
    let api: Api<EndpointSlice> = Api::namespaced(client.clone(), &backend.0);
    let selector =
        ListParams::default().labels(&format!("kubernetes.io/service-name={}", backend.1));
    let ready = |slice: EndpointSlice| {
        slice.endpoints.iter().any(|endpoint| {
            // Unknown counts as ready.
            endpoint.conditions.as_ref().and_then(|conditions| conditions.ready) != Some(false)
        })
    };
    let slices = list_mapped(cluster, "endpoint slices", &api, selector, ready).await;
    let is_ready = slices.map(|slices| slices.contains(&true));
    if matches!(is_ready, Ok(false)) {
        let service = Api::<Service>::namespaced(client.clone(), &backend.0).get(&backend.1).await;
        if service.ok().and_then(|service| service.spec?.external_name).is_some() {
            return (backend, Ok(None));
        }
    }
    (backend, is_ready.map(Some))
}

impl ObservedCluster {
    /// Returns the value, or records the error.
    fn ok_or_record<T>(
        &mut self,
        resource: &'static str,
        result: Result<T, ClusterError>,
    ) -> Option<T> {
        let record = |error: ClusterError| {
            let message = message_without_cluster(&error);
            if !error.is_denied_by_policy() {
                self.failed_read.get_or_insert_with(|| message.clone());
            }
            self.read_errors.push((resource, message));
        };
        result.map_err(record).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unused_dns_service_may_have_no_endpoints() {
        let service = |name: &str| ("kube-system".to_owned(), name.to_owned());
        let used = |servers: &[&str], other_answers: bool| {
            let all = vec![
                (service("old"), "10.0.0.10".to_owned()),
                (service("new"), "10.0.0.53".to_owned()),
            ];
            let servers: Vec<String> = servers.iter().map(|&server| server.to_owned()).collect();
            let answers = [(service("old"), false), (service("new"), other_answers)].into();
            dns_services_in_use(all, &servers, &answers).contains(&service("old"))
        };
        assert!(used(&["10.0.0.10"], true) && used(&[], false));
        assert!(!used(&["169.254.169.254"], false) && !used(&[], true));
    }

    #[test]
    fn clock_skew_excludes_request_latency_and_rounding() {
        let at = |millis: i64| Timestamp::from_millisecond(1_700_000_000_000 + millis).unwrap();
        let ahead =
            |before, after, server| clock_skew(at(before), at(after), at(server)).as_millis();
        assert_eq!(ahead(500, 600, 0), 0, "the same second");
        assert_eq!(ahead(900, 30_000, 1_000), 0, "the answer took long");
        assert_eq!(ahead(61_000, 61_100, 0), 60_000);
        assert_eq!(ahead(0, 100, 60_100), -60_000);
    }
}
