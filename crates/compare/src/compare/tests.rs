//! Tests that outcomes are compared, counted, and grouped, regardless of their order.

use std::sync::Arc;

use multibeam_model::outcome::SpecState;
use multibeam_reader::{FailureKind, NoResultCause, Outcome, TargetRun, Test, TestRole};
use multibeam_text::Style;
use proptest::prelude::*;

use super::*;
use crate::show::document::{document, page};
use crate::show::fixture::{failed, run, spec, target_with};
use crate::show::json_with_gaps;

/// A target with the specs `a`, `b`, and so on, one per letter of `outcomes`: `p` passed, `f` and `g` failed with
/// different messages, `c` failed with a known cause, `l` lost, `i` interrupted, `n` not run, `s` skipped, `r` passed
/// on retry, `-` absent.
fn target(name: &str, labels: &[(&str, &str)], outcomes: &str) -> TargetRun {
    let tests = ('a'..='z').zip(outcomes.chars()).filter_map(|(name, letter)| {
        let name = &name.to_string();
        let (title, advice, proof) =
            ("DNS is down".to_owned(), "Start it.".to_owned(), vec!["no answer".to_owned()]);
        let cause = Arc::new(Cause { title, advice, proof, ..Cause::default() });
        Some(match letter {
            'p' => spec(name, Outcome::Passed),
            'f' => failed(name, "no"),
            'g' => failed(name, "other"),
            'c' => failed(name, "").with_failure(&format!("lookup {name}"), Some(cause)),
            'l' => spec(
                name,
                Outcome::Failed { state: SpecState::Interrupted, kind: FailureKind::Lost },
            ),
            'i' => spec(name, Outcome::Interrupted),
            'n' => spec(name, Outcome::Skipped(NoResultCause::Unknown)),
            's' => spec(name, Outcome::SKIPPED),
            'r' => spec(name, Outcome::Flaked),
            _ => return None,
        })
    });
    target_with(name, labels, tests.collect())
}

/// The comparison as text, Markdown, HTML, and JSON.
fn formats(comparison: &Comparison) -> [String; 4] {
    let gaps = Default::default();
    let document = document(comparison, &gaps);
    let text = document.terminal().iter().map(|line| line.paint(Style::PLAIN) + "\n").collect();
    [text, document.markdown(), page(comparison, &gaps), json_with_gaps(comparison, &gaps)]
}

fn specs(group: &FailureGroup) -> Vec<&str> {
    group.specs.iter().map(|spec| spec.spec.as_str()).collect()
}

#[test]
fn a_cancelled_run_is_incomplete_and_its_specs_are_neither_failed_nor_skipped() {
    let mut cancelled = target("t", &[], "ppiinnns");
    cancelled.end = multibeam_reader::TargetRunStatus::Incomplete(
        multibeam_reader::IncompleteReason::NotAllRan("cancelled".to_owned()),
    );
    let comparison = compare(&[run("r", 0, vec![cancelled])], &[], None).unwrap();
    let expected = SpecResultCounts {
        passed: 2,
        interrupted: 2,
        not_run: 3,
        skipped: 1,
        ..Default::default()
    };
    assert_eq!((comparison.targets[0].counts, comparison.groups.len()), (expected, 0));
    for text in formats(&comparison) {
        assert!(text.contains("incomplete") && text.contains("cancelled"), "{text}");
    }
    let lost = compare(&[run("r", 0, vec![target("t", &[], "pl")])], &[], None).unwrap();
    assert_eq!((lost.targets[0].counts.failed, lost.groups.len()), (1, 1));
}

#[test]
fn a_known_cause_comes_before_a_guess_from_labels() {
    let targets =
        vec![target("x", &[("mode", "nft")], "fcc"), target("y", &[("mode", "ipvs")], "ppp")];
    let comparison = compare(&[run("r", 0, targets)], &[], None).unwrap();
    assert_eq!(Vec::from_iter(comparison.groups.iter().map(specs)), [vec!["b", "c"], vec!["a"]]);
    for text in formats(&comparison) {
        for part in ["DNS is down", "no answer", "Start it.", "lookup b", "lookup c"] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(!text.contains("weak"), "{text}");
    }
}

