//! The timing history: a bounded store of spec durations from earlier runs.
//!
//! It does not matter how often or in which order measurements arrive: a spec has at most one duration from each source
//! (a target of a run, or an imported file), and the newest durations are kept. So a measurement may arrive twice, and
//! two histories can be merged. The order matters only at the size limits, where it decides what is dropped first.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::Timestamp;
use multibeam_model::binary;
use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_model::spec_text::{TestKey, collapse_white_space};
use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};

/// How many durations of a spec are kept for each set of labels: enough that two bad runs in a row change
/// nothing, and few enough that a suite that became faster is noticed within a week of nightly runs.
const MAX_SAMPLES_PER_SPEC: usize = 9;

/// How many sources are kept: nine runs of 28 targets with different labels. The oldest one is dropped first.
const MAX_SOURCES: usize = 256;

/// How many specs are kept: those of six suites like Kubernetes' `e2e.test`.
const MAX_SPECS: usize = 50_000;

/// How many durations are accepted from one source. This is half of [`MAX_SPECS`], so that a single source cannot evict
/// all others. A full e2e suite has 7,500 specs.
const MAX_SAMPLES_PER_SOURCE: u64 = 25_000;

/// How many durations are kept in total. Each takes about 6 bytes when encoded, in addition to the spec texts.
const MAX_SAMPLES: u64 = 500_000;

/// The maximum length of a spec's text. Real ones are shorter.
const MAX_TEXT_BYTES: usize = 4096;

/// The longest possible duration of a spec: one day.
pub(crate) const MAX_SPEC_DURATION: Duration = Duration::from_secs(24 * 3600);

const MAX_SPEC_MILLIS: u32 = 24 * 3600 * 1000;

/// The labels of a target, such as `cni` and `kube-proxy`.
pub type Labels = BTreeMap<String, String>;

/// How long specs took.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    sources: BTreeMap<u32, Source>,
    /// The durations of each spec, newest first, by the spec's text with single spaces.
    specs: BTreeMap<String, Vec<Sample>>,
    samples: u64,
}

/// A target of a run, or a file that was imported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Source {
    name: String,
    at: Timestamp,
    labels: Labels,
    /// How many durations come from the source.
    samples: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Sample {
    source: u32,
    millis: u32,
}

/// One duration of a spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurationSample<'a> {
    /// How long the spec took.
    pub took: Duration,
    /// The labels of the target that it ran in.
    pub labels: &'a Labels,
    /// The source of the duration.
    pub source: &'a str,
    /// When the source ended.
    pub at: Timestamp,
}

/// A spec with all its recorded durations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpecSamples<'a> {
    /// The spec's text, with single spaces.
    pub spec: &'a str,
    /// The spec's durations, the newest first; there is at least one.
    pub seen: Vec<DurationSample<'a>>,
}

impl SpecSamples<'_> {
    /// Merges the durations recorded under another name of the same test.
    fn join(&mut self, other: Self) {
        let newest = |row: &Self| row.seen.first().map(|sample| sample.at);
        if newest(&other) > newest(self) {
            self.spec = other.spec;
        }
        self.seen.extend(other.seen);
        self.seen.sort_by_key(|sample| Reverse(sample.at));
    }
}

/// The format of the bytes of a history.
const FORMAT: u8 = 1;

/// A history's bytes cannot be read.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum HistoryError {
    /// The other side uses another format.
    #[message("history format {found} is unknown, expected {FORMAT}")]
    #[hint("use the same version of multibeam on both sides")]
    Format {
        /// The format found.
        found: u8,
    },
    /// The bytes are damaged.
    #[message("damaged history")]
    Damaged(#[source] binary::Error),
    /// There are no bytes.
    #[message("empty history")]
    Empty,
}

impl History {
    /// Whether the history has no durations.
    pub fn is_empty(&self) -> bool {
        self.specs.is_empty()
    }

    /// How many specs the history knows.
    pub fn spec_count(&self) -> usize {
        self.specs.len()
    }

    /// How many sources the history remembers.
    pub fn sources(&self) -> usize {
        self.sources.len()
    }

