//! Decides whether the results of a target qualify for Kubernetes conformance certification. The run summary,
//! `run.json`, the HTML report, and the `bundle` and `verify` commands all show the result of [`verify_certifiability`].

pub(crate) mod fetched;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use multibeam_conformance::catalog::{KnownCatalogs, OFFICIAL_LIST_HINT};
use multibeam_conformance::input::{self, InputError};
use multibeam_conformance::log::Component;
use multibeam_conformance::rules::Rule;
use multibeam_conformance::{
    Evidence, Release, Request, Verdict, VerificationReport, claimed_release, verify_with,
};
use multibeam_html_report::findings::CertificationAnswer;
use multibeam_html_report::input::ConformanceAnswer;
use multibeam_model::tested_clusters::SEVERAL_BUILDS_REASON;
use multibeam_model::{SpecState, outcome};
use multibeam_run_format::layout::{E2E_LOG, JUNIT, REQUIRED_TESTS};
use multibeam_run_format::run_json::SpecsJson;
use multibeam_run_format::{Remark, RemarkKind, RunJson, TargetJson};
use multibeam_shards::Shard;
use multibeam_support::cache;
use multibeam_support::clock::today;

/// A setting of a run that rules out certification, whatever its results are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificationObstacle {
    /// The target is one shard.
    Shard(Shard),
    /// The run had `--repeat`.
    Repeated,
    /// The target had `--skip-idle-waits`, which shortens fixed waits in some specs.
    SkippedIdleWaits,
    /// The run repeats the failures of the run with this id.
    Rerun(String),
    /// The mode with this name omits required tests.
    Mode(String),
}

impl CertificationObstacle {
    /// Finds the first setting that rules out certification of a target.
    pub fn find(run: &RunJson, target: &TargetJson) -> Option<Self> {
        let mode = run.mode.as_ref().filter(|mode| mode.cannot_certify.is_some());
        (Shard::from_labels(&target.labels).map(Self::Shard))
            .or(run.is_repeated().then_some(Self::Repeated))
            .or(run.skips_idle_waits_in(target).then_some(Self::SkippedIdleWaits))
            .or_else(|| run.rerun_of.clone().map(Self::Rerun))
            .or_else(|| mode.map(|mode| Self::Mode(mode.name.clone())))
    }

    fn rule(&self) -> Rule {
        match self {
            Self::Shard(_) => Rule::RunShard,
            Self::Repeated | Self::Rerun(_) => Rule::RunRepeat,
            Self::SkippedIdleWaits | Self::Mode(_) => Rule::RunDry,
        }
    }
}

impl fmt::Display for CertificationObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shard(shard) => Remark::shard(shard).fmt(f),
            Self::Repeated => f.write_str("it runs its specs several times"),
            Self::SkippedIdleWaits => f.write_str("it had --skip-idle-waits"),
            Self::Rerun(other) => write!(f, "it repeats the failures of run {other}"),
            Self::Mode(name) => write!(f, "it has the mode {name}"),
        }
    }
}

/// Checks whether a target's log and JUnit file (`evidence`) can be certified. `required_lists` has the required tests
/// of each release.
pub fn verify_certifiability(
    run: &RunJson,
    target: &TargetJson,
    evidence: &Evidence,
    request: &Request,
    required_lists: &KnownCatalogs,
) -> VerificationReport {
    let mut request = request.clone();
    if claimed_release(evidence, &request).is_none() {
        request.version = suite_release(target);
    }
    let mut verification = verify_with(evidence, &request, required_lists);
    // If the target did not pass, `verify_with` has usually rejected its files already. Add the target's verdict as an
    // obstacle only if it has not, so that the failure is reported once.
    let obstacle = if let Some(obstacle) = CertificationObstacle::find(run, target) {
        Some((obstacle.rule(), obstacle.to_string()))
    } else if has_mixed_builds(evidence) {
        Some((Rule::RunBuilds, SEVERAL_BUILDS_REASON.to_owned()))
    } else if has_programmatic_focus(evidence) {
        Some((Rule::RunDry, "its suite focuses specs itself".to_owned()))
    } else if verification.verdict == Verdict::NotVerified {
        None
    } else {
        match target.verdict {
            Some(outcome::Verdict::Passed) => None,
            Some(verdict) => Some((Rule::RunDry, format!("its verdict is {verdict}"))),
            None => Some((Rule::RunDry, "it has not ended".to_owned())),
        }
    };
    if let Some((rule, message)) = obstacle {
        verification.add_violation(rule, message);
    }
    verification
}

