//! Builds `run.json` and `timeline.json` of a run that is merged from several CI jobs. A *part* is one job's results
//! for one target.

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use multibeam_model::timeline::Timeline;
use multibeam_run_format::cause::RecordedCause;
use multibeam_run_format::expected::{ExpectedResults, ExpectedTarget};
use multibeam_run_format::run_json::SpecsJson;
use multibeam_run_format::summary::HaltCause;
use multibeam_run_format::summary::Interruption;
use multibeam_run_format::{Remark, RemarkKind, RunJson, TargetJson};
use multibeam_text::{count, join_with_and};

use super::grouping::MergedTarget;
use super::job::Part;
use super::join::JoinedReport;

/// A merged run, to which the targets are added one by one.
#[derive(Clone, Debug)]
pub struct MergedSummary {
    /// The content of `run.json`.
    pub run: RunJson,
    /// The content of `timeline.json`.
    pub timeline: Timeline,
    /// For each cluster: the index of its job, its name in that job, and its name in the merged run.
    pub clusters: Vec<(usize, String, String)>,
    has_several_targets: bool,
    /// The first unused session number. A session is one Ginkgo run on one cluster.
    next_session: u32,
}

/// Renames a part's clusters, processes, and attempts to be unique in the merged run. This is needed because separate
/// CI jobs usually give their clusters the same name.
struct PartRenamer {
    /// The prefix for cluster names: the target's directory name if the run has several targets.
    prefix: Option<String>,
    suffix: String,
    session_offset: u32,
    target_index: usize,
}

