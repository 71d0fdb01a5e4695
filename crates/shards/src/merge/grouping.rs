//! Groups the results of CI jobs by target, and selects the results to merge. A *part* is one job's results for one
//! target.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::report::GoTime;
use multibeam_text::{join_with_and, with_hint};

use super::invocation::{Invocation, invocation_mismatch};
use super::job::{Job, Part};
use crate::shard::Shard;

type Labels = BTreeMap<String, String>;

/// A target of the merged run.
#[derive(Clone, Debug)]
pub struct MergedTarget<'a> {
    /// The target's name, unique in the run.
    pub name: String,
    /// The directory of its files, unique in the run.
    pub dir: String,
    /// The parts to merge, ordered by shard. They have been checked to belong to the same run.
    pub parts: Vec<Part<'a>>,
    /// Problems that make the target incomplete, regardless of its results.
    pub problems: Vec<String>,
    /// A message for each result that a newer one supersedes.
    pub repeats: Vec<String>,
    pub(super) labels: Labels,
}

/// Groups results into targets by their names and labels. `invocations` has one entry for each job.
pub fn group_into_targets<'a>(
    jobs: &'a [Job],
    invocations: &[Invocation],
) -> Vec<MergedTarget<'a>> {
    let mut by_target: BTreeMap<(&str, Labels), Vec<Part<'_>>> = BTreeMap::new();
    for part in jobs.iter().enumerate().flat_map(|(index, job)| job.parts(index)) {
        by_target.entry((part.target_name, part.labels.clone())).or_default().push(part);
    }
    let names: BTreeSet<&str> = by_target.keys().map(|(name, _)| *name).collect();
    // If two targets have the same name, append the label values to every target's name. Doing so only for the clashing
    // targets would make a target's name depend on whether its namesake's results are present.
    let with_labels = names.len() < by_target.len();
    let mut targets = Vec::new();
    let mut dirs = BTreeSet::new();
    for ((name, labels), parts) in &by_target {
        let mut target = select_parts(parts.clone(), labels, invocations);
        target.problems.extend(describe_missing_shards(&target, &by_target));
        let mut words = vec![*name];
        if with_labels {
            words.extend(labels.values().map(String::as_str));
        }
        let name = words.join("-");
        let mut with_files =
            parts.iter().filter_map(Part::target_summary).filter(|summary| !summary.dir.is_empty());
        let dir = if with_labels { None } else { with_files.next() };
        let dir = dir.map_or_else(|| directory_name(&name), |target| target.dir.clone());
        target.name = name.clone();
        target.dir = dir.clone();
        for number in 2.. {
            if dirs.insert(target.dir.to_lowercase()) {
                break;
            }
            target.name = format!("{name}-{number}");
            target.dir = format!("{dir}-{number}");
        }
        targets.push(target);
    }
    targets
}

/// Removes the results that are not from the newest CI pipeline, and returns that pipeline's id. `pipelines` has each
/// job's pipeline id. A job without one fits only jobs that have none either.
pub fn drop_earlier_pipelines(
    targets: &mut [MergedTarget<'_>],
    pipelines: &[Option<String>],
) -> Option<String> {
    let parts = targets.iter().flat_map(|target| &target.parts);
    let by_start_time =
        parts.filter_map(|part| Some((part.started.to_unix(), pipelines[part.job].as_ref()?)));
    let (_, newest) = by_start_time.max()?;
    for MergedTarget { parts, problems, .. } in targets {
        parts.retain(|part| {
            let origin = match &pipelines[part.job] {
                Some(pipeline) if pipeline == newest => return true,
                Some(pipeline) => format!("pipeline {pipeline}"),
                None => "no pipeline".to_owned(),
            };
            problems.push(format!(
                "{part} does not belong to the others: it ran in {origin}, not in {newest}"
            ));
            false
        });
    }
    Some(newest.clone())
}

/// Sanitizes a name for use as a directory name.
fn directory_name(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && !"._".contains(c));
    let dir = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    match multibeam_text::truncate_to_bytes(dir.trim_start_matches(['.', '_']), 200) {
        "" => "target".to_owned(),
        dir => dir.to_owned(),
    }
}

