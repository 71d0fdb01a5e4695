//! The rules, each with a few nights.

use std::collections::BTreeSet;

use multibeam_reader::roster::{Excuse, Filters, Skip};
use multibeam_reader::trend::Rules;

use super::{Gaps, Night, Part, Timeline, Why, joined};

const RUNS: [&str; 14] =
    ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13", "14"];

/// A letter for each night of a spec, the oldest first: `P` passed, `F` failed, `U` failed and is listed only then, `S`
/// skipped itself, `H` held back, `?` not reached, `f` filtered out, `p` pending, `-` not in the suite.
fn timeline<'a>(target: &'a str, specs: &[(&'a str, &str)], filters: &'a Filters) -> Timeline<'a> {
    let nights = (0..specs[0].1.len()).map(|at| {
        let letters = || specs.iter().map(|(name, letters)| (*name, letters.as_bytes()[at]));
        let with = |wanted| {
            let names = letters().filter(|(_, letter)| *letter == wanted);
            joined(&BTreeSet::from_iter(names.map(|(name, _)| name.to_owned())))
        };
        let mut selected = Vec::from_iter(letters().filter_map(|(name, letter)| {
            let part = match letter {
                b'P' => Part::Passed,
                b'F' => Part::Failed,
                b'U' => Part::FailedUnlisted,
                b'S' => Part::Excused(Excuse::Skipped("needs two nodes")),
                b'H' => Part::Excused(Excuse::HeldBack),
                b'?' => Part::Excused(Excuse::Unknown),
                _ => return None,
            };
            Some((name, part))
        }));
        selected.sort_by_key(|(name, _)| *name);
        let (filtered, pending) = (with(b'f').into(), with(b'p').into());
        Night {
            run: RUNS[at],
            selected,
            filtered,
            pending,
            filters,
            is_whole: true,
            recorded: None,
            blockers: [].into(),
        }
    });
    Timeline { target, nights: nights.collect() }
}

fn gaps(timelines: &[Timeline<'_>]) -> Gaps {
    Gaps::new(timelines, &Rules::default(), &|_, _| Vec::new())
}

fn stopped(gaps: &Gaps) -> Vec<(&str, Why, &str)> {
    let specs = gaps.stopped_in("t").into_iter();
    specs.map(|(group, spec)| (spec, group.why, group.since.as_str())).collect()
}

#[test]
fn a_spec_has_stopped_if_it_ran_and_a_later_night_shows_that_it_does_not() {
    let filters = Filters::default();
    for (letters, expected) in [
        ("PPSS", Some((Why::Skipped, "3"))),
        ("PSff", Some((Why::Filtered, "2"))),
        ("PPPp", Some((Why::Pending, "4"))),
        ("FF--", Some((Why::Gone, "3"))),
        ("PS??", Some((Why::Skipped, "2"))),
        ("PHHH", Some((Why::HeldBack, "2"))),
        ("PSSSSSSSSSSSSS", Some((Why::Skipped, "2"))),
        ("P-------------", None),
        ("PPHH", None),
        ("PPP?", None),
        ("PSSP", None),
        ("SSff", None),
        ("UU--", None),
    ] {
        let found = gaps(&[timeline("t", &[("a", letters)], &filters)]);
        let expected = Vec::from_iter(expected.map(|(why, since)| ("a", why, since)));
        assert_eq!(stopped(&found), expected, "{letters}");
    }
}

#[test]
fn a_night_that_was_cut_short_shows_only_what_skipped_itself() {
    let filters = Filters::default();
    let mut cut = timeline("t", &[("a", "Pf"), ("b", "P-"), ("c", "PS")], &filters);
    cut.nights[1].is_whole = false;
    assert_eq!(stopped(&gaps(&[cut])), [("c", Why::Skipped, "2")]);
}

#[test]
fn a_release_that_moves_tags_loses_only_what_no_longer_runs() {
    let specs = [
        ("[Serial] runs", "PP--"),
        ("runs [Serial]", "--PP"),
        ("[Slow] is left out", "PP--"),
        ("is left out [Slow]", "--ff"),
        ("is removed [Feature:A]", "PP--"),
        ("is removed", "ffff"),
    ];
    let filters = Filters::default();
    let expected =
        [("is left out [Slow]", Why::Filtered, "3"), ("is removed [Feature:A]", Why::Gone, "3")];
    assert_eq!(stopped(&gaps(&[timeline("t", &specs, &filters)])), expected);
}

#[test]
fn a_narrow_focus_is_a_rerun_until_it_stays() {
    let (usual, narrow) =
        (Filters::default(), Filters { focus: vec!["a".into()], ..Filters::default() });
    for (letters, lost, reruns) in
        [("Pf", 0, 1), ("Pff", 0, 1), ("PffPf", 0, 1), ("PfP", 0, 0), ("Pfff", 2, 0)]
    {
        let always = "P".repeat(letters.len());
        let mut nights = timeline("t", &[("a", &always), ("b", letters), ("c", letters)], &usual);
        nights
            .nights
            .iter_mut()
            .filter(|night| night.selected.len() == 1)
            .for_each(|night| night.filters = &narrow);
        let found = gaps(&[nights]);
        assert_eq!((stopped(&found).len(), found.reruns.len()), (lost, reruns), "{letters}");
    }
    let skipped = timeline("t", &[("a", "PP"), ("b", "Pf"), ("c", "Pf")], &usual);
    assert_eq!(stopped(&gaps(&[skipped])).len(), 2, "a skip makes no rerun");
}

#[test]
fn a_spec_runs_nowhere_if_each_target_skips_it_in_its_own_way() {
    let common =
        Filters { focus: vec!["net".into()], skip: vec!["Alpha".into()], ..Filters::default() };
    let mut own = common.clone();
    own.skip.push("dual".into());
    own.explained.push(Skip { pattern: "dual".into(), reason: "one family".into() });
    let specs = |letters: [&'static str; 5]| {
        Vec::from_iter(
            ["net dual", "net dual Alpha", "disk dual", "net nodes", "net lost"]
                .into_iter()
                .zip(letters),
        )
    };
    let found = gaps(&[
        timeline("t", &specs(["ff", "ff", "ff", "SS", "PS"]), &own),
        timeline("u", &specs(["SS", "ff", "ff", "PP", "PS"]), &common),
    ]);
    let [nowhere] = &found.run_nowhere[..] else { panic!("{found:?}") };
    assert_eq!(nowhere.specs, ["net dual"]);
    assert_eq!(nowhere.reason, "needs two nodes; one family (skip dual)");
    let [lost] = &found.stopped[..] else { panic!("{found:?}") };
    assert_eq!(lost.targets, ["t", "u"]);
}
