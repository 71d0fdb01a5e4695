//! Finds the secrets among the variables that a suite inherits from Multibeam's environment.
//!
//! Nobody chose these variables for the run, and many only sound secret, such as `BUILDKITE_STEP_KEY=conformance`.
//! Redacting such a value would garble the log. So unless the name leaves no doubt, the value must look the part too.

use std::sync::LazyLock;

use super::forms::{could_occur_by_chance, secret_parts};
use super::{
    has_mixed_case_and_digits, is_base64, is_secret, names_a_secret, split_name_into_words,
};

/// The length from which a value is too specific to garble a log.
const MIN_SPECIFIC_LEN: usize = 12;

/// A name that ends in one of these words says where or how to log in.
const ADDRESS_SUFFIXES: [&str; 8] =
    ["sock", "host", "port", "addr", "address", "user", "username", "method"];

/// The secrets in the environment of this process, which suites and credential plugins inherit.
pub static INHERITED_SECRETS: LazyLock<InheritedSecrets> = LazyLock::new(|| {
    let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
    InheritedSecrets::from_variables(
        std::env::vars_os().map(|(name, value)| (text(name), text(value))),
    )
});

/// The secret values of an environment.
#[derive(Default)]
pub struct InheritedSecrets {
    /// Passwords, tokens, and keys.
    pub certain: Vec<String>,
    /// Values that might be secrets, and that are safe to redact.
    pub doubtful: Vec<String>,
}

impl InheritedSecrets {
    /// Examines variables, each a name and a value.
    pub fn from_variables(variables: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut secrets = Self::default();
        for (name, value) in variables {
            let words = split_name_into_words(&name);
            // The path of a webhook is its secret.
            let is_plain_url = value.contains("://") && !name.to_lowercase().contains("hook");
            let is_address = is_plain_url
                || words.last().is_some_and(|last| ADDRESS_SUFFIXES.contains(&&**last));
            secrets.certain.extend(password_before_host(&value).map(str::to_owned));
            let is_of_the_shell =
                ["PWD", "OLDPWD"].contains(&&*name) || name.starts_with("BASH_FUNC_");
            if is_of_the_shell || !is_secret(if is_address { "" } else { &name }, &value) {
                continue;
            }
            let is_path = value.starts_with('/') && could_occur_by_chance(&value);
            if names_a_secret(&name) && !is_address && !is_path || has_password(&value) {
                secrets.certain.push(value);
            } else {
                // A redactor splits each value again.
                let is_specific =
                    |part: &String| !secret_parts(part).iter().any(|part| is_commonplace(part));
                secrets.doubtful.extend(secret_parts(&value).into_iter().filter(is_specific));
            }
        }
        secrets
    }

    /// Whether a text has one of the secrets, as `--provider=$CLOUD_API_TOKEN` does.
    pub(super) fn are_in(&self, text: &str) -> bool {
        self.certain.iter().any(|secret| text.contains(secret) && !is_commonplace(secret))
    }

    /// All values to redact.
    pub fn all(&self) -> Vec<String> {
        [&self.certain[..], &self.doubtful].concat()
    }
}

/// The password in `USER:PASSWORD@HOST`, a URL without its scheme. `NAME:TAG@sha256:…` is an image.
fn password_before_host(value: &str) -> Option<&str> {
    let (login, host) = value.rsplit_once('@')?;
    let is_login = !login.contains(['/', ' ']) && !host.starts_with("sha256:");
    login.split_once(':').map(|(_, password)| password).filter(|_| is_login)
}

/// Whether a value has a private key, or a password in a URL or a connection string.
fn has_password(value: &str) -> bool {
    let logins = value.split("://").skip(1).filter_map(|url| Some(url.split_once('@')?.0));
    value.contains("PRIVATE KEY-----")
        || value.to_ascii_lowercase().contains("password=")
        || logins.filter_map(|login| login.split_once(':')).any(|(user, rest)| {
            !user.contains(['/', ' '])
                && rest.split('/').next().is_none_or(|port| port.parse::<u16>().is_err())
        })
}

