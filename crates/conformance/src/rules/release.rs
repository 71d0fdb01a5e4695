//! Checks whether the Kubernetes release of a submission can still be certified.

use std::collections::BTreeSet;

use super::context::Context;
use super::outcome::{Finding, Sink};
use super::table::Rule;
use crate::Minor;

/// The newest release qualifies, and this many before it.
const BEFORE: u16 = 2;

/// The releases that can be certified if the given one is the newest: it and the two before it.
#[must_use]
pub fn qualifying_with(latest: Minor) -> BTreeSet<Minor> {
    (0..=BEFORE).map(|count| latest.back(count)).collect()
}

pub(super) fn check(context: &Context<'_>, sink: &mut Sink) {
    let rule = Rule::ReleaseSupported;
    let Some(claimed) = context.minor() else {
        return sink
            .could_not_tell(rule, "the claimed release is unknown; set it with --release vX.Y");
    };
    let mut qualifying = context.request.qualifying.clone();
    if qualifying.is_empty() {
        qualifying = qualifying_with(context.request.latest.unwrap_or(context.newest));
    }
    sink.check(rule, |found| {
        // A newer release than these is no mistake here. There may be no list of its required tests.
        if let Some(newest) = qualifying.last()
            && claimed <= *newest
            && !qualifying.contains(&claimed)
        {
            let list: Vec<String> = qualifying.iter().map(ToString::to_string).collect();
            let message =
                format!("{claimed} is not one of the releases that qualify: {}", list.join(", "));
            found.push(Finding::general(message));
        }
    });
}
