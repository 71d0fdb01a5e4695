//! The measurements, one file each.

pub(crate) mod catch_up;
pub(crate) mod latency;
pub(crate) mod leader;
pub(crate) mod throughput;
pub(crate) mod trial;

use bytes::Bytes;

use crate::etcd::Pair;
use crate::group::Ledger;
use crate::runs::Coordinator;
use crate::{Outcome, Payloads, Plan};

/// The measured group, and its clients.
pub(crate) struct LedgerUnderTest {
    pub(crate) group: crate::group::Group,
    pub(crate) coordinator: Coordinator,
    pub(crate) workers: Vec<Ledger>,
    /// The size of all payloads that were sent. All of them are live, because no run expires.
    pub(crate) live_bytes: u64,
}

/// The system to compare with.
pub(crate) struct EtcdBaseline {
    pub(crate) etcd: crate::etcd::Etcd,
    /// The number of keys used so far. No key is used twice.
    pub(crate) keys: u64,
}

/// Everything that the measurements share.
pub(crate) struct Bench {
    pub(crate) plan: Plan,
    pub(crate) payloads: Payloads,
    pub(crate) ledger: LedgerUnderTest,
    pub(crate) baseline: Option<EtcdBaseline>,
}

impl LedgerUnderTest {
    /// The commands for this many reports, each for a different attempt. The payloads are used in turn.
    pub(crate) async fn reports(
        &mut self,
        count: usize,
        payloads: &[Bytes],
    ) -> Outcome<Vec<Vec<Bytes>>> {
        let attempts = self.coordinator.hand_out(count).await?;
        let mut items = Vec::with_capacity(count);
        for (attempt, payload) in attempts.into_iter().zip(payloads.iter().cycle()) {
            self.live_bytes += payload.len() as u64;
            items.push(vec![attempt.report(payload)]);
        }
        Ok(items)
    }
}

impl EtcdBaseline {
    /// This many pairs with new keys. The values are used in turn.
    pub(crate) fn pairs(&mut self, count: usize, values: &[Bytes]) -> Vec<Pair> {
        let first = self.keys;
        self.keys += count as u64;
        let keys = (first..).map(|number| Bytes::from(format!("/reports/run/{number:012}")));
        let values = values.iter().cycle().cloned();
        keys.zip(values).take(count).map(|(key, value)| Pair { key, value }).collect()
    }
}
