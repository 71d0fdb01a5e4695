//! Derives the search patterns for a secret: its parts, and the encodings in which programs print them.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::escapes::{ESCAPES, UnescapedText};
use super::mask::{decode_base64_text, is_secret_by_name, secret_settings};
use super::{REDACTED, is_secret, is_token, split_name_into_words};

/// How many times the parts of a secret are split again. For example, reaching the password in an image pull Secret
/// takes four steps: decode Base64, parse JSON, decode Base64, and split `user:password`.
const MAX_SPLIT_DEPTH: usize = 5;

/// The longest part that is also searched for Base64-encoded twice. The limit excludes the 64-character lines of
/// private keys.
const MAX_DOUBLE_ENCODED_LEN: usize = 63;

/// The maximum length of an ordinary word, or of a compound of two words.
const MAX_WORD_LEN: usize = 24;

/// The longest ordinary number: a time in nanoseconds.
const MAX_NUMBER_LEN: usize = 19;

/// A secret escaped for a JSON string, both as most programs escape it and as Go does.
pub(crate) fn json_forms(secret: &str) -> [String; 2] {
    let quoted = Value::from(secret).to_string();
    let json = quoted[1..quoted.len() - 1].to_owned();
    let go_json = json.replace('&', r"\u0026").replace('<', r"\u003c").replace('>', r"\u003e");
    [json, go_json]
}

/// A secret, and the parts that a program may print separately: its lines, and the passwords and tokens in it.
pub(super) fn secret_parts(secret: &str) -> BTreeSet<String> {
    // Trim the secret, so that redaction does not remove a line break that follows it.
    let mut new_parts = vec![secret.trim().to_owned()];
    let mut parts: BTreeSet<_> = new_parts.iter().cloned().collect();
    for _ in 0..MAX_SPLIT_DEPTH {
        new_parts = new_parts.iter().flat_map(|part| split_secret(part)).collect();
        new_parts.retain(|part| parts.insert(part.clone()));
    }
    parts
}

/// Splits a secret by one level: into JSON values, lines, decoded Base64, credentials, setting values, and tokens.
fn split_secret(secret: &str) -> Vec<String> {
    let mut parts = Vec::new();
    if let Ok(json) = serde_json::from_str(secret) {
        collect_json_secrets(&json, "", &mut parts);
    }
    if secret.contains('\n') {
        let lines = secret.lines().map(str::trim).filter(|line| !is_boilerplate(line));
        return lines.map(str::to_owned).chain(parts).collect();
    }
    parts.extend(decode_base64_text(secret));
    for login in extract_credentials(secret) {
        let password = login.split_once(':').map_or(login, |(_, password)| password);
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        parts.extend([login.to_owned(), password.to_owned(), decoded(login), decoded(password)]);
    }
    for value in secret.split(['&', ';', ',']).chain([secret]).flat_map(secret_setting_values) {
        let [backslashes, ..] = &ESCAPES;
        let plain = UnescapedText::new(value.as_bytes(), backslashes);
        parts.extend(plain.and_then(|plain| String::from_utf8(plain.text).ok()));
        parts
            .extend([value.to_owned(), percent_decode_str(value).decode_utf8_lossy().into_owned()]);
    }
    let tokens = secret.split([' ', '=', ',', '"', '&', '/']).filter(|word| is_token(word));
    parts.extend(tokens.map(str::to_owned));
    parts.iter().map(|part| part.trim().to_owned()).collect()
}

/// Adds the strings in JSON that look like secrets.
fn collect_json_secrets(json: &Value, name: &str, parts: &mut Vec<String>) {
    match json {
        Value::String(text) if is_secret(name, text) => parts.push(text.trim().to_owned()),
        Value::Array(items) => {
            items.iter().for_each(|item| collect_json_secrets(item, name, parts))
        }
        Value::Object(fields) => {
            fields.iter().for_each(|(name, field)| collect_json_secrets(field, name, parts));
        }
        _ => {}
    }
}

/// Whether a line is only structure, such as a PEM header or a bare key, which harmless texts also contain.
fn is_boilerplate(line: &str) -> bool {
    let is_name = |name: &str| {
        let is_quoted = name.starts_with('"') && name.ends_with('"');
        is_quoted
            || name.chars().all(|letter| letter.is_ascii_alphabetic() || "-_./?".contains(letter))
    };
    let key = line.trim_start_matches("- ").trim_end_matches(|letter| " ,{}[]|>-".contains(letter));
    let tag = line.strip_prefix('<').and_then(|rest| rest.strip_suffix('>'));
    (line.starts_with("-----") && line.ends_with("-----"))
        || ["apiVersion: ", "kind: "].iter().any(|start| line.starts_with(start))
        || key.strip_suffix(':').is_some_and(is_name)
        || tag.is_some_and(|tag| !tag.contains('>') && tag.split(' ').next().is_some_and(is_name))
}

