//! Reads from a cluster what the doctor's checks need. Nothing is changed: an access review is a question, though it is sent
//! as an object.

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

use super::hook::{Backend, Hook};
use super::kubelet::dns_servers;
use super::node::NodeView;
use super::pod::PodView;
use crate::client::cluster::VersionInfo;
use crate::client::{Cluster, ClusterError, Patience, each, read, said, server_now};
use crate::leftovers::clean::{Leftover, survey};

/// Names and labels of the DNS that most clusters have.
const DNS: [&str; 2] = ["kube-dns", "coredns"];

/// What was read. `None` for what the user may not read.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    pub(super) version: ClusterVersion,
    /// The server's time.
    pub(super) now: Timestamp,
    /// How long the cluster was waited for before.
    pub(super) waited: Duration,
    /// By how much this host's clock is ahead.
    pub(super) clock_ahead: SignedDuration,
    /// Whether the user may do everything with every object.
    pub(super) may_do_all: Option<bool>,
    /// Whether the user may read every URL that is no object.
    pub(super) may_read_all: Option<bool>,
    pub(super) nodes: Option<Vec<NodeView>>,
    pub(super) pods: Option<Vec<PodView>>,
    /// Aggregated API services that are not available, and why.
    pub(super) broken_apis: Vec<(String, String)>,
    pub(super) hooks: Vec<Hook>,
    /// The Services for DNS that pods may be using.
    pub(super) dns: Vec<Backend>,
    /// Whether a Service has an endpoint that is ready, for those that matter.
    pub(super) answers: BTreeMap<Backend, bool>,
    /// `IPv4` and `IPv6`, the main one first.
    pub(super) ip_families: Vec<String>,
    /// Runs that are going on.
    pub(super) busy: Vec<String>,
    /// What earlier runs have left.
    pub(super) leftovers: Vec<String>,
    /// What could not be read, and why.
    pub(super) unseen: Vec<(&'static str, String)>,
}

/// What the suite waits for before its first spec, and the server's time.
pub(super) async fn nodes_and_system_pods(
    cluster: &Cluster,
) -> Result<(Vec<NodeView>, Vec<PodView>, Timestamp), ClusterError> {
    let pods = Api::<Pod>::namespaced(cluster.connection.client(Patience::None), "kube-system");
    tokio::try_join!(
        read::all(cluster, "nodes", Patience::None, NodeView::of),
        each(cluster, "pods", &pods, ListParams::default(), PodView::new),
        async {
            Ok(server_now(&cluster.connection.get("/version", Patience::None).await?.headers))
        },
    )
}

