//! What the client on a node tries.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::observation::{Check, Family, Path};
use crate::script::Command;
use crate::site::{Role, Service, Site};

/// How many nodes before and after its own a client tries to reach. With up to five nodes, that is all of them.
const REACH: usize = 2;

/// The running pods of a node.
#[derive(Debug)]
pub(super) struct Pods {
    /// The addresses of the server.
    pub(super) server: Vec<IpAddr>,
    /// Whether their Service leads to them.
    pub(super) has_endpoints: bool,
}

/// The request of a client to itself, which needs no network.
pub(super) fn own_server(node: usize) -> Command {
    Command::tcp((Ipv4Addr::LOCALHOST, Role::Client.port()).into(), Role::Client.pod(node))
}

/// All checks that the client on the node `from` can make by now.
pub(super) fn checks(
    site: &Site,
    running: &BTreeMap<usize, Pods>,
    from: usize,
) -> Vec<(Path, Command)> {
    let Some(own) = running.get(&from) else { return Vec::new() };
    let mut all = Vec::new();
    let mut add = |check, to: &str, address: IpAddr, command| {
        let second = Some(Family::from_ip(address))
            .filter(|family| *family != Family::from_ip(site.api.ip()));
        let from = site.nodes[from].name.clone();
        all.push((Path { check, from, to: to.to_owned(), second }, command));
    };
    let service = |node: usize| {
        site.nodes[node].service.as_ref().ok().filter(|_| running[&node].has_endpoints)
    };
    let count = site.nodes.len();
    let near = (0..=2 * REACH).map(|step| (from + count * REACH + step - REACH) % count);
    for to in near.collect::<BTreeSet<_>>() {
        let Some(pods) = running.get(&to) else { continue };
        let (name, server) = (&site.nodes[to].name, || Role::Server.pod(to));
        for own in &own.server {
            let alike =
                |all: &[IpAddr]| all.iter().copied().find(|other| other.is_ipv4() == own.is_ipv4());
            let Some(pod) = alike(&pods.server) else { continue };
            let at = SocketAddr::new(pod, Role::Server.port());
            add(Check::Tcp, name, pod, Command::tcp(at, server()));
            add(Check::Large, name, pod, Command::large(at, server()));
            add(Check::Udp, name, pod, Command::udp(at, server()));
            if let Some(address) = service(to).and_then(|service| alike(&service.addresses)) {
                let at = |role: Role| SocketAddr::new(address, role.port());
                add(Check::Service, name, pod, Command::tcp(at(Role::Server), server()));
                if to == from {
                    add(Check::ServiceUdp, name, pod, Command::udp(at(Role::Server), server()));
                    let itself = Command::tcp(at(Role::Client), Role::Client.pod(from));
                    add(Check::Hairpin, name, pod, itself);
                }
            }
            // To the client's own neighbour, so that other nodes have to pass it on.
            let port = service(from).filter(|service| alike(&service.addresses).is_some());
            if let Some(at) =
                alike(&site.nodes[to].addresses).zip(port.and_then(|service| service.node_port))
            {
                add(Check::NodePort, name, pod, Command::tcp(at.into(), Role::Server.pod(from)));
            }
        }
    }
    let (api, name) = (site.api.ip(), format!("kubernetes.default.svc.{}", site.domain));
    add(Check::ApiService, "", api, Command::api(site.api));
    add(Check::Resolver, "", api, Command::resolver());
    add(Check::Dns, "", api, Command::look_up("+search kubernetes.default", api));
    add(Check::DnsTcp, "", api, Command::look_up("+search +tcp kubernetes.default", api));
    add(Check::DnsDomain, "", api, Command::look_up(&name, api));
    // Not before the endpoints are there: DNS servers remember for a while that a name is unknown.
    for address in service(from).iter().flat_map(|service| &service.addresses) {
        let question = format!("+search {}", Service::name(from));
        add(Check::DnsNew, "", *address, Command::look_up(&question, *address));
    }
    if let Some(dns) = &site.dns {
        let question = format!("@{} {name}", dns.address);
        add(Check::DnsService, "", api, Command::look_up(&question, api));
        for (node, server) in &dns.servers {
            add(Check::DnsServer, node, api, Command::dns_server(*server, &name));
        }
    }
    all
}
