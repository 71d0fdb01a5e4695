//! Finds the admission webhooks that every pod or namespace of a spec must pass. If one is down, all specs fail.

use std::collections::BTreeMap;

use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, RuleWithOperations, ValidatingWebhookConfiguration,
    WebhookClientConfig,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt as _};

/// A Service: namespace and name.
pub(super) type BackendService = (String, String);

/// A fail-closed webhook that intercepts the creation of every spec's namespace or pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BlockingWebhook {
    /// The name of its configuration.
    pub(super) configuration: String,
    /// The Service behind the webhook; `None` if it is outside of the cluster.
    pub(super) backend: Option<BackendService>,
}

/// The fields common to validating and mutating webhooks.
struct WebhookFields {
    failure_policy: Option<String>,
    rules: Option<Vec<RuleWithOperations>>,
    namespaces: Option<LabelSelector>,
    objects: Option<LabelSelector>,
    /// Whether the webhook has `matchConditions`, which only the API server can evaluate.
    conditional: bool,
    client: WebhookClientConfig,
}

/// Extracts [`WebhookFields`]. A macro, because the two webhook types share field names but no trait.
macro_rules! parts {
    ($hook:expr) => {
        WebhookFields {
            failure_policy: $hook.failure_policy,
            rules: $hook.rules,
            namespaces: $hook.namespace_selector,
            objects: $hook.object_selector,
            conditional: $hook.match_conditions.is_some_and(|all| !all.is_empty()),
            client: $hook.client_config,
        }
    };
}

impl BlockingWebhook {
    /// The webhooks in a validating configuration that can block test pods.
    pub(super) fn from_validating(configuration: ValidatingWebhookConfiguration) -> Vec<Self> {
        let name = configuration.metadata.name.unwrap_or_default();
        let webhooks = configuration.webhooks.unwrap_or_default();
        Self::from_fields(&name, webhooks.into_iter().map(|hook| parts!(hook)))
    }

    /// The webhooks in a mutating configuration that can block test pods.
    pub(super) fn from_mutating(configuration: MutatingWebhookConfiguration) -> Vec<Self> {
        let name = configuration.metadata.name.unwrap_or_default();
        let webhooks = configuration.webhooks.unwrap_or_default();
        Self::from_fields(&name, webhooks.into_iter().map(|hook| parts!(hook)))
    }

    fn from_fields(
        configuration: &str,
        webhooks: impl Iterator<Item = WebhookFields>,
    ) -> Vec<Self> {
        let blocking = webhooks.filter(WebhookFields::can_block_specs).map(|fields| Self {
            configuration: configuration.to_owned(),
            backend: fields.client.service.map(|service| (service.namespace, service.name)),
        });
        blocking.collect()
    }
}

impl WebhookFields {
    fn can_block_specs(&self) -> bool {
        let fails_open = self.failure_policy.as_deref() == Some("Ignore");
        let matches = self.rules.iter().flatten().any(matches_pod_or_namespace_creation);
        let labels = test_namespace_labels();
        let selected = |selector: &Option<LabelSelector>, labels| {
            selector.as_ref().is_none_or(|selector| selector_matches(selector, labels))
        };
        !fails_open
            && !self.conditional
            && matches
            && selected(&self.namespaces, &labels)
            && selected(&self.objects, &BTreeMap::new())
    }
}

/// The labels of a namespace that the e2e framework creates.
pub(crate) fn test_namespace_labels() -> BTreeMap<String, String> {
    let labels = [
        ("e2e-framework", "pods"),
        ("e2e-run", "00000000-0000-0000-0000-000000000000"),
        ("kubernetes.io/metadata.name", "pods-1234"),
        ("pod-security.kubernetes.io/enforce", "privileged"),
    ];
    labels.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

fn matches_pod_or_namespace_creation(rule: &RuleWithOperations) -> bool {
    let has = |list: &Option<Vec<String>>, candidates: &[&str]| {
        list.iter().flatten().any(|item| candidates.contains(&item.as_str()))
    };
    has(&rule.operations, &["*", "CREATE"])
        && has(&rule.api_groups, &["*", ""])
        && has(&rule.resources, &["*", "*/*", "pods", "namespaces"])
}

/// Whether a selector selects something with these labels.
pub(crate) fn selector_matches(
    selector: &LabelSelector,
    labels: &BTreeMap<String, String>,
) -> bool {
    Selector::try_from(selector.clone()).is_ok_and(|selector| selector.matches(labels))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn is_blocking(change: Value) -> bool {
        let mut hook = json!({
            "name": "x.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"service": {"namespace": "policy", "name": "hook"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}]});
        for (key, value) in change.as_object().unwrap() {
            hook[key] = value.clone();
        }
        let configuration = json!({"metadata": {"name": "policy"}, "webhooks": [hook]});
        let validating = BlockingWebhook::from_validating(
            serde_json::from_value(configuration.clone()).unwrap(),
        );
        let mutating =
            BlockingWebhook::from_mutating(serde_json::from_value(configuration).unwrap());
        assert_eq!(validating, mutating);
        !validating.is_empty()
    }

    #[test]
    fn only_webhooks_that_can_block_test_pods_are_reported() {
        let expression = |key: &str, operator: &str, values: &[&str]| json!({"namespaceSelector": {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}});
        let rule = |group: &str, resource: &str, operation: &str| json!({"rules": [{"apiGroups": [group], "apiVersions": ["*"], "resources": [resource], "operations": [operation]}]});
        for (change, expected) in [
            (json!({}), true),
            (json!({"failurePolicy": "Fail"}), true),
            (json!({"failurePolicy": "Ignore"}), false),
            (json!({"matchConditions": [{"name": "x", "expression": "false"}]}), false),
            (expression("kubernetes.io/metadata.name", "NotIn", &["kube-system"]), true),
            (expression("kubernetes.io/metadata.name", "In", &["prod"]), false),
            (expression("e2e-framework", "DoesNotExist", &[]), false),
            (expression("e2e-framework", "Exists", &[]), true),
            (json!({"namespaceSelector": {"matchLabels": {"istio-injection": "enabled"}}}), false),
            (json!({"objectSelector": {"matchLabels": {"inject": "yes"}}}), false),
            (rule("*", "*", "*"), true),
            (rule("", "namespaces", "CREATE"), true),
            (rule("apps", "deployments", "CREATE"), false),
            (rule("", "pods", "DELETE"), false),
        ] {
            assert_eq!(is_blocking(change.clone()), expected, "{change}");
        }
    }
}
