//! Decides whether the results of a target qualify for Kubernetes conformance certification. The run summary,
//! `run.json`, the HTML report, and the `bundle` and `verify` commands all show the result of [`verify_certifiability`].

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use multibeam_conformance::catalog::Lists;
use multibeam_conformance::input::{self, InputError};
use multibeam_conformance::log::Component;
use multibeam_conformance::rules::Rule;
use multibeam_conformance::{
    Evidence, Release, Request, Verdict, VerificationReport, claim, verify_with,
};
use multibeam_model::SpecState;
use multibeam_model::outcome;
use multibeam_reader::RunResults;
use multibeam_results::compat::REQUIRED_TESTS_UNKNOWN_NOTE;
use multibeam_results::layout::{JUNIT, LOG, REQUIRED_TESTS};
use multibeam_results::run_json::SpecsJson;
use multibeam_results::{RunJson, TargetJson};
use multibeam_shards::Shard;

use crate::setup::suites::required::required_test_lists;
use crate::support::clock::today;

/// The headlines for the three possible answers.
const CERTIFIABLE_HEADLINE: &str = "the results can be used for certification";
const NOT_CERTIFIABLE_HEADLINE: &str = "the results cannot be used for certification";
const UNKNOWN_HEADLINE: &str = "cannot tell whether the results can be used for certification";

/// A setting of a run that rules out certification, whatever its results are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificationObstacle {
    /// The target is one shard.
    Shard(Shard),
    /// The run had `--repeat`.
    Repeated,
    /// The target had `--skip-idle-waits`, which shortens fixed waits in some specs.
    IdleWaits,
    /// The run repeats the failures of the run with this id.
    Rerun(String),
    /// The mode with this name omits required tests.
    Mode(String),
}

impl CertificationObstacle {
    /// Finds the first setting that rules out certification of a target.
    #[must_use]
    pub fn find(run: &RunJson, target: &TargetJson) -> Option<Self> {
        let mode = run.mode.as_ref().filter(|mode| mode.cannot_certify.is_some());
        (Shard::of(&target.labels).map(Self::Shard))
            .or(run.is_repeated().then_some(Self::Repeated))
            .or(run.skips_idle_waits_in(target).then_some(Self::IdleWaits))
            .or_else(|| run.rerun_of.clone().map(Self::Rerun))
            .or_else(|| mode.map(|mode| Self::Mode(mode.name.clone())))
    }
}

impl fmt::Display for CertificationObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shard(shard) => f.write_str(&shard.warning()),
            Self::Repeated => f.write_str("it runs its specs several times"),
            Self::IdleWaits => f.write_str("it had --skip-idle-waits"),
            Self::Rerun(other) => write!(f, "it repeats the failures of run {other}"),
            Self::Mode(name) => write!(f, "it has the mode {name}"),
        }
    }
}

/// Checks whether a target's log and JUnit file (`evidence`) can be certified. `lists` has the required tests of each
/// release.
#[must_use]
pub fn verify_certifiability(
    run: &RunJson,
    target: &TargetJson,
    evidence: &Evidence,
    request: &Request,
    lists: &Lists,
) -> VerificationReport {
    let mut request = request.clone();
    if claim(evidence, &request).is_none() {
        request.version = suite_release(target);
    }
    let mut verification = verify_with(evidence, &request, lists);
    // A target that did not pass usually fails the file checks too, and the failure must not be reported twice.
    let obstacle = match (CertificationObstacle::find(run, target), target.verdict) {
        (Some(obstacle), _) => Some(obstacle.to_string()),
        _ if !run.asks_for_certificate() && has_mixed_builds(evidence) => {
            Some("its clusters run different builds".to_owned())
        }
        (None, Some(outcome::Verdict::Passed)) => None,
        _ if verification.verdict == Verdict::NotVerified => None,
        (None, Some(verdict)) => Some(format!("its verdict is {verdict}")),
        (None, None) => Some("it has not ended".to_owned()),
    };
    if let Some(obstacle) = obstacle {
        verification.add_violation(Rule::RunDry, obstacle);
    }
    verification
}

