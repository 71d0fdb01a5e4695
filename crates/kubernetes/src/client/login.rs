//! How the credentials of a cluster were replaced, and how its user logs in again.

use std::path::Path;

use super::kubeconfig::SelectedContext;

/// The login of a connection at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CredentialReplacements {
    /// How often credentials that did not work any more were replaced. A renewal in time does not count.
    pub replacements: u32,
    /// Whether the last replacement came from an exec plugin without the user's help. Other clients can then do the same.
    pub is_automatic: bool,
}

/// What the user can do about refused credentials.
pub(super) fn login_advice(selected: &SelectedContext) -> String {
    let user = selected.user();
    let command = user.exec.and_then(|exec| exec.command).unwrap_or_default();
    let program = Path::new(&command).file_name().unwrap_or_default().to_string_lossy();
    if let Some(file) = user.token_file.filter(|file| !file.is_empty()) {
        return format!("write a new token to {file}");
    }
    match &*program {
        "" => {
            let files = Vec::from_iter(selected.files.iter().map(|file| file.to_string_lossy()));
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
