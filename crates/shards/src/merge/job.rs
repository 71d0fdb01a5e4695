//! The results of one CI job, and the checks that two jobs are shards of the same run.

use std::collections::BTreeMap;
use std::fmt;

use multibeam_ginkgo::report::GoTime;
use multibeam_model::timeline::Timeline;
use multibeam_run_format::context::SHARD_LABEL;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::version::ClusterVersion;
use multibeam_text::{truncate_to_bytes, with_hint};

use crate::record::{DivisionRecord, SHARD_JSON, ShardRecord};
use crate::shard::Shard;

const SHOWN_DIGEST_LENGTH: usize = 12;

/// The prefixes of the suite arguments that select specs.
const FILTER_PREFIXES: [&str; 4] =
    ["--ginkgo.focus", "--ginkgo.skip", "--ginkgo.label-filter", "--ginkgo.sem-ver-filter"];

/// The metadata files of a run to merge. It has at least a record or a summary.
#[derive(Clone, Debug)]
pub struct Job {
    /// The run's `shard.json`; `None` if the run is not sharded.
    pub record: Option<ShardRecord>,
    /// The run's `run.json`, or why there is none.
    pub summary: Result<RunJson, String>,
    /// The run's `timeline.json`.
    pub timeline: Timeline,
    /// The names of each target's plugins, by target name.
    pub plugins: BTreeMap<String, Vec<String>>,
}

/// One job's results for one target.
#[derive(Clone, Debug)]
pub struct Part<'a> {
    /// The position of the job among those that are merged.
    pub job: usize,
    /// `None` if the job ran all specs.
    pub shard: Option<Shard>,
    /// The id of its run.
    pub run: &'a str,
    pub(super) job_files: &'a Job,
    pub(super) run_name: &'a str,
    pub(super) target_name: &'a str,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) started: GoTime,
    /// How the job divided the target's specs among the shards; `None` if the job is not a shard, or ended before
    /// dividing them.
    pub(super) division_record: Option<&'a DivisionRecord>,
    /// The summaries of its run and its target, or why they are missing.
    pub(super) summary: Result<(&'a RunJson, &'a TargetJson), PartError>,
}

/// Why the results of a part cannot be merged.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum PartError {
    /// A reason that the job reported, or an error from reading its files.
    #[error("{0}")]
    Other(String),
    #[error("its {SHARD_JSON} is missing")]
    NoRecord,
    #[error("its run.json does not belong to its {SHARD_JSON}")]
    SummaryMismatch,
    #[error("its run.json has no specs")]
    NoSpecs,
    #[error("its report.json has {found} specs, not {expected}")]
    SpecCount { found: usize, expected: usize },
    #[error("its report.json does not belong to its run.json")]
    ReportMismatch,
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
    /// The job's part for each of its targets. `job` is its index among all jobs.
    pub(super) fn parts(&self, job: usize) -> Vec<Part<'_>> {
        match (&self.record, &self.summary) {
            (Some(record), _) => self.parts_of_shard(job, record),
            (None, Ok(run)) => run
                .targets
                .iter()
                .map(|target| {
                    let shard = Shard::from_labels(&target.labels);
                    let mut labels = target.labels.clone();
                    let summary = match labels.remove(SHARD_LABEL) {
                        Some(_) if target.suite.is_some() => Err(PartError::NoRecord),
                        _ => Ok((run, target)),
                    };
                    Part {
                        job,
                        shard,
                        run: &run.run,
                        job_files: self,
                        run_name: &run.name,
                        target_name: &target.name,
                        labels,
                        started: run.started,
                        division_record: None,
                        summary,
                    }
                })
                .collect::<Vec<_>>(),
            (None, Err(_)) => Vec::new(),
        }
    }

    fn parts_of_shard<'a>(&'a self, job: usize, record: &'a ShardRecord) -> Vec<Part<'a>> {
        let parts = record.targets.iter().map(|target| {
            let run = self.summary.as_ref().map_err(|reason| PartError::Other(reason.clone()));
            let summary = run.and_then(|run| {
                let entry = run.targets.iter().find(|entry| entry.name == target.name);
                let entry = entry.filter(|entry| {
                    run.run == record.run && Shard::from_labels(&entry.labels) == Some(record.shard)
                });
                Ok((run, entry.ok_or(PartError::SummaryMismatch)?))
            });
            Part {
                job,
                shard: Some(record.shard),
                run: &record.run,
                job_files: self,
                run_name: &record.name,
                target_name: &target.name,
                labels: target.labels.clone(),
                started: record.started,
                division_record: target.divided.as_ref(),
                summary,
            }
        });
        parts.collect()
    }
}

