//! Images out of registries, archives, and folders.

mod build;
mod limits;
mod mirror;
mod registries;
mod server;
mod suite;
