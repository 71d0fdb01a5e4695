//! Turns what the doctor has read from a cluster into findings. No clock, no I/O.

mod nodes;
mod pods;
mod servers;

use multibeam_text::count;

use super::look::Seen;
use super::start::{OwnFlags, Start};
use super::{Diagnosis, Facts, Finding, STARTING, Severity, Wanted};

/// How many objects a finding names.
const MAX_NAMES: usize = 5;

/// The checks that fail for a while on a healthy cluster that is starting.
const FOLLOW_FROM_START: [&str; 5] =
    ["dns", "api-services", "webhooks", "pending-pods", "system-pods"];

/// What was seen, what it is for, and what was found so far.
struct Report<'a> {
    seen: &'a Seen,
    wanted: &'a Wanted,
    start: Start<'a>,
    findings: Vec<Finding>,
}

/// The texts of a finding: what, why it matters, and what to do.
type Texts = (String, &'static str, String);

/// Runs all checks on what was read from a cluster.
pub(super) fn examine(seen: &Seen, wanted: &Wanted) -> Diagnosis {
    let nodes = seen.nodes.as_deref().unwrap_or_default();
    let pods = seen.pods.as_deref().unwrap_or_default();
    let start = Start { nodes, pods, now: seen.now, own: &OwnFlags::default(), progress: None };
    let mut report = Report { seen, wanted, start, findings: Vec::new() };
    report.rights();
    report.release();
    report.clock();
    report.earlier_runs();
    report.apis();
    report.hooks();
    report.dns();
    report.nodes();
    report.pods();
    report.unseen();
    report.starting();
    let mut findings = report.findings;
    findings.sort_by_key(|finding| finding.severity);
    let usable = nodes.iter().filter(|node| node.is_usable());
    let facts = Facts {
        git_version: seen.version.git_version().to_owned(),
        nodes: seen.nodes.as_ref().map(Vec::len),
        usable_nodes: usable.map(|node| node.name.clone()).collect(),
        platforms: nodes
            .iter()
            .filter(|node| !node.os.is_empty())
            .map(|node| format!("{}/{}", node.os, node.arch))
            .collect(),
        ip_families: seen.ip_families.clone(),
        clock_ahead: seen.clock_ahead,
        in_use_by: seen.busy.first().cloned(),
    };
    Diagnosis { findings, facts, suite_flags: start.flags() }
}

impl Report<'_> {
    fn add(&mut self, check: &'static str, severity: Severity, (what, why, todo): Texts) {
        self.findings.push(Finding { check, severity, what, why: why.to_owned(), todo });
    }

    /// How bad something is that makes conformance specs fail.
    fn fatal(&self) -> Severity {
        if self.wanted.certified { Severity::Error } else { Severity::Warning }
    }

    /// One look cannot tell a cluster that is starting from a broken one. So what may only follow from that is no error.
    fn starting(&mut self) {
        let Some(starting) = self.start.starting(self.seen.waited) else { return };
        let coming = self.start.starting_nodes(self.seen.waited).len();
        let has_enough_nodes = self.start.usable() + coming >= nodes::MIN_NODES;
        self.findings.retain(|finding| finding.check != "nodes" || !has_enough_nodes);
        for finding in &mut self.findings {
            if FOLLOW_FROM_START.contains(&finding.check) {
                finding.severity = finding.severity.max(Severity::Warning);
            }
        }
        let what = format!("the cluster may still be starting: {}", starting.what);
        let todo =
            "check again in a few minutes, or use `doctor --probe`, which waits too".to_owned();
        let why = "a run waits for that before its first spec".to_owned();
        self.findings
            .insert(0, Finding { check: STARTING, severity: Severity::Warning, what, why, todo });
    }

    fn unseen(&mut self) {
        let Some((_, first)) = self.seen.unseen.first() else { return };
        let mut missing: Vec<String> =
            self.seen.unseen.iter().map(|(what, _)| (*what).to_owned()).collect();
        missing.dedup();
        let what =
            format!("some checks were skipped, because these cannot be read: {}", some(&missing));
        let todo = format!("use credentials that can read them; the first error is: {first}");
        self.add("unseen", Severity::Warning, (what, "they may hide another problem", todo));
    }
}

/// A list of names, of which only the first ones are shown.
pub(crate) fn some(names: &[String]) -> String {
    let shown = names.iter().take(MAX_NAMES).cloned().collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(MAX_NAMES) {
        0 => shown,
        more => format!("{shown}, and {more} more"),
    }
}

#[cfg(test)]
mod tests;
