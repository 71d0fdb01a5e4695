//! Estimates the duration and the load of a spec, with or without timing history.
//!
//! The first of these sources that has data is used:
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
use multibeam_model::spec_text::{TestKey, lowercase_without_tags, sig};
use serde::{Deserialize, Serialize};

use crate::history::{DurationSample, History, Labels};
use crate::robust::{RobustStats, USUAL_SPREAD, robust_stats};
use crate::table::BuiltInTable;

/// How many of the newest durations an estimate uses.
const MAX_SAMPLES_USED: usize = 9;

/// How many specs of a SIG the history needs before their median replaces the built-in table's.
const MIN_SPECS_FOR_MEDIAN: usize = 5;

/// The estimate without any data, which happens only with an empty table.
const FALLBACK_STATS: RobustStats =
    RobustStats { typical: Duration::from_secs(1), spread: Duration::from_secs(1) };

/// The minimum guess for a `[Slow]` spec. Kubernetes gives that tag to specs that take longer.
const MIN_SLOW_GUESS: Duration = Duration::from_secs(120);

/// How long a spec is assumed to do actual work. For the rest of its duration it only waits. The evidence is that an
/// overloaded machine adds only seconds to a conformance test, however long the test is.
const BUSY_TIME: Duration = Duration::from_secs(8);

/// The minimum weight of a spec that is not in the built-in table. Such a spec may be long without being mostly idle.
const MIN_WEIGHT: f64 = 0.25;

/// How long a spec should take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Estimate {
    /// The expected duration.
    pub expected: Duration,
    /// By how much the duration may differ: about the standard deviation.
    pub spread: Duration,
    /// Where the estimate comes from.
    pub basis: EstimateBasis,
}

/// The source of an estimate, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EstimateBasis {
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

/// Estimates the durations and loads of specs.
#[derive(Debug, Default)]
pub struct DurationEstimator {
    /// Durations with the same labels.
    same_labels: BTreeMap<TestKey, RobustStats>,
    /// Durations with any labels, by the spec's text in lower case and without tags.
    any_labels: BTreeMap<String, RobustStats>,
    table: Option<&'static BuiltInTable>,
    by_sig: BTreeMap<String, RobustStats>,
    overall: Option<RobustStats>,
    skips_idle_waits: bool,
}

impl EstimateBasis {
    /// All bases of estimates, the best first.
    pub const ALL: [Self; 5] =
        [Self::SameLabels, Self::OtherLabels, Self::Table, Self::Sig, Self::Anything];

    /// Describes the source for users, to complete a phrase such as "durations of 12 specs from ...".
    pub fn describe(self) -> &'static str {
        match self {
            Self::SameLabels => "earlier runs with the same labels",
            Self::OtherLabels => "earlier runs with other labels",
            Self::Table => "the built-in table of conformance tests",
            Self::Sig => "the median of their SIG",
            Self::Anything => "the median of all specs",
        }
    }

    /// Whether nothing is known about the spec itself.
    pub fn is_guess(self) -> bool {
        self > Self::Table
    }
}

