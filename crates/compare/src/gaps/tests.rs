//! Tests each rule for coverage gaps on a short sequence of runs.

use std::collections::BTreeSet;

use multibeam_reader::NoResultCause;
use multibeam_reader::roster::{Filters, SkipWithReason};
use multibeam_reader::trend::TrendThresholds;

use super::{CoverageGaps, NotRunCause, RunCoverage, SelectedOutcome, TargetTimeline, pack_names};

const RUNS: [&str; 14] =
    ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13", "14"];

/// Builds a timeline from one letter per spec and run, oldest first: `P` passed, `F` failed, `U` failed and is listed
/// only when it fails, `S` skipped itself, `H` held back, `?` not reached, `f` filtered out, `p` pending, `-` not in
/// the suite.
fn timeline<'a>(
    target: &'a str,
    specs: &[(&'a str, &str)],
    filters: &'a Filters,
) -> TargetTimeline<'a> {
    let runs = (0..specs[0].1.len()).map(|index| {
        let letters = || specs.iter().map(|(name, letters)| (*name, letters.as_bytes()[index]));
        let names_with = |code| {
            let names = letters().filter(|(_, letter)| *letter == code);
            pack_names(&BTreeSet::from_iter(names.map(|(name, _)| name.to_owned())))
        };
        let mut selected = Vec::from_iter(letters().filter_map(|(name, letter)| {
            let outcome = match letter {
                b'P' => SelectedOutcome::Passed,
                b'F' => SelectedOutcome::Failed,
                b'U' => SelectedOutcome::FailedOutsideRoster,
                b'S' => SelectedOutcome::NoResult(NoResultCause::Skipped("needs two nodes")),
                b'H' => SelectedOutcome::NoResult(NoResultCause::HeldBack),
                b'?' => SelectedOutcome::NoResult(NoResultCause::Unknown),
                _ => return None,
            };
            Some((name, outcome))
        }));
        selected.sort_by_key(|(name, _)| *name);
        let (filtered, pending) = (names_with(b'f').into(), names_with(b'p').into());
        RunCoverage {
            run: RUNS[index],
            selected,
            filtered,
            pending,
            filters,
            is_complete: true,
            report_count: None,
            metadata: None,
            blockers: [].into(),
        }
    });
    TargetTimeline { target, runs: runs.collect() }
}

