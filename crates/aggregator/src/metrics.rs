//! The aggregator's Prometheus metrics.

use std::fmt;

use multibeam_ledger::node::Role;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};

use crate::handle::LedgerHandle;
use crate::histograms::WriteMetrics;

impl LedgerHandle {
    /// Registers `ledger_commit_seconds` (from a proposal to its answer), `ledger_write_*` (synced writes), `raft_*`
    /// (this member's state in its group), and `ledger_*` (the ledger's contents).
    pub fn register(&self, registry: &mut Registry) {
        registry.register_with_unit(
            "ledger_commit",
            "Time from a proposal until a majority has stored it",
            Unit::Seconds,
            self.commit_times(),
        );
        let WriteMetrics { seconds, entries } = self.write_metrics();
        registry.register_with_unit(
            "ledger_write",
            "Time of a synced write to this member's disk",
            Unit::Seconds,
            seconds,
        );
        registry.register("ledger_write_entries", "Entries that share a synced write", entries);
        registry.register_collector(Box::new(StatusCollector(self.clone())));
    }
}

/// Collects this member's status on each scrape.
#[derive(Debug)]
struct StatusCollector(LedgerHandle);

impl Collector for StatusCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let status = self.0.status();
        let others = status.members.iter().filter(|member| member.id != status.id);
        let lag = others.filter_map(|member| Some(status.commit.saturating_sub(member.matched?)));
        let mut running = 0;
        let mut ended = 0;
        let mut live = 0;
        let mut lost = 0;
        for run in self.0.runs() {
            *if run.entry.ended.is_some() { &mut ended } else { &mut running } += 1;
            live += run.live_attempts;
            lost += run.lost_attempts;
        }
        let voters = status.members.iter().filter(|member| member.votes).count();
        let mut gauge = |name: &str, help: &str, value: u64| {
            let value = i64::try_from(value).unwrap_or(i64::MAX);
            let encoder = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            ConstGauge::new(value).encode(encoder)
        };
        gauge("raft_term", "The term of this member", status.term)?;
        gauge("raft_leads", "Whether this member leads", u64::from(status.role == Role::Leader))?;
        gauge("raft_has_leader", "Whether a leader is known", u64::from(status.leader.is_some()))?;
        gauge("raft_commit_index", "The last entry on a majority's disks", status.commit)?;
        gauge("raft_applied_index", "The last entry in this member's state", status.applied)?;
        let log_length = (status.last + 1).saturating_sub(status.first);
        gauge("raft_log_entries", "Entries in this member's log", log_length)?;
        gauge("raft_voters", "Members that vote", voters as u64)?;
        let lag = lag.max().unwrap_or(0);
        gauge("raft_behind_entries", "How far the slowest member is behind the leader", lag)?;
        gauge("ledger_queue_bytes", "Bytes of proposals in progress", self.0.queued_bytes())?;
        gauge("ledger_runs_under_way", "Runs that have not ended", running)?;
        gauge("ledger_runs_ended", "Ended runs that are kept", ended)?;
        gauge("ledger_attempts_live", "Attempts in progress", live)?;
        gauge("ledger_attempts_lost", "Lost attempts of the runs that are kept", lost)
    }
}