/// Reads all that the checks need, with the requests side by side.
///
/// # Errors
/// If the API server cannot be reached or does not accept the credentials.
pub(super) async fn look(cluster: &Cluster, with_leftovers: bool) -> Result<Seen, ClusterError> {
    let mut seen = greet(cluster).await?;
    let client = cluster.connection.client(Patience::Short);
    let services = Api::<Service>::namespaced(client.clone(), "kube-system");
    let home = Api::<Service>::namespaced(client.clone(), "default");
    let (may_do_all, may_read_all, nodes, pods, apis, validating, mutating, services, home, survey) = tokio::join!(
        may(cluster, &client, everything()),
        may(cluster, &client, every_url()),
        read::all(cluster, "nodes", Patience::Short, NodeView::of),
        read::all(cluster, "pods", Patience::Short, PodView::new),
        read::all(cluster, "API services", Patience::Short, broken),
        read::all(cluster, "validating webhooks", Patience::Short, Hook::from_validating),
        read::all(cluster, "mutating webhooks", Patience::Short, Hook::from_mutating),
        each(cluster, "services", &services, ListParams::default(), dns),
        cluster.connection.explained("read the service kubernetes", home.get_opt("kubernetes")),
        OptionFuture::from(with_leftovers.then(|| survey(cluster, false))),
    );
    seen.may_do_all = seen.note("rights", may_do_all);
    seen.may_read_all = seen.note("rights", may_read_all);
    seen.nodes = seen.note("nodes", nodes);
    seen.pods = seen.note("pods", pods);
    seen.broken_apis = seen.note("API services", apis).into_iter().flatten().flatten().collect();
    let hooks = [seen.note("webhooks", validating), seen.note("webhooks", mutating)];
    seen.hooks = hooks.into_iter().flatten().flatten().flatten().collect();
    let dns: Vec<(Backend, String)> =
        seen.note("services", services).into_iter().flatten().flatten().collect();
    seen.dns = dns.iter().map(|(backend, _)| backend.clone()).collect();
    seen.ip_families = seen
        .note("services", home)
        .flatten()
        .and_then(|service| service.spec?.ip_families)
        .unwrap_or_default();
    if let Some(survey) = survey.and_then(|survey| seen.note("leftovers", survey)) {
        let staying = survey.leftovers.iter().filter(|leftover| !leftover.is_going);
        seen.leftovers = staying.map(Leftover::name).collect();
        seen.busy = survey.busy;
    }

    let backends =
        seen.hooks.iter().filter_map(|hook| hook.backend.clone()).chain(seen.dns.clone());
    let asked = backends.map(|backend| answers(cluster, &client, backend));
    for (backend, answers) in join_all(asked).await {
        if let Some(Some(answers)) = seen.note("endpoints", answers) {
            seen.answers.insert(backend, answers);
        }
    }
    if seen.dns.iter().any(|backend| seen.answers.get(backend) == Some(&false)) {
        let node = seen.nodes.iter().flatten().find(|node| node.is_usable());
        let servers = OptionFuture::from(node.map(|node| dns_servers(cluster, &node.name))).await;
        seen.dns = used_dns(dns, &servers.unwrap_or_default(), &seen.answers);
    }
    Ok(seen)
}

/// Reads the version, and compares the clocks.
async fn greet(cluster: &Cluster) -> Result<Seen, ClusterError> {
    let connection = &cluster.connection;
    let before = Timestamp::now();
    let answer = connection.get("/version", Patience::Short).await?;
    let after = Timestamp::now();
    let now = server_now(&answer.headers);
    let version = match answer.status {
        // Some clusters do not show it to everybody.
        403 => ClusterVersion::default(),
        _ => connection.parse::<VersionInfo>("read /version", &answer)?.version(),
    };
    Ok(Seen { version, now, clock_ahead: ahead(before, after, now), ..Seen::default() })
}

/// By how much a host is ahead of a server that answered `server` between `before` and `after`. The server
/// leaves out fractions of a second.
fn ahead(before: Timestamp, after: Timestamp, server: Timestamp) -> SignedDuration {
    let second = SignedDuration::from_secs(1);
    let latest = server.checked_add(second).unwrap_or(server);
    if before > latest {
        before.duration_since(latest)
    } else if after < server {
        after.duration_since(server)
    } else {
        SignedDuration::ZERO
    }
}

fn everything() -> SelfSubjectAccessReviewSpec {
    let any = || Some("*".to_owned());
    let resource_attributes =
        ResourceAttributes { verb: any(), group: any(), resource: any(), ..Default::default() };
    SelfSubjectAccessReviewSpec {
        resource_attributes: Some(resource_attributes),
        ..Default::default()
    }
}

fn every_url() -> SelfSubjectAccessReviewSpec {
    let attributes =
        NonResourceAttributes { path: Some("*".to_owned()), verb: Some("get".to_owned()) };
    SelfSubjectAccessReviewSpec { non_resource_attributes: Some(attributes), ..Default::default() }
}

async fn may(
    cluster: &Cluster,
    client: &Client,
    spec: SelfSubjectAccessReviewSpec,
) -> Result<bool, ClusterError> {
    let api: Api<SelfSubjectAccessReview> = Api::all(client.clone());
    let (params, review) =
        (PostParams::default(), SelfSubjectAccessReview { spec, ..Default::default() });
    let answer = api.create(&params, &review);
    let answer = cluster.connection.explained("review the user's rights", answer).await?;
    Ok(answer.status.is_some_and(|status| status.allowed))
}

