//! Plans the network and DNS checks that the probe's client pod on a node runs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::observation::{Check, CheckPath, IpFamily};
use crate::script::Command;
use crate::topology::{ProbePodRole, ProbeTopology, Service};

/// A client checks this many nodes on each side of its own in the node list, wrapping around. With up to five nodes,
/// every client checks every node.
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
    Command::tcp(
        (Ipv4Addr::LOCALHOST, ProbePodRole::Client.port()).into(),
        ProbePodRole::Client.pod(node),
    )
}

/// All checks that the client on the node with index `from` can run now. Each [`CheckPath`] names a check with its source
/// and destination nodes.
pub(super) fn runnable_checks(
    topology: &ProbeTopology,
    running: &BTreeMap<usize, Pods>,
    from: usize,
) -> Vec<(CheckPath, Command)> {
    let Some(local) = running.get(&from) else { return Vec::new() };
    let mut checks = Vec::new();
    let mut add = |check, to: &str, address: IpAddr, command| {
        let secondary_family = Some(IpFamily::from_ip(address))
            .filter(|family| *family != IpFamily::from_ip(topology.api.ip()));
        let from = topology.nodes[from].name.clone();
        checks.push((
            CheckPath { check, from, to: to.to_owned(), second: secondary_family },
            command,
        ));
    };
    let ready_service = |node: usize| {
        let service = topology.nodes[node].service.as_ref().ok()?;
        running[&node].has_endpoints.then_some(service)
    };
    let count = topology.nodes.len();
    let neighbors = (0..=2 * NEIGHBOR_DISTANCE)
        .map(|step| (from + count * NEIGHBOR_DISTANCE + step - NEIGHBOR_DISTANCE) % count);
    for to in neighbors.collect::<BTreeSet<_>>() {
        let Some(pods) = running.get(&to) else { continue };
        let name = &topology.nodes[to].name;
        let server_pod_name = || ProbePodRole::Server.pod(to);
        for local in &local.server {
            let same_family = |checks: &[IpAddr]| {
                checks.iter().copied().find(|other| other.is_ipv4() == local.is_ipv4())
            };
            let Some(pod_ip) = same_family(&pods.server) else { continue };
            let socket = SocketAddr::new(pod_ip, ProbePodRole::Server.port());
            add(Check::Tcp, name, pod_ip, Command::tcp(socket, server_pod_name()));
            add(Check::Large, name, pod_ip, Command::large_request(socket, server_pod_name()));
            add(Check::Udp, name, pod_ip, Command::udp(socket, server_pod_name()));
            if let Some(address) =
                ready_service(to).and_then(|ready_service| same_family(&ready_service.addresses))
            {
                let socket = |role: ProbePodRole| SocketAddr::new(address, role.port());
                add(
                    Check::Service,
                    name,
                    pod_ip,
                    Command::tcp(socket(ProbePodRole::Server), server_pod_name()),
                );
                if to == from {
                    add(
                        Check::ServiceUdp,
                        name,
                        pod_ip,
                        Command::udp(socket(ProbePodRole::Server), server_pod_name()),
                    );
                    let request_to_self =
                        Command::tcp(socket(ProbePodRole::Client), ProbePodRole::Client.pod(from));
                    add(Check::Hairpin, name, pod_ip, request_to_self);
                }
            }
            // Use the node port of the server on the client's node, so that other nodes have to forward the request.
            let port = ready_service(from)
                .filter(|ready_service| same_family(&ready_service.addresses).is_some());
            if let Some(socket) = same_family(&topology.nodes[to].addresses)
                .zip(port.and_then(|ready_service| ready_service.node_port))
            {
                add(
                    Check::NodePort,
                    name,
                    pod_ip,
                    Command::tcp(socket.into(), ProbePodRole::Server.pod(from)),
                );
            }
        }
    }
    let api = topology.api.ip();
    let name = format!("kubernetes.default.svc.{}", topology.domain);
    add(Check::ApiService, "", api, Command::call_api_server(topology.api));
    add(Check::Resolver, "", api, Command::print_resolver_config());
    add(Check::Dns, "", api, Command::look_up("+search kubernetes.default", api));
    add(Check::DnsTcp, "", api, Command::look_up("+search +tcp kubernetes.default", api));
    add(Check::DnsDomain, "", api, Command::look_up(&name, api));
    // Wait for the endpoints first, because DNS servers cache negative answers.
    for address in ready_service(from).iter().flat_map(|ready_service| &ready_service.addresses) {
        let question = format!("+search {}", Service::name(from));
        add(Check::DnsNew, "", *address, Command::look_up(&question, *address));
    }
    if let Some(dns) = &topology.dns {
        let question = format!("@{} {name}", dns.address);
        add(Check::DnsService, "", api, Command::look_up(&question, api));
        for (node, server_pod_name) in &dns.servers {
            add(Check::DnsServer, node, api, Command::dns_server(*server_pod_name, &name));
        }
    }
    checks
}
