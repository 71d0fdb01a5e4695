//! Expands and validates a run file's `suite` settings for one row of a target's matrix. A *certified* run is meant for
//! CNCF certification, and must not skip specs.

use multibeam_document::diagnostic::Code;
use multibeam_document::human::HumanDuration;
use multibeam_document::render::quote;
use multibeam_document::yaml::{Span, Spanned};
use multibeam_ginkgo::argv::FLAKE_ATTEMPTS_FLAGS;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::terms::is_pasted_name;
use multibeam_model::run::DEFAULT_SUITE_TIMEOUT;

use super::expand::TemplateExpander;
use crate::mode::Mode;
use crate::settings::args::{self, ForbiddenSetting};
use crate::settings::run::RawRun;
use crate::settings::suite::{RawSuite, Suite};
use crate::template::{MatrixRow, Template};
use crate::{label_filter, pattern};

/// Runs the checks that do not depend on the matrix row.
pub(super) fn check_row_independent(
    suite: &RawSuite,
    raw: &RawRun,
    expander: &mut TemplateExpander<'_, '_>,
) {
    let certified = raw.run.certified;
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
    if certified {
        check_certified(suite, raw, expander);
    }
}

fn check_certified(suite: &RawSuite, raw: &RawRun, expander: &mut TemplateExpander<'_, '_>) {
    if raw.certified_span.is_some_and(Span::is_in_file) {
        let lists = [&suite.focus, &suite.skip, &suite.spec, &suite.spec_list, &suite.skip_list];
        let values = lists.into_iter().flatten().flat_map(|list| &list.value);
        for value in values.chain(&suite.label_filter).filter(|value| !value.span.is_in_file()) {
            let message = "the run file is certified, so it takes no filter".to_owned();
            let hint = "use a copy of the file without `certified`".to_owned();
            expander.error_once(Code::NotCertifiable, value.span, message, Some(hint));
        }
    }
    let skip = suite.skip.iter().flat_map(|skip| &skip.value).find(|skip| !skip.is_empty());
    for (key, value) in
        skip.map(|skip| ("suite.skip", skip)).into_iter().chain(suite.name_filters())
    {
        let message = format!("{key} is not allowed: a certified run must run every selected spec");
        let hint = "remove it, or set certified: false".to_owned();
        expander.error_once(Code::NotCertifiable, value.span, message, Some(hint));
    }
    if let Some(attempts) = &suite.flake_attempts
        && attempts.value > 1
    {
        warn_of_flake_attempts(attempts.span, expander);
    }
}

fn warn_of_flake_attempts(span: Span, expander: &mut TemplateExpander<'_, '_>) {
    let message = "failed specs are retried (flake attempts): such results have been accepted, but the submission shows it";
    let hint = "remove it if the product passes without it".to_owned();
    expander.warn_once(Code::FlakeAttempts, span, message.to_owned(), Some(hint));
}

