//! Reads the registry credentials that `docker login` and `podman login` store.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential_from_reader};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::files::read_small_file;

/// How long a credential helper may take. It may ask the user for a password.
const HELPER_TIMEOUT: Duration = Duration::from_secs(60);

const NO_LOGIN_NOTE: &str = " without a login";
const UNREADABLE_NOTE: &str = " (the stored login cannot be read)";

/// A name and a password.
pub(super) struct Login {
    /// `user:password` in base64, for Basic authentication.
    pub(super) encoded: String,
    pub(super) password: String,
}

/// The stored logins for one registry. Requests are anonymous if no login applies.
pub(super) struct Logins {
    /// Logins by repository path prefix. Podman can store a different login for each prefix. The key `""` covers the
    /// whole registry.
    by_path: BTreeMap<String, Login>,
    /// Explains a missing login in error messages.
    pub(super) missing_login_note: &'static str,
}

impl Logins {
    pub(super) async fn find(files: &[PathBuf], host: &str) -> Self {
        let files = files.to_owned();
        let host = host.to_owned();
        let lookup = tokio::task::spawn_blocking(move || Self::read(&files, &host));
        let problem = " (the credential helper does not answer)";
        match tokio::time::timeout(HELPER_TIMEOUT, lookup).await {
            Ok(Ok(lookup)) => lookup,
            _ => Self { by_path: BTreeMap::new(), missing_login_note: problem },
        }
    }

    /// The login whose path is the longest prefix of `repository`.
    pub(super) fn for_repository(&self, repository: &str) -> Option<&Login> {
        let parents = repository.rmatch_indices('/').map(|(end, _)| &repository[..end]);
        [repository].into_iter().chain(parents).chain([""]).find_map(|path| self.by_path.get(path))
    }

    fn read(files: &[PathBuf], host: &str) -> Self {
        #[derive(Default, Deserialize)]
        struct Keys {
            auths: BTreeMap<String, IgnoredAny>,
        }
        let registry_keys = match host {
            // Docker and Podman store the Docker Hub login under different keys.
            "docker.io" | "index.docker.io" => vec!["https://index.docker.io/v1/", "docker.io"],
            other => vec![other],
        };
        let mut logins = Self { by_path: BTreeMap::new(), missing_login_note: NO_LOGIN_NOTE };
        for file in files {
            let bytes = match read_small_file(file) {
                Ok(bytes) => bytes,
                Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
                    logins.missing_login_note = UNREADABLE_NOTE;
                    continue;
                }
                Err(_) => continue,
            };
            let keys: Keys = serde_json::from_slice(&bytes).unwrap_or_default();
            let repository_keys = keys
                .auths
                .keys()
                .filter_map(|key| Some((key.as_str(), key.strip_prefix(host)?.strip_prefix('/')?)));
            for (key, path) in registry_keys.iter().map(|name| (*name, "")).chain(repository_keys) {
                if !logins.by_path.contains_key(path) {
                    logins.add(path, get_credential_from_reader(&*bytes, key));
                }
            }
        }
        logins
    }

    /// Records a login, or else a fixed note on why there is none. The error's own text is not used, because it may
    /// quote a password from the credential helper's output.
    fn add(&mut self, path: &str, credential: Result<DockerCredential, CredentialRetrievalError>) {
        use CredentialRetrievalError as E;
        self.missing_login_note = match credential {
            Ok(DockerCredential::UsernamePassword(user, password)) => {
                let encoded = STANDARD.encode(format!("{user}:{password}"));
                self.by_path.insert(path.to_owned(), Login { encoded, password });
                return;
            }
            Ok(DockerCredential::IdentityToken(_)) => {
                " (the stored login is an identity token, which is not supported: log in with a name and a password)"
            }
            Err(E::HelperCommunicationError) => " (the credential helper cannot be started)",
            // Helpers also fail when they have no login.
            Err(E::HelperFailure { .. } | E::NoCredentialConfigured) => return,
            Err(_) => UNREADABLE_NOTE,
        };
    }
}