/// Whether harmless text may well have this value: words, a short name, a version, an address, or a path.
fn is_commonplace(value: &str) -> bool {
    let major = value.trim_start_matches('v').split_once('.').map(|(major, _)| major);
    could_occur_by_chance(value)
        || value.len() < MIN_SPECIFIC_LEN && !has_mixed_case_and_digits(value)
        || major.is_some_and(|major| major.parse::<u8>().is_ok())
        || ["/", "./", "../", "~/"].iter().any(|start| value.starts_with(start))
            && !is_base64(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::Redactor;

    fn redacted(name: &str, value: &str, text: &str) -> String {
        let secrets = InheritedSecrets::from_variables([(name.to_owned(), value.to_owned())]);
        Redactor::of_values(secrets.all()).redact(text).into_owned()
    }

    #[test]
    fn the_secrets_of_ci_jobs_are_found() {
        for (name, value, printed) in [
            ("CLOUD_API_TOKEN", "secret-of-the-ci-job", "secret-of-the-ci-job"),
            ("DB_PASSWORD", "postgres", "postgres"),
            ("DB_PASSWORD_PROD", "xK9q", "xK9q"),
            (
                "AWS_SECRET_ACCESS_KEY",
                "/ZZhB1cK9vNw0PLm2RtY8eXa4Gd=",
                "/ZZhB1cK9vNw0PLm2RtY8eXa4Gd=",
            ),
            ("LICENSE_KEY", "ABCD-1234-EFGH", "ABCD-1234-EFGH"),
            ("HTTPS_PROXY", "http://me:swordfish@proxy:3128", "swordfish"),
            ("DATABASE_HOST", "postgres://me:swordfish@db", "swordfish"),
            ("GOVC_URL", "me:swordfish@vc.local", "swordfish"),
            ("AUTH_URL", "https://me:swordfish@login", "swordfish"),
            ("JAVA_OPTS", "-Xmx1g -Ddb.password=swordfish", "swordfish"),
            (
                "DOCKER_AUTH_CONFIG",
                r#"{"auths":{"a":{"auth":"bWU6dzRLcjl4VDJtUXo3"}}}"#,
                "w4Kr9xT2mQz7",
            ),
            ("ANYTHING", "ghp_0123456789abcdefghij", "ghp_0123456789abcdefghij"),
        ] {
            assert_eq!(
                redacted(name, value, &format!("a {printed} b")),
                "a [redacted] b",
                "{name}"
            );
        }
    }

    #[test]
    fn harmless_variables_garble_nothing() {
        for (name, value) in [
            ("SSH_AUTH_SOCK", "/tmp/ssh-XXXXk3Zq9/agent.4711"),
            ("PWD", "/Users/Bob/GO/K8S/E2E1abc"),
            ("BUILDKITE_STEP_KEY", "conformance"),
            ("CACHE_KEY", "v1.33.1-eks-1a2b"),
            ("bamboo_planKey", "K8S-E2E"),
            ("VAULT_AUTH_METHOD", "kubernetes"),
            ("SECRET_STORE", "kube-system"),
            ("MAX_TOKENS", "4096"),
            ("WEBHOOK_SERVICE_HOST", "10.96.0.1"),
            ("WEBHOOK_PORT", "tcp://10.96.0.1:443"),
            ("DB_PASSWORD", "/run/secrets/db"),
            ("GOOGLE_APPLICATION_CREDENTIALS", "key.json"),
            ("OS_AUTH_URL", "https://keystone.example:5000/v3"),
            ("TOKEN_ENDPOINT", "https://login.example/token"),
            ("IMAGE", "busybox:stable@sha256:0123"),
            ("DOCKER_HOST", "ssh://kubernetes@node"),
            ("IMAGE", "docker://registry:5000/a@sha256:0123"),
            ("JOB_SPEC", r#"{"job":"e2e","gcs_credentials_secret":"service-account"}"#),
            ("CI_COMMIT_MESSAGE", "token: refresh\n\nKubernetes"),
        ] {
            let words = "kubernetes service-account Kubernetes refresh";
            assert_eq!(redacted(name, value, words), words, "{name}");
            if !value.contains('\n') {
                assert_eq!(redacted(name, value, value), value, "{name}");
            }
        }
    }
}