impl DurationEstimator {
    /// The expected durations without a history.
    pub fn built_in() -> &'static Self {
        static BUILT_IN: OnceLock<DurationEstimator> = OnceLock::new();
        BUILT_IN.get_or_init(|| Self::of(&History::default(), &Labels::new()))
    }

    /// The expected durations in a target with these labels.
    pub fn of(history: &History, labels: &Labels) -> Self {
        Self::with_table(history, labels, BuiltInTable::built_in())
    }

    /// Computes the statistics for each source of estimates, from the history's samples and the built-in table.
    fn with_table(history: &History, labels: &Labels, table: &'static BuiltInTable) -> Self {
        let mut same_labels = BTreeMap::new();
        let mut by_untagged_text: BTreeMap<String, Vec<DurationSample<'_>>> = BTreeMap::new();
        let mut sigs: BTreeMap<&str, Vec<Duration>> = BTreeMap::new();
        for (key, row) in history.tests() {
            let matching = row.seen.iter().filter(|observed| observed.labels == labels);
            if let Some(samples) =
                robust_stats(matching.map(|observed| observed.took).take(MAX_SAMPLES_USED))
            {
                same_labels.insert(key, samples);
            }
            let newest = row.seen.iter().map(|observed| observed.took).take(MAX_SAMPLES_USED);
            sigs.entry(sig(row.spec))
                .or_default()
                .extend(robust_stats(newest).map(|stats| stats.typical));
            by_untagged_text.entry(lowercase_without_tags(row.spec)).or_default().extend(row.seen);
        }
        let any_labels = by_untagged_text.into_iter().filter_map(|(text, mut observed)| {
            observed.sort_by_key(|observed| std::cmp::Reverse(observed.at));
            Some((
                text,
                robust_stats(observed.iter().map(|observed| observed.took).take(MAX_SAMPLES_USED))?,
            ))
        });
        let any_labels = any_labels.collect();
        let samples: usize = sigs.values().map(Vec::len).sum();
        let overall = if samples >= MIN_SPECS_FOR_MEDIAN {
            robust_stats(sigs.values().flatten().copied())
        } else {
            robust_stats(table.sigs.values().flatten().copied())
        };
        let well_sampled =
            sigs.into_iter().filter(|(_, samples)| samples.len() >= MIN_SPECS_FOR_MEDIAN);
        let well_sampled = well_sampled.map(|(sig, samples)| (sig.to_owned(), samples));
        let mut by_sig: BTreeMap<String, Vec<Duration>> = table.sigs.clone();
        by_sig.extend(well_sampled);
        let sigs =
            by_sig.into_iter().filter_map(|(sig, samples)| Some((sig, robust_stats(samples)?)));
        Self {
            same_labels,
            any_labels,
            by_sig: sigs.collect(),
            overall,
            table: Some(table),
            skips_idle_waits: false,
        }
    }

    /// The same durations for a run with or without `--skip-idle-waits`, which saves some serial specs a minute of
    /// waiting for absent add-ons.
    #[must_use]
    pub fn skipping_idle_waits(self, skips_idle_waits: bool) -> Self {
        Self { skips_idle_waits, ..self }
    }

    /// Whether the durations are for a run with `--skip-idle-waits`.
    pub fn skips_idle_waits(&self) -> bool {
        self.skips_idle_waits
    }

    /// The estimate for a spec, by its full text.
    pub fn estimate(&self, text: &str) -> Estimate {
        let with_basis = |with_basis: Option<&RobustStats>, basis| Some((*with_basis?, basis));
        let under_any_tags = || {
            let untagged = lowercase_without_tags(text);
            with_basis(self.any_labels.get(&untagged), EstimateBasis::OtherLabels).or_else(|| {
                let typical = *self.table?.specs.get(&untagged)?;
                let spread = typical.mul_f64(USUAL_SPREAD);
                Some((RobustStats { typical, spread }, EstimateBasis::Table))
            })
        };
        let best = with_basis(self.same_labels.get(&TestKey::of(text)), EstimateBasis::SameLabels)
            .or_else(under_any_tags)
            .or_else(|| with_basis(self.by_sig.get(sig(text)), EstimateBasis::Sig))
            .or_else(|| with_basis(self.overall.as_ref(), EstimateBasis::Anything));
        let (RobustStats { typical, spread }, basis) =
            best.unwrap_or((FALLBACK_STATS, EstimateBasis::Anything));
        if basis.is_guess() && typical < MIN_SLOW_GUESS && text.contains("[Slow]") {
            return Estimate { expected: MIN_SLOW_GUESS, spread: MIN_SLOW_GUESS / 2, basis };
        }
        let saved = idle_waits::time_saved(text, typical);
        if self.skips_idle_waits && !saved.is_zero() {
            let expected = typical - saved;
            return Estimate { expected, spread: spread.min(expected / 2), basis };
        }
        Estimate { expected: typical, spread, basis }
    }

    /// The expected duration of a spec, by its full text.
    pub fn expected_duration(&self, text: &str) -> Duration {
        self.estimate(text).expected
    }

    /// The load of a spec while it runs: 1 for an ordinary one, nearly 0 for one that only waits, and more for a heavy
    /// one. It is derived from the expected duration, unless the built-in table lists a weight.
    pub fn weight(&self, text: &str) -> f64 {
        let untagged = lowercase_without_tags(text);
        let estimate = self.estimate(text);
        let weight_for = |duration: Duration| BUSY_TIME.div_duration_f64(duration.max(BUSY_TIME));
        let Some((table, table_duration)) =
            self.table.and_then(|built_in| Some((built_in, built_in.specs.get(&untagged)?)))
        else {
            let learned = weight_for(estimate.expected).max(MIN_WEIGHT);
            return if estimate.basis.is_guess() { 1.0 } else { learned };
        };
        // Longer specs weigh less, so cap the duration at the table's value. Otherwise a spec that was slowed by
        // contention would get a lower weight, and the next run would have even more contention.
        let weight = weight_for(estimate.expected.min(*table_duration));
        table.weights.get(&untagged).copied().unwrap_or(weight)
    }

    /// Whether the built-in table knows the load of a spec.
    pub fn has_known_load(&self, text: &str) -> bool {
        self.table.is_some_and(|table| table.specs.contains_key(&lowercase_without_tags(text)))
    }
}

