//! Infers a Ginkgo suite's spec order, and which serial specs must stay together, from probes: runs of the suite that
//! list its specs without running them.

use crate::order::{Containers, Order, OrderInferenceError, explanations};
use crate::probe::ProbeOutcome;
use crate::serial::{Neighbours, StablePairSearch};

/// Maximum number of probes per suite. Nearly all suites need one probe if they shuffle all specs, and two otherwise.
/// In a tiny suite, different shuffles can give the same order. So for one in hundreds of tiny suites, the result is
/// harmlessly wrong.
pub const MAX_PROBES: usize = 10;

/// The earlier name of [`MAX_PROBES`].
#[deprecated(note = "use `MAX_PROBES`")]
pub const MOST: usize = MAX_PROBES;

/// The spec order inferred from a suite's probes.
#[derive(Debug, PartialEq, Eq)]
pub struct Conclusion {
    /// The order in which a single process runs the specs, as positions in [`ProbeOutcome::specs`] of the
    /// first probe.
    pub alone: Vec<usize>,
    /// Serial specs that follow each other in every order.
    pub lasting: Neighbours,
}

/// Infers the spec order. The first probe must have used the run's arguments and `seed`. Later probes must have used
/// `--ginkgo.randomize-all` and `seed + 1`, `seed + 2`, and so on. The suite's code may have overridden either setting.
///
/// # Errors
/// [`OrderInferenceError::Open`] if another probe is needed, and [`OrderInferenceError::Unknown`] if probes cannot
/// reveal the order.
pub fn conclude(seed: i64, probes: &[ProbeOutcome]) -> Result<Conclusion, OrderInferenceError> {
    if !probes.first().is_some_and(ProbeOutcome::is_selection_reliable) {
        return Err(OrderInferenceError::Unknown);
    }
    let orders: Vec<Order<'_>> = probes.iter().map(Order::of).collect();
    let guesses = match explanations(&orders) {
        Ok(guesses) => guesses.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    };
    let is_last = is_last_probe(&orders);
    let mut conclusions =
        guesses.iter().map(|ordered| conclude_assuming(seed, probes, &orders, ordered));
    // Each guess is a set of containers that may be Ordered. The first guess keeps the most specs together.
    match conclusions.next().unwrap_or(Err(OrderInferenceError::Unknown)) {
        Ok(first) if is_last || conclusions.all(|other| other.as_ref() == Ok(&first)) => Ok(first),
        Err(OrderInferenceError::Unknown) => conclude_from_reported_order(probes),
        Err(OrderInferenceError::Open) if is_last => conclude_from_reported_order(probes),
        Ok(_) | Err(OrderInferenceError::Open) => Err(OrderInferenceError::Open),
    }
}

/// Whether no further probe is useful, because there are enough, or because the suite always has the same
/// order.
fn is_last_probe(orders: &[Order<'_>]) -> bool {
    let others = orders.split_last().map(|(last, others)| (last.shuffle(), others));
    orders.len() >= MAX_PROBES
        || others.is_some_and(|(last, others)| others.iter().any(|other| other.shuffle() == last))
}

/// The conclusion if exactly these containers are Ordered.
fn conclude_assuming(
    seed: i64,
    probes: &[ProbeOutcome],
    orders: &[Order<'_>],
    ordered: &Result<Containers<'_>, OrderInferenceError>,
) -> Result<Conclusion, OrderInferenceError> {
    let (probe, order, last) = (&probes[0], &orders[0], &orders[orders.len() - 1]);
    let single_process_order = order.single_process_order(ordered)?;
    let specs: Vec<_> = probe.specs().map(|listed| &listed.header).collect();
    // The suite's own code may set the seed.
    let (actual_seed, _) = order.shuffle();
    let nth_seed =
        |number| if actual_seed == seed { seed.wrapping_add(number) } else { actual_seed };

    let mut stable_pairs = Neighbours::of(probe.serial.iter().map(|listed| &listed.header));
    stable_pairs.intersect(&Neighbours::of(single_process_order.iter().map(|index| specs[*index])));
    let mut stable_pairs = StablePairSearch::new(stable_pairs);
    if has_several_serial_specs(probe) {
        while let Some(number) = stable_pairs.next() {
            // The suite may also disable shuffling within containers, which probes with `--ginkgo.randomize-all`
            // reveal.
            let neighbours = match last.shuffle() {
                (_, false) if orders.len() > 1 => last.neighbours_in_containers(nth_seed(number)),
                _ => last.neighbours(ordered, nth_seed(number))?,
            };
            stable_pairs.look_at(&neighbours);
        }
    }
    Ok(Conclusion { alone: single_process_order, lasting: stable_pairs.pairs() })
}

/// The fallback for an order that Ginkgo's rules do not explain, because releases before 2.33.1 do not report
/// priorities. It keeps the groups in their reported order, and finds adjacent serial specs by comparing the probes.
fn conclude_from_reported_order(
    probes: &[ProbeOutcome],
) -> Result<Conclusion, OrderInferenceError> {
    let neighbours =
        |probe: &ProbeOutcome| Neighbours::of(probe.serial.iter().map(|spec| &spec.header));
    let mut stable_pairs = StablePairSearch::new(neighbours(&probes[0]));
    let mut later_probes = probes[1..].iter();
    while has_several_serial_specs(&probes[0]) && stable_pairs.next().is_some() {
        stable_pairs.look_at(&neighbours(later_probes.next().ok_or(OrderInferenceError::Open)?));
    }
    Ok(Conclusion {
        alone: (0..probes[0].specs().count()).collect(),
        lasting: stable_pairs.pairs(),
    })
}

/// Whether there are several serial specs to run, which could be on different clusters.
fn has_several_serial_specs(probe: &ProbeOutcome) -> bool {
    probe.serial.iter().filter(|listed| listed.selected).count() > 1
}
