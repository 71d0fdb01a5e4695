//! Asks a cluster what admission would make of an object, and who may have changed one.

use multibeam_probe::admission::{changed_fields, unmet_needs};
use multibeam_probe::needs::UnmetNeed;
use multibeam_probe::state::{json_items, json_str};
use serde_json::{Value, json};

use crate::client::{Cluster, read};
use crate::diagnosis::doctor::abbreviated_list;
use crate::diagnosis::doctor::hook::{selector_matches, test_namespace_labels};
use crate::leftovers::mark::SuiteMark;
use crate::observe::inspect::mask_text;

/// The most webhook configurations, and the most policies, that are read.
const MAX_MUTATORS: usize = 200;

/// What admission would change of a pod and a ConfigMap in a namespace; `None` if it refuses them. Nothing is stored.
pub async fn detect_admission_mutations(
    cluster: &Cluster,
    namespace: &str,
    image: &str,
) -> Option<Vec<UnmetNeed>> {
    let metadata = json!({"name": "multibeam-dry-run"});
    // The pod names its defaults, because only then does a new value show.
    let container = json!({
        "name": "main", "image": image, "imagePullPolicy": "IfNotPresent", "terminationMessagePolicy": "File"});
    let pod = json!({"metadata": metadata, "spec": {
        "containers": [container], "dnsPolicy": "ClusterFirst", "enableServiceLinks": true, "restartPolicy": "Never",
        "schedulerName": "default-scheduler", "terminationGracePeriodSeconds": 30}});
    let config = json!({"metadata": metadata, "data": {"key": "value"}});
    let mut mutations = Vec::new();
    for (plural, kind, submitted) in [("pods", "pod", pod), ("configmaps", "ConfigMap", config)] {
        let path = format!("/api/v1/namespaces/{namespace}/{plural}?dryRun=All");
        let response = cluster.connection.send("POST", &path, submitted.to_string()).await.ok();
        let admitted =
            serde_json::from_slice(&response.filter(|response| response.status == 201)?.body)
                .ok()?;
        mutations.extend(unmet_needs(
            &format!("a {kind} in a dry run"),
            &changed_fields(&submitted, &admitted),
        ));
    }
    mutations.iter_mut().for_each(|unmet| unmet.proof = mask_text(&unmet.proof));
    Some(mutations)
}

/// Adds to the proof of each change who can have made it. The API server says that only in its audit log.
pub async fn attribute_mutations(cluster: &Cluster, mutations: &mut [UnmetNeed]) {
    let is_mutation = |unmet: &UnmetNeed| unmet.need().is_some_and(|need| !need.fields.is_empty());
    if !mutations.iter().any(is_mutation) {
        return;
    }
    let mut mutators = Vec::new();
    for plural in ["mutatingwebhookconfigurations", "mutatingadmissionpolicies"] {
        let path = format!("/apis/admissionregistration.k8s.io/v1/{plural}");
        let keep = |object| mutators.extend(mutators_in(&object));
        let _ = read::list_untyped(cluster, &path, MAX_MUTATORS, keep).await;
    }
    for unmet in mutations.iter_mut().filter(|unmet| is_mutation(unmet)) {
        // A policy has in its source what it adds.
        let has_name =
            |source: &str| unmet.names.iter().any(|name| !name.is_empty() && source.contains(name));
        if let Some((name, _)) = mutators.iter().find(|(_, source)| has_name(source)) {
            unmet.proof += &format!(", from {name}");
        } else if !mutators.is_empty() {
            let names = Vec::from_iter(mutators.iter().map(|(name, _)| name.clone()));
            unmet.proof += &format!("; pods pass through {}", abbreviated_list(&names));
        }
    }
}

/// The webhooks in a configuration, or the policy, that may change the pods of specs: each name with its source.
fn mutators_in(object: &Value) -> Vec<(String, String)> {
    let mut managers = json_items(&object["metadata"]["managedFields"]).iter();
    if managers.any(|entry| SuiteMark::of_manager(json_str(&entry["manager"])).is_some()) {
        return Vec::new();
    }
    let applies = |part: &Value, rules: &str| {
        let selector =
            serde_json::from_value(part["namespaceSelector"].clone()).unwrap_or_default();
        let mut resources =
            json_items(&part[rules]).iter().flat_map(|rule| json_items(&rule["resources"]));
        resources.any(|name| ["pods", "*", "*/*"].contains(&json_str(name)))
            && selector_matches(&selector, &test_namespace_labels())
    };
    let hooks = json_items(&object["webhooks"]).iter().filter(|hook| applies(hook, "rules"));
    let hooks =
        hooks.map(|hook| (format!("the webhook {}", json_str(&hook["name"])), String::new()));
    let (name, spec) = (json_str(&object["metadata"]["name"]), &object["spec"]);
    let policy = applies(&spec["matchConstraints"], "resourceRules");
    hooks
        .chain(policy.then(|| (format!("the policy {name}"), spec["mutations"].to_string())))
        .collect()
}
