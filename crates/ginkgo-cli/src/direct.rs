//! Runs a suite directly, as `ginkgo` does: each process is started once, with no discovery and no ledger.
//!
//! | file | job |
//! |---|---|
//! | `single`, `output` | one process, and the console that it prints itself |
//! | `parallel` | several processes and their connections |
//! | `session` | the answers to those processes, their console, and their merged report |
//! | `counter` | which group each process runs next |
//! | `filter` | keeps secrets and commands for CI runners out of what suites print |
//! | `memory` | the pages and timings of earlier runs |

mod counter;
mod filter;
mod output;
pub(crate) mod parallel;
mod session;
pub(crate) mod single;
mod suite_cache;