/// Whether a log names several versions of the API server. A run that asks for certification refuses such clusters.
fn has_mixed_builds(evidence: &Evidence) -> bool {
    let Some((_, Ok(log))) = &evidence.log else { return false };
    let servers = log.versions.iter().filter(|line| line.component == Component::ApiServer);
    BTreeSet::from_iter(servers.map(|line| &line.version)).len() > 1
}

/// The release of a target's suite.
#[must_use]
pub fn suite_release(target: &TargetJson) -> Option<Release> {
    Release::parse(target.suite.as_ref()?.version.as_deref()?)
}

/// Whether the number that `count_specs` returns exceeds half of the required tests. This distinguishes a conformance
/// run from a smoke test. `None` if the target's release is unknown.
#[must_use]
pub fn covers_most_required_tests(
    target: &TargetJson,
    count_specs: fn(&SpecsJson) -> u32,
    lists: &Lists,
) -> Option<bool> {
    let (specs, minor) = (target.specs.as_ref()?, suite_release(target)?.minor);
    let list = lists.get(minor).or_else(|| lists.get(lists.newest_with_list()))?;
    Some(count_specs(specs) as usize * 2 > list.len().min(specs.total as usize))
}

/// Reads the log, the JUnit file, and any list of required tests from a target's directory.
///
/// # Errors
/// When its log or its JUnit file cannot be read.
pub fn read_evidence(directory: &Path) -> Result<Evidence, InputError> {
    let list = Some(directory.join(REQUIRED_TESTS)).filter(|path| path.is_file());
    let files = [LOG, JUNIT].map(|name| directory.join(name)).into_iter().chain(list);
    let not_found = || InputError::Nothing { path: directory.display().to_string() };
    input::collect(&Vec::from_iter(files))?.pop().ok_or_else(not_found)
}

/// The verification request for commands that have no verification flags.
pub(crate) fn default_verification_request() -> Request {
    Request { today: Some(today()), ..Request::default() }
}

/// Whether one target of a run can be certified.
#[derive(Clone, Debug)]
pub struct CertificationAnswer {
    /// The name of the target.
    pub target: String,
    /// `None` if the target's files cannot be read.
    verification: Option<VerificationReport>,
}

impl CertificationAnswer {
    /// Whether the target can be certified.
    #[must_use]
    pub fn is_certifiable(&self) -> bool {
        self.verification
            .as_ref()
            .is_some_and(|verification| verification.verdict == Verdict::Verified)
    }

    /// The answer in a few words.
    #[must_use]
    pub fn headline(&self) -> &'static str {
        match self.verification.as_ref().map(|verification| verification.verdict) {
            Some(Verdict::Verified) => CERTIFIABLE_HEADLINE,
            Some(Verdict::NotVerified) => NOT_CERTIFIABLE_HEADLINE,
            _ => UNKNOWN_HEADLINE,
        }
    }

    /// The number of required tests that passed and, unless the target is certifiable, the reasons why not.
    #[must_use]
    pub fn details(&self) -> Vec<String> {
        match &self.verification {
            Some(verification) => {
                [vec![verification.describe_passed_tests()], verification.rejection_reasons()]
                    .concat()
            }
            None => vec![format!("its {LOG} or {JUNIT} cannot be read")],
        }
    }
}

/// Whether a run requests certification, or has a target that may qualify for it.
pub(crate) fn is_certification_candidate(run: &RunJson, lists: &Lists) -> bool {
    let may_qualify = |target: &TargetJson| {
        let passed = |specs: &SpecsJson| specs.states.get(&SpecState::Passed).copied().unwrap_or(0);
        target.verdict == Some(outcome::Verdict::Passed)
            && CertificationObstacle::find(run, target).is_none()
            && covers_most_required_tests(target, passed, lists) == Some(true)
    };
    run.asks_for_certificate() || run.targets.iter().any(may_qualify)
}

