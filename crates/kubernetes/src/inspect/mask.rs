//! Takes secrets out of objects and logs, and leaves what helps to find a fault.

use multibeam_model::secrets::{REDACTED, is_secret, redact_arguments};
use serde_json::{Map, Value};

use crate::redact::without_pem;

/// This annotation repeats the whole object, also the data of a Secret.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// No shorter word is a secret because of its form.
const SHORTEST_TOKEN: usize = 16;

/// Masks an object of any kind, or a list of them: the data of Secrets, and each value that looks like a secret by its
/// name or its form. Also removes `managedFields`, which only adds noise.
pub fn mask_object(object: &mut Value) {
    match object {
        Value::String(text) => *text = mask_string(text),
        // Any list of words may be a command line.
        Value::Array(words) if words.iter().all(Value::is_string) => {
            let texts = words.iter().filter_map(Value::as_str).map(mask_string);
            *object = redact_arguments(&texts.collect::<Vec<_>>()).into();
        }
        Value::Array(items) => items.iter_mut().for_each(mask_object),
        Value::Object(fields) => mask_fields(fields),
        _ => {}
    }
}

fn mask_fields(fields: &mut Map<String, Value>) {
    fields.remove("managedFields");
    fields.remove(LAST_APPLIED);
    // The items of a list have no kind. Only Secrets have a type beside their data.
    let has_secrets = fields.get("kind").is_some_and(|kind| kind == "Secret")
        || fields.contains_key("type") && fields.contains_key("metadata");
    // Variables, and headers of probes.
    let named = fields.get("name").and_then(Value::as_str).map(str::to_owned);
    for (key, value) in fields {
        match (key.as_str(), &mut *value) {
            ("data" | "stringData" | "binaryData", Value::Object(data)) => {
                for (name, value) in data {
                    let text = value.as_str().unwrap_or_default();
                    match has_secrets || key == "binaryData" || names_secret(name, text) {
                        true => *value = REDACTED.into(),
                        false => mask_object(value),
                    }
                }
            }
            ("value", Value::String(text))
                if named.as_ref().is_some_and(|name| is_secret(name, text)) =>
            {
                *value = REDACTED.into();
            }
            // These select nodes and pods.
            ("key" | "topologyKey", _) => mask_object(value),
            (name, Value::String(text)) if names_secret(name, text) => *value = REDACTED.into(),
            (name, Value::Number(_)) if name.to_lowercase().ends_with("password") => {
                *value = REDACTED.into();
            }
            (name, Value::Object(inner))
                if inner
                    .get("value")
                    .and_then(Value::as_str)
                    .is_some_and(|it| names_secret(name, it)) =>
            {
                inner.insert("value".to_owned(), REDACTED.into());
                mask_fields(inner);
            }
            (name, Value::Array(items)) if items.iter().all(Value::is_string) => {
                let is_secret =
                    |item: &&mut Value| item.as_str().is_some_and(|it| names_secret(name, it));
                items.iter_mut().filter(is_secret).for_each(|item| *item = REDACTED.into());
                mask_object(value);
            }
            _ => mask_object(value),
        }
    }
}

/// Annotations and ConfigMaps often hold whole objects as JSON.
fn mask_string(text: &str) -> String {
    let inner = text.starts_with(['{', '[']).then(|| serde_json::from_str::<Value>(text).ok());
    let Some(inner) = inner.flatten() else { return mask_text(text) };
    let mut masked = inner.clone();
    mask_object(&mut masked);
    if masked == inner { text.to_owned() } else { masked.to_string() }
}

/// Masks a log or a message: PEM blocks, tokens, logins in URLs, and what follows a name such as `password`.
#[must_use]
pub fn mask_text(text: &str) -> String {
    let text = without_pem(text);
    let mut yaml = Yaml::default();
    let lines = text.split_inclusive('\n');
    lines.map(|line| yaml.mask(line).unwrap_or_else(|| mask_words(&mask_settings(line)))).collect()
}

