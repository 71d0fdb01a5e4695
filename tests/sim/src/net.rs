//! The network: which hosts reach each other, how fast messages are, and which are lost.

use std::collections::BTreeMap;

use crate::setting::Setting;
use crate::world::Host;

/// The state of all links.
#[derive(Debug, Default)]
pub(crate) struct Net {
    /// The links that each current partition cuts, as pairs of sender and receiver.
    partitions: BTreeMap<u64, Vec<(Host, Host)>>,
    next: u64,
    blocked: Vec<(Host, Host)>,
    /// The longest that a message takes, in microseconds.
    pub(crate) max_latency: u64,
    /// How many of 1,000 messages are lost, and how many are duplicated.
    pub(crate) loss: u64,
    pub(crate) duplication: u64,
}

/// The shortest time that a message takes, in microseconds.
pub(crate) const MIN_LATENCY: u64 = 300;

impl Net {
    pub(crate) fn new(setting: &Setting) -> Self {
        let Setting { max_latency: slowest, loss, duplication: double, .. } = *setting;
        Self { max_latency: slowest, loss, duplication: double, ..Self::default() }
    }

    pub(crate) fn reaches(&self, from: Host, to: Host) -> bool {
        self.blocked.is_empty() || !self.blocked.contains(&(from, to))
    }

    pub(crate) fn cut(&mut self, links: Vec<(Host, Host)>) -> u64 {
        self.next += 1;
        self.partitions.insert(self.next, links);
        self.update_blocked();
        self.next
    }

    pub(crate) fn heal(&mut self, partition: u64) {
        self.partitions.remove(&partition);
        self.update_blocked();
    }

    pub(crate) fn heal_all(&mut self) {
        self.partitions.clear();
        self.update_blocked();
    }

    fn update_blocked(&mut self) {
        self.blocked = self.partitions.values().flatten().copied().collect();
    }
}
