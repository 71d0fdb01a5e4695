//! Searches a test binary for words. Most of a binary is code and debugging information, so only one section is read.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use memchr::memmem::Finder;

/// The section with Go's string constants.
const TEXTS: &str = ".rodata\0";

/// The section with the names of functions.
const FUNCTIONS: &str = ".gopclntab\0";

/// How much is read at once. It fits into the processor's cache.
const WINDOW_BYTES: usize = 128 << 10;

/// Whether a binary has a text as a constant.
pub(crate) fn has_text(binary: &Path, text: &str) -> bool {
    search(binary, TEXTS, [text]) == [true]
}

/// For each part of a name, whether a binary has such a function. A zero byte ends a name.
pub(crate) fn has_functions<const N: usize>(binary: &Path, names: [&str; N]) -> [bool; N] {
    search(binary, FUNCTIONS, names)
}

/// Searches a section, or the whole file if it has no such section. A file that cannot be read has no words.
fn search<const N: usize>(binary: &Path, section: &str, words: [&str; N]) -> [bool; N] {
    let mut found = [false; N];
    let Ok(file) = File::open(binary) else { return found };
    let overlap = words.iter().map(|word| word.len()).max().unwrap_or(0);
    let (finders, mut window) = (words.map(Finder::new), vec![0; WINDOW_BYTES + overlap]);
    let Range { mut start, end } = find_section(&file, section).unwrap_or(0..u64::MAX);
    while start < end
        && let Ok(length @ 1..) = file.read_at(&mut window, start)
    {
        for (found, finder) in found.iter_mut().zip(&finders) {
            *found = *found || finder.find(&window[..length]).is_some();
        }
        start += if length > overlap { length - overlap } else { length } as u64;
    }
    found
}

/// Where a section lies in a little-endian ELF file for 64 bits.
fn find_section(file: &File, name: &str) -> Option<Range<u64>> {
    let has = |offset: u64, text: &str| {
        let mut bytes = vec![0; text.len()];
        file.read_exact_at(&mut bytes, offset).is_ok() && bytes == text.as_bytes()
    };
    let number = |offset: u64, length: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..length], offset).ok().map(|()| u64::from_le_bytes(bytes))
    };
    if !has(0, "\x7fELF\x02\x01") {
        return None;
    }
    // The fields are e_shoff, e_shnum, and e_shstrndx of the file, and sh_name, sh_offset, and sh_size of a section.
    let (table, count, names) = (number(0x28, 8)?, number(0x3c, 2)?, number(0x3e, 2)?);
    let field =
        |index: u64, offset, length| number(table.checked_add(64 * index + offset)?, length);
    let names = field(names, 0x18, 8)?;
    for index in 0..count {
        if has(names.checked_add(field(index, 0, 4)?)?, name) {
            let start = field(index, 0x18, 8)?;
            return Some(start..start.checked_add(field(index, 0x20, 8)?)?);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_program_is_searched_only_in_its_constants() {
        let program = std::env::current_exe().unwrap();
        assert!(has_text(&program, "a constant of this test"));
        // The names of sections are at the end of the file.
        assert!(!has_text(&program, &".SHSTRTAB\0".to_lowercase()));
    }

    proptest! {
        #[test]
        fn a_file_with_a_broken_header_is_searched_whole(
            header in prop::collection::vec(prop_oneof![8 => Just(0), 1 => Just(255), 1 => any::<u8>()], 0..200),
            place in WINDOW_BYTES - 20..WINDOW_BYTES + 20,
        ) {
            let mut bytes = [b"\x7fELF\x02\x01", &header[..]].concat();
            bytes.resize(place, 0);
            bytes.extend(b"main.Last");
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, bytes).unwrap();
            prop_assert_eq!(has_functions(file.path(), ["main.Last", "main.Not"]), [true, false]);
        }
    }
}