#[test]
fn two_specs_of_one_name_stay_apart() {
    let twins = |name: &str, mut second: Test| {
        second.occurrence = 2;
        target_with(name, &[], vec![spec("a", Outcome::Passed), second])
    };
    let targets = vec![twins("x", spec("a", Outcome::Passed)), twins("y", failed("a", "no"))];
    let comparison = compare(&[run("r", 0, targets)], &[], None).unwrap();
    assert_eq!((comparison.specs, comparison.targets[0].counts.passed), (2, 2));
    assert_eq!(Vec::from_iter(comparison.groups[0].specs.iter().map(|spec| spec.occurrence)), [2]);
}

#[test]
fn a_suite_node_counts_if_it_fails() {
    let node = |name: &str, outcome| {
        let node = Test::new("[BeforeSuite]".to_owned(), TestRole::Setup, outcome);
        target_with(
            name,
            &[("mode", name)],
            vec![node, spec("a", Outcome::Passed), spec("b", Outcome::Passed)],
        )
    };
    let passed = vec![node("x", Outcome::Passed), node("y", Outcome::Passed)];
    let comparison = compare(&[run("r", 0, passed)], &[], None).unwrap();
    assert_eq!((comparison.specs, comparison.targets[0].counts.passed), (2, 2));
    let failing = vec![node("x", Outcome::Passed), node("y", Outcome::failure(SpecState::Failed))];
    let comparison = compare(&[run("r", 0, failing)], &[], None).unwrap();
    assert_eq!(
        (
            comparison.specs,
            comparison.targets[0].counts.passed,
            comparison.targets[1].counts.failed
        ),
        (3, 2, 1)
    );
    assert_eq!(
        (specs(&comparison.groups[0]), &comparison.groups[0].passing),
        (vec!["[BeforeSuite]"], &vec!["x".to_owned()])
    );
}

#[test]
fn specs_that_fail_together_with_the_same_message_are_one_group() {
    let targets = vec![
        target("x", &[("mode", "ipvs")], "fffgfp"),
        target("y", &[("mode", "ipvs")], "fffgfp"),
        target("z", &[("mode", "nft")], "pp-psf"),
    ];
    let comparison = compare(&[run("r", 0, targets)], &[], None).unwrap();
    assert_eq!((comparison.specs, comparison.differing, comparison.failing_everywhere), (6, 4, 2));
    let groups: Vec<Vec<&str>> = comparison.groups.iter().map(specs).collect();
    // a and b; d has another message; f fails in another target; c and e have no result in z.
    assert_eq!(groups, [vec!["a", "b"], vec!["d"], vec!["f"], vec!["c", "e"]]);
    assert_eq!(comparison.groups[3].explanation, Explanation::Everywhere);
    assert_eq!(comparison.groups[3].undecided, ["z"]);
    assert_eq!(comparison.targets[2].counts.skipped, 1);
    let uneven: Vec<_> = comparison.uneven.iter().map(|u| (&u.ran, &u.specs)).collect();
    assert_eq!(uneven.len(), 1);
    assert_eq!(uneven[0].1, &["c", "e"]);
}

#[test]
fn skipped_specs_do_not_influence_an_explanation() {
    let targets = vec![
        target("x", &[("mode", "ipvs")], "f"),
        target("y", &[("mode", "ipvs")], "s"),
        target("z", &[("mode", "nft")], "p"),
        target("w", &[("mode", "nft")], "-"),
    ];
    let comparison = compare(&[run("r", 0, targets)], &[], None).unwrap();
    let group = &comparison.groups[0];
    assert!(matches!(group.explanation, Explanation::Separated { .. }), "{group:?}");
    assert_eq!(group.undecided, ["w", "y"]);
}

#[test]
fn with_several_runs_the_run_can_be_the_explanation() {
    let night = |id: &str, started, outcomes: &str| {
        let targets = vec![target("x", &[("cni", "a")], outcomes), target("y", &[], outcomes)];
        run(id, started, targets)
    };
    let comparison = compare(&[night("new", 2, "f"), night("old", 1, "p")], &[], None).unwrap();
    assert_eq!(comparison.runs, ["old", "new"]);
    assert_eq!(comparison.targets[0].id, "old/x");
    let Explanation::Separated { condition, .. } = &comparison.groups[0].explanation else {
        panic!()
    };
    assert_eq!(condition[0].to_string(), "run=new");
    let only = compare(&[night("new", 2, "f"), night("old", 1, "p")], &[], Some(&["cni".into()]));
    assert_eq!(only.unwrap().groups[0].explanation, Explanation::Nothing);
}

