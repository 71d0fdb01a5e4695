//! Searches a Go test binary for string constants. Most of a binary is code and debugging information, so only one
//! section is read.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use memchr::memmem::Finder;

/// The section with Go's string constants.
const STRINGS_SECTION: &str = ".rodata\0";

/// How much is read at once. It fits into the CPU cache.
const WINDOW_BYTES: usize = 128 << 10;

/// Ginkgo links a *stamp* into a binary: a string constant that names the test function that calls `RunSpecs`. This is
/// the stamp's prefix.
const STAMP_PREFIX: &str = "ginkgo-suite-entrypoint[";

/// Maximum length of the function name in a stamp.
const MAX_NAME_BYTES: usize = 256;

/// Whether the binary's string constants contain `text`.
pub(crate) fn binary_contains_string(binary: &Path, text: &str) -> bool {
    File::open(binary).is_ok_and(|file| find_string_offset(&file, text).is_some())
}

/// The linker flag that stamps a binary with the name of the test function that calls `RunSpecs`.
pub(crate) fn entrypoint_stamp_flag(test: &str) -> String {
    format!("-X github.com/onsi/ginkgo/v2/internal.SuiteEntrypoint={STAMP_PREFIX}{test}]")
}

/// The test function that calls `RunSpecs`, if the binary was linked with an [`entrypoint_stamp_flag`].
pub(crate) fn read_stamped_entrypoint(binary: &Path) -> Option<String> {
    let file = File::open(binary).ok()?;
    let mut name = [0; MAX_NAME_BYTES];
    let length = file
        .read_at(
            &mut name,
            find_string_offset(&file, &format!("{STAMP_PREFIX}Test"))? + STAMP_PREFIX.len() as u64,
        )
        .ok()?;
    let text = String::from_utf8_lossy(&name[..length]);
    let (name, _) = text.split_once(']')?;
    name.chars().all(|c| c.is_alphanumeric() || c == '_').then(|| name.to_owned())
}

/// The file offset of `text` among the string constants, or anywhere if the file has no such section.
fn find_string_offset(file: &File, text: &str) -> Option<u64> {
    let finder = Finder::new(text);
    let mut window = vec![0; WINDOW_BYTES + text.len()];
    for start in find_section(file, STRINGS_SECTION).unwrap_or(0..u64::MAX).step_by(WINDOW_BYTES) {
        let length = file.read_at(&mut window, start).ok().filter(|length| *length > 0)?;
        if let Some(offset) = finder.find(&window[..length]) {
            return Some(start + offset as u64);
        }
    }
    None
}

/// The byte range of a section in a 64-bit little-endian ELF file.
fn find_section(file: &File, name: &str) -> Option<Range<u64>> {
    let has_bytes_at = |offset: u64, text: &str| {
        let mut bytes = vec![0; text.len()];
        file.read_exact_at(&mut bytes, offset).is_ok() && bytes == text.as_bytes()
    };
    let read_number = |offset: u64, length: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..length], offset).ok().map(|()| u64::from_le_bytes(bytes))
    };
    if !has_bytes_at(0, "\x7fELF\x02\x01") {
        return None;
    }
    // The ELF header has e_shoff at 0x28, e_shnum at 0x3c, and e_shstrndx at 0x3e. Each 64-byte section header has
    // sh_name at 0, sh_offset at 0x18, and sh_size at 0x20.
    let section_table = read_number(0x28, 8)?;
    let section_count = read_number(0x3c, 2)?;
    let name_section = read_number(0x3e, 2)?;
    let section_field = |index: u64, offset, length| {
        read_number(section_table.checked_add(64 * index + offset)?, length)
    };
    let name_section = section_field(name_section, 0x18, 8)?;
    for index in 0..section_count {
        if has_bytes_at(name_section.checked_add(section_field(index, 0, 4)?)?, name) {
            let start = section_field(index, 0x18, 8)?;
            return Some(start..start.checked_add(section_field(index, 0x20, 8)?)?);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_the_constants_of_a_binary_are_searched() {
        let program = std::env::current_exe().unwrap();
        assert!(binary_contains_string(&program, "a constant of this test"));
        // The names of sections are at the end of the file.
        assert!(!binary_contains_string(&program, &".SHSTRTAB\0".to_lowercase()));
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
            prop_assert_eq!(["main.Last", "main.Not"].map(|text| binary_contains_string(file.path(), text)), [true, false]);
        }
    }
}
