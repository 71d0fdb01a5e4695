//! Builds the certification section of the HTML report, with the same checks as `multibeam verify`.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_conformance::catalog::Test;
use multibeam_conformance::rules::{Level, Outcome, Rule, Status};
use multibeam_conformance::{Evidence, VerificationReport, verify_with};
use multibeam_html_report::input::{Certificate, ConformanceListEntry, Problem};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_run_format::layout::{E2E_LOG, JUNIT};
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_support::error::Error;

use crate::certification::{
    conformance_answer, default_verification_request, read_certification_files,
    required_test_lists, verify_certifiability,
};

/// Verifies a target's results. Returns the report section and the full result; `None` if no conformance test ran.
pub(super) fn certification_section(
    run: &RunJson,
    target: &TargetJson,
    directory: &Path,
) -> Result<Option<(Certificate, VerificationReport)>, Error> {
    let target_dir = directory.join(&target.dir);
    if !target_dir.join(E2E_LOG).exists() || !target_dir.join(JUNIT).exists() {
        return Ok(None);
    }
    let evidence = Some(read_certification_files(&target_dir)?).filter(has_conformance_tests);
    Ok(evidence.map(|evidence| {
        let verification = verify_certifiability(
            run,
            target,
            &evidence,
            &default_verification_request(),
            &required_test_lists(),
        );
        (build_certificate(&evidence, &verification), verification)
    }))
}

/// Verifies another tool's log and JUnit file.
pub(super) fn foreign_certification_section(evidence: &Evidence) -> Certificate {
    let verification =
        verify_with(evidence, &default_verification_request(), &required_test_lists());
    build_certificate(evidence, &verification)
}

/// Whether a conformance test ran. Also true if the JUnit file is unreadable, because the file might list such a test.
fn has_conformance_tests(evidence: &Evidence) -> bool {
    match &evidence.junit {
        Some((_, Ok(junit))) => {
            junit.cases.iter().any(|case| case.is_conformance() && case.state.ran())
        }
        Some((_, Err(_))) => true,
        None => false,
    }
}

/// Converts a verification result to the report section. Problems that prevent certification (`counts` is true) come
/// before warnings.
fn build_certificate(evidence: &Evidence, verification: &VerificationReport) -> Certificate {
    let mut problems: Vec<Problem> =
        verification.outcomes.iter().filter_map(problem_from_outcome).collect();
    problems.sort_by_key(|problem| !problem.counts);
    Certificate {
        test_list: verification.describe_test_list().unwrap_or_default(),
        answer: conformance_answer(verification.verdict),
        release: verification.claim.map(|claim| claim.minor.to_string()).unwrap_or_default(),
        required: verification.required,
        passed: verification.passed,
        problems,
        listed: required_test_details(evidence, verification),
    }
}

/// Describes each required test, from the list stored with the results, or else from the list for their release.
fn required_test_details(
    evidence: &Evidence,
    verification: &VerificationReport,
) -> BTreeMap<String, ConformanceListEntry> {
    let release_list = || required_test_lists().get(verification.claim?.minor);
    let Some(list) = evidence.parsed_required_tests().cloned().or_else(release_list) else {
        return BTreeMap::new();
    };
    let entry = |test: &Test| ConformanceListEntry {
        since: test.promoted_in().map(|minor| minor.to_string()).unwrap_or_default(),
        description: list.description(test).to_owned(),
    };
    list.tests().map(|test| (collapse_white_space(&test.text), entry(test))).collect()
}

/// Describes a rule that was violated or could not be decided. Returns `None` for a rule that was met or not checked.
fn problem_from_outcome(outcome: &Outcome) -> Option<Problem> {
    let info = outcome.rule.info();
    let findings: Vec<String> = match &outcome.status {
        Status::Broken(violations) => violations
            .iter()
            .map(|finding| finding.test.as_ref().unwrap_or(&finding.message).clone())
            .collect(),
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

#[cfg(test)]
mod tests {
    use multibeam_html_report::input::ConformanceAnswer;

    use super::*;

    #[test]
    fn results_without_conformance_tests_have_no_certificate() {
        let temp_dir = tempfile::tempdir().unwrap();
        let certificate = |directory: &Path| {
            let section =
                certification_section(&RunJson::default(), &TargetJson::default(), directory);
            section.map(|section| section.map(|(certificate, _)| certificate))
        };
        assert_eq!(certificate(&temp_dir.path().join("missing")).unwrap(), None);
        std::fs::write(temp_dir.path().join("e2e.log"), "").unwrap();
        let junit = r#"<testsuites tests="1"><testsuite tests="1"><testcase name="[It] a"/></testsuite></testsuites>"#;
        std::fs::write(temp_dir.path().join("junit_01.xml"), junit).unwrap();
        assert_eq!(certificate(temp_dir.path()).unwrap(), None);
        let junit = junit.replace("[It] a", "[It] [sig-a] b [Conformance]");
        std::fs::write(temp_dir.path().join("junit_01.xml"), junit).unwrap();
        let section = certificate(temp_dir.path()).unwrap().unwrap();
        assert_ne!(section.answer, ConformanceAnswer::Yes);
        let list = "- codename: '[sig-a]  b [Conformance]'\n  release: v1.9, v1.18\n  description: It MUST.";
        std::fs::write(temp_dir.path().join("conformance.yaml"), list).unwrap();
        let section = certificate(temp_dir.path()).unwrap().unwrap();
        let listed = &section.listed["[sig-a] b [Conformance]"];
        assert_eq!((&*listed.since, &*listed.description), ("v1.9", "It MUST."));
    }
}
