//! A registry as the destination of mirrored images.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use oci_spec::distribution::Reference;
use tokio::sync::OnceCell;

use crate::error::ImageError;
use crate::files::Piece;
use crate::manifest::{Descriptor, Digest, Manifest};
use crate::registry::{Registry, RegistryAccess};

/// A registry that gets images.
pub(super) struct Remote {
    access: RegistryAccess,
    /// Opened for the first image.
    registry: OnceCell<Registry>,
    /// An image there that has a blob. Others can take it from there.
    holders: Mutex<BTreeMap<Digest, Reference>>,
}

impl Remote {
    pub(super) fn new(access: &RegistryAccess) -> Self {
        Self { access: access.clone(), registry: OnceCell::new(), holders: Mutex::default() }
    }

    async fn registry(&self, image: &Reference) -> Result<&Registry, ImageError> {
        self.registry.get_or_try_init(|| Registry::open(&self.access, image)).await
    }

    pub(super) async fn enter(&self, image: &Reference) -> Result<(), ImageError> {
        self.registry(image).await.map(drop)
    }

    pub(super) async fn has(
        &self,
        image: &Reference,
        blob: &Descriptor,
        from: Option<&Reference>,
    ) -> Result<bool, ImageError> {
        let registry = self.registry(image).await?;
        let mut is_there = registry.has(image, &blob.digest).await?;
        let near = from.filter(|from| from.registry() == image.registry()).cloned();
        for holder in [self.holder(&blob.digest), near].into_iter().flatten() {
            if !is_there && holder.repository() != image.repository() {
                is_there = registry.mount(image, &holder, &blob.digest).await;
            }
        }
        if is_there {
            self.hold(&blob.digest, image);
        }
        Ok(is_there)
    }

    pub(super) async fn put(
        &self,
        image: &Reference,
        blob: &Descriptor,
        piece: &Piece,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        let registry = self.registry(image).await?;
        registry.upload(image, &blob.digest, piece, on_bytes).await?;
        self.hold(&blob.digest, image);
        Ok(())
    }

    pub(super) async fn manifest(
        &self,
        image: &Reference,
        manifest: &Manifest,
        is_top: bool,
    ) -> Result<(), ImageError> {
        let registry = self.registry(image).await?;
        let by_name = is_top && image.tag().is_some();
        let image = if by_name {
            image.clone()
        } else {
            image.clone_with_digest(manifest.digest.to_string())
        };
        registry.put_manifest(&image, manifest).await
    }

    fn holder(&self, digest: &Digest) -> Option<Reference> {
        self.holders.lock().unwrap_or_else(PoisonError::into_inner).get(digest).cloned()
    }

    fn hold(&self, digest: &Digest, image: &Reference) {
        let mut holders = self.holders.lock().unwrap_or_else(PoisonError::into_inner);
        holders.insert(digest.clone(), image.clone());
    }
}