fn gaps(timelines: &[TargetTimeline<'_>]) -> CoverageGaps {
    CoverageGaps::new(timelines, &TrendThresholds::default(), &|_, _| Vec::new())
}

fn stopped(gaps: &CoverageGaps) -> Vec<(&str, NotRunCause, &str)> {
    let specs = gaps.stopped_specs_in("t").into_iter();
    specs.map(|(group, spec)| (spec, group.cause, group.since.as_str())).collect()
}

#[test]
fn a_spec_has_stopped_if_it_ran_and_a_later_run_shows_that_it_does_not() {
    let filters = Filters::default();
    for (letters, expected) in [
        ("PPSS", Some((NotRunCause::Skipped, "3"))),
        ("PSff", Some((NotRunCause::Filtered, "2"))),
        ("PPPp", Some((NotRunCause::Pending, "4"))),
        ("FF--", Some((NotRunCause::Removed, "3"))),
        ("PS??", Some((NotRunCause::Skipped, "2"))),
        ("PHHH", Some((NotRunCause::HeldBack, "2"))),
        ("PSSSSSSSSSSSSS", Some((NotRunCause::Skipped, "2"))),
        ("P-------------", None),
        ("PPHH", None),
        ("PPP?", None),
        ("PSSP", None),
        ("SSff", None),
        ("UU--", None),
    ] {
        let actual = gaps(&[timeline("t", &[("a", letters)], &filters)]);
        let expected = Vec::from_iter(expected.map(|(cause, since)| ("a", cause, since)));
        assert_eq!(stopped(&actual), expected, "{letters}");
    }
}

#[test]
fn a_truncated_run_shows_only_specs_that_skipped_themselves() {
    let filters = Filters::default();
    let mut cut = timeline("t", &[("a", "Pf"), ("b", "P-"), ("c", "PS")], &filters);
    cut.runs[1].is_complete = false;
    assert_eq!(stopped(&gaps(&[cut])), [("c", NotRunCause::Skipped, "2")]);
}

#[test]
fn specs_renamed_by_moving_tags_have_not_stopped() {
    let specs = [
        ("[Serial] runs", "PP--"),
        ("runs [Serial]", "--PP"),
        ("[Slow] is left out", "PP--"),
        ("is left out [Slow]", "--ff"),
        ("is removed [Feature:A]", "PP--"),
        ("is removed", "ffff"),
    ];
    let filters = Filters::default();
    let expected = [
        ("is left out [Slow]", NotRunCause::Filtered, "3"),
        ("is removed [Feature:A]", NotRunCause::Removed, "3"),
    ];
    assert_eq!(stopped(&gaps(&[timeline("t", &specs, &filters)])), expected);
}

#[test]
fn a_narrow_focus_is_a_rerun_unless_it_persists() {
    let (usual, narrow) =
        (Filters::default(), Filters { focus: vec!["a".into()], ..Filters::default() });
    for (letters, lost, reruns) in
        [("Pf", 0, 1), ("Pff", 0, 1), ("PffPf", 0, 1), ("PfP", 0, 0), ("Pfff", 2, 0)]
    {
        let always = "P".repeat(letters.len());
        let mut nights = timeline("t", &[("a", &always), ("b", letters), ("c", letters)], &usual);
        nights
            .runs
            .iter_mut()
            .filter(|night| night.selected.len() == 1)
            .for_each(|night| night.filters = &narrow);
        let actual = gaps(&[nights]);
        assert_eq!((stopped(&actual).len(), actual.reruns.len()), (lost, reruns), "{letters}");
    }
    let skipped = timeline("t", &[("a", "PP"), ("b", "Pf"), ("c", "Pf")], &usual);
    assert_eq!(stopped(&gaps(&[skipped])).len(), 2, "a skip makes no rerun");
}

#[test]
fn a_spec_runs_nowhere_if_each_target_skips_it_in_its_own_way() {
    let common =
        Filters { focus: vec!["net".into()], skip: vec!["Alpha".into()], ..Filters::default() };
    let mut single_stack = common.clone();
    single_stack.skip.push("dual".into());
    single_stack
        .explained_skips
        .push(SkipWithReason { pattern: "dual".into(), reason: "one family".into() });
    let specs = |letters: [&'static str; 5]| {
        Vec::from_iter(
            ["net dual", "net dual Alpha", "disk dual", "net nodes", "net lost"]
                .into_iter()
                .zip(letters),
        )
    };
    let actual = gaps(&[
        timeline("t", &specs(["ff", "ff", "ff", "SS", "PS"]), &single_stack),
        timeline("u", &specs(["SS", "ff", "ff", "PP", "PS"]), &common),
    ]);
    let [nowhere] = &actual.run_nowhere[..] else { panic!("{actual:?}") };
    assert_eq!(nowhere.specs, ["net dual"]);
    assert_eq!(nowhere.reason, "needs two nodes; one family (skip dual)");
    let [lost] = &actual.stopped[..] else { panic!("{actual:?}") };
    assert_eq!(lost.targets, ["t", "u"]);
}

#[test]
fn a_spec_is_lost_if_it_disappears_with_a_report() {
    let filters = Filters::default();
    for (letters, reports, is_loss) in [
        ("PP-", [2, 2, 1], true),
        ("PS-", [2, 2, 1], true),
        ("P--", [2, 1, 2], false),
        ("P--", [2, 2, 1], false),
        ("-U-", [1, 2, 1], false),
    ] {
        let mut nights = timeline("t", &[("a", letters), ("b", "PPP")], &filters);
        nights.runs.iter_mut().zip(reports).for_each(|(run, count)| run.report_count = Some(count));
        let has_loss = gaps(&[nights]).stopped.iter().any(|group| group.is_coverage_loss());
        assert_eq!(has_loss, is_loss, "{letters} {reports:?}");
    }
}