/// The suite for one row of the matrix.
pub(super) fn resolve(
    suite: &RawSuite,
    row: &MatrixRow,
    raw: &RawRun,
    expander: &mut TemplateExpander<'_, '_>,
) -> Suite {
    let certified = raw.run.certified;
    let mut expanded_args = Vec::new();
    for template in suite.args.iter().flat_map(|list| &list.value) {
        let arg = expander.expand(template, row, 0);
        if let Some(forbidden) = args::forbidden_argument(&arg) {
            report_forbidden_setting(forbidden, template.span, certified, expander);
        }
        if certified && suite.flake_attempts.is_none() && args::is_flake_attempts_flag(&arg) {
            warn_of_flake_attempts(template.span, expander);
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
    if suite.flake_attempts.is_some() {
        take_flag_values(&mut expanded_args, &FLAKE_ATTEMPTS_FLAGS);
    }
    let mut env = std::collections::BTreeMap::new();
    for (name, value) in &suite.env {
        env.insert(name.value.clone(), expander.expand(value, row, 0));
    }
    // Drop an empty label filter, which Ginkgo treats as no filter.
    let label_filter = suite.label_filter.as_ref().filter(|t| t.expanded_len(row) > 0);
    let label_filter =
        label_filter.map(|t| expand_non_empty("suite.labelFilter", t, row, expander));
    if certified
        && let Some(filter) = &label_filter
        && let Some(source) = &suite.label_filter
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
        let message = source.span.prefix("suite.labelFilter") + &error.message;
        let source = source.subspan(error.start, error.length);
        expander.error_once(Code::BadLabelFilter, source, message, Some(error.hint));
    }
    let focus = expand_patterns("focus", suite.focus.as_ref(), row, expander);
    let skip = expand_patterns("skip", suite.skip.as_ref(), row, expander);
    let workdir =
        suite.workdir.as_ref().map(|t| expand_non_empty("suite.workdir", t, row, expander));
    let release = suite.release.as_ref().map(|template| expand_release(template, row, expander));
    let registry =
        suite.registry.as_ref().map(|t| expand_non_empty("suite.registry", t, row, expander));
    let binary = suite.binary.as_ref().map(|t| expand_non_empty("suite.binary", t, row, expander));
    let sha256 = suite.sha256.as_ref().map(|template| expand_sha256(template, row, expander));
    Suite {
        binary: binary.unwrap_or_default(),
        release,
        registry,
        sha256,
        args: expanded_args,
        env,
        focus,
        skip,
        label_filter,
        spec: expand_list("suite.spec", suite.spec.as_ref(), row, expander),
        spec_list: expand_list("suite.specList", suite.spec_list.as_ref(), row, expander),
        skip_list: expand_list("suite.skipList", suite.skip_list.as_ref(), row, expander),
        flake_attempts: suite.flake_attempts.as_ref().map(|attempts| attempts.value),
        timeout: suite.timeout.unwrap_or(HumanDuration(DEFAULT_SUITE_TIMEOUT)),
        workdir,
    }
}

/// Expands a list whose items must not be blank.
fn expand_list(
    key: &str,
    list: Option<&Spanned<Vec<Template>>>,
    row: &MatrixRow,
    expander: &mut TemplateExpander<'_, '_>,
) -> Vec<String> {
    let items = list.iter().flat_map(|list| &list.value);
    items.map(|item| expand_non_empty(key, item, row, expander)).collect()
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
        let subject = template.span.prefix(&format!("suite.{key}"));
        let name_hint = is_pasted_name(&text).then(|| hint_for_pasted_name(key, template.span));
        if text.trim().is_empty() {
            let message = format!("{subject}a whitespace-only pattern matches nearly every spec");
            expander.error_once(
                Code::BadPattern,
                template.span,
                message,
                Some("remove it".to_owned()),
            );
        } else if let Err(error) = pattern::check(&text) {
            let message = format!("{subject}not a Go regular expression: {}", error.message);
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
                name_hint.or(Some(hint)),
            );
        } else if key == "skip" && pattern::matches_everything(&text) {
            let message = format!("{subject}{} matches every spec", quote(&text));
            let hint =
                "remove the part that matches the empty string, such as a | with nothing beside it";
            expander.error_once(Code::BadPattern, template.span, message, Some(hint.to_owned()));
        } else if let Some((from, tag)) = pattern::find_unescaped_tag(&text) {
            let message = format!("{subject}{tag} matches any one of its letters, not the tag");
            let span = template.subspan(from, tag.chars().count());
            let hint = format!("write \\[{}\\]", &tag[1..tag.len() - 1]);
            expander.error_once(Code::BadPattern, span, message, name_hint.or(Some(hint)));
        }
        expanded.push(text);
    }
    expanded
}

/// What to use in place of `suite.focus` or `suite.skip` (as `key` says) for the name of a spec.
fn hint_for_pasted_name(key: &str, span: Span) -> String {
    let instead = match (key, span.is_in_file()) {
        ("focus", true) => "use suite.spec",
        ("focus", false) => "use --spec",
        (_, true) => "put it into a file for suite.skipList",
        (_, false) => "put it into a file for --skip-list",
    };
    format!(r"for the name of a spec, {instead}; in a pattern, write \[ and \]")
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
        let subject = template.span.prefix("suite.release");
        let message = format!("{subject}{} is not a release of Kubernetes", quote(&text));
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
        let (message, hint) = if template.span.is_in_file() {
            (format!("{key} is empty"), "remove the key, or give it a value")
        } else {
            ("the value is empty".to_owned(), "leave out the flag, or give it a value")
        };
        expander.error_once(Code::BadValue, template.span, message, Some(hint.to_owned()));
    }
    text
}
