//! A client for OCI container registries.

mod access;
mod download;
mod failure;
mod host;
mod http;
mod login;
mod push;
mod session;
mod tls;
pub(crate) mod web;

use std::time::Duration;

use oci_spec::distribution::Reference;
use reqwest::header::{ACCEPT, HeaderName};
use reqwest::{Method, RequestBuilder};
use serde::Deserialize;
use sha2::{Digest as _, Sha512};
use tokio::time::timeout;

use crate::error::ImageError;
use crate::limits::MAX_JSON_BYTES;
use crate::manifest::{DOCKER_IMAGE, DOCKER_INDEX, Digest, Manifest, OCI_IMAGE, OCI_INDEX};
pub use access::RegistryAccess;
use failure::{FailureKind, RegistryFailure, RetryState};
use http::{header_text, read_body};
use session::{Session, TokenScope};

/// How long a registry may be silent.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Retry delays of at least this length are logged.
const LONG_PAUSE: Duration = Duration::from_secs(5);

/// The page size and the page limit for listing tags.
const TAGS_PER_PAGE: usize = 1000;
const MAX_TAG_PAGES: usize = 20;

/// The size limit for one page of tags. It is large, because some registries send all tags in one response, along with
/// their manifests.
const MAX_TAG_LIST_BYTES: u64 = 16 << 20;

/// A connection to a registry, with the user's credentials.
pub(crate) struct Registry {
    session: Session,
}

impl Registry {
    /// Connects to the registry of an image.
    pub(crate) async fn open(
        access: &RegistryAccess,
        image: &Reference,
    ) -> Result<Self, ImageError> {
        let registry = Self { session: Session::new(access, image.registry())? };
        let connected = registry.with_retries(|| registry.session.base_url()).await.map(drop);
        connected.map_err(|failure| registry.to_image_error(image, failure))?;
        // Load the credentials now, because a credential helper may take longer than a request's timeout.
        registry.session.logins().await;
        Ok(registry)
    }

    /// Reads a manifest, by tag or by digest.
    pub(crate) async fn manifest(&self, image: &Reference) -> Result<Option<Manifest>, ImageError> {
        let types = [OCI_INDEX, DOCKER_INDEX, OCI_IMAGE, DOCKER_IMAGE].join(", ");
        let customize = |request: RequestBuilder| request.header(ACCEPT, &types);
        let path = manifest_path(image);
        let scope = TokenScope::Pull(image.repository());
        let pull = || async {
            let response = self.session.send(Method::GET, &path, scope, &customize).await?;
            let digest_header =
                header_text(&response, HeaderName::from_static("docker-content-digest"));
            Ok((digest_header.map(str::to_owned), read_body(response, MAX_JSON_BYTES).await?))
        };
        let Some((digest_header, bytes)) =
            self.none_if_not_found(image, self.with_retries(pull).await)?
        else {
            return Ok(None);
        };
        if let Some(expected) = image.digest().or(digest_header.as_deref()) {
            let actual = if expected.starts_with("sha512:") {
                format!("sha512:{}", hex::encode(Sha512::digest(&bytes)))
            } else {
                Digest::from_content(&bytes).to_string()
            };
            if actual != expected {
                let what = image.whole();
                let expected = expected.to_owned();
                return Err(ImageError::Digest { what, expected, found: actual });
            }
        }
        Manifest::parse(&image.whole(), bytes).map(Some)
    }

    /// Lists an image's tags. Empty if the registry does not have the repository.
    pub(crate) async fn tags(&self, image: &Reference) -> Result<Vec<String>, ImageError> {
        #[derive(Deserialize)]
        struct Page {
            tags: Option<Vec<String>>,
        }
        let path = format!("{}/tags/list?n={TAGS_PER_PAGE}", image.repository());
        let scope = TokenScope::Pull(image.repository());
        let mut all_tags: Vec<String> = Vec::new();
        for _ in 0..MAX_TAG_PAGES {
            let last: Vec<_> =
                all_tags.last().map(|last| ("last", last.clone())).into_iter().collect();
            let customize = |request: RequestBuilder| request.query(&last);
            let list = || async {
                let response = self.session.send(Method::GET, &path, scope, &customize).await?;
                let page =
                    serde_json::from_slice::<Page>(&read_body(response, MAX_TAG_LIST_BYTES).await?);
                page.map_err(|_| {
                    RegistryFailure::new(FailureKind::Other, "expected a list of tags")
                })
            };
            let page = self.none_if_not_found(image, self.with_retries(list).await)?;
            let tags = page.and_then(|page| page.tags).unwrap_or_default();
            // An oversized page is the last one too: that registry ignores paging, and would send the same tags again.
            let is_last = tags.len() != TAGS_PER_PAGE;
            all_tags.extend(tags);
            if is_last {
                break;
            }
        }
        Ok(all_tags)
    }

