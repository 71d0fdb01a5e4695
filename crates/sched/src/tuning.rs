//! Every threshold of the scheduler, with its reason.
//!
//! A group is a single spec or an Ordered container. A session is one Ginkgo run on one cluster. A cluster's serial
//! share is its part of the serial groups, and a recall redistributes that share.

use std::time::Duration;

/// How many failed or lost groups in a row make a cluster suspect. One bug often fails two specs.
pub(crate) const SUSPECT_STREAK: u32 = 3;
/// How long a suspect cluster waits for a result from another cluster, which may be running a long spec.
pub(crate) const MAX_SUSPECT_WAIT: Duration = Duration::from_secs(60);
/// How long it waits for a cluster that has run out of specs, and may open another session. Kubernetes' after-suite
/// takes a few seconds.
pub(crate) const MAX_TEARDOWN_WAIT: Duration = Duration::from_secs(10);
/// The fewest failures that quarantine a cluster. The specs of a container tend to fail together.
pub(crate) const MIN_QUARANTINE_FAILURES: u32 = 8;
/// A cluster is quarantined if the probability of its failures, at another cluster's failure rate, is below this level.
/// The level is so low because a run makes thousands of such comparisons.
pub(crate) const SIGNIFICANCE_LEVEL: f64 = 1e-7;
/// [`SIGNIFICANCE_LEVEL`] is divided by this factor for each group that passed between a cluster's failures. This
/// allows for error in the other cluster's estimated rate. Without it, if a third of the specs failed on all clusters,
/// 1 run in 200 would quarantine a cluster by mistake.
pub(crate) const SIGNIFICANCE_FACTOR_PER_PASS: f64 = 3.3;
/// How many recent results of a target are used to compare its clusters. That many contain enough failures at any
/// relevant failure rate.
pub(crate) const MAX_RECENT_RESULTS: usize = 256;
/// How many different groups in a row a cluster must lose to be quarantined. Each may cost a whole `specTimeout`.
pub(crate) const MIN_LOST_GROUPS: usize = 3;

/// A suite node (a set-up or teardown hook) counts as stalled after this many times the longest duration of its kind,
/// plus [`STALL_MARGIN`]. Healthy clusters of one target differ by less.
pub(crate) const STALL_FACTOR: u32 = 3;
/// Covers the start of a process on a busy host, in case the longest suite node took almost no time.
pub(crate) const STALL_MARGIN: Duration = Duration::from_secs(15);
/// The stall limit of a suite node while none of its kind has finished. Kubernetes' before-suite takes seconds.
pub(crate) const DEFAULT_STALL_LIMIT: Duration = Duration::from_secs(60);
/// How long a worker may delay a process's exit while it probes the cluster's health after a failure.
pub(crate) const MAX_PROBE_WAIT: Duration = Duration::from_secs(120);

/// How long a worker may take to prepare a target: twice what discovery may take.
pub(crate) const PREPARE_TIMEOUT: Duration = Duration::from_secs(600);
/// How many processes or sessions in a row may end without running anything. Two may be bad luck.
pub(crate) const MAX_UNPRODUCTIVE_STARTS: u32 = 3;
/// How often a group may be returned while its session makes no progress, so that it cannot go back and forth for ever.
pub(crate) const MAX_RETURNS_WITHOUT_PROGRESS: u32 = 20;
/// How long a retry waits for a clean-up. Proceeding without it is tolerable, because leftover objects have names that
/// are specific to the dead process.
pub(crate) const CLEANUP_TIMEOUT: Duration = Duration::from_secs(300);
/// The time for the reports and the exit of an interrupted process, after its grace periods.
pub(crate) const STOP_MARGIN: Duration = Duration::from_secs(30);

/// How soon a decision to wait is rechecked if no event arrives, because the awaited work may be late.
pub(crate) const RECHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A process that has not asked for its first group after this long is left out of estimates. It may never ask.
pub(crate) const MAX_EXPECTED_START_UP: Duration = Duration::from_secs(120);
/// The minimum time that taking a queued group back must save: more than the messages and two commits take.
pub(crate) const MIN_TAKE_BACK_GAIN: Duration = Duration::from_millis(500);
/// A queued group is too short to be worth moving if the rest of the run is this many times longer.
pub(crate) const SHORT_GROUP_DIVISOR: u32 = 20;

