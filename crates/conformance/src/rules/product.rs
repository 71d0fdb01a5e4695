//! Rules for the fields in the PRODUCT.yaml of a conformance submission.

use std::collections::BTreeSet;

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;
use crate::product::{
    Field, FieldValue, OPTIONAL_FIELDS, PRODUCT_TYPES, Product, REQUIRED_FIELDS, has_host,
    is_email, is_url, non_http_scheme, non_vector_extension,
};
use crate::request::{LinkResponses, UrlAnswer};

/// The fields with a URL.
const URL_FIELDS: [&str; 4] = ["website_url", "repo_url", "documentation_url", "product_logo_url"];

/// The fields whose URLs must lead to web pages.
const WEB_PAGE_FIELDS: [&str; 3] = ["website_url", "repo_url", "documentation_url"];

/// Rules that need the content of the file.
const CONTENT_RULES: [Rule; 9] = [
    Rule::ProductScalars,
    Rule::ProductFields,
    Rule::ProductBlank,
    Rule::ProductUrls,
    Rule::ProductEmail,
    Rule::ProductType,
    Rule::ProductLogo,
    Rule::ProductQuoted,
    Rule::ProductKnown,
];

/// Rules that need answers from web servers.
const ONLINE_RULES: [Rule; 2] = [Rule::ProductContentType, Rule::ProductReachable];

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let Some((name, parsed)) = &context.evidence.product else {
        return skip_all_rules(sink, context.skip_reason("there is no PRODUCT.yaml"));
    };
    let is_empty = context.evidence.files.iter().any(|file| file.name == *name && file.size == 0);
    if is_empty {
        return skip_all_rules(sink, "PRODUCT.yaml is empty");
    }
    let file = context.path(name);
    match parsed {
        Ok(product) => {
            sink.check(Rule::ProductMapping, |_| {});
            check_fields(product, &file, sink);
            check_values(product, &file, sink);
            check_links(context, product, &file, sink);
        }
        Err(error) => {
            sink.check(Rule::ProductMapping, |findings| {
                findings.push(Finding::at(file, None, error.to_string()));
            });
            sink.mark_not_checked(&CONTENT_RULES, "PRODUCT.yaml is unreadable");
            sink.mark_not_checked(&ONLINE_RULES, "PRODUCT.yaml is unreadable");
        }
    }
}

fn skip_all_rules(sink: &mut OutcomeSink, reason: &str) {
    sink.mark_not_checked(&[Rule::ProductMapping], reason);
    sink.mark_not_checked(&CONTENT_RULES, reason);
    sink.mark_not_checked(&ONLINE_RULES, reason);
}

/// Checks that the required fields are present and not blank, that field names are known and unique, and that all
/// values are strings. A `retyped` value is unquoted text that YAML reads as a number or a boolean.
fn check_fields(product: &Product, file: &str, sink: &mut OutcomeSink) {
    sink.check(Rule::ProductScalars, |findings| {
        for field in
            product.effective_fields().iter().filter(|field| field.value == FieldValue::Nested)
        {
            findings.push(field_finding(file, field, "a list or mapping, expected a string"));
        }
    });
    sink.check(Rule::ProductFields, |findings| {
        for name in REQUIRED_FIELDS {
            match product.field(name) {
                None => {
                    let message = format!("the field {name} is missing");
                    findings.push(Finding::at(file.to_owned(), None, message));
                }
                Some(field) if field.value == FieldValue::Null => {
                    findings.push(field_finding(file, field, "has no value"));
                }
                Some(_) => {}
            }
        }
    });
    sink.check(Rule::ProductBlank, |findings| {
        for field in REQUIRED_FIELDS.iter().filter_map(|name| product.field(name)) {
            if field.text().is_some_and(|text| text.trim().is_empty()) {
                findings.push(field_finding(file, field, "is blank"));
            }
        }
    });
    sink.check(Rule::ProductQuoted, |findings| {
        for field in &product.fields {
            if let FieldValue::Text { text, retyped: true } = &field.value {
                findings.push(field_finding(
                    file,
                    field,
                    format!("without quotes, {text} is not a string"),
                ));
            }
        }
    });
    sink.check(Rule::ProductKnown, |findings| {
        let mut names = BTreeSet::new();
        for field in &product.fields {
            let is_known =
                REQUIRED_FIELDS.iter().chain(&OPTIONAL_FIELDS).any(|name| *name == field.name);
            let is_duplicate = !names.insert(&field.name);
            if !is_known {
                findings.push(field_finding(file, field, "is not a known field"));
            } else if is_duplicate {
                findings.push(field_finding(file, field, "occurs twice"));
            }
        }
    });
}

/// Checks the format of the URLs, the e-mail address, the product type, and the logo.
fn check_values(product: &Product, file: &str, sink: &mut OutcomeSink) {
    sink.check(Rule::ProductUrls, |findings| {
        for (field, text) in URL_FIELDS.iter().filter_map(|name| non_empty_field(product, name)) {
            if !is_url(text) {
                findings.push(field_finding(file, field, format!("{text:?} is not a URL")));
            }
        }
    });
    sink.check(Rule::ProductEmail, |findings| {
        if let Some((field, text)) = non_empty_field(product, "contact_email_address")
            && !is_email(text)
        {
            findings.push(field_finding(file, field, format!("{text:?} is not an e-mail address")));
        }
    });
    sink.check(Rule::ProductType, |findings| {
        if let Some((field, text)) = non_empty_field(product, "type")
            && !PRODUCT_TYPES.contains(&text)
        {
            findings.push(field_finding(
                file,
                field,
                format!("{text:?} is not one of {}", PRODUCT_TYPES.join(", ")),
            ));
        }
    });
    sink.check(Rule::ProductLogo, |findings| {
        if let Some((field, text)) = non_empty_field(product, "product_logo_url")
            && let Some(extension) = non_vector_extension(text)
        {
            findings.push(field_finding(
                file,
                field,
                format!("a .{extension} file, expected .svg, .ai, or .eps"),
            ));
        }
    });
}

