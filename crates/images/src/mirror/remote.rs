//! A registry as the destination of mirrored images.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use oci_spec::distribution::Reference;
use tokio::sync::OnceCell;

use crate::error::ImageError;
use crate::files::FileSlice;
use crate::manifest::{Descriptor, Digest, Manifest};
use crate::registry::{Registry, RegistryAccess};

pub(super) struct RegistryWriter {
    access: RegistryAccess,
    /// Opened for the first image.
    registry: OnceCell<Registry>,
    /// For each blob, an image in this registry from which it can be mounted.
    mount_sources: Mutex<BTreeMap<Digest, Reference>>,
}

impl RegistryWriter {
    pub(super) fn new(access: &RegistryAccess) -> Self {
        Self { access: access.clone(), registry: OnceCell::new(), mount_sources: Mutex::default() }
    }

    pub(super) async fn registry(&self, image: &Reference) -> Result<&Registry, ImageError> {
        self.registry.get_or_try_init(|| Registry::open(&self.access, image)).await
    }

    pub(super) async fn connect(&self, image: &Reference) -> Result<(), ImageError> {
        self.registry(image).await.map(drop)
    }

    /// Returns whether the repository of `image` has the blob, after trying to mount a missing one from another
    /// repository.
    pub(super) async fn has_or_mount_blob(
        &self,
        image: &Reference,
        blob: &Descriptor,
        from: Option<&Reference>,
    ) -> Result<bool, ImageError> {
        let registry = self.registry(image).await?;
        let mut exists = registry.has_pushed_blob(image, &blob.digest).await?;
        let same_registry_source = from.filter(|from| from.registry() == image.registry()).cloned();
        for source in [self.mount_source(&blob.digest), same_registry_source].into_iter().flatten()
        {
            if !exists && source.repository() != image.repository() {
                exists = registry.mount(image, &source, &blob.digest).await;
            }
        }
        if exists {
            self.record_mount_source(&blob.digest, image);
        }
        Ok(exists)
    }

    pub(super) async fn put_blob(
        &self,
        image: &Reference,
        blob: &Descriptor,
        content: &FileSlice,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        let registry = self.registry(image).await?;
        registry.upload(image, &blob.digest, content, on_bytes).await?;
        self.record_mount_source(&blob.digest, image);
        Ok(())
    }

    pub(super) async fn put_manifest(
        &self,
        image: &Reference,
        manifest: &Manifest,
        is_root_manifest: bool,
    ) -> Result<(), ImageError> {
        let registry = self.registry(image).await?;
        let by_name = is_root_manifest && image.tag().is_some();
        let image = if by_name {
            image.clone()
        } else {
            image.clone_with_digest(manifest.digest.to_string())
        };
        registry.put_manifest(&image, manifest).await
    }

    fn mount_source(&self, digest: &Digest) -> Option<Reference> {
        self.mount_sources.lock().unwrap_or_else(PoisonError::into_inner).get(digest).cloned()
    }

    fn record_mount_source(&self, digest: &Digest, image: &Reference) {
        let mut sources = self.mount_sources.lock().unwrap_or_else(PoisonError::into_inner);
        sources.insert(digest.clone(), image.clone());
    }
}