/// Selects the parts to merge for one target. Takes the newest part of each shard, and picks as the reference the part
/// that matches the most others. Parts that are not from the same run as the reference become problems.
fn select_parts<'a>(
    mut candidates: Vec<Part<'a>>,
    labels: &Labels,
    invocations: &[Invocation],
) -> MergedTarget<'a> {
    let mut target = MergedTarget {
        name: String::new(),
        dir: String::new(),
        parts: Vec::new(),
        problems: Vec::new(),
        repeats: Vec::new(),
        labels: labels.clone(),
    };
    // A run may appear twice: as a directory and as an archive, or from before and after a resume.
    candidates.sort_by_key(|part| std::cmp::Reverse((part.run, progress(part))));
    candidates.dedup_by_key(|part| (part.run, part.shard));
    candidates.sort_by_key(|part| (part.shard, part.started.to_unix(), part.run));
    let mut newest = Vec::new();
    for results in candidates.chunk_by(|a, b| a.shard == b.shard) {
        let Some((last, earlier)) = results.split_last() else { continue };
        for part in earlier {
            match retry_mismatch(part, last)
                .or_else(|| invocation_mismatch(part, last, invocations))
            {
                Some(reason) => target.problems.push(with_hint(
                    format!("{last} is no repetition of run {}: {reason}", part.run),
                    "tell targets apart with --name, --label, or MULTIBEAM_NAME",
                )),
                None => target.repeats.push(format!(
                    "{last} repeats run {}, which {} and does not count",
                    part.run,
                    describe_verdict(part)
                )),
            }
        }
        newest.push(last.clone());
    }
    let reference = newest.iter().max_by_key(|part| {
        let agreeing_count =
            newest.iter().filter(|other| other.run_mismatch(part).is_none()).count();
        // A part that does not record its division of specs agrees with any other, so it makes a poor reference.
        (part.division_record.is_some(), agreeing_count, part.started.to_unix(), part.run)
    });
    for part in &newest {
        match reference.and_then(|reference| part.run_mismatch(reference)) {
            Some(reason) => {
                target.problems.push(format!("{part} does not belong to the others: {reason}"))
            }
            None => target.parts.push(part.clone()),
        }
    }
    target
}

/// A sort key for how far a run had progressed when its files were copied.
fn progress(part: &Part<'_>) -> impl Ord + use<> {
    let run = part.summary.as_ref().ok().map(|(run, _)| run);
    run.map(|run| (run.resumed.len(), run.ended.map(GoTime::to_unix), run.verdict.is_some()))
}

/// Why `later` is not a retry of `earlier`, and must not replace it. The two could be different jobs of a CI matrix
/// with the same name, and replacing one would hide its failures.
fn retry_mismatch(earlier: &Part<'_>, later: &Part<'_>) -> Option<String> {
    if earlier.run_name != later.run_name {
        return Some(format!("its run has the name {}, not {}", later.run_name, earlier.run_name));
    }
    let ended = earlier.summary.as_ref().ok().and_then(|(run, _)| run.ended);
    let overlap = ended.is_some_and(|ended| ended.cmp_instant(&later.started).is_gt());
    later
        .difference_in_tests(earlier)
        .or_else(|| overlap.then(|| "both ran at the same time".to_owned()))
}

fn describe_verdict(part: &Part<'_>) -> String {
    match part.target_summary().and_then(|target| target.verdict) {
        Some(verdict) => format!("ended as {verdict}"),
        None => "did not end".to_owned(),
    }
}

/// Describes the shards that have no results. `by_target` has the results of all targets.
fn describe_missing_shards(
    target: &MergedTarget<'_>,
    by_target: &BTreeMap<(&str, Labels), Vec<Part<'_>>>,
) -> Option<String> {
    let first = target.parts.first()?;
    let has_shard = |parts: &[Part<'_>], shard| parts.iter().any(|part| part.shard == Some(shard));
    let target_parts = by_target.get(&(first.target_name, target.labels.clone()))?;
    let missing: Vec<Shard> =
        Shard::all(first.shard?.count()).filter(|shard| !has_shard(target_parts, *shard)).collect();
    let text = match missing.as_slice() {
        [] => return None,
        [single] => format!("shard {single} is missing"),
        several => format!("shards {} are missing", join_with_and(several)),
    };
    // Look for the missing shards under other target names. Without a run file, a target is named after its cluster's
    // version, so a shard that ran against a different version ends up in a different target.
    let strays = by_target.values().filter(|parts| {
        parts.iter().all(|part| part.shard.is_some_and(|shard| missing.contains(&shard)))
    });
    let mut strays = strays.flatten().filter(|stray| stray.labels == target.labels);
    Some(match strays.find_map(|stray| Some((stray, stray.difference_in_tests(first)?))) {
        Some((stray, reason)) => {
            format!("{text}, and {stray} belongs to target {}: {reason}", stray.target_name)
        }
        None => text,
    })
}