/// The answers for the finished targets, if the run requests certification or qualifies for it. `precomputed` has the
/// existing results of [`verify_certifiability`], by target index.
pub(crate) fn certification_answers(
    run: &RunJson,
    directory: &Path,
    precomputed: Vec<Option<VerificationReport>>,
) -> Vec<CertificationAnswer> {
    let (lists, request, is_requested) =
        (required_test_lists(), default_verification_request(), run.asks_for_certificate());
    if !is_certification_candidate(run, &lists) {
        return Vec::new();
    }
    let targets = run.targets.iter().zip(precomputed.into_iter().chain(std::iter::repeat(None)));
    let ended_targets =
        targets.filter(|(target, _)| target.suite.is_some() && target.ended.is_some());
    let answers = Vec::from_iter(ended_targets.map(|(target, precomputed)| {
        let verification = precomputed.or_else(|| {
            let evidence = read_evidence(&directory.join(&target.dir)).ok()?;
            Some(verify_certifiability(run, target, &evidence, &request, &lists))
        });
        CertificationAnswer { target: target.name.clone(), verification }
    }));
    if is_requested || answers.iter().any(CertificationAnswer::is_certifiable) {
        answers
    } else {
        Vec::new()
    }
}

/// The answers for the run in a directory. Plugin results do not affect them.
pub(crate) fn read_certification_answers(directory: &Path) -> Vec<CertificationAnswer> {
    let results = RunResults::of(directory);
    results
        .map(|results| certification_answers(&results.summary, directory, Vec::new()))
        .unwrap_or_default()
}

/// Records the answers in a run's summary. Earlier ones are replaced, because a better list of required tests may be
/// available now.
pub(crate) fn record_answers(run: &mut RunJson, directory: &Path) {
    let answers = certification_answers(run, directory, Vec::new());
    run.require_certification_request(!answers.iter().any(CertificationAnswer::is_certifiable));
    run.not_certifiable.retain(|reason| {
        !reason.contains(NOT_CERTIFIABLE_HEADLINE) && !reason.contains(UNKNOWN_HEADLINE)
    });
    run.notes.retain(|note| !note.ends_with(REQUIRED_TESTS_UNKNOWN_NOTE));
    for answer in answers {
        let line = |text: &str| format!("{}: {text}", answer.target);
        // The target may already be listed because of its verdict or a setting.
        if !answer.is_certifiable()
            && !run.not_certifiable.iter().any(|reason| reason.starts_with(&line("")))
        {
            let details = answer.details().join("; ");
            run.not_certifiable.push(line(&format!("{}: {details}", answer.headline())));
        }
        if answer.verification.as_ref().is_some_and(VerificationReport::uses_suite_list) {
            run.notes.push(line(REQUIRED_TESTS_UNKNOWN_NOTE));
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_results::compat::UNCERTIFIED_REASON;

    use super::*;

    #[test]
    fn a_target_of_several_builds_cannot_be_certified() {
        let run =
            RunJson { not_certifiable: vec![UNCERTIFIED_REASON.to_owned()], ..RunJson::default() };
        for (builds, is_mixed) in [(["gke.1", "gke.1"], false), (["gke.1", "gke.2"], true)] {
            let directory = tempfile::tempdir().unwrap();
            let log = builds.map(|build| format!("kube-apiserver version: v1.36.2-{build}\n"));
            std::fs::write(directory.path().join(LOG), log.concat()).unwrap();
            std::fs::write(directory.path().join(JUNIT), "<testsuites/>").unwrap();
            let (evidence, target) =
                (read_evidence(directory.path()).unwrap(), TargetJson::default());
            let verification = verify_certifiability(
                &run,
                &target,
                &evidence,
                &Request::default(),
                &Lists::default(),
            );
            assert_eq!(format!("{verification:?}").contains("run different builds"), is_mixed);
        }
    }
}
