//! Detects the Ginkgo settings that a suite overrides in its code. They are not on the command line, but they change
//! which specs run, and how.

use std::time::Duration;

use serde_json::Value;

use crate::argv::{DEFAULT_TIMEOUT, SuiteOptions, flake_attempts};
use crate::dryrun::DryRun;
use crate::report::SuiteConfig;

/// Describes each setting that the suite overrides, as a phrase that can follow "the suite".
pub fn describe_suite_overrides(actual: &DryRun, requested: &SuiteOptions) -> Vec<String> {
    let config = &actual.suite.suite_config;
    let mut overrides = Vec::new();
    let added_patterns = |actual: &[String], requested: &[String]| {
        actual.iter().filter(|pattern| !requested.contains(pattern)).cloned().collect::<Vec<_>>()
    };
    let patterns = [
        ("focuses", added_patterns(&config.focus_strings, &requested.focus)),
        ("skips", added_patterns(&config.skip_strings, &requested.skip)),
    ];
    for (verb, patterns) in patterns {
        overrides.extend(patterns.iter().map(|pattern| format!("{verb} {pattern:?}")));
    }
    let filter = requested.label_filter.as_deref().unwrap_or_default();
    if config.label_filter != filter {
        overrides.push(format!("sets the label filter to {:?}", config.label_filter));
    }
    let attempts = u32::try_from(config.flake_attempts).unwrap_or_default();
    if attempts > 1 && attempts != flake_attempts(&requested.args) {
        overrides.push(format!("runs failing specs up to {attempts} times (flake attempts)"));
    }
    match actual.specs.iter().filter(|spec| spec.header.max_flake_attempts > 1).count() {
        0 => {}
        1 => overrides.push("sets flake attempts for one spec".to_owned()),
        number => overrides.push(format!("sets flake attempts for {number} specs")),
    }
    if let Some(timeout) = timeout(config).filter(|timeout| *timeout != DEFAULT_TIMEOUT) {
        overrides.push(format!("sets its timeout to {} s", timeout.as_secs()));
    }
    if config.fail_fast {
        overrides.push("stops at the first failed spec (fail fast)".to_owned());
    }
    overrides
}

fn timeout(config: &SuiteConfig) -> Option<Duration> {
    let nanos = config.other.get("Timeout").and_then(Value::as_u64);
    nanos.filter(|nanos| *nanos > 0).map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPEC: &str = r#"{"LeafNodeType":"It","LeafNodeText":"a","MaxFlakeAttempts":2}"#;

    fn dry_run_with(config: &str, specs: &str) -> DryRun {
        let report = format!(r#"[{{"SuiteConfig":{{{config}}},"SpecReports":[{specs}]}}]"#);
        DryRun::parse(&report.into()).unwrap()
    }

    #[test]
    fn settings_from_the_arguments_are_not_the_suites_own() {
        let requested = SuiteOptions {
            focus: vec!["Conformance".to_owned()],
            args: vec!["--ginkgo.flake-attempts=2".to_owned()],
            ..SuiteOptions::default()
        };
        let config = r#""FocusStrings":["Conformance"],"FlakeAttempts":2,"Timeout":86400000000000"#;
        assert_eq!(
            describe_suite_overrides(&dry_run_with(config, ""), &requested),
            [] as [&str; 0]
        );
    }

    #[test]
    fn each_setting_is_named() {
        let config = r#""FocusStrings":["x"],"SkipStrings":["\\[Slow\\]"],"LabelFilter":"!slow",
            "FlakeAttempts":3,"Timeout":60000000000,"FailFast":true"#;
        let overrides =
            describe_suite_overrides(&dry_run_with(config, SPEC), &SuiteOptions::default());
        let expected = [
            "focuses \"x\"",
            "skips \"\\\\[Slow\\\\]\"",
            "sets the label filter to \"!slow\"",
            "runs failing specs up to 3 times (flake attempts)",
            "sets flake attempts for one spec",
            "sets its timeout to 60 s",
            "stops at the first failed spec (fail fast)",
        ];
        assert_eq!(overrides, expected);
    }
}
