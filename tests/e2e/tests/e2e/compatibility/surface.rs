//! Everything that programs of users rely on is still as in the last release. Additions are allowed.

mod commands;
mod documents;
mod encodings;
mod files;
mod wire;
