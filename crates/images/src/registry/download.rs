//! Downloads blobs, such as the layers of an image, from a container registry.

use std::io::SeekFrom;
use std::path::Path;

use multibeam_text::internal::root_cause;
use oci_spec::distribution::Reference;
use reqwest::header::{CONTENT_RANGE, RANGE};
use reqwest::{Method, RequestBuilder, StatusCode};
use sha2::{Digest as _, Sha256};
use tokio::fs::File;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::fault::{Fault, Kind, Tries};
use super::http::{header, redirected};
use super::session::Scope;
use super::{Registry, SILENCE, blob_path};
use crate::error::ImageError;
use crate::manifest::{Descriptor, Digest};

impl Registry {
    /// Downloads a blob to a new file, and goes on where a connection broke. `told` gets the number of bytes
    /// that have arrived.
    pub(crate) async fn download(
        &self,
        image: &Reference,
        blob: &Descriptor,
        path: &Path,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        let file = File::create_new(path).await.map_err(ImageError::write(path))?;
        let mut download = Download { file, hash: Sha256::new(), done: 0 };
        let (mut tries, mut furthest) = (Tries::default(), 0);
        while download.done < blob.size {
            let is_resumed = download.done > 0;
            let fault = match self.part(image, blob, &mut download, on_bytes).await {
                Ok(()) => continue,
                Err(Stop::Disk(error)) => return Err(ImageError::write(path)(error)),
                Err(Stop::Fault(fault)) => fault,
            };
            if download.done > furthest {
                (tries, furthest) = (Tries::default(), download.done);
            }
            // It served the blob before, so what it refuses is the range.
            if is_resumed && matches!(fault.kind, Kind::Other | Kind::Blocked | Kind::Refused) {
                download.restart().await.map_err(ImageError::write(path))?;
                continue;
            }
            self.pause(&mut tries, fault).await.map_err(|fault| match fault.kind {
                Kind::Gone => {
                    let why = format!("it lacks the blob {}: {}", blob.digest, fault.why);
                    self.error(image, Fault { why, ..fault })
                }
                _ => self.error(image, fault),
            })?;
        }
        let found = Digest::finish(download.hash);
        if found != blob.digest {
            return Err(ImageError::Digest {
                what: image.whole(),
                expected: blob.digest.to_string(),
                found: found.to_string(),
            });
        }
        download.file.flush().await.map_err(ImageError::write(path))
    }

    /// Downloads what one connection brings of a blob.
    async fn part(
        &self,
        image: &Reference,
        blob: &Descriptor,
        download: &mut Download,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), Stop> {
        let from = download.done;
        let fill = |request: RequestBuilder| match from {
            0 => request,
            from => request.header(RANGE, format!("bytes={from}-")),
        };
        let (path, scope) = (blob_path(image, &blob.digest), Scope::Pull(image.repository()));
        let answer = timeout(SILENCE, self.session.send(Method::GET, &path, scope, &fill)).await;
        let mut response = answer.map_err(|_| Fault::silent(Kind::Cut, SILENCE))??;
        let (url, base) = (response.url().clone(), self.session.base().await?);
        let stop = |fault| Stop::Fault(redirected(fault, &url, base));
        let is_elsewhere = |range: &str| !range.starts_with(&format!("bytes {from}-"));
        if response.status() != StatusCode::PARTIAL_CONTENT {
            // The registry cannot go on in the middle.
            download.restart().await.map_err(Stop::Disk)?;
        } else if header(&response, CONTENT_RANGE).is_some_and(is_elsewhere) {
            return Err(stop(Fault::new(Kind::Other, "it sends another part than was asked for")));
        }
        while download.done < blob.size {
            let bytes = match timeout(SILENCE, response.chunk()).await {
                Ok(Ok(Some(bytes))) => bytes,
                Ok(Ok(None)) => return Err(stop(Fault::new(Kind::Cut, "the answer ends early"))),
                Ok(Err(error)) => {
                    return Err(stop(Fault::new(Kind::Cut, root_cause(&error.without_url()))));
                }
                Err(_) => return Err(stop(Fault::silent(Kind::Cut, SILENCE))),
            };
            // More than announced cannot be right. The digest tells.
            download.hash.update(&bytes);
            download.file.write_all(&bytes).await.map_err(Stop::Disk)?;
            download.done += bytes.len() as u64;
            on_bytes(download.done);
        }
        Ok(())
    }
}

/// A blob on its way to a file.
struct Download {
    file: File,
    hash: Sha256,
    done: u64,
}

impl Download {
    async fn restart(&mut self) -> std::io::Result<()> {
        (self.hash, self.done) = (Sha256::new(), 0);
        self.file.seek(SeekFrom::Start(0)).await?;
        self.file.set_len(0).await
    }
}

/// Why a download stopped.
enum Stop {
    Fault(Fault),
    Disk(std::io::Error),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}
