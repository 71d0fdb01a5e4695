//! Tests that an HTML page is self-contained, accessible, and safe with untrusted text.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use multibeam_html::{Page, html};
use proptest::prelude::*;
use sha2::{Digest as _, Sha256};

use crate::sample::page;

/// The page without its own style and scripts.
fn body(page: &str) -> String {
    let (head, rest) = page.split_once("<style>").unwrap();
    let (_, rest) = rest.split_once("</style>").unwrap();
    let (rest, _) = rest.split_once("<script>").unwrap();
    format!("{head}{rest}")
}

#[test]
fn untrusted_text_is_escaped() {
    let attack =
        "\"'><script>alert(1)</script><img src=x onerror=alert(1)>\u{202e}\u{0}\u{1b}[2J&lt;";
    let page = page(attack);
    let body = body(&page);
    assert!(!body.contains("<script") && !body.contains("<img"), "{body}");
    assert!(!page.contains(['\u{202e}', '\u{0}', '\u{1b}']));
    assert!(body.contains("&amp;lt;"), "text that was already escaped is escaped again");
}

#[test]
fn a_page_is_self_contained() {
    let page = page("x");
    let body = body(&page);
    assert!(page.contains("default-src 'none'") && !page.contains("unsafe"));
    for outside in
        ["http://", "https://", "src=", "url(", "@import", "<link", " style=", " onclick="]
    {
        assert!(!body.contains(outside), "{outside}");
    }
}

#[test]
fn the_policy_has_the_digests_of_the_style_and_scripts() {
    let page = page("x");
    let (_, policy) = page.split_once("Content-Security-Policy\" content=\"").unwrap();
    let policy = policy.split('"').next().unwrap();
    let parts = |open: &str, close: &str| -> Vec<String> {
        let parts = page.split(open).skip(1).map(|rest| rest.split_once(close).unwrap().0);
        parts.map(|part| STANDARD.encode(Sha256::digest(part))).collect()
    };
    let digests = [parts("<style>", "</style>"), parts("<script>", "</script>")].concat();
    assert_eq!(digests.len(), 3);
    for digest in digests {
        assert!(policy.contains(&format!("'sha256-{digest}'")), "{policy}");
    }
}

#[test]
fn scripts_come_with_the_parts_that_need_them() {
    let scripts = |page: &str| page.matches("<script>").count();
    assert_eq!(scripts(&page("x")), 2);
    let plain = Page::new("a").section("b", "c", html! { "<div class=\"timeline\"" });
    assert_eq!(scripts(&plain.clone().render()), 1);
    assert_eq!(scripts(&plain.script("'use strict';").render()), 2);
}

#[test]
fn tables_have_captions_and_references_lead_somewhere() {
    let page = page("x");
    let count = |needle: &str| page.matches(needle).count();
    assert_eq!(count("<table"), count("<caption"));
    assert_eq!(count("<th ") + count("<th>"), count("scope=\"col\"") + count("scope=\"row\""));
    assert_eq!((count("<h1>"), count("Never shown")), (1, 0));
    for attribute in ["aria-labelledby=\"", "href=\"#", "for=\""] {
        for rest in page.split(attribute).skip(1) {
            let id = rest.split('"').next().unwrap();
            assert!(page.contains(&format!("id=\"{id}\"")), "{attribute}{id}");
        }
    }
}

#[test]
fn a_bar_takes_few_bytes() {
    let page = page("");
    let bars = page.matches("<rect x=").count();
    let (_, chart) = page.split_once("class=\"timeline\"").unwrap();
    let (chart, _) = chart.split_once("<script>").unwrap();
    assert!(bars >= 2_400 && chart.len() / bars < 60, "{} bytes for {bars} bars", chart.len());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn text_of_others_cannot_open_an_element(text in "[<>&\"'/a-z =!-]{1,40}") {
        let elements = |page: &str| body(page).matches('<').count();
        prop_assert_eq!(elements(&page("plain")), elements(&page(&text)));
    }
}
