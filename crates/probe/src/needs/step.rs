//! One step of a trial: a request, and what its answer has to be.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::Pattern;
use crate::state::json_items;

/// Stands for the status of an answer whose connection was closed before its end.
pub const STATUS_TRUNCATED: u16 = 599;

/// A request with its right answer. Its texts may have variables, such as `$NS`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Step {
    /// A method and a path. A path such as `apps/v1/~/deployments` is in the namespace of the trial. If the path ends in
    /// `watch=true`, the first event is the answer.
    ask: String,
    /// The body of the request.
    with: Value,
    /// Further headers of the request.
    headers: BTreeMap<String, String>,
    /// A script for `sh`, in place of a request.
    run: String,
    /// The pod that runs the script, if it is not the usual one of the node.
    pod: Option<String>,
    /// The status of the right answer, if that is no success.
    status: Option<u16>,
    /// A JSON pointer to the part of the answer that is judged. That part has to be there.
    at: String,
    /// Finds something in the right answer.
    like: Pattern,
    /// Finds something in a wrong answer.
    unlike: Pattern,
    /// Fields of the right answer, which may have more. Null stands for an absent field, and lists have no order.
    has: Value,
    /// The variable that gets the judged part.
    keep: Option<String>,
    /// What a wrong answer means. `$GOT` is the answer.
    otherwise: Option<String>,
    /// Whether the answer does not change by waiting. All trials share it then.
    pub is_final: bool,
    /// Whether a wrong answer never counts, because a healthy cluster may take any time, as for pulling an image.
    pub may_be_slow: bool,
    /// Whether the step waits for a controller or kubelet whose queue specs can fill. It gets half as much time again.
    pub is_queued: bool,
    /// Whether silence counts as a wrong answer, because that is how a firewall shows.
    pub must_answer: bool,
    /// Whether an answer that breaks off counts as a wrong one.
    must_last: bool,
}

/// What a step asks of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Request {
    /// A request to the API server.
    Api { method: String, path: String, headers: Vec<(String, String)>, body: String },
    /// A script in a pod. Its output counts as an answer with status 200.
    Exec { pod: String, script: String },
}

/// What an answer shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepVerdict {
    /// The step has passed.
    Passed,
    /// The cluster does not do what the step expects, or not yet.
    Failed(String),
    /// It has not for a while, but the cluster may be slow.
    Suspected(String),
    /// The cluster is busy.
    Unknown(String),
    /// The user lacks a right, or the image a program, or the pod is gone.
    Impossible(String),
}

/// The values of variables, by their names.
#[derive(Clone, Debug, Default)]
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Sets a variable. Values come from the cluster and go into scripts and JSON, so this refuses all characters but
    /// those of names and addresses. Returns whether the value was taken.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || "-._:/@[]".contains(c));
        if is_plain {
            self.0.insert(format!("${name}"), value.to_owned());
        }
        is_plain
    }

    fn substitute(&self, text: &str) -> String {
        // The reverse order puts `$NODES` before `$NODE`.
        self.0.iter().rev().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }
}

/// What every script can use. `url` puts an IPv6 address in brackets.
const SHELL_FUNCTIONS: &str = r#"exec 2>&1
get() { curl -gsS --noproxy '*' -m 4 "$@"; }
url() { case $1 in *:*) echo "http://[$1]:$2/";; *) echo "http://$1:$2/";; esac; }
ask() { dig +short +search +tries=1 +time=3 "$@"; }
"#;

