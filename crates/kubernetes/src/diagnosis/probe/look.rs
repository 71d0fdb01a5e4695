//! Prepares a probe of a cluster's network: finds the nodes, the API server, and the DNS, and creates Services.

use std::net::{IpAddr, SocketAddr};

use futures::future::{join_all, join4};
use k8s_openapi::api::core::v1 as core;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::ListParams;
use multibeam_probe::{Dns, Node, Role, Service, Site, sample};
use serde_json::json;

use super::objects::{self, ACCOUNT};
use crate::client::{Cluster, ClusterError, Patience, read, said};
use crate::diagnosis::doctor::node::NodeView;
use crate::diagnosis::doctor::room::Places;
use crate::pods::namespace::Scratch;

/// How many DNS servers are asked one by one.
const DNS_SERVERS: usize = 4;

/// Why a probe has not begun its checks.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProbeError {
    #[error("{}", said(.0))]
    Cluster(#[from] ClusterError),
    #[error("the Service kubernetes has no address")]
    NoApiAddress,
    #[error("no Linux node is ready, schedulable, and without taints")]
    NoNode,
    #[error("no node has capacity for its pods")]
    NoRoom,
    #[error("it was stopped")]
    Stopped,
    #[error("the API server is too slow")]
    Timeout,
}

/// Picks the nodes to probe, and creates a Service for each.
pub(super) async fn site(
    cluster: &Cluster,
    scratch: &Scratch,
    domain: &str,
    places: &Places,
) -> Result<Site, ProbeError> {
    let client = cluster.connection.client(Patience::Short);
    let services = Api::namespaced(client, "default");
    let account = json!({"metadata": scratch.metadata(ACCOUNT)});
    let (views, api, account, dns) = join4(
        read::all(cluster, "nodes", Patience::Short, NodeView::of),
        cluster.connection.explained("read the Service kubernetes", services.get("kubernetes")),
        scratch.add("v1", "serviceaccounts", &account),
        dns(cluster),
    )
    .await;
    let (views, api) = (account.and(views)?, api?);
    let api = addresses(&api)
        .first()
        .zip(ports(&api).first())
        .and_then(|(address, port)| Some(SocketAddr::new(*address, port.port.try_into().ok()?)));
    let api = api.ok_or(ProbeError::NoApiAddress)?;
    let usable = views.iter().filter(|node| node.is_usable() && node.os != "windows");
    let roomy = usable.filter(|node| places.on(&node.name) > 0);
    let taken = sample(roomy.map(|node| (node.name.clone(), node.ips.clone())).collect());
    if taken.is_empty() {
        return Err(if places.is_none() { ProbeError::NoRoom } else { ProbeError::NoNode });
    }
    let node = |(index, (name, addresses))| async move {
        let service = service(cluster, scratch, index).await.map_err(|error| said(&error));
        Node { name, addresses, service }
    };
    let nodes = join_all(taken.into_iter().enumerate().map(node)).await;
    let dns = dns.map(|mut dns| {
        // A server in the network of its host.
        for (name, at) in dns.servers.iter_mut().filter(|(name, _)| name.is_empty()) {
            let host = views.iter().find(|node| node.ips.contains(&at.ip()));
            *name = host.map_or_else(|| at.ip().to_string(), |node| node.name.clone());
        }
        dns
    });
    Ok(Site { nodes, api, dns, domain: domain.to_owned() })
}

async fn service(
    cluster: &Cluster,
    scratch: &Scratch,
    index: usize,
) -> Result<Service, ClusterError> {
    scratch.add("v1", "services", &objects::service(scratch, index)).await?;
    let services = Api::namespaced(cluster.connection.client(Patience::Short), &scratch.name);
    let name = Service::name(index);
    let service = cluster.connection.explained("read a Service", services.get(&name)).await?;
    let port =
        ports(&service).iter().find(|port| port.name.as_deref() == Some(Role::Server.name()));
    let node_port = port.and_then(|port| port.node_port?.try_into().ok());
    Ok(Service { addresses: addresses(&service), node_port })
}

/// The cluster's DNS, if it is where kubeadm and most others put it.
async fn dns(cluster: &Cluster) -> Option<Dns> {
    let client = cluster.connection.client(Patience::None);
    let labelled = |label: &str| ListParams::default().labels(label).limit(10);
    let services: Api<core::Service> = Api::namespaced(client.clone(), "kube-system");
    let services = services.list(&labelled("k8s-app=kube-dns")).await.ok()?;
    let service =
        services.iter().find(|service| ports(service).iter().any(|port| port.port == 53))?;
    let address = *addresses(service).first()?;
    let of_service = format!("kubernetes.io/service-name={}", service.metadata.name.as_ref()?);
    let slices: Api<EndpointSlice> = Api::namespaced(client, "kube-system");
    let slices = slices.list(&labelled(&of_service)).await.ok()?;
    let servers = slices.iter().flat_map(|slice| {
        let port =
            slice.ports.iter().flatten().find(|port| port.protocol.as_deref() == Some("UDP"));
        slice.endpoints.iter().filter_map(move |endpoint| {
            let at =
                (endpoint.addresses.first()?.parse::<IpAddr>().ok()?, port?.port?.try_into().ok()?);
            let is_ready =
                endpoint.conditions.as_ref().and_then(|state| state.ready) != Some(false);
            let is_used = is_ready && at.0.is_ipv4() == address.is_ipv4();
            is_used.then(|| (endpoint.node_name.clone().unwrap_or_default(), at.into()))
        })
    });
    Some(Dns { address, servers: servers.take(DNS_SERVERS).collect() })
}

fn addresses(service: &core::Service) -> Vec<IpAddr> {
    let all = service.spec.iter().flat_map(|spec| spec.cluster_ips.iter().flatten());
    all.filter_map(|address| address.parse().ok()).collect()
}

fn ports(service: &core::Service) -> &[core::ServicePort] {
    service.spec.as_ref().and_then(|spec| spec.ports.as_deref()).unwrap_or_default()
}
