//! Tests against real Ginkgo: its report files, and its RPC protocol.

mod render_generated;
mod render_matrix;
mod render_memory;
mod render_support;
mod render_zoo;
mod rpc;
