//! The SHA-256 of a stream of any size.

use std::io::{self, BufRead as _, BufReader, Read};

use sha2::{Digest as _, Sha256};

/// The SHA-256 of a stream in hex.
///
/// # Errors
/// When it cannot be read.
pub fn sha256(content: impl Read) -> io::Result<String> {
    let mut digest = Sha256::new();
    add_to_digest(&mut digest, content)?;
    Ok(hex::encode(digest.finalize()))
}

/// Adds the rest of a stream to a digest.
///
/// # Errors
/// When it cannot be read.
pub fn add_to_digest(digest: &mut Sha256, content: impl Read) -> io::Result<()> {
    let mut content = BufReader::with_capacity(1 << 16, content);
    while let bytes @ [_, ..] = content.fill_buf()? {
        digest.update(bytes);
        let count = bytes.len();
        content.consume(count);
    }
    Ok(())
}
