//! Tests that the HTML page shows the whole comparison, and escapes text from reports.

use multibeam_model::outcome::SpecState;
use proptest::prelude::*;

use super::super::fixture;
use super::*;
use crate::compare::compare;
use multibeam_reader::outcomes::{Outcome, Run, Target};

fn hostile(text: &str) -> Run {
    let mut target = Target { name: text.to_owned(), ..Target::default() };
    target.labels.insert(text.to_owned(), text.to_owned());
    let failed = Outcome::Failed { state: SpecState::Failed, message: text.to_owned() };
    target.add(text.to_owned(), failed);
    let mut other = Target { name: format!("{text}2"), ..Target::default() };
    other.add(text.to_owned(), Outcome::Passed);
    other.add(format!("{text}3"), Outcome::Flaked);
    Run { id: text.to_owned(), started: 0, targets: vec![target, other] }
}

#[test]
fn text_from_reports_is_escaped() {
    let attack =
        "\"'><script>alert(1)</script><img src=x onerror=alert(1)>\u{202e}\u{0}\u{1b}[2J&lt;";
    let page = page(&compare(&[hostile(attack)], &[], None).unwrap(), &Default::default());
    assert!(!page.contains("<script>alert") && !page.contains("<img"), "{page}");
    assert!(!page.contains(['\u{202e}', '\u{0}', '\u{1b}']));
}

#[test]
fn every_group_is_in_the_matrix_and_has_its_details() {
    let page = page(&fixture::nightly(), &Default::default());
    // Three with IPVS, nine of the spec that fails everywhere, and two without an explanation.
    assert_eq!(page.matches("<td class=\"failed\"><i>failed</i></td>").count(), 3 + 9 + 2);
    assert!(page.contains("1. kube-proxy=ipvs") && page.contains("id=\"group-1\""));
    assert!(page.contains("Pods should &lt;b&gt;be&lt;/b&gt; steady"));
    assert!(page.contains("exit 1 &amp; more"), "colours are left out");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn text_from_reports_cannot_open_an_element(text in "[<>&\"'/a-z =!-]{0,40}") {
        let plain = page(&compare(&[hostile("plain")], &[], None).unwrap(), &Default::default());
        let other = page(&compare(&[hostile(&text)], &[], None).unwrap(), &Default::default());
        prop_assume!(!text.trim().is_empty());
        let elements = |page: &str| page.matches('<').count();
        prop_assert_eq!(elements(&plain), elements(&other));
    }
}
