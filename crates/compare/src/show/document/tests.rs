//! Tests that the HTML page shows the whole comparison, and escapes text from reports.

use multibeam_reader::{Outcome, Run};
use proptest::prelude::*;

use super::super::fixture::{self, failed, run, spec, target_with};
use super::*;
use crate::compare::compare;

fn hostile(text: &str) -> Run {
    let target = target_with(text, &[(text, text)], vec![failed(text, text)]);
    let tests = vec![spec(text, Outcome::Passed), spec(&format!("{text}3"), Outcome::Flaked)];
    run(text, 0, vec![target, target_with(&format!("{text}2"), &[], tests)])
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
