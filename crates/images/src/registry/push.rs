//! Pushes blobs and manifests to a registry.

use std::io::{self, Read as _};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, stream};
use multibeam_text::with_hint;
use oci_spec::distribution::Reference;
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue};
use reqwest::{Body, Method, RequestBuilder, StatusCode};
use tokio::time::{Instant, interval};

use super::failure::{FailureKind, RegistryFailure, RetryState};
use super::http::location_url;
use super::session::TokenScope;
use super::{Registry, manifest_path};
use crate::error::ImageError;
use crate::files::FileSlice;
use crate::manifest::{Digest, Manifest};

/// How long an upload may make no progress. This includes the time that the registry takes to verify the complete blob.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);

const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// How much of a blob is read at once.
const CHUNK_BYTES: usize = 256 << 10;

impl Registry {
    /// Whether the destination repository already has a blob.
    pub(crate) async fn has_pushed_blob(
        &self,
        image: &Reference,
        blob: &Digest,
    ) -> Result<bool, ImageError> {
        self.has_blob(image, blob, TokenScope::Push(image.repository())).await
    }

    /// Mounts a blob from another repository of the registry. Not every registry and login allows this.
    pub(crate) async fn mount(&self, image: &Reference, from: &Reference, blob: &Digest) -> bool {
        let to = image.repository();
        let from = from.repository();
        let path = format!("{to}/blobs/uploads/?mount={blob}&from={from}");
        let mount =
            self.session.send(Method::POST, &path, TokenScope::Mount(to, from), &with_empty_body);
        let result = tokio::time::timeout(STALL_TIMEOUT, mount).await;
        matches!(result, Ok(Ok(response)) if response.status() == StatusCode::CREATED)
    }

    /// Uploads a blob. `on_bytes` receives the number of bytes sent.
    pub(crate) async fn upload(
        &self,
        image: &Reference,
        digest: &Digest,
        blob: &FileSlice,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        let mut retry_state = RetryState::default();
        loop {
            let sent = Arc::new(AtomicU64::new(0));
            let push = self.send_blob(image.repository(), digest, blob, &sent);
            let Err(failure) = with_stall_timeout(push, &sent, on_bytes).await.flatten() else {
                return Ok(());
            };
            self.back_off(&mut retry_state, failure)
                .await
                .map_err(|failure| self.push_error(image, failure))?;
        }
    }

    /// Sends a manifest under the tag or digest of its image.
    pub(crate) async fn put_manifest(
        &self,
        image: &Reference,
        manifest: &Manifest,
    ) -> Result<(), ImageError> {
        let kind = HeaderValue::from_str(&manifest.media_type)
            .map_err(|error| ImageError::malformed(image.whole(), error))?;
        let customize = |request: RequestBuilder| {
            request.header(CONTENT_TYPE, &kind).body(manifest.bytes.clone())
        };
        let path = manifest_path(image);
        let scope = TokenScope::Push(image.repository());
        let result =
            self.with_retries(|| self.session.send(Method::PUT, &path, scope, &customize)).await;
        result.map(drop).map_err(|mut failure| {
            // Docker's own registry rejects foreign layers with status 500.
            if matches!(failure.kind, FailureKind::Other | FailureKind::ServerError) && manifest.has_foreign_layers() {
                failure.kind = FailureKind::Other;
                let hint = "it may not allow foreign layers, which images for Windows have; allow their URLs there, or \
                            leave those images out with `--platform linux/amd64`";
                failure.message = with_hint(&failure.message, hint);
            }
            self.push_error(image, failure)
        })
    }

    async fn send_blob(
        &self,
        repository: &str,
        digest: &Digest,
        blob: &FileSlice,
        sent: &Arc<AtomicU64>,
    ) -> Result<(), RegistryFailure> {
        let path = format!("{repository}/blobs/uploads/");
        let scope = TokenScope::Push(repository);
        let response = self.session.send(Method::POST, &path, scope, &with_empty_body).await?;
        let mut upload_url = location_url(&response).ok_or_else(|| {
            RegistryFailure::new(FailureKind::Other, "it returned no upload location")
        })?;
        upload_url.query_pairs_mut().append_pair("digest", digest.as_str());
        let customize = |request: RequestBuilder| {
            sent.store(0, Ordering::Relaxed);
            request
                .header(CONTENT_TYPE, "application/octet-stream")
                .header(CONTENT_LENGTH, blob.len())
                .body(Body::wrap_stream(body(blob, Arc::clone(sent))))
        };
        self.session.send(Method::PUT, upload_url.as_str(), scope, &customize).await.map(drop)
    }

    /// Converts a failed push into an error. A 404 counts as a rejection, because some registries require a repository
    /// to be created before the first push.
    fn push_error(&self, image: &Reference, failure: RegistryFailure) -> ImageError {
        match failure.kind {
            FailureKind::NotFound | FailureKind::Blocked | FailureKind::Other => {
                ImageError::Rejected {
                    registry: self.session.host.clone(),
                    image: image.whole(),
                    why: failure.message,
                }
            }
            _ => self.to_image_error(image, failure),
        }
    }
}

/// Some proxies refuse a POST without a length.
fn with_empty_body(request: RequestBuilder) -> RequestBuilder {
    request.header(CONTENT_LENGTH, 0)
}

/// Streams a blob, and adds the bytes read to `sent`.
fn body(
    blob: &FileSlice,
    sent: Arc<AtomicU64>,
) -> impl Stream<Item = io::Result<Bytes>> + Send + use<> {
    stream::unfold((blob.reader(), sent), async |(mut reader, sent)| {
        let mut chunk = vec![0; CHUNK_BYTES];
        let read = match reader.read(&mut chunk) {
            Ok(0) => return None,
            Ok(read) => read,
            Err(error) => return Some((Err(error), (reader, sent))),
        };
        chunk.truncate(read);
        sent.fetch_add(read as u64, Ordering::Relaxed);
        Some((Ok(Bytes::from(chunk)), (reader, sent)))
    })
}

/// Waits for an upload as long as it makes progress.
async fn with_stall_timeout<T>(
    upload: impl Future<Output = T>,
    sent: &AtomicU64,
    on_bytes: &(dyn Fn(u64) + Send + Sync),
) -> Result<T, RegistryFailure> {
    let mut upload = pin!(upload);
    let mut ticks = interval(PROGRESS_INTERVAL);
    let mut last = 0;
    let mut last_progress_at = Instant::now();
    loop {
        tokio::select! {
            result = &mut upload => return Ok(result),
            now = ticks.tick() => {
                let count = sent.load(Ordering::Relaxed);
                if count != last {
                    last = count;
                    last_progress_at = now;
                    on_bytes(count);
                } else if now.duration_since(last_progress_at) > STALL_TIMEOUT {
                    return Err(RegistryFailure::timed_out(FailureKind::Disconnected, STALL_TIMEOUT));
                }
            }
        }
    }
}
