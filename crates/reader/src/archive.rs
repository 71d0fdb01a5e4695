//! Streams the files in archives of test results: zip, and plain or compressed tar.

use crate::formats::is_reserved_result_name;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt as _;

use multibeam_conformance::input::{self, EntryFault, InputError};
use multibeam_conformance::limits::{MAX_ARCHIVE_BYTES, MAX_COMPRESSION_RATIO, RATIO_EXEMPT_BYTES};
use multibeam_files::safe_entry_path;
use multibeam_text::shorten;
use zip::ZipArchive;

use crate::limits::MAX_RUN_FILES;

/// The signatures of a regular and of an empty zip file.
const ZIP_SIGNATURES: [&[u8; 4]; 2] = [b"PK\x03\x04", b"PK\x05\x06"];

/// The layout of the fixed part of a zip header.
#[derive(Clone, Copy)]
struct HeaderLayout {
    size: u8,
    /// The offsets at which the lengths of the variable fields are stored. The first field is the name.
    length_offsets: &'static [usize],
}

const LOCAL_HEADER: HeaderLayout = HeaderLayout { size: 30, length_offsets: &[26, 28] };
const CENTRAL_HEADER: HeaderLayout = HeaderLayout { size: 46, length_offsets: &[28, 30, 32] };

/// Calls `visit_file` with the path and content of every regular file in an archive; `display_path` names the archive
/// in messages. Links are skipped, unless they are named like results. Returns false if the file is not an archive.
///
/// # Errors
/// If the archive is damaged, has an unsafe entry, or is too large.
pub fn visit_archive_files(
    file: File,
    display_path: &str,
    visit_file: &mut dyn FnMut(&str, &mut dyn Read),
) -> Result<bool, InputError> {
    let may_skip_link =
        |path: &str| !is_reserved_result_name(path.rsplit('/').next().unwrap_or(path));
    let mut magic = [0; 4];
    if file.read_exact_at(&mut magic, 0).is_err() || !ZIP_SIGNATURES.contains(&&magic) {
        return input::visit_archive_files(
            BufReader::new(file),
            display_path,
            may_skip_link,
            visit_file,
        );
    }
    let path = || display_path.to_owned();
    let corrupt_error = |source| InputError::Archive { path: path(), source };
    let compressed_size = file.metadata().map_err(corrupt_error)?.len();
    let max_bytes = compressed_size
        .saturating_mul(MAX_COMPRESSION_RATIO)
        .clamp(RATIO_EXEMPT_BYTES, MAX_ARCHIVE_BYTES);
    let mut zip =
        ZipArchive::new(BufReader::new(&file)).map_err(|error| corrupt_error(error.into()))?;
    let count = zip.len();
    let mut bytes = 0_u64;
    let mut central_directory_end = zip.central_directory_start();
    for index in 0..count {
        let entry = zip.by_index(index).map_err(|error| corrupt_error(error.into()))?;
        bytes = bytes.saturating_add(entry.size());
        if bytes > max_bytes || count > MAX_RUN_FILES {
            let description = format!(
                "more than {MAX_RUN_FILES} files, or {max_bytes} bytes after decompression"
            );
            return Err(InputError::Limit { path: path(), what: description });
        }
        let entry_name = entry.name().map_err(|error| corrupt_error(error.into()))?;
        let refuse = |fault| {
            let entry = shorten(&entry_name, 120).into_owned();
            Err(InputError::Entry { path: path(), entry, fault })
        };
        let Some(name) = safe_entry_path(&entry_name.replace('\\', "/")) else {
            return refuse(EntryFault::Path);
        };
        if entry.is_symlink() && !may_skip_link(&name) {
            return refuse(EntryFault::Link);
        }
        let (central_name, header_end) =
            name_at(&file, entry.central_header_start(), CENTRAL_HEADER).map_err(corrupt_error)?;
        central_directory_end = central_directory_end.max(header_end);
        if central_name
            != name_at(&file, entry.header_start(), LOCAL_HEADER).map_err(corrupt_error)?.0
        {
            return Err(corrupt_error(io::Error::other("a file has another name in its index")));
        }
        if entry.is_file() {
            // Allow one byte more than the declared size. The zip reader verifies the checksum only when a read hits
            // the end of the entry, and the extra byte also exposes an oversized entry.
            let max_bytes = entry.size() + 1;
            let mut content = entry.take(max_bytes);
            visit_file(&name, &mut content);
            io::copy(&mut content, &mut io::sink()).map_err(corrupt_error)?;
            if content.limit() == 0 {
                return Err(corrupt_error(io::Error::other(
                    "a file is larger than its header says",
                )));
            }
        }
    }
    if file.read_exact_at(&mut magic, central_directory_end).is_ok() && magic == *b"PK\x01\x02" {
        return Err(corrupt_error(io::Error::other("its index has more files than it says")));
    }
    Ok(true)
}

/// Returns the file name in the zip header at `start`, and the offset at which that header ends. No checksum covers
/// names, so the caller compares the names in the local and central headers to detect corruption.
fn name_at(file: &File, start: u64, header: HeaderLayout) -> io::Result<(Vec<u8>, u64)> {
    let mut fixed = vec![0; header.size.into()];
    file.read_exact_at(&mut fixed, start)?;
    let length = |at: &usize| u16::from_le_bytes([fixed[*at], fixed[at + 1]]);
    let mut name = vec![0; length(&header.length_offsets[0]).into()];
    let rest = start + u64::from(header.size);
    file.read_exact_at(&mut name, rest)?;
    Ok((name, rest + header.length_offsets.iter().map(length).map(u64::from).sum::<u64>()))
}
