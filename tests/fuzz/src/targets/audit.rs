//! Fuzzes parsing of audit logs, the requests in them, and API descriptions.

use std::sync::{LazyLock, Mutex};

use multibeam_coverage::events::redact_to_log_lines;
use multibeam_coverage::live::LiveCoverage;
use multibeam_coverage::matching::Router;
use multibeam_coverage::operations::{OpenApiDescription, all_built_in};

static ROUTER: LazyLock<Router> = LazyLock::new(|| {
    Router::new(&all_built_in().into_iter().map(|known| known.operation).collect::<Vec<_>>())
});

/// Shared by all inputs, because creating it takes longer than reading an input.
static LIVE: LazyLock<Mutex<LiveCoverage>> =
    LazyLock::new(|| LiveCoverage::new(Vec::new(), "e2e.test").into());

pub(crate) fn check(data: &[u8]) -> bool {
    let _ = LIVE.lock().expect("no input follows a panic").read(data);
    let has_events = redact_to_log_lines(data).is_ok_and(|events| !events.is_empty());
    let is_description = OpenApiDescription::parse(data).is_ok();
    let text = String::from_utf8_lossy(data);
    let mut are_requests = !text.is_empty();
    for line in text.lines() {
        let (verb, uri) = line.split_once(' ').unwrap_or(("get", line));
        are_requests &= ROUTER.find(verb, uri).is_ok();
    }
    has_events || is_description || are_requests
}
