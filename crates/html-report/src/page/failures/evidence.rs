//! Renders the cluster diagnostics of one failure, with links to the evidence files.

use multibeam_evidence::cause::FailureObservations;
use multibeam_evidence::record::{EVIDENCE_FILE, Incident, Obstacle, Pod, Service};
use multibeam_html::{Markup, definition_list, html};
use multibeam_reader::evidence::FailureEvidence;
use multibeam_text::{count, escape_unprintable, percent_encode_path};

use crate::page::formatting::format_time;

/// How many lines of each kind are shown. The evidence files have the rest.
const MAX_LINES: usize = 8;

/// Renders the evidence of a failure. `max_bytes` is the approximate size budget of the failure.
pub(super) fn render_evidence(
    FailureEvidence { folder: evidence_dir, spec, cluster }: FailureEvidence<'_>,
    observations: Option<FailureObservations<'_>>,
    abnormalities: Vec<String>,
    target_dir: &str,
    max_bytes: usize,
) -> Markup {
    let max_lines = (max_bytes / 4_000).clamp(1, MAX_LINES);
    let render_lines = |items: Vec<String>| {
        html! {
            @for line in items.iter().take(max_lines) { div { (escape_unprintable(line)) } }
            @if items.len() > max_lines { div.muted { "and " (items.len() - max_lines) " more" } }
        }
    };
    let describe_pod = |Pod { name, node, state }: &Pod| match node.as_str() {
        "" => format!("{name}: {state}"),
        node => format!("{name} on {node}: {state}"),
    };
    let service = |service: &Service| {
        let endpoints = count(service.endpoints, "ready endpoint");
        format!("{} ({}): {endpoints}", service.name, service.kind)
    };
    let incident =
        |incident: &Incident| format!("{} UTC: {}", format_time(incident.from.0), incident.text());
    let concurrent_incidents =
        cluster.incidents.iter().filter(|incident| incident.is_during(spec.from, spec.to));
    let files = spec.files.iter().map(String::as_str).take(max_lines * 4).chain([EVIDENCE_FILE]);
    let links = html! {
        @for file in files { a.file href=(relative_url(&format!("{target_dir}/{evidence_dir}/{file}"))) { (escape_unprintable(file)) } " " }
    };
    definition_list(&[
        ("Seen meanwhile", render_lines(abnormalities)),
        ("Blocked", render_lines(spec.obstacles.iter().map(Obstacle::text).collect())),
        (
            "Objects",
            render_lines(
                observations
                    .iter()
                    .flat_map(|observations| observations.unmet)
                    .map(|unmet| unmet.proof.clone())
                    .collect(),
            ),
        ),
        ("Pods", render_lines(spec.pods.iter().map(describe_pod).collect())),
        ("Services", render_lines(spec.services.iter().map(service).collect())),
        ("Cluster incidents", render_lines(concurrent_incidents.map(incident).collect())),
        ("Evidence", links),
        ("Not collected", render_lines(spec.gaps.clone())),
    ])
}

/// A relative URL for `path` that cannot escape the report's directory.
fn relative_url(path: &str) -> String {
    format!("./{}", percent_encode_path(path).replace("../", "_/"))
}