fn has_programmatic_focus(evidence: &Evidence) -> bool {
    let focus =
        evidence.parsed_junit().and_then(|(_, junit)| junit.property("SuiteHasProgrammaticFocus"));
    focus.is_some_and(|(value, _)| value == "true")
}

/// Whether the log names several versions of the API server. The ledger knows more, but not about runs of earlier
/// releases, or about the other jobs of a merge.
fn has_mixed_builds(evidence: &Evidence) -> bool {
    let Some((_, Ok(log))) = &evidence.log else { return false };
    let servers = log.versions.iter().filter(|line| line.component == Component::ApiServer);
    servers.map(|line| &line.version).collect::<BTreeSet<_>>().len() > 1
}

/// The release of a target's suite.
pub fn suite_release(target: &TargetJson) -> Option<Release> {
    Release::parse(target.suite.as_ref()?.version.as_deref()?)
}

/// Whether a target covers more than half of the required tests, which distinguishes a conformance run from a smoke
/// test. `count_specs` chooses which specs count, such as the passed ones. `None` if the target's release is unknown.
pub fn covers_most_required_tests(
    target: &TargetJson,
    count_specs: fn(&SpecsJson) -> u32,
    required_lists: &KnownCatalogs,
) -> Option<bool> {
    let specs = target.specs.as_ref()?;
    let minor = suite_release(target)?.minor;
    let list = required_lists
        .get(minor)
        .or_else(|| required_lists.get(required_lists.newest_with_list()))?;
    Some(count_specs(specs) as usize * 2 > list.len().min(specs.total as usize))
}

/// Reads the log, the JUnit file, and any list of required tests from a target's directory.
///
/// # Errors
/// When its log or its JUnit file cannot be read.
pub fn read_certification_files(directory: &Path) -> Result<Evidence, InputError> {
    let list = Some(directory.join(REQUIRED_TESTS)).filter(|path| path.is_file());
    let files: Vec<_> =
        [E2E_LOG, JUNIT].map(|name| directory.join(name)).into_iter().chain(list).collect();
    let not_found = || InputError::Nothing { path: directory.display().to_string() };
    input::collect(&files)?.pop().ok_or_else(not_found)
}

/// The verification request for commands that have no verification flags.
pub fn default_verification_request() -> Request {
    Request { today: Some(today()), ..Request::default() }
}

/// The answer that a verdict of `verify` gives.
pub(crate) fn conformance_answer(verdict: Verdict) -> ConformanceAnswer {
    match verdict {
        Verdict::Verified => ConformanceAnswer::Yes,
        Verdict::CouldNotTell => ConformanceAnswer::Unknown,
        Verdict::NotVerified => ConformanceAnswer::No,
    }
}

/// The answer for a target. `verification` is `None` if its files cannot be read.
fn answer_for(
    target: &TargetJson,
    verification: Option<VerificationReport>,
) -> CertificationAnswer {
    let target = target.name.clone();
    let Some(verification) = verification else {
        let details = vec![format!("its {E2E_LOG} or {JUNIT} cannot be read")];
        return CertificationAnswer {
            target,
            answer: ConformanceAnswer::Unknown,
            details,
            uses_suite_list: false,
        };
    };
    CertificationAnswer {
        target,
        answer: conformance_answer(verification.verdict),
        details: [vec![verification.describe_passed_tests()], verification.rejection_reasons()]
            .concat(),
        uses_suite_list: verification.uses_suite_list(),
    }
}

/// Whether a run requests certification, or has a target that may qualify for it.
pub(crate) fn is_certification_candidate(run: &RunJson, required_lists: &KnownCatalogs) -> bool {
    let may_qualify = |target: &TargetJson| {
        let passed = |specs: &SpecsJson| specs.states.get(&SpecState::Passed).copied().unwrap_or(0);
        target.verdict == Some(outcome::Verdict::Passed)
            && CertificationObstacle::find(run, target).is_none()
            && covers_most_required_tests(target, passed, required_lists) == Some(true)
    };
    run.requests_certification() || run.targets.iter().any(may_qualify)
}

