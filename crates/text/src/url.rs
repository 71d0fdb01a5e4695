//! Prints URLs without the parts that can hold credentials.

use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The length from which a path segment of random letters and digits counts as a token.
const MIN_TOKEN_LEN: usize = 20;

/// A URL as it may be shown: without its login, its query, and tokens in its path. The text need not be a valid URL,
/// because errors show invalid ones too.
#[derive(Clone, Copy)]
pub struct ShownUrl<'a> {
    scheme: &'a str,
    login: &'a str,
    /// The host and the path.
    place: &'a str,
    query: &'a str,
}

impl<'a> ShownUrl<'a> {
    /// Splits a URL, whose scheme may be missing.
    pub fn new(url: &'a str) -> Self {
        let is_scheme =
            |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
        let scheme_len = url.find("://").filter(|at| is_scheme(&url[..*at])).map_or(0, |at| at + 3);
        let (scheme, rest) = url.split_at(scheme_len);
        let (login, after_login) = rest.rsplit_once('@').unwrap_or(("", rest));
        if login.contains(['?', '#']) {
            // An `@` after a `?` may be in a query or end a password, so no part is safe to show.
            return Self { scheme, login: "", place: "…", query: rest };
        }
        let (place, query) = after_login.split_once(['?', '#']).unwrap_or((after_login, ""));
        Self { scheme, login, place, query }
    }

    /// The parts that are not shown.
    pub fn hidden_parts(self) -> impl Iterator<Item = &'a str> {
        let tokens = self.place.split('/').skip(1).filter(|segment| is_token(segment));
        [self.login, self.query].into_iter().filter(|part| !part.is_empty()).chain(tokens)
    }
}

/// Whether a path segment looks random. Names and UUIDs do not: they have one case, and short words.
fn is_token(segment: &str) -> bool {
    let has = |kind: fn(&u8) -> bool| segment.as_bytes().iter().any(kind);
    let has_long_word = segment.split(['-', '_', '.']).any(|word| word.len() >= MIN_TOKEN_LEN);
    let has_both_cases = has(u8::is_ascii_uppercase) && has(u8::is_ascii_lowercase);
    segment.len() >= MIN_TOKEN_LEN && has(u8::is_ascii_digit) && (has_long_word || has_both_cases)
}

impl fmt::Display for ShownUrl<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut segments = self.place.split('/');
        write!(f, "{}{}", self.scheme, segments.next().unwrap_or_default())?;
        segments
            .try_for_each(|segment| write!(f, "/{}", if is_token(segment) { "…" } else { segment }))
    }
}

/// Percent-encodes all bytes but those that URLs leave unreserved.
pub fn percent_encode(text: &str) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Percent-encodes each part of a path.
pub fn percent_encode_path(path: &str) -> String {
    path.split('/').map(percent_encode).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_left_out_wherever_they_are() {
        for (url, shown, hidden) in [
            (
                "https://east:6443/k8s/clusters/c-m-4x7",
                "https://east:6443/k8s/clusters/c-m-4x7",
                "",
            ),
            (
                "https://a/0f8fad5b-d9cb-469f-a165-70867728950e",
                "https://a/0f8fad5b-d9cb-469f-a165-70867728950e",
                "",
            ),
            ("https://me:p@ss/word@east:6443/a", "https://east:6443/a", "me:p@ss/word"),
            ("me:password@east:8080", "east:8080", "me:password"),
            ("me:pass://word@east", "east", "me:pass://word"),
            ("https://east/?access_token=abc#d", "https://east/", "access_token=abc#d"),
            ("https://me:pa?ss@east", "https://…", "me:pa?ss@east"),
            (
                "https://east/t/aB3dE5fG7h-I9jK1lM3nO5/api",
                "https://east/t/…/api",
                "aB3dE5fG7h-I9jK1lM3nO5",
            ),
            (
                "https://east/0123456789abcdef0123456789abcdef",
                "https://east/…",
                "0123456789abcdef0123456789abcdef",
            ),
        ] {
            let url = ShownUrl::new(url);
            assert_eq!(
                (url.to_string(), String::from_iter(url.hidden_parts())),
                (shown.into(), hidden.into())
            );
        }
    }
}
