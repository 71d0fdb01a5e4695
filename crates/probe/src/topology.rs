//! The topology of a cluster probe: its nodes, pods, and Services, and the addresses of the API server and DNS.

use std::net::{IpAddr, SocketAddr};

/// How many nodes get pods.
const MAX_NODES: usize = 20;

/// The role of each of the two probe pods on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbePodRole {
    /// Runs the checks. The API server tries to reach it.
    Client,
    /// Answers the clients.
    Server,
}

/// A node with probe pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The name of the node.
    pub name: String,
    /// The node's internal addresses.
    pub addresses: Vec<IpAddr>,
    /// The Service of the node's pods, or why there is none.
    pub service: Result<Service, String>,
}

/// A Service that routes to both pods of a node, each by the port of its [`ProbePodRole`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Service {
    /// The cluster IPs of the Service.
    pub addresses: Vec<IpAddr>,
    /// The node port that leads to the server.
    pub node_port: Option<u16>,
}

/// The cluster's DNS, if it has the usual Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dns {
    /// The address of the DNS Service.
    pub address: IpAddr,
    /// The ready DNS servers, each named by its node, or else by its address.
    pub servers: Vec<(String, SocketAddr)>,
}

/// The nodes and addresses of a cluster that a probe uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeTopology {
    /// The nodes. Pods and Services are named by their index here.
    pub nodes: Vec<Node>,
    /// The Service `kubernetes`. Its IP family is the cluster's primary one.
    pub api: SocketAddr,
    /// The cluster's DNS.
    pub dns: Option<Dns>,
    /// The domain that the suite expects: see [`dns_domain`].
    pub domain: String,
}

impl ProbePodRole {
    /// Both roles.
    pub const ALL: [Self; 2] = [Self::Client, Self::Server];

    /// The name of the role, which is also the name of its port.
    pub fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Server => "server",
        }
    }

    /// The role's port for TCP and UDP. The client uses the port of the suite's webhooks, so that the same firewall
    /// rules apply.
    pub fn port(self) -> u16 {
        match self {
            Self::Client => 8444,
            Self::Server => 8080,
        }
    }

    /// The name of the role's pod on the node with this index.
    pub fn pod(self, node: usize) -> String {
        format!("{}-{node}", self.name())
    }
}

impl Service {
    /// The name of the Service for the node with this index.
    pub fn name(node: usize) -> String {
        format!("node-{node}")
    }
}

/// Chooses the nodes to probe: all of them, or in a large cluster an evenly spaced sample in name order. The nodes of a
/// pool or zone have similar names, so the sample tends to include each pool and zone.
pub fn sample_nodes<T: Ord + Clone>(mut nodes: Vec<T>) -> Vec<T> {
    nodes.sort();
    let sample_size = nodes.len().min(MAX_NODES);
    (0..sample_size).map(|index| nodes[index * nodes.len() / sample_size].clone()).collect()
}

/// The newest version of Kubernetes' test image `agnhost` among a suite's images.
pub fn newest_agnhost_image<'a>(images: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let version = |image: &str| -> Option<Vec<u32>> {
        let (_, tag) = image.rsplit('/').next()?.split_once("agnhost")?;
        let numbers = tag.split([':', '.', '-']).skip(1);
        Some(numbers.map_while(|number| number.parse().ok()).collect())
    };
    let versioned = images.into_iter().filter_map(|image| Some((version(image)?, image)));
    versioned.max().map(|(_, image)| image)
}

/// The domain that a suite expects, given its `--dns-domain`. A value that would be unsafe in a shell command is
/// replaced by the default.
pub fn dns_domain(configured: Option<&str>) -> String {
    let is_name = |name: &&str| name.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
    configured.filter(is_name).unwrap_or("cluster.local").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_cluster_is_sampled_over_all_its_pools() {
        let pool = |pool: &'static str| (0..50).map(move |n| format!("{pool}-{n:02}"));
        let taken = sample_nodes(pool("west").chain(pool("east")).collect());
        assert_eq!(taken.iter().filter(|node| node.starts_with("east")).count(), 10);
        assert_eq!(taken.len(), MAX_NODES);
        assert_eq!(sample_nodes(pool("west").take(3).collect()).len(), 3);
    }

    #[test]
    fn the_newest_agnhost_is_taken() {
        let images = ["a.io/agnhost:2.9", "b.io/x/agnhost:2.63.0", "agnhost.io/pause:3.10"];
        assert_eq!(newest_agnhost_image(images), Some(images[1]));
        let renamed =
            ["m/e2e:e2e-1-k8s-io-agnhost-2-63-0-Ab", "m/e2e:e2e-2-k8s-io-agnhost-2-55-Cd"];
        assert_eq!(newest_agnhost_image(renamed), Some(renamed[0]));
        assert_eq!(newest_agnhost_image(["a.io/pause:3"]), None);
    }

    #[test]
    fn the_domain_is_that_of_the_suite_and_never_a_command() {
        assert_eq!(dns_domain(Some("c.d")), "c.d");
        assert_eq!(dns_domain(Some("a; reboot")), "cluster.local");
    }
}
