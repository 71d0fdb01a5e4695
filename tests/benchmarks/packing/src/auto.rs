//! A real run of the v1.36 conformance tests, scheduled without timing history: with only the built-in durations.
//!
//! `data/v1.36-run.csv` has the 444 specs that passed on two clusters with eight processes each, all on two busy cores.

use std::time::Duration;

use multibeam_durations::DurationEstimator;
use multibeam_forecast::{ActualDurations, Environment, Scenario, remaining_times};
use multibeam_model::load::{Capacity, HostId, Load, MAX_PROCESSES};
use multibeam_model::plan::TargetPlan;
use multibeam_model::{ClusterId, GroupId, Moment, TargetId};
use multibeam_sched::Hints;

use crate::conformance::{group, scenario};

const RUN: &str = include_str!("../data/v1.36-run.csv");

/// The only target.
pub const TARGET: TargetId = TargetId(0);

/// A spec that waits twice as long in the build of that run as in Kubernetes' own. It counts with the usual time.
const OTHER_BUILD: &str = "conflict between pods with same hostPort";

/// The plan of a recorded run, and the actual durations of its specs.
#[derive(Clone, Debug)]
pub struct RealRun {
    /// The run as it is planned.
    pub scenario: Scenario,
    /// Weights, and what workers measure.
    pub environment: Environment,
    /// How long its specs took.
    pub actual_durations: ActualDurations,
}

impl RealRun {
    /// The run on `clusters` clusters with `processes` processes each. `None` means `auto` with [`Load::ASSUMED`].
    ///
    /// # Panics
    /// If the table of the run is damaged.
    pub fn new(clusters: u32, processes: Option<u32>) -> Self {
        let durations = DurationEstimator::built_in();
        let (mut groups, mut hints, mut actual_durations) =
            (Vec::new(), Hints::default(), ActualDurations::new());
        for (id, line) in (0..).zip(RUN.lines().skip(1)) {
            let [seconds, serial, text] = line.rsplitn(3, ',').collect::<Vec<_>>()[..] else {
                panic!("expected three columns: {line}")
            };
            let quoted = text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
            let text = quoted.unwrap_or(text).replace("\"\"", "\"");
            let estimate = durations.estimate(&text);
            let took = Duration::from_secs_f64(seconds.parse().expect("seconds"));
            let took = if text.contains(OTHER_BUILD) { estimate.expected } else { took };
            groups.push(group(id, serial == "1", estimate.expected));
            actual_durations.insert((TARGET, GroupId(id)), took);
            hints.weights.insert(GroupId(id), durations.weight(&text));
            hints.guessed.extend(estimate.basis.is_guess().then_some(GroupId(id)));
        }
        let auto = (0..clusters).filter(|_| processes.is_none());
        let loads = auto.map(|id| (ClusterId(id), Load::ASSUMED)).collect();
        let plan = TargetPlan { target: TARGET, groups };
        let scenario = scenario(plan, clusters, processes.unwrap_or(MAX_PROCESSES));
        Self {
            scenario,
            environment: Environment {
                loads,
                hints: [(TARGET, hints)].into(),
                ..Environment::default()
            },
            actual_durations,
        }
    }

    /// The run on `clusters` clusters that share one host with `cpus` CPUs.
    pub fn on_one_host(clusters: u32, cpus: u32) -> Self {
        let mut run = Self::new(clusters, None);
        for (id, load) in &mut run.environment.loads {
            load.room = load.room.map(|capacity| Capacity { millicores: cpus * 1000, ..capacity });
            run.environment.hosts.insert(*id, HostId("host".to_owned()));
        }
        run
    }

    /// What the scheduler expects.
    pub fn plan(&self) -> &TargetPlan {
        &self.scenario.targets[0].plan
    }

    /// The estimated remaining time divided by the actual one, in steps of 5 % from 10 % to 90 % of the run. Later, a
    /// few seconds of a single spec would dominate the ratio.
    ///
    /// # Panics
    /// If the run never ends.
    pub fn times_left(&self) -> Vec<f64> {
        let end = self
            .environment
            .simulate(&self.scenario, &self.actual_durations)
            .expect("it ends")
            .end();
        let start = Moment::default();
        let times: Vec<Moment> = (2..=18).map(|part| start + end * part / 20).collect();
        let states =
            self.environment.scheduler_snapshots(&self.scenario, &self.actual_durations, &times);
        let ratios = states.iter().zip(times).map(|(scheduler, now)| {
            let estimate = remaining_times(&Default::default(), scheduler, &self.scenario, now)
                .expect("it is in progress")[&TARGET];
            estimate.div_duration_f64(end - now.since(start))
        });
        ratios.collect()
    }
}
