//! Rules for the fields in the PRODUCT.yaml of a conformance submission.

use std::collections::BTreeSet;

use super::context::Context;
use super::outcome::{Finding, Sink};
use super::table::Rule;
use crate::product::{
    Field, FieldValue, OPTIONAL, Product, REQUIRED, TYPES, has_host, is_email, is_url,
    other_graphic, other_scheme,
};
use crate::request::{Online, UrlAnswer};

/// The fields with a URL.
const URLS: [&str; 4] = ["website_url", "repo_url", "documentation_url", "product_logo_url"];

/// The fields whose URLs must lead to web pages.
const PAGES: [&str; 3] = ["website_url", "repo_url", "documentation_url"];

/// Rules that need the content of the file.
const WITHIN: [Rule; 9] = [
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
const ONLINE: [Rule; 2] = [Rule::ProductContentType, Rule::ProductReachable];

pub(super) fn check(context: &Context<'_>, sink: &mut Sink) {
    let Some((name, read)) = &context.evidence.product else {
        return without(sink, context.without("there is no PRODUCT.yaml"));
    };
    let empty = context.evidence.files.iter().any(|file| file.name == *name && file.size == 0);
    if empty {
        return without(sink, "PRODUCT.yaml is empty");
    }
    let file = context.path(name);
    match read {
        Ok(product) => {
            sink.check(Rule::ProductMapping, |_| {});
            fields(product, &file, sink);
            values(product, &file, sink);
            online(context, product, &file, sink);
        }
        Err(error) => {
            sink.check(Rule::ProductMapping, |found| {
                found.push(Finding::at(file, None, error.to_string()));
            });
            sink.not_checked(&WITHIN, "PRODUCT.yaml is unreadable");
            sink.not_checked(&ONLINE, "PRODUCT.yaml is unreadable");
        }
    }
}

fn without(sink: &mut Sink, reason: &str) {
    sink.not_checked(&[Rule::ProductMapping], reason);
    sink.not_checked(&WITHIN, reason);
    sink.not_checked(&ONLINE, reason);
}

fn fields(product: &Product, file: &str, sink: &mut Sink) {
    sink.check(Rule::ProductScalars, |found| {
        for field in product.counting().iter().filter(|field| field.value == FieldValue::Nested) {
            found.push(at(file, field, "a list or mapping, expected a string"));
        }
    });
    sink.check(Rule::ProductFields, |found| {
        for name in REQUIRED {
            match product.field(name) {
                None => {
                    let message = format!("the field {name} is missing");
                    found.push(Finding::at(file.to_owned(), None, message));
                }
                Some(field) if field.value == FieldValue::Null => {
                    found.push(at(file, field, "has no value"));
                }
                Some(_) => {}
            }
        }
    });
    sink.check(Rule::ProductBlank, |found| {
        for field in REQUIRED.iter().filter_map(|name| product.field(name)) {
            if field.text().is_some_and(|text| text.trim().is_empty()) {
                found.push(at(file, field, "is blank"));
            }
        }
    });
    sink.check(Rule::ProductQuoted, |found| {
        for field in &product.fields {
            if let FieldValue::Text { text, retyped: true } = &field.value {
                found.push(at(file, field, format!("without quotes, {text} is not a string")));
            }
        }
    });
    sink.check(Rule::ProductKnown, |found| {
        let mut names = BTreeSet::new();
        for field in &product.fields {
            let known = REQUIRED.iter().chain(&OPTIONAL).any(|name| *name == field.name);
            let again = !names.insert(&field.name);
            if !known {
                found.push(at(file, field, "is not a known field"));
            } else if again {
                found.push(at(file, field, "occurs twice"));
            }
        }
    });
}

fn values(product: &Product, file: &str, sink: &mut Sink) {
    sink.check(Rule::ProductUrls, |found| {
        for (field, text) in URLS.iter().filter_map(|name| filled(product, name)) {
            if !is_url(text) {
                found.push(at(file, field, format!("{text:?} is not a URL")));
            }
        }
    });
    sink.check(Rule::ProductEmail, |found| {
        if let Some((field, text)) = filled(product, "contact_email_address")
            && !is_email(text)
        {
            found.push(at(file, field, format!("{text:?} is not an e-mail address")));
        }
    });
    sink.check(Rule::ProductType, |found| {
        if let Some((field, text)) = filled(product, "type")
            && !TYPES.contains(&text)
        {
            found.push(at(file, field, format!("{text:?} is not one of {}", TYPES.join(", "))));
        }
    });
    sink.check(Rule::ProductLogo, |found| {
        if let Some((field, text)) = filled(product, "product_logo_url")
            && let Some(ending) = other_graphic(text)
        {
            found.push(at(file, field, format!("a .{ending} file, expected .svg, .ai, or .eps")));
        }
    });
}

fn online(context: &Context<'_>, product: &Product, file: &str, sink: &mut Sink) {
    let elsewhere = elsewhere(product, file);
    let Some(online) = &context.request.online else {
        let reason = "this needs the network (--online)";
        sink.not_checked(&[Rule::ProductContentType], reason);
        return if elsewhere.is_empty() {
            sink.not_checked(&[Rule::ProductReachable], reason)
        } else {
            sink.check(Rule::ProductReachable, |found| *found = elsewhere)
        };
    };
    content_types(online, product, file, sink);
    sink.check(Rule::ProductReachable, |found| {
        *found = elsewhere;
        for (field, text, answer) in answers(online, product, &URLS) {
            let wrong = match answer {
                // Reported above: another scheme than http, or a URL without a server.
                UrlAnswer::Failed(_) if other_scheme(text).is_some() || !has_host(text) => continue,
                UrlAnswer::Failed(why) => format!("cannot be reached: {why}"),
                // The content type has been reported already.
                UrlAnswer::Refused { kind, .. }
                    if is_other(kind) && PAGES.contains(&&*field.name) =>
                {
                    continue;
                }
                UrlAnswer::Refused { why, .. } if text.contains('#') => {
                    format!("{why}: the bot also requests what follows the #")
                }
                UrlAnswer::Refused { why, .. } => format!("cannot be reached: {why}"),
                UrlAnswer::ContentType(kind) if kind.is_empty() => {
                    "is served without a content type".to_owned()
                }
                UrlAnswer::ContentType(_) => continue,
            };
            found.push(at(file, field, wrong));
        }
    });
}

/// URLs that do not lead to a web server. This needs no network.
fn elsewhere(product: &Product, file: &str) -> Vec<Finding> {
    let found = URLS.iter().filter_map(|name| {
        let (field, text) = filled(product, name)?;
        let wrong = match other_scheme(text) {
            Some(scheme) => format!("the scheme is {scheme}, expected http or https"),
            None if has_host(text) || !is_url(text) => return None,
            None => format!("{text:?} does not name a server"),
        };
        Some(at(file, field, wrong))
    });
    found.collect()
}

fn content_types(online: &Online, product: &Product, file: &str, sink: &mut Sink) {
    let mut others = Vec::new();
    let mut unanswered = Vec::new();
    for (field, _, answer) in answers(online, product, &PAGES) {
        match answer {
            UrlAnswer::Failed(_) => unanswered.push(field.name.as_str()),
            // The bot checks only the type, whatever the status, and accepts an answer without one.
            UrlAnswer::ContentType(kind) | UrlAnswer::Refused { kind, .. } => {
                if is_other(kind) {
                    others.push(at(file, field, format!("is served as {kind:?}")));
                }
            }
        }
    }
    let rule = Rule::ProductContentType;
    if others.is_empty() && !unanswered.is_empty() {
        let reason = format!("no server answered for {}", unanswered.join(", "));
        return sink.not_checked(&[rule], &reason);
    }
    sink.check(rule, |found| *found = others);
}

/// Whether there is a content type, and it is not that of a web page.
fn is_other(kind: &str) -> bool {
    !kind.is_empty() && !kind.contains("text/html")
}

/// Fields with a URL, and the answer of its server.
fn answers<'a>(
    online: &'a Online,
    product: &'a Product,
    names: &'a [&str],
) -> impl Iterator<Item = (&'a Field, &'a str, &'a UrlAnswer)> {
    names.iter().filter_map(|name| {
        let (field, text) = filled(product, name)?;
        Some((field, text, online.answers.get(text)?))
    })
}

/// All URLs of a PRODUCT.yaml.
pub(crate) fn urls(product: &Product) -> impl Iterator<Item = &str> {
    URLS.iter().filter_map(|name| filled(product, name)).map(|(_, text)| text)
}

/// A field and its text, unless it is empty.
fn filled<'a>(product: &'a Product, name: &str) -> Option<(&'a Field, &'a str)> {
    let field = product.field(name)?;
    let text = field.text()?;
    (!text.is_empty()).then_some((field, text))
}

fn at(file: &str, field: &Field, message: impl AsRef<str>) -> Finding {
    let message = format!("{}: {}", field.name, message.as_ref());
    Finding::at(file.to_owned(), field.line, message)
}
