//! Heuristically masks secrets in text when their values are not known.

use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use percent_encoding::percent_decode_str;

use super::{REDACTED, Redactor, is_secret};

/// The minimum length of a word that counts as a secret because of its form.
const MIN_TOKEN_LEN: usize = 16;

/// The minimum length of a word that is decoded or examined at all.
const MIN_BASE64_LEN: usize = 11;

/// The minimum length of the `inputs` that [`mask_error`] masks. Masking shorter values (`1`, `eu`, `true`) would hide
/// ordinary words.
const MIN_INPUT_LEN: usize = 6;

/// The length from which [`mask_error`] treats any word as a token. UUIDs are shorter, and access tokens are longer.
const MIN_OPAQUE_TOKEN_LEN: usize = 40;

/// A longer key is not taken for the name of a secret. Each of its many values would copy and examine it again.
pub(super) const MAX_NAME_LEN: usize = 256;

/// How many nested encodings are decoded.
const MAX_ENCODING_DEPTH: u8 = 2;

/// Masks a log or a message: PEM blocks, tokens, credentials in URLs, and the value after a name such as `password`.
pub fn mask_text(text: &str) -> String {
    mask_nested(text, MAX_ENCODING_DEPTH)
}

/// Masks the error message of a program that handles credentials. Unlike [`mask_text`], this keeps the text after a
/// name such as `token:`, which in an error is the explanation, and it masks every long word as a possible token.
/// `inputs` are the values that were passed to the program, which are masked too.
pub fn mask_error<'a>(text: &str, inputs: impl IntoIterator<Item = &'a str>) -> String {
    let inputs = inputs.into_iter().filter(|input| input.len() >= MIN_INPUT_LEN);
    let text = without_pem(&Redactor::of_values(inputs.map(str::to_owned).collect()).redact(text));
    let ends_word = |letter: char| !letter.is_ascii_alphanumeric() && !"_-+=.~".contains(letter);
    // A JSON web token starts with `{"` in Base64, and can be short.
    let is_jwt = |word: &str| word.starts_with("eyJ") && word.len() >= 12;
    let is_token =
        |word: &str| is_jwt(word) || (word.len() >= MIN_OPAQUE_TOKEN_LEN && !is_api_resource(word));
    mask_words(&replace_words(&text, ends_word, is_token))
}

/// Whether a word names a built-in resource, such as `clusterrolebindings.rbac.authorization.k8s.io`.
fn is_api_resource(word: &str) -> bool {
    word.strip_suffix(".k8s.io")
        .is_some_and(|name| name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'.'))
}

fn mask_nested(text: &str, depth_left: u8) -> String {
    let text = without_data_urls(&without_pem(text));
    let mut yaml = YamlSecrets::default();
    let mask = |line: &str| mask_encoded(&mask_words(&mask_settings(line)), depth_left);
    let lines = text.split_inclusive('\n').map(|line| match yaml.next_line(line) {
        Some((_, secret)) => [&line[..secret.start], REDACTED, &line[secret.end..]].concat(),
        None => mask(line),
    });
    lines.collect()
}

fn without_pem(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find("-----BEGIN") {
        out.push_str(&rest[..start]);
        out.push_str(REDACTED);
        // A block without an end hides everything after it.
        let Some(end) = rest[start..].find("-----END") else {
            return out;
        };
        let after = &rest[start + end + "-----END".len()..];
        rest = match after.find("-----") {
            Some(close) => &after[close + "-----".len()..],
            None => "",
        };
    }
    out.push_str(rest);
    out
}

/// Masks the content of `data:` URLs. OpenShift stores node files in them, including keys and credentials.
fn without_data_urls(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("data:") {
        let begins_word = !rest[..at].ends_with(char::is_alphanumeric);
        let header = if begins_word { data_url_header(&rest[at..]) } else { None };
        let (head, tail) = rest.split_at(at + header.unwrap_or("data:").len());
        let ends = |letter: char| letter.is_whitespace() || "\"\\".contains(letter);
        let end = header.map_or(0, |_| tail.find(ends).unwrap_or(tail.len()));
        out.extend([head, if end > 0 { REDACTED } else { "" }]);
        rest = &tail[end..];
    }
    out + rest
}

