//! Recognises the namespaces, node labels, taints, and finalizers of Kubernetes' e2e specs by their names. A name that
//! is only similar may belong to a user.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::owner::is_test_binary;
use super::state::{E2E_RUN_LABEL, name_and_origin};
use crate::leftovers::mark::SuiteMark;

/// The label of a spec's first namespace. Its value is the prefix of the namespace's name.
const E2E_FRAMEWORK_LABEL: &str = "e2e-framework";

/// The key prefix of most labels and taints that specs add to nodes.
const KEY_PREFIX: &str = "kubernetes.io/e2e-";

/// The suffixes after [`KEY_PREFIX`] of the keys that have no random part.
const FIXED_KEYS: [&str; 5] =
    ["evict-taint-key", "node-topologyKey", "pts-filter", "pts-preemption", "pts-score"];

/// The text between [`KEY_PREFIX`] and the UUID, in keys that end with one.
const UUID_KEY_INFIXES: [&str; 5] =
    ["", "label-key-", "taint-key-", "taint-key-001-", "taint-key-002-"];

const UUID_GROUP_LENGTHS: [usize; 5] = [8, 4, 4, 4, 12];

/// Finalizers that specs add and remove themselves, besides those of the domain `e2e.example.com`.
const FINALIZERS: [&str; 3] =
    ["e2e-test/dont-delete-me", "example.com/test-finalizer", "test/finalizer"];

/// Whether a text is a UUID as the framework writes them.
pub(super) fn is_uuid(text: &str) -> bool {
    has_hex_groups(text, &UUID_GROUP_LENGTHS)
}

fn has_hex_groups(text: &str, lengths: &[usize]) -> bool {
    text.split('-').map(str::len).eq(lengths.iter().copied())
        && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
}

/// Whether a namespace was certainly created for a spec. The `e2e-run` label alone is not enough, as anyone can set it.
pub(crate) fn is_spec_namespace(metadata: &ObjectMeta) -> bool {
    let label = |key: &str| metadata.labels.as_ref()?.get(key).map(String::as_str);
    let Some(id) = label(E2E_RUN_LABEL) else { return false };
    let (name, object) = name_and_origin(metadata);
    let creator = object.creator.unwrap_or_default();
    let is_generated = name.rsplit_once('-').is_some_and(|(base, number)| {
        label(E2E_FRAMEWORK_LABEL) == Some(base) && number.parse::<u16>().is_ok()
    });
    SuiteMark::from_field_manager(&creator).is_some()
        || (is_uuid(id) && (is_generated || is_test_binary(&creator)))
}

/// Whether the key of a node's label or taint looks like those of specs.
pub(crate) fn has_e2e_key_prefix(key: &str) -> bool {
    key.starts_with(KEY_PREFIX)
}

/// Whether a spec certainly added this label or taint key to a node. A known key counts whoever wrote it, because some
/// specs write through kubectl. Any other key with [`KEY_PREFIX`] counts only if its field manager `owner` is a test
/// binary or is unknown.
pub(crate) fn is_key_added_by_spec(key: &str, owner: Option<&str>) -> bool {
    let Some(suffix) = key.strip_prefix(KEY_PREFIX) else { return false };
    let truncated_uuid = suffix.strip_prefix("scheduling-priorities-");
    FIXED_KEYS.contains(&suffix)
        || UUID_KEY_INFIXES.iter().any(|infix| suffix.strip_prefix(infix).is_some_and(is_uuid))
        || truncated_uuid.is_some_and(|id| has_hex_groups(id, &UUID_GROUP_LENGTHS[..4]))
        || owner.is_none_or(is_test_binary)
}

/// Whether a spec added this finalizer. No controller removes such a finalizer if the spec is killed.
pub(super) fn is_spec_finalizer(finalizer: &str) -> bool {
    FINALIZERS.contains(&finalizer) || finalizer.starts_with("e2e.example.com/")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "0b9c6a3e-5f1d-4c7a-9e2b-7d8f1a2b3c4d";

    #[test]
    fn keys_that_only_look_like_those_of_specs_are_not_theirs() {
        let kubectl = Some("kubectl-taint");
        for rest in [
            ID.to_owned(),
            format!("taint-key-001-{ID}"),
            format!("scheduling-priorities-{}", &ID[..23]),
            "evict-taint-key".to_owned(),
        ] {
            assert!(is_key_added_by_spec(&format!("kubernetes.io/e2e-{rest}"), kubectl), "{rest}");
        }
        for key in ["e2e-only", "example.com/e2e-pool", "kubernetes.io/e2e-pool"] {
            assert!(!is_key_added_by_spec(key, kubectl), "{key}");
        }
        assert!(is_key_added_by_spec("kubernetes.io/e2e-of-a-later-release", Some("e2e.test")));
    }

    #[test]
    fn finalizers_of_other_example_domains_may_have_a_controller() {
        for (finalizer, of_spec) in [
            ("example.com/test-finalizer", true),
            ("e2e.example.com/finalizer", true),
            ("cache.example.com/finalizer", false),
            ("example.com/backup", false),
            ("kubernetes", false),
        ] {
            assert_eq!(is_spec_finalizer(finalizer), of_spec, "{finalizer}");
        }
    }
}