#[test]
fn earlier_runs_distinguish_flaky_from_consistent_failures() {
    let night =
        |id: &str, started, outcomes: &str| run(id, started, vec![target("x", &[], outcomes)]);
    // a: newly failing; b: fails consistently; c: flaky; d: fixed; e: always passes.
    let earlier = [night("2", 2, "pfffp"), night("1", 1, "pfpfp"), night("0", 0, "pfpfp")];
    let comparison = compare(&[night("3", 3, "ffppp")], &earlier, None).unwrap();
    assert_eq!(comparison.earlier, ["0", "1", "2"]);
    let kinds: BTreeMap<&str, &FailureTrend> = comparison
        .groups
        .iter()
        .flat_map(|group| &group.specs)
        .map(|spec| (spec.spec.as_str(), &spec.history[0].steadiness))
        .chain(comparison.unsteady.iter().map(|s| (s.spec.as_str(), &s.history[0].steadiness)))
        .collect();
    let flaky = FailureTrend::Flaky { failed: 1, results: 4, retried: 0 };
    let expected = BTreeMap::from([
        ("a", FailureTrend::New { passed: 3 }),
        ("b", FailureTrend::Steady { failed: 4 }),
        ("c", flaky),
        ("d", FailureTrend::Mended { failed: 3 }),
    ]);
    assert_eq!(kinds, expected.iter().map(|(spec, kind)| (*spec, kind)).collect());
    let retried = compare(&[night("3", 3, "r")], &[], None).unwrap();
    assert!(matches!(retried.unsteady[0].history[0].steadiness, FailureTrend::Flaky { .. }));
}

/// A run with a single target, in which `specs` fail and `passes` passes.
fn release(id: &str, started: i64, specs: &[&str], passes: &str) -> Run {
    let tests = specs.iter().map(|name| failed(name, "no")).chain([spec(passes, Outcome::Passed)]);
    run(id, started, vec![target_with("p", &[], tests.collect())])
}

#[test]
fn a_test_is_matched_across_releases_that_spell_its_name_differently() {
    let old_names = ["[sig-a] x [Serial] y [Conformance]", "[sig-a] z [Feature:Z]"];
    let new_names = ["[sig-a] x y [Conformance] [Serial]", "[sig-a] z [Conformance]"];
    let old = || release("v1.36", 1, &old_names, "[sig-a] same [Slow] [Conformance]");
    let new = || release("v1.37", 2, &new_names, "[sig-a] same [Conformance] [Slow]");
    let comparison = compare(&[new(), old()], &[], None).unwrap();
    assert_eq!((comparison.specs, comparison.differing, comparison.failing_everywhere), (3, 0, 2));
    assert_eq!((comparison.uneven.len(), comparison.groups.len()), (0, 1));
    assert_eq!(specs(&comparison.groups[0]), new_names);
    let other = comparison.groups[0].specs.iter().flat_map(|spec| &spec.other_names);
    assert_eq!(other.collect::<Vec<_>>(), old_names.iter().collect::<Vec<_>>());
    for rendered in &formats(&comparison)[..3] {
        assert!(rendered.contains(new_names[0]) && !rendered.contains(old_names[0]), "{rendered}");
    }

    let again = FailureTrend::New { passed: 0 };
    let comparison = compare(&[new()], &[old()], None).unwrap();
    let history = comparison.groups[0].specs.iter().map(|spec| &spec.history[0].steadiness);
    assert_eq!(history.collect::<Vec<_>>(), [&again, &again]);
    assert!(comparison.groups[0].specs.iter().all(|spec| spec.other_names.is_empty()));
}

#[test]
fn tests_of_one_suite_that_differ_by_a_tag_stay_apart() {
    let both = ["[sig-a] x", "[sig-a] x [Slow]"];
    let runs = [release("a", 1, &both, "args[0]"), release("b", 2, &both[..1], "args[1]")];
    let comparison = compare(&runs, &[], None).unwrap();
    assert_eq!(
        (comparison.specs, comparison.failing_everywhere, comparison.uneven.len()),
        (4, 2, 2)
    );
}

