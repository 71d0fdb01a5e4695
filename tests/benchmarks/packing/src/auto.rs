//! A real run of the v1.36 conformance tests, scheduled without timing history: with only the built-in durations.
//!
//! `data/v1.36-run.csv` has the 444 specs that passed on two clusters with eight processes each, all on two busy cores.

use std::time::Duration;

use multibeam_forecast::{ActualDurations, Environment, Scenario, remaining_times};
use multibeam_history::Durations;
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

/// A run that is about to begin, and what will really happen.
#[derive(Clone, Debug)]
pub struct RealRun {
    /// The run as it is planned.
    pub scenario: Scenario,
    /// Weights, and what workers measure.
    pub environment: Environment,
    /// How long its specs took.
    pub takes: ActualDurations,
}

impl RealRun {
    /// On so many clusters with so many processes each, or `auto` on [`Load::ASSUMED`].
    ///
    /// # Panics
    /// If the table of the run is damaged.
    #[must_use]
    pub fn new(clusters: u32, processes: Option<u32>) -> Self {
        let durations = Durations::built_in();
        let (mut groups, mut hints, mut takes) =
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
            takes.insert((TARGET, GroupId(id)), took);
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
            takes,
        }
    }

    /// On so many clusters that share one host with so many CPUs.
    #[must_use]
    pub fn on_one_host(clusters: u32, cpus: u32) -> Self {
        let mut run = Self::new(clusters, None);
        for (id, load) in &mut run.environment.loads {
            load.room = load.room.map(|room| Capacity { millicores: cpus * 1000, ..room });
            run.environment.hosts.insert(*id, HostId("host".to_owned()));
        }
        run
    }

    /// What the scheduler expects.
    #[must_use]
    pub fn plan(&self) -> &TargetPlan {
        &self.scenario.targets[0].plan
    }

    /// The time left that is shown, divided by the true one, at each twentieth from 10 % to 90 % of the run. After
    /// that, a few seconds of a single spec are a large part of it.
    ///
    /// # Panics
    /// If the run never ends.
    #[must_use]
    pub fn times_left(&self) -> Vec<f64> {
        let end = self.environment.simulate(&self.scenario, &self.takes).expect("it ends").end();
        let start = Moment::default();
        let times: Vec<Moment> = (2..=18).map(|part| start + end * part / 20).collect();
        let states = self.environment.replay(&self.scenario, &self.takes, &times);
        let ratios = states.iter().zip(times).map(|(scheduler, now)| {
            let said = remaining_times(scheduler, &self.scenario, now).expect("it is in progress")
                [&TARGET];
            said.div_duration_f64(end - now.since(start))
        });
        ratios.collect()
    }
}
