//! Lists the environment variables that Kubernetes' suite must not inherit. Its specs expect kubectl and client-go to
//! have default settings, as in the official image.
//!
//! All other variables are inherited, because exec plugins and proxies may need them. For example, plugins keep their
//! tokens under `HOME` and `KUBECACHEDIR`, and users set the registry mirror and SSH variables specifically for the
//! suite.

use std::ffi::OsStr;

/// A kuberc without preferences, which replaces the user's. With `KUBERC=off`, kubectl would refuse the flag
/// `--kuberc`, which some specs use.
pub const EMPTY_KUBERC: &str = "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\n";

/// Feature gates and settings of kubectl and client-go, Gomega's default timeouts, and the language.
const PERSONAL_PREFIXES: [&str; 5] =
    ["KUBECTL_", "KUBE_FEATURE_", "KUBE_CLIENT_BACKOFF_", "GOMEGA_", "LC_"];

const PERSONAL_VARIABLES: [&str; 7] = [
    "KUBERC",
    "KUBERNETES_MASTER",
    "KUBE_CACHE_MUTATION_DETECTOR",
    "KUBE_PATCH_CONVERSION_DETECTOR",
    "KUBE_WATCHLIST_INCONSISTENCY_DETECTOR",
    "LANG",
    "LANGUAGE",
];

/// Whether an environment variable is a personal setting that Kubernetes' suite must not inherit.
pub fn is_user_preference_var(variable: &OsStr) -> bool {
    let name = variable.to_string_lossy();
    PERSONAL_VARIABLES.contains(&&*name)
        || PERSONAL_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
