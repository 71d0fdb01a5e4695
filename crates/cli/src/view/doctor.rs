//! The findings of `multibeam doctor`, as text and as JSON.

use std::io::{self, Write};

use multibeam_kubernetes::pull::PullFailure;
use multibeam_kubernetes::{Finding, Severity};
use multibeam_probe::{Fault, Observations, diagnose};
use multibeam_runner::doctor::ClusterCheckReport;
use serde::Serialize;

use crate::terminal::{Line, Role, Style, count, width, write_json};

/// Version of the JSON. New keys do not change it.
const JSON_FORMAT_VERSION: u32 = 1;

/// The column at which a finding's text starts.
const MARGIN: usize = 11;

#[derive(Serialize)]
struct DoctorJson<'a> {
    format: u32,
    clusters: Vec<ClusterJson<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ClusterJson<'a> {
    name: &'a str,
    server: Option<&'a str>,
    error: Option<&'a str>,
    version: Option<&'a str>,
    nodes: Option<usize>,
    usable_nodes: &'a [String],
    ip_families: &'a [String],
    in_use_by: Option<&'a str>,
    suite_flags: &'a [String],
    findings: &'a [Finding],
    /// The images that nodes failed to pull.
    #[serde(rename = "unpulled")]
    pull_failures: &'a [PullFailure],
    probe: Option<ProbeJson<'a>>,
}

/// The results of the probe, which tests cluster features with a few pods.
#[derive(Serialize)]
struct ProbeJson<'a> {
    faults: Vec<Fault>,
    #[serde(flatten)]
    observations: &'a Observations,
}

/// Writes each cluster's properties (version, nodes, IP families) and findings as JSON.
pub(crate) fn write_findings_json(
    out: &mut impl Write,
    reports: &[ClusterCheckReport],
) -> io::Result<()> {
    let clusters = reports.iter().map(|cluster| {
        let (diagnosis, error) = match &cluster.outcome {
            Ok(diagnosis) => (Some(diagnosis), None),
            Err(error) => (None, Some(error.message())),
        };
        let facts = diagnosis.map(|diagnosis| &diagnosis.facts);
        ClusterJson {
            name: &cluster.name,
            server: cluster.server.as_deref(),
            error,
            version: facts.map(|facts| facts.git_version.as_str()),
            nodes: facts.and_then(|facts| facts.nodes),
            usable_nodes: facts.map(|facts| &*facts.usable_nodes).unwrap_or_default(),
            ip_families: facts.map(|facts| &*facts.ip_families).unwrap_or_default(),
            in_use_by: facts.and_then(|facts| facts.in_use_by.as_deref()),
            suite_flags: diagnosis.map(|result| &*result.suite_flags).unwrap_or_default(),
            findings: diagnosis.map(|result| &*result.findings).unwrap_or_default(),
            pull_failures: &cluster.unpulled,
            probe: cluster
                .probed
                .as_ref()
                .map(|observations| ProbeJson { faults: diagnose(observations), observations }),
        }
    });
    write_json(out, &DoctorJson { format: JSON_FORMAT_VERSION, clusters: clusters.collect() })
}

/// Writes each cluster's findings, the most severe first, wrapped to `columns`. A finding has three parts: the problem,
/// why it matters, and the suggested fix.
pub(crate) fn write_findings_text(
    out: &mut impl Write,
    reports: &[ClusterCheckReport],
    style: Style,
    columns: usize,
) -> io::Result<()> {
    let mut print = |line: &Line| writeln!(out, "{}", line.paint(style));
    for cluster in reports {
        let mut heading = Line::styled(Role::Bold, &cluster.name);
        let diagnosis = match &cluster.outcome {
            Ok(diagnosis) => diagnosis,
            Err(error) => {
                print(&heading)?;
                wrap_with_label("  error", Role::Bad, error.message(), Role::Plain, columns)
                    .iter()
                    .try_for_each(&mut print)?;
                continue;
            }
        };
        let facts = &diagnosis.facts;
        let nodes = facts.nodes.map(|nodes| format!(", {}", count(nodes, "node")));
        let release = match facts.git_version.as_str() {
            "" => "unknown release",
            version => version,
        };
        let severity = diagnosis.findings.first().map(|finding| finding.severity);
        let verdict = if severity == Some(Severity::Error) {
            (Role::Bad, "not ready")
        } else if diagnosis.is_starting() {
            (Role::Warn, "starting")
        } else if diagnosis.is_inconclusive() {
            (Role::Warn, "inconclusive")
        } else if severity == Some(Severity::Warning) {
            (Role::Warn, "at risk")
        } else {
            (Role::Good, "ready")
        };
        let probed = cluster
            .probed
            .as_ref()
            .map(|observations| format!(", {} probed", observations.nodes.len()));
        let nodes = nodes.unwrap_or_default();
        let probed = probed.unwrap_or_default();
        heading.push(Role::Dim, &format!("  {release}{nodes}{probed}  "));
        heading.push(verdict.0, verdict.1);
        print(&heading)?;
        for finding in &diagnosis.findings {
            let (role, label) = match finding.severity {
                Severity::Error => (Role::Bad, "  error"),
                Severity::Warning => (Role::Warn, "  warning"),
                Severity::Info => (Role::Accent, "  note"),
            };
            let parts = [
                wrap_with_label(label, role, &finding.what, Role::Plain, columns),
                wrap_with_label("", Role::Plain, &finding.why, Role::Dim, columns),
                wrap_with_label(
                    "",
                    Role::Plain,
                    &format!("→ {}", finding.todo),
                    Role::Plain,
                    columns,
                ),
            ];
            parts.iter().flatten().try_for_each(&mut print)?;
        }
    }
    Ok(())
}

/// Word-wraps `text`, with `label` in the margin of the first line.
fn wrap_with_label(
    label: &str,
    role: Role,
    text: &str,
    text_role: Role,
    columns: usize,
) -> Vec<Line> {
    let max_width = columns.saturating_sub(MARGIN).max(20);
    let mut rows = vec![String::new()];
    for word in text.split_whitespace() {
        let row = rows.last_mut().expect("there is always a row");
        if row.is_empty() {
            row.push_str(word);
        } else if width(row) + 1 + width(word) <= max_width {
            row.push(' ');
            row.push_str(word);
        } else {
            rows.push(word.to_owned());
        }
    }
    let line = |(index, row): (usize, String)| {
        let margin = if index == 0 { label } else { "" };
        let mut line = Line::styled(role, margin);
        line.push(Role::Plain, &" ".repeat(MARGIN.saturating_sub(width(margin))));
        line.push(text_role, &row);
        line
    };
    rows.into_iter().enumerate().map(line).collect()
}

#[cfg(test)]
mod tests;
