//! Mistakes in junit_01.xml.

use multibeam_conformance::rules::Rule;
use serde_json::json;

use super::Case;
use crate::rules::mistakes::{OTHER, append, move_first, put, remove_case, rerun, without_dropped};

pub(super) const CASES: &[Case] = &[
    (Rule::JunitReadable, "no XML", |s| put(s, "junit_01.xml", "<testsuites>"), "not well-formed"),
    (
        Rule::JunitReadable,
        "another root",
        |s| put(s, "junit_01.xml", "<testsuite/>"),
        "the root element is",
    ),
    (
        Rule::JunitCounters,
        "a counter",
        |s| s.replace("junit_01.xml", "errors=\"0\"", "errors=\"1\""),
        "<testsuites> says errors=\"1\"",
    ),
    (
        Rule::JunitCounters,
        "an unselected case",
        |s| remove_case(s, "[It] [sig-zoo] Ungulates should graze 3\""),
        "<testsuites> says tests=",
    ),
    (
        Rule::TestsRequired,
        "a missing test",
        |s| rerun(s, |run| drop(run.specs.remove(0))),
        "missing: [sig-",
    ),
    (
        Rule::TestsSkipped,
        "a skipped test",
        |s| move_first(s, |run| &mut run.skipped),
        "skipped: [sig-",
    ),
    (
        Rule::TestsDropped,
        "a log of two patch releases",
        |s| {
            rerun(s, without_dropped);
            append(s, "e2e.log", "e2e test version: v1.36.5\n");
        },
        "missing, required before v1.36.5: [sig-node] Pod InPlace Resize",
    ),
    (
        Rule::TestsDropped,
        "a skipped test that a later patch release has dropped",
        |s| {
            rerun(s, |run| {
                let all = run.specs.clone();
                without_dropped(run);
                run.skipped.extend(all.into_iter().filter(|spec| !run.specs.contains(spec)));
            })
        },
        "skipped, required before v1.36.5: [sig-node] Pod InPlace Resize",
    ),
    (Rule::TestsPassed, "a failed test", |s| move_first(s, |run| &mut run.failed), "failed: [sig-"),
    (
        Rule::TestsOnce,
        "a test twice",
        |s| rerun(s, |run| run.specs.push(run.specs[0].clone())),
        "twice, first on line",
    ),
    (
        Rule::TestsOther,
        "another failed",
        |s| rerun(s, |run| run.failed.push(OTHER.into())),
        "failed: [sig-zoo]",
    ),
    (
        Rule::RunSkip,
        "a skip",
        |s| rerun(s, |run| run.config["SkipStrings"] = json!(["Serial"])),
        "SkipStrings is \"Serial\"",
    ),
    (
        Rule::RunDry,
        "a dry run",
        |s| rerun(s, |run| run.config["DryRun"] = json!(true)),
        "DryRun is",
    ),
];
