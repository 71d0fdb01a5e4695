//! What a client knows of the ledger behind its list of addresses.
//!
//! A ledger that has gone back says so itself. Whether another ledger is a successor or a mistake depends on the other
//! addresses, so the client asks all of them in a *survey*.

use std::fmt;

use super::{LedgerId, Position, describe_different_ledgers};

/// Why a client has to drop all that it has learned from the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerChange {
    confirmed: Position,
    ledger: Option<LedgerId>,
}

impl LedgerChange {
    /// Whether it is still the same ledger, which has lost entries.
    pub fn has_gone_back(&self) -> bool {
        self.confirmed.ledger == self.ledger
    }
}

impl fmt::Display for LedgerChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.confirmed.ledger, self.ledger) {
            (Some(old), Some(new)) if old != new => {
                write!(f, "ledger {new} has replaced ledger {old}")
            }
            _ => write!(
                f,
                "the ledger has gone back to an older copy, which lacks {}",
                self.confirmed
            ),
        }
    }
}

/// The state of one client.
#[derive(Debug)]
pub(crate) struct Tracker {
    addresses: Vec<Address>,
    confirmed: Position,
    /// How often the client has started again.
    generation: u64,
    change: Option<LedgerChange>,
    /// The change after which the client last started again.
    last_change: Option<LedgerChange>,
    was_surveyed: bool,
    /// Whether the list has ever stood for one ledger.
    is_settled: bool,
    /// The disagreement at the end of the last survey.
    reported: Option<String>,
}

#[derive(Debug)]
struct Address {
    url: String,
    /// Its ledger according to the surveys. A server keeps it while it is silent.
    ledger: Option<LedgerId>,
    /// The ledger of its last answer since a survey began.
    heard: Option<LedgerId>,
}

/// What a request was based on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Basis {
    pub(crate) confirmed: Position,
    generation: u64,
}

impl Tracker {
    pub(crate) fn new(urls: impl Iterator<Item = String>) -> Self {
        let addresses = urls.map(|url| Address { url, ledger: None, heard: None }).collect();
        Self {
            addresses,
            confirmed: Position::default(),
            generation: 0,
            change: None,
            last_change: None,
            was_surveyed: false,
            is_settled: false,
            reported: None,
        }
    }

    pub(crate) fn basis(&self) -> Basis {
        Basis { confirmed: self.confirmed, generation: self.generation }
    }

    pub(crate) fn change(&self) -> Option<LedgerChange> {
        self.change
    }

    pub(crate) fn last_change(&self) -> Option<LedgerChange> {
        self.last_change
    }

    /// Whether a survey has ended. Before that, the client must not rely on any answer.
    pub(crate) fn was_surveyed(&self) -> bool {
        self.was_surveyed
    }

    /// Follows the ledger as it is now, if it has changed.
    pub(crate) fn take_change(&mut self) -> Option<LedgerChange> {
        let change = self.change.take()?;
        self.confirmed = Position::start_of(change.ledger);
        self.generation += 1;
        self.last_change = Some(change);
        Some(change)
    }

    /// Takes note of an answer. `is_mismatch` says that the server lacks the position of the request.
    pub(crate) fn on_answer(
        &mut self,
        server: usize,
        basis: Basis,
        found: Position,
        is_mismatch: bool,
    ) {
        self.addresses[server].heard = found.ledger;
        let is_ours = self.confirmed.ledger.is_none() || self.confirmed.ledger == found.ledger;
        if !is_ours || basis.generation != self.generation || self.change.is_some() {
            return;
        }
        if is_mismatch {
            self.change = Some(LedgerChange { confirmed: basis.confirmed, ledger: found.ledger });
        } else if found.index >= self.confirmed.index {
            self.confirmed = found;
        }
    }

    /// Begins a survey, unless all addresses are known to have the client's ledger.
    pub(crate) fn begin_survey(&mut self) -> bool {
        let ours = self.confirmed.ledger;
        let mut is_needed = self.confirmed.ledger.is_none();
        for address in &mut self.addresses {
            let heard = address.heard.take();
            address.ledger = address.ledger.or(heard);
            is_needed |= address.ledger != ours || heard.is_some() && heard != ours;
        }
        is_needed
    }

    /// Decides which ledger the list stands for. A ledger that one of its own addresses has given up is gone, unless
    /// another still answers for it. So is a second ledger that falls silent while the client's own answers.
    ///
    /// Returns the disagreement, unless the survey before has ended with the same.
    pub(crate) fn end_survey(&mut self) -> Option<String> {
        let moved_on = self
            .addresses
            .iter()
            .filter(|address| address.heard.is_some() && address.heard != address.ledger);
        let given_up: Vec<_> = moved_on.filter_map(|address| address.ledger).collect();
        let ours = self.confirmed.ledger;
        let is_ours_up = self.is_settled
            && self
                .addresses
                .iter()
                .any(|address| address.heard.is_some() && address.heard == ours);
        let is_gone = |id: LedgerId| given_up.contains(&id) || is_ours_up && Some(id) != ours;
        for address in &mut self.addresses {
            address.ledger = address.heard.or(address.ledger.filter(|id| !is_gone(*id)));
        }
        let chosen = self.chosen();
        self.is_settled |= chosen.is_some();
        let is_first = !std::mem::replace(&mut self.was_surveyed, true);
        if ours.is_some() && chosen.is_some() && ours != chosen {
            if is_first {
                self.confirmed = Position::start_of(chosen);
            } else {
                self.change = Some(LedgerChange { confirmed: self.confirmed, ledger: chosen });
            }
        }
        let now = self.disagreement();
        let before = std::mem::replace(&mut self.reported, now.clone());
        now.filter(|now| before.as_ref() != Some(now))
    }

