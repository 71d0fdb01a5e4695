//! Tests of the table of cluster requirements (needs), and of how its steps check responses.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, from_value, json};

use crate::needs::{
    NEEDS, Request, SETUP_STEPS, STATUS_TRUNCATED, Scope, Step, StepVerdict, Variables,
};

fn steps() -> impl Iterator<Item = &'static Step> {
    let of_needs = NEEDS.iter().flat_map(|need| need.setup_steps.iter().chain(&need.check_steps));
    of_needs.chain(&SETUP_STEPS.namespace).chain(&SETUP_STEPS.node)
}

#[test]
fn every_need_has_a_unique_id_messages_and_valid_patterns() {
    let mut ids = BTreeSet::new();
    for need in NEEDS.iter() {
        assert!(ids.insert(&need.id), "{} stands twice", need.id);
        assert!(
            ![&need.id, &need.fault_description, &need.advice].iter().any(|text| text.is_empty()),
            "{need:?}"
        );
        assert!(!need.only_explains || !need.specs.is_empty(), "a run would warn of {}", need.id);
        for pattern in [
            &need.specs,
            &need.symptom,
            &need.exempt_specs,
            &need.protected_fields,
            &need.log_pattern,
        ] {
            assert!(!pattern.is_match(""), "{}: {pattern:?} finds anything", need.id);
        }
    }
    for pattern in steps().flat_map(Step::patterns) {
        assert!(!pattern.is_match(""), "{pattern:?} finds anything");
    }
}

#[test]
fn no_need_is_tried_in_a_release_whose_conformance_tests_lack_it() {
    let list = include_str!("../../../conformance/data/required-tests.tsv");
    let mut wrong = Vec::new();
    for need in NEEDS.iter().filter(|need| !need.specs.is_empty()) {
        let rows =
            list.lines().filter(|row| need.specs.is_match(row) && !need.exempt_specs.is_match(row));
        let first = rows.map(|row| row[2..4].parse::<u32>().unwrap()).min();
        // Multibeam runs the suites from v1.30 on.
        if first.is_none_or(|first| {
            !need.check_steps.is_empty() && first > need.min_minor_version.max(30)
        }) {
            wrong.push((&need.id, first));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn a_shell_can_parse_every_script() {
    for step in steps() {
        if let Request::Exec { script, .. } = step.request(&Variables::default()) {
            assert!(
                Command::new("sh").args(["-nc", &script]).status().unwrap().success(),
                "{script}"
            );
        }
    }
}

fn judge(step: Value, status: u16, body: &str) -> StepVerdict {
    from_value::<Step>(step).unwrap().check_response(status, body, &mut Variables::default())
}

#[test]
fn only_a_wrong_answer_counts_against_a_cluster() {
    let step = || json!({"ask": "GET /x", "at": "/port", "like": "^3", "otherwise": "it has $GOT"});
    assert_eq!(judge(step(), 200, r#"{"port": 30001}"#), StepVerdict::Passed);
    assert_eq!(
        judge(step(), 200, r#"{"port": 20001}"#),
        StepVerdict::Failed("it has 20001".into())
    );
    assert_eq!(judge(step(), 200, "{}"), StepVerdict::Failed("it has nothing".into()));
    for status in [401, 429, 500, 503, STATUS_TRUNCATED] {
        assert!(matches!(judge(step(), status, "later"), StepVerdict::Unknown(_)), "{status}");
    }
    assert!(matches!(judge(step(), 403, r#"User "u" cannot get"#), StepVerdict::Impossible(_)));
    let watch = json!({"ask": "GET /x", "must-last": true});
    assert_eq!(judge(watch, STATUS_TRUNCATED, "cut"), StepVerdict::Failed("cut".into()));
    let script = json!({"run": "dig", "like": "1"});
    assert!(matches!(judge(script, 200, "/bin/sh: dig: not found\n"), StepVerdict::Impossible(_)));
}

#[test]
fn a_value_of_the_cluster_never_becomes_a_command() {
    let (keep, mut variables) = (
        from_value::<Step>(json!({"ask": "GET /x", "keep": "NODE"})).unwrap(),
        Variables::default(),
    );
    assert!(matches!(
        keep.check_response(200, "a'; reboot", &mut variables),
        StepVerdict::Impossible(_)
    ));
    assert_eq!(keep.check_response(200, "west-1", &mut variables), StepVerdict::Passed);
    variables.set("NODES", "2");
    variables.set("NS", "own");
    let step: Step = from_value(json!({"ask": "GET apps/v1/~/$NODE/$NODES"})).unwrap();
    let Request::Api { path, .. } = step.request(&variables) else { panic!("a script") };
    assert_eq!(path, "/apis/apps/v1/namespaces/own/west-1/2");
}

#[test]
fn a_response_may_have_extra_fields() {
    let step =
        || json!({"ask": "GET /x", "has": {"all": [{"name": "b", "code": 7}], "gone": null}});
    let all = json!([{"name": "a", "code": 0}, {"name": "b", "code": 7, "more": 1}]);
    let verdict = |answer: Value| judge(step(), 200, &answer.to_string());
    assert_eq!(verdict(json!({"all": all})), StepVerdict::Passed);
    assert_eq!(
        verdict(json!({"all": all, "gone": 1})),
        StepVerdict::Failed("gone is 1, expected null".into())
    );
    let swapped = json!({"all": [{"name": "a", "code": 7}, {"name": "b", "code": 0}]});
    assert_eq!(verdict(swapped), StepVerdict::Failed("all.code is 0, expected 7".into()));
    assert!(matches!(verdict(json!({})), StepVerdict::Failed(_)));
    assert!(matches!(judge(step(), 404, r#"pods "x" not found"#), StepVerdict::Impossible(_)));
}

#[test]
fn an_explanatory_requirement_does_not_block_a_run() {
    let need = NEEDS.iter().find(|need| need.id == "stop-hooks").unwrap();
    assert!(need.specs.is_match("PreStop should") && !need.is_needed_by("PreStop should"));
}

#[test]
fn a_pod_that_touches_its_host_does_nothing_else() {
    for step in steps() {
        let Request::Api { body, .. } = step.request(&Variables::default()) else { continue };
        let features = ["hostPort", "hostNetwork", "hostPath", "securityContext", "volumeMounts"];
        let used: Vec<_> = features.into_iter().filter(|feature| body.contains(feature)).collect();
        assert!(used.len() < 2 || !used[0].starts_with("host"), "{body}");
    }
}

/// `kubernetes/src/diagnosis/doctor/capacity.rs` plans with these numbers.
#[test]
fn the_checks_use_nine_pods_on_the_first_node_and_four_on_every_other_node() {
    let pods = |scopes: &[Scope]| {
        let needs = NEEDS.iter().filter(|need| scopes.contains(&need.scope));
        let steps = needs
            .flat_map(|need| need.setup_steps.iter().chain(&need.check_steps))
            .chain(&SETUP_STEPS.node);
        steps
            .filter_map(|step| step.bound_pod(&Variables::default()))
            .collect::<BTreeSet<_>>()
            .len()
    };
    assert_eq!([pods(&[Scope::EachNode, Scope::OneNode]), pods(&[Scope::EachNode])], [9, 4]);
}
