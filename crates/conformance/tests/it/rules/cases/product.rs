//! Mistakes in PRODUCT.yaml.

use multibeam_conformance::UrlAnswer;
use multibeam_conformance::rules::Rule;

use super::Case;
use crate::rules::mistakes::{product, set_docs_response};

pub(super) const CASES: &[Case] = &[
    (Rule::ProductMapping, "a list", |s| product(s, "- a\n"), "expected a mapping"),
    (
        Rule::ProductMapping,
        "no YAML",
        |s| s.replace("PRODUCT.yaml", "vendor:", "vendor: ["),
        "not valid YAML",
    ),
    (
        Rule::ProductScalars,
        "a list",
        |s| s.replace("PRODUCT.yaml", "Yoyodyne", "[Yoyodyne]"),
        "vendor: a list",
    ),
    (
        Rule::ProductFields,
        "no vendor",
        |s| s.replace("PRODUCT.yaml", "vendor: Yoyodyne\n", ""),
        "the field vendor is missing",
    ),
    (
        Rule::ProductFields,
        "null",
        |s| s.replace("PRODUCT.yaml", "Yoyodyne", "~"),
        "vendor: has no value",
    ),
    (
        Rule::ProductBlank,
        "blank",
        |s| s.replace("PRODUCT.yaml", "Yoyodyne", "' '"),
        "vendor: is blank",
    ),
    (
        Rule::ProductUrls,
        "no URL",
        |s| s.replace("PRODUCT.yaml", "https://yoyo.dyne/turbo-encabulator\n", "yoyo.dyne\n"),
        "website_url: \"yoyo.dyne\" is not a URL",
    ),
    (
        Rule::ProductEmail,
        "no address",
        |s| s.replace("PRODUCT.yaml", "turbo@yoyo.dyne", "turbo"),
        "contact_email_address: ",
    ),
    (
        Rule::ProductType,
        "capitals",
        |s| s.replace("PRODUCT.yaml", "type: distribution", "type: Distribution"),
        "type: \"Distribution\" is not one of",
    ),
    (
        Rule::ProductLogo,
        "a PNG",
        |s| s.replace("PRODUCT.yaml", "encabulator.svg", "encabulator.png"),
        "product_logo_url: a .png file",
    ),
    (
        Rule::ProductQuoted,
        "a number",
        |s| s.replace("PRODUCT.yaml", "'v1.7.4'", "1.30"),
        "version: without quotes, 1.30 is not",
    ),
    (
        Rule::ProductKnown,
        "a typo",
        |s| s.replace("PRODUCT.yaml", "repo_url", "repo_ulr"),
        "repo_ulr: is not a known field",
    ),
    (
        Rule::ProductKnown,
        "twice",
        |s| s.replace("PRODUCT.yaml", "name:", "vendor: Yoyodyne\nname:"),
        "vendor: occurs twice",
    ),
    (
        Rule::ProductContentType,
        "a PDF",
        |s| set_docs_response(s, UrlAnswer::ContentType("application/pdf".into())),
        "documentation_url: is served as",
    ),
    (
        Rule::ProductContentType,
        "no page, and that in JSON",
        |s| set_docs_response(s, refused("application/json")),
        "documentation_url: is served as",
    ),
    (
        Rule::ProductReachable,
        "no page",
        |s| set_docs_response(s, refused("text/html")),
        "documentation_url: cannot be reached: 404",
    ),
    (
        Rule::ProductReachable,
        "no content type",
        |s| set_docs_response(s, UrlAnswer::ContentType(String::new())),
        "documentation_url: is served without",
    ),
    (
        Rule::ProductReachable,
        "a path",
        |s| s.replace("PRODUCT.yaml", "https://yoyo.dyne/turbo-encabulator\n", "/turbo\n"),
        "website_url: \"/turbo\" does not name a server",
    ),
    (
        Rule::ProductReachable,
        "no answer",
        |s| set_docs_response(s, UrlAnswer::Failed("timed out".into())),
        "documentation_url: cannot be reached",
    ),
    (
        Rule::ProductReachable,
        "another scheme",
        |s| s.replace("PRODUCT.yaml", "https://yoyo.dyne/turbo-encabulator\n", "ftp://yoyo.dyne\n"),
        "website_url: the scheme is ftp, expected",
    ),
];

fn refused(kind: &str) -> UrlAnswer {
    UrlAnswer::Refused { kind: kind.to_owned(), why: "404 Not Found".to_owned() }
}
