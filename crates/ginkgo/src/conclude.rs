//! Infers a Ginkgo suite's spec order, and which serial specs must stay together, from probes: runs of the suite that
//! list its specs without running them.

use crate::order::{
    ObservedOrder, OrderInferenceError, OrderedContainers, guess_ordered_containers,
};
use crate::probe::ProbeOutcome;
use crate::serial::{AdjacentSpecPairs, StablePairSearch};

/// Maximum number of probes per suite. Nearly all suites need one probe if they shuffle all specs, and two otherwise. A
/// tiny suite may need more, because different shuffles can give the same order by chance. At this limit, the best
/// guess is used. That guess is wrong for one in hundreds of tiny suites, which does no harm.
pub const MAX_PROBES: usize = 10;

/// The spec order inferred from a suite's probes.
#[derive(Debug, PartialEq, Eq)]
pub struct InferredOrder {
    /// The order in which a single process runs the specs, as positions in [`ProbeOutcome::specs`] of the
    /// first probe.
    pub alone: Vec<usize>,
    /// The pairs of serial specs that stay adjacent however the suite is shuffled, and so must run together.
    pub lasting: AdjacentSpecPairs,
}

/// Infers the spec order. The first probe must have used the run's arguments and `seed`. Later probes must have used
/// `--ginkgo.randomize-all` and `seed + 1`, `seed + 2`, and so on. The suite's code may have overridden either setting.
///
/// # Errors
/// [`OrderInferenceError::Open`] if another probe is needed, and [`OrderInferenceError::Unknown`] if probes cannot
/// reveal the order.
pub fn infer_spec_order(
    seed: i64,
    probes: &[ProbeOutcome],
) -> Result<InferredOrder, OrderInferenceError> {
    if !probes.first().is_some_and(ProbeOutcome::is_selection_reliable) {
        return Err(OrderInferenceError::Unknown);
    }
    let orders: Vec<ObservedOrder<'_>> = probes.iter().map(ObservedOrder::from_probe).collect();
    let guesses = match guess_ordered_containers(&orders) {
        Ok(guesses) => guesses.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    };
    let is_last = is_last_probe(&orders);
    let mut inferred_orders =
        guesses.iter().map(|ordered| infer_assuming_ordered(seed, probes, &orders, ordered));
    // Each guess is a set of containers that may be Ordered. The first guess keeps the most specs together.
    match inferred_orders.next().unwrap_or(Err(OrderInferenceError::Unknown)) {
        Ok(first) if is_last || inferred_orders.all(|other| other.as_ref() == Ok(&first)) => {
            Ok(first)
        }
        Err(OrderInferenceError::Unknown) => infer_from_reported_order(probes),
        Err(OrderInferenceError::Open) if is_last => infer_from_reported_order(probes),
        Ok(_) | Err(OrderInferenceError::Open) => Err(OrderInferenceError::Open),
    }
}

/// Whether to stop probing: either [`MAX_PROBES`] is reached, or the latest probe reported the same shuffle settings as
/// an earlier probe, so the suite fixes its own order.
fn is_last_probe(orders: &[ObservedOrder<'_>]) -> bool {
    let others = orders.split_last().map(|(last, others)| (last.shuffle_settings(), others));
    orders.len() >= MAX_PROBES
        || others.is_some_and(|(last, others)| {
            others.iter().any(|other| other.shuffle_settings() == last)
        })
}

/// Infers the order, assuming that exactly the containers in `ordered` are Ordered.
fn infer_assuming_ordered(
    seed: i64,
    probes: &[ProbeOutcome],
    orders: &[ObservedOrder<'_>],
    ordered: &Result<OrderedContainers<'_>, OrderInferenceError>,
) -> Result<InferredOrder, OrderInferenceError> {
    let first_probe = &probes[0];
    let first_order = &orders[0];
    let last_order = &orders[orders.len() - 1];
    let single_process_order = first_order.single_process_order(ordered)?;
    let specs: Vec<_> = first_probe.specs().map(|listed| &listed.header).collect();
    // The suite's own code may set the seed.
    let (actual_seed, _) = first_order.shuffle_settings();
    let nth_seed =
        |number| if actual_seed == seed { seed.wrapping_add(number) } else { actual_seed };

    let mut stable_pairs =
        AdjacentSpecPairs::of(first_probe.serial.iter().map(|listed| &listed.header));
    stable_pairs
        .intersect(&AdjacentSpecPairs::of(single_process_order.iter().map(|index| specs[*index])));
    let mut stable_pairs = StablePairSearch::new(stable_pairs);
    if has_several_serial_specs(first_probe) {
        while let Some(number) = stable_pairs.next_order_number() {
            // If a later probe did not shuffle all specs despite `--ginkgo.randomize-all`, the suite's code disables
            // that setting, and specs keep their order within top-level containers.
            let neighbours = match last_order.shuffle_settings() {
                (_, false) if orders.len() > 1 => {
                    last_order.neighbours_in_containers(nth_seed(number))
                }
                _ => last_order.neighbours(ordered, nth_seed(number))?,
            };
            stable_pairs.retain_adjacent_in(&neighbours);
        }
    }
    Ok(InferredOrder { alone: single_process_order, lasting: stable_pairs.pairs() })
}

/// The fallback for an order that Ginkgo's shuffle cannot reproduce, as happens when specs have priorities, which
/// releases before 2.33.1 do not report. Keeps the specs in their reported order, and finds adjacent serial specs by
/// comparing the probes.
fn infer_from_reported_order(
    probes: &[ProbeOutcome],
) -> Result<InferredOrder, OrderInferenceError> {
    let neighbours =
        |probe: &ProbeOutcome| AdjacentSpecPairs::of(probe.serial.iter().map(|spec| &spec.header));
    let mut stable_pairs = StablePairSearch::new(neighbours(&probes[0]));
    let mut later_probes = probes[1..].iter();
    while has_several_serial_specs(&probes[0]) && stable_pairs.next_order_number().is_some() {
        stable_pairs
            .retain_adjacent_in(&neighbours(later_probes.next().ok_or(OrderInferenceError::Open)?));
    }
    Ok(InferredOrder {
        alone: (0..probes[0].specs().count()).collect(),
        lasting: stable_pairs.pairs(),
    })
}

/// Whether there are several serial specs to run, which could be on different clusters.
fn has_several_serial_specs(probe: &ProbeOutcome) -> bool {
    probe.serial.iter().filter(|listed| listed.selected).count() > 1
}
