//! The tests that a conformant cluster has to pass, according to the suite's own list.

use std::time::Duration;

use multibeam_conformance::catalog::{Catalog, Origin};
use multibeam_ginkgo::catalog::RequiredTest;

use super::steps::{READ, Steps};

/// `e2e.test` prints its list within a second.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Steps<'_> {
    /// The list that `--list-conformance-tests` prints; empty if it prints something else.
    pub(super) async fn required_tests(&self) -> Vec<RequiredTest> {
        let asked = self.ask("--list-conformance-tests", "required.log", TIMEOUT).await;
        let Ok(mut handle) = asked else {
            return Vec::new();
        };
        if !handle.wait().await.is_success() {
            return Vec::new();
        }
        read(&handle.output_tail(READ))
    }
}

/// Reads a conformance.yaml. There may be messages from standard error before it.
fn read(output: &str) -> Vec<RequiredTest> {
    let list = match output.find("\n- ") {
        Some(at) if !output.starts_with("- ") => &output[at + 1..],
        _ => output,
    };
    let Ok(catalog) = Catalog::parse(Origin::Binary(String::new()), list) else {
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
    fn a_list_is_read_behind_warnings_and_other_output_gives_nothing() {
        let list = "- testname: A\n  codename: '[sig-a] it''s\n    a [Conformance]'\n  release: v1.9, v1.18\n\
                    - codename: b\n  description: ' c'\n";
        let test = |text: &str, release: &str, description: &str| RequiredTest {
            text: text.to_owned(),
            release: release.to_owned(),
            description: description.to_owned(),
        };
        let expected =
            [test("[sig-a] it's a [Conformance]", "v1.9, v1.18", ""), test("b", "", "c")];
        assert_eq!(read(list), expected);
        assert_eq!(read(&format!("W1218 12:00:00 test_context.go:1] hm\n{list}")), expected);
        for other in ["", "Running Suite: S - /s\n- [1.0 seconds]\n", "v1.36.2\n", "- a\n- b\n"] {
            assert_eq!(read(other), [], "{other:?}");
        }
    }
}
