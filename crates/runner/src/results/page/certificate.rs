//! Whether results prove conformance, as `multibeam verify` says it.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_conformance::catalog::Test;
use multibeam_conformance::rules::{Level, Outcome, Rule, Status};
use multibeam_conformance::{Checked, Evidence, Verdict, verify_with};
use multibeam_model::spec_text::squeeze;
use multibeam_report::input::{Answer, Certificate, Listed, Problem};
use multibeam_results::layout::{JUNIT, LOG};
use multibeam_results::{RunJson, TargetJson};

use crate::results::certification::{evidence, judge, plain_request};
use crate::setup::suites::required::known;
use crate::support::error::Error;

/// What a target's results prove, for the page and in full; `None` if no conformance test ran.
pub(super) fn certificate(
    run: &RunJson,
    target: &TargetJson,
    directory: &Path,
) -> Result<Option<(Certificate, Checked)>, Error> {
    let place = directory.join(&target.dir);
    if !place.join(LOG).exists() || !place.join(JUNIT).exists() {
        return Ok(None);
    }
    let evidence = Some(evidence(&place)?).filter(is_about_conformance);
    Ok(evidence.map(|evidence| {
        let checked = judge(run, target, &evidence, &plain_request(), &known());
        (certificate_of(&evidence, &checked), checked)
    }))
}

/// What the results of another tool prove, and the list of required tests for that.
pub(super) fn verified(evidence: &Evidence) -> (Certificate, String) {
    let checked = verify_with(evidence, &plain_request(), &known());
    (certificate_of(evidence, &checked), checked.list().unwrap_or_default())
}

/// Whether a conformance test ran. A file that cannot be read could have some.
fn is_about_conformance(evidence: &Evidence) -> bool {
    match &evidence.junit {
        Some((_, Ok(junit))) => {
            junit.cases.iter().any(|case| case.is_conformance() && case.state.ran())
        }
        Some((_, Err(_))) => true,
        None => false,
    }
}

fn certificate_of(evidence: &Evidence, checked: &Checked) -> Certificate {
    let mut problems: Vec<Problem> = checked.outcomes.iter().filter_map(problem).collect();
    problems.sort_by_key(|problem| !problem.counts);
    Certificate {
        answer: match checked.verdict {
            Verdict::Verified => Answer::Yes,
            Verdict::CouldNotTell => Answer::Unknown,
            Verdict::NotVerified => Answer::No,
        },
        release: checked.claim.map(|claim| claim.minor.to_string()).unwrap_or_default(),
        required: checked.required,
        passed: checked.passed,
        problems,
        listed: listed(evidence, checked),
    }
}

/// What the list beside the results says about its tests, or else the known one of their release.
fn listed(evidence: &Evidence, checked: &Checked) -> BTreeMap<String, Listed> {
    let of_release = || known().get(checked.claim?.minor);
    let Some(list) = evidence.read_required().cloned().or_else(of_release) else {
        return BTreeMap::new();
    };
    let entry = |test: &Test| Listed {
        since: test.promoted().map(|minor| minor.to_string()).unwrap_or_default(),
        description: list.description(test).to_owned(),
    };
    list.tests().map(|test| (squeeze(&test.text), entry(test))).collect()
}

fn problem(outcome: &Outcome) -> Option<Problem> {
    let info = outcome.rule.info();
    let findings: Vec<String> = match &outcome.status {
        Status::Broken(found) => {
            found.iter().map(|finding| name(&finding.message).to_owned()).collect()
        }
        Status::CouldNotTell(reason) => vec![reason.clone()],
        Status::Holds | Status::NotChecked(_) => return None,
    };
    let title = match outcome.rule {
        Rule::TestsRequired if outcome.findings().is_empty() => "The required tests are unknown",
        Rule::TestsRequired => "Required tests are missing",
        Rule::TestsSkipped => "Required tests were skipped",
        Rule::TestsPassed => "Conformance tests failed",
        _ => "",
    };
    Some(Problem {
        title: if title.is_empty() {
            format!("Requirement not met: {}", info.title)
        } else {
            title.to_owned()
        },
        advice: info.advice.to_owned(),
        counts: info.level == Level::Error,
        findings,
    })
}

/// The name of the test in a finding, which begins with what is wrong with it.
fn name(finding: &str) -> &str {
    let words = ["missing: ", "skipped: ", "failed: ", "error: "];
    words.iter().find_map(|word| finding.strip_prefix(word)).unwrap_or(finding)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_about_tests_are_their_names() {
        assert_eq!(name("missing: [sig-a] b: c"), "[sig-a] b: c");
        assert_eq!(name("DryRun is \"true\""), "DryRun is \"true\"");
    }

    #[test]
    fn other_results_have_nothing_to_do_with_a_certificate() {
        let place = tempfile::tempdir().unwrap();
        let certificate = |directory: &Path| {
            let found = certificate(&RunJson::default(), &TargetJson::default(), directory);
            found.map(|found| found.map(|(certificate, _)| certificate))
        };
        assert_eq!(certificate(&place.path().join("missing")).unwrap(), None);
        std::fs::write(place.path().join("e2e.log"), "").unwrap();
        let junit = r#"<testsuites tests="1"><testsuite tests="1"><testcase name="[It] a"/></testsuite></testsuites>"#;
        std::fs::write(place.path().join("junit_01.xml"), junit).unwrap();
        assert_eq!(certificate(place.path()).unwrap(), None);
        let junit = junit.replace("[It] a", "[It] [sig-a] b [Conformance]");
        std::fs::write(place.path().join("junit_01.xml"), junit).unwrap();
        let found = certificate(place.path()).unwrap().unwrap();
        assert_ne!(found.answer, Answer::Yes);
        let list = "- codename: '[sig-a]  b [Conformance]'\n  release: v1.9, v1.18\n  description: It MUST.";
        std::fs::write(place.path().join("conformance.yaml"), list).unwrap();
        let found = certificate(place.path()).unwrap().unwrap();
        let listed = &found.listed["[sig-a] b [Conformance]"];
        assert_eq!((&*listed.since, &*listed.description), ("v1.9", "It MUST."));
    }
}
