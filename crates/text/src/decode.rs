//! Decodes text files in the encodings that editors use: UTF-8 and UTF-16.

use std::borrow::Cow;

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark. The mark is left out.
pub fn decode(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let (text, _, is_damaged) = encoding_rs::UTF_8.decode(bytes);
    (!is_damaged).then_some(text)
}

/// Like [`decode`], but replaces damaged characters.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_however_an_editor_saves_it() {
        let text = "- testname: Pöd";
        let utf16 = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
            format!("\u{feff}{text}").encode_utf16().flat_map(unit).collect()
        };
        let marked = format!("\u{feff}{text}").into_bytes();
        for bytes in
            [text.as_bytes().to_vec(), marked, utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
        {
            assert_eq!(decode(&bytes).as_deref(), Some(text));
            assert_eq!(decode_lossy(&bytes), text);
        }
        assert_eq!(decode(b"P\xf6d"), None);
        assert_eq!(decode_lossy(b"P\xf6d"), "P\u{fffd}d");
    }
}