/// Masks the secrets in YAML whose name stands on an earlier line.
#[derive(Default)]
struct Yaml {
    /// The indentation of a secret's key, while its block of lines goes on.
    block: Option<usize>,
    /// Whether the last line was `name: PASSWORD`.
    is_named: bool,
}

impl Yaml {
    /// The masked line, if it holds such a secret.
    fn mask(&mut self, line: &str) -> Option<String> {
        let indent = line.len() - line.trim_start_matches([' ', '-']).len();
        let (content, end) = (line[indent..].trim_end(), &line[line.trim_end().len()..]);
        if content.is_empty() {
            return None;
        }
        self.block = self.block.filter(|key| indent > *key);
        if self.block.is_some() {
            return Some(format!("{}{REDACTED}{end}", &line[..indent]));
        }
        let was_named = std::mem::take(&mut self.is_named);
        let (key, value) = content.split_once(": ")?;
        self.is_named = key == "name" && names_secret(value.trim_matches(['"', '\'']), "any");
        let is_value = was_named && key == "value";
        if value.starts_with(['|', '>']) && (is_value || names_secret(key, "any")) {
            self.block = Some(indent);
        }
        is_value.then(|| format!("{}value: {REDACTED}{end}", &line[..indent]))
    }
}

/// Whether a value is a secret because of its name. In a cluster, a webhook is a Service and not a secret address.
fn names_secret(name: &str, value: &str) -> bool {
    let name = name.replace("webhook", "").replace("Webhook", "");
    is_secret(&name, "any") && is_secret(&name, value)
}

/// Masks the values in `NAME=VALUE`, `"NAME": "VALUE"`, and `--NAME VALUE`.
fn mask_settings(line: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(line.len()), line);
    while let Some(at) = rest.find(['=', ':', ' ']) {
        let (head, tail) = rest.split_at(at + 1);
        out.push_str(head);
        rest = tail;
        let name = head[..at].trim_end_matches(['"', '\'', '\\']);
        let name = name.rsplit(|it: char| !it.is_alphanumeric() && !"-_.".contains(it)).next();
        let name = name.unwrap_or_default();
        let is_setting = match head.as_bytes()[at] {
            b' ' => {
                name.starts_with("--") && !tail.starts_with('-')
                    || name == "Bearer"
                    || tail.starts_with("= ")
            }
            // A port, or a line of a file.
            b':' => !is_number(tail),
            _ => true,
        };
        if !is_setting || name.is_empty() || !names_secret(name, "any") {
            continue;
        }
        let (before, value, after) = split_value(tail);
        if !value.starts_with(['{', '[']) && names_secret(name, value) {
            out.extend([before, REDACTED]);
            rest = after;
        }
    }
    out + rest
}

/// Whether a text begins with a number of at most five digits.
fn is_number(text: &str) -> bool {
    let word = text.split(|it: char| !it.is_alphanumeric()).next().unwrap_or_default();
    word.parse::<u16>().is_ok()
}

/// What stands before the value at the beginning of a text, the value, and the rest.
fn split_value(text: &str) -> (&str, &str, &str) {
    let value = text.trim_start_matches([' ', '\t', '=']);
    let value = ["Bearer ", "Basic "].iter().find_map(|it| value.strip_prefix(it)).unwrap_or(value);
    let quoted = ["\\\"", "\"", "'"].into_iter().find_map(|it| Some((it, value.strip_prefix(it)?)));
    let (value, end) = match quoted {
        Some((quote, value)) => {
            let mut ends = value.match_indices(quote).map(|(at, _)| at);
            (value, ends.find(|at| !value[..*at].ends_with('\\')))
        }
        None => (value, value.find(|it: char| it.is_whitespace() || it == '"')),
    };
    let (before, end) = (text.len() - value.len(), end.unwrap_or(value.trim_end().len()));
    (&text[..before], &value[..end], &value[end..])
}

