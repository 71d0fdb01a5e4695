//! Records which cached discoveries may stand in for a start of the suite.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{CacheKey, FORMAT, MAX_ENTRIES};

/// What a shell changes by itself from one command to the next.
const SHELL_VARIABLES: [&str; 3] = ["_", "OLDPWD", "SHLVL"];

/// Metadata shared by discoveries that differ only in their seed and filters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::discover) struct SeedInfo {
    pub(super) format: u32,
    /// The key of the newest discovery that listed the suite's specs, rather than deriving them from another entry.
    #[serde(rename = "found")]
    latest_key: String,
    /// Whether the spec order for another seed can be computed; `None` until that has been tested.
    #[serde(rename = "computable")]
    pub(in crate::discover) is_order_computable: Option<bool>,
    /// Whether the specs were listed without running any node of the suite. Absent in files of earlier versions.
    #[serde(default)]
    #[serde(rename = "quiet")]
    pub(in crate::discover) ran_no_nodes: bool,
    /// The [`environment_digest`] in which the suite has listed or confirmed the discoveries of `confirmed_keys`.
    #[serde(default)]
    confirmed_in: String,
    #[serde(default)]
    confirmed_keys: Vec<String>,
}

/// A digest of the variables that a suite inherits.
fn environment_digest(variables: impl Iterator<Item = (OsString, OsString)>) -> String {
    let is_setting = |name: &OsString| !SHELL_VARIABLES.iter().any(|ignored| name == ignored);
    let mut variables: Vec<_> = variables.filter(|(name, _)| is_setting(name)).collect();
    variables.sort();
    let mut digest = Sha256::new();
    for (name, value) in variables {
        digest.update([name.as_bytes(), b"=", value.as_bytes(), b"\0"].concat());
    }
    hex::encode(digest.finalize())
}

impl SeedInfo {
    /// The metadata after the suite has listed its specs.
    pub(super) fn new(
        latest_key: &CacheKey,
        is_order_computable: Option<bool>,
        ran_no_nodes: bool,
    ) -> Self {
        Self {
            format: FORMAT,
            latest_key: latest_key.0.clone(),
            is_order_computable,
            ran_no_nodes,
            confirmed_in: environment_digest(std::env::vars_os()),
            confirmed_keys: vec![latest_key.0.clone()],
        }
    }

    /// The key of the newest discovery that listed the suite's specs.
    pub(in crate::discover) fn latest_key(&self) -> CacheKey {
        CacheKey(self.latest_key.clone())
    }

    /// Whether the suite has listed or confirmed this discovery with the variables that it would inherit now.
    pub(in crate::discover) fn is_confirmed(&self, key: &CacheKey) -> bool {
        self.confirmed_keys.contains(&key.0)
            && self.confirmed_in == environment_digest(std::env::vars_os())
    }

    /// Records that this discovery is right for the current variables.
    pub(in crate::discover) fn confirm(&mut self, key: &CacheKey) {
        let environment = environment_digest(std::env::vars_os());
        if self.confirmed_in != environment {
            self.confirmed_in = environment;
            self.confirmed_keys.clear();
        }
        self.confirmed_keys.retain(|confirmed| *confirmed != key.0);
        self.confirmed_keys.insert(0, key.0.clone());
        self.confirmed_keys.truncate(MAX_ENTRIES);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_discovery_from_another_environment_is_not_confirmed_by_a_later_one() {
        let [first, second] = ["a", "b"].map(|key| CacheKey(key.to_owned()));
        let mut info = SeedInfo {
            format: FORMAT,
            latest_key: first.0.clone(),
            is_order_computable: None,
            ran_no_nodes: true,
            confirmed_in: "other variables".to_owned(),
            confirmed_keys: vec![first.0.clone()],
        };
        assert!(!info.is_confirmed(&first));
        info.confirm(&second);
        assert_eq!([info.is_confirmed(&first), info.is_confirmed(&second)], [false, true]);
    }

    #[test]
    fn only_what_a_shell_changes_by_itself_leaves_the_environment_the_same() {
        let with = |name: &str| environment_digest([(name.into(), "/tmp".into())].into_iter());
        let empty = environment_digest(std::iter::empty());
        assert_eq!(with("OLDPWD"), empty);
        assert_ne!(with("KUBE_TEST_REPO_LIST"), empty);
    }
}
