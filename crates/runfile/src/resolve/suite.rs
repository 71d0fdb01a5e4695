//! Expands and validates a run file's `suite` settings for one row of a target's matrix. A *certified* run is meant for
//! CNCF certification, and must not skip specs.

use multibeam_document::diagnostic::Code;
use multibeam_document::render::quote;
use multibeam_document::yaml::{Span, Spanned};

use super::expand::TemplateExpander;
use crate::mode::Mode;
use crate::settings::args::{self, ForbiddenSetting};
use crate::settings::run::RawRun;
use crate::settings::suite::{DEFAULT_SUITE_TIMEOUT, RawSuite, Suite};
use crate::settings::target::RawTarget;
use crate::template::{MatrixRow, Template};
use crate::{label_filter, pattern};

/// Whether the run file must name a suite. It need not if the workers run in pods, whose image has the suite, if only
/// plugins run, or if the run is for permanently deployed workers (services), which fetch the suite themselves.
fn needs_binary(raw: &RawRun) -> bool {
    raw.run.pods.is_none() && !raw.plugins.is_alone && !raw.is_for_services
}

/// Runs the checks that do not depend on the matrix row.
pub(super) fn check_row_independent(
    suite: &RawSuite,
    target: &RawTarget,
    raw: &RawRun,
    expander: &mut TemplateExpander<'_, '_>,
) {
    let certified = raw.run.certified;
    if !suite.has_binary_or_release && needs_binary(raw) {
        let message = "the target has no suite.binary".to_owned();
        let hint = "write the path of the test binary in the suite of the run or of the target, or a release such as v1.36.2";
        expander.error_once(Code::MissingKey, target.span, message, Some(hint.to_owned()));
    }
    if let Some(release) = &suite.release {
        let others = [(&suite.binary, "binary"), (&suite.sha256, "sha256")];
        for (_, key) in others.iter().filter(|(value, _)| value.is_some()) {
            let message = format!("suite.release cannot be combined with suite.{key}");
            let hint = "a release brings its own binary, checked by the digest of its image";
            expander.error_once(Code::BadValue, release.span, message, Some(hint.to_owned()));
        }
    }
    for (name, _) in &suite.env {
        if let Some(forbidden) = args::forbidden_env_var(&name.value) {
            report_forbidden_setting(forbidden, name.span, certified, expander);
        }
    }
    let mut skips = suite.skip.iter().flat_map(|skip| &skip.value);
    if certified && let Some(skip) = skips.find(|skip| !skip.is_empty()) {
        let message = "suite.skip is not allowed: a certified run must run every selected spec";
        let hint = "remove it, or set certified: false".to_owned();
        expander.error_once(Code::NotCertifiable, skip.span, message.to_owned(), Some(hint));
    }
}

