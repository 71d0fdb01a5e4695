//! Plans the network and DNS checks that the probe's client pod on a node runs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::observation::{Check, Family, Path};
use crate::script::Command;
use crate::site::{ProbeTopology, Role, Service};

/// How many nodes before and after its own a client tries to reach. With up to five nodes, that is all of them.
const NEIGHBOR_DISTANCE: usize = 2;

/// The running pods of a node.
#[derive(Debug)]
pub(super) struct Pods {
    /// The addresses of the server.
    pub(super) server: Vec<IpAddr>,
    /// Whether the pods' Service has its endpoints.
    pub(super) has_endpoints: bool,
}

/// The request of a client to itself, which needs no network.
pub(super) fn self_check(node: usize) -> Command {
    Command::tcp((Ipv4Addr::LOCALHOST, Role::Client.port()).into(), Role::Client.pod(node))
}

/// All checks that the client on the node with index `from` can run now. Each [`Path`] names a check with its source
/// and destination nodes.
pub(super) fn runnable_checks(
    topology: &ProbeTopology,
    running: &BTreeMap<usize, Pods>,
    from: usize,
) -> Vec<(Path, Command)> {
    let Some(local) = running.get(&from) else { return Vec::new() };
    let mut checks = Vec::new();
    let mut add = |check, to: &str, address: IpAddr, command| {
        let secondary_family = Some(Family::from_ip(address))
            .filter(|family| *family != Family::from_ip(topology.api.ip()));
        let from = topology.nodes[from].name.clone();
        checks.push((Path { check, from, to: to.to_owned(), second: secondary_family }, command));
    };
    let service = |node: usize| {
        topology.nodes[node].service.as_ref().ok().filter(|_| running[&node].has_endpoints)
    };
    let count = topology.nodes.len();
    let neighbors = (0..=2 * NEIGHBOR_DISTANCE)
        .map(|step| (from + count * NEIGHBOR_DISTANCE + step - NEIGHBOR_DISTANCE) % count);
    for to in neighbors.collect::<BTreeSet<_>>() {
        let Some(pods) = running.get(&to) else { continue };
        let (name, server) = (&topology.nodes[to].name, || Role::Server.pod(to));
        for local in &local.server {
            let same_family = |checks: &[IpAddr]| {
                checks.iter().copied().find(|other| other.is_ipv4() == local.is_ipv4())
            };
            let Some(pod) = same_family(&pods.server) else { continue };
            let socket = SocketAddr::new(pod, Role::Server.port());
            add(Check::Tcp, name, pod, Command::tcp(socket, server()));
            add(Check::Large, name, pod, Command::large_request(socket, server()));
            add(Check::Udp, name, pod, Command::udp(socket, server()));
            if let Some(address) = service(to).and_then(|service| same_family(&service.addresses)) {
                let socket = |role: Role| SocketAddr::new(address, role.port());
                add(Check::Service, name, pod, Command::tcp(socket(Role::Server), server()));
                if to == from {
                    add(Check::ServiceUdp, name, pod, Command::udp(socket(Role::Server), server()));
                    let itself = Command::tcp(socket(Role::Client), Role::Client.pod(from));
                    add(Check::Hairpin, name, pod, itself);
                }
            }
            // Use the node port of the server on the client's node, so that other nodes have to forward the request.
            let port = service(from).filter(|service| same_family(&service.addresses).is_some());
            if let Some(socket) = same_family(&topology.nodes[to].addresses)
                .zip(port.and_then(|service| service.node_port))
            {
                add(
                    Check::NodePort,
                    name,
                    pod,
                    Command::tcp(socket.into(), Role::Server.pod(from)),
                );
            }
        }
    }
    let (api, name) = (topology.api.ip(), format!("kubernetes.default.svc.{}", topology.domain));
    add(Check::ApiService, "", api, Command::call_api_server(topology.api));
    add(Check::Resolver, "", api, Command::print_resolver_config());
    add(Check::Dns, "", api, Command::look_up("+search kubernetes.default", api));
    add(Check::DnsTcp, "", api, Command::look_up("+search +tcp kubernetes.default", api));
    add(Check::DnsDomain, "", api, Command::look_up(&name, api));
    // Wait for the endpoints first, because DNS servers cache negative answers.
    for address in service(from).iter().flat_map(|service| &service.addresses) {
        let question = format!("+search {}", Service::name(from));
        add(Check::DnsNew, "", *address, Command::look_up(&question, *address));
    }
    if let Some(dns) = &topology.dns {
        let question = format!("@{} {name}", dns.address);
        add(Check::DnsService, "", api, Command::look_up(&question, api));
        for (node, server) in &dns.servers {
            add(Check::DnsServer, node, api, Command::dns_server(*server, &name));
        }
    }
    checks
}
