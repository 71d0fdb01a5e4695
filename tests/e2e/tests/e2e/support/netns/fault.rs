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
    /// This percentage of the packets between the host and each of the others is lost.
    Lossy(&'a str, &'a [&'a str], u32),
}

impl Fault<'_> {
    /// The router's rules for it. `address` returns the address of a host.
    fn rules(self, address: &impl Fn(&str) -> String) -> Vec<String> {
        let between = |source: &str, others: &[&str], action: &str| {
            let others: Vec<String> = others.iter().map(|other| address(other)).collect();
            let (source, others) = (address(source), others.join(", "));
            vec![
                format!("ip saddr {source} ip daddr {{ {others} }} {action}"),
                format!("ip daddr {source} ip saddr {{ {others} }} {action}"),
            ]
        };
        match self {
            Self::Isolated(host) => {
                let host = address(host);
                vec![format!("ip saddr {host} drop"), format!("ip daddr {host} drop")]
            }
            Self::InboundBlocked(host) => vec![format!("ip daddr {} drop", address(host))],
            Self::Partitioned(source, others) => between(source, others, "drop"),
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