/// Whether the history should keep how long a spec took. Passed specs are always kept. A failed or self-skipped spec is
/// kept only if the built-in table lacks it: the spec will probably do the same again, so its duration beats a guess.
pub fn should_record_duration(text: &str, state: SpecState, duration: Duration) -> bool {
    match state {
        SpecState::Passed => true,
        SpecState::Skipped | SpecState::Failed | SpecState::Panicked | SpecState::TimedOut => {
            !duration.is_zero() && !DurationEstimator::built_in().has_known_load(text)
        }
        SpecState::Pending | SpecState::Interrupted | SpecState::Aborted => false,
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::Timestamp;
    use multibeam_model::measurement::{Measurement, SpecTiming};

    use super::*;

    const FLOW: &str = "[sig-api-machinery] API priority and fairness should support FlowSchema API operations [Conformance]";

    fn labels(cni: &str) -> Labels {
        Labels::from([("cni".to_owned(), cni.to_owned())])
    }

    fn history(samples: &[(&str, i64, &str, u32)]) -> History {
        let mut history = History::default();
        for (spec, at, cni, secs) in samples {
            history.add_measurement(&Measurement {
                source: format!("{at}"),
                at: Timestamp(*at),
                labels: labels(cni),
                durations: vec![SpecTiming { spec: (*spec).to_owned(), millis: secs * 1000 }],
            });
        }
        history
    }

    fn estimate_with(samples: &[(&str, i64, &str, u32)], spec: &str) -> (u64, EstimateBasis) {
        let estimate = DurationEstimator::of(&history(samples), &labels("cilium")).estimate(spec);
        (estimate.expected.as_secs(), estimate.basis)
    }

    #[test]
    fn the_best_available_source_is_used() {
        let mut samples = vec![];
        assert_eq!(estimate_with(&samples, FLOW), (0, EstimateBasis::Table));
        let with_blanks = FLOW.replace("should ", "should  ").replace(" [Conformance]", "");
        assert_eq!(estimate_with(&samples, &with_blanks), (0, EstimateBasis::Table));
        samples.push((FLOW, 1, "calico", 7));
        assert_eq!(estimate_with(&samples, FLOW), (7, EstimateBasis::OtherLabels));
        assert_eq!(estimate_with(&samples, &with_blanks), (7, EstimateBasis::OtherLabels));
        samples.push((FLOW, 2, "cilium", 9));
        assert_eq!(estimate_with(&samples, FLOW), (9, EstimateBasis::SameLabels));
        assert_eq!(
            estimate_with(&samples, &with_blanks),
            (8, EstimateBasis::OtherLabels),
            "other tags"
        );
    }

    #[test]
    fn a_renamed_test_is_known() {
        let (old, new) = ("[sig-x] a [Serial] b [Slow]", "[sig-x] a b [Slow] [Serial]");
        let samples =
            [(old, 1, "cilium", 30), (new, 1, "calico", 90), ("[sig-x] a c", 1, "cilium", 5)];
        assert_eq!(estimate_with(&samples, new), (30, EstimateBasis::SameLabels));
        let both = [samples[0], (new, 2, "cilium", 40)];
        assert_eq!(estimate_with(&both, old), (35, EstimateBasis::SameLabels));
        assert_eq!(estimate_with(&samples[1..], old), (90, EstimateBasis::OtherLabels));
        assert_eq!(
            estimate_with(&samples[..1], "[sig-x] a b [Conformance]"),
            (30, EstimateBasis::OtherLabels),
            "promoted"
        );
        let parts = [("[sig-x] args[0]", 1, "cilium", 30), ("[sig-x] args[1]", 1, "cilium", 5)];
        assert_eq!(
            estimate_with(&parts, "[sig-x] args[1] [Slow]"),
            (5, EstimateBasis::OtherLabels)
        );
    }

    #[test]
    fn other_labels_count_by_their_age() {
        let old: Vec<_> = (1..=9).map(|at| ("[sig-x] a", at, "calico", 100)).collect();
        let new: Vec<_> = (11..=19).map(|at| ("[sig-x] a", at, "flannel", 3)).collect();
        assert_eq!(
            estimate_with(&[old, new].concat(), "[sig-x] a"),
            (3, EstimateBasis::OtherLabels)
        );
    }

    #[test]
    fn unknown_specs_get_the_median_of_their_sig() {
        let names: Vec<String> = (0..5).map(|n| format!("[sig-x] {n}")).collect();
        let samples: Vec<_> =
            (0u32..).zip(&names).map(|(n, name)| (name.as_str(), 1, "cilium", 10 + n)).collect();
        assert_eq!(estimate_with(&samples, "[sig-x] new"), (12, EstimateBasis::Sig));
        assert_eq!(estimate_with(&samples, "new"), (12, EstimateBasis::Anything));
        let few = DurationEstimator::of(&history(&samples[..4]), &labels("cilium"));
        let table = DurationEstimator::built_in();
        assert_eq!(few.estimate("[sig-x] new"), table.estimate("new"), "too few for a median");
        assert_eq!(table.estimate("[sig-apps] new").basis, EstimateBasis::Sig);
    }

    #[test]
    fn specs_that_wait_weigh_little_and_unknown_ones_like_ordinary_ones() {
        let suspended = "[sig-apps] CronJob should not schedule jobs when suspended [Conformance]";
        let heavy = "[sig-network] Service endpoints latency should not be very high";
        let samples = [("a", 1, "cilium", 16), ("b", 1, "cilium", 600), (FLOW, 1, "cilium", 80)];
        let learned = DurationEstimator::of(&history(&samples), &labels("cilium"));
        let percent = |text| (learned.weight(text) * 100.0).round() as u32;
        assert_eq!(
            [suspended, heavy, "a", "b", "new", FLOW].map(percent),
            [3, 300, 50, 25, 100, 100]
        );
    }

    #[test]
    fn a_slow_spec_is_long_until_it_is_known() {
        let slow = "[sig-storage] new [Slow]";
        assert_eq!(estimate_with(&[], slow), (120, EstimateBasis::Sig));
        assert_eq!(estimate_with(&[(slow, 1, "cilium", 3)], slow), (3, EstimateBasis::SameLabels));
    }

    #[test]
    fn skips_and_failures_are_learned_unless_the_table_knows_better() {
        let learns =
            |text, state, secs| should_record_duration(text, state, Duration::from_secs(secs));
        for state in [SpecState::Skipped, SpecState::Failed, SpecState::TimedOut] {
            assert!(learns("new", state, 300) && !learns(FLOW, state, 300), "{state}");
        }
        assert!(!learns("new", SpecState::Skipped, 0), "it never began");
        assert!(!learns("new", SpecState::Interrupted, 5));
        assert!(learns(FLOW, SpecState::Passed, 0));
    }

    #[test]
    fn one_slow_run_does_not_change_the_estimate() {
        let mut samples: Vec<_> = (1..=4).map(|at| ("[sig-x] a", at, "cilium", 30)).collect();
        samples.push(("[sig-x] a", 5, "cilium", 900));
        let estimate =
            DurationEstimator::of(&history(&samples), &labels("cilium")).estimate("[sig-x] a");
        assert_eq!((estimate.expected.as_secs(), estimate.spread.as_secs()), (30, 0));
    }
}
