//! How long a spec should take, whether it is known or not.
//!
//! The first of these that knows something decides:
//!
//! 1. how long the test took with the same labels, whatever name a release gives it;
//! 2. how long it took with any labels, even with other tags (in another Kubernetes version);
//! 3. the built-in table;
//! 4. the median of its SIG: from the history if that knows enough specs of the SIG, or else from the table;
//! 5. the median of everything that is known.
//!
//! The last two are guesses. The scheduler is told so, and starts such specs early. A guess for a
//! spec with the tag `[Slow]` is long.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use multibeam_model::idle_waits;
use multibeam_model::outcome::SpecState;
use multibeam_model::spec_text::{TestKey, fold, sig};
use serde::{Deserialize, Serialize};

use crate::history::{History, Labels, Seen};
use crate::robust::{Robust, USUAL_SPREAD, robust};
use crate::table::Table;

/// How many of the newest durations an estimate uses.
const NEWEST: usize = 9;

/// How many specs of a SIG the history needs before their median replaces the built-in table's.
const ENOUGH: usize = 5;

/// The estimate if nothing at all is known, which needs an empty table.
const NOTHING_KNOWN: Robust =
    Robust { typical: Duration::from_secs(1), spread: Duration::from_secs(1) };

/// The least guess for a `[Slow]` spec. Kubernetes gives that tag to specs that take longer.
const SLOW: Duration = Duration::from_secs(120);

/// How long a spec works. If it takes longer, it waits for the rest of the time: on a busy machine, conformance tests of
/// any length take only seconds longer than on an idle one.
const WORKS: Duration = Duration::from_secs(8);

/// The least weight of a spec that is not in the table. Nobody has looked at whether it really waits.
const MIN_WEIGHT: f64 = 0.25;

/// How long a spec should take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Estimate {
    /// The expected duration.
    pub expected: Duration,
    /// By how much the duration may differ: about the standard deviation.
    pub spread: Duration,
    /// Where the estimate comes from.
    pub basis: Basis,
}

/// What an estimate is based on, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Basis {
    /// Earlier runs of the spec with the same labels.
    SameLabels,
    /// Earlier runs of the spec with other labels or tags.
    OtherLabels,
    /// The built-in table.
    Table,
    /// Other specs of its SIG.
    Sig,
    /// All specs that are known.
    Anything,
}

/// Expected durations.
#[derive(Debug, Default)]
pub struct Durations {
    /// Durations with the same labels.
    same: BTreeMap<TestKey, Robust>,
    /// Durations with any labels, by folded text.
    any: BTreeMap<String, Robust>,
    table: Option<&'static Table>,
    sigs: BTreeMap<String, Robust>,
    anything: Option<Robust>,
    skips_idle_waits: bool,
}

// === impl Basis ===

impl Basis {
    /// All bases of estimates, the best first.
    pub const ALL: [Self; 5] =
        [Self::SameLabels, Self::OtherLabels, Self::Table, Self::Sig, Self::Anything];

    /// The text after "durations of 12 specs from".
    #[must_use]
    pub fn describe(self) -> &'static str {
        match self {
            Self::SameLabels => "earlier runs with the same labels",
            Self::OtherLabels => "earlier runs with other labels",
            Self::Table => "the built-in table of conformance tests",
            Self::Sig => "the median of their SIG",
            Self::Anything => "the median of all specs",
        }
    }

    /// Whether the estimate comes from earlier runs.
    #[must_use]
    #[deprecated(note = "compare the basis with `Basis::OtherLabels`")]
    pub fn is_history(self) -> bool {
        self <= Self::OtherLabels
    }

    /// Whether nothing is known about the spec itself.
    #[must_use]
    pub fn is_guess(self) -> bool {
        self > Self::Table
    }
}

// === impl Durations ===

