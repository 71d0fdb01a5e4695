//! Small scheduling problems, and the optimal schedule of each by exhaustive search.

use std::time::Duration;

use multibeam_forecast::{ProcessOverheads, Scenario, SeededRng, simulate};
use multibeam_model::TargetId;
use multibeam_model::plan::{GroupPlan, TargetPlan};

use crate::conformance::{expected_durations, group, scenario};

/// A small instance: at most 8 groups on at most 3 clusters with at most 3 processes each.
#[derive(Clone, Debug)]
pub struct SmallInstance {
    /// The groups.
    pub plan: TargetPlan,
    /// How many clusters.
    pub clusters: u32,
    /// How many processes each has.
    pub slots: u32,
}

impl SmallInstance {
    /// The instance of a seed. A third of the groups is serial, and a fifth is long.
    pub fn draw(seed: u64) -> Self {
        let mut rng = SeededRng(seed);
        let groups = rng.range(2, 8);
        let groups = (0..groups).map(|id| {
            let serial = rng.range(0, 2) == 0;
            let longest = if rng.range(0, 4) == 0 { 300 } else { 60 };
            group(id, serial, Duration::from_secs(rng.range(1, longest).into()))
        });
        let plan = TargetPlan { target: TargetId(0), groups: groups.collect() };
        Self { plan, clusters: rng.range(1, 3), slots: rng.range(1, 3) }
    }

    /// How long the scheduler's run takes if only groups take time.
    ///
    /// # Panics
    /// If the run does not end.
    pub fn scheduled(&self) -> Duration {
        let scenario = scenario(self.plan.clone(), self.clusters, self.slots);
        let scenario = Scenario { costs: ProcessOverheads::NOTHING, ..scenario };
        simulate(&scenario, &expected_durations(&self.plan)).expect("every run ends").end()
    }

    /// The shortest possible time. This tries every assignment of parallel groups to processes and of serial
    /// groups to clusters, except for those that only swap equal processes or clusters, and those that are
    /// already worse. The order within a process or a cluster does not matter.
    pub fn optimum(&self) -> Duration {
        let mut groups: Vec<&GroupPlan> = self.plan.groups.iter().collect();
        groups.sort_by_key(|group| std::cmp::Reverse(group.expected));
        let cluster = vec![Duration::ZERO; self.slots as usize + 1];
        let mut search = Search {
            groups,
            // The serial load comes first, and then those of the processes.
            loads: vec![cluster; self.clusters as usize],
            best: Duration::MAX,
        };
        search.place(0);
        search.best
    }
}

struct Search<'a> {
    groups: Vec<&'a GroupPlan>,
    loads: Vec<Vec<Duration>>,
    best: Duration,
}

impl Search<'_> {
    fn place(&mut self, next: usize) {
        let ends = self.loads.iter().map(|loads| end(loads));
        let end = ends.max().unwrap_or_default();
        if end >= self.best {
            return;
        }
        let Some(group) = self.groups.get(next) else {
            self.best = end;
            return;
        };
        let (serial, time) = (group.serial, group.expected);
        let mut seen: Vec<Vec<Duration>> = Vec::new();
        for cluster in 0..self.loads.len() {
            let slots = if serial { 0..1 } else { 1..self.loads[cluster].len() };
            for slot in slots {
                self.loads[cluster][slot] += time;
                let mut shape = self.loads[cluster].clone();
                shape[1..].sort_unstable();
                // The earlier loads are included, because they can differ for equal results.
                shape.push(self.loads[cluster][slot] - time);
                if !seen.contains(&shape) {
                    seen.push(shape);
                    self.place(next + 1);
                }
                self.loads[cluster][slot] -= time;
            }
        }
    }
}

/// When a cluster is done: after its longest process and its serial load.
fn end(loads: &[Duration]) -> Duration {
    let (serial, processes) = loads.split_first().map_or((Duration::ZERO, loads), |(s, p)| (*s, p));
    serial + processes.iter().max().copied().unwrap_or_default()
}
