//! Recognizes archives and compressed files by their first bytes, because names and media types are not always right.

/// A format of archives, or of compression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are the names of the formats")]
pub enum ArchiveFormat {
    Gzip,
    Zlib,
    Zstd,
    Tar,
    Zip,
    /// A format that Multibeam cannot unpack, with its name.
    Other(&'static str),
}

impl ArchiveFormat {
    /// The format of a file that begins with `head`. A tar file needs its first 263 bytes, and the others need 18.
    pub fn from_head(head: &[u8]) -> Option<Self> {
        if matches!(head.get(257..263), Some(b"ustar\0" | b"ustar ")) && head[..257].contains(&0) {
            return Some(Self::Tar);
        }
        Some(match head {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [0x78, 0x01 | 0x9c | 0xda, ..] => Self::Zlib,
            // `x^` can also begin a text.
            [0x78, 0x5e, rest @ ..] if !rest.iter().take(16).all(u8::is_ascii) => Self::Zlib,
            // The second form is a skippable frame, with which `pzstd` begins a file.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Self::Zstd,
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 7, 8, ..] => Self::Zip,
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Self::Other("xz"),
            [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..] => Self::Other("bzip2"),
            [b'7', b'z', 0xbc, 0xaf, ..] => Self::Other("7z"),
            [0x04, 0x22, 0x4d, 0x18, ..] | [0x02, 0x21, 0x4c, 0x18, ..] => Self::Other("lz4"),
            [0x1f, 0x9d, ..] => Self::Other("compress"),
            [0x5d, 0, 0, ..] => Self::Other("lzma"),
            [b'L', b'Z', b'I', b'P', 1, ..] => Self::Other("lzip"),
            [0xff, 6, 0, 0, b's' | b'S', ..] => Self::Other("snappy"),
            [b'R', b'a', b'r', b'!', 0x1a, ..] => Self::Other("rar"),
            _ => return None,
        })
    }
}
