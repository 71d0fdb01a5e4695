//! I/O helpers: size-limited reads, checksums, atomic file replacement, the rule for what may be replaced, directory walks, tar and gzip readers,
//! and standard output and error that a slow reader cannot block.

mod archive;
mod archive_format;
mod blocking;
mod digest;
mod gzip;
pub mod output;
mod output_dir;
mod private;
mod read;
mod shown_path;
mod walk;
mod write;

pub use archive::{Entry, HeaderTooLarge, safe_entry_path, walk_tar, walk_tar_seeking};
pub use archive_format::ArchiveFormat;
pub use blocking::{BROKEN_PIPE_EXIT_STATUS, BlockingWriter};
pub use digest::{add_to_digest, sha256};
pub use gzip::{Gzip, skip_padding};
pub use output_dir::{OutputDir, OutputError, RECORD_FILE};
pub use private::create_private_dir;
pub use read::{ByteCountingReader, read_at_most, read_head};
pub use shown_path::shown_path;
pub use walk::{WalkError, files_below, walk};
pub use write::{AtomicFile, PendingFile};
