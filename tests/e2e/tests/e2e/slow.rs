//! Topics whose tests are all slow, so only `make test-slow` runs them.

mod host;
mod large_reports;
mod membership;
mod network;
mod phases;
mod search;
mod services;
mod takeover;
mod tracing;