#[test]
fn duplicates_and_missing_targets_or_labels_are_errors() {
    let error_of = |runs: &[Run], earlier: &[Run], only: Option<&[String]>| {
        compare(runs, earlier, only).unwrap_err().to_string()
    };
    let valid_run = || run("r", 0, vec![target("x", &[("cni", "a")], "p")]);
    assert!(error_of(&[], &[], None).contains("at least one target"));
    assert!(error_of(&[run("r", 0, vec![])], &[], None).contains("at least one target"));
    assert!(error_of(&[valid_run()], &[valid_run()], None).contains("run r is given twice"));
    let twice = run("r", 0, vec![target("x", &[], "p"), target("x", &[], "p")]);
    assert!(error_of(&[twice], &[], None).contains("two targets named x"));
    assert!(error_of(&[valid_run()], &[], Some(&["cnl".into()])).contains("use one of: cni"));
}

#[test]
fn a_nightly_run_is_rendered_as_text() {
    let [plain, ..] = formats(&crate::show::fixture::nightly());
    let expected = include_str!("nightly.txt");
    assert_eq!(plain.trim_end(), expected.trim_end(), "\n{plain}");
}

/// Runs of targets with random labels and outcomes.
fn arbitrary_runs() -> impl Strategy<Value = Vec<Run>> {
    let target_of = ("[ab]", "[xyz]", "[pfgcsr-]{6}");
    let targets = proptest::collection::vec(target_of, 1..6);
    proptest::collection::vec(targets, 1..4).prop_map(|runs| {
        let runs = runs.into_iter().enumerate().map(|(number, targets)| {
            let targets = targets.iter().enumerate().map(|(index, (cni, mode, outcomes))| {
                target(&format!("t{index}"), &[("cni", cni), ("mode", mode)], outcomes)
            });
            // Two runs can start at the same time.
            run(&format!("r{number}"), (number / 2) as i64, targets.collect())
        });
        runs.collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_order_of_what_is_given_makes_no_difference(
        runs in arbitrary_runs(),
        earlier in 0..3usize,
        turn in 0..6usize,
    ) {
        let (earlier, now) = runs.split_at(earlier.min(runs.len() - 1));
        let turned = |runs: &[Run]| {
            let copy = |old: &Run| run(&old.id, old.started.unwrap().0, old.targets.clone());
            let mut runs = Vec::from_iter(runs.iter().map(copy));
            let by = turn % runs.len().max(1);
            runs.rotate_left(by);
            for run in &mut runs {
                let by = turn % run.targets.len();
                run.targets.rotate_left(by);
                run.targets.reverse();
            }
            runs
        };
        let one = compare(now, earlier, None).unwrap();
        let other = compare(&turned(now), &turned(earlier), None).unwrap();
        prop_assert_eq!(formats(&one), formats(&other));
    }

    #[test]
    fn every_failure_is_in_exactly_one_group(runs in arbitrary_runs()) {
        let actual = compare(&runs, &[], None).unwrap();
        let mut seen = BTreeSet::new();
        for group in &actual.groups {
            for spec in &group.specs {
                prop_assert!(seen.insert((spec.spec.clone(), group.cause.is_some())));
            }
            // A spec that fails for another cause in a target neither fails nor passes there for this group.
            let all = BTreeSet::from_iter([&group.failing, &group.passing, &group.undecided].into_iter().flatten());
            prop_assert_eq!(all.len(), group.failing.len() + group.passing.len() + group.undecided.len());
            let has_causes = actual.groups.iter().any(|group| group.cause.is_some());
            prop_assert!(has_causes || all.len() == actual.targets.len());
        }
        let tests = runs.iter().flat_map(|run| &run.targets).flat_map(|target| &target.tests);
        let failing = BTreeSet::from_iter(tests.filter(|test| test.has_failed()).map(|test| (test.name.clone(), test.cause().is_some())));
        let names = BTreeSet::from_iter(failing.iter().map(|(name, _)| name)).len();
        prop_assert_eq!(seen, failing);
        prop_assert_eq!(actual.differing + actual.failing_everywhere, names);
    }
}