/// The part of a `data:` URL before its content.
pub(super) fn data_url_header(text: &str) -> Option<&str> {
    let rest = text.strip_prefix("data:")?;
    let end =
        rest.find(|letter: char| !letter.is_ascii_alphanumeric() && !"/+.;=-".contains(letter))?;
    let is_header = rest[end..].starts_with(',') && (end == 0 || rest[..end].contains(['/', ';']));
    is_header.then(|| &text[..="data:".len() + end])
}

/// Masks the words that show a secret when their percent escapes or their Base64 are decoded.
fn mask_encoded(line: &str, depth_left: u8) -> String {
    let Some(next_depth) = depth_left.checked_sub(1) else { return line.to_owned() };
    let has_secret = |text: &str| mask_nested(text, next_depth) != text;
    let ends_word = |letter: char| letter.is_whitespace() || "\"`<>\\&".contains(letter);
    let line = replace_words(line, ends_word, |word| {
        word.contains('%') && has_secret(&percent_decode_str(word).decode_utf8_lossy())
    });
    let ends_base64 = |letter: char| !letter.is_ascii_alphanumeric() && !"+/_-".contains(letter);
    replace_words(&line, ends_base64, |word| {
        decode_base64_text(word).is_some_and(|text| has_secret(&text))
    })
}

/// Decodes a word as Base64 text, in the standard or URL-safe alphabet.
pub(super) fn decode_base64_text(word: &str) -> Option<String> {
    if word.len() < MIN_BASE64_LEN {
        return None;
    }
    let word = word.trim_end_matches('=');
    let bytes = STANDARD_NO_PAD.decode(word).or_else(|_| URL_SAFE_NO_PAD.decode(word)).ok()?;
    let is_binary = |letter: char| letter.is_control() && !letter.is_whitespace();
    String::from_utf8(bytes).ok().filter(|text| !text.contains(is_binary))
}

/// Finds secrets in YAML whose name is on an earlier line.
#[derive(Default)]
pub(super) struct YamlSecrets {
    /// The name of a secret and the indentation of its key, while inside its block scalar.
    block: Option<(String, usize)>,
    /// `PASSWORD`, if the last line was `name: PASSWORD`.
    announced_name: Option<String>,
}

impl YamlSecrets {
    /// Returns the name and the range of the secret in a line, if an earlier line has announced it.
    pub(super) fn next_line(&mut self, line: &str) -> Option<(String, Range<usize>)> {
        let indent = line.len() - line.trim_start_matches([' ', '-']).len();
        let content = line[indent..].trim_end();
        if content.is_empty() {
            return None;
        }
        let end = indent + content.len();
        self.block.take_if(|(_, key_indent)| indent <= *key_indent);
        if let Some((name, _)) = &self.block {
            return Some((name.clone(), indent..end));
        }
        let announced_name = self.announced_name.take();
        let (key, value) = content.split_once(": ")?;
        let unquoted = value.trim_matches(['"', '\'']);
        if key == "name" && is_secret_by_name(unquoted, "any") {
            self.announced_name = Some(unquoted.to_owned());
        }
        let name = if key == "value" { announced_name } else { None };
        if value.starts_with(['|', '>']) && (name.is_some() || is_secret_by_name(key, "any")) {
            self.block = Some((name.clone().unwrap_or_else(|| key.to_owned()), indent));
        }
        Some((name?, end - value.len()..end))
    }
}

/// Whether a value is a secret because of its name. To test only the name, pass a placeholder value such as `"any"`.
/// The word "webhook" is ignored, because in a cluster it refers to a Service rather than a secret URL.
pub(super) fn is_secret_by_name(name: &str, value: &str) -> bool {
    if name.len() > MAX_NAME_LEN {
        return false;
    }
    let name = name.replace("webhook", "").replace("Webhook", "");
    is_secret(&name, "any") && is_secret(&name, value)
}