/// The name of an API service that is not available, and why.
fn broken(service: APIService) -> Option<(String, String)> {
    let conditions = service.status?.conditions?;
    let available = conditions.into_iter().find(|condition| condition.type_ == "Available")?;
    let why = available.message.or(available.reason).unwrap_or_default();
    (available.status == "False").then(|| (service.metadata.name.unwrap_or_default(), why))
}

/// The Services for DNS, each given with its address, that pods may be using. `servers` are the addresses that a kubelet
/// gives them. Without those, a Service that answers is taken to have replaced the others.
fn used_dns(
    all: Vec<(Backend, String)>,
    servers: &[String],
    answers: &BTreeMap<Backend, bool>,
) -> Vec<Backend> {
    let is_replaced = all.iter().any(|(backend, _)| answers.get(backend) == Some(&true));
    let used = all.into_iter().filter(|(_, address)| {
        if servers.is_empty() { !is_replaced } else { servers.contains(address) }
    });
    used.map(|(backend, _)| backend).collect()
}

/// A Service and its address, if it may be the cluster's DNS.
fn dns(service: Service) -> Option<(Backend, String)> {
    let address = service.spec.and_then(|spec| spec.cluster_ip).unwrap_or_default();
    let name = service.metadata.name?;
    let labels = service.metadata.labels.unwrap_or_default();
    let app = labels.get("k8s-app").map(String::as_str).unwrap_or_default();
    (DNS.contains(&name.as_str()) || DNS.contains(&app))
        .then(|| (("kube-system".to_owned(), name), address))
}

/// Whether a Service has an endpoint that is ready. `None` if it leads out of the cluster by a name, and needs none.
async fn answers(
    cluster: &Cluster,
    client: &Client,
    backend: Backend,
) -> (Backend, Result<Option<bool>, ClusterError>) {
    let api: Api<EndpointSlice> = Api::namespaced(client.clone(), &backend.0);
    let its = ListParams::default().labels(&format!("kubernetes.io/service-name={}", backend.1));
    let ready = |slice: EndpointSlice| {
        slice.endpoints.iter().any(|endpoint| {
            // Unknown counts as ready.
            endpoint.conditions.as_ref().and_then(|conditions| conditions.ready) != Some(false)
        })
    };
    let slices = each(cluster, "endpoint slices", &api, its, ready).await;
    let answers = slices.map(|slices| slices.contains(&true));
    if matches!(answers, Ok(false)) {
        let service = Api::<Service>::namespaced(client.clone(), &backend.0).get(&backend.1).await;
        if service.ok().and_then(|service| service.spec?.external_name).is_some() {
            return (backend, Ok(None));
        }
    }
    (backend, answers.map(Some))
}

impl Seen {
    /// Keeps the error of something that could not be read.
    fn note<T>(&mut self, what: &'static str, read: Result<T, ClusterError>) -> Option<T> {
        read.map_err(|error| self.unseen.push((what, said(&error)))).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dns_service_that_no_pod_uses_may_be_silent() {
        let service = |name: &str| ("kube-system".to_owned(), name.to_owned());
        let used = |servers: &[&str], other_answers: bool| {
            let all = vec![
                (service("old"), "10.0.0.10".to_owned()),
                (service("new"), "10.0.0.53".to_owned()),
            ];
            let servers: Vec<String> = servers.iter().map(|&server| server.to_owned()).collect();
            let answers = [(service("old"), false), (service("new"), other_answers)].into();
            used_dns(all, &servers, &answers).contains(&service("old"))
        };
        assert!(used(&["10.0.0.10"], true) && used(&[], false));
        assert!(!used(&["169.254.169.254"], false) && !used(&[], true));
    }

    #[test]
    fn clocks_differ_only_by_what_the_answer_proves() {
        let at = |millis: i64| Timestamp::from_millisecond(1_700_000_000_000 + millis).unwrap();
        let ahead = |before, after, server| ahead(at(before), at(after), at(server)).as_millis();
        assert_eq!(ahead(500, 600, 0), 0, "the same second");
        assert_eq!(ahead(900, 30_000, 1_000), 0, "the answer took long");
        assert_eq!(ahead(61_000, 61_100, 0), 60_000);
        assert_eq!(ahead(0, 100, 60_100), -60_000);
    }
}