impl Durations {
    /// The expected durations without a history.
    #[must_use]
    pub fn built_in() -> &'static Self {
        static READ: OnceLock<Durations> = OnceLock::new();
        READ.get_or_init(|| Self::of(&History::default(), &Labels::new()))
    }

    /// The expected durations in a target with these labels.
    #[must_use]
    pub fn of(history: &History, labels: &Labels) -> Self {
        Self::with_table(history, labels, Table::built_in())
    }

    fn with_table(history: &History, labels: &Labels, table: &'static Table) -> Self {
        let mut same = BTreeMap::new();
        let mut folded: BTreeMap<String, Vec<Seen<'_>>> = BTreeMap::new();
        let mut sigs: BTreeMap<&str, Vec<Duration>> = BTreeMap::new();
        for (key, row) in history.tests() {
            let alike = row.seen.iter().filter(|seen| seen.labels == labels);
            if let Some(known) = robust(alike.map(|seen| seen.took).take(NEWEST)) {
                same.insert(key, known);
            }
            let newest = row.seen.iter().map(|seen| seen.took).take(NEWEST);
            sigs.entry(sig(row.spec))
                .or_default()
                .extend(robust(newest).map(|stats| stats.typical));
            folded.entry(fold(row.spec)).or_default().extend(row.seen);
        }
        let any = folded.into_iter().filter_map(|(text, mut seen)| {
            seen.sort_by_key(|seen| std::cmp::Reverse(seen.at));
            Some((text, robust(seen.iter().map(|seen| seen.took).take(NEWEST))?))
        });
        let any = any.collect();
        let known: usize = sigs.values().map(Vec::len).sum();
        let anything = if known >= ENOUGH {
            robust(sigs.values().flatten().copied())
        } else {
            robust(table.sigs.values().flatten().copied())
        };
        let enough = sigs.into_iter().filter(|(_, known)| known.len() >= ENOUGH);
        let enough = enough.map(|(sig, known)| (sig.to_owned(), known));
        let mut by_sig: BTreeMap<String, Vec<Duration>> = table.sigs.clone();
        by_sig.extend(enough);
        let sigs = by_sig.into_iter().filter_map(|(sig, known)| Some((sig, robust(known)?)));
        Self {
            same,
            any,
            sigs: sigs.collect(),
            anything,
            table: Some(table),
            skips_idle_waits: false,
        }
    }

    /// The same durations for a run with or without `--skip-idle-waits`.
    #[doc(hidden)]
    #[must_use]
    pub fn skipping_idle_waits(self, skips_idle_waits: bool) -> Self {
        Self { skips_idle_waits, ..self }
    }

    /// The estimate for a spec, by its full text.
    #[must_use]
    pub fn estimate(&self, text: &str) -> Estimate {
        let known = |known: Option<&Robust>, basis| Some((*known?, basis));
        let under_any_tags = || {
            let folded = fold(text);
            known(self.any.get(&folded), Basis::OtherLabels).or_else(|| {
                let typical = *self.table?.specs.get(&folded)?;
                let spread = typical.mul_f64(USUAL_SPREAD);
                Some((Robust { typical, spread }, Basis::Table))
            })
        };
        let found = known(self.same.get(&TestKey::of(text)), Basis::SameLabels)
            .or_else(under_any_tags)
            .or_else(|| known(self.sigs.get(sig(text)), Basis::Sig))
            .or_else(|| known(self.anything.as_ref(), Basis::Anything));
        let (Robust { typical, spread }, basis) = found.unwrap_or((NOTHING_KNOWN, Basis::Anything));
        if basis.is_guess() && typical < SLOW && text.contains("[Slow]") {
            return Estimate { expected: SLOW, spread: SLOW / 2, basis };
        }
        // A spec that is quicker than the wait has run on a cluster with the add-ons.
        if self.skips_idle_waits && typical >= idle_waits::WAIT && idle_waits::has_wait(text) {
            let expected = typical - idle_waits::SAVED;
            return Estimate { expected, spread: spread.min(expected / 2), basis };
        }
        Estimate { expected: typical, spread, basis }
    }

    /// The expected duration of a spec, by its full text.
    #[must_use]
    pub fn expect(&self, text: &str) -> Duration {
        self.estimate(text).expected
    }

    /// The load of a spec while it runs: 1 for an ordinary one, nearly 0 for one that only waits, and more for a heavy
    /// one. It follows the duration, and so what earlier runs have shown, unless the table knows better.
    #[must_use]
    pub fn weight(&self, text: &str) -> f64 {
        let folded = fold(text);
        let estimate = self.estimate(text);
        let of_duration = |took: Duration| WORKS.div_duration_f64(took.max(WORKS));
        let Some((table, usual)) = self.table.and_then(|own| Some((own, own.specs.get(&folded)?)))
        else {
            let learned = of_duration(estimate.expected).max(MIN_WEIGHT);
            return if estimate.basis.is_guess() { 1.0 } else { learned };
        };
        // A spec that a crowd has slowed down must not weigh less, or the next crowd is larger.
        let weight = of_duration(estimate.expected.min(*usual));
        table.weights.get(&folded).copied().unwrap_or(weight)
    }

    /// Whether the built-in table knows the load of a spec.
    #[doc(hidden)]
    #[must_use]
    pub fn is_weighed(&self, text: &str) -> bool {
        self.table.is_some_and(|table| table.specs.contains_key(&fold(text)))
    }
}

