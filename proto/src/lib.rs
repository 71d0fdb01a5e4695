//! The wire protocol: gRPC services and messages, and their conversions from and to the model types.
//!
//! The `.proto` files are the reference for the protocol. The test `regenerate` generates the Rust code in `src/gen`
//! from them. That code is checked in, so that builds need no protobuf compiler. Conversions check only that a message
//! is well-formed, and their errors name the offending field.

pub mod cancelled_runs;
mod convert;

pub use convert::{WireError, WireErrorKind};

/// Messages and services of the coordinator.
pub mod coordinator {
    /// Version 1.
    #[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
    #[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
    pub mod v1 {
        include!("gen/multibeam.coordinator.v1.rs");
    }
}

/// Messages and services of the aggregator.
pub mod aggregator {
    /// Version 1.
    #[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
    #[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
    pub mod v1 {
        include!("gen/multibeam.aggregator.v1.rs");
    }
}

/// The service through which a worker reads the spec reports of other workers from the aggregator.
#[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
#[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
pub mod reports {
    include!("gen/multibeam.reports.v1.rs");
}

/// The service through which operators back up and restore the aggregators.
#[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
#[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
pub mod backups {
    include!("gen/multibeam.backups.v1.rs");
}

/// The service for progress reports of running specs.
#[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
#[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
pub mod progress {
    include!("gen/multibeam.progress.v1.rs");
}

/// The service for the test history of ended runs.
#[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
#[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
pub mod grid {
    include!("gen/multibeam.grid.v1.rs");
}

/// The service that says which clusters have workers.
#[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
#[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
pub mod workers {
    include!("gen/multibeam.workers.v1.rs");
}

/// The service on the local control socket of a `multibeam run` process.
#[allow(missing_docs, reason = "generated; the .proto files hold the documentation")]
#[allow(clippy::pedantic, clippy::nursery, unreachable_pub)]
pub mod control {
    include!("gen/multibeam.control.v1.rs");
}

/// The largest message that either side sends or accepts, in bytes. Set it on every client and server,
/// because the default of the gRPC library (4 MiB) is too small for a spec that prints a lot.
pub const MAX_MESSAGE_BYTES: usize = 64 << 20;

/// The maximum size of a file that a worker uploads for a run's results, in bytes.
pub const MAX_FILE_BYTES: usize = 32 << 20;

/// A metadata key of an `UNAVAILABLE` status: this coordinator is healthy, but another one is active.
pub const STANDBY_METADATA_KEY: &str = "multibeam-standby";

/// A metadata key for the sender's reason why it cannot use the ledger. A worker sets it on its `Work` call. A
/// standby sets it on its refusals, because it cannot take over. The active coordinator sets it on the `NOT_FOUND` of a
/// `Status` call, because another one may have replaced it unnoticed.
pub const LEDGER_OUTAGE_KEY: &str = "multibeam-ledger-outage-bin";

/// A metadata key of a worker's `Work` call: no active coordinator has answered this worker for a while.
pub const STRANDED_WORKER_KEY: &str = "multibeam-stranded";

/// A metadata key of a `FAILED_PRECONDITION` status: the sending aggregator's data directory differs from the one that
/// its peers remember.
pub const DIRECTORY_MISMATCH_KEY: &str = "multibeam-disowned";

/// A metadata key of a `Deliver` call: the origin of the sending aggregator's ledger, in decimal. On a
/// `FAILED_PRECONDITION` status, it says that the receiver's ledger has another origin.
pub const ORIGIN_KEY: &str = "multibeam-origin";

/// The size of the pieces that [`chunks`] makes, in bytes.
pub const CHUNK_BYTES: usize = 256 << 10;

/// Cuts `data` into pieces for a stream, without copying. Empty data gives one empty piece, so that the
/// reader can tell "empty" from "missing".
pub fn chunks(mut data: bytes::Bytes) -> impl Iterator<Item = bytes::Bytes> + Send {
    let mut first = true;
    std::iter::from_fn(move || {
        if data.is_empty() && !first {
            return None;
        }
        first = false;
        Some(data.split_to(data.len().min(CHUNK_BYTES)))
    })
}
