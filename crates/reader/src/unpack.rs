//! Unpacks the archives that CI systems hand out: zip, and tar that is plain or compressed.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Component, Path};

use multibeam_text::with_causes;

use crate::archive::archive_files;
use crate::layout::ARCHIVES;
use crate::own::is_run_file;

/// How many archives may be inside one another.
pub const MAX_NESTED: usize = 3;

/// How many bytes the archives of one [`Unpacker`] may have.
const MAX_UNPACKED: u64 = 16 << 30;

/// How many files they may have.
const MAX_FILES: u64 = 1_000_000;

/// Whether a file is an archive that may have runs of Multibeam, which can only be read when it is unpacked.
#[must_use]
pub fn may_have_runs(archive: &Path) -> bool {
    let (mut has_run, mut has_archive) = (false, false);
    let mut look = |path: &str, _: &mut dyn Read| {
        has_run |= is_run_file(path);
        has_archive |= is_archive(path);
    };
    let read = File::open(archive).map(|file| archive_files(file, "", &mut look));
    // The refusal of an archive of other things is no reason for doubt.
    has_run || has_archive && matches!(read, Ok(Ok(true)))
}

/// Whether a file is named like an archive.
#[must_use]
pub fn is_archive(name: &str) -> bool {
    ARCHIVES.iter().any(|ending| name.to_lowercase().ends_with(ending))
}

/// Counts what has been unpacked.
#[derive(Debug, Default)]
pub struct Unpacker {
    bytes: u64,
    files: u64,
}

impl Unpacker {
    /// Unpacks the visible regular files of an archive into a directory.
    ///
    /// # Errors
    /// When it is no archive, is damaged, or is too large, or its files cannot be written.
    pub fn unpack(&mut self, archive: &Path, to: &Path) -> io::Result<()> {
        let mut written = Ok(());
        let read = archive_files(File::open(archive)?, "it", &mut |name, content| {
            if written.is_ok() {
                written = self.write(name, content, to);
            }
        });
        if read.map_err(|error| io::Error::other(with_causes(&error)))? {
            written
        } else {
            Err(io::Error::other("expected a directory, or a zip or tar archive"))
        }
    }

    fn write(&mut self, name: &str, content: &mut dyn Read, to: &Path) -> io::Result<()> {
        let mut path = to.to_owned();
        for part in Path::new(name).components() {
            match part {
                Component::Normal(part) if part == ".multibeam" => return Ok(()),
                Component::Normal(part) => path.push(part),
                Component::CurDir => {}
                _ => return Err(io::Error::other(format!("the path {name:?} leads out of it"))),
            }
        }
        let left = MAX_UNPACKED.saturating_sub(self.bytes);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        self.bytes += io::copy(&mut content.take(left + 1), &mut File::create(path)?)?;
        self.files += 1;
        if self.bytes > MAX_UNPACKED || self.files > MAX_FILES {
            let gib = MAX_UNPACKED >> 30;
            return Err(io::Error::other(format!(
                "expected at most {gib} GiB and {MAX_FILES} files in all archives"
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn nothing_is_written_outside_or_beyond_the_limit() {
        let unpack = |name: &str, mut unpacker: Unpacker| {
            let here = tempfile::tempdir().unwrap();
            let (archive, to) = (here.path().join("a.zip"), here.path().join("to"));
            let mut zip = zip::ZipWriter::new(File::create(&archive).unwrap());
            zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(b"text").unwrap();
            zip.finish().unwrap();
            let result = unpacker.unpack(&archive, &to).map_err(|error| error.to_string());
            assert!(!here.path().join("file").exists());
            result.map(|()| fs::read_to_string(to.join("a/file")).unwrap())
        };
        assert_eq!(unpack("./a\\file", Unpacker::default()).unwrap(), "text");
        for name in ["../file", "a\\..\\..\\file"] {
            assert!(unpack(name, Unpacker::default()).unwrap_err().contains("leads out"), "{name}");
        }
        let nearly_full = Unpacker { bytes: MAX_UNPACKED - 3, files: 0 };
        assert!(unpack("a/file", nearly_full).unwrap_err().contains("at most 16 GiB"));
    }
}
