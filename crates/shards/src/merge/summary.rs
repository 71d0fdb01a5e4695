//! `run.json` and `timeline.json` of a merged run.

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use multibeam_model::timeline::Timeline;
use multibeam_results::expected::{Expected, ExpectedTarget};
use multibeam_results::run_json::SpecsJson;
use multibeam_results::{RunJson, TargetJson};
use multibeam_text::{count, list};

use super::compat::merged_remark;
use super::job::Part;
use super::join::Joined;
use super::sort::Target;

/// A merged run, to which the targets are added one by one.
#[derive(Clone, Debug)]
pub struct Summary {
    /// Its `run.json`.
    pub run: RunJson,
    /// Its `timeline.json`.
    pub timeline: Timeline,
    /// Each cluster: the position of its job, its name there, and its name here.
    pub clusters: Vec<(usize, String, String)>,
    has_several_targets: bool,
    /// How many numbers of sessions are taken.
    sessions: u32,
}

/// Gives the things of one part their names in the merged run. Most jobs have the same name for their cluster.
struct Names {
    /// The directory of the target, if there are several.
    before: Option<String>,
    after: String,
    sessions: u32,
    target: usize,
}

impl Summary {
    /// The run with this id that will have these targets; `None` if there are none.
    #[must_use]
    pub fn new(id: &str, targets: &[Target<'_>]) -> Option<Self> {
        let parts = || targets.iter().flat_map(|target| &target.parts);
        let runs = || parts().filter_map(|part| Some(part.summary.as_ref().ok()?.0));
        let first = parts().next()?;
        let started = parts().map(|part| part.started).min_by(GoTime::cmp_instant)?;
        let ends = runs().filter_map(|run| run.ended).chain(parts().map(|part| part.started));
        let mut resumed: Vec<GoTime> = runs().flat_map(|run| run.resumed.clone()).collect();
        resumed.sort_by(GoTime::cmp_instant);
        resumed.dedup();
        let has_suite =
            |run: &&RunJson| !run.targets.iter().all(|target| run.has_only_plugins(target));
        let suites = || runs().filter(has_suite);
        let mode = suites().next().and_then(|run| run.mode.clone());
        let has_one_name = parts().all(|part| part.run_name == first.run_name);
        let run = RunJson {
            multibeam: runs().next().map(|run| run.multibeam.clone()).unwrap_or_default(),
            name: if has_one_name { first.run_name } else { "merged" }.to_owned(),
            mode: mode.filter(|mode| suites().all(|run| run.mode.as_ref() == Some(mode))),
            ended: ends.max_by(GoTime::cmp_instant),
            cancelled_by: runs().find_map(|run| run.cancelled_by.clone()),
            resumed,
            seed: suites().next().map_or(0, |run| run.seed),
            matrix_junit: runs().any(|run| run.matrix_junit),
            ..RunJson::new(id.to_owned(), started)
        };
        let timeline = Timeline { run: id.to_owned(), ..Timeline::default() };
        Some(Self {
            run,
            timeline,
            clusters: Vec::new(),
            has_several_targets: targets.len() > 1,
            sessions: 0,
        })
    }

    /// Adds a target.
    pub fn add(&mut self, target: &Target<'_>, joined: &Joined) {
        let used = Vec::from_iter(joined.used.iter().map(|at| &target.parts[*at]));
        let suite = joined.suite.as_ref();
        let first = used.first().and_then(|part| part.target());
        let mut sum = TargetJson {
            name: target.name.clone(),
            dir: target.dir.clone(),
            labels: target.labels.clone(),
            verdict: Some(joined.verdict),
            cause: (!joined.causes.is_empty()).then(|| joined.causes.join("; ")),
            started: suite.map(|suite| suite.start_time).or_else(|| first?.started),
            ended: suite
                .map(|suite| suite.end_time)
                .or_else(|| first?.ended)
                .filter(|end| !end.is_zero()),
            suite: first.and_then(|target| target.suite.clone()),
            specs: suite.map(|suite| SpecsJson {
                total: u32::try_from(suite.pre_run_stats.total_specs).unwrap_or_default(),
                selected: u32::try_from(suite.pre_run_stats.specs_that_will_run)
                    .unwrap_or_default(),
                not_run: u32::try_from(
                    joined.entries.iter().filter(|entry| entry.substitute.is_some()).count(),
                )
                .unwrap_or(u32::MAX),
                ..SpecsJson::default()
            }),
            ..TargetJson::default()
        };
        let notes = how_sharded(&used).into_iter().chain(target.repeats.iter().cloned());
        self.run.notes.extend(notes.map(|note| format!("{}: {note}", target.name)));
        for part in used {
            let Ok((run, own)) = &part.summary else { continue };
            let names = Names {
                before: self.has_several_targets.then(|| target.dir.clone()),
                after: part
                    .shard
                    .map(|shard| format!("-shard-{}", shard.number()))
                    .unwrap_or_default(),
                sessions: self.sessions,
                target: self.run.targets.len(),
            };
            self.clusters.extend(
                own.clusters.iter().map(|name| (part.job, name.clone(), names.cluster(name))),
            );
            add_up(&mut sum, (*own).clone(), &names);
            self.add_timeline(&sum, part, own, &names);
            self.add_remarks(&sum, run, own, &names);
            self.sessions = sum
                .sessions
                .iter()
                .map(|session| session.session.saturating_add(1))
                .fold(self.sessions, u32::max);
        }
        if joined.verdict != Verdict::Passed {
            self.run.not_certifiable.push(format!("{}: {}", target.name, joined.verdict));
        }
        self.run.verdict = self.run.verdict.max(sum.verdict);
        self.run.targets.push(sum);
    }

    /// Makes the run incomplete if it has another number of targets. Nothing else shows that all jobs of a target
    /// have left nothing.
    pub fn expect_targets(&mut self, expected: usize) -> Option<String> {
        let names = Vec::from_iter(self.run.targets.iter().map(|target| &target.name));
        (names.len() != expected).then_some(())?;
        let problem = format!(
            "expected {}, found {}: {}",
            count(expected, "target"),
            names.len(),
            list(&names)
        );
        Some(self.lacks(problem))
    }

    /// Adds the jobs to the record, and makes the run incomplete if some of its targets have none.
    #[doc(hidden)]
    pub fn expect(&mut self, record: &mut Expected, targets: &[Target<'_>]) -> Option<String> {
        // The names in the merged run may have labels added.
        let parts = || targets.iter().flat_map(|target| &target.parts);
        record.targets.retain(|name, _| parts().all(|part| part.name != name));
        let missing = Vec::from_iter(record.targets.keys().cloned());
        for target in targets {
            let jobs = target.parts.iter().map(|part| part.run.to_owned()).collect();
            record.targets.insert(
                target.name.clone(),
                ExpectedTarget { labels: target.labels.clone(), jobs },
            );
        }
        match missing.as_slice() {
            [] => None,
            [one] => Some(self.lacks(format!("target {one} is missing"))),
            several => Some(self.lacks(format!("targets {} are missing", list(several)))),
        }
    }

    fn lacks(&mut self, problem: String) -> String {
        self.run.not_certifiable.push(problem.clone());
        self.run.notes.push(problem.clone());
        self.run.verdict = self.run.verdict.max(Some(Verdict::Incomplete));
        problem
    }

    fn add_timeline(&mut self, sum: &TargetJson, part: &Part<'_>, own: &TargetJson, names: &Names) {
        let Timeline { planned, lost_attempts, troubles, .. } = part.files.timeline.clone();
        let later = own.started.zip(sum.started).map_or(0, |(own, first)| own.since(&first));
        let later = u32::try_from(later / 1_000_000).unwrap_or(u32::MAX);
        for mut span in planned.into_iter().filter(|span| span.target == own.name) {
            (span.target, span.cluster) = (sum.name.clone(), names.cluster(&span.cluster));
            (span.from_ms, span.to_ms) =
                (span.from_ms.saturating_add(later), span.to_ms.saturating_add(later));
            self.timeline.planned.push(span);
        }
        for lost in &own.lost_attempts {
            let loss = lost_attempts.get(&lost.attempt);
            self.timeline
                .lost_attempts
                .extend(loss.map(|loss| (names.attempt(&lost.attempt), *loss)));
        }
        for mut trouble in
            troubles.into_iter().filter(|trouble| own.clusters.contains(&trouble.cluster))
        {
            trouble.cluster = names.cluster(&trouble.cluster);
            self.timeline.troubles.push(trouble);
        }
    }

    /// Takes over what a run says about itself and about one of its targets, except how that ended.
    fn add_remarks(&mut self, sum: &TargetJson, run: &RunJson, own: &TargetJson, names: &Names) {
        let renamed = |line: &String| merged_remark(line, run, own, &sum.name);
        for (from, to) in [
            (&run.notes, &mut self.run.notes),
            (&run.not_certifiable, &mut self.run.not_certifiable),
        ] {
            for line in from.iter().filter_map(renamed) {
                if !to.contains(&line) {
                    to.push(line);
                }
            }
        }
        for mut cleaned in
            run.cleaned.iter().filter(|cleaned| own.clusters.contains(&cleaned.cluster)).cloned()
        {
            cleaned.cluster = names.cluster(&cleaned.cluster);
            self.run.cleaned.push(cleaned);
        }
    }
}

/// Says that a target was sharded, and in what its shards differ.
fn how_sharded(used: &[&Part<'_>]) -> Vec<String> {
    let Some(shard) = used.first().and_then(|part| part.shard) else { return Vec::new() };
    let jobs = count(shard.count() as usize, "job");
    let mut notes = vec![format!("it was sharded over {jobs}, and merged from {}", list(used))];
    let arguments = Vec::from_iter(
        used.iter().filter_map(|part| Some(&part.target()?.suite.as_ref()?.arguments)),
    );
    for (part, own) in used.iter().zip(&arguments).skip(1).filter(|(_, own)| **own != arguments[0])
    {
        let only = |of: &[String], not: &[String]| match Vec::from_iter(
            of.iter().filter(|name| !not.contains(name)),
        ) {
            none if none.is_empty() => "none".to_owned(),
            some => list(&some),
        };
        let (own, first) = (only(own, arguments[0]), only(arguments[0], own));
        notes.push(format!("{part} had other arguments: {own} instead of {first}"));
    }
    notes
}

/// Adds the summary of one part to that of its target.
fn add_up(sum: &mut TargetJson, mut own: TargetJson, names: &Names) {
    if let Some((sum, own)) = sum.specs.as_mut().zip(own.specs) {
        for (state, number) in own.states {
            let sum = sum.states.entry(state).or_default();
            *sum = sum.saturating_add(number);
        }
        sum.lost = sum.lost.saturating_add(own.lost);
        sum.not_run = sum.not_run.saturating_add(own.not_run);
        sum.failed_suite_nodes = sum.failed_suite_nodes.saturating_add(own.failed_suite_nodes);
    }
    let clusters = (own.clusters.iter_mut())
        .chain(own.sessions.iter_mut().map(|session| &mut session.cluster))
        .chain(own.lost_attempts.iter_mut().filter_map(|lost| lost.cluster.as_mut()))
        .chain(own.failed_processes.iter_mut().map(|failed| &mut failed.cluster))
        .chain(own.refused_workers.iter_mut().map(|refused| &mut refused.cluster))
        .chain(own.cut_output.iter_mut().map(|cut| &mut cut.cluster));
    clusters.for_each(|name| *name = names.cluster(name));
    let processes = (own.lost_attempts.iter_mut().map(|lost| &mut lost.process))
        .chain(own.failed_processes.iter_mut().map(|failed| &mut failed.process))
        .chain(own.cut_output.iter_mut().map(|cut| &mut cut.process));
    processes.for_each(|name| *name = names.process(name).unwrap_or_else(|| name.clone()));
    own.sessions
        .iter_mut()
        .for_each(|session| session.session = session.session.saturating_add(names.sessions));
    own.lost_attempts.iter_mut().for_each(|lost| lost.attempt = names.attempt(&lost.attempt));
    sum.clusters.extend(own.clusters);
    sum.failures.extend(own.failures);
    sum.sessions.extend(own.sessions);
    sum.lost_attempts.extend(own.lost_attempts);
    sum.failed_processes.extend(own.failed_processes);
    sum.refused_workers.extend(own.refused_workers);
    sum.cut_output.extend(own.cut_output);
}

impl Names {
    fn cluster(&self, name: &str) -> String {
        // The cluster of a cell is often named after it.
        match self.before.as_deref().filter(|target| *target != name) {
            Some(target) if target.ends_with(&format!("-{name}")) => {
                format!("{target}{}", self.after)
            }
            Some(target) => format!("{target}-{name}{}", self.after),
            None => format!("{name}{}", self.after),
        }
    }

    /// A name such as `s0p3`.
    fn process(&self, name: &str) -> Option<String> {
        let (session, rest) = name.strip_prefix('s')?.split_once('p')?;
        Some(format!("s{}p{rest}", session.parse::<u32>().ok()?.saturating_add(self.sessions)))
    }

    /// A name such as `t0g12#1`.
    fn attempt(&self, name: &str) -> String {
        name.split_once('g')
            .map_or_else(|| name.to_owned(), |(_, rest)| format!("t{}g{rest}", self.target))
    }
}
