//! Prints verification results as JSON. Within one format version, fields are only added.

use std::io::{self, Write};

use serde::Serialize;

use super::{outdated_warning, unchecked_rules_by_reason, worst_verdict};
use crate::catalog::{CatalogOrigin, OutdatedLists};
use crate::request::ClaimedRelease;
use crate::rules::{Finding, Info, Rule, Status};
use crate::verify::{Verdict, VerificationReport};

const FORMAT_VERSION: u32 = 1;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Document<'a> {
    format: u32,
    verdict: Verdict,
    outdated: Option<&'a OutdatedLists>,
    /// One entry per verified directory.
    places: Vec<EvidenceJson<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct EvidenceJson<'a> {
    /// The path of the verified directory.
    place: &'a str,
    verdict: Verdict,
    /// Whether the directory is a complete CNCF submission, and not only test results.
    submission: bool,
    product: Option<&'a str>,
    /// The Kubernetes release that the results claim conformance to.
    claim: Option<ClaimedRelease>,
    /// Where the list of required tests came from.
    required_from: Option<&'a CatalogOrigin>,
    /// The number of required tests.
    required: usize,
    passed: Option<usize>,
    strict: bool,
    findings: Vec<FindingJson<'a>>,
    /// Rules that were checked, but with an inconclusive result.
    could_not_tell: Vec<UndecidedRulesJson<'a>>,
    /// Rules that were skipped.
    not_checked: Vec<UndecidedRulesJson<'a>>,
}

#[derive(Serialize)]
struct FindingJson<'a> {
    rule: Rule,
    #[serde(flatten)]
    finding: &'a Finding,
    #[serde(flatten)]
    info: RuleInfoJson,
}

/// The parts of a rule's description that are printed with a finding.
#[derive(Serialize)]
struct RuleInfoJson {
    level: crate::rules::Level,
    origin: crate::rules::Origin,
    advice: &'static str,
}

#[derive(Serialize)]
struct UndecidedRulesJson<'a> {
    reason: &'a str,
    rules: Vec<Rule>,
}

/// The verification results, as the object that [`Format::Json`](super::Format::Json) prints.
pub fn json_document(verifications: &[VerificationReport]) -> impl Serialize + '_ {
    Document {
        format: FORMAT_VERSION,
        verdict: worst_verdict(verifications),
        outdated: outdated_warning(verifications),
        places: verifications.iter().map(evidence_json).collect(),
    }
}

pub(super) fn write(out: &mut impl Write, verifications: &[VerificationReport]) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, &json_document(verifications))?;
    writeln!(out)
}

fn evidence_json(report: &VerificationReport) -> EvidenceJson<'_> {
    let findings = report.outcomes.iter().flat_map(|outcome| {
        let rule = outcome.rule;
        let Info { level, origin, advice, .. } = *rule.info();
        let info = move || RuleInfoJson { level, origin, advice };
        outcome.findings().iter().map(move |finding| FindingJson { rule, finding, info: info() })
    });
    let could_not_tell = report.outcomes.iter().filter_map(|outcome| match &outcome.status {
        Status::CouldNotTell(reason) => {
            Some(UndecidedRulesJson { reason, rules: vec![outcome.rule] })
        }
        _ => None,
    });
    let not_checked = unchecked_rules_by_reason(&report.outcomes);
    EvidenceJson {
        place: &report.place,
        verdict: report.verdict,
        submission: report.submission,
        product: report.product.as_deref(),
        claim: report.claim,
        required_from: report.origin.as_ref(),
        required: report.required,
        passed: report.passed,
        strict: report.strict,
        findings: findings.collect(),
        could_not_tell: could_not_tell.collect(),
        not_checked: not_checked
            .into_iter()
            .map(|(reason, rules)| UndecidedRulesJson { reason, rules })
            .collect(),
    }
}
