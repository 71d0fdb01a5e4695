//! Postcard, the encoding of the ledger and of the messages that carry its values.

use std::convert::Infallible;

use serde::Serialize;

/// Bytes do not hold a value of the expected type.
pub type Error = postcard::DeserializerError<postcard::UnexpectedEnd, Infallible>;

/// Appends the encoding of `value` to `bytes`.
pub fn append(mut bytes: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, &mut bytes)
        .expect("writing to memory cannot fail and every type has a known shape");
    bytes
}
