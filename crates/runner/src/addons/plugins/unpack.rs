//! Unpacks a plugin's results archive, with the limits and checks that apply to all untrusted archives.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek as _};
use std::path::Path;

use flate2::read::GzDecoder;
use multibeam_model::secrets::Redactor;
use multibeam_redact::{Cleaner, RedactionError};

use crate::support::files::{create_with_parents, each_in_archive};

/// Unpacks a gzipped tar archive into `destination`, and redacts secrets. The directory appears only when it is
/// complete. Returns the binary files that were omitted.
pub(super) fn unpack_plugin_results(
    mut archive: File,
    destination: &Path,
    redactor: &Redactor,
) -> io::Result<Vec<(String, RedactionError)>> {
    let parent = destination.parent().unwrap_or(Path::new("."));
    let staging_dir =
        parent.join(format!(".{}.part", destination.file_name().unwrap_or_default().display()));
    for stale in [&staging_dir, destination].into_iter().filter(|path| path.exists()) {
        fs::remove_dir_all(stale)?;
    }
    fs::create_dir_all(&staging_dir)?;
    archive.rewind()?;
    let cleaner = Cleaner::new(redactor).overwriting();
    // Decompress here, because logs can exceed the archive reader's limit on the compression ratio. The reader's size
    // limit still applies.
    let unpacked = write_files(GzDecoder::new(BufReader::new(archive)), &staging_dir, cleaner);
    unpacked
        .and_then(|omitted_files| fs::rename(&staging_dir, destination).map(|()| omitted_files))
        .inspect_err(|_| drop(fs::remove_dir_all(&staging_dir)))
}

fn write_files(
    mut archive: impl Read,
    destination: &Path,
    cleaner: Cleaner<'_>,
) -> io::Result<Vec<(String, RedactionError)>> {
    let mut omitted_files = Vec::new();
    let write = |name: &str, content: &mut dyn Read| {
        // This file only signals that the plugin has ended.
        if name == "done" {
            return Ok(());
        }
        let (name, mut copy) = create_with_redacted_name(destination, name, cleaner)?;
        if cleaner.is_idle() {
            return io::copy(content, &mut copy).map(drop);
        }
        // The unredacted content goes into an unnamed file, which a crash cannot leave behind.
        let mut original = tempfile::tempfile_in(destination)?;
        io::copy(content, &mut original)?;
        original.rewind()?;
        match cleaner.copy_file(&name, original, copy)? {
            Ok(()) => Ok(()),
            // The file may report a failed test, so omitting it could hide a failure.
            Err(reason @ RedactionError::Structure) => {
                Err(io::Error::other(format!("{name}: {reason}")))
            }
            Err(reason) => fs::remove_file(destination.join(&name))
                .map(|()| omitted_files.push((name, reason))),
        }
    };
    if !each_in_archive(&mut archive, "its archive", write)? {
        return Err(io::Error::other("expected a tar archive"));
    }
    // The gzip checksum is at the end, after some padding.
    io::copy(&mut archive.take(1 << 20), &mut io::sink())?;
    Ok(omitted_files)
}

/// Creates a file with secrets redacted from its name. Fails if the redacted name is already taken.
fn create_with_redacted_name(
    destination: &Path,
    original: &str,
    cleaner: Cleaner<'_>,
) -> io::Result<(String, File)> {
    let name = cleaner.name(original);
    if name != original && destination.join(&name).exists() {
        return Err(io::Error::other(format!("two files are named {name} without their secrets")));
    }
    create_with_parents(&destination.join(&name)).map(|file| (name, file))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    /// An archive with one entry, without its last `cut` bytes.
    fn test_archive(name: &str, kind: tar::EntryType, cut: usize) -> File {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_size(2);
        header.set_cksum();
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        archive.append(&header, &b"hi"[..]).unwrap();
        let bytes = archive.into_inner().unwrap().finish().unwrap();
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&bytes[..bytes.len() - cut]).unwrap();
        file
    }

    #[test]
    fn results_are_unpacked_completely_into_their_directory_or_not_at_all() {
        let (home, redactor) = (tempfile::tempdir().unwrap(), Redactor::default());
        let (destination, file) = (home.path().join("results/node"), tar::EntryType::Regular);
        unpack_plugin_results(test_archive("./a/b", file, 0), &destination, &redactor).unwrap();
        assert_eq!(fs::read(destination.join("a/b")).unwrap(), b"hi");
        let absolute = home.path().join("results/out");
        for refused in [
            test_archive("../out", file, 0),
            test_archive(absolute.to_str().unwrap(), file, 0),
            test_archive("link", tar::EntryType::Symlink, 0),
            test_archive("cut", file, 3),
        ] {
            unpack_plugin_results(refused, &destination, &redactor).unwrap_err();
            assert_eq!(fs::read_dir(home.path().join("results")).unwrap().count(), 0);
        }
    }
}
