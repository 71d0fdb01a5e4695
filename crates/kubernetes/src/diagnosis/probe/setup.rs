//! Prepares a probe of a cluster's network: finds the nodes, the API server, and the DNS, and creates Services.

use std::convert::identity;
use std::net::{IpAddr, SocketAddr};

use futures::future::{join_all, join4};
use k8s_openapi::api::core::v1 as core;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::ListParams;
use multibeam_probe::{Dns, Node, ProbePodRole, ProbeTopology, Service, sample_nodes};
use serde_json::json;

use super::manifests::{self, SERVICE_ACCOUNT_NAME};
use crate::client::{Cluster, ClusterError, RetryBudget, message_without_cluster, read};
use crate::diagnosis::doctor::capacity::PodAllowance;
use crate::diagnosis::doctor::node::NodeView;
use crate::pods::namespace::ScratchNamespace;

/// The maximum number of DNS servers to query individually.
const MAX_DNS_SERVERS: usize = 4;

/// Why a probe could not start its checks.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProbeError {
    #[error("{}", message_without_cluster(.0))]
    Cluster(#[from] ClusterError),
    #[error("the Service kubernetes has no address")]
    NoApiAddress,
    #[error("no Linux node is ready, schedulable, and without taints")]
    NoNode,
    #[error("no node has capacity for its pods")]
    NoCapacity,
    #[error("it was stopped")]
    Stopped,
    #[error("the API server is too slow")]
    Timeout,
}

/// Picks the nodes to probe, and creates a Service for each. Returns the addresses that the checks connect to.
pub(super) async fn prepare_topology(
    cluster: &Cluster,
    scratch: &ScratchNamespace,
    domain: &str,
    capacity: &PodAllowance,
) -> Result<ProbeTopology, ProbeError> {
    let client = cluster.connection.client(RetryBudget::Short);
    let services = Api::namespaced(client, "default");
    let account = json!({"metadata": scratch.object_metadata(SERVICE_ACCOUNT_NAME)});
    let (all_nodes, api, account, dns) = join4(
        read::list_all(cluster, "nodes", RetryBudget::Short, NodeView::from_node),
        cluster
            .connection
            .with_error_context("read the Service kubernetes", services.get("kubernetes")),
        scratch.create_object("v1", "serviceaccounts", &account),
        find_cluster_dns(cluster),
    )
    .await;
    let all_nodes = account.and(all_nodes)?;
    let api = api?;
    let api = addresses(&api)
        .first()
        .zip(ports(&api).first())
        .and_then(|(address, port)| Some(SocketAddr::new(*address, port.port.try_into().ok()?)));
    let api = api.ok_or(ProbeError::NoApiAddress)?;
    let usable = all_nodes.iter().filter(|node| node.is_usable() && node.os != "windows");
    let with_capacity = usable.filter(|node| capacity.for_node(&node.name) > 0);
    let sampled =
        sample_nodes(with_capacity.map(|node| (node.name.clone(), node.ips.clone())).collect());
    if sampled.is_empty() {
        return Err(if capacity.is_zero() { ProbeError::NoCapacity } else { ProbeError::NoNode });
    }
    let node = |(index, (name, addresses))| async move {
        let service = create_service(cluster, scratch, index)
            .await
            .map_err(|error| message_without_cluster(&error));
        Node { name, addresses, service }
    };
    let nodes = join_all(sampled.into_iter().enumerate().map(node)).await;
    let dns = dns.map(|mut dns| {
        // A server without a node name uses the host network, so find its node by IP.
        for (name, server) in dns.servers.iter_mut().filter(|(name, _)| name.is_empty()) {
            let host = all_nodes.iter().find(|node| node.ips.contains(&server.ip()));
            *name = host.map_or_else(|| server.ip().to_string(), |node| node.name.clone());
        }
        dns
    });
    Ok(ProbeTopology { nodes, api, dns, domain: domain.to_owned() })
}

async fn create_service(
    cluster: &Cluster,
    scratch: &ScratchNamespace,
    index: usize,
) -> Result<Service, ClusterError> {
    scratch.create_object("v1", "services", &manifests::service(scratch, index)).await?;
    let services = Api::namespaced(cluster.connection.client(RetryBudget::Short), &scratch.name);
    let name = Service::name(index);
    let service =
        cluster.connection.with_error_context("read a Service", services.get(&name)).await?;
    let port = ports(&service)
        .iter()
        .find(|port| port.name.as_deref() == Some(ProbePodRole::Server.name()));
    let node_port = port.and_then(|port| port.node_port?.try_into().ok());
    Ok(Service { addresses: addresses(&service), node_port })
}

/// Finds the cluster's DNS Service and its servers, by the conventional label `k8s-app=kube-dns` in kube-system.
async fn find_cluster_dns(cluster: &Cluster) -> Option<Dns> {
    let client = cluster.connection.client(RetryBudget::None);
    let labelled = |label: &str| ListParams::default().labels(label);
    let services: Api<core::Service> = Api::namespaced(client.clone(), "kube-system");
    let services =
        read::list_mapped(cluster, "services", &services, labelled("k8s-app=kube-dns"), identity)
            .await
            .ok()?;
    let service =
        services.iter().find(|service| ports(service).iter().any(|port| port.port == 53))?;
    let address = *addresses(service).first()?;
    let selector = format!("kubernetes.io/service-name={}", service.metadata.name.as_ref()?);
    let slices: Api<EndpointSlice> = Api::namespaced(client, "kube-system");
    let slices =
        read::list_mapped(cluster, "endpoint slices", &slices, labelled(&selector), identity)
            .await
            .ok()?;
    let servers = slices.iter().flat_map(|slice| {
        let port =
            slice.ports.iter().flatten().find(|port| port.protocol.as_deref() == Some("UDP"));
        slice.endpoints.iter().filter_map(move |endpoint| {
            let server =
                (endpoint.addresses.first()?.parse::<IpAddr>().ok()?, port?.port?.try_into().ok()?);
            let is_ready =
                endpoint.conditions.as_ref().and_then(|state| state.ready) != Some(false);
            let is_used = is_ready && server.0.is_ipv4() == address.is_ipv4();
            is_used.then(|| (endpoint.node_name.clone().unwrap_or_default(), server.into()))
        })
    });
    Some(Dns { address, servers: servers.take(MAX_DNS_SERVERS).collect() })
}

fn addresses(service: &core::Service) -> Vec<IpAddr> {
    let cluster_ips = service.spec.iter().flat_map(|spec| spec.cluster_ips.iter().flatten());
    cluster_ips.filter_map(|address| address.parse().ok()).collect()
}

fn ports(service: &core::Service) -> &[core::ServicePort] {
    service.spec.as_ref().and_then(|spec| spec.ports.as_deref()).unwrap_or_default()
}
