//! Tracks replacements of a cluster's credentials, and advises the user how to log in again.

use std::path::Path;

use super::kubeconfig::SelectedContext;

/// How many times a connection's credentials have been replaced so far, and how the last replacement happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CredentialReplacements {
    /// How often credentials were replaced after they had stopped working. Timely renewals are not counted.
    pub replacements: u32,
    /// Whether an exec plugin provided the last replacement without an interactive login. If so, other clients can also
    /// renew their credentials unattended.
    pub last_was_automatic: bool,
}

/// Advice for the user when the credentials are rejected.
pub(super) fn login_advice(selected: &SelectedContext) -> String {
    let user = selected.user();
    let command = user.exec.and_then(|exec| exec.command).unwrap_or_default();
    let program = Path::new(&command).file_name().unwrap_or_default().to_string_lossy();
    if let Some(file) = user.token_file.filter(|file| !file.is_empty()) {
        return format!("write a new token to {file}");
    }
    match &*program {
        "" => {
            let files: Vec<_> = selected.files.iter().map(|file| file.to_string_lossy()).collect();
            format!("write new credentials to {}", files.join(" or "))
        }
        "aws" | "aws-iam-authenticator" => {
            "log in again, for example with `aws sso login`".to_owned()
        }
        "gke-gcloud-auth-plugin" => "log in again, for example with `gcloud auth login`".to_owned(),
        "kubelogin" => "log in again, for example with `az login` on AKS".to_owned(),
        other => format!("log in again, so that `{other}` gets new credentials"),
    }
}
