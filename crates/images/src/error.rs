//! What can go wrong with images.

use std::io;
use std::path::{Path, PathBuf};

/// Why an image cannot be read, written, or copied. No text contains a login or the query of a URL.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ImageError {
    /// Neither a registry nor a path.
    #[error("expected a registry or a path, got {text:?} (hint: {hint})")]
    Place {
        /// What the user wrote.
        text: String,
        /// What to write instead.
        hint: String,
    },
    /// Not a release.
    #[error("expected a release such as v1.36.2, got {0:?}")]
    Release(String),
    /// Not the name of an image.
    #[error("expected an image such as registry.k8s.io/pause:3.10, got {0:?}")]
    Name(String),
    /// Not a platform.
    #[error("expected a platform such as linux/amd64, got {0:?}")]
    NoPlatform(String),
    /// Two images would get the same name in a mirror.
    #[error("{first} and {second} would both be {name} (hint: copy them to two mirrors)")]
    SameName {
        /// One image.
        first: String,
        /// The other image.
        second: String,
        /// The name.
        name: String,
    },
    /// The registry does not answer at all.
    #[error("cannot reach the registry {registry}: {why}")]
    Unreachable {
        /// Host and port.
        registry: String,
        /// The cause.
        why: String,
    },
    /// The registry wants another login, or refuses this one.
    #[error(
        "the registry {registry} refuses access to {image}{login} (hint: `docker login {registry}`)"
    )]
    Refused {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// What is wrong with the stored login, if anything, and what the registry says.
        login: String,
    },
    /// A server forbids a download, and no login can change that.
    #[error(
        "the registry {registry} forbids the download of {image}: {why} (hint: that server asks for no login, so it or a proxy blocks this address; use another network or proxy, a mirror, or an image archive)"
    )]
    Blocked {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// Its answer.
        why: String,
    },
    /// The registry refuses an image that is pushed.
    #[error("the registry {registry} does not accept {image}: {why}")]
    Rejected {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// Its answer.
        why: String,
    },
    /// The registry fails, although it was asked several times.
    #[error("the registry {registry} fails for {image}: {why}")]
    Registry {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// Its answer.
        why: String,
    },
    /// There is no such image.
    #[error("there is no image {image}{others}")]
    Missing {
        /// The image.
        image: String,
        /// A hint with the nearest ones, if there are any.
        others: String,
    },
    /// The image is for other machines.
    #[error("{image} is not available for {wanted}, only for {found}")]
    Platform {
        /// The image.
        image: String,
        /// The platform of this machine, or the one that was asked for.
        wanted: String,
        /// The platforms that it has.
        found: String,
    },
    /// What arrived is not what was announced.
    #[error("{what} is damaged: expected {expected}, got {found}")]
    Digest {
        /// Which part of which image.
        what: String,
        /// The digest in the manifest.
        expected: String,
        /// The digest of the content.
        found: String,
    },
    /// The content cannot be understood.
    #[error("{what} cannot be read: {why}")]
    Malformed {
        /// The file or image.
        what: String,
        /// What is wrong with it.
        why: String,
    },
    /// The image has no suite.
    #[error(
        "{0} has no /usr/local/bin/e2e.test (hint: the conformance image of Kubernetes has it)"
    )]
    NoSuite(String),
    /// The disk fails.
    #[error("cannot {what} {}: {source}", .path.display())]
    Disk {
        /// `read` or `write`.
        what: &'static str,
        /// Where.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl ImageError {
    /// Whether the user asked for something that does not exist. Otherwise the network, the registry, or the
    /// disk failed, and the same may work later.
    #[must_use]
    pub fn is_input(&self) -> bool {
        match self {
            Self::Disk { source, .. } => source.kind() == io::ErrorKind::NotFound,
            Self::Unreachable { .. }
            | Self::Blocked { .. }
            | Self::Rejected { .. }
            | Self::Registry { .. }
            | Self::Digest { .. } => false,
            _ => true,
        }
    }

    /// An error that does not come from the system is about the content.
    pub(crate) fn read(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |error| match error.raw_os_error() {
            Some(_) => Self::disk("read", path)(error),
            None => Self::malformed(path.display(), error),
        }
    }

    pub(crate) fn write(path: &Path) -> impl FnOnce(io::Error) -> Self {
        Self::disk("write", path)
    }

    fn disk(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Disk { what, path, source }
    }

    pub(crate) fn malformed(what: impl ToString, why: impl ToString) -> Self {
        Self::Malformed { what: what.to_string(), why: why.to_string() }
    }
}
