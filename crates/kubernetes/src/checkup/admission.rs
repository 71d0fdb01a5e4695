//! Asks a cluster what admission would make of an object, and who may have changed one.

use multibeam_probe::admission::{changed, unmet};
use multibeam_probe::needs::Unmet;
use multibeam_probe::state::{items, text};
use serde_json::{Value, json};

use crate::client::{Cluster, read};
use crate::diagnosis::doctor::hook::{labels_of_a_spec, selects};
use crate::diagnosis::doctor::some;
use crate::leftovers::mark::SuiteMark;
use crate::observe::inspect::mask_text;

/// The most webhook configurations, and the most policies, that are read.
const MAX_MUTATORS: usize = 200;

/// What admission would change of a pod and a ConfigMap in a namespace; `None` if it refuses them. Nothing is stored.
pub async fn dry_run(cluster: &Cluster, namespace: &str, image: &str) -> Option<Vec<Unmet>> {
    let metadata = json!({"name": "multibeam-dry-run"});
    // The pod names its defaults, because only then does a new value show.
    let container = json!({
        "name": "main", "image": image, "imagePullPolicy": "IfNotPresent", "terminationMessagePolicy": "File"});
    let pod = json!({"metadata": metadata, "spec": {
        "containers": [container], "dnsPolicy": "ClusterFirst", "enableServiceLinks": true, "restartPolicy": "Never",
        "schedulerName": "default-scheduler", "terminationGracePeriodSeconds": 30}});
    let config = json!({"metadata": metadata, "data": {"key": "value"}});
    let mut found = Vec::new();
    for (plural, kind, asked) in [("pods", "pod", pod), ("configmaps", "ConfigMap", config)] {
        let path = format!("/api/v1/namespaces/{namespace}/{plural}?dryRun=All");
        let answer = cluster.connection.send("POST", &path, asked.to_string()).await.ok();
        let got =
            serde_json::from_slice(&answer.filter(|answer| answer.status == 201)?.body).ok()?;
        found.extend(unmet(&format!("a {kind} in a dry run"), &changed(&asked, &got)));
    }
    found.iter_mut().for_each(|unmet| unmet.proof = mask_text(&unmet.proof));
    Some(found)
}

/// Adds to the proof of each change who can have made it. The API server says that only in its audit log.
pub async fn name_mutators(cluster: &Cluster, found: &mut [Unmet]) {
    let is_change = |unmet: &Unmet| unmet.need().is_some_and(|need| !need.fields.is_empty());
    if !found.iter().any(is_change) {
        return;
    }
    let mut mutators = Vec::new();
    for plural in ["mutatingwebhookconfigurations", "mutatingadmissionpolicies"] {
        let path = format!("/apis/admissionregistration.k8s.io/v1/{plural}");
        let keep = |object| mutators.extend(mutators_in(&object));
        let _ = read::untyped(cluster, &path, MAX_MUTATORS, keep).await;
    }
    for unmet in found.iter_mut().filter(|unmet| is_change(unmet)) {
        // A policy has in its source what it adds.
        let has_name =
            |source: &str| unmet.names.iter().any(|name| !name.is_empty() && source.contains(name));
        if let Some((name, _)) = mutators.iter().find(|(_, source)| has_name(source)) {
            unmet.proof += &format!(", from {name}");
        } else if !mutators.is_empty() {
            let names = Vec::from_iter(mutators.iter().map(|(name, _)| name.clone()));
            unmet.proof += &format!("; pods pass through {}", some(&names));
        }
    }
}

/// The webhooks in a configuration, or the policy, that may change the pods of specs: each name with its source.
fn mutators_in(object: &Value) -> Vec<(String, String)> {
    let mut managers = items(&object["metadata"]["managedFields"]).iter();
    if managers.any(|entry| SuiteMark::of_manager(text(&entry["manager"])).is_some()) {
        return Vec::new();
    }
    let applies = |part: &Value, rules: &str| {
        let selector =
            serde_json::from_value(part["namespaceSelector"].clone()).unwrap_or_default();
        let mut resources = items(&part[rules]).iter().flat_map(|rule| items(&rule["resources"]));
        resources.any(|name| ["pods", "*", "*/*"].contains(&text(name)))
            && selects(&selector, &labels_of_a_spec())
    };
    let hooks = items(&object["webhooks"]).iter().filter(|hook| applies(hook, "rules"));
    let hooks = hooks.map(|hook| (format!("the webhook {}", text(&hook["name"])), String::new()));
    let (name, spec) = (text(&object["metadata"]["name"]), &object["spec"]);
    let policy = applies(&spec["matchConstraints"], "resourceRules");
    hooks
        .chain(policy.then(|| (format!("the policy {name}"), spec["mutations"].to_string())))
        .collect()
}
