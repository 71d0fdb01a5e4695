//! Makes the fake API server as awkward as a real one may be: pages of one item, occasional 429 and 410, `null` for
//! empty lists, and an aggregated API that is dead.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Objects, ReceivedRequest, Reply};

/// If this variable is set, every server starts in this mode.
pub(super) const VARIABLE: &str = "MULTIBEAM_TEST_AWKWARD_API";

/// One in this many lists is throttled.
const THROTTLED: usize = 7;

#[derive(Default)]
pub(super) struct Awkward {
    /// How many lists have been started.
    lists: usize,
    /// The lists that have been throttled, and those that have expired. Each happens only once to a list.
    throttled: BTreeSet<String>,
    expired: BTreeSet<String>,
}

impl Awkward {
    pub(super) fn answer(&mut self, request: &ReceivedRequest, objects: &mut Objects) -> Reply {
        let query = Vec::from_iter(request.query.split('&'));
        let is_paged = query.iter().any(|part| part.starts_with("limit="));
        if is_paged && !request.query.contains("continue=") {
            self.lists += 1;
            if self.lists % THROTTLED == 1 && self.throttled.insert(request.path.clone()) {
                return Reply::failure(429, "TooManyRequests", "please try again later")
                    .retry_after("0");
            }
        } else if query.contains(&"continue=2") && self.expired.insert(request.path.clone()) {
            return Reply::failure(410, "Expired", "the continue parameter is too old");
        }
        let query =
            query.iter().map(|part| if part.starts_with("limit=") { "limit=1" } else { part });
        let request = ReceivedRequest { query: Vec::from_iter(query).join("&"), ..request.clone() };
        let reply = objects.answer(&request);
        let Ok(mut body) = serde_json::from_str::<Value>(&reply.body) else { return reply };
        if request.path == "/apis" {
            let metrics = json!({"resource": "pods", "scope": "Namespaced", "responseKind": {"kind": "Metric"}, "verbs": null});
            body["items"].as_array_mut().unwrap().extend([
                json!({"metadata": {"name": "custom.metrics.k8s.io"}, "versions": [{"version": "v1beta2", "resources": [metrics]}]}),
                json!({"metadata": {"name": "metrics.k8s.io"}, "versions": [{"version": "v1beta1", "freshness": "Stale", "resources": null}]}),
            ]);
        } else if body["items"] == json!([]) {
            body["items"] = Value::Null;
        }
        Reply { body: body.to_string(), ..reply }
    }
}