/// Masks the words that are secrets by their form.
fn mask_words(line: &str) -> String {
    let is_token = |word: &str| word.len() >= SHORTEST_TOKEN && is_secret("", word);
    let is_address = |word: &str| {
        word.contains('@') || word.split_once("://").is_some_and(|(_, rest)| !rest.contains(':'))
    };
    let ends_word = |it: char| it.is_whitespace() || "\"'`<>\\".contains(it);
    let line = replace_words(line, ends_word, |word| is_address(word) && is_token(word));
    let ends_token = |it: char| !it.is_ascii_alphanumeric() && !"+/_.~-".contains(it);
    replace_words(&line, ends_token, |word| {
        // Base64 has lost its padding here. With `=`, a name would look like a setting.
        let padded = format!("{word}{}", &word[..word.len().wrapping_neg() % 4]);
        is_token(&padded) || word.split('/').any(is_token)
    })
}

fn replace_words(
    line: &str,
    ends_word: impl Fn(char) -> bool + Copy,
    is_masked: impl Fn(&str) -> bool,
) -> String {
    let mut out = String::with_capacity(line.len());
    for part in line.split_inclusive(ends_word) {
        let word = part.trim_end_matches(ends_word);
        let is_masked = word.len() >= SHORTEST_TOKEN && is_masked(word);
        out.extend([if is_masked { REDACTED } else { word }, &part[word.len()..]]);
    }
    out
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_leave_the_lists_and_numbers_of_any_resource() {
        let mut object = json!({
            "extraArgs": ["--password", "hunter2", "--v", "2"],
            "apiKey": ["hunter2"],
            "dbPassword": 271_828,
            "adminPassword": {"value": "hunter2"},
            "note": r#"["--token","hunter2"]"#,
        });
        mask_object(&mut object);
        let text = object.to_string();
        assert!(!text.contains("hunter2") && !text.contains("271828"), "{text}");
        assert_eq!(object["extraArgs"][3], "2");
    }

    #[test]
    fn secrets_leave_a_log_and_the_rest_of_each_line_stays() {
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
            ("a\n-----BEGIN EC KEY-----\nMHc\n-----END EC KEY-----\nb", "a\n[redacted]\nb"),
        ] {
            assert_eq!(mask_text(line), expected);
        }
    }

    #[test]
    fn what_explains_a_failure_stays() {
        for line in [
            r#"MountVolume.SetUp failed for volume "certs" : secret "sample-webhook-secret" not found"#,
            r#"failed calling webhook: Post "https://e2e-test-webhook.webhook-1.svc:8443/a?timeout=10s": EOF"#,
            "E0101 12:00:00.000000 1 secret.go:189] --enable-bootstrap-token-auth=true --tls-key=/etc/k",
            "pod-secrets-0f8fad5b-d9cb-469f-a165-70867728950e registry.k8s.io/a@sha256:0123456789abcdef",
            "Reason: FailedCreatePodSandBox ContainersNotInitialized /var/lib/kubelet/pods/x",
        ] {
            assert_eq!(mask_text(line), line);
        }
    }

    #[test]
    fn objects_lose_their_secrets_wherever_they_are() {
        let inner = json!({"env": [{"name": "TOKEN", "value": "sesame"}]}).to_string();
        let mut list = json!({"items": [
            {"metadata": {"annotations": {LAST_APPLIED: "sesame"}}, "type": "Opaque", "data": {"a": "sesame"}},
            {"metadata": {}, "data": {"key": "sesame", "app.ini": "port=1\npassword=sesame\n"}},
            {"metadata": {"managedFields": ["sesame"], "annotations": {"copy": inner}},
             "spec": {"clientSecret": "sesame", "tolerations": [{"key": "a/b"}], "containers": [{
                "args": ["--password", "sesame", "-v=2"],
                "env": [{"name": "API_KEY", "value": "sesame"}, {"name": "ZONE", "value": "east"}]}]}},
        ]});
        mask_object(&mut list);
        let text = list.to_string();
        assert!(!text.contains("sesame"), "{text}");
        for kept in ["port=1", "a/b", "-v=2", "east", "API_KEY"] {
            assert!(text.contains(kept), "{kept}: {text}");
        }
    }
}
