//! Runs the simulation for one seed, from start to finish.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use crate::event_counts::EventCounts;
use crate::fault::Fault;
use crate::rules::run_id;
use crate::world::World;

/// The result of a seed.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Which rule was broken, if one was.
    pub broken: Option<String>,
    /// Which faults and rare paths occurred.
    pub counts: EventCounts,
    /// The virtual time it took.
    pub took: Duration,
}

/// Runs a seed, with a planted fault if one is asked for.
pub fn run(seed: u64, fault: Option<Fault>) -> Outcome {
    simulate(seed, fault, false).0
}

/// Runs a seed, and also gives a trace: a line for everything that happens.
pub fn trace(seed: u64, fault: Option<Fault>) -> (Outcome, Vec<String>) {
    simulate(seed, fault, true)
}

fn simulate(seed: u64, fault: Option<Fault>, traced: bool) -> (Outcome, Vec<String>) {
    multibeam_ledger::plant::set(fault.and_then(Fault::plant));
    let mut world = World::new(seed, fault, traced);
    // A core panics if it finds that its own rules are broken.
    let panicked = catch_unwind(AssertUnwindSafe(|| world.run())).err();
    multibeam_ledger::plant::set(None);
    let panic_message = panicked.map(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        format!("a core panicked: {}", text.unwrap_or_default())
    });
    let broken = panic_message.or(world.rules.broken.take());
    let took = Duration::from_micros(world.now.0);
    (Outcome { broken, counts: world.counts, took }, world.trace.unwrap_or_default())
}

impl World {
    /// Whether the run has ended, and all nodes have had time to catch up.
    pub(crate) fn is_over(&mut self) -> bool {
        let ended = self.rules.state.run(&run_id()).is_some_and(|run| run.ended.is_some());
        if !ended || !self.healed {
            return false;
        }
        let (at, _) = *self.over_since.get_or_insert((self.now, self.rules.last_applied()));
        self.now.since(at) > crate::scale::CONVERGENCE_TIME
    }

    pub(crate) fn write_down(&mut self, line: String) {
        let at = format!("{}.{:06}", self.now.0 / 1_000_000, self.now.0 % 1_000_000);
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{at:>11} {line}"));
        }
    }

    /// Describes what the world waits for, if it takes too long.
    pub(crate) fn describe(&self) -> String {
        let acting = self.newest_active_coordinator();
        let active_state = acting.and_then(|n| self.coordinators[n].active_state.as_ref());
        let leaders: Vec<usize> =
            (0..self.nodes.len()).filter(|n| self.nodes[*n].was_leader).collect();
        format!("acting: {acting:?}, leaders: {leaders:?}, active: {active_state:?}")
    }
}

/// Runs seeds on two threads until one breaks a rule, there are no more seeds, or `should_continue` returns false. That
/// function gets the number of finished seeds and the event counts so far.
pub fn run_all(
    seeds: std::ops::Range<u64>,
    should_continue: impl Fn(u64, &EventCounts) -> bool + Sync,
) -> (EventCounts, Option<(u64, String)>) {
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::sync::{Mutex, PoisonError};

    let next = AtomicU64::new(seeds.start);
    let totals = Mutex::new((0, EventCounts::default(), None::<(u64, String)>));
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    let outcome = run(seed, None);
                    let mut totals = totals.lock().unwrap_or_else(PoisonError::into_inner);
                    totals.0 += 1;
                    totals.1.add(&outcome.counts);
                    if let Some(violation) = outcome.broken
                        && totals.2.as_ref().is_none_or(|(first, _)| seed < *first)
                    {
                        totals.2 = Some((seed, violation));
                    }
                    if totals.2.is_some() || !should_continue(totals.0, &totals.1) {
                        return;
                    }
                }
            });
        }
    });
    let (_, counts, broken) = totals.into_inner().unwrap_or_else(PoisonError::into_inner);
    (counts, broken)
}