impl<'a> Part<'a> {
    /// The summary of the part's target, if it has one.
    pub fn target_summary(&self) -> Option<&'a TargetJson> {
        self.summary.as_ref().ok().map(|(_, target)| *target)
    }

    /// Whether this part was meant to have no suite.
    pub(super) fn has_only_plugins(&self) -> bool {
        self.shard.is_none()
            && self.summary.as_ref().is_ok_and(|(run, target)| run.has_only_plugins(target))
    }

    /// The digest of the part's suite, if the job got far enough to record it.
    pub(super) fn suite_digest(&self) -> Option<&'a str> {
        let from_summary = self
            .target_summary()
            .and_then(|target| target.suite.as_ref())
            .map(|suite| &suite.digest);
        from_summary.or(self.division_record.map(|record| &record.suite)).map(String::as_str)
    }

    /// How this part differs from `other` in what it tested: the plugins, the suite, the specs, or the version of the
    /// cluster.
    pub(super) fn difference_in_tests(&self, other: &Self) -> Option<String> {
        // If a job has no results, it is unknown whether it would have run a suite, so skip this comparison.
        let has_results =
            |part: &Self| part.target_summary().is_none_or(|target| !target.dir.is_empty());
        if has_results(self)
            && has_results(other)
            && self.has_only_plugins() != other.has_only_plugins()
        {
            return Some("one of them has only plugins".to_owned());
        }
        let [ours, theirs] = [self, other].map(|part| part.job_files.plugins.get(part.target_name));
        if ours.zip(theirs).is_some_and(|(ours, theirs)| ours != theirs) {
            return Some("it ran other plugins".to_owned());
        }
        if let Some((ours, theirs)) =
            self.suite_digest().zip(other.suite_digest()).filter(|(a, b)| a != b)
        {
            let ours = truncate_to_bytes(ours, SHOWN_DIGEST_LENGTH);
            let theirs = truncate_to_bytes(theirs, SHOWN_DIGEST_LENGTH);
            return Some(format!("its suite has the SHA-256 {ours}, not {theirs}"));
        }
        let Some((ours, theirs)) = self.division_record.zip(other.division_record) else {
            let differ = self.filters().zip(other.filters()).is_some_and(|(a, b)| a != b);
            return differ.then(|| "it selects other specs".to_owned());
        };
        let [version, other_version] =
            [ours, theirs].map(|record| record.cluster_version.as_deref().unwrap_or("none"));
        // A target with several clusters may mix vendor builds of one release, and records the version of whichever
        // cluster responds first. So for such targets, tolerate versions that differ only in the build.
        let may_mix_builds = |part: &Self| {
            part.summary.as_ref().is_ok_and(|(run, target)| {
                !run.requests_certification() && target.clusters.len() > 1
            })
        };
        let differs_only_in_build = || {
            ClusterVersion::parse(version).is_other_build_of(&ClusterVersion::parse(other_version))
        };
        if version != other_version
            && !(may_mix_builds(self) && may_mix_builds(other) && differs_only_in_build())
        {
            return Some(format!("its cluster has the version {version}, not {other_version}"));
        }
        let ours = ours.division.selected_texts();
        let theirs = theirs.division.selected_texts();
        (ours != theirs)
            .then(|| format!("it selects other specs ({}, not {})", ours.len(), theirs.len()))
    }

    /// Checks that this part and `other` are shards of the same run. Returns the reason if they are not.
    pub(super) fn run_mismatch(&self, other: &Self) -> Option<String> {
        let [ours, theirs] = [self, other].map(|part| part.shard.map(Shard::count));
        if ours != theirs {
            return Some(match theirs {
                Some(count) => format!("expected one of {count} shards"),
                None => "expected a run without shards".to_owned(),
            });
        }
        self.difference_in_tests(other).or_else(|| {
            let (ours, theirs) =
                self.job_files.record.as_ref().zip(other.job_files.record.as_ref())?;
            if ours.durations != theirs.durations {
                let [ours, theirs] = [ours, theirs].map(|record| {
                    truncate_to_bytes(
                        record.durations.as_deref().unwrap_or("built-in"),
                        SHOWN_DIGEST_LENGTH,
                    )
                });
                return Some(format!("it was divided by other durations ({ours}, not {theirs})"));
            }
            let (ours, theirs) = self.division_record.zip(other.division_record)?;
            let hint = "give all shards the same version of multibeam, and the same seed";
            (ours.division != theirs.division)
                .then(|| with_hint("it divides the specs in another way", hint))
        })
    }

    /// The filter arguments and the number of selected specs, if the part is not a shard.
    fn filters(&self) -> Option<(Vec<&'a String>, u32)> {
        if self.shard.is_some() {
            return None;
        }
        let target = self.target_summary()?;
        let is_filter =
            |argument: &&String| FILTER_PREFIXES.iter().any(|flag| argument.starts_with(flag));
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
