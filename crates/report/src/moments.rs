//! Finds moments at which nearly everything failed on a cluster that works otherwise: an outage rather than many
//! mistakes.

use crate::reading::{How, Ran};

/// How many specs must have failed.
const LEAST: usize = 4;

/// At most one in so many of the specs that ended meanwhile may have passed.
const ONE_IN: usize = 5;

/// The rest of the cluster's specs must have at least so many passes for each failure of the moment.
const PASSES: usize = 2;

/// A moment at which nearly everything failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// When the first of the specs failed, in nanoseconds since 1970.
    pub from: i64,
    /// When the last one failed.
    pub to: i64,
    /// How many specs failed.
    pub failed: usize,
    /// How many specs ended meanwhile.
    pub ended: usize,
}

/// The moments of a cluster, out of everything that ran there.
#[must_use]
pub fn moments<'a>(ran: impl IntoIterator<Item = &'a Ran>) -> Vec<Moment> {
    let mut specs: Vec<(i64, bool)> = ran
        .into_iter()
        .filter(|ran| !ran.is_node && ran.how != How::Skipped)
        .map(|ran| (ran.to, ran.how == How::Failed))
        .collect();
    specs.sort_unstable();
    let passed = specs.iter().filter(|(_, failed)| !failed).count();
    let mut found = Vec::new();
    let mut at = 0;
    while at < specs.len() {
        match longest(&specs[at..]) {
            Some((failed, ended)) => {
                let (from, to) = (specs[at].0, specs[at + ended - 1].0);
                let elsewhere = passed - (ended - failed);
                if elsewhere >= PASSES * failed {
                    found.push(Moment { from, to, failed, ended });
                }
                at += ended;
            }
            None => at += 1,
        }
    }
    found
}

/// The longest stretch from here that begins and ends with a failure and has few passes: how many specs failed in
/// it, and how many ended.
fn longest(specs: &[(i64, bool)]) -> Option<(usize, usize)> {
    let (mut failed, mut best) = (0, None);
    for (index, (_, has_failed)) in specs.iter().enumerate() {
        let ended = index + 1;
        failed += usize::from(*has_failed);
        let passed = ended - failed;
        if *has_failed && failed >= LEAST && passed * ONE_IN <= ended {
            best = Some((failed, ended));
        }
        // It cannot get much better after that.
        if passed > failed {
            break;
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `P` passed, `F` failed; one spec ends each second.
    fn of(specs: &str) -> Vec<(i64, i64, usize, usize)> {
        let ran: Vec<Ran> = specs
            .chars()
            .zip(0..)
            .map(|(letter, at)| Ran {
                name: String::new(),
                position: 0,
                process: 1,
                from: 0,
                to: at,
                how: if letter == 'F' { How::Failed } else { How::Passed },
                is_node: false,
                is_serial: false,
            })
            .collect();
        moments(&ran)
            .into_iter()
            .map(|moment| (moment.from, moment.to, moment.failed, moment.ended))
            .collect()
    }

    #[test]
    fn an_outage_is_a_moment_and_scattered_failures_are_not() {
        let rest = "P".repeat(40);
        assert_eq!(of(&format!("{rest}FFFFPFFF{rest}")), [(40, 47, 7, 8)]);
        assert!(of(&format!("{rest}FFF{rest}")).is_empty());
        assert!(of(&"PPPF".repeat(20)).is_empty());
        assert!(of(&"F".repeat(50)).is_empty(), "such a cluster never works");
        assert!(of("").is_empty());
    }
}
