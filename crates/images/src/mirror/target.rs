//! Where images are copied to.

use std::path::{Path, PathBuf};

use oci_spec::distribution::Reference;

use super::folder::Folder;
use super::partial;
use super::remote::Remote;
use crate::error::ImageError;
use crate::files::Piece;
use crate::manifest::{Descriptor, Manifest};
use crate::names;
use crate::registry::RegistryAccess;
use crate::source::is_path;

/// A place for images.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorTarget {
    /// A registry, with or without a path, such as `localhost:5000/k8s`.
    Registry(String),
    /// A folder with an OCI layout. It is made if it is missing.
    Directory(PathBuf),
    /// An archive with an OCI layout.
    Archive(PathBuf),
}

impl MirrorTarget {
    /// Reads what a user wrote: a name that ends with `.tar` is an archive, one that begins with `/`, `./`, or
    /// `../` or exists is a folder, and the rest is a registry.
    ///
    /// # Errors
    /// When it is none of these.
    pub fn parse(text: &str) -> Result<Self, ImageError> {
        let path = Path::new(text);
        let wrong =
            |hint: &str| Err(ImageError::Place { text: text.to_owned(), hint: hint.to_owned() });
        if [".tar.gz", ".tgz", ".tar.zst"].iter().any(|end| text.ends_with(end)) {
            return wrong("images are compressed already, so an archive of them ends with .tar");
        }
        if path.extension().is_some_and(|end| end == "tar") {
            return Ok(Self::Archive(path.to_owned()));
        }
        if path.is_file() {
            return wrong("this is a file, but an archive ends with .tar");
        }
        if is_path(text) || path.is_dir() {
            return Ok(Self::Directory(path.to_owned()));
        }
        names::registry(text).map(Self::Registry)
    }

    /// Whether the mirror is in this registry.
    pub(super) fn is_at(&self, registry: &str) -> bool {
        matches!(self, Self::Registry(mirror) if mirror.split('/').next() == Some(registry))
    }

    /// The name that an image has there. Folders and archives keep the name of the suite.
    pub(super) fn name(&self, image: &Reference) -> String {
        match self {
            Self::Registry(mirror) => names::in_mirror(image, mirror).whole(),
            Self::Directory(_) | Self::Archive(_) => image.whole(),
        }
    }
}

/// An open [`MirrorTarget`].
#[expect(clippy::large_enum_variant, reason = "there is one for a whole command")]
pub(super) enum Target {
    Registry(Remote),
    Folder(Folder),
    /// The folder becomes an archive at the end.
    Archive(Folder, PathBuf),
}

impl Target {
    pub(super) fn open(access: &RegistryAccess, target: &MirrorTarget) -> Result<Self, ImageError> {
        Ok(match target {
            MirrorTarget::Registry(_) => Self::Registry(Remote::new(access)),
            MirrorTarget::Directory(path) => Self::Folder(Folder::new(path)?),
            MirrorTarget::Archive(path) => {
                Self::Archive(Folder::for_archive(path, &partial(path))?, path.clone())
            }
        })
    }

    /// Whether blobs travel to it.
    pub(super) fn is_remote(&self) -> bool {
        matches!(self, Self::Registry(_))
    }

    /// Prepares for an image.
    pub(super) async fn enter(&self, image: &Reference) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.enter(image).await,
            Self::Folder(_) | Self::Archive(..) => Ok(()),
        }
    }

    /// Whether a blob is there, or could be taken from another image there. `from` is where it would be copied
    /// from.
    pub(super) async fn has(
        &self,
        image: &Reference,
        blob: &Descriptor,
        from: Option<&Reference>,
    ) -> Result<bool, ImageError> {
        match self {
            Self::Registry(remote) => remote.has(image, blob, from).await,
            Self::Folder(folder) | Self::Archive(folder, _) => Ok(folder.has(&blob.digest)),
        }
    }

    /// Writes a blob. `told` gets the number of bytes that were sent.
    pub(super) async fn put(
        &self,
        image: &Reference,
        blob: &Descriptor,
        piece: Piece,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.put(image, blob, &piece, on_bytes).await,
            Self::Folder(folder) | Self::Archive(folder, _) => {
                folder.put(&blob.digest, &mut piece.reader())
            }
        }
    }

    /// Writes a manifest of an image: one of those that its index lists, or the one with its name.
    pub(super) async fn manifest(
        &mut self,
        image: &Reference,
        manifest: &Manifest,
        is_top: bool,
    ) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.manifest(image, manifest, is_top).await,
            Self::Folder(folder) | Self::Archive(folder, _) => {
                folder.put(&manifest.digest, &mut &*manifest.bytes)?;
                if is_top { folder.list(image, manifest) } else { Ok(()) }
            }
        }
    }

    /// Writes the archive, if this is one. Its folder stays if images failed, so that the next try is shorter.
    pub(super) fn finish(self, is_whole: bool) -> Result<(), ImageError> {
        let Self::Archive(folder, archive) = self else { return Ok(()) };
        folder.pack(&archive)?;
        if is_whole { folder.remove() } else { Ok(()) }
    }
}