/// The minimum duration counted for a group, so that groups of unknown duration are divided by their number.
pub(crate) const MIN_GROUP_TIME: Duration = Duration::from_millis(1);
/// How many clusters may get a lead: a fictitious load that reduces their serial share (`policy::division`). A higher
/// number means that more divisions are tried.
pub(crate) const MAX_CLUSTERS_WITH_LEAD: usize = 4;
/// The leads that are tried, in quarters of an even share. The smallest reduces a cluster's share slightly, and the
/// largest leaves it no serial groups.
pub(crate) const LEADS_IN_QUARTER_SHARES: [u32; 8] = [1, 2, 3, 4, 6, 8, 16, 64];
/// An uneven division is chosen only if it shortens the run by at least 1 / this value. An even division is preferred
/// because it leaves more room to rebalance later.
pub(crate) const DIVISION_GAIN_DIVISOR: u32 = 200;
/// The shortest serial share for which a cluster skips the parallel groups.
pub(crate) const MIN_SERIAL_ONLY_SHARE: Duration = Duration::from_secs(20);
/// How much longer the other clusters may take than one that runs only serial groups. Estimates are not more exact.
pub(crate) const SERIAL_ONLY_TOLERANCE: f64 = 1.01;
/// The assumed start-up time if none was measured. Too high a guess only prevents a recall (`policy::recall`).
pub(crate) const ASSUMED_START_UP: Duration = Duration::from_secs(60);
/// How many start-ups a recall must save: one for the new session, and one so that small gains are not pursued.
pub(crate) const MIN_START_UPS_SAVED: u32 = 2;
/// How long a process may take to notice a recall. Ginkgo asks every half second.
pub(crate) const RECALL_DELAY: Duration = Duration::from_secs(2);

/// With `processes: auto`, enough processes start to finish all other groups within this fraction of the longest
/// group's duration. The margin allows for underestimates.
pub(crate) const FINISH_GOAL_FRACTION: f64 = 0.6;
/// The least time that another process must save. A start costs seconds of CPU time.
pub(crate) const MIN_PROCESS_GAIN: Duration = Duration::from_secs(5);
/// How many processes start at once on an overloaded cluster, because starts add to the load.
pub(crate) const OVERLOAD_WAVE_SIZE: u32 = 2;
/// The weight from which a group is heavy: the load of two ordinary groups.
pub(crate) const HEAVY_WEIGHT: f64 = 2.0;
/// Nodes with capacity for fewer pods are small. One conformance spec alone starts 33.
pub(crate) const SMALL_NODE_PODS: u32 = 50;
/// The least work on a shared host for which the scheduler treats that host as the bottleneck.
pub(crate) const MIN_HOST_BUSY_TIME: Duration = Duration::from_secs(60);
/// How long a new group or process counts as busy. Even a spec that mostly waits first starts its pods.
pub(crate) const RAMP_UP_TIME: Duration = Duration::from_secs(8);

