//! Parses OCI and Docker image manifests, indexes, digests, and platforms.

use std::collections::BTreeMap;
use std::{fmt, io};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::error::ImageError;
use crate::limits::{MAX_BLOB_BYTES, MAX_IMAGES, MAX_LAYERS};
use crate::unpack::limit_exceeded;

/// A content digest: `sha256:` and 64 hexadecimal digits. The format is validated, so a digest is safe to use in file
/// paths.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Digest(String);

/// An OCI descriptor: a reference to a blob or another manifest.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Descriptor {
    #[serde(default)]
    pub(crate) media_type: String,
    pub(crate) digest: Digest,
    pub(crate) size: u64,
    pub(crate) platform: Option<Platform>,
    #[serde(default)]
    pub(crate) annotations: BTreeMap<String, String>,
    /// External download locations.
    urls: Option<Vec<String>>,
}

/// The OS and CPU architecture of an image.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Platform {
    pub(crate) os: String,
    pub(crate) architecture: String,
    pub(crate) variant: Option<String>,
}

/// A parsed manifest. It keeps the original bytes, because serializing it again could change its digest.
#[derive(Clone, Debug)]
pub(crate) struct Manifest {
    pub(crate) bytes: Bytes,
    pub(crate) digest: Digest,
    pub(crate) media_type: String,
    pub(crate) content: ManifestContent,
}

#[derive(Clone, Debug)]
pub(crate) enum ManifestContent {
    /// An image for one platform. The lowest layer is the first.
    Image { config: Descriptor, layers: Vec<Descriptor> },
    /// Images for several platforms.
    Index(Vec<Descriptor>),
}

/// The supported manifest media types.
pub(crate) const OCI_INDEX: &str = "application/vnd.oci.image.index.v1+json";
pub(crate) const OCI_IMAGE: &str = "application/vnd.oci.image.manifest.v1+json";
pub(crate) const DOCKER_INDEX: &str = "application/vnd.docker.distribution.manifest.list.v2+json";
pub(crate) const DOCKER_IMAGE: &str = "application/vnd.docker.distribution.manifest.v2+json";

impl Digest {
    pub(crate) fn from_content(bytes: &[u8]) -> Self {
        Self::from_hasher(Sha256::new_with_prefix(bytes))
    }

    pub(crate) fn from_hasher(hash: Sha256) -> Self {
        Self(format!("sha256:{}", hex::encode(hash.finalize())))
    }

    pub(crate) fn hex(&self) -> &str {
        &self.0["sha256:".len()..]
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Digest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_hex = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        match text.strip_prefix("sha256:") {
            Some(hex) if hex.len() == 64 && hex.bytes().all(is_hex) => Ok(Self(text)),
            _ => Err(format!("expected a SHA-256 digest, got {text:?}")),
        }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Descriptor {
    /// Whether the blob is a foreign layer, such as a Windows base layer. Registries need not store these, because
    /// nodes download them from another location.
    pub(crate) fn is_foreign(&self) -> bool {
        self.urls.as_ref().is_some_and(|urls| !urls.is_empty())
            || [".foreign.", ".nondistributable."].iter().any(|word| self.media_type.contains(word))
    }
}

impl Platform {
    /// Reads `linux/arm64` or `linux/arm/v7`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('/').map(str::to_owned);
        let os = parts.next()?;
        let architecture = parts.next()?;
        let variant = parts.next();
        let is_valid = !os.is_empty() && !architecture.is_empty() && parts.next().is_none();
        is_valid.then_some(Self { os, architecture, variant })
    }

    /// The platform of this machine, with Go's architecture names, such as `amd64`.
    pub(crate) fn host() -> Self {
        let architecture = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            "powerpc64" => "ppc64le",
            other => other,
        };
        Self { os: "linux".to_owned(), architecture: architecture.to_owned(), variant: None }
    }

    /// Whether an image for this platform runs on `required`. If `required` has no variant, any variant fits.
    pub(crate) fn is_compatible_with(&self, required: &Self) -> bool {
        self.os == required.os
            && self.architecture == required.architecture
            && (required.variant.is_none() || required.variant == self.variant)
    }

    /// Returns false for the placeholder platform `unknown`, under which an index lists signatures and build records.
    pub(crate) fn is_known(&self) -> bool {
        self.os != "unknown"
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.os, self.architecture)?;
        self.variant.iter().try_for_each(|variant| write!(f, "/{variant}"))
    }
}

