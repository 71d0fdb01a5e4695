//! Errors from reading, writing, and copying container images.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_text::Hinted;

/// Why an image cannot be read, written, or copied. No message contains credentials or a URL's query.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum ImageError {
    /// A source or destination is neither a registry nor a path.
    #[message("expected a registry or a path, got {text:?}")]
    #[hint("{hint}")]
    Place {
        /// The user's input.
        text: String,
        /// A suggested correction.
        hint: String,
    },
    /// A release version is invalid.
    #[message("expected a release such as v1.36.2, got {_0:?}")]
    Release(String),
    /// An image reference is invalid.
    #[message("expected an image such as registry.k8s.io/pause:3.10, got {_0:?}")]
    Name(String),
    /// A platform name is invalid.
    #[message("expected a platform such as linux/amd64, got {_0:?}")]
    NoPlatform(String),
    /// Two images would get the same name in a mirror.
    #[message("{first} and {second} would both be {name}")]
    #[hint("copy them to two mirrors")]
    SameName {
        /// One image.
        first: String,
        /// The other image.
        second: String,
        /// The name that both would have in the mirror.
        name: String,
    },
    /// The registry does not answer at all.
    #[message("cannot reach the registry {registry}: {why}")]
    Unreachable {
        /// Host and port.
        registry: String,
        /// The cause.
        why: String,
        /// Whether it answers, but no secure connection comes about. The network is not at fault then.
        is_tls_failure: bool,
    },
    /// The registry requires credentials, or rejects the given ones.
    #[message("the registry {registry} refuses access to {image}{login}")]
    #[hint("`docker login {registry}`")]
    Refused {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// The problem with the stored credentials, if any, and the registry's message.
        login: String,
    },
    /// A server forbids a download, and no login can change that.
    #[message("the registry {registry} forbids the download of {image}: {why}")]
    #[hint(
        "that server asks for no login, so it or a proxy blocks this address; use another network or proxy, a mirror, \
         or an image archive"
    )]
    Blocked {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// The server's response.
        why: String,
    },
    /// The registry refuses an image that is pushed.
    #[message("the registry {registry} does not accept {image}: {why}")]
    Rejected {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// The registry's response.
        why: String,
    },
    /// The registry fails despite retries.
    #[message("the registry {registry} fails for {image}: {why}")]
    Registry {
        /// Host and port.
        registry: String,
        /// The image.
        image: String,
        /// The registry's response.
        why: String,
    },
    /// There is no such image.
    #[message("there is no image {image}")]
    #[optional_hint(others.clone())]
    Missing {
        /// The image.
        image: String,
        /// A hint that lists similar images, if there are any.
        others: Option<String>,
    },
    /// The image does not exist for the required platform.
    #[message("{image} is not available for {wanted}, only for {found}")]
    Platform {
        /// The image.
        image: String,
        /// The platform of this machine, or the one that was asked for.
        wanted: String,
        /// The available platforms.
        found: String,
    },
    /// Content does not match its digest.
    #[message("{what} is damaged: expected {expected}, got {found}")]
    Digest {
        /// The affected image or blob.
        what: String,
        /// The digest in the manifest.
        expected: String,
        /// The digest of the content.
        found: String,
    },
    /// The content cannot be parsed.
    #[message("{what} cannot be read: {why}")]
    Malformed {
        /// The file or image.
        what: String,
        /// The parse error.
        why: String,
    },
    /// The image has no suite.
    #[message("{_0} has no /usr/local/bin/e2e.test")]
    #[hint("the conformance image of Kubernetes has it")]
    NoSuite(String),
    /// A file system operation failed.
    #[message("cannot {what} {}: {source}", path.display())]
    Disk {
        /// `read` or `write`.
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl ImageError {
    /// Whether the user's input is at fault. If not, the network, the registry, or the disk failed, and a retry may
    /// succeed.
    pub fn is_input_error(&self) -> bool {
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

    /// Maps an OS error to `Disk`, and any other read error to `Malformed`.
    pub(crate) fn reading(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |error| match error.raw_os_error() {
            Some(_) => Self::disk("read", path)(error),
            None => Self::malformed(path.display(), error),
        }
    }

    pub(crate) fn writing(path: &Path) -> impl FnOnce(io::Error) -> Self {
        Self::disk("write", path)
    }

    fn disk(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Disk { what: operation, path, source }
    }

    pub(crate) fn malformed(subject: impl ToString, reason: impl ToString) -> Self {
        Self::Malformed { what: subject.to_string(), why: reason.to_string() }
    }
}
