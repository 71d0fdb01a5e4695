//! Combines quiet probes. They show everything that a dry run would, and which serial specs must stay
//! together.

use crate::order::{Containers, Gap, Order, explanations};
use crate::probe::ProbeOutcome;
use crate::serial::{Lasting, Neighbours};

/// Most probes of a suite. One is enough for nearly all suites that shuffle all specs, and two for the
/// others. If a suite has only a handful of specs, different orders can look the same. The result is then
/// wrong for one in hundreds of tiny suites, but in a way that does no harm.
pub const MAX_PROBES: usize = 10;

/// The earlier name of [`MAX_PROBES`].
#[deprecated(note = "use `MAX_PROBES`")]
pub const MOST: usize = MAX_PROBES;

/// What follows from the probes of a suite.
#[derive(Debug, PartialEq, Eq)]
pub struct Conclusion {
    /// The order in which a single process runs the specs, as positions in [`ProbeOutcome::specs`] of the
    /// first probe.
    pub alone: Vec<usize>,
    /// Serial specs that follow each other in every order.
    pub lasting: Neighbours,
}

/// Draws the conclusion. The first probe had the arguments of the run, with `seed`. The others had the
/// following seeds, and the argument to shuffle all groups. The suite's own code may have overridden both.
///
/// # Errors
/// [`Gap`] if the probes are not enough.
pub fn conclude(seed: i64, probes: &[ProbeOutcome]) -> Result<Conclusion, Gap> {
    if !probes.first().is_some_and(ProbeOutcome::tells_selection) {
        return Err(Gap::Unknown);
    }
    let orders: Vec<Order<'_>> = probes.iter().map(Order::of).collect();
    let guesses = match explanations(&orders) {
        Ok(guesses) => guesses.into_iter().map(Ok).collect(),
        Err(gap) => vec![Err(gap)],
    };
    let is_last = is_last(&orders);
    let mut conclusions = guesses.iter().map(|ordered| follow(seed, probes, &orders, ordered));
    // The first one keeps the most specs together.
    match conclusions.next().unwrap_or(Err(Gap::Unknown)) {
        Ok(first) if is_last || conclusions.all(|other| other.as_ref() == Ok(&first)) => Ok(first),
        Err(Gap::Unknown) => take_as_reported(probes),
        Err(Gap::Open) if is_last => take_as_reported(probes),
        Ok(_) | Err(Gap::Open) => Err(Gap::Open),
    }
}

/// Whether no further probe is useful, because there are enough, or because the suite always has the same
/// order.
fn is_last(orders: &[Order<'_>]) -> bool {
    let others = orders.split_last().map(|(last, others)| (last.shuffle(), others));
    orders.len() >= MAX_PROBES
        || others.is_some_and(|(last, others)| others.iter().any(|other| other.shuffle() == last))
}

/// The conclusion if exactly these containers are Ordered.
fn follow(
    seed: i64,
    probes: &[ProbeOutcome],
    orders: &[Order<'_>],
    ordered: &Result<Containers<'_>, Gap>,
) -> Result<Conclusion, Gap> {
    let (probe, order, last) = (&probes[0], &orders[0], &orders[orders.len() - 1]);
    let alone = order.alone(ordered)?;
    let specs: Vec<_> = probe.specs().map(|listed| &listed.header).collect();
    // The suite's own code may set the seed.
    let (used, _) = order.shuffle();
    let seed_of = |number| if used == seed { seed.wrapping_add(number) } else { used };

    let mut lasting = Neighbours::of(probe.serial.iter().map(|listed| &listed.header));
    lasting.intersect(&Neighbours::of(alone.iter().map(|place| specs[*place])));
    let mut lasting = Lasting::new(lasting);
    if may_be_divided(probe) {
        while let Some(number) = lasting.next() {
            // It may also prevent shuffling within containers, which the probes with that argument show.
            let neighbours = match last.shuffle() {
                (_, false) if orders.len() > 1 => last.neighbours_in_containers(seed_of(number)),
                _ => last.neighbours(ordered, seed_of(number))?,
            };
            lasting.look_at(&neighbours);
        }
    }
    Ok(Conclusion { alone, lasting: lasting.pairs() })
}

/// The conclusion for an order that Ginkgo's rules do not explain, because releases before 2.34 do not
/// report priorities. It uses the groups in the order in which they were reported, and finds neighbours in
/// the orders of the probes.
fn take_as_reported(probes: &[ProbeOutcome]) -> Result<Conclusion, Gap> {
    let neighbours =
        |probe: &ProbeOutcome| Neighbours::of(probe.serial.iter().map(|spec| &spec.header));
    let mut lasting = Lasting::new(neighbours(&probes[0]));
    let mut further = probes[1..].iter();
    while may_be_divided(&probes[0]) && lasting.next().is_some() {
        lasting.look_at(&neighbours(further.next().ok_or(Gap::Open)?));
    }
    Ok(Conclusion { alone: (0..probes[0].specs().count()).collect(), lasting: lasting.pairs() })
}

/// Whether there are several serial specs to run, which could be on different clusters.
fn may_be_divided(probe: &ProbeOutcome) -> bool {
    probe.serial.iter().filter(|listed| listed.selected).count() > 1
}
