//! Registry credentials for image pull Secrets.

use std::fmt;

use serde_json::{Value, json};

/// The Secret's data key, which is also the file name in a volume.
pub(crate) const DOCKER_CONFIG_KEY: &str = ".dockerconfigjson";

/// The content of a file with `auths`, as `docker login` writes it.
#[derive(Clone, PartialEq, Eq)]
pub struct PullSecret(String);

impl PullSecret {
    /// Reads a Docker configuration; `None` if it has no `auths`.
    pub fn parse(text: &str) -> Option<Self> {
        let config: Value = serde_json::from_str(text).ok()?;
        // The rest of the file must not be sent to a cluster.
        let auths = config.get("auths")?.as_object()?;
        Some(Self(json!({"auths": auths}).to_string()))
    }

    /// A Secret with this metadata.
    pub(crate) fn manifest(&self, metadata: &Value) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "type": "kubernetes.io/dockerconfigjson",
            "stringData": {DOCKER_CONFIG_KEY: self.0},
        })
    }
}

impl fmt::Debug for PullSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PullSecret").finish_non_exhaustive()
    }
}
