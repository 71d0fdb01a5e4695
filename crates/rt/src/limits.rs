//! All limits of the transports. docs/internals/limits.md lists most of them.

use std::time::Duration;

/// How long a unary call may take on the server, unless its method has its own limit. This is longer than a leader
/// election among the aggregators, and shorter than a worker's default lease.
pub(crate) const CALL_DEADLINE: Duration = Duration::from_secs(30);

/// How long an upload, such as a suite's list of specs, may take: megabytes over a slow link.
pub const UPLOAD_DEADLINE: Duration = Duration::from_secs(120);

/// How often an idle connection is pinged.
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// How long a client's ping may go unanswered before the connection is closed. So a client notices a broken connection
/// 15 s after the last traffic; the kernel alone would keep it open for hours.
pub(crate) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a server's ping may go unanswered. The ping waits behind all the data that a slow client has yet to
/// receive, up to [`STREAM_WINDOW_BYTES`] for a download. Only the release of resources depends on this limit.
pub(crate) const SERVER_KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(300);

/// How many threads may wait for slow readers at once: half of the runtime's blocking threads. Further readers wait.
pub(crate) const MAX_READER_THREADS: usize = 256;

/// How long it may take to make a connection, including TLS.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a client may take for its TLS handshake.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of concurrent TLS handshakes per server. Further connections wait in the kernel's queue. This
/// bounds the resources that unauthenticated peers can use.
pub(crate) const MAX_HANDSHAKES: usize = 512;

/// The maximum number of connections per server. Further ones wait in the kernel's queue.
pub(crate) const MAX_CONNECTIONS: usize = 4096;

/// The maximum number of concurrent calls per connection, including streams. Further calls wait.
pub(crate) const CONCURRENT_STREAMS: u32 = 256;

/// The maximum size of a request's headers.
pub(crate) const REQUEST_HEADER_BYTES: u32 = 16 << 10;

/// The maximum size of a response's headers, which carry error messages.
pub(crate) const RESPONSE_HEADER_BYTES: u32 = 64 << 10;

/// The flow control window per stream. HTTP/2's default (64 KiB) makes a single large spec report wait for several
/// round trips.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 1 << 20;

/// The flow control window per connection.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;

/// How often certificate files are polled for changes.
pub(crate) const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(5);

/// The maximum size of a certificate or key file.
pub(crate) const CERTIFICATE_BYTES: u64 = 1 << 20;

/// How long a service may take to shut down: calls in progress are answered, and streams end.
pub const DRAIN_GRACE: Duration = Duration::from_secs(10);

/// The maximum number of connections to the admin endpoints.
pub(crate) const ADMIN_CONNECTIONS: usize = 64;

/// How long a connection to the admin endpoints may stay idle, or take for its request.
pub(crate) const ADMIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of a request to the admin endpoints.
pub(crate) const ADMIN_REQUEST_BYTES: usize = 16 << 10;

/// The cap on sizes set by `OTEL_*` variables: spans in the exporter's queue or in a batch, and attributes, events, or
/// links of a span.
pub(crate) const MAX_TRACE_ITEMS: u32 = 65_536;
