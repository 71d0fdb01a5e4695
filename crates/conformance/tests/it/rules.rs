//! Tests that each mistake in a conformance submission violates exactly one rule.

mod cases;
mod layouts;
mod logs;
mod mistakes;

use std::collections::BTreeSet;

use multibeam_conformance::rules::{Level, Origin, Rule, Status};
use multibeam_conformance::{UrlAnswer, Verdict};
use multibeam_fixtures::submission::{Submission, broken_rules, finding_lines};

use mistakes::{set_docs_response, set_title};

/// A submission with everything that is needed to check all rules.
fn complete() -> Submission {
    let mut submission = Submission::good();
    set_title(&mut submission, "Conformance results for v1.36/turbo");
    let files = ["README.md", "PRODUCT.yaml", "e2e.log", "junit_01.xml"];
    let files = files.map(|name| format!("v1.36/turbo/{name}"));
    submission.request.pull_request.files = Some(files.to_vec());
    submission.request.pull_request.commits = Some(1);
    let html = UrlAnswer::ContentType("text/html; charset=utf-8".into());
    set_docs_response(&mut submission, html);
    submission
}

#[test]
fn a_valid_submission_is_verified_and_satisfies_every_rule() {
    let checked = complete().verify();
    assert_eq!(finding_lines(&checked), [""; 0]);
    assert_eq!(checked.verdict, Verdict::Verified);
    assert_eq!((checked.required, checked.passed), (446, Some(446)));
    assert_eq!(checked.product.as_deref(), Some("turbo"));
    assert_eq!(checked.outcomes.len(), Rule::ALL.len());
    for (outcome, rule) in checked.outcomes.iter().zip(Rule::ALL) {
        assert_eq!((outcome.rule, &outcome.status), (*rule, &Status::Holds));
    }
    let mut strict = complete();
    strict.request.strict = true;
    assert_eq!(strict.verify().verdict, Verdict::Verified);
}

#[test]
fn slow_each_mistake_breaks_exactly_its_rule() {
    let mut wrong = Vec::new();
    for (rule, case, add_mistake, message) in cases::all() {
        let mut submission = Submission::good();
        add_mistake(&mut submission);
        let checked = submission.verify();
        let verdict = match rule.info().level {
            Level::Error => Verdict::NotVerified,
            Level::Warning => Verdict::Verified,
        };
        let findings = finding_lines(&checked);
        let first = checked.outcomes.iter().flat_map(|outcome| outcome.findings()).next();
        let message_matches = first.is_some_and(|finding| finding.message.starts_with(message));
        if broken_rules(&checked) != [*rule] || !message_matches || checked.verdict != verdict {
            wrong.push(format!("{rule}, {case}: {}: {findings:#?}", checked.verdict));
        }
        assert_eq!(checked.outcomes.len(), Rule::ALL.len(), "{case}");
        // In strict mode, warnings count as well.
        assert_eq!(submission.strict_verdict(), Verdict::NotVerified, "{case}");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_rule_has_a_case() {
    // Files alone do not show these, so the end-to-end tests of certification cover them.
    let of_runs = [Rule::RunShard, Rule::RunRepeat, Rule::RunBuilds];
    let covered: BTreeSet<Rule> = cases::all().map(|(rule, ..)| *rule).chain(of_runs).collect();
    let uncovered: Vec<&Rule> = Rule::ALL.iter().filter(|rule| !covered.contains(rule)).collect();
    assert!(uncovered.is_empty(), "no case breaks {uncovered:?}");
}

#[test]
fn the_certification_docs_have_a_row_for_every_rule() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/internals/certification.md");
    let page = std::fs::read_to_string(page).unwrap();
    let row = |prefix: &str| page.lines().find(|line| line.starts_with(prefix)).unwrap();
    for rule in Rule::ALL {
        let info = rule.info();
        let row = row(match (info.origin, info.level) {
            (Origin::Bot(_), _) => "| the bot |",
            (Origin::Instructions, Level::Error) => "| the instructions |",
            (Origin::Instructions, Level::Warning) => "| the instructions, as warnings |",
            (Origin::Reviewers, _) => "| reviewers, as warnings |",
        });
        assert!(row.contains(&format!("`{rule}`")), "{rule} is not in {row}");
        if let Origin::Bot(scenario) = info.origin {
            // The number follows the last rule of its scenario.
            let (_, rest) = row.split_once(&format!("`{rule}`")).unwrap();
            let number = rest.split_once('(').unwrap().1.split(')').next().unwrap();
            assert!(number.ends_with(&scenario.to_string()), "{rule}: {number}");
        }
    }
}

#[test]
fn rules_without_input_are_skipped_and_do_not_change_the_verdict() {
    let checked = Submission::good().verify();
    assert_eq!(checked.verdict, Verdict::Verified);
    let unchecked = checked.outcomes.iter().filter(|o| matches!(o.status, Status::NotChecked(_)));
    let unchecked: Vec<Rule> = unchecked.map(|outcome| outcome.rule).collect();
    let expected = [
        Rule::PrTitle,
        Rule::PrTitleFormat,
        Rule::PrTitleVersion,
        Rule::PrOneProduct,
        Rule::PrOneCommit,
        Rule::ProductContentType,
        Rule::ProductReachable,
    ];
    assert_eq!(unchecked, expected);
}

#[test]
fn urls_without_an_answer_are_not_checked() {
    let mut submission = Submission::good();
    set_docs_response(&mut submission, UrlAnswer::Failed("timed out".into()));
    let status_of = |submission: &Submission, rule| {
        let checked = submission.verify();
        checked.outcomes.into_iter().find(|outcome| outcome.rule == rule).unwrap().status
    };
    let reason = "no server answered for documentation_url".to_owned();
    assert_eq!(status_of(&submission, Rule::ProductContentType), Status::NotChecked(reason));
    // Another scheme is reported once, even if no server answers.
    submission.replace(
        "PRODUCT.yaml",
        "https://yoyo.dyne/turbo-encabulator/docs",
        "ftp://yoyo.dyne",
    );
    let answers = &mut submission.request.online.as_mut().unwrap().answers;
    answers.insert("ftp://yoyo.dyne".into(), UrlAnswer::Failed("no such scheme".into()));
    let Status::Broken(findings) = status_of(&submission, Rule::ProductReachable) else {
        panic!("it holds")
    };
    assert_eq!(findings.len(), 1);
    assert!(findings[0].message.contains("the scheme is ftp"), "{}", findings[0].message);
}

#[test]
fn a_pull_request_without_files_is_reported() {
    let mut submission = Submission::good();
    submission.request.pull_request.files = Some(Vec::new());
    let findings = finding_lines(&submission.verify());
    assert!(findings.iter().any(|line| line.contains("it changes no files")), "{findings:?}");
}