    fn known(&self) -> impl Iterator<Item = (&str, LedgerId)> {
        self.addresses.iter().filter_map(|address| Some((address.url.as_str(), address.ledger?)))
    }

    /// The only ledger, or that of more than half of the addresses.
    fn chosen(&self) -> Option<LedgerId> {
        self.known().map(|(_, id)| id).find(|id| {
            let count = self.known().filter(|(_, other)| other == id).count();
            count == self.known().count() || 2 * count > self.addresses.len()
        })
    }

    /// Names the ledgers, if the addresses have several.
    fn disagreement(&self) -> Option<String> {
        let known: Vec<_> = self.known().collect();
        describe_different_ledgers(&known)
    }

    /// The disagreement, if it leaves open which ledger is meant.
    pub(crate) fn conflict(&self) -> Option<String> {
        self.chosen().is_none().then(|| self.disagreement())?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ledger: u64, index: u64) -> Position {
        Position { ledger: Some(LedgerId(ledger)), term: 2, index }
    }

    /// Plays surveys in which each address names its ledger, or is silent (0). Says what the client makes of the last.
    fn after_surveys(surveys: &[&[u64]]) -> String {
        let mut tracker =
            Tracker::new(["a", "b", "c"].into_iter().take(surveys[0].len()).map(str::to_owned));
        for survey in surveys {
            tracker.take_change();
            tracker.begin_survey();
            for (server, &id) in survey.iter().enumerate().filter(|(_, id)| **id > 0) {
                let basis = tracker.basis();
                let is_mismatch = basis.confirmed.ledger.is_some_and(|ours| ours.0 != id);
                tracker.on_answer(server, basis, at(id, 5), is_mismatch);
            }
            tracker.end_survey();
        }
        match (tracker.conflict(), tracker.change()) {
            (Some(_), _) => "conflict".to_owned(),
            (None, Some(change)) => format!("now {}", change.ledger.map_or(0, |id| id.0)),
            (None, None) => "stays".to_owned(),
        }
    }

    #[test]
    fn a_successor_is_followed_and_a_second_ledger_is_not() {
        for (what, surveys, expected) in [
            ("an outage", &[&[1][..], &[0], &[1]][..], "stays"),
            ("a restore", &[&[1], &[0], &[2]], "now 2"),
            ("a restore, with one member down", &[&[1, 1, 1], &[2, 2, 0]], "now 2"),
            ("a survivor that continues alone", &[&[1, 1, 1], &[0, 2, 0]], "now 2"),
            ("one wrong member", &[&[1, 1, 1], &[2, 1, 1], &[2, 0, 0]], "stays"),
            ("a wrong first member", &[&[2, 1, 1]], "stays"),
            ("its group starts later", &[&[2, 0, 0], &[2, 1, 1]], "now 1"),
            ("a second one that is stopped", &[&[1, 0], &[1, 2], &[1, 0]], "stays"),
            ("two ledgers", &[&[1, 2]], "conflict"),
            ("their failover", &[&[1, 2], &[0, 2]], "conflict"),
            ("a failover to a late one", &[&[1, 0], &[0, 2]], "conflict"),
            ("the second one joins the first", &[&[1, 2], &[1, 1]], "stays"),
        ] {
            assert_eq!(after_surveys(surveys), expected, "{what}");
        }
    }

    #[test]
    fn a_second_ledger_is_named_once_whichever_call_meets_it_first() {
        for is_met_between_surveys in [false, true] {
            let mut tracker = Tracker::new(["a", "b", "c"].into_iter().map(str::to_owned));
            let survey = |tracker: &mut Tracker, stray: Position| {
                assert!(tracker.begin_survey());
                for (server, found) in [stray, at(1, 5), at(1, 5)].into_iter().enumerate() {
                    tracker.on_answer(server, tracker.basis(), found, false);
                }
                tracker.end_survey()
            };
            // A ledger has no id for a moment after its founding.
            assert_eq!(survey(&mut tracker, Position::default()), None);
            if is_met_between_surveys {
                tracker.on_answer(0, tracker.basis(), at(2, 0), true);
            }
            let error = survey(&mut tracker, at(2, 0)).unwrap();
            assert!(error.contains("a has ledger 0000000000000002, b has ledger"), "{error}");
            assert_eq!(survey(&mut tracker, at(2, 0)), None);
        }
    }

    #[test]
    fn a_ledger_that_goes_back_is_one_change() {
        let mut tracker = Tracker::new(std::iter::once("a".to_owned()));
        for index in [9, 7] {
            tracker.on_answer(0, tracker.basis(), at(1, index), false);
        }
        let before = tracker.basis();
        assert_eq!(before.confirmed, at(1, 9));
        tracker.on_answer(0, before, at(1, 4), true);
        assert!(tracker.take_change().is_some_and(|change| change.has_gone_back()));
        // Answers to older requests are still on their way.
        tracker.on_answer(0, before, at(1, 4), true);
        tracker.on_answer(0, before, at(1, 10), false);
        assert_eq!((tracker.change(), tracker.basis().confirmed.index), (None, 0));
    }
}
