//! Tests the page's scripts in a real browser: `chromium`, if it is on the PATH.

use std::process::Command;

use crate::sample::page;

/// The DOM of the sample page after its scripts ran, or `None` without a browser.
fn open(query: &str) -> Option<String> {
    let path = format!("{}/parts.html", env!("CARGO_TARGET_TMPDIR"));
    std::fs::write(&path, page("<b>&amp;")).unwrap();
    let profile = format!("--user-data-dir={}/chromium", env!("CARGO_TARGET_TMPDIR"));
    let output = Command::new("chromium")
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--dump-dom", &profile])
        .arg(format!("file://{path}{query}"))
        .output();
    let Ok(output) = output else {
        multibeam_fixtures::skip("chromium is not on the PATH", "MULTIBEAM_BROWSER_TESTS");
        return None;
    };
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Some(String::from_utf8(output.stdout).unwrap())
}

#[test]
fn a_filter_in_the_address_hides_rows() {
    let Some(page) = open("?specs=services+-1+39") else { return };
    let rows = page.matches("<th scope=\"row\"").count();
    assert_eq!((rows, page.matches("<tr hidden").count()), (40, 39));
    assert!(page.contains("1 of 40"), "the filter says how many are left");
    assert!(page.contains("role=\"application\""), "the timeline listens to keys");
}
