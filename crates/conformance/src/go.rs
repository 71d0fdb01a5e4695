//! Validators that accept exactly the e-mail addresses, numbers, and URLs that Go's standard library accepts, because
//! the CNCF's conformance bot is written in Go.
//!
//! The code follows the RFCs and Go's documentation. Tests compare it with the answers of Go 1.26 in
//! `answers.tsv`.

mod mail;
mod number;
mod url;

pub(crate) use mail::is_email_address;
pub(crate) use number::{is_float, is_integer};
pub(crate) use url::{is_request_uri, url_scheme};

#[cfg(test)]
mod tests;