/// Whether the history should keep how long a spec took. A spec that failed or skipped itself is
/// likely to do so again, so that is better than a guess. The built-in table is better still.
#[doc(hidden)]
#[must_use]
pub fn is_worth_learning(text: &str, state: SpecState, took: Duration) -> bool {
    match state {
        SpecState::Passed => true,
        SpecState::Skipped | SpecState::Failed | SpecState::Panicked | SpecState::TimedOut => {
            !took.is_zero() && !Durations::built_in().is_weighed(text)
        }
        SpecState::Pending | SpecState::Interrupted | SpecState::Aborted => false,
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::Timestamp;
    use multibeam_model::measurement::{Measurement, Took};

    use super::*;

    const FLOW: &str = "[sig-api-machinery] API priority and fairness should support FlowSchema API operations [Conformance]";

    fn labels(cni: &str) -> Labels {
        Labels::from([("cni".to_owned(), cni.to_owned())])
    }

    fn history(seen: &[(&str, i64, &str, u32)]) -> History {
        let mut history = History::default();
        for (spec, at, cni, secs) in seen {
            history.learn(&Measurement {
                source: format!("{at}"),
                at: Timestamp(*at),
                labels: labels(cni),
                durations: vec![Took { spec: (*spec).to_owned(), millis: secs * 1000 }],
            });
        }
        history
    }

    fn of(seen: &[(&str, i64, &str, u32)], spec: &str) -> (u64, Basis) {
        let found = Durations::of(&history(seen), &labels("cilium")).estimate(spec);
        (found.expected.as_secs(), found.basis)
    }

    #[test]
    fn the_best_that_is_known_counts() {
        let mut seen = vec![];
        assert_eq!(of(&seen, FLOW), (0, Basis::Table));
        let with_blanks = FLOW.replace("should ", "should  ").replace(" [Conformance]", "");
        assert_eq!(of(&seen, &with_blanks), (0, Basis::Table));
        seen.push((FLOW, 1, "calico", 7));
        assert_eq!(of(&seen, FLOW), (7, Basis::OtherLabels));
        assert_eq!(of(&seen, &with_blanks), (7, Basis::OtherLabels));
        seen.push((FLOW, 2, "cilium", 9));
        assert_eq!(of(&seen, FLOW), (9, Basis::SameLabels));
        assert_eq!(of(&seen, &with_blanks), (8, Basis::OtherLabels), "other tags");
    }

    #[test]
    fn a_renamed_test_is_known() {
        let (old, new) = ("[sig-x] a [Serial] b [Slow]", "[sig-x] a b [Slow] [Serial]");
        let seen =
            [(old, 1, "cilium", 30), (new, 1, "calico", 90), ("[sig-x] a c", 1, "cilium", 5)];
        assert_eq!(of(&seen, new), (30, Basis::SameLabels));
        let both = [seen[0], (new, 2, "cilium", 40)];
        assert_eq!(of(&both, old), (35, Basis::SameLabels));
        assert_eq!(of(&seen[1..], old), (90, Basis::OtherLabels));
        assert_eq!(
            of(&seen[..1], "[sig-x] a b [Conformance]"),
            (30, Basis::OtherLabels),
            "promoted"
        );
        let parts = [("[sig-x] args[0]", 1, "cilium", 30), ("[sig-x] args[1]", 1, "cilium", 5)];
        assert_eq!(of(&parts, "[sig-x] args[1] [Slow]"), (5, Basis::OtherLabels));
    }

    #[test]
    fn other_labels_count_by_their_age() {
        let old: Vec<_> = (1..=9).map(|at| ("[sig-x] a", at, "calico", 100)).collect();
        let new: Vec<_> = (11..=19).map(|at| ("[sig-x] a", at, "flannel", 3)).collect();
        assert_eq!(of(&[old, new].concat(), "[sig-x] a"), (3, Basis::OtherLabels));
    }

    #[test]
    fn unknown_specs_get_the_median_of_their_sig() {
        let names: Vec<String> = (0..5).map(|n| format!("[sig-x] {n}")).collect();
        let seen: Vec<_> =
            (0u32..).zip(&names).map(|(n, name)| (name.as_str(), 1, "cilium", 10 + n)).collect();
        assert_eq!(of(&seen, "[sig-x] new"), (12, Basis::Sig));
        assert_eq!(of(&seen, "new"), (12, Basis::Anything));
        let few = Durations::of(&history(&seen[..4]), &labels("cilium"));
        let table = Durations::built_in();
        assert_eq!(few.estimate("[sig-x] new"), table.estimate("new"), "too few for a median");
        assert_eq!(table.estimate("[sig-apps] new").basis, Basis::Sig);
    }

    #[test]
    fn specs_that_wait_weigh_little_and_unknown_ones_like_ordinary_ones() {
        let suspended = "[sig-apps] CronJob should not schedule jobs when suspended [Conformance]";
        let heavy = "[sig-network] Service endpoints latency should not be very high";
        let seen = [("a", 1, "cilium", 16), ("b", 1, "cilium", 600), (FLOW, 1, "cilium", 80)];
        let learned = Durations::of(&history(&seen), &labels("cilium"));
        let percent = |text| (learned.weight(text) * 100.0).round() as u32;
        assert_eq!(
            [suspended, heavy, "a", "b", "new", FLOW].map(percent),
            [3, 300, 50, 25, 100, 100]
        );
    }

    #[test]
    fn a_slow_spec_is_long_until_it_is_known() {
        let slow = "[sig-storage] new [Slow]";
        assert_eq!(of(&[], slow), (120, Basis::Sig));
        assert_eq!(of(&[(slow, 1, "cilium", 3)], slow), (3, Basis::SameLabels));
    }

    #[test]
    fn skips_and_failures_are_learned_unless_the_table_knows_better() {
        let learns = |text, state, secs| is_worth_learning(text, state, Duration::from_secs(secs));
        for state in [SpecState::Skipped, SpecState::Failed, SpecState::TimedOut] {
            assert!(learns("new", state, 300) && !learns(FLOW, state, 300), "{state}");
        }
        assert!(!learns("new", SpecState::Skipped, 0), "it never began");
        assert!(!learns("new", SpecState::Interrupted, 5));
        assert!(learns(FLOW, SpecState::Passed, 0));
    }

    #[test]
    fn one_night_of_trouble_changes_nothing() {
        let mut seen: Vec<_> = (1..=4).map(|at| ("[sig-x] a", at, "cilium", 30)).collect();
        seen.push(("[sig-x] a", 5, "cilium", 900));
        let found = Durations::of(&history(&seen), &labels("cilium")).estimate("[sig-x] a");
        assert_eq!((found.expected.as_secs(), found.spread.as_secs()), (30, 0));
    }
}
