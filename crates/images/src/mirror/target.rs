//! Where images are copied to.

use std::path::{Path, PathBuf};

use oci_spec::distribution::Reference;

use super::layout_writer::LayoutWriter;
use super::remote::RegistryWriter;
use super::staging_dir;
use crate::error::ImageError;
use crate::files::FileSlice;
use crate::manifest::{Descriptor, Manifest};
use crate::names;
use crate::registry::RegistryAccess;
use crate::source::is_explicit_path;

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
        let invalid =
            |hint: &str| Err(ImageError::Place { text: text.to_owned(), hint: hint.to_owned() });
        if [".tar.gz", ".tgz", ".tar.zst"].iter().any(|suffix| text.ends_with(suffix)) {
            return invalid("images are compressed already, so an archive of them ends with .tar");
        }
        if path.extension().is_some_and(|suffix| suffix == "tar") {
            return Ok(Self::Archive(path.to_owned()));
        }
        if path.is_file() {
            return invalid("this is a file, but an archive ends with .tar");
        }
        if is_explicit_path(text) || path.is_dir() {
            return Ok(Self::Directory(path.to_owned()));
        }
        names::parse_registry(text).map(Self::Registry)
    }

    /// Whether the mirror is in this registry.
    pub(super) fn is_in_registry(&self, registry: &str) -> bool {
        matches!(self, Self::Registry(mirror) if mirror.split('/').next() == Some(registry))
    }

    /// The name that an image has there. Folders and archives keep the name of the suite.
    pub(super) fn mirrored_name(&self, image: &Reference) -> String {
        match self {
            Self::Registry(mirror) => names::name_in_mirror(image, mirror).whole(),
            Self::Directory(_) | Self::Archive(_) => image.whole(),
        }
    }
}

/// An open [`MirrorTarget`].
#[expect(clippy::large_enum_variant, reason = "there is one for a whole command")]
pub(super) enum MirrorWriter {
    Registry(RegistryWriter),
    Directory(LayoutWriter),
    /// The folder becomes an archive at the end.
    Archive(LayoutWriter, PathBuf),
}

impl MirrorWriter {
    pub(super) fn open(access: &RegistryAccess, target: &MirrorTarget) -> Result<Self, ImageError> {
        Ok(match target {
            MirrorTarget::Registry(_) => Self::Registry(RegistryWriter::new(access)),
            MirrorTarget::Directory(path) => Self::Directory(LayoutWriter::new(path)?),
            MirrorTarget::Archive(path) => {
                Self::Archive(LayoutWriter::for_archive(path, &staging_dir(path))?, path.clone())
            }
        })
    }

    /// Whether blobs travel to it.
    pub(super) fn is_remote(&self) -> bool {
        matches!(self, Self::Registry(_))
    }

    /// Prepares for an image.
    pub(super) async fn prepare(&self, image: &Reference) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.connect(image).await,
            Self::Directory(_) | Self::Archive(..) => Ok(()),
        }
    }

    /// Whether a blob is there, or could be taken from another image there. `from` is where it would be copied
    /// from.
    pub(super) async fn has_or_mount_blob(
        &self,
        image: &Reference,
        blob: &Descriptor,
        from: Option<&Reference>,
    ) -> Result<bool, ImageError> {
        match self {
            Self::Registry(remote) => remote.has_or_mount_blob(image, blob, from).await,
            Self::Directory(writer) | Self::Archive(writer, _) => Ok(writer.has_blob(&blob.digest)),
        }
    }

    /// Writes a blob. `told` gets the number of bytes that were sent.
    pub(super) async fn put_blob(
        &self,
        image: &Reference,
        blob: &Descriptor,
        content: FileSlice,
        on_bytes: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.put_blob(image, blob, &content, on_bytes).await,
            Self::Directory(writer) | Self::Archive(writer, _) => {
                writer.put_blob(&blob.digest, &mut content.reader())
            }
        }
    }

    /// Writes a manifest of an image: one of those that its index lists, or the one with its name.
    pub(super) async fn put_manifest(
        &mut self,
        image: &Reference,
        manifest: &Manifest,
        is_root_manifest: bool,
    ) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.put_manifest(image, manifest, is_root_manifest).await,
            Self::Directory(writer) | Self::Archive(writer, _) => {
                writer.put_blob(&manifest.digest, &mut &*manifest.bytes)?;
                if is_root_manifest { writer.add_to_index(image, manifest) } else { Ok(()) }
            }
        }
    }

    /// Writes the archive, if this is one. Its folder stays if images failed, so that the next try is shorter.
    pub(super) fn finish(self, is_complete: bool) -> Result<(), ImageError> {
        let Self::Archive(writer, archive) = self else { return Ok(()) };
        writer.pack(&archive)?;
        if is_complete { writer.remove() } else { Ok(()) }
    }
}
