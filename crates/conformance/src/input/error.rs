//! Errors in reading the input of a verification.

use std::io;

use multibeam_text::Hinted;

/// Why the files of a conformance submission or run could not be read.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum InputError {
    /// An I/O error.
    #[message("cannot read {path}")]
    Io {
        /// The path.
        path: String,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// Neither a file nor a directory.
    #[message("{path} is neither a file nor a directory")]
    #[hint("nothing else is opened")]
    Special {
        /// The path.
        path: String,
    },
    /// A file of an unknown kind.
    #[message(
        "{path}: expected a directory, a tar archive (plain, gzip, or zstd), e2e.log, or junit_01.xml"
    )]
    Unknown {
        /// The path.
        path: String,
    },
    /// There is nothing to verify.
    #[message("{path}: nothing to verify, expected e2e.log and junit_01.xml somewhere in it")]
    Nothing {
        /// The path.
        path: String,
    },
    /// Two files for the same purpose in one directory.
    #[message("{path}: a second {what}, expected only one")]
    #[hint("verify each pair by itself")]
    Twice {
        /// The path of the second one.
        path: String,
        /// The standard name for such a file.
        what: &'static str,
    },
    /// The same file twice in an archive.
    #[message("{path} is in the archive twice, expected once")]
    #[hint("create the archive again")]
    Again {
        /// The path.
        path: String,
    },
    /// An archive that is damaged.
    #[message("{path} cannot be read as an archive")]
    Archive {
        /// The path.
        path: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// An archive has an unsafe entry, such as a link or a device.
    #[message("{path}: refused because of its entry {entry:?}: {fault}")]
    Entry {
        /// The archive.
        path: String,
        /// The name of the entry, truncated if it is long.
        entry: String,
        /// Why the entry is rejected.
        fault: EntryFault,
    },
    /// One of the [`limits`](crate::limits) is exceeded.
    #[message("{path}: {what}")]
    Limit {
        /// The path.
        path: String,
        /// A description of the exceeded limit.
        what: String,
    },
}

/// Why an archive entry is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EntryFault {
    /// `../` or an absolute path.
    #[error("its path leads out of the archive")]
    Path,
    /// A symbolic or hard link.
    #[error("it is a link; results contain only regular files")]
    Link,
    /// A device or a pipe.
    #[error("it is a device or a pipe; results contain only regular files")]
    Device,
    /// A file with holes, which can be huge without taking any space.
    #[error("it is a sparse file; results contain only regular files")]
    Sparse,
}