    /// All specs, under the exact texts with which they were recorded.
    pub fn rows(&self) -> impl Iterator<Item = SpecSamples<'_>> {
        self.specs.iter().map(|(spec, samples)| SpecSamples {
            spec,
            seen: samples.iter().filter_map(|sample| self.resolve_sample(*sample)).collect(),
        })
    }

    /// All tests. A test whose name differs between releases gets its most recent name, and the durations of all its
    /// names.
    pub fn tests(&self) -> BTreeMap<TestKey, SpecSamples<'_>> {
        let mut tests: BTreeMap<TestKey, SpecSamples<'_>> = BTreeMap::new();
        for row in self.rows() {
            match tests.entry(TestKey::of(row.spec)) {
                Entry::Vacant(entry) => {
                    entry.insert(row);
                }
                Entry::Occupied(entry) => entry.into_mut().join(row),
            }
        }
        tests
    }

    fn resolve_sample(&self, sample: Sample) -> Option<DurationSample<'_>> {
        let Source { name, at, labels, .. } = self.sources.get(&sample.source)?;
        let took = Duration::from_millis(sample.millis.into());
        Some(DurationSample { took, labels, source: name, at: *at })
    }

    /// The same history as measurements.
    pub fn measurements(&self) -> Vec<Measurement> {
        let measurement = |source: &Source| Measurement {
            source: source.name.clone(),
            at: source.at,
            labels: source.labels.clone(),
            durations: Vec::new(),
        };
        let measurements = self.sources.iter().map(|(id, source)| (*id, measurement(source)));
        let mut measurements: BTreeMap<u32, Measurement> = measurements.collect();
        for (spec, samples) in &self.specs {
            for sample in samples {
                if let Some(measurement) = measurements.get_mut(&sample.source) {
                    measurement
                        .durations
                        .push(SpecTiming { spec: spec.clone(), millis: sample.millis });
                }
            }
        }
        measurements.into_values().collect()
    }

    /// Adds a measurement; false if it changes nothing. Invalid durations (without a text, or longer than
    /// `MAX_SPEC_DURATION`) are skipped.
    pub fn add_measurement(&mut self, measurement: &Measurement) -> bool {
        let id = self.source_id(measurement);
        let same_labels = self.sources_with_same_labels(id);
        let mut changed = false;
        for timing in &measurement.durations {
            let spec = collapse_white_space(&timing.spec);
            let is_valid = !spec.is_empty() && spec.len() <= MAX_TEXT_BYTES;
            if is_valid && timing.millis <= MAX_SPEC_MILLIS {
                changed |=
                    self.add(spec, Sample { source: id, millis: timing.millis }, &same_labels);
            }
        }
        // Drop sources without samples. Their samples were either all evicted by newer ones, or none was accepted.
        self.sources.retain(|_, source| source.samples > 0);
        while changed
            && self.is_over_full()
            && let Some(oldest) = self.oldest_source_except(id)
        {
            self.remove_source(oldest);
        }
        changed
    }

    /// The number of a measurement's source. A new source gets the lowest free number, so that numbers stay small.
    fn source_id(&mut self, measurement: &Measurement) -> u32 {
        let Measurement { source: name, at, labels, .. } = measurement;
        let is_same =
            |(_, existing): &(&u32, &Source)| existing.name == *name && existing.labels == *labels;
        if let Some((id, _)) = self.sources.iter().find(is_same) {
            return *id;
        }
        let free = (0..).find(|id| !self.sources.contains_key(id)).unwrap_or(u32::MAX);
        let source = Source { name: name.clone(), at: *at, labels: labels.clone(), samples: 0 };
        self.sources.insert(free, source);
        free
    }

    fn sources_with_same_labels(&self, id: u32) -> BTreeSet<u32> {
        let labels = self.sources.get(&id).map(|source| &source.labels);
        let same_labels = self.sources.iter().filter(|(_, source)| Some(&source.labels) == labels);
        same_labels.map(|(id, _)| *id).collect()
    }

    /// Adds a duration, and removes the oldest one with the same labels if there are too many. Returns false if it is a
    /// duplicate, is too old itself, or exceeds a size limit.
    fn add(&mut self, spec: String, sample: Sample, same_labels: &BTreeSet<u32>) -> bool {
        let Self { sources, specs, samples: total } = self;
        let source_samples = sources.get(&sample.source).map_or(0, |source| source.samples);
        if source_samples >= MAX_SAMPLES_PER_SOURCE
            || specs.len() >= MAX_SPECS && !specs.contains_key(&spec)
        {
            return false;
        }
        let samples = specs.entry(spec).or_default();
        if samples.iter().any(|existing| existing.source == sample.source) {
            return false;
        }
        let index = samples.partition_point(|old| {
            recency_key(sources, old.source) > recency_key(sources, sample.source)
        });
        let newer = samples[..index].iter().filter(|old| same_labels.contains(&old.source)).count();
        if newer >= MAX_SAMPLES_PER_SPEC {
            return false;
        }
        samples.insert(index, sample);
        *total += 1;
        adjust_sample_count(sources, sample.source, 1);
        let mut matching =
            (0..samples.len()).filter(|at| same_labels.contains(&samples[*at].source));
        if let Some(oldest) = matching.nth(MAX_SAMPLES_PER_SPEC) {
            let evicted = samples.remove(oldest);
            *total -= 1;
            adjust_sample_count(sources, evicted.source, -1);
        }
        true
    }

    fn is_over_full(&self) -> bool {
        let Self { sources, specs, samples } = self;
        sources.len() > MAX_SOURCES || specs.len() >= MAX_SPECS || *samples > MAX_SAMPLES
    }

    /// The oldest source other than `current`, which is kept however old it is.
    fn oldest_source_except(&self, current: u32) -> Option<u32> {
        let others = self.sources.keys().copied().filter(|id| *id != current);
        others.min_by_key(|id| recency_key(&self.sources, *id))
    }

    fn remove_source(&mut self, source: u32) {
        self.specs.retain(|_, samples| {
            samples.retain(|sample| sample.source != source);
            !samples.is_empty()
        });
        if let Some(removed) = self.sources.remove(&source) {
            self.samples -= removed.samples;
        }
    }

    /// The bytes that are sent to others: a format number, then postcard.
    pub fn encode(&self) -> Vec<u8> {
        binary::append(vec![FORMAT], self)
    }

    /// Decodes the output of [`History::encode`].
    ///
    /// # Errors
    /// An unknown format or damaged bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, HistoryError> {
        match bytes {
            [] => Err(HistoryError::Empty),
            [FORMAT, body @ ..] => postcard::from_bytes(body).map_err(HistoryError::Damaged),
            [format, ..] => Err(HistoryError::Format { found: *format }),
        }
    }
}

/// The order of sources: newer ones are greater.
fn recency_key(sources: &BTreeMap<u32, Source>, id: u32) -> Option<(Timestamp, &str, &Labels)> {
    sources.get(&id).map(|source| (source.at, source.name.as_str(), &source.labels))
}

/// Adjusts the number of durations of a source.
fn adjust_sample_count(sources: &mut BTreeMap<u32, Source>, id: u32, change: i64) {
    if let Some(source) = sources.get_mut(&id) {
        source.samples = source.samples.saturating_add_signed(change);
    }
}

#[cfg(test)]
mod tests;