impl MergedSummary {
    /// Starts the summary of the merged run `id`; `None` if `targets` have no parts.
    pub fn new(id: &str, targets: &[MergedTarget<'_>]) -> Option<Self> {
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
            next_session: 0,
        })
    }

    /// Adds a target.
    pub fn add(&mut self, target: &MergedTarget<'_>, joined: &JoinedReport) {
        let used: Vec<_> = joined.used.iter().map(|index| &target.parts[*index]).collect();
        let suite = joined.suite.as_ref();
        let first = used.first().and_then(|part| part.target_summary());
        // As in any run, a target that a stop has interrupted has not ended.
        let was_stopped =
            used.iter().filter_map(|part| part.summary.as_ref().ok()).any(|(run, source)| {
                Interruption::from_run_json(run, source).may_have_occurred()
                    && run.cancelled_by.is_none()
            });
        let mut merged = TargetJson {
            name: target.name.clone(),
            dir: target.dir.clone(),
            labels: target.labels.clone(),
            verdict: Some(joined.verdict),
            cause: (!joined.causes.is_empty())
                .then(|| HaltCause::described(joined.causes.join("; "))),
            started: suite.map(|suite| suite.start_time).or_else(|| first?.started),
            ended: suite
                .map(|suite| suite.end_time)
                .or_else(|| first?.ended)
                .filter(|end| !end.is_zero() && !was_stopped),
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
        let notes = sharding_notes(&used).into_iter().chain(target.repeats.iter().cloned());
        self.run.notes.extend(notes.map(|note| Remark::new(note).about(&target.name)));
        for (number, part) in used.into_iter().enumerate() {
            let Ok((run, source)) = &part.summary else { continue };
            let renamer = PartRenamer {
                prefix: self.has_several_targets.then(|| target.dir.clone()),
                suffix: part
                    .shard
                    .map(|shard| format!("-shard-{}", shard.number()))
                    .unwrap_or_default(),
                session_offset: self.next_session,
                target_index: self.run.targets.len(),
            };
            self.clusters.extend(
                source.clusters.iter().map(|name| (part.job, name.clone(), renamer.cluster(name))),
            );
            let mut own = (*source).clone();
            own.sessions.iter_mut().for_each(|session| session.job = Some(number));
            add_part(&mut merged, own, &renamer);
            // The job's evidence may not have been kept.
            self.run.causes.extend(run.causes.iter().filter_map(|recorded| {
                let only_target = (run.targets.len() == 1).then_some(&recorded.specs);
                let specs = recorded.targets.get(&source.name).or(only_target)?.clone();
                let targets = [(merged.name.clone(), specs.clone())].into();
                Some(RecordedCause { cause: recorded.cause.clone(), specs, targets })
            }));
            self.add_timeline(&merged, part, source, &renamer);
            self.add_notes(&merged, run, source, &renamer);
            self.next_session = merged
                .sessions
                .iter()
                .map(|session| session.session.saturating_add(1))
                .fold(self.next_session, u32::max);
        }
        if joined.verdict != Verdict::Passed {
            self.run
                .not_certifiable
                .push(Remark::not_passed(Some(joined.verdict)).about(&target.name));
        }
        self.run.verdict = self.run.verdict.max(merged.verdict);
        self.run.targets.push(merged);
    }

    /// Marks the run as incomplete unless it has `expected` targets, and returns the problem. Without this check, a
    /// target would go unnoticed if none of its jobs left any results.
    pub fn check_target_count(&mut self, expected: usize) -> Option<String> {
        let names: Vec<_> = self.run.targets.iter().map(|target| &target.name).collect();
        (names.len() != expected).then_some(())?;
        let problem = format!(
            "expected {}, found {}: {}",
            count(expected, "target"),
            names.len(),
            join_with_and(&names)
        );
        Some(self.mark_incomplete(problem))
    }

    /// Records which jobs contributed to each target. If an expected target has no job, marks the run incomplete and
    /// returns the problem.
    pub fn check_expected_targets(
        &mut self,
        record: &mut ExpectedResults,
        targets: &[MergedTarget<'_>],
    ) -> Option<String> {
        // Compare with each part's original target name, because label values may have been appended to the merged
        // target's name.
        let parts = || targets.iter().flat_map(|target| &target.parts);
        record.targets.retain(|name, _| parts().all(|part| part.target_name != name));
        let missing: Vec<_> = record.targets.keys().cloned().collect();
        for target in targets {
            let jobs = target.parts.iter().map(|part| part.run.to_owned()).collect();
            record.targets.insert(
                target.name.clone(),
                ExpectedTarget { labels: target.labels.clone(), merged_run_ids: jobs },
            );
        }
        match missing.as_slice() {
            [] => None,
            [single] => Some(self.mark_incomplete(format!("target {single} is missing"))),
            several => Some(
                self.mark_incomplete(format!("targets {} are missing", join_with_and(several))),
            ),
        }
    }

    /// Marks the run as incomplete for this problem, and returns it.
    pub fn mark_incomplete(&mut self, problem: String) -> String {
        self.run.not_certifiable.push(Remark::incomplete(&problem));
        self.run.notes.push(Remark::incomplete(&problem));
        self.run.verdict = self.run.verdict.max(Some(Verdict::Incomplete));
        problem
    }

    /// Copies a part's planned schedule, lost attempts, and incidents into the merged timeline. Planned times are
    /// shifted to be relative to the start of the merged target.
    fn add_timeline(
        &mut self,
        merged: &TargetJson,
        part: &Part<'_>,
        source: &TargetJson,
        renamer: &PartRenamer,
    ) {
        let Timeline { planned, lost_attempts, troubles: incidents, .. } =
            part.job_files.timeline.clone();
        let offset =
            source.started.zip(merged.started).map_or(0, |(source, first)| source.since(&first));
        let offset = u32::try_from(offset / 1_000_000).unwrap_or(u32::MAX);
        for mut span in planned.into_iter().filter(|span| span.target == source.name) {
            span.target = merged.name.clone();
            span.cluster = renamer.cluster(&span.cluster);
            span.from_ms = span.from_ms.saturating_add(offset);
            span.to_ms = span.to_ms.saturating_add(offset);
            self.timeline.planned.push(span);
        }
        for lost in &source.lost_attempts {
            let loss = lost_attempts.get(&lost.attempt);
            self.timeline
                .lost_attempts
                .extend(loss.map(|loss| (renamer.attempt(&lost.attempt), *loss)));
        }
        for mut incident in
            incidents.into_iter().filter(|incident| source.clusters.contains(&incident.cluster))
        {
            incident.cluster = renamer.cluster(&incident.cluster);
            self.timeline.troubles.push(incident);
        }
    }

    /// Copies a job's notes about its run and about the target `source`, except notes about that target's verdict. Also
    /// copies the records of what was cleaned up in the target's clusters.
    fn add_notes(
        &mut self,
        merged: &TargetJson,
        run: &RunJson,
        source: &TargetJson,
        renamer: &PartRenamer,
    ) {
        let renamed = |remark: &Remark| {
            if remark.target.is_some() && !remark.is_about(source) {
                return None;
            }
            match remark.kind {
                RemarkKind::NotPassed | RemarkKind::Shard if remark.target.is_some() => None,
                kind if kind == RemarkKind::OnlyPlugins || remark.target.is_some() => {
                    Some(remark.clone().about(&merged.name))
                }
                _ => Some(remark.clone()),
            }
        };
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
            run.cleaned.iter().filter(|cleaned| source.clusters.contains(&cleaned.cluster)).cloned()
        {
            cleaned.cluster = renamer.cluster(&cleaned.cluster);
            self.run.cleaned.push(cleaned);
        }
    }
}

/// Returns notes for `run.json` that say that a target was sharded, and how the arguments of its shards differ.
fn sharding_notes(used: &[&Part<'_>]) -> Vec<String> {
    let Some(shard) = used.first().and_then(|part| part.shard) else { return Vec::new() };
    let jobs = count(shard.count() as usize, "job");
    let mut notes =
        vec![format!("it was sharded over {jobs}, and merged from {}", join_with_and(used))];
    let arguments: Vec<_> = used
        .iter()
        .filter_map(|part| Some(&part.target_summary()?.suite.as_ref()?.arguments))
        .collect();
    for (part, part_args) in
        used.iter().zip(&arguments).skip(1).filter(|(_, part_args)| **part_args != arguments[0])
    {
        let difference = |args: &[String], excluded: &[String]| match args
            .iter()
            .filter(|name| !excluded.contains(name))
            .collect::<Vec<_>>()
        {
            none if none.is_empty() => "none".to_owned(),
            some => join_with_and(&some),
        };
        let first = difference(arguments[0], part_args);
        let part_args = difference(part_args, arguments[0]);
        notes.push(format!("{part} had other arguments: {part_args} instead of {first}"));
    }
    notes
}

/// Adds the summary of one part to that of its target.
fn add_part(merged: &mut TargetJson, mut source: TargetJson, renamer: &PartRenamer) {
    if let Some((merged, source)) = merged.specs.as_mut().zip(source.specs) {
        for (state, number) in source.states {
            let merged = merged.states.entry(state).or_default();
            *merged = merged.saturating_add(number);
        }
        merged.lost = merged.lost.saturating_add(source.lost);
        merged.not_run = merged.not_run.saturating_add(source.not_run);
        merged.failed_suite_nodes =
            merged.failed_suite_nodes.saturating_add(source.failed_suite_nodes);
    }
    let clusters = (source.clusters.iter_mut())
        .chain(source.sessions.iter_mut().map(|session| &mut session.cluster))
        .chain(source.lost_attempts.iter_mut().filter_map(|lost| lost.cluster.as_mut()))
        .chain(source.failed_processes.iter_mut().map(|failed| &mut failed.cluster))
        .chain(source.refused_workers.iter_mut().map(|refused| &mut refused.cluster))
        .chain(source.cut_output.iter_mut().map(|cut| &mut cut.cluster));
    clusters.for_each(|name| *name = renamer.cluster(name));
    let processes = (source.lost_attempts.iter_mut().map(|lost| &mut lost.process))
        .chain(source.failed_processes.iter_mut().map(|failed| &mut failed.process))
        .chain(source.cut_output.iter_mut().map(|cut| &mut cut.process));
    processes.for_each(|name| *name = renamer.process(name).unwrap_or_else(|| name.clone()));
    source.sessions.iter_mut().for_each(|session| {
        session.session = session.session.saturating_add(renamer.session_offset)
    });
    source.lost_attempts.iter_mut().for_each(|lost| lost.attempt = renamer.attempt(&lost.attempt));
    merged.clusters.extend(source.clusters);
    merged.failures.extend(source.failures);
    merged.sessions.extend(source.sessions);
    merged.lost_attempts.extend(source.lost_attempts);
    merged.failed_nodes.extend(source.failed_nodes);
    merged.failed_processes.extend(source.failed_processes);
    merged.refused_workers.extend(source.refused_workers);
    merged.cut_output.extend(source.cut_output);
}

impl PartRenamer {
    fn cluster(&self, name: &str) -> String {
        // In a CI matrix, a cluster often has the same name as its target, or the end of that name. Do not repeat the
        // name in that case.
        match self.prefix.as_deref().filter(|target| *target != name) {
            Some(target) if target.ends_with(&format!("-{name}")) => {
                format!("{target}{}", self.suffix)
            }
            Some(target) => format!("{target}-{name}{}", self.suffix),
            None => format!("{name}{}", self.suffix),
        }
    }

    /// Renumbers the session in a process name such as `s0p3` (session 0, process 3).
    fn process(&self, name: &str) -> Option<String> {
        let (session, process_number) = name.strip_prefix('s')?.split_once('p')?;
        Some(format!(
            "s{}p{process_number}",
            session.parse::<u32>().ok()?.saturating_add(self.session_offset)
        ))
    }

    /// Replaces the target index in an attempt name such as `t0g12#1` (target 0, spec group 12, attempt 1).
    fn attempt(&self, name: &str) -> String {
        name.split_once('g').map_or_else(
            || name.to_owned(),
            |(_, group_and_attempt)| format!("t{}g{group_and_attempt}", self.target_index),
        )
    }
}
