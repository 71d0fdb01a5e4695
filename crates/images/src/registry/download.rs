//! Downloads blobs, such as the layers of an image, from a container registry.

use std::io::SeekFrom;
use std::path::Path;

use multibeam_text::root_cause;
use oci_spec::distribution::Reference;
use reqwest::header::{CONTENT_RANGE, RANGE};
use reqwest::{Method, RequestBuilder, StatusCode};
use sha2::{Digest as _, Sha256};
use tokio::fs::File;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::failure::{FailureKind, RegistryFailure, RetryState};
use super::http::{header_text, with_redirect_host};
use super::session::TokenScope;
use super::{RESPONSE_TIMEOUT, Registry, blob_path};
use crate::error::ImageError;
use crate::manifest::{Descriptor, Digest};

impl Registry {
    /// Downloads a blob to a new file, and resumes after broken connections. `on_bytes` receives the number of bytes
    /// downloaded.
    pub(crate) async fn download(
        &self,
        image: &Reference,
        blob: &Descriptor,
        path: &Path,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        let file = File::create_new(path).await.map_err(ImageError::writing(path))?;
        let mut download = Download { file, hash: Sha256::new(), bytes_written: 0 };
        let mut retry_state = RetryState::default();
        let mut max_bytes_written = 0;
        while download.bytes_written < blob.size {
            let is_resumed = download.bytes_written > 0;
            let failure = match self.download_remainder(image, blob, &mut download, on_bytes).await
            {
                Ok(()) => continue,
                Err(DownloadError::Disk(error)) => return Err(ImageError::writing(path)(error)),
                Err(DownloadError::Request(failure)) => failure,
            };
            if download.bytes_written > max_bytes_written {
                retry_state = RetryState::default();
                max_bytes_written = download.bytes_written;
            }
            // The registry has already served part of this blob, so it must be the `Range` header that it rejects.
            // Start over without one.
            if is_resumed
                && matches!(
                    failure.kind,
                    FailureKind::Other | FailureKind::Blocked | FailureKind::Unauthorized
                )
            {
                download.restart().await.map_err(ImageError::writing(path))?;
                continue;
            }
            self.back_off(&mut retry_state, failure).await.map_err(|failure| {
                match failure.kind {
                    FailureKind::NotFound => {
                        let why = format!("it lacks the blob {}: {}", blob.digest, failure.message);
                        self.to_image_error(image, RegistryFailure { message: why, ..failure })
                    }
                    _ => self.to_image_error(image, failure),
                }
            })?;
        }
        let actual = Digest::from_hasher(download.hash);
        if actual != blob.digest {
            return Err(ImageError::Digest {
                what: image.whole(),
                expected: blob.digest.to_string(),
                found: actual.to_string(),
            });
        }
        download.file.flush().await.map_err(ImageError::writing(path))
    }

    /// Downloads the rest of a blob with one request.
    async fn download_remainder(
        &self,
        image: &Reference,
        blob: &Descriptor,
        download: &mut Download,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), DownloadError> {
        let from = download.bytes_written;
        let customize = |request: RequestBuilder| match from {
            0 => request,
            from => request.header(RANGE, format!("bytes={from}-")),
        };
        let path = blob_path(image, &blob.digest);
        let scope = TokenScope::Pull(image.repository());
        let result =
            timeout(RESPONSE_TIMEOUT, self.session.send(Method::GET, &path, scope, &customize))
                .await;
        let mut response = result.map_err(|_| {
            RegistryFailure::timed_out(FailureKind::Disconnected, RESPONSE_TIMEOUT)
        })??;
        let url = response.url().clone();
        let base = self.session.base_url().await?;
        let request_error =
            |failure| DownloadError::Request(with_redirect_host(failure, &url, base));
        let is_wrong_range = |range: &str| !range.starts_with(&format!("bytes {from}-"));
        if response.status() != StatusCode::PARTIAL_CONTENT {
            // The registry sends the blob from its start.
            download.restart().await.map_err(DownloadError::Disk)?;
        } else if header_text(&response, CONTENT_RANGE).is_some_and(is_wrong_range) {
            return Err(request_error(RegistryFailure::new(
                FailureKind::Other,
                "it sends another part than was asked for",
            )));
        }
        while download.bytes_written < blob.size {
            let bytes = match timeout(RESPONSE_TIMEOUT, response.chunk()).await {
                Ok(Ok(Some(bytes))) => bytes,
                Ok(Ok(None)) => {
                    return Err(request_error(RegistryFailure::new(
                        FailureKind::Disconnected,
                        "the answer ends early",
                    )));
                }
                Ok(Err(error)) => {
                    return Err(request_error(RegistryFailure::new(
                        FailureKind::Disconnected,
                        root_cause(&error.without_url()),
                    )));
                }
                Err(_) => {
                    return Err(request_error(RegistryFailure::timed_out(
                        FailureKind::Disconnected,
                        RESPONSE_TIMEOUT,
                    )));
                }
            };
            // The digest check catches any excess bytes.
            download.hash.update(&bytes);
            download.file.write_all(&bytes).await.map_err(DownloadError::Disk)?;
            download.bytes_written += bytes.len() as u64;
            on_bytes(download.bytes_written);
        }
        Ok(())
    }
}

/// The state of a download in progress.
struct Download {
    file: File,
    hash: Sha256,
    bytes_written: u64,
}

impl Download {
    async fn restart(&mut self) -> std::io::Result<()> {
        self.hash = Sha256::new();
        self.bytes_written = 0;
        self.file.seek(SeekFrom::Start(0)).await?;
        self.file.set_len(0).await
    }
}

/// Why a download stopped.
enum DownloadError {
    Request(RegistryFailure),
    Disk(std::io::Error),
}

impl From<RegistryFailure> for DownloadError {
    fn from(failure: RegistryFailure) -> Self {
        Self::Request(failure)
    }
}
