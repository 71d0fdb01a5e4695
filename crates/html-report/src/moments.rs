//! Detects outages: periods in which nearly every spec failed on an otherwise healthy cluster.

use crate::timeline::SpecExecution;
use multibeam_html::State;

/// The fewest failed specs that count as an outage.
const MIN_FAILURES: usize = 4;
/// Specs that fail within less time than this are neighbours, and show no outage.
const MIN_OUTAGE_NANOS: i64 = 1_000_000_000;

/// At most one in this many specs that finished during an outage may have passed.
const MIN_SPECS_PER_PASS: usize = 5;

/// For each failure in an outage, at least this many specs must have passed outside it.
const MIN_OUTSIDE_PASSES_PER_FAILURE: usize = 2;

/// A period in which nearly every spec failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SuspectedOutage {
    /// When the first of the specs failed, in nanoseconds since 1970.
    pub from: i64,
    /// When the last one failed.
    pub to: i64,
    /// How many specs failed.
    pub failed: usize,
    /// How many specs finished in this period.
    pub ended: usize,
}

/// Finds the outages of a cluster, given everything that ran on it.
pub(crate) fn find_outages<'a>(
    ran: impl IntoIterator<Item = &'a SpecExecution>,
) -> Vec<SuspectedOutage> {
    let mut specs: Vec<(i64, bool)> = ran
        .into_iter()
        .filter(|ran| !ran.is_node && matches!(ran.how, State::Passed | State::Failed))
        .map(|ran| (ran.to, ran.how == State::Failed))
        .collect();
    specs.sort_unstable();
    let passed = specs.iter().filter(|(_, failed)| !failed).count();
    let mut outages = Vec::new();
    let mut start = 0;
    while start < specs.len() {
        match longest_failing_prefix(&specs[start..]) {
            Some((failed, ended)) => {
                let from = specs[start].0;
                let to = specs[start + ended - 1].0;
                let passed_outside = passed - (ended - failed);
                if to - from >= MIN_OUTAGE_NANOS
                    && passed_outside >= MIN_OUTSIDE_PASSES_PER_FAILURE * failed
                {
                    outages.push(SuspectedOutage { from, to, failed, ended });
                }
                start += ended;
            }
            None => start += 1,
        }
    }
    outages
}

/// Finds the longest prefix of `specs` that starts and ends with a failure and has few passes. Each spec is
/// `(end time, has failed)`. Returns the prefix's number of failures and its length.
fn longest_failing_prefix(specs: &[(i64, bool)]) -> Option<(usize, usize)> {
    let mut failed = 0;
    let mut best = None;
    for (index, (_, has_failed)) in specs.iter().enumerate() {
        let ended = index + 1;
        failed += usize::from(*has_failed);
        let passed = ended - failed;
        if *has_failed && failed >= MIN_FAILURES && passed * MIN_SPECS_PER_PASS <= ended {
            best = Some((failed, ended));
        }
        // Once passes outnumber failures, a longer prefix is unlikely to qualify.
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
    fn outages_in(specs: &str) -> Vec<(i64, i64, usize, usize)> {
        let ran: Vec<SpecExecution> = specs
            .chars()
            .zip(0..)
            .map(|(letter, at)| SpecExecution {
                name: String::new(),
                position: 0,
                process: 1,
                from: 0,
                to: at * MIN_OUTAGE_NANOS,
                how: if letter == 'F' { State::Failed } else { State::Passed },
                is_node: false,
                is_serial: false,
                session: None,
                link: None,
            })
            .collect();
        find_outages(&ran)
            .into_iter()
            .map(|outage| {
                (
                    outage.from / MIN_OUTAGE_NANOS,
                    outage.to / MIN_OUTAGE_NANOS,
                    outage.failed,
                    outage.ended,
                )
            })
            .collect()
    }

    #[test]
    fn consecutive_failures_are_an_outage_and_scattered_failures_are_not() {
        let rest = "P".repeat(40);
        assert_eq!(outages_in(&format!("{rest}FFFFPFFF{rest}")), [(40, 47, 7, 8)]);
        assert!(outages_in(&format!("{rest}FFF{rest}")).is_empty());
        assert!(outages_in(&"PPPF".repeat(20)).is_empty());
        assert!(outages_in(&"F".repeat(50)).is_empty(), "such a cluster never works");
        assert!(outages_in("").is_empty());
    }
}
