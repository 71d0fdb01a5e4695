//! One step in checking a cluster requirement: a request, and the expected response.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::Pattern;
use crate::state::json_items;

/// The pseudo HTTP status of a response whose connection was closed early.
pub const STATUS_TRUNCATED: u16 = 599;

/// A request with its expected response. Its strings may contain variables, such as `$NS`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Step {
    /// The HTTP method and path. In a path such as `apps/v1/~/deployments`, `~` is the check's namespace. If the path
    /// ends in `watch=true`, the first event is the response.
    #[serde(rename = "ask")]
    method_and_path: String,
    /// The body of the request.
    #[serde(rename = "with")]
    body: Value,
    /// Further headers of the request.
    headers: BTreeMap<String, String>,
    /// A script for `sh`, in place of a request.
    #[serde(rename = "run")]
    script: String,
    /// The pod that runs the script; `None` for the node's default pod.
    pod: Option<String>,
    /// The expected HTTP status, if it is not 2xx.
    status: Option<u16>,
    /// A JSON pointer to the part of the response that is checked. That part must exist.
    #[serde(rename = "at")]
    json_pointer: String,
    /// A pattern that the response must match.
    #[serde(rename = "like")]
    must_match: Pattern,
    /// A pattern that the response must not match.
    #[serde(rename = "unlike")]
    must_not_match: Pattern,
    /// Fields that the response must contain. Null stands for an absent field, and lists have no order.
    #[serde(rename = "has")]
    expected_fields: Value,
    /// The variable in which to store the checked part.
    #[serde(rename = "keep")]
    store_as: Option<String>,
    /// The failure message. `$GOT` is the response.
    #[serde(rename = "otherwise")]
    failure_message: Option<String>,
    /// Whether a retry cannot change the response, so that all checks can share it.
    #[serde(rename = "is-final")]
    pub is_cacheable: bool,
    /// Whether the step is never reported as failed, because even a healthy cluster may take arbitrarily long, for
    /// example to pull an image.
    pub may_be_slow: bool,
    /// Whether the step waits for a controller or kubelet, whose work queue may be backed up by running specs. Such a
    /// step gets 50% more time.
    #[serde(rename = "is-queued")]
    pub waits_on_work_queue: bool,
    /// Whether a missing response counts as a failure, because that is the symptom of a firewall.
    pub must_answer: bool,
    /// Whether a truncated response counts as a failure.
    #[serde(rename = "must-last")]
    fails_if_truncated: bool,
}

/// The request that a step sends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Request {
    /// A request to the API server.
    Api { method: String, path: String, headers: Vec<(String, String)>, body: String },
    /// A script in a pod. Its output counts as a response with status 200.
    Exec { pod: String, script: String },
}

/// The result of checking a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepVerdict {
    /// The step has passed.
    Passed,
    /// The cluster does not do what the step expects, or not yet.
    Failed(String),
    /// The step has been failing for a while, but the cluster may only be slow.
    Suspected(String),
    /// The cluster is busy.
    Unknown(String),
    /// The step cannot run: the user lacks a permission, the image lacks a tool, or the pod was deleted.
    Impossible(String),
}

/// The values of variables, by their names.
#[derive(Clone, Debug, Default)]
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Sets a variable, and returns whether the value was accepted. Only characters that occur in names and addresses
    /// are allowed, because values come from the cluster and are inserted into scripts and JSON.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || "-._:/@[]".contains(c));
        if is_plain {
            self.0.insert(format!("${name}"), value.to_owned());
        }
        is_plain
    }

    fn substitute(&self, text: &str) -> String {
        // Substitute in reverse order, so that `$NODES` is replaced before its prefix `$NODE`.
        self.0.iter().rev().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }
}

/// Shell functions that every script can use. `url` puts an IPv6 address in brackets.
const SHELL_FUNCTIONS: &str = r#"exec 2>&1
get() { curl -gsS --noproxy '*' -m 4 "$@"; }
url() { case $1 in *:*) echo "http://[$1]:$2/";; *) echo "http://$1:$2/";; esac; }
ask() { dig +short +search +tries=1 +time=3 "$@"; }
"#;

impl Step {
    /// Builds the step's request, with its variables substituted.
    pub fn request(&self, variables: &Variables) -> Request {
        let Some((method, path)) = self.method_and_path.split_once(' ') else {
            let pod = variables.substitute(self.pod.as_deref().unwrap_or("pod-$INDEX"));
            return Request::Exec {
                pod,
                script: format!("{SHELL_FUNCTIONS}{}\ntrue", variables.substitute(&self.script)),
            };
        };
        let root = match path.split('/').next() {
            Some("") => "",
            Some("v1") => "/api/",
            _ => "/apis/",
        };
        let path = variables.substitute(&format!("{root}{path}").replace('~', "namespaces/$NS"));
        let body = if self.body.is_null() {
            String::new()
        } else {
            variables.substitute(&self.body.to_string())
        };
        // Variables are substituted inside JSON strings, but ports must be numbers, so remove their quotes.
        let ports = ["$PORT", "$LOCAL_PORT"].map(|name| variables.substitute(name));
        let body = ports.iter().fold(body, |body, port| body.replace(&format!("\"{port}\""), port));
        let format = if method == "PATCH" { "strategic-merge-patch+json" } else { "json" };
        let mut headers = vec![("Content-Type".to_owned(), format!("application/{format}"))];
        headers.extend(
            self.headers.iter().map(|(name, value)| (name.clone(), variables.substitute(value))),
        );
        Request::Api { method: method.to_owned(), path, headers, body }
    }

