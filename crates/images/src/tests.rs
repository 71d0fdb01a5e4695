//! Tests with images from registries, archives, and directories.

mod build;
mod limits;
mod mirror;
mod registries;
mod server;
mod suite;
