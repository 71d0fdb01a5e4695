//! Every interface that users' scripts rely on is unchanged since the last release. Additions are allowed.

mod commands;
mod documents;
mod encodings;
mod files;
mod wire;
