//! The archives that CI systems and other runners hand out: zip, and tar that is plain or compressed.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt as _;

use multibeam_conformance::input::{self, InputError};
use multibeam_conformance::limits::ARCHIVE;
use zip::ZipArchive;

use crate::limits::FILES;

/// Calls `each` with the path and the content of every regular file in an archive; `shown` is its name in messages.
/// Returns false if the file is not an archive. The paths of a zip file may lead out of it.
///
/// # Errors
/// When it is damaged, refused, or too large.
pub fn archive_files(
    file: File,
    shown: &str,
    each: &mut dyn FnMut(&str, &mut dyn Read),
) -> Result<bool, InputError> {
    let mut magic = [0; 2];
    if file.read_exact_at(&mut magic, 0).is_err() || magic != *b"PK" {
        return input::archive_files(BufReader::new(file), shown, each);
    }
    let path = || shown.to_owned();
    let broken = |error| InputError::Archive { path: path(), source: io::Error::from(error) };
    let mut zip = ZipArchive::new(BufReader::new(file)).map_err(broken)?;
    let (count, mut bytes) = (zip.len(), 0_u64);
    for index in 0..count {
        let entry = zip.by_index(index).map_err(broken)?;
        bytes = bytes.saturating_add(entry.size());
        if bytes > ARCHIVE || count > FILES {
            let what = format!("more than {FILES} files, or {ARCHIVE} bytes after decompression");
            return Err(InputError::Limit { path: path(), what });
        }
        if entry.is_file() {
            // One byte more, so that the end is reached, where the checksum is compared.
            let (name, most) = (entry.name().replace('\\', "/"), entry.size() + 1);
            each(name.trim_start_matches("./"), &mut entry.take(most));
        }
    }
    Ok(true)
}