/// The thresholds of overload. Twice a threshold is severe; with all readings below half, the cluster is calm.
/// Kubernetes' own objectives are 1 s for nearly all requests and 5 s for the start of a pod. Specs give up after 30 s
/// or more. No conformance spec failed on a host with about 14 runnable threads for each CPU.
pub(crate) const MAX_API_DELAY: Duration = Duration::from_millis(500);
pub(crate) const MAX_POD_WAIT: Duration = Duration::from_secs(5);
pub(crate) const MAX_HOST_SLOWDOWN: f64 = 16.0;
/// The overload thresholds are multiplied by this factor while specs of unknown duration are waiting. Some overload is
/// accepted then, because such a spec may be long, and starting it late would delay the whole run.
pub(crate) const UNKNOWN_SPEC_TOLERANCE: f64 = 3.0;
/// How long it takes until readings show the effect of a new limit.
pub(crate) const LIMIT_SETTLE_TIME: Duration = Duration::from_secs(10);
/// How long an overload has to last before users are warned. A burst of pods is over sooner.
pub(crate) const OVERLOAD_WARNING_DELAY: Duration = Duration::from_secs(40);
/// The limit for a cluster of unknown capacity. Only severe overload lowers a limit below it.
pub(crate) const DEFAULT_CONCURRENCY: u32 = 4;
/// The limit under severe overload. Readings may be high for reasons that have nothing to do with the run.
pub(crate) const MIN_CONCURRENCY: u32 = 2;
/// The memory and the pods that an ordinary spec may need.
pub(crate) const MEMORY_PER_SPEC: u64 = 256 << 20;
pub(crate) const PODS_PER_SPEC: u32 = 4;
/// The maximum initial concurrency of specs of unknown load. Kubernetes' own jobs run this many on small clusters.
pub(crate) const MAX_INITIAL_UNKNOWN_SPECS: u32 = 25;
/// How many specs of unknown load keep a CPU busy. More would slow each other down, and inflate the durations that
/// later runs plan with.
pub(crate) const UNKNOWN_SPECS_PER_CPU: f64 = 8.0;
/// An adaptive limit falls if the ratio of actual to expected time is above `LATE_RATIO`, and rises if it is below
/// `ON_TIME_RATIO`. The gap prevents oscillation.
pub(crate) const LATE_RATIO: f64 = 2.0;
pub(crate) const ON_TIME_RATIO: f64 = 1.25;
/// The percentage of groups that have to time out for an adaptive limit to fall. Fewer timeouts may be caused by bugs
/// rather than by load.
pub(crate) const TIMED_OUT_PERCENT: u32 = 20;
/// How many groups have to finish before an adaptive limit changes, per process and in total, so that a single outlier
/// cannot change the limit.
pub(crate) const MIN_GROUPS_PER_PROCESS: u32 = 2;
pub(crate) const MIN_GROUPS_TO_ADAPT: u32 = 4;

/// The pace (the ratio of actual to expected time) starts at 1, as if groups of this total duration had finished on
/// time. This keeps the first few short groups from dominating the pace.
pub(crate) const PACE_PRIOR_WEIGHT: Duration = Duration::from_secs(60);
/// The fraction of the slowest and of the fastest groups that the pace ignores, so that one hung spec does not distort
/// it.
pub(crate) const TRIM_FRACTION: f64 = 0.1;
/// Groups are bucketed by expected duration, in powers of two. The pace of a bucket also uses this many neighboring
/// buckets on each side.
pub(crate) const NEIGHBOR_CLASS_RADIUS: u32 = 2;
/// Only a pace below this value shortens the estimate for a running group. A milder speed-up may only mean that the
/// quicker groups finished first.
pub(crate) const MAX_SIGNIFICANT_PACE: f64 = 2.0 / 3.0;

/// Up to this many processes, every scheduling pass is a full pass, which evaluates the whole state. That takes well
/// under a millisecond.
pub(crate) const QUICK_PASS_THRESHOLD: usize = 256;
/// A full pass runs after `processes / PROCESSES_PER_EVENT` routine events. Full passes then add about an eighth to the
/// average cost of an event.
pub(crate) const PROCESSES_PER_EVENT: usize = 2;
/// How long a full pass is deferred per process. Each process adds 1 µs to the duration of a full pass.
pub(crate) const DELAY_PER_PROCESS: Duration = Duration::from_micros(512);
/// How long a full pass is deferred at most, normally and while a process is idle. Both are short compared with a spec.
pub(crate) const MAX_PASS_DELAY: Duration = Duration::from_secs(1);
pub(crate) const IDLE_PASS_DELAY: Duration = Duration::from_millis(100);

/// How long a serial group and the parallel groups must both take for a side session to be worth its start.
pub(crate) const MIN_OVERLAP: Duration = Duration::from_secs(20);
