//! The run file's `limits` key: how long to wait, how often to retry, and how much output to keep. A *worker* runs
//! suite processes for one cluster. A *group* is the unit of scheduling: one spec, or an Ordered container.

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::human::{ByteSize, HumanDuration};
use multibeam_document::table::{Object, Ty, optional};
use multibeam_document::yaml::Node;
use serde::{Deserialize, Serialize};

use super::{read_duration_or_size, read_u32};

const SECOND: HumanDuration = HumanDuration::from_secs(1);
const HOUR: HumanDuration = HumanDuration::from_secs(3_600);
const DAY: HumanDuration = HumanDuration::from_secs(86_400);

/// At least this many heartbeats must fit into a lease. With fewer, a single lost heartbeat could make the lease
/// expire.
pub(crate) const MIN_HEARTBEATS_PER_LEASE: u32 = 3;

pub(crate) static LIMITS: Object = Object {
    name: "limits",
    doc: "Timeouts, retries, and output limits.",
    fields: &[
        optional(
            "grace",
            Ty::Duration { min: SECOND, max: HOUR },
            "Time that a hung spec gets to clean up before its process is killed. After a stop, the whole suite gets four times as long.",
        ).with_default(|| Limits::default().grace.to_string()),
        optional(
            "attempts",
            Ty::Int { min: 1, max: 5 },
            "Maximum attempts for a group of specs when its process, worker, or cluster is lost. There are \
             fewer attempts if the API server is lost twice, or if a spec hangs. A failed spec is retried \
             only with flake attempts.",
        ).with_default(|| Limits::default().attempts.to_string()),
        optional(
            "lease",
            Ty::Duration { min: HumanDuration::from_secs(10), max: HOUR },
            "How long an unresponsive worker keeps its specs.",
        ).with_default(|| format!("{}s", Limits::default().lease.0.as_secs())),
        optional(
            "heartbeat",
            Ty::Duration { min: SECOND, max: HOUR },
            "How often workers report that they are alive. At least three heartbeats must fit into a lease.",
        ).with_default(|| Limits::default().heartbeat.to_string()),
        optional(
            "clusterUnreadyGiveUp",
            Ty::Duration { min: SECOND, max: DAY },
            "Stop using a cluster whose API server has been unreachable for this long.",
        ).with_default(|| Limits::default().cluster_unready_give_up.to_string()),
        optional(
            "noWorkerGiveUp",
            Ty::Duration { min: SECOND, max: DAY },
            "End a target as incomplete when it has had no usable worker for this long.",
        ).with_default(|| Limits::default().no_worker_give_up.to_string()),
        optional(
            "spoolLimit",
            Ty::Size { min: ByteSize(64 << 10), max: ByteSize::from_mib(64 << 10) },
            "How much output of a suite process is kept on disk.",
        ).with_default(|| Limits::default().spool_limit.to_string()),
    ],
    extra: None,
};

/// Timeouts, retries, and output limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    /// Time between interrupting a spec and killing its process.
    pub grace: HumanDuration,
    /// Maximum attempts for a group of specs when its process, worker, or cluster is lost.
    pub attempts: u32,
    /// How long a worker that does not answer keeps its groups.
    pub lease: HumanDuration,
    /// How often a worker reports that it is alive.
    pub heartbeat: HumanDuration,
    /// How long a cluster's API server may be unreachable before the cluster is abandoned.
    pub cluster_unready_give_up: HumanDuration,
    /// How long a target may have no usable worker before it ends as incomplete.
    pub no_worker_give_up: HumanDuration,
    /// How much output of a suite process is kept on disk.
    pub spool_limit: ByteSize,
}

impl Default for Limits {
    fn default() -> Self {
        let defaults = multibeam_model::run::Limits::default();
        Limits {
            grace: HumanDuration(defaults.grace),
            attempts: defaults.attempts,
            lease: HumanDuration(defaults.lease),
            heartbeat: HumanDuration(defaults.heartbeat),
            cluster_unready_give_up: HumanDuration(defaults.cluster_unready),
            no_worker_give_up: HumanDuration(defaults.no_worker),
            spool_limit: ByteSize(defaults.spool),
        }
    }
}

/// Reads the `limits` key, with defaults for missing values.
pub(crate) fn read(run: &Node, sink: &mut DiagnosticSink<'_>) -> Limits {
    let mut limits = Limits::default();
    let Some(node) = run.get("limits") else {
        return limits;
    };
    let durations = [
        ("grace", &mut limits.grace),
        ("lease", &mut limits.lease),
        ("heartbeat", &mut limits.heartbeat),
        ("clusterUnreadyGiveUp", &mut limits.cluster_unready_give_up),
        ("noWorkerGiveUp", &mut limits.no_worker_give_up),
    ];
    for (key, field) in durations {
        if let Some(value) = read_duration_or_size(node, key) {
            *field = value;
        }
    }
    limits.attempts = read_u32(node, "attempts").unwrap_or(limits.attempts);
    limits.spool_limit = read_duration_or_size(node, "spoolLimit").unwrap_or(limits.spool_limit);
    if limits.heartbeat.0.saturating_mul(MIN_HEARTBEATS_PER_LEASE) > limits.lease.0
        && let Some(culprit) = node.get("heartbeat").or_else(|| node.get("lease"))
    {
        let message = format!(
            "a heartbeat every {} is not enough for a lease of {}",
            limits.heartbeat, limits.lease
        );
        let hint = format!("at least {MIN_HEARTBEATS_PER_LEASE} heartbeats must fit into a lease");
        sink.error(Code::BadValue, culprit.span, message, Some(hint));
    }
    limits
}