impl Manifest {
    /// Parses a manifest. `name` identifies it in errors.
    pub(crate) fn parse(name: &str, bytes: Bytes) -> Result<Self, ImageError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Document {
            #[serde(default)]
            media_type: Option<String>,
            config: Option<Descriptor>,
            #[serde(default)]
            layers: Vec<Descriptor>,
            manifests: Option<Vec<Descriptor>>,
        }
        let document: Document =
            serde_json::from_slice(&bytes).map_err(|error| ImageError::malformed(name, error))?;
        let (content, default_type) = match (document.manifests, document.config) {
            (Some(manifests), _) => (ManifestContent::Index(manifests), OCI_INDEX),
            (None, Some(config)) => {
                (ManifestContent::Image { config, layers: document.layers }, OCI_IMAGE)
            }
            (None, None) => {
                let why = "expected a manifest of schema version 2";
                return Err(ImageError::malformed(name, why));
            }
        };
        content.check_limits().map_err(|error| ImageError::malformed(name, error))?;
        let media_type = document.media_type.unwrap_or_else(|| default_type.to_owned());
        Ok(Self { digest: Digest::from_content(&bytes), bytes, media_type, content })
    }

    pub(crate) fn has_foreign_layers(&self) -> bool {
        matches!(&self.content, ManifestContent::Image { layers, .. } if layers.iter().any(Descriptor::is_foreign))
    }
}

impl ManifestContent {
    fn check_limits(&self) -> io::Result<()> {
        match self {
            Self::Index(images) if images.len() > MAX_IMAGES => {
                Err(limit_exceeded(format_args!("at most {MAX_IMAGES} images")))
            }
            Self::Image { layers, .. } if layers.len() > MAX_LAYERS => {
                Err(limit_exceeded(format_args!("at most {MAX_LAYERS} layers")))
            }
            Self::Image { config, layers }
                if layers.iter().chain([config]).any(|blob| blob.size > MAX_BLOB_BYTES) =>
            {
                Err(limit_exceeded(format_args!("layers of at most {} GiB", MAX_BLOB_BYTES >> 30)))
            }
            _ => Ok(()),
        }
    }
}

/// Selects the index entry for a platform. `image` is used in errors.
pub(crate) fn select_platform<'a>(
    image: &str,
    images: &'a [Descriptor],
    required: &Platform,
) -> Result<&'a Descriptor, ImageError> {
    let fits = |image: &&Descriptor| {
        image.platform.as_ref().is_some_and(|platform| platform.is_compatible_with(required))
    };
    images.iter().find(fits).ok_or_else(|| {
        let platforms = images.iter().filter_map(|image| image.platform.as_ref());
        let mut available: Vec<String> =
            platforms.filter(|platform| platform.is_known()).map(ToString::to_string).collect();
        available.dedup();
        platform_error(image, required, &available)
    })
}

pub(crate) fn platform_error(image: &str, required: &Platform, available: &[String]) -> ImageError {
    let available =
        if available.is_empty() { "unknown platforms".to_owned() } else { available.join(", ") };
    ImageError::Platform { image: image.to_owned(), wanted: required.to_string(), found: available }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_is_safe_in_a_path() {
        let good = Digest::from_content(b"");
        assert_eq!(good.hex(), "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
        assert_eq!(Digest::try_from(good.to_string()), Ok(good));
        for text in ["sha256:../../etc/passwd", "md5:0123", &format!("sha256:{}", "A".repeat(64))] {
            assert!(Digest::try_from(text.to_owned()).is_err(), "{text}");
        }
    }

    #[test]
    fn a_platform_mismatch_lists_the_available_platforms() {
        let image = |platform: &str| Descriptor {
            media_type: OCI_IMAGE.to_owned(),
            digest: Digest::from_content(platform.as_bytes()),
            size: 1,
            platform: Platform::parse(platform),
            annotations: BTreeMap::new(),
            urls: None,
        };
        let images = ["linux/amd64", "linux/arm64/v8", "unknown/unknown"].map(image);
        let choose =
            |required: &str| select_platform("i", &images, &Platform::parse(required).unwrap());
        assert_eq!(choose("linux/arm64").unwrap(), &images[1]);
        assert_eq!(
            choose("linux/s390x").unwrap_err().to_string(),
            "i is not available for linux/s390x, only for linux/amd64, linux/arm64/v8"
        );
    }
}
