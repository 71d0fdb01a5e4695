//! Sorts the results of jobs into targets, and decides which of them count.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::report::GoTime;
use multibeam_text::list;

use super::invocation::{Invocation, hides_failure};
use super::job::{Job, Part};
use crate::shard::Shard;

type Labels = BTreeMap<String, String>;

/// A target of the merged run.
#[derive(Clone, Debug)]
pub struct Target<'a> {
    /// Its name, unique in the run.
    pub name: String,
    /// The directory of its files, unique in the run.
    pub dir: String,
    /// The results that count, by shard. They agree with each other.
    pub parts: Vec<Part<'a>>,
    /// Why it is incomplete, whatever these results say.
    pub problems: Vec<String>,
    /// A sentence for each result that a newer one replaces.
    pub repeats: Vec<String>,
    pub(super) labels: Labels,
}

/// Sorts results into targets by their names and labels.
/// `invocations` has one for each job.
#[must_use]
pub fn into_targets<'a>(jobs: &'a [Job], invocations: &[Invocation]) -> Vec<Target<'a>> {
    let mut by_target: BTreeMap<(&str, Labels), Vec<Part<'_>>> = BTreeMap::new();
    for part in jobs.iter().enumerate().flat_map(|(at, job)| job.parts(at)) {
        by_target.entry((part.name, part.labels.clone())).or_default().push(part);
    }
    let names: BTreeSet<&str> = by_target.keys().map(|(name, _)| *name).collect();
    // All or none get their labels into their names, so that a missing target does not rename another.
    let with_labels = names.len() < by_target.len();
    let (mut targets, mut dirs) = (Vec::new(), BTreeSet::new());
    for ((name, labels), parts) in &by_target {
        let mut target = choose(parts.clone(), labels, invocations);
        target.problems.extend(missing(&target, &by_target));
        let values = labels.values().filter(|_| with_labels).map(String::as_str);
        let name = Vec::from_iter([*name].into_iter().chain(values)).join("-");
        let mut with_files = parts.iter().filter_map(Part::target).filter(|of| !of.dir.is_empty());
        let dir = with_files.next().filter(|_| !with_labels);
        let dir = dir.map_or_else(|| directory(&name), |target| target.dir.clone());
        (target.name, target.dir) = (name.clone(), dir.clone());
        for number in 2.. {
            if dirs.insert(target.dir.to_lowercase()) {
                break;
            }
            (target.name, target.dir) = (format!("{name}-{number}"), format!("{dir}-{number}"));
        }
        targets.push(target);
    }
    targets
}

/// Takes out the results that are left over from an earlier pipeline. `pipelines` has that of each job, if it is known.
/// Returns the newest.
pub fn drop_leftovers(targets: &mut [Target<'_>], pipelines: &[Option<String>]) -> Option<String> {
    let parts = targets.iter().flat_map(|target| &target.parts);
    let known =
        parts.filter_map(|part| Some((part.started.to_unix(), pipelines[part.job].as_ref()?)));
    let (_, newest) = known.max()?;
    for Target { parts, problems, .. } in targets {
        parts.retain(|part| {
            let other = pipelines[part.job].as_ref().filter(|own| *own != newest);
            problems.extend(other.map(|own| {
                format!("{part} does not belong to the others: it ran in pipeline {own}, not in {newest}")
            }));
            other.is_none()
        });
    }
    Some(newest.clone())
}

/// A name as the name of a directory.
fn directory(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && !"._".contains(c));
    let dir = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
    match multibeam_text::cut(dir.trim_start_matches(['.', '_']), 200) {
        "" => "target".to_owned(),
        dir => dir.to_owned(),
    }
}

