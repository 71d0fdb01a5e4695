//! The destination of mirrored images: a registry, a directory, or an archive.

use std::path::{Path, PathBuf};

use oci_spec::distribution::Reference;

use super::layout_writer::LayoutWriter;
use super::remote::RegistryWriter;
use super::staging_dir;
use crate::error::ImageError;
use crate::files::FileSlice;
use crate::limits::MAX_JSON_BYTES;
use crate::manifest::{Descriptor, Manifest};
use crate::names;
use crate::registry::RegistryAccess;
use crate::source::is_explicit_path;
use crate::store::ImageReader;

/// A destination for mirrored images.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorTarget {
    /// A registry, with or without a path, such as `localhost:5000/k8s`.
    Registry(String),
    /// A directory with an OCI layout. It is created if it is missing.
    Directory(PathBuf),
    /// An archive with an OCI layout.
    Archive(PathBuf),
}

impl MirrorTarget {
    /// Parses user input. A name that ends with `.tar` is an archive. One that exists or starts with `/`, `./`, or
    /// `../` is a directory. Anything else is a registry.
    ///
    /// # Errors
    /// If the text is not a valid archive name, directory, or registry.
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

    /// The image's name at this destination. Directories and archives keep the original name.
    pub(super) fn mirrored_name(&self, image: &Reference) -> String {
        match self {
            Self::Registry(mirror) => names::name_in_mirror(image, mirror).whole(),
            Self::Directory(_) | Self::Archive(_) => image.whole(),
        }
    }
}

/// Writes blobs and manifests to a [`MirrorTarget`].
#[expect(clippy::large_enum_variant, reason = "there is one for a whole command")]
pub(super) enum MirrorWriter {
    Registry(RegistryWriter),
    Directory(LayoutWriter),
    /// A staging directory, and the archive that it is packed into at the end.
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

    /// Whether blobs are uploaded over the network.
    pub(super) fn is_remote(&self) -> bool {
        matches!(self, Self::Registry(_))
    }

    /// Connects to the destination registry. Does nothing for a directory or archive.
    pub(super) async fn connect(&self, image: &Reference) -> Result<(), ImageError> {
        match self {
            Self::Registry(remote) => remote.connect(image).await,
            Self::Directory(_) | Self::Archive(..) => Ok(()),
        }
    }

    /// Whether the target has a blob, after trying to mount it from another repository. `from` is the source image.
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

    /// The manifest to which the image's tag points so far; `None` if there is none, or it is damaged.
    pub(super) async fn tagged_manifest(
        &self,
        image: &Reference,
    ) -> Result<Option<Manifest>, ImageError> {
        if image.tag().is_none() || image.digest().is_some() {
            return Ok(None);
        }
        let manifest = match self {
            Self::Registry(remote) => remote.registry(image).await?.manifest(image).await,
            Self::Directory(writer) | Self::Archive(writer, _) => {
                return Ok(writer.tagged_manifest(image));
            }
        };
        match manifest {
            // Some registries refuse requests for a repository that does not exist yet.
            Err(
                ImageError::Refused { .. }
                | ImageError::Malformed { .. }
                | ImageError::Digest { .. },
            ) => Ok(None),
            manifest => manifest,
        }
    }

    /// Reads the configuration of an image in the mirror. It is empty if it is missing or too large.
    pub(super) async fn read_config(
        &self,
        image: &Reference,
        config: &Descriptor,
        scratch: &Path,
    ) -> Result<Vec<u8>, ImageError> {
        if config.size > MAX_JSON_BYTES {
            return Ok(Vec::new());
        }
        let blob = match self {
            Self::Registry(remote) => {
                let reader = ImageReader::Remote(remote.registry(image).await?, image.clone());
                Some(reader.open_blob(config, scratch, &|_| ()).await?)
            }
            Self::Directory(writer) | Self::Archive(writer, _) => writer.open_blob(&config.digest),
        };
        let bytes = blob.and_then(|blob| blob.check_size(MAX_JSON_BYTES).ok()?.read_to_vec().ok());
        Ok(bytes.unwrap_or_default())
    }

    /// Writes a blob. `on_bytes` receives the number of bytes sent.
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

    /// Writes a manifest. The root manifest is the one that the image's name points to, as opposed to an entry of its
    /// index.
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

    /// For an archive destination, packs the staging directory into the archive. Keeps the staging directory if any
    /// image failed, so that a retry can resume.
    pub(super) fn finish(self, is_complete: bool) -> Result<(), ImageError> {
        let Self::Archive(writer, archive) = self else { return Ok(()) };
        writer.pack(&archive)?;
        if is_complete { writer.remove() } else { Ok(()) }
    }
}
