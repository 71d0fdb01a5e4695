//! Reads an image's manifests and blobs from a registry or a local layout.

use std::fs::{self, File};
use std::path::Path;

use oci_spec::distribution::Reference;

use crate::error::ImageError;
use crate::files::FileSlice;
use crate::layout::ImageLayout;
use crate::manifest::{Descriptor, Digest, Manifest};
use crate::registry::Registry;

/// An image whose content can be read.
pub(crate) enum ImageReader<'a> {
    /// In a registry, by its name there.
    Remote(&'a Registry, Reference),
    /// In a directory or an archive.
    Local(&'a ImageLayout),
}

impl ImageReader<'_> {
    /// The image's name, if it is in a registry.
    pub(crate) fn remote_reference(&self) -> Option<&Reference> {
        match self {
            Self::Remote(_, image) => Some(image),
            Self::Local(_) => None,
        }
    }

    /// Reads one of the image's manifests.
    pub(crate) async fn manifest(&self, digest: &Digest) -> Result<Manifest, ImageError> {
        match self {
            Self::Remote(registry, image) => {
                let image = image.clone_with_digest(digest.to_string());
                let fetched = registry.manifest(&image).await?;
                fetched.ok_or_else(|| ImageError::Missing { image: image.whole(), others: None })
            }
            Self::Local(layout) => layout.manifest(digest),
        }
    }

    /// Whether the source has a blob.
    pub(crate) async fn has_blob(&self, blob: &Descriptor) -> Result<bool, ImageError> {
        match self {
            Self::Remote(registry, image) => registry.can_pull_blob(image, &blob.digest).await,
            Self::Local(layout) => Ok(layout.has_blob(&blob.digest)),
        }
    }

    /// Opens and verifies a blob. A remote one is downloaded to `scratch`, and `on_bytes` receives the number of bytes
    /// downloaded.
    pub(crate) async fn open_blob(
        &self,
        blob: &Descriptor,
        scratch: &Path,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<FileSlice, ImageError> {
        match self {
            Self::Remote(registry, image) => {
                let path = scratch.join(blob.digest.hex());
                // An image can have the same layer twice.
                if !path.exists() {
                    let downloaded = registry.download(image, blob, &path, on_bytes).await;
                    downloaded.inspect_err(|_| drop(fs::remove_file(&path)))?;
                }
                File::open(&path).and_then(FileSlice::from_file).map_err(ImageError::reading(&path))
            }
            Self::Local(layout) => layout.blob(&blob.digest, blob.size),
        }
    }
}
