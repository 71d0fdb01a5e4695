//! Unpacks a plugin's results archive, with the limits and checks that apply to all untrusted archives.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek as _};
use std::path::Path;

use multibeam_files::Gzip;
use multibeam_model::secrets::Redactor;
use multibeam_redact::{RedactionError, SecretCleaner};
use multibeam_support::files::{create_with_parents, for_each_archive_file};

/// Unpacks a gzipped tar archive into `destination`, and redacts secrets. The directory appears only when it is
/// complete. A binary file that cannot be redacted is omitted. Returns the names of the omitted files, with the
/// reasons.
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
    let cleaner = SecretCleaner::new(redactor).overwriting();
    // Decompress here, because logs can exceed the archive reader's limit on the compression ratio. The reader's size
    // limit still applies.
    let unpacked = write_files(Gzip::new(BufReader::new(archive)), &staging_dir, cleaner);
    unpacked
        .and_then(|omitted_files| fs::rename(&staging_dir, destination).map(|()| omitted_files))
        .inspect_err(|_| drop(fs::remove_dir_all(&staging_dir)))
}

fn write_files(
    mut archive: impl Read,
    destination: &Path,
    cleaner: SecretCleaner<'_>,
) -> io::Result<Vec<(String, RedactionError)>> {
    let mut omitted_files = Vec::new();
    let write = |name: &str, content: &mut dyn Read| {
        // A plugin writes `done` only to signal that it has ended. The file is not a result.
        if name == "done" {
            return Ok(());
        }
        let (name, mut copy) = create_with_redacted_name(destination, name, cleaner)?;
        if cleaner.has_no_secrets() {
            return io::copy(content, &mut copy).map(drop);
        }
        // The unredacted content goes into an unnamed file, which a crash cannot leave behind.
        let mut original = tempfile::tempfile_in(destination)?;
        io::copy(content, &mut original)?;
        original.rewind()?;
        match cleaner.copy_file(&name, original, copy)? {
            Ok(()) => Ok(()),
            // Redaction would break the file's syntax. Fail rather than omit the file, because it may report a failed
            // test.
            Err(reason @ RedactionError::Structure) => {
                Err(io::Error::other(format!("{name}: {reason}")))
            }
            Err(reason) => fs::remove_file(destination.join(&name))
                .map(|()| omitted_files.push((name, reason))),
        }
    };
    if !for_each_archive_file(&mut archive, "its archive", write)? {
        return Err(io::Error::other("expected a tar archive"));
    }
    // Read past the tar padding to the end of the stream, so that the decoder verifies the gzip checksum.
    io::copy(&mut archive.take(1 << 20), &mut io::sink())?;
    Ok(omitted_files)
}

/// Creates a file with secrets redacted from its name. Fails if the redacted name is already taken.
fn create_with_redacted_name(
    destination: &Path,
    original: &str,
    cleaner: SecretCleaner<'_>,
) -> io::Result<(String, File)> {
    let name = cleaner.redact_file_name(original);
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
    fn all_members_of_a_padded_gzip_file_are_read() {
        let mut tar = Vec::new();
        let mut whole = test_archive("a", tar::EntryType::Regular, 0);
        whole.rewind().unwrap();
        Gzip::new(BufReader::new(whole)).read_to_end(&mut tar).unwrap();
        let (home, mut file) = (tempfile::tempdir().unwrap(), tempfile::tempfile().unwrap());
        for part in tar.chunks(513) {
            GzEncoder::new(&file, Compression::fast()).write_all(part).unwrap();
        }
        file.write_all(&[0; 100]).unwrap();
        unpack_plugin_results(file, &home.path().join("out"), &Redactor::default()).unwrap();
        assert_eq!(fs::read(home.path().join("out/a")).unwrap(), b"hi");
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
