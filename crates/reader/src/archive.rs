//! The archives that CI systems and other runners hand out: zip, and tar that is plain or compressed.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt as _;

use multibeam_conformance::input::{self, EntryFault, InputError};
use multibeam_conformance::limits::{ARCHIVE, RATIO, RATIO_FROM};
use multibeam_text::shorten;
use zip::ZipArchive;

use crate::limits::FILES;

/// How a zip file begins, and an empty one.
const ZIP: [&[u8; 4]; 2] = [b"PK\x03\x04", b"PK\x05\x06"];

/// The fixed part of a header in a zip file.
#[derive(Clone, Copy)]
struct Header {
    size: u8,
    /// Where it has the lengths of the fields that follow it. The first is the name.
    lengths: &'static [usize],
}

const BEFORE_CONTENT: Header = Header { size: 30, lengths: &[26, 28] };
const IN_INDEX: Header = Header { size: 46, lengths: &[28, 30, 32] };

/// Calls `each` with the path and the content of every regular file in an archive; `shown` is its name in messages.
/// Returns false if the file is not an archive.
///
/// # Errors
/// When it is damaged, refused, or too large.
pub fn archive_files(
    file: File,
    shown: &str,
    each: &mut dyn FnMut(&str, &mut dyn Read),
) -> Result<bool, InputError> {
    let mut magic = [0; 4];
    if file.read_exact_at(&mut magic, 0).is_err() || !ZIP.contains(&&magic) {
        return input::archive_files(BufReader::new(file), shown, each);
    }
    let path = || shown.to_owned();
    let broken = |source| InputError::Archive { path: path(), source };
    let packed = file.metadata().map_err(broken)?.len();
    let most = packed.saturating_mul(RATIO).clamp(RATIO_FROM, ARCHIVE);
    let mut zip = ZipArchive::new(BufReader::new(&file)).map_err(|error| broken(error.into()))?;
    let (count, mut bytes) = (zip.len(), 0_u64);
    let mut end_of_index = zip.central_directory_start();
    for index in 0..count {
        let entry = zip.by_index(index).map_err(|error| broken(error.into()))?;
        bytes = bytes.saturating_add(entry.size());
        if bytes > most || count > FILES {
            let what = format!("more than {FILES} files, or {most} bytes after decompression");
            return Err(InputError::Limit { path: path(), what });
        }
        let Some(name) = inside(entry.name()) else {
            let entry = shorten(entry.name(), 120).into_owned();
            return Err(InputError::Entry { path: path(), entry, fault: EntryFault::Path });
        };
        let (listed, next) =
            name_at(&file, entry.central_header_start(), IN_INDEX).map_err(broken)?;
        end_of_index = end_of_index.max(next);
        if listed != name_at(&file, entry.header_start(), BEFORE_CONTENT).map_err(broken)?.0 {
            return Err(broken(io::Error::other("a file has another name in its index")));
        }
        if entry.is_file() {
            // One byte more, so that the end is reached, where the checksum is compared.
            let most = entry.size() + 1;
            let mut content = entry.take(most);
            each(&name, &mut content);
            io::copy(&mut content, &mut io::sink()).map_err(broken)?;
            if content.limit() == 0 {
                return Err(broken(io::Error::other("a file is larger than its header says")));
            }
        }
    }
    if file.read_exact_at(&mut magic, end_of_index).is_ok() && magic == *b"PK\x01\x02" {
        return Err(broken(io::Error::other("its index has more files than it says")));
    }
    Ok(true)
}

/// The name in the header at an offset of a zip file, and where the header ends. No checksum covers names, but each
/// is there twice.
fn name_at(file: &File, start: u64, header: Header) -> io::Result<(Vec<u8>, u64)> {
    let mut fixed = vec![0; header.size.into()];
    file.read_exact_at(&mut fixed, start)?;
    let length = |at: &usize| u16::from_le_bytes([fixed[*at], fixed[at + 1]]);
    let mut name = vec![0; length(&header.lengths[0]).into()];
    let rest = start + u64::from(header.size);
    file.read_exact_at(&mut name, rest)?;
    Ok((name, rest + header.lengths.iter().map(length).map(u64::from).sum::<u64>()))
}

/// The path of an entry with `/` and without `.`; `None` if it leads out of the archive.
fn inside(name: &str) -> Option<String> {
    let parts = Vec::from_iter(name.split(['/', '\\']).filter(|part| !matches!(*part, "" | ".")));
    (!name.starts_with(['/', '\\']) && !parts.contains(&"..")).then(|| parts.join("/"))
}
