//! Writes the news as annotations, which GitHub shows beside the run of a workflow.

use std::fmt::Write as _;

use multibeam_model::github::{data, no_command, property};
use multibeam_text::visible;

use super::words;
use crate::digest::{Digest, Kind, Verdict};

/// How many annotations of one level GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

/// An error for each test that has begun to fail steadily, a warning for each that may have, and the verdict.
#[must_use]
pub fn write(digest: &Digest) -> String {
    let mut out = String::new();
    for (kind, level) in [(Kind::Failing, "error"), (Kind::New, "warning")] {
        for (target, test) in digest.tests(kind).take(MAX_ANNOTATIONS) {
            let title = property(&visible(&format!("{}: {}", target.name, test.test)));
            let text = format!("{}\n{}", words::test(test), test.message);
            let _ = writeln!(out, "::{level} title={title}::{}", data(&visible(&text)));
        }
    }
    let verdict = visible(&words::verdict(digest)).into_owned();
    match digest.verdict {
        Verdict::Unknown => {
            let _ = writeln!(out, "::error title=unknown::{}", data(&verdict));
        }
        _ => {
            let _ = writeln!(out, "{}", no_command(&verdict));
        }
    }
    out
}