/// The suite for one row of the matrix; `None` if it lacks its binary.
pub(super) fn resolve(
    suite: &RawSuite,
    row: &MatrixRow,
    raw: &RawRun,
    expander: &mut TemplateExpander<'_, '_>,
) -> Option<Suite> {
    let certified = raw.run.certified;
    let mut expanded_args = Vec::new();
    for template in suite.args.iter().flat_map(|list| &list.value) {
        let arg = expander.expand(template, row, 0);
        if let Some(forbidden) = args::forbidden_argument(&arg) {
            report_forbidden_setting(forbidden, template.span, certified, expander);
        }
        if certified && args::is_flake_attempts_flag(&arg) {
            let message =
                "failed specs are retried (flake attempts): such results have been accepted, \
                 but the submission shows it"
                    .to_owned();
            let hint = "remove it if the product passes without it".to_owned();
            expander.warn_once(Code::FlakeAttempts, template.span, message, Some(hint));
        }
        if arg.is_empty() {
            let hint = "Go's flag parser stops at it; remove it".to_owned();
            expander.error_once(
                Code::BadValue,
                template.span,
                "an empty argument".to_owned(),
                Some(hint),
            );
        }
        expanded_args.push(arg);
    }
    let mut env = std::collections::BTreeMap::new();
    for (name, value) in &suite.env {
        env.insert(name.value.clone(), expander.expand(value, row, 0));
    }
    // Drop an empty label filter, which Ginkgo treats as no filter.
    let label_filter = suite.label_filter.as_ref().filter(|t| t.expanded_len(row) > 0);
    let label_filter =
        label_filter.map(|t| expand_non_empty("suite.labelFilter", t, row, expander));
    if let (true, Some(filter), Some(source)) = (certified, &label_filter, &suite.label_filter)
        && filter.contains('!')
    {
        let message =
            "a label filter with \"!\" is not allowed: a certified run must not skip specs";
        let hint = "remove it, or set certified: false".to_owned();
        expander.error_once(Code::NotCertifiable, source.span, message.to_owned(), Some(hint));
    }
    if let (Some(filter), Some(source)) = (&label_filter, &suite.label_filter)
        && let Err(error) = label_filter::check(filter)
    {
        let message = format!("suite.labelFilter: {}", error.message);
        let source = source.subspan(error.start, error.length);
        expander.error_once(Code::BadLabelFilter, source, message, Some(error.hint));
    }
    if raw.skips_idle_waits {
        env.insert(multibeam_model::idle_waits::VARIABLE.to_owned(), "1".to_owned());
    }
    let focus = expand_patterns("focus", suite.focus.as_ref(), row, expander);
    let skip = expand_patterns("skip", suite.skip.as_ref(), row, expander);
    let workdir =
        suite.workdir.as_ref().map(|t| expand_non_empty("suite.workdir", t, row, expander));
    let release = suite.release.as_ref().map(|template| expand_release(template, row, expander));
    let registry =
        suite.registry.as_ref().map(|t| expand_non_empty("suite.registry", t, row, expander));
    let binary = match (&suite.binary, &release) {
        (Some(binary), _) => expand_non_empty("suite.binary", binary, row, expander),
        (None, None) if needs_binary(raw) => return None,
        (None, _) => String::new(),
    };
    let sha256 = suite.sha256.as_ref().map(|template| expand_sha256(template, row, expander));
    Some(Suite {
        binary,
        release,
        registry,
        sha256,
        args: expanded_args,
        env,
        focus,
        skip,
        label_filter,
        timeout: suite.timeout.unwrap_or(DEFAULT_SUITE_TIMEOUT),
        workdir,
    })
}

/// Warns about a certified run that does not select specs. With the suite of Kubernetes v1.36, more than
/// 7,000 specs would run, but a certificate needs only 446.
pub(super) fn warn_if_unfiltered(
    suite: &Suite,
    certified_span: Span,
    expander: &mut TemplateExpander<'_, '_>,
) {
    let filter = suite.label_filter.as_deref().unwrap_or_default();
    if suite.focus.is_empty() && filter.trim().is_empty() {
        let message =
            "without suite.focus or suite.labelFilter a certified run runs every spec of its suite"
                .to_owned();
        let hint = format!(
            "to run only conformance specs, use focus: ['\\[Conformance\\]'], or --mode {}",
            Mode::CertifiedConformance
        );
        expander.sink.warning(Code::WholeSuite, certified_span, message, Some(hint));
    }
}

fn report_forbidden_setting(
    forbidden: ForbiddenSetting,
    span: Span,
    certified: bool,
    expander: &mut TemplateExpander<'_, '_>,
) {
    if forbidden.certified_only && !certified {
        return;
    }
    let code = if forbidden.certified_only { Code::NotCertifiable } else { Code::Reserved };
    let message = format!("{} is not allowed: {}", forbidden.name, forbidden.reason);
    expander.error_once(code, span, message, Some(forbidden.hint));
}

