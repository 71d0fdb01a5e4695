//! The input of a forecast: targets, clusters, and the time that processes need in addition to their specs. A group is
//! a single spec or an Ordered container.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::load::{HostId, Load};
use multibeam_model::plan::TargetPlan;
use multibeam_model::run::{Concurrency, Limits};
use multibeam_model::{ClusterId, GroupId, TargetId};
use multibeam_sched::{Hints, SchedulerConfig, SchedulerTarget};

/// The description of a run to simulate.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The targets, by [`TargetId`].
    pub targets: Vec<TargetScenario>,
    /// The clusters, by [`ClusterId`].
    pub clusters: Vec<ClusterScenario>,
    /// The time that processes need in addition to their specs.
    pub costs: ProcessOverheads,
    /// The concurrency limits per cluster. The adaptive limit has no effect, because no simulated cluster gets
    /// overloaded.
    pub concurrency: Concurrency,
}

/// Optional data on loads, hosts, and groups that refines a [`Scenario`].
#[derive(Clone, Debug, Default)]
pub struct Environment {
    /// The measured load of each cluster with `processes: auto`, assumed constant for the whole run.
    pub loads: BTreeMap<ClusterId, Load>,
    /// The host of each cluster whose nodes all run on one machine.
    pub hosts: BTreeMap<ClusterId, HostId>,
    /// The scheduling hints of each target.
    pub hints: BTreeMap<TargetId, Hints>,
}

/// One target of a [`Scenario`].
#[derive(Clone, Debug)]
pub struct TargetScenario {
    /// The target's name.
    pub name: String,
    /// The clusters that serve the target.
    pub clusters: Vec<ClusterId>,
    /// The groups to run, with the durations that the scheduler expects.
    pub plan: TargetPlan,
    /// How much the duration of each group varies: the standard deviation as a fraction of the expected
    /// duration. A missing group has the default value.
    pub spread: BTreeMap<GroupId, f64>,
}

/// One cluster of a [`Scenario`].
#[derive(Clone, Debug)]
pub struct ClusterScenario {
    /// The cluster's name.
    pub name: String,
    /// For each worker, how many suite processes it can run.
    pub workers: Vec<u32>,
    /// How long everything takes on this cluster, in percent of the normal duration.
    pub pace: u32,
    /// When the cluster's workers die permanently, for what-if questions.
    pub dies: Option<Duration>,
}

/// The time that processes need in addition to their specs.
///
/// The default assumes a few seconds for each step. Kubernetes' `e2e.test` needs that long to build its spec tree and
/// to wait for nodes and system pods. These steps happen at most once per process, so their exact length hardly matters
/// in a run that takes minutes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessOverheads {
    /// From the order to start a process until its spec tree is built.
    pub boot: Duration,
    /// The part of the before-suite that process 1 runs while all others wait.
    pub before_suite: Duration,
    /// From the last spec of a process to its end.
    pub after_suite: Duration,
    /// The time for a message between coordinator and worker, including its commit to the ledger.
    pub latency: Duration,
}

impl Environment {
    /// Whether a cluster of a target shares its host. The speed of that host is not known before the run.
    pub fn is_on_shared_host(&self, target: &TargetScenario) -> bool {
        target.clusters.iter().any(|cluster| self.shares_host(*cluster))
    }

    /// Whether the nodes of another cluster are on the same host.
    pub(crate) fn shares_host(&self, id: ClusterId) -> bool {
        let cluster_host = self.hosts.get(&id);
        self.hosts.iter().any(|(other, host)| *other != id && Some(host) == cluster_host)
    }
}

impl ClusterScenario {
    /// A cluster with one worker.
    pub fn new(name: &str, slots: u32) -> Self {
        Self { name: name.to_owned(), workers: vec![slots], pace: 100, dies: None }
    }

    /// How many processes the cluster's workers offer.
    pub fn slots(&self) -> u32 {
        self.workers.iter().sum()
    }
}

impl Default for ProcessOverheads {
    fn default() -> Self {
        Self {
            boot: Duration::from_secs(2),
            before_suite: Duration::from_secs(2),
            after_suite: Duration::from_secs(2),
            latency: Duration::from_millis(2),
        }
    }
}

impl ProcessOverheads {
    /// Nothing but the specs takes any time.
    pub const NOTHING: Self = Self {
        boot: Duration::ZERO,
        before_suite: Duration::ZERO,
        after_suite: Duration::ZERO,
        latency: Duration::ZERO,
    };
}

impl Scenario {
    /// The total number of groups.
    pub fn group_count(&self) -> usize {
        self.targets.iter().map(|target| target.plan.groups.len()).sum()
    }

    /// Whether an exact simulation would take seconds.
    pub(crate) fn is_large(&self) -> bool {
        self.group_count() >= 2_000
    }

    /// The scheduler's configuration for this scenario.
    pub fn scheduler_config(&self) -> SchedulerConfig {
        let target = |target: &TargetScenario| SchedulerTarget {
            name: target.name.clone(),
            clusters: target.clusters.clone(),
        };
        let concurrency = Concurrency { adaptive: false, ..self.concurrency.clone() };
        SchedulerConfig {
            targets: self.targets.iter().map(target).collect(),
            clusters: self.clusters.iter().map(|cluster| cluster.name.clone()).collect(),
            limits: Limits { concurrency, ..Limits::default() },
            fail_fast: false,
            certified: false,
        }
    }

    /// How many processes a cluster can have at a time.
    pub(crate) fn slots(&self, cluster: &ClusterScenario) -> u32 {
        cluster.slots().min(self.concurrency.per_cluster.unwrap_or(u32::MAX))
    }

    /// The targets with their ids.
    pub fn targets(&self) -> impl Iterator<Item = (TargetId, &TargetScenario)> {
        (0..).map(TargetId).zip(&self.targets)
    }

    /// The clusters with their ids.
    pub fn clusters(&self) -> impl Iterator<Item = (ClusterId, &ClusterScenario)> {
        (0..).map(ClusterId).zip(&self.clusters)
    }
}