    /// Whether the registry has a blob that this user can pull.
    pub(crate) async fn can_pull_blob(
        &self,
        image: &Reference,
        blob: &Digest,
    ) -> Result<bool, ImageError> {
        self.has_blob(image, blob, TokenScope::Pull(image.repository())).await
    }

    async fn has_blob(
        &self,
        image: &Reference,
        blob: &Digest,
        scope: TokenScope<'_>,
    ) -> Result<bool, ImageError> {
        let path = blob_path(image, blob);
        let plain = |request: RequestBuilder| request;
        match self.with_retries(|| self.session.send(Method::HEAD, &path, scope, &plain)).await {
            Ok(_) => Ok(true),
            Err(failure) => match failure.kind {
                // Treat a denied request as a missing blob. A HEAD response has no body with the reason, so the request
                // that follows gives a better error.
                FailureKind::NotFound
                | FailureKind::Unauthorized
                | FailureKind::Blocked
                | FailureKind::Other => Ok(false),
                _ => Err(self.to_image_error(image, failure)),
            },
        }
    }

    /// Retries `call` until it succeeds, or further retries are pointless.
    async fn with_retries<T, F>(&self, call: impl Fn() -> F) -> Result<T, RegistryFailure>
    where
        F: Future<Output = Result<T, RegistryFailure>>,
    {
        let mut retry_state = RetryState::default();
        loop {
            match timeout(RESPONSE_TIMEOUT, call()).await {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(failure)) => self.back_off(&mut retry_state, failure).await?,
                Err(_) => {
                    self.back_off(
                        &mut retry_state,
                        RegistryFailure::timed_out(FailureKind::Timeout, RESPONSE_TIMEOUT),
                    )
                    .await?
                }
            }
        }
    }

    /// Sleeps until the next retry, or returns `failure` if none is left.
    async fn back_off(
        &self,
        retry_state: &mut RetryState,
        failure: RegistryFailure,
    ) -> Result<(), RegistryFailure> {
        let Some(pause) = retry_state.next_retry_delay(failure.kind) else { return Err(failure) };
        if pause >= LONG_PAUSE {
            let host = &self.session.host;
            let seconds = pause.as_secs();
            tracing::warn!("waiting {seconds} s for the registry {host}: {}", failure.message);
        }
        (self.session.access.sleep)(pause).await;
        Ok(())
    }

    /// Maps a 404 to `None`.
    fn none_if_not_found<T>(
        &self,
        image: &Reference,
        response: Result<T, RegistryFailure>,
    ) -> Result<Option<T>, ImageError> {
        match response {
            Ok(response) => Ok(Some(response)),
            Err(failure) if failure.kind == FailureKind::NotFound => Ok(None),
            Err(failure) => Err(self.to_image_error(image, failure)),
        }
    }

    fn to_image_error(
        &self,
        image: &Reference,
        RegistryFailure { kind, message: why }: RegistryFailure,
    ) -> ImageError {
        let login_note = self.session.missing_login_note(image.repository());
        let registry = self.session.host.clone();
        let image = image.whole();
        match kind {
            FailureKind::Unreachable | FailureKind::Timeout => {
                ImageError::Unreachable { registry, why, is_tls_failure: false }
            }
            FailureKind::Untrusted | FailureKind::NoTls => {
                ImageError::Unreachable { registry, why, is_tls_failure: true }
            }
            FailureKind::Unauthorized => {
                ImageError::Refused { registry, image, login: format!("{login_note}: {why}") }
            }
            FailureKind::Blocked => ImageError::Blocked { registry, image, why },
            FailureKind::NotFound
            | FailureKind::Throttled(_)
            | FailureKind::ServerError
            | FailureKind::Disconnected
            | FailureKind::Other => ImageError::Registry { registry, image, why },
        }
    }
}

fn manifest_path(image: &Reference) -> String {
    let name = image.digest().or(image.tag()).unwrap_or("latest");
    format!("{}/manifests/{name}", image.repository())
}

fn blob_path(image: &Reference, blob: &Digest) -> String {
    format!("{}/blobs/{blob}", image.repository())
}