/// Expands the patterns of `suite.focus` or `suite.skip` (as `key` says), drops empty ones, and reports those that are
/// invalid or would match far more specs than intended.
fn expand_patterns(
    key: &str,
    list: Option<&Spanned<Vec<Template>>>,
    row: &MatrixRow,
    expander: &mut TemplateExpander<'_, '_>,
) -> Vec<String> {
    let mut expanded = Vec::new();
    for template in list.iter().flat_map(|list| &list.value) {
        let text = expander.expand(template, row, 0);
        if text.is_empty() {
            continue;
        }
        if text.trim().is_empty() {
            let message =
                format!("suite.{key}: a whitespace-only pattern matches nearly every spec");
            expander.error_once(
                Code::BadPattern,
                template.span,
                message,
                Some("remove it".to_owned()),
            );
        } else if let Err(error) = pattern::check(&text) {
            let message = format!("suite.{key}: not a Go regular expression: {}", error.message);
            let excerpt: String = text.chars().skip(error.start).take(error.length).collect();
            let mut hint = format!("see {}", quote(&excerpt));
            if template.referenced_axes().next().is_some() {
                hint = format!("{hint} in {}", quote(&text));
            }
            if error.message.starts_with("unclosed") {
                hint.push_str("; write \\[ or \\( to match the character itself");
            }
            expander.error_once(
                Code::BadPattern,
                template.subspan(error.start, error.length),
                message,
                Some(hint),
            );
        } else if key == "skip" && pattern::matches_everything(&text) {
            let message = format!("suite.skip: {} matches every spec", quote(&text));
            let hint =
                "remove the part that matches the empty string, such as a | with nothing beside it";
            expander.error_once(Code::BadPattern, template.span, message, Some(hint.to_owned()));
        } else if let Some((from, tag)) = pattern::find_unescaped_tag(&text) {
            let message = format!("suite.{key}: {tag} matches any one of its letters, not the tag");
            let span = template.subspan(from, tag.chars().count());
            let hint = format!("write \\[{}\\]", &tag[1..tag.len() - 1]);
            expander.error_once(Code::BadPattern, span, message, Some(hint));
        }
        expanded.push(text);
    }
    expanded
}

/// Expands and validates a Kubernetes release, and adds the leading `v` of its image tag.
fn expand_release(
    template: &Template,
    row: &MatrixRow,
    expander: &mut TemplateExpander<'_, '_>,
) -> String {
    let text = expander.expand(template, row, 0);
    let release = format!("v{}", text.trim().trim_start_matches('v'));
    if !is_release(&release) {
        let message = format!("suite.release: {} is not a release of Kubernetes", quote(&text));
        let hint = "write all three numbers, such as v1.36.2".to_owned();
        expander.error_once(Code::BadValue, template.span, message, Some(hint));
    }
    release
}

/// Whether the text looks like `v1.36.2` or `v1.37.0-rc.1`.
fn is_release(text: &str) -> bool {
    let (numbers, prerelease) = text.split_once('-').unwrap_or((text, "rc.0"));
    let numbers: Vec<&str> = numbers.trim_start_matches('v').split('.').collect();
    let is_number = |part: &&str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let is_valid_prerelease = prerelease
        .split('.')
        .all(|part| !part.is_empty() && part.bytes().all(|b| b.is_ascii_alphanumeric()));
    numbers.len() == 3 && numbers.iter().all(is_number) && is_valid_prerelease
}

/// Expands and validates a SHA-256, and returns it in lower case.
fn expand_sha256(
    template: &Template,
    row: &MatrixRow,
    expander: &mut TemplateExpander<'_, '_>,
) -> String {
    let text = expander.expand(template, row, 0);
    if text.len() != 64 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        let message = format!("suite.sha256: {} is not a SHA-256", quote(&text));
        let hint = "write 64 hexadecimal digits, the first word that sha256sum prints";
        expander.error_once(Code::BadValue, template.span, message, Some(hint.to_owned()));
    }
    text.to_ascii_lowercase()
}

/// Expands a template, and reports an error if the result is blank.
pub(super) fn expand_non_empty(
    key: &str,
    template: &Template,
    row: &MatrixRow,
    expander: &mut TemplateExpander<'_, '_>,
) -> String {
    let text = expander.expand(template, row, 0);
    if text.trim().is_empty() {
        let hint = "remove the key, or give it a value".to_owned();
        expander.error_once(Code::BadValue, template.span, format!("{key} is empty"), Some(hint));
    }
    text
}