/// Checks that the URLs can be reached, using the HTTP responses that the caller fetched. [`UrlAnswer::Failed`] means
/// no response, and [`UrlAnswer::Refused`] an HTTP error status.
fn check_links(context: &RuleContext<'_>, product: &Product, file: &str, sink: &mut OutcomeSink) {
    let offline_findings = non_web_url_findings(product, file);
    let Some(responses) = &context.request.online else {
        let reason = "this needs the network (--online)";
        sink.mark_not_checked(&[Rule::ProductContentType], reason);
        return if offline_findings.is_empty() {
            sink.mark_not_checked(&[Rule::ProductReachable], reason)
        } else {
            sink.check(Rule::ProductReachable, |findings| *findings = offline_findings)
        };
    };
    check_content_types(responses, product, file, sink);
    sink.check(Rule::ProductReachable, |findings| {
        *findings = offline_findings;
        for (field, text, answer) in field_responses(responses, product, &URL_FIELDS) {
            let problem = match answer {
                // Already in `offline_findings`: a scheme other than HTTP(S), or a URL without a host.
                UrlAnswer::Failed(_) if non_http_scheme(text).is_some() || !has_host(text) => {
                    continue;
                }
                UrlAnswer::Failed(why) => format!("cannot be reached: {why}"),
                // `check_content_types` has already reported this URL.
                UrlAnswer::Refused { kind: content_type, .. }
                    if is_non_html(content_type) && WEB_PAGE_FIELDS.contains(&&*field.name) =>
                {
                    continue;
                }
                UrlAnswer::Refused { why, .. } if text.contains('#') => {
                    format!("{why}: the bot also requests what follows the #")
                }
                UrlAnswer::Refused { why, .. } => format!("cannot be reached: {why}"),
                UrlAnswer::ContentType(content_type) if content_type.is_empty() => {
                    "is served without a content type".to_owned()
                }
                UrlAnswer::ContentType(_) => continue,
            };
            findings.push(field_finding(file, field, problem));
        }
    });
}

/// Reports URLs that cannot lead to a web server. This needs no network.
fn non_web_url_findings(product: &Product, file: &str) -> Vec<Finding> {
    let findings = URL_FIELDS.iter().filter_map(|name| {
        let (field, text) = non_empty_field(product, name)?;
        let problem = match non_http_scheme(text) {
            Some(scheme) => format!("the scheme is {scheme}, expected http or https"),
            None if has_host(text) || !is_url(text) => return None,
            None => format!("{text:?} does not name a server"),
        };
        Some(field_finding(file, field, problem))
    });
    findings.collect()
}

fn check_content_types(
    responses: &LinkResponses,
    product: &Product,
    file: &str,
    sink: &mut OutcomeSink,
) {
    let mut non_html = Vec::new();
    let mut unanswered = Vec::new();
    for (field, _, answer) in field_responses(responses, product, &WEB_PAGE_FIELDS) {
        match answer {
            UrlAnswer::Failed(_) => unanswered.push(field.name.as_str()),
            // The CNCF's conformance bot ignores the HTTP status, and accepts a response without a content type.
            UrlAnswer::ContentType(content_type)
            | UrlAnswer::Refused { kind: content_type, .. } => {
                if is_non_html(content_type) {
                    non_html.push(field_finding(
                        file,
                        field,
                        format!("is served as {content_type:?}"),
                    ));
                }
            }
        }
    }
    let rule = Rule::ProductContentType;
    if non_html.is_empty() && !unanswered.is_empty() {
        let reason = format!("no server answered for {}", unanswered.join(", "));
        return sink.mark_not_checked(&[rule], &reason);
    }
    sink.check(rule, |findings| *findings = non_html);
}

/// Whether there is a content type, and it is not that of a web page.
fn is_non_html(content_type: &str) -> bool {
    !content_type.is_empty() && !content_type.contains("text/html")
}

/// For each of the named fields whose URL was requested: the field, the URL, and the response.
fn field_responses<'a>(
    responses: &'a LinkResponses,
    product: &'a Product,
    names: &'a [&str],
) -> impl Iterator<Item = (&'a Field, &'a str, &'a UrlAnswer)> {
    names.iter().filter_map(|name| {
        let (field, text) = non_empty_field(product, name)?;
        Some((field, text, responses.answers.get(text)?))
    })
}

/// All URLs of a PRODUCT.yaml.
pub(crate) fn product_urls(product: &Product) -> impl Iterator<Item = &str> {
    URL_FIELDS.iter().filter_map(|name| non_empty_field(product, name)).map(|(_, text)| text)
}

/// A field and its text, unless it is empty.
fn non_empty_field<'a>(product: &'a Product, name: &str) -> Option<(&'a Field, &'a str)> {
    let field = product.field(name)?;
    let text = field.text()?;
    (!text.is_empty()).then_some((field, text))
}

fn field_finding(file: &str, field: &Field, message: impl AsRef<str>) -> Finding {
    let message = format!("{}: {}", field.name, message.as_ref());
    Finding::at(file.to_owned(), field.line, message)
}