impl Step {
    /// The request with these values.
    #[must_use]
    pub fn request(&self, variables: &Variables) -> Request {
        let Some((method, path)) = self.ask.split_once(' ') else {
            let pod = variables.substitute(self.pod.as_deref().unwrap_or("pod-$INDEX"));
            return Request::Exec {
                pod,
                script: format!("{SHELL_FUNCTIONS}{}\ntrue", variables.substitute(&self.run)),
            };
        };
        let root = match path.split('/').next() {
            Some("") => "",
            Some("v1") => "/api/",
            _ => "/apis/",
        };
        let path = variables.substitute(&format!("{root}{path}").replace('~', "namespaces/$NS"));
        let body = if self.with.is_null() {
            String::new()
        } else {
            variables.substitute(&self.with.to_string())
        };
        // A port is a number in JSON.
        let ports = ["$PORT", "$LOCAL_PORT"].map(|name| variables.substitute(name));
        let body = ports.iter().fold(body, |body, port| body.replace(&format!("\"{port}\""), port));
        let format = if method == "PATCH" { "strategic-merge-patch+json" } else { "json" };
        let mut headers = vec![("Content-Type".to_owned(), format!("application/{format}"))];
        headers.extend(
            self.headers.iter().map(|(name, value)| (name.clone(), variables.substitute(value))),
        );
        Request::Api { method: method.to_owned(), path, headers, body }
    }

    /// The node and the name of the pod that the step creates without the scheduler, if it does.
    #[must_use]
    pub fn bound_pod(&self, variables: &Variables) -> Option<(String, String)> {
        let (node, name) =
            (self.with["spec"]["nodeName"].as_str()?, self.with["metadata"]["name"].as_str()?);
        (self.ask == "POST v1/~/pods")
            .then(|| (variables.substitute(node), variables.substitute(name)))
    }

    /// Judges an answer. The body of an error is its message.
    pub fn check_response(
        &self,
        status: u16,
        body: &str,
        variables: &mut Variables,
    ) -> StepVerdict {
        let fail = |actual: &str| {
            let actual = if actual.is_empty() { "nothing" } else { actual };
            let message = variables.substitute(self.otherwise.as_deref().unwrap_or("$GOT"));
            StepVerdict::Failed(message.replace("$GOT", actual))
        };
        let is_expected =
            self.status.map_or((200..300).contains(&status), |expected| expected == status);
        match status {
            _ if is_expected => {}
            // An earlier try, or another trial, has made the object.
            409 if self.ask.starts_with("POST") => return StepVerdict::Passed,
            403 if body.contains("\" cannot ") => return StepVerdict::Impossible(body.to_owned()),
            // Something has deleted the pod of the trial.
            404 if body.starts_with("pods \"") => return StepVerdict::Impossible(body.to_owned()),
            503 if body.contains("error trying to reach") => return fail(body.trim()),
            STATUS_TRUNCATED if self.must_last => return fail(body),
            401 | 409 | 429 | 500.. => return StepVerdict::Unknown(body.to_owned()),
            ..300 => return fail("no error"),
            _ => return fail(body.trim()),
        }
        if !self.run.is_empty()
            && body.lines().any(|line| line.contains("sh: ") && line.ends_with("not found"))
        {
            return StepVerdict::Impossible(body.to_owned());
        }
        let json: Value = if self.at.is_empty() && self.has.is_null() {
            Value::Null
        } else {
            serde_json::from_str(body).unwrap_or_default()
        };
        if !self.has.is_null()
            && let Some(difference) = first_difference("", &self.has, &json, variables)
        {
            return fail(difference.trim_start_matches('.'));
        }
        let actual = match json.pointer(&self.at) {
            _ if self.at.is_empty() => body.trim(),
            None | Some(Value::Null) => return fail(""),
            Some(Value::String(text)) => text,
            Some(other) => &other.to_string(),
        };
        if !self.like.is_empty() && !self.like.is_match(actual) || self.unlike.is_match(actual) {
            return fail(actual);
        }
        if self.keep.as_ref().is_some_and(|name| !variables.set(name, actual)) {
            return StepVerdict::Impossible(format!("`{actual}` is not a plain name or address"));
        }
        StepVerdict::Passed
    }

    /// The patterns of the step.
    #[must_use]
    pub fn patterns(&self) -> [&Pattern; 2] {
        [&self.like, &self.unlike]
    }
}

/// Describes the first part of `expected` that `actual` lacks. `field` is the path of both in the answer.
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
            let (expected, actual) =
                (variables.substitute(&expected.to_string()), actual.to_string());
            (actual != expected).then(|| format!("{field} is {actual}, expected {expected}"))
        }
    }
}
