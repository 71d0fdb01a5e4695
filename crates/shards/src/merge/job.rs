//! The results of one job, and what makes those of two jobs parts of the same run.

use std::collections::BTreeMap;
use std::fmt;

use multibeam_ginkgo::report::GoTime;
use multibeam_model::timeline::Timeline;
use multibeam_results::{RunJson, TargetJson};
use multibeam_text::cut;
use multibeam_text::version::ClusterVersion;

use crate::record::{Divided, Record, SHARD_JSON};
use crate::shard::{LABEL, Shard};

/// How many digits of a digest are shown.
const DIGEST: usize = 12;

/// The arguments of a suite that select specs begin with these.
const FILTERS: [&str; 4] =
    ["--ginkgo.focus", "--ginkgo.skip", "--ginkgo.label-filter", "--ginkgo.sem-ver-filter"];

/// The small files of a run that is to be merged. It has at least a record or a summary.
#[derive(Clone, Debug)]
pub struct Job {
    /// Its `shard.json`; `None` if it is a whole run.
    pub record: Option<Record>,
    /// Its `run.json`, or why there is none.
    pub summary: Result<RunJson, String>,
    /// Its `timeline.json`.
    pub timeline: Timeline,
    /// The names of the plugins of each target, by its name.
    pub plugins: BTreeMap<String, Vec<String>>,
}

/// What one job has for one target.
#[derive(Clone, Debug)]
pub struct Part<'a> {
    /// The position of the job among those that are merged.
    pub job: usize,
    /// `None` if the job ran all specs.
    pub shard: Option<Shard>,
    /// The id of its run.
    pub run: &'a str,
    pub(super) files: &'a Job,
    pub(super) run_name: &'a str,
    pub(super) name: &'a str,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) started: GoTime,
    pub(super) divided: Option<&'a Divided>,
    /// The summaries of its run and its target, or why they are missing.
    pub(super) summary: Result<(&'a RunJson, &'a TargetJson), Unusable>,
}

/// Why the results of a part cannot be merged. `Stated` is a reason that the job or its reader gave.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Unusable {
    #[error("{0}")]
    Stated(String),
    #[error("its {SHARD_JSON} is missing")]
    NoRecord,
    #[error("its run.json does not belong to its {SHARD_JSON}")]
    OtherSummary,
    #[error("its run.json has no specs")]
    NoSpecs,
    #[error("its report.json has {found} specs, not {expected}")]
    SpecCount { found: usize, expected: usize },
    #[error("its report.json does not belong to its run.json")]
    OtherReport,
    #[error("it has not divided its specs")]
    Undivided,
    #[error("it ran a spec that is not its own: {0}")]
    ForeignSpec(String),
    #[error("it has too many results for a spec: {0}")]
    ExtraResult(String),
    #[error("it has no result for a spec: {0}")]
    NoResult(String),
}

impl Job {
    /// What the job has for each of its targets. `job` is its position among all jobs.
    pub(super) fn parts(&self, job: usize) -> Vec<Part<'_>> {
        match (&self.record, &self.summary) {
            (Some(record), _) => self.parts_of_shard(job, record),
            (None, Ok(run)) => Vec::from_iter(run.targets.iter().map(|target| {
                let (shard, mut labels) = (Shard::of(&target.labels), target.labels.clone());
                let summary = match labels.remove(LABEL) {
                    Some(_) if target.suite.is_some() => Err(Unusable::NoRecord),
                    _ => Ok((run, target)),
                };
                Part {
                    job,
                    shard,
                    run: &run.run,
                    files: self,
                    run_name: &run.name,
                    name: &target.name,
                    labels,
                    started: run.started,
                    divided: None,
                    summary,
                }
            })),
            (None, Err(_)) => Vec::new(),
        }
    }

    fn parts_of_shard<'a>(&'a self, job: usize, record: &'a Record) -> Vec<Part<'a>> {
        let parts = record.targets.iter().map(|target| {
            let run = self.summary.as_ref().map_err(|why| Unusable::Stated(why.clone()));
            let summary = run.and_then(|run| {
                let own = run.targets.iter().find(|own| own.name == target.name);
                let own = own.filter(|own| {
                    run.run == record.run && Shard::of(&own.labels) == Some(record.shard)
                });
                Ok((run, own.ok_or(Unusable::OtherSummary)?))
            });
            Part {
                job,
                shard: Some(record.shard),
                run: &record.run,
                files: self,
                run_name: &record.name,
                name: &target.name,
                labels: target.labels.clone(),
                started: record.started,
                divided: target.divided.as_ref(),
                summary,
            }
        });
        parts.collect()
    }
}

