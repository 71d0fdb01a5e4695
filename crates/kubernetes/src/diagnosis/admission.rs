//! Detects how admission control mutates objects, and which webhooks or policies may be responsible.

use multibeam_probe::admission::{changed_fields, unmet_needs};
use multibeam_probe::needs::UnmetNeed;
use multibeam_probe::state::{json_items, json_str};
use serde_json::{Value, json};

use crate::client::{Cluster, read};
use crate::diagnosis::doctor::abbreviated_list;
use crate::diagnosis::doctor::webhook::{selector_matches, test_namespace_labels};
use crate::leftovers::mark::SuiteMark;
use multibeam_model::secrets::mask_text;

/// The maximum number of webhook configurations, and of policies, to read.
const MAX_MUTATORS: usize = 200;

/// Creates a pod and a ConfigMap in a dry run, and reports admission's mutations as unmet spec requirements. Returns
/// `None` if a request fails.
pub async fn detect_admission_mutations(
    cluster: &Cluster,
    namespace: &str,
    image: &str,
) -> Option<Vec<UnmetNeed>> {
    let metadata = json!({"name": "multibeam-dry-run"});
    // Set the default values explicitly, because changes are detected by comparing the admitted object with the
    // submitted one.
    let container = json!({
        "name": "main", "image": image, "imagePullPolicy": "IfNotPresent", "terminationMessagePolicy": "File"});
    let pod = json!({"metadata": metadata, "spec": {
        "containers": [container], "dnsPolicy": "ClusterFirst", "enableServiceLinks": true, "restartPolicy": "Never",
        "schedulerName": "default-scheduler", "terminationGracePeriodSeconds": 30}});
    let config = json!({"metadata": metadata, "data": {"key": "value"}});
    let mut mutations = Vec::new();
    for (plural, kind, submitted) in [("pods", "pod", pod), ("configmaps", "ConfigMap", config)] {
        let path = format!("/api/v1/namespaces/{namespace}/{plural}?dryRun=All");
        let response =
            cluster.connection.send_json("POST", &path, submitted.to_string()).await.ok();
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

/// Appends the names of the webhooks or policies that may have caused each mutation to its `proof`, the evidence shown
/// to the user. These are only candidates, because the API server records the actual cause only in its audit log.
pub async fn add_mutation_sources(cluster: &Cluster, mutations: &mut [UnmetNeed]) {
    let is_mutation =
        |unmet: &UnmetNeed| unmet.need().is_some_and(|need| !need.protected_fields.is_empty());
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
        // A policy is the likely cause if its source code mentions the name of an injected item, such as a label.
        let mentions_injected_name = |source: &str| {
            unmet.injected_names.iter().any(|name| !name.is_empty() && source.contains(name))
        };
        if let Some((name, _)) = mutators.iter().find(|(_, source)| mentions_injected_name(source))
        {
            unmet.proof += &format!(", from {name}");
        } else if !mutators.is_empty() {
            let names: Vec<_> = mutators.iter().map(|(name, _)| name.clone()).collect();
            unmet.proof += &format!("; pods pass through {}", abbreviated_list(&names));
        }
    }
}

/// Returns the name and source code of each webhook or policy in `object` that may mutate the pods of specs. Webhooks
/// have an empty string as source code. Ignores objects that a suite process created.
fn mutators_in(object: &Value) -> Vec<(String, String)> {
    let mut managers = json_items(&object["metadata"]["managedFields"]).iter();
    if managers.any(|entry| SuiteMark::from_field_manager(json_str(&entry["manager"])).is_some()) {
        return Vec::new();
    }
    let applies_to_test_pods = |part: &Value, rules_key: &str| {
        let selector =
            serde_json::from_value(part["namespaceSelector"].clone()).unwrap_or_default();
        let mut resources =
            json_items(&part[rules_key]).iter().flat_map(|rule| json_items(&rule["resources"]));
        resources.any(|name| ["pods", "*", "*/*"].contains(&json_str(name)))
            && selector_matches(&selector, &test_namespace_labels())
    };
    let hooks =
        json_items(&object["webhooks"]).iter().filter(|hook| applies_to_test_pods(hook, "rules"));
    let hooks =
        hooks.map(|hook| (format!("the webhook {}", json_str(&hook["name"])), String::new()));
    let name = json_str(&object["metadata"]["name"]);
    let spec = &object["spec"];
    let policy_applies = applies_to_test_pods(&spec["matchConstraints"], "resourceRules");
    hooks
        .chain(
            policy_applies.then(|| (format!("the policy {name}"), spec["mutations"].to_string())),
        )
        .collect()
}