/// Masks the values of secret settings in a line, as in `password=VALUE`.
fn mask_settings(line: &str) -> String {
    let mut out = String::with_capacity(line.len());
    let mut copied = 0;
    for (_, value) in secret_settings(line) {
        out.extend([&line[copied..value.start], REDACTED]);
        copied = value.end;
    }
    out + &line[copied..]
}

/// The names, and the ranges of the secret values, in `NAME=VALUE`, `"NAME": "VALUE"`, and `--NAME VALUE`.
pub(super) fn secret_settings(line: &str) -> Vec<(&str, Range<usize>)> {
    let mut values = Vec::new();
    let mut rest = line;
    while let Some(at) = rest.find(['=', ':', ' ']) {
        let (head, tail) = rest.split_at(at + 1);
        rest = tail;
        let name = head[..at].trim_end_matches(['"', '\'', '\\']);
        let name = name.rsplit(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)).next();
        let name = name.unwrap_or_default();
        let is_setting = match head.as_bytes()[at] {
            b' ' => {
                name.starts_with("--") && !tail.starts_with('-')
                    || name == "Bearer"
                    || tail.starts_with("= ")
            }
            // A port or a line number is not a secret.
            b':' => !starts_with_small_number(tail),
            _ => true,
        };
        if !is_setting || name.is_empty() || !is_secret_by_name(name, "any") {
            continue;
        }
        let (value, after) = split_value(without_scheme(name, tail));
        let end = line.len() - after.len();
        let is_quoted = line[..end - value.len()].ends_with(['"', '\'']);
        // Entries of a map or a list are judged by their own keys.
        if (is_quoted || !value.starts_with(['{', '['])) && is_secret_by_name(name, value) {
            values.push((name, end - value.len()..end));
            rest = after;
        }
    }
    values
}

/// Whether a text starts with a number that fits in a `u16`.
fn starts_with_small_number(text: &str) -> bool {
    let word = text.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
    word.parse::<u16>().is_ok()
}

/// The text after a name, from where its value begins: after a scheme of HTTP's authentication, if there is one.
fn without_scheme<'a>(name: &str, text: &'a str) -> &'a str {
    let text = text.trim_start_matches([' ', '\t', '=']);
    let Some((first, rest)) = text.split_once(' ') else { return text };
    let is_scheme = first.eq_ignore_ascii_case("bearer")
        || first.eq_ignore_ascii_case("basic")
        || first.eq_ignore_ascii_case("token") && name.eq_ignore_ascii_case("authorization");
    if is_scheme { rest } else { text }
}

/// Splits a text into its leading value and the rest.
fn split_value(value: &str) -> (&str, &str) {
    let quoted =
        ["\\\"", "\"", "'"].into_iter().find_map(|quote| Some((quote, value.strip_prefix(quote)?)));
    let (value, end) = match quoted {
        Some((quote, value)) => {
            let mut ends = value.match_indices(quote).map(|(at, _)| at);
            (value, ends.find(|at| !value[..*at].ends_with('\\')))
        }
        None => (value, value.find(|c: char| c.is_whitespace() || c == '"')),
    };
    value.split_at(end.unwrap_or(value.trim_end().len()))
}

/// Masks the words that look like secrets regardless of any name: URLs with credentials, and tokens.
fn mask_words(line: &str) -> String {
    let is_token = |word: &str| word.len() >= MIN_TOKEN_LEN && is_secret("", word);
    let is_address = |word: &str| {
        word.contains('@') || word.split_once("://").is_some_and(|(_, rest)| !rest.contains(':'))
    };
    let ends_word = |c: char| c.is_whitespace() || "\"'`<>\\".contains(c);
    let line = replace_words(line, ends_word, |word| is_address(word) && is_token(word));
    let ends_token = |c: char| !c.is_ascii_alphanumeric() && !"+/_.~-".contains(c);
    replace_words(&line, ends_token, |word| {
        // Splitting removed any `=` padding, but Base64 is only recognized if its length is a multiple of 4. Pad with
        // the word's own characters, because `=` would make the word look like `NAME=VALUE`.
        let padded = format!("{word}{}", &word[..word.len().wrapping_neg() % 4]);
        word.len() >= MIN_TOKEN_LEN && (is_token(&padded) || word.split('/').any(is_token))
    })
}

