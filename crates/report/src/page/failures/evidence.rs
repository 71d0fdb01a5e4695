//! What the cluster has shown about one failure, with links to its files.

use multibeam_evidence::cause::Seen;
use multibeam_evidence::record::{FILE, Incident, Obstacle, Pod, Service};
use multibeam_pages::{Markup, facts, html, visible};
use multibeam_text::count;
use multibeam_text::internal::percent_encode;

use crate::evidence::Found;
use crate::page::words::clock;

/// How many lines of each kind are shown. The files have all.
const MAX_LINES: usize = 8;

/// `directory` is that of the target, and `share` about the bytes that the failure may take.
pub(super) fn summary(
    Found { folder, spec, cluster }: Found<'_>,
    seen: Option<Seen<'_>>,
    directory: &str,
    share: usize,
) -> Markup {
    let most = (share / 4_000).clamp(1, MAX_LINES);
    let lines = |all: Vec<String>| {
        html! {
            @for line in all.iter().take(most) { div { (visible(line)) } }
            @if all.len() > most { div.muted { "and " (all.len() - most) " more" } }
        }
    };
    let pod = |Pod { name, node, state }: &Pod| match node.as_str() {
        "" => format!("{name}: {state}"),
        node => format!("{name} on {node}: {state}"),
    };
    let service = |service: &Service| {
        let endpoints = count(service.endpoints, "ready endpoint");
        format!("{} ({}): {endpoints}", service.name, service.kind)
    };
    let incident =
        |incident: &Incident| format!("{} UTC: {}", clock(incident.from.0), incident.text());
    let meanwhile =
        cluster.incidents.iter().filter(|incident| incident.is_during(spec.from, spec.to));
    let files = spec.files.iter().map(String::as_str).take(most * 4).chain([FILE]);
    let links = html! {
        @for file in files { a.file href=(address(&format!("{directory}/{folder}/{file}"))) { (visible(file)) } " " }
    };
    facts(&[
        ("Blocked", lines(spec.obstacles.iter().map(Obstacle::text).collect())),
        (
            "Objects",
            lines(
                seen.iter().flat_map(|seen| seen.unmet).map(|unmet| unmet.proof.clone()).collect(),
            ),
        ),
        ("Pods", lines(spec.pods.iter().map(pod).collect())),
        ("Services", lines(spec.services.iter().map(service).collect())),
        ("Cluster incidents", lines(meanwhile.map(incident).collect())),
        ("Evidence", links),
        ("Not collected", lines(spec.gaps.clone())),
    ])
}

/// A relative address that leads to this path and nowhere else.
fn address(path: &str) -> String {
    format!("./{}", percent_encode(path, b"/-._").replace("../", "_/"))
}