    /// If the step creates a pod with `nodeName` set, returns that node and the pod's name.
    pub fn bound_pod(&self, variables: &Variables) -> Option<(String, String)> {
        let node = self.body["spec"]["nodeName"].as_str()?;
        let name = self.body["metadata"]["name"].as_str()?;
        (self.method_and_path == "POST v1/~/pods")
            .then(|| (variables.substitute(node), variables.substitute(name)))
    }

    /// Checks a response. For an error, `body` is its message.
    pub fn check_response(
        &self,
        status: u16,
        body: &str,
        variables: &mut Variables,
    ) -> StepVerdict {
        let fail = |actual: &str| {
            let actual = if actual.is_empty() { "nothing" } else { actual };
            let message = variables.substitute(self.failure_message.as_deref().unwrap_or("$GOT"));
            StepVerdict::Failed(message.replace("$GOT", actual))
        };
        let is_expected =
            self.status.map_or((200..300).contains(&status), |expected| expected == status);
        if !is_expected {
            return match status {
                // An earlier attempt, or another check, has created the object.
                409 if self.method_and_path.starts_with("POST") => StepVerdict::Passed,
                403 if body.contains("\" cannot ") => StepVerdict::Impossible(body.to_owned()),
                // The check's pod was deleted.
                404 if body.starts_with("pods \"") => StepVerdict::Impossible(body.to_owned()),
                503 if body.contains("error trying to reach") => fail(body.trim()),
                STATUS_TRUNCATED if self.fails_if_truncated => fail(body),
                401 | 409 | 429 | 500.. => StepVerdict::Unknown(body.to_owned()),
                ..300 => fail("no error"),
                _ => fail(body.trim()),
            };
        }
        if !self.script.is_empty()
            && body.lines().any(|line| line.contains("sh: ") && line.ends_with("not found"))
        {
            return StepVerdict::Impossible(body.to_owned());
        }
        let json: Value = if self.json_pointer.is_empty() && self.expected_fields.is_null() {
            Value::Null
        } else {
            serde_json::from_str(body).unwrap_or_default()
        };
        if !self.expected_fields.is_null()
            && let Some(difference) = first_difference("", &self.expected_fields, &json, variables)
        {
            return fail(difference.trim_start_matches('.'));
        }
        let actual = if self.json_pointer.is_empty() {
            body.trim()
        } else {
            match json.pointer(&self.json_pointer) {
                None | Some(Value::Null) => return fail(""),
                Some(Value::String(text)) => text,
                Some(other) => &other.to_string(),
            }
        };
        if !self.must_match.is_empty() && !self.must_match.is_match(actual)
            || self.must_not_match.is_match(actual)
        {
            return fail(actual);
        }
        if self.store_as.as_ref().is_some_and(|name| !variables.set(name, actual)) {
            return StepVerdict::Impossible(format!("`{actual}` is not a plain name or address"));
        }
        StepVerdict::Passed
    }

    /// The patterns of the step.
    pub fn patterns(&self) -> [&Pattern; 2] {
        [&self.must_match, &self.must_not_match]
    }
}

/// Describes the first part of `expected` that `actual` lacks. `field` is the path of both in the response.
fn first_difference(
    field: &str,
    expected: &Value,
    actual: &Value,
    variables: &Variables,
) -> Option<String> {
    match expected {
        Value::Object(fields) => fields.iter().find_map(|(key, value)| {
            first_difference(&format!("{field}.{key}"), value, &actual[key], variables)
        }),
        Value::Array(elements) => elements.iter().find_map(|item| {
            let compare = |other| first_difference(field, item, other, variables);
            let name = item["name"].as_str().map(|name| variables.substitute(name));
            let mut candidates = json_items(actual)
                .iter()
                .filter(|other| name.as_ref().is_none_or(|name| other["name"] == *name));
            let first = compare(candidates.next().unwrap_or(&Value::Null))?;
            candidates.all(|other| compare(other).is_some()).then_some(first)
        }),
        _ => {
            let expected = variables.substitute(&expected.to_string());
            let actual = actual.to_string();
            (actual != expected).then(|| format!("{field} is {actual}, expected {expected}"))
        }
    }
}