impl<'a> Part<'a> {
    /// The summary of the part's target, if it has one.
    #[must_use]
    pub fn target(&self) -> Option<&'a TargetJson> {
        self.summary.as_ref().ok().map(|(_, target)| *target)
    }

    /// Whether this part was meant to have no suite.
    pub(super) fn has_only_plugins(&self) -> bool {
        self.shard.is_none()
            && self.summary.as_ref().is_ok_and(|(run, target)| run.has_only_plugins(target))
    }

    /// The digest of the part's suite, if it got so far.
    pub(super) fn suite(&self) -> Option<&'a str> {
        let ran = self.target().and_then(|target| target.suite.as_ref()).map(|suite| &suite.digest);
        ran.or(self.divided.map(|divided| &divided.suite)).map(String::as_str)
    }

    /// How this part differs from `other` in what it tested: the plugins, the suite, the specs, or the version of the
    /// cluster.
    pub(super) fn other_subject(&self, other: &Self) -> Option<String> {
        // A job without results has not shown what it was going to test.
        let is_known = |part: &Self| part.target().is_none_or(|target| !target.dir.is_empty());
        if is_known(self) && is_known(other) && self.has_only_plugins() != other.has_only_plugins()
        {
            return Some("one of them has only plugins".to_owned());
        }
        let [own, theirs] = [self, other].map(|part| part.files.plugins.get(part.name));
        if own.zip(theirs).is_some_and(|(own, theirs)| own != theirs) {
            return Some("it ran other plugins".to_owned());
        }
        if let Some((own, theirs)) = self.suite().zip(other.suite()).filter(|(a, b)| a != b) {
            let (own, theirs) = (cut(own, DIGEST), cut(theirs, DIGEST));
            return Some(format!("its suite has the SHA-256 {own}, not {theirs}"));
        }
        let Some((own, theirs)) = self.divided.zip(other.divided) else {
            let differ = self.filters().zip(other.filters()).is_some_and(|(a, b)| a != b);
            return differ.then(|| "it selects other specs".to_owned());
        };
        let [version, its] =
            [own, theirs].map(|divided| divided.cluster_version.as_deref().unwrap_or("none"));
        // A target of several builds records that of the first cluster that answers.
        let may_mix = |part: &Self| {
            part.summary
                .as_ref()
                .is_ok_and(|(run, target)| !run.asks_for_certificate() && target.clusters.len() > 1)
        };
        let is_build =
            || ClusterVersion::parse(version).is_other_build_of(&ClusterVersion::parse(its));
        if version != its && !(may_mix(self) && may_mix(other) && is_build()) {
            return Some(format!("its cluster has the version {version}, not {its}"));
        }
        let (own, theirs) = (own.division.selected(), theirs.division.selected());
        (own != theirs)
            .then(|| format!("it selects other specs ({}, not {})", own.len(), theirs.len()))
    }

    /// Why this part is not a shard of the same run as `other`.
    pub(super) fn other_run(&self, other: &Self) -> Option<String> {
        let [own, theirs] = [self, other].map(|part| part.shard.map(Shard::count));
        if own != theirs {
            return Some(match theirs {
                Some(count) => format!("expected one of {count} shards"),
                None => "expected a run without shards".to_owned(),
            });
        }
        self.other_subject(other).or_else(|| {
            let (own, theirs) = self.files.record.as_ref().zip(other.files.record.as_ref())?;
            let pipelines = own.pipeline.as_ref().zip(theirs.pipeline.as_ref());
            if let Some((own, theirs)) = pipelines.filter(|(a, b)| a != b) {
                return Some(format!("it ran in pipeline {own}, not in {theirs}"));
            }
            if own.durations != theirs.durations {
                let [own, theirs] = [own, theirs]
                    .map(|record| cut(record.durations.as_deref().unwrap_or("built-in"), DIGEST));
                return Some(format!("it was divided by other durations ({own}, not {theirs})"));
            }
            let (own, theirs) = self.divided.zip(other.divided)?;
            let hint = "give all shards the same version of multibeam, and the same seed";
            (own.division != theirs.division)
                .then(|| format!("it divides the specs in another way (hint: {hint})"))
        })
    }

    /// What selects the part's specs, if it is a whole run.
    fn filters(&self) -> Option<(Vec<&'a String>, u32)> {
        let target = self.target().filter(|_| self.shard.is_none())?;
        let is_filter = |argument: &&String| FILTERS.iter().any(|flag| argument.starts_with(flag));
        let filters = target.suite.as_ref()?.arguments.iter().filter(is_filter).collect();
        Some((filters, target.specs.as_ref()?.selected))
    }
}

impl fmt::Display for Part<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.shard {
            Some(shard) => write!(f, "shard {shard} (run {})", self.run),
            None => write!(f, "run {}", self.run),
        }
    }
}
