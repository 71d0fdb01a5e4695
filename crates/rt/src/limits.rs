//! Every limit of the transports, in one place. docs/limits.md has those that operators can meet.

use std::time::Duration;

/// How long a unary call may take on the server, unless its method has a limit of its own. Longer
/// than an election of the ledger, shorter than a worker's lease.
pub const CALL_DEADLINE: Duration = Duration::from_secs(30);

/// How long a call that carries a whole catalog may take: megabytes over a slow line.
pub const UPLOAD_DEADLINE: Duration = Duration::from_secs(120);

/// How often the peer of a connection without traffic is asked for a sign of life.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// A peer that does not answer this for this long is considered gone. So a cut connection is noticed 15 s after
/// the last traffic; the kernel alone would keep it open for hours.
pub const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long it may take to make a connection, including TLS.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a client may take for its TLS handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The most TLS handshakes at a time per server. Further connections wait in the kernel's queue: without a certificate,
/// a peer gets no further than the handshake.
pub const HANDSHAKES: usize = 512;

/// The most connections at a time per server. Further ones wait in the kernel's queue.
pub const CONNECTIONS: usize = 4096;

/// The most calls at a time per connection, including streams. A client with more calls waits.
pub const CONCURRENT_STREAMS: u32 = 256;

/// The most bytes of the headers of a request.
pub const REQUEST_HEADER_BYTES: u32 = 16 << 10;

/// The most bytes of the headers of a response, which carry the message of an error.
pub const ANSWER_HEADER_BYTES: u32 = 64 << 10;

/// The most bytes in flight per stream. HTTP/2's default (64 KiB) makes a single large spec report wait for several
/// round trips.
pub const STREAM_WINDOW_BYTES: u32 = 1 << 20;

/// The most bytes in flight per connection.
pub const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;

/// How often certificate files are checked for changes, without a signal.
pub const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(5);

/// The most bytes of a certificate or key file.
pub const CERTIFICATE_BYTES: u64 = 1 << 20;

/// How long a service may take to shut down: calls in progress are answered, and streams end.
pub const DRAIN_GRACE: Duration = Duration::from_secs(10);

/// The most connections at a time to the admin endpoints.
pub const ADMIN_CONNECTIONS: usize = 64;

/// How long a connection to the admin endpoints may stay idle, or take for its request.
pub const ADMIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The most bytes of a request to the admin endpoints.
pub const ADMIN_REQUEST_BYTES: usize = 16 << 10;

/// The most that a variable may ask for: spans in the exporter's queue or in a batch, and attributes, events, or
/// links of a span.
pub const TRACE_ITEMS: u32 = 65_536;