/// Takes the newest result of each shard, and of these the most that agree.
fn choose<'a>(mut all: Vec<Part<'a>>, labels: &Labels, invocations: &[Invocation]) -> Target<'a> {
    let (name, dir, parts, problems, repeats) = Default::default();
    let mut target = Target { name, dir, parts, problems, labels: labels.clone(), repeats };
    // A run may be there twice: as a folder and as an archive, or from before and after a resume.
    all.sort_by_key(|part| std::cmp::Reverse((part.run, progress(part))));
    all.dedup_by_key(|part| (part.run, part.shard));
    all.sort_by_key(|part| (part.shard, part.started.to_unix(), part.run));
    let mut newest = Vec::new();
    for results in all.chunk_by(|a, b| a.shard == b.shard) {
        let Some((last, earlier)) = results.split_last() else { continue };
        for part in earlier {
            match not_repeated(part, last).or_else(|| hides_failure(part, last, invocations)) {
                Some(why) => target.problems.push(format!(
                    "{last} is no repetition of run {}: {why} (hint: tell targets apart with --name, --label, or MULTIBEAM_NAME)",
                    part.run
                )),
                None => target.repeats.push(format!("{last} repeats run {}, which {} and does not count", part.run, ended(part))),
            }
        }
        newest.push(last.clone());
    }
    let usual = newest.iter().max_by_key(|part| {
        let agree = newest.iter().filter(|other| other.other_run(part).is_none()).count();
        // One that does not know its specs or its pipeline agrees with those that differ in them.
        let knows_pipeline =
            part.files.record.as_ref().is_some_and(|record| record.pipeline.is_some());
        (part.divided.is_some(), knows_pipeline, agree, part.started.to_unix(), part.run)
    });
    for part in &newest {
        match usual.and_then(|usual| part.other_run(usual)) {
            Some(why) => {
                target.problems.push(format!("{part} does not belong to the others: {why}"))
            }
            None => target.parts.push(part.clone()),
        }
    }
    target
}

/// How far a run had come when its files were copied.
fn progress(part: &Part<'_>) -> impl Ord + use<> {
    let run = part.summary.as_ref().ok().map(|(run, _)| run);
    run.map(|run| (run.resumed.len(), run.ended.map(GoTime::to_unix), run.verdict.is_some()))
}

/// Why the later one of two results for a shard must not replace the earlier one. They could be from two cells of a
/// matrix that have the same name, and then the failures of one would vanish.
fn not_repeated(earlier: &Part<'_>, later: &Part<'_>) -> Option<String> {
    if earlier.run_name != later.run_name {
        return Some(format!("its run has the name {}, not {}", later.run_name, earlier.run_name));
    }
    let ended = earlier.summary.as_ref().ok().and_then(|(run, _)| run.ended);
    let overlap = ended.is_some_and(|ended| ended.cmp_instant(&later.started).is_gt());
    later.other_subject(earlier).or_else(|| overlap.then(|| "both ran at the same time".to_owned()))
}

fn ended(part: &Part<'_>) -> String {
    match part.target().and_then(|target| target.verdict) {
        Some(verdict) => format!("ended as {verdict}"),
        None => "did not end".to_owned(),
    }
}

/// Names the shards of which there is nothing. `all` has the results of all targets.
fn missing(target: &Target<'_>, all: &BTreeMap<(&str, Labels), Vec<Part<'_>>>) -> Option<String> {
    let first = target.parts.first()?;
    let has = |parts: &[Part<'_>], shard| parts.iter().any(|part| part.shard == Some(shard));
    let own = all.get(&(first.name, target.labels.clone()))?;
    let missing: Vec<Shard> =
        Shard::all(first.shard?.count()).filter(|shard| !has(own, *shard)).collect();
    let text = match missing.as_slice() {
        [] => return None,
        [one] => format!("shard {one} is missing"),
        several => format!("shards {} are missing", list(several)),
    };
    // Without a run file, a target is named after the version of its cluster.
    let strays = all.values().filter(|parts| {
        parts.iter().all(|part| part.shard.is_some_and(|shard| missing.contains(&shard)))
    });
    let mut strays = strays.flatten().filter(|stray| stray.labels == target.labels);
    Some(match strays.find_map(|stray| Some((stray, stray.other_subject(first)?))) {
        Some((stray, why)) => {
            format!("{text}, and {stray} belongs to target {}: {why}", stray.name)
        }
        None => text,
    })
}