/// Extracts `USER:PASSWORD` from URLs, MySQL addresses, or a bare pair.
fn extract_credentials(secret: &str) -> Vec<&str> {
    let Some((_, urls)) = secret.split_once("://") else {
        let is_login =
            secret.contains(':') && !secret.contains([' ', '"']) && !looks_like_timestamp(secret);
        let login = ["@tcp(", "@unix(", "@/"].iter().find_map(|host| secret.rsplit_once(host));
        return match login {
            Some((login, _)) => vec![login],
            None if is_login => vec![secret],
            None => Vec::new(),
        };
    };
    // A password can contain `@` and `/`, and so can a query. Therefore try every `@` as the end of the credentials.
    let logins = urls.split("://").flat_map(|url| url.match_indices('@').map(|(at, _)| &url[..at]));
    logins.filter(|login| login.contains(':') || !login.contains('/')).collect()
}

/// The values in a line whose names suggest a secret. In a `.netrc`, only a space separates name and value.
fn secret_setting_values(line: &str) -> Vec<&str> {
    let named = secret_settings(line).into_iter().map(|(_, value)| &line[value]);
    let pairs = line.split_whitespace().zip(line.split_whitespace().skip(1));
    let spaced = pairs.filter(|(name, value)| {
        *name == "Basic"
            || (name.chars().all(char::is_alphabetic) && is_secret_by_name(name, value))
    });
    let signature = line.rsplit('?').next().and_then(|query| query.strip_prefix("sig="));
    named.chain(spaced.map(|(_, value)| value)).chain(signature).collect()
}

/// The encodings in which a part may appear in a text, apart from escape sequences.
pub(super) fn encoded_forms(part: &str) -> Vec<String> {
    let [json, go_json] = json_forms(part);
    let literals = BTreeSet::from([part.to_owned(), json, go_json]);
    // How the text changes in a URL query, in YAML quotes, in shell quotes (two styles), in CSV quotes, and with
    // Windows line endings.
    let substitutions = [
        (" ", "+"),
        ("'", "''"),
        ("'", r"'\''"),
        ("'", r#"'"'"'"#),
        ("\"", "\"\""),
        ("\n", "\r\n"),
    ];
    let mut forms = Vec::from(substitutions.map(|(old, new)| part.replace(old, new)));
    let hex = hex::encode(part);
    forms.extend([hex.to_uppercase(), hex]);
    if part.is_ascii() {
        // UTF-16, in either order of bytes.
        forms.push(part.chars().map(String::from).collect::<Vec<_>>().join("\0"));
    }
    for form in &literals {
        // Heuristic masking may already have replaced the start of the secret, up to its first space or quote. Search
        // for that partly masked form too.
        let ends =
            [form.find(|letter: char| letter.is_whitespace() || letter == '"'), form.find('\'')];
        let unmasked_tails = ends.into_iter().flatten().map(|end| &form[end..]);
        let unmasked_tails = unmasked_tails.filter(|tail| tail.contains(char::is_alphanumeric));
        forms.extend(unmasked_tails.map(|tail| format!("{REDACTED}{tail}")));
        forms.extend(base64_forms(form));
    }
    if part.len() <= MAX_DOUBLE_ENCODED_LEN {
        // An image pull Secret encodes its credentials in Base64 twice.
        let single_encoded = BTreeSet::from_iter(base64_forms(part));
        forms.extend(single_encoded.iter().flat_map(|form| base64_forms(form)));
    }
    forms
}

/// The Base64 encodings of `text`: on its own, and embedded in longer data at each of the three byte alignments.
/// Embedded forms omit the edge characters, which also depend on the surrounding bytes.
fn base64_forms(text: &str) -> Vec<String> {
    let mut forms = Vec::new();
    for alphabet in [STANDARD, URL_SAFE] {
        let alone = alphabet.encode(text);
        forms.extend([alone.trim_end_matches('=').to_owned(), alone]);
        for offset in 0..3 {
            let embedded = alphabet.encode(" ".repeat(offset) + text);
            forms
                .push(embedded[(offset * 8).div_ceil(6)..(offset + text.len()) * 8 / 6].to_owned());
        }
    }
    forms
}

/// Whether a text has only the characters of a date with a time, or of a part of one.
pub fn looks_like_timestamp(text: &str) -> bool {
    text.contains(['-', ':'])
        && text.bytes().all(|byte| byte.is_ascii_digit() || b"-:.+TZ ".contains(&byte))
}

/// Whether a text could occur by chance in a key, name, state, or timestamp: words, a number, a date, or a path.
pub(super) fn could_occur_by_chance(text: &str) -> bool {
    let is_word = |word: &str| {
        let words = split_name_into_words(word);
        word.len() <= MAX_WORD_LEN
            && word.chars().all(|letter| letter.is_ascii_alphabetic() || "-_.".contains(letter))
            && word.matches(['-', '_', '.']).count() <= 1
            && (words.len() <= 2 || words.iter().all(|word| word.len() >= 3))
    };
    let is_number = text.len() <= MAX_NUMBER_LEN && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_path = text.starts_with('/')
        && text
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'/' | b'-' | b'_' | b'.'));
    is_number || is_path || looks_like_timestamp(text) || text.split(' ').all(is_word)
}