/// Determines for each finished target whether it can be certified. Returns an empty list unless the run requests
/// certification or a target is certifiable. `precomputed` has existing results of [`verify_certifiability`], by target
/// index.
pub(crate) fn certification_answers(
    run: &RunJson,
    directory: &Path,
    precomputed: Vec<Option<VerificationReport>>,
) -> Vec<CertificationAnswer> {
    let required_lists = required_test_lists();
    if !is_certification_candidate(run, &required_lists) {
        return Vec::new();
    }
    let targets = run.targets.iter().zip(precomputed.into_iter().chain(std::iter::repeat(None)));
    let ended_targets =
        targets.filter(|(target, _)| target.suite.is_some() && target.ended.is_some());
    let answers: Vec<_> = ended_targets
        .map(|(target, precomputed)| {
            let verification =
                precomputed.or_else(|| verify_target(run, target, directory, &required_lists));
            answer_for(target, verification)
        })
        .collect();
    if run.requests_certification() || answers.iter().any(CertificationAnswer::is_certifiable) {
        answers
    } else {
        Vec::new()
    }
}

/// Verifies a target's files below the run's `directory`. `None` if they cannot be read.
fn verify_target(
    run: &RunJson,
    target: &TargetJson,
    directory: &Path,
    required_lists: &KnownCatalogs,
) -> Option<VerificationReport> {
    let evidence = read_certification_files(&directory.join(&target.dir)).ok()?;
    Some(verify_certifiability(
        run,
        target,
        &evidence,
        &default_verification_request(),
        required_lists,
    ))
}

/// Records in a run's summary which targets cannot be certified, and why. Reasons from an earlier call are replaced,
/// because a more accurate list of required tests may be available now.
pub fn record_certification_answers(run: &mut RunJson, directory: &Path) {
    let answers = certification_answers(run, directory, Vec::new());
    record_answers(run, answers);
}

fn record_answers(run: &mut RunJson, answers: Vec<CertificationAnswer>) {
    run.require_certification_request(!answers.iter().any(CertificationAnswer::is_certifiable));
    run.notes.retain(|note| note.kind != RemarkKind::RequiredTestsUnknown);
    for answer in answers {
        // A verdict or a setting of the target is a reason that stays. Otherwise the answer is the only reason.
        let target = run.targets.iter().find(|target| target.name == answer.target);
        if let Some(target) = target.filter(|target| !has_fixed_obstacle(run, target)) {
            run.not_certifiable.retain(|reason| !reason.is_about(target));
            let reason = format!("{}: {}", answer.headline(), answer.details.join("; "));
            if !answer.is_certifiable() {
                run.not_certifiable.push(Remark::new(reason).about(&target.name));
            }
        }
        if answer.uses_suite_list {
            run.notes
                .push(Remark::required_tests_unknown(OFFICIAL_LIST_HINT).about(&answer.target));
        }
    }
}

/// Whether `run.json` names an obstacle of this target that no list of required tests can remove.
fn has_fixed_obstacle(run: &RunJson, target: &TargetJson) -> bool {
    target.verdict != Some(outcome::Verdict::Passed)
        || Shard::from_labels(&target.labels).is_some()
        || run.skips_idle_waits_in(target)
}

/// The built-in and cached lists of required tests.
pub fn required_test_lists() -> KnownCatalogs {
    cache::directory_for_reading().map(|cache| KnownCatalogs::in_cache(&cache)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_of_several_builds_cannot_be_certified() {
        let run = RunJson::default();
        for (builds, is_mixed) in [(["gke.1", "gke.1"], false), (["gke.1", "gke.2"], true)] {
            let directory = tempfile::tempdir().unwrap();
            let log = builds.map(|build| format!("kube-apiserver version: v1.36.2-{build}\n"));
            std::fs::write(directory.path().join(E2E_LOG), log.concat()).unwrap();
            std::fs::write(directory.path().join(JUNIT), "<testsuites/>").unwrap();
            let (evidence, target) =
                (read_certification_files(directory.path()).unwrap(), TargetJson::default());
            let verification = verify_certifiability(
                &run,
                &target,
                &evidence,
                &Request::default(),
                &KnownCatalogs::default(),
            );
            assert_eq!(format!("{verification:?}").contains(SEVERAL_BUILDS_REASON), is_mixed);
        }
    }
}
