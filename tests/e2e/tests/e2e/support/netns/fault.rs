//! Network faults, and the router's rules for them.

/// A fault between hosts.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault<'a> {
    /// All packets from and to the host are dropped.
    Isolated(&'a str),
    /// Packets from the host arrive, but none reach it.
    InboundBlocked(&'a str),
    /// All packets between the host and each of the others are dropped.
    Partitioned(&'a str, &'a [&'a str]),
    /// Packets from any of the first hosts to any of the second are dropped.
    OneWay(&'a [&'a str], &'a [&'a str]),
    /// This percentage of the packets between the host and each of the others is lost.
    Lossy(&'a str, &'a [&'a str], u32),
}

impl Fault<'_> {
    /// The router's rules for it. `address` returns the address of a host.
    fn rules(self, address: &impl Fn(&str) -> String) -> Vec<String> {
        let one_way = |from: &[&str], to: &[&str], action: &str| {
            let [from, to] =
                [from, to].map(|hosts| Vec::from_iter(hosts.iter().map(|host| address(host))));
            format!("ip saddr {{ {} }} ip daddr {{ {} }} {action}", from.join(", "), to.join(", "))
        };
        let between = |source: &str, others: &[&str], action: &str| {
            vec![one_way(&[source], others, action), one_way(others, &[source], action)]
        };
        match self {
            Self::Isolated(host) => {
                let host = address(host);
                vec![format!("ip saddr {host} drop"), format!("ip daddr {host} drop")]
            }
            Self::InboundBlocked(host) => vec![format!("ip daddr {} drop", address(host))],
            Self::Partitioned(source, others) => between(source, others, "drop"),
            Self::OneWay(from, to) => vec![one_way(from, to, "drop")],
            Self::Lossy(source, others, percent) => {
                between(source, others, &format!("numgen random mod 100 < {percent} drop"))
            }
        }
    }
}

/// The nft script for exactly these faults. nft applies it atomically.
pub(crate) fn script(faults: &[Fault<'_>], address: &impl Fn(&str) -> String) -> String {
    let chain = "ip lab forward";
    let mut script = format!(
        "add table ip lab\nadd chain {chain} {{ type filter hook forward priority 0; }}\nflush chain {chain}\n"
    );
    for rule in faults.iter().flat_map(|fault| fault.rules(address)) {
        script.push_str(&format!("add rule {chain} {rule}\n"));
    }
    script
}
