//! Property tests: generated submissions pass verification for any run and product file, and any single removal,
//! rename, or change afterwards is detected.

use std::fs;
use std::sync::OnceLock;

use multibeam_conformance::Verdict;
use multibeam_conformance::product::REQUIRED_FIELDS;
use multibeam_fixtures::run_json::{run_json, target};
use multibeam_fixtures::submission::{
    Change, OTHER_CASES, OTHER_HEADINGS, Run, blocks, cases, changed, finding_lines, other_case,
    other_heading,
};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::SUBMISSION_FILES;
use crate::product_file::parse;
use crate::tests::support::{Bundle, product_file};

/// Text that may break out of Markdown, YAML, or a shell.
fn text() -> impl Strategy<Value = String> {
    "[a-zA-Z0-9 `|\"'\\\\#:*_<>\\[\\]{}&%@,$!~é\u{202e}-]{1,40}"
}

/// Several lines of arbitrary text, like the last output of a killed process.
fn output() -> impl Strategy<Value = String> {
    prop::collection::vec(text(), 1..4).prop_map(|lines| lines.join("\n"))
}

fn lost_attempt() -> impl Strategy<Value = Value> {
    (prop::collection::vec(text(), 0..6), prop::option::of(text()), output(), any::<bool>())
        .prop_map(|(specs, cluster, cause, last)| {
            json!({"attempt": "t0g1#1", "specs": specs, "process": "s0p1", "worker": "w",
                "cluster": cluster, "cause": cause, "reported": [], "final": last})
        })
}

/// The run.json of runs that passed.
fn runs() -> impl Strategy<Value = Value> {
    let lost = prop::collection::vec(lost_attempt(), 0..4);
    let names = prop::collection::vec(text(), 1..4);
    let cleaned = prop::collection::vec(text(), 0..3);
    (text(), names, lost, cleaned, text(), any::<bool>()).prop_map(
        |(name, clusters, lost, cleaned, argument, resumed)| {
            let mut target = target(&name, "v1.36.1");
            target["clusters"] = json!(clusters);
            target["labels"] = json!({name.as_str(): argument});
            target["lostAttempts"] = json!(lost);
            target["suite"]["arguments"] = json!([format!("--flag={argument}")]);
            let mut run = run_json();
            run["targets"] = json!([target]);
            run["cleaned"] = json!([{"cluster": clusters[0], "removed": cleaned}]);
            if resumed {
                run["resumed"] = json!(["2026-01-01T00:05:00Z"]);
            }
            run
        },
    )
}

/// A product file with any text where any text is allowed.
fn products() -> impl Strategy<Value = String> {
    let filled = || text().prop_filter("not blank", |text| !text.trim().is_empty());
    (filled(), filled(), filled(), output()).prop_map(|(vendor, name, version, setup)| {
        let quoted = |text: &str| Value::from(text).to_string();
        let mut text = String::from(
            "apiVersion: multibeam.dev/v1\nkind: Product\ndirectory: turbo\nproduct:\n",
        );
        for (key, value) in [
            ("vendor", vendor.as_str()),
            ("name", &name),
            ("version", &version),
            ("type", "installer"),
            ("description", &format!("{vendor}: {version}")),
            ("website_url", "https://yoyo.dyne/?a=1&b=%20#c"),
            ("documentation_url", "https://yoyo.dyne/docs"),
            ("contact_email_address", "\"T. Urbo\" <turbo@yoyo.dyne>"),
        ] {
            text.push_str(&format!("  {key}: {}\n", quoted(value)));
        }
        text.push_str(&format!("setup: {}\n", quoted(&format!("Run it.\n{setup}"))));
        text
    })
}

/// The fixture's files are the same for all cases, and making them takes long.
fn fixture() -> &'static Run {
    static RUN: OnceLock<Run> = OnceLock::new();
    RUN.get_or_init(Run::good)
}

fn valid_bundle() -> Bundle {
    Bundle::from_run(&run_json(), &product_file(), fixture())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn what_is_bundled_is_verified(run in runs(), product in products()) {
        let file = parse("product.yaml", product.as_bytes());
        prop_assert!(file.is_ok(), "{}\n{product}", file.unwrap_err());
        let bundle = Bundle::from_run(&run, &file.unwrap().file, fixture());
        let checked = bundle.verify();
        prop_assert_eq!(checked.verdict, Verdict::Verified, "{:#?}", finding_lines(&checked));
    }

    #[test]
    fn no_change_of_a_spec_goes_unnoticed(
        change in prop::sample::select(vec![Change::Delete, Change::Rename, Change::Flip]),
        which in any::<prop::sample::Index>(),
        outcome in prop::sample::select(OTHER_CASES.to_vec()),
        heading in prop::sample::select(OTHER_HEADINGS.to_vec()),
        in_log in any::<bool>(),
    ) {
        let bundle = valid_bundle();
        let name = if in_log { "e2e.log" } else { "junit_01.xml" };
        let text = bundle.text(name);
        let all = if in_log { blocks(&text) } else { cases(&text) };
        let flip = |part: &str| if in_log {
other_heading(part, heading)
} else {
other_case(part, outcome)
};
        bundle.put(name, &changed(&text, all[which.index(all.len())], change, flip));
        let checked = bundle.verify();
        prop_assert_eq!(checked.verdict, Verdict::NotVerified, "{:#?}", finding_lines(&checked));
    }
}

#[test]
fn removing_or_renaming_a_file_or_field_is_detected() {
    for name in SUBMISSION_FILES {
        let bundle = valid_bundle();
        let (path, other) =
            (bundle.submission_dir.join(name), bundle.submission_dir.join(format!("{name}.old")));
        fs::rename(&path, &other).unwrap();
        assert_eq!(bundle.verify().verdict, Verdict::NotVerified, "{name} renamed");
        fs::remove_file(&other).unwrap();
        assert_eq!(bundle.verify().verdict, Verdict::NotVerified, "{name} removed");
    }
    let bundle = valid_bundle();
    let text = bundle.text("PRODUCT.yaml");
    for field in REQUIRED_FIELDS {
        let line = text.lines().find(|line| line.starts_with(&format!("{field}:"))).unwrap();
        for other in [String::new(), line.replacen(field, "other", 1), format!("{field}: ''")] {
            bundle.put("PRODUCT.yaml", &text.replacen(line, &other, 1));
            assert_eq!(bundle.verify().verdict, Verdict::NotVerified, "{field}: {other:?}");
        }
    }
    bundle.put("PRODUCT.yaml", &text);
    assert_eq!(bundle.verify().verdict, Verdict::Verified);
}
