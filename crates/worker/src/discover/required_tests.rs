//! The tests that a conformant cluster has to pass, according to the suite's own list.

use std::time::Duration;

use multibeam_conformance::catalog::{Catalog, CatalogOrigin};
use multibeam_ginkgo::catalog::RequiredTest;

use super::discoverer::{Discoverer, MAX_OUTPUT_BYTES};

/// `e2e.test` prints its list within a second.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Discoverer<'_> {
    /// The list that `--list-conformance-tests` prints; empty if it prints something else.
    pub(super) async fn required_tests(&self) -> Vec<RequiredTest> {
        let spawned =
            self.start_with_query_flag("--list-conformance-tests", "required.log", TIMEOUT).await;
        let Ok(mut handle) = spawned else {
            return Vec::new();
        };
        if !handle.wait().await.is_success() {
            return Vec::new();
        }
        parse_required_tests(&handle.output_tail(MAX_OUTPUT_BYTES))
    }
}

/// Reads a conformance.yaml. There may be messages from standard error before it.
fn parse_required_tests(output: &str) -> Vec<RequiredTest> {
    let list = match output.find("\n- ") {
        Some(index) if !output.starts_with("- ") => &output[index + 1..],
        _ => output,
    };
    let Ok(catalog) = Catalog::parse(CatalogOrigin::Binary(String::new()), list) else {
        return Vec::new();
    };
    let test = |test: &multibeam_conformance::catalog::Test| RequiredTest {
        text: test.text.clone(),
        release: test.release.clone(),
        description: catalog.description(test).to_owned(),
    };
    catalog.tests().map(test).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_is_parsed_after_warnings_and_other_output_yields_no_tests() {
        let list = "- testname: A\n  codename: '[sig-a] it''s\n    a [Conformance]'\n  release: v1.9, v1.18\n\
                    - codename: b\n  description: ' c'\n";
        let test = |text: &str, release: &str, description: &str| RequiredTest {
            text: text.to_owned(),
            release: release.to_owned(),
            description: description.to_owned(),
        };
        let expected =
            [test("[sig-a] it's a [Conformance]", "v1.9, v1.18", ""), test("b", "", "c")];
        assert_eq!(parse_required_tests(list), expected);
        assert_eq!(
            parse_required_tests(&format!("W1218 12:00:00 test_context.go:1] hm\n{list}")),
            expected
        );
        for other in ["", "Running Suite: S - /s\n- [1.0 seconds]\n", "v1.36.2\n", "- a\n- b\n"] {
            assert_eq!(parse_required_tests(other), [], "{other:?}");
        }
    }
}
