//! The run file's `specTimeout` key: when a spec counts as hung.

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::human::HumanDuration;
use multibeam_document::table::{OFF, Object, Ty, optional, required};
use multibeam_document::yaml::Node;
use serde::{Deserialize, Serialize};

use super::read_rule_match;

/// The default time after which a spec counts as hung. It is over twice as long as any conformance spec takes, yet
/// keeps a hung spec from blocking a whole nightly run. Certified runs have no default limit, like a plain run of the
/// suite.
pub(crate) const DEFAULT_SPEC_TIMEOUT: HumanDuration = HumanDuration::from_secs(3_600);

const TIMEOUT_TY: Ty = Ty::DurationOrOff {
    min: HumanDuration::from_secs(1),
    max: HumanDuration::from_secs(7 * 86_400),
};

static RULE: Object = Object {
    name: "a rule of specTimeout",
    doc: "A timeout for some specs.",
    fields: &[
        required(
            "match",
            Ty::Text,
            "Text in the full name of a spec, or one of its labels, such as \"[Slow]\". It is not a regular expression.",
        ),
        required("timeout", TIMEOUT_TY, "The timeout for these specs, such as 30m, or off."),
    ],
    extra: None,
};

static RULE_TY: Ty = Ty::Object(&RULE);

pub(crate) static SPEC_TIMEOUT: Object = Object {
    name: "specTimeout",
    doc: "When a spec counts as hung. Multibeam then asks it for a progress report, interrupts it, and after limits.grace kills its process.",
    fields: &[
        optional(
            "default",
            TIMEOUT_TY,
            "The timeout for specs that no rule matches, such as 20m, or off.",
        )
        .with_default(|| format!("{DEFAULT_SPEC_TIMEOUT}; off in a certified run")),
        optional(
            "byTag",
            Ty::List { item: &RULE_TY, min: 0 },
            "Other timeouts for some specs. The first rule that matches applies.",
        ),
    ],
    extra: None,
};

/// When a spec counts as hung.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecTimeouts {
    /// The timeout of specs that no rule matches; `None` means no limit.
    pub default: Option<HumanDuration>,
    /// Timeouts for specs with certain tags. A spec gets the timeout of the first rule that matches it.
    pub by_tag: Vec<SpecTimeoutRule>,
}

/// A timeout for some specs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecTimeoutRule {
    /// A part of the spec's full text, or one of its labels.
    #[serde(rename = "match")]
    pub matches: String,
    /// `None` means no limit.
    pub timeout: Option<HumanDuration>,
}

/// Reads the `specTimeout` of the run, if there is one.
pub(crate) fn read(run: &Node, certified: bool, sink: &mut DiagnosticSink<'_>) -> SpecTimeouts {
    let fallback = (!certified).then_some(DEFAULT_SPEC_TIMEOUT);
    let Some(node) = run.get("specTimeout") else {
        return SpecTimeouts { default: fallback, by_tag: Vec::new() };
    };
    let mut by_tag: Vec<SpecTimeoutRule> = Vec::new();
    for rule in node.get("byTag").map(Node::items).unwrap_or_default() {
        let Some((match_node, pattern)) = read_rule_match(rule, "specTimeout.default", sink) else {
            continue;
        };
        if !pattern.trim().is_empty()
            && let Some(earlier_rule) = by_tag.iter().find(|r| pattern.contains(r.matches.as_str()))
        {
            let message = format!(
                "this rule never applies: the earlier one for {} matches the same specs",
                multibeam_document::render::quote(&earlier_rule.matches)
            );
            let hint = "the first match applies; put the more specific rule first".to_owned();
            sink.warning(Code::BadValue, match_node.span, message, Some(hint));
        }
        by_tag.push(SpecTimeoutRule {
            matches: pattern.to_owned(),
            timeout: duration_or_off(rule, "timeout", None),
        });
    }
    SpecTimeouts { default: duration_or_off(node, "default", fallback), by_tag }
}

fn duration_or_off(
    node: &Node,
    key: &str,
    fallback: Option<HumanDuration>,
) -> Option<HumanDuration> {
    match node.get(key).and_then(Node::string) {
        None => fallback,
        Some(OFF) => None,
        Some(text) => text.parse().ok(),
    }
}