/// Replaces each word that `should_mask` selects with [`REDACTED`]. Words shorter than [`MIN_BASE64_LEN`] are always
/// kept.
fn replace_words(
    line: &str,
    ends_word: impl Fn(char) -> bool + Copy,
    should_mask: impl Fn(&str) -> bool,
) -> String {
    let mut out = String::with_capacity(line.len());
    for part in line.split_inclusive(ends_word) {
        let word = part.trim_end_matches(ends_word);
        let should_mask = word.len() >= MIN_BASE64_LEN && should_mask(word);
        out.extend([if should_mask { REDACTED } else { word }, &part[word.len()..]]);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_and_the_rest_of_each_line_is_kept() {
        for (line, expected) in [
            ("DB_PASSWORD=hunter2\nnext", "DB_PASSWORD=[redacted]\nnext"),
            (
                "- name: DB_PASSWORD\n  value: a b\n- name: N\n  value: c",
                "- name: DB_PASSWORD\n  value: [redacted]\n- name: N\n  value: c",
            ),
            (
                "password: |\n  a\n\n  b\nuser: me",
                "password: [redacted]\n  [redacted]\n\n  [redacted]\nuser: me",
            ),
            ("password: '{hunter2' ok", "password: '[redacted]' ok"),
            ("password = hunter2 ok", "password = [redacted] ok"),
            (r#"msg="login token=abc" ok"#, r#"msg="login token=[redacted]" ok"#),
            (r#"{"apiKey": "a \" b", "n": 1}"#, r#"{"apiKey": "[redacted]", "n": 1}"#),
            (r#"body="{\"secret\":\"a b\"}""#, r#"body="{\"secret\":\"[redacted]\"}""#),
            ("Authorization: Basic bWU6eA== sent", "Authorization: Basic [redacted] sent"),
            ("curl -H Bearer abc", "curl -H Bearer [redacted]"),
            ("join --token abcdef.0123 --v 2", "join --token [redacted] --v 2"),
            ("{User:me Password:ä}", "{User:me Password:[redacted]"),
            ("got (eyJhbGciOiJub25lIn0.e30.c2ln)", "got ([redacted])"),
            ("dial postgres://me:hunter2@db:5432/x failed", "dial [redacted] failed"),
            ("x q3/ZZhB1cK9+vNw0PLm2RtY8/eXa4GdUjS6oIfHbW5Q=", "x [redacted]="),
            ("source: data:,bob%3Aswordfish mode: 1", "source: data:,[redacted] mode: 1"),
            ("to http%3A%2F%2Fbob%3Aswordfish%40proxy ok", "to [redacted] ok"),
            ("GET /?next=%2F%3Ftoken%3Dabc&page=2", "GET [redacted]&page=2"),
            ("userData: cGFzc3dvcmQ9aHVudGVy ok", "userData: [redacted] ok"),
            ("a\n-----BEGIN EC KEY-----\nMHc\n-----END EC KEY-----\nb", "a\n[redacted]\nb"),
        ] {
            assert_eq!(mask_text(line), expected);
        }
    }

    #[test]
    fn failure_details_are_not_masked() {
        for line in [
            r#"MountVolume.SetUp failed for volume "certs" : secret "sample-webhook-secret" not found"#,
            r#"failed calling webhook: Post "https://e2e-test-webhook.webhook-1.svc:8443/a?timeout=10s": EOF"#,
            "E0101 12:00:00.000000 1 secret.go:189] --enable-bootstrap-token-auth=true --tls-key=/etc/k",
            "pod-secrets-0f8fad5b-d9cb-469f-a165-70867728950e registry.k8s.io/a@sha256:0123456789abcdef",
            "GET /api/v1/pods?labelSelector=app%3Ddns metadata:,a data:1,2 aGVsbG8gd29ybGQ=",
            "Reason: FailedCreatePodSandBox ContainersNotInitialized /var/lib/kubelet/pods/x",
        ] {
            assert_eq!(mask_text(line), line);
        }
    }
}
