//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod admin_names {
    pub use crate::admin::UnreadyComponent as Unready;
    pub use crate::admin::{AdminServer as Admin, ReadinessLatch as Latch};
}

pub(crate) mod backoff_names {
    pub use crate::backoff::{
        is_hostname_mismatch as is_of_another_name, is_timeout_status as is_silent,
        root_cause_message as innermost,
    };
}

pub(crate) mod drain_names {
    pub use crate::drain::{DrainOutcome as Drained, ShutdownSignal as Asked};
}

pub(crate) mod reverse_names {
    pub use crate::reverse::{OpenConnection as Open, ReverseConnector as Opener};
    pub use crate::reverse::{
        ReverseConnectInfo as Reached, ReverseConnection as Opened, ReverseListener as Accepted,
    };
}

pub(crate) mod tls_names {
    pub use crate::tls::ConnectionCloser as Cutter;
}

pub(crate) mod limits_names {
    pub use crate::limits::{
        MAX_CONNECTIONS as CONNECTIONS, MAX_HANDSHAKES as HANDSHAKES,
        MAX_TRACE_ITEMS as TRACE_ITEMS, RESPONSE_HEADER_BYTES as ANSWER_HEADER_BYTES,
    };
}

pub(crate) mod packed_names {
    pub use crate::packed::decompress_bounded as unpack;
}

pub(crate) mod trace_names {
    pub use crate::trace::{
        InjectTraceContext as Inject, TRACE_TARGET as TARGET, child_span_of as child_of,
        set_parent_from_traceparent as from_text, to_traceparent as to_text,
    };
}

pub(crate) mod uds_names {
    pub use crate::uds::listener_pid as process_at;
}
