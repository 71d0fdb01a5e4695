//! Unpacks the archives that CI systems hand out: zip, and tar that is plain or compressed.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Component, Path};

use multibeam_reader::archive_files;

use crate::support::error::with_causes;
use crate::support::files::create_with_parents;

/// How many bytes all archives of one merge may have when they are unpacked.
const MAX_UNPACKED: u64 = 16 << 30;

/// How many files they may have.
const MAX_FILES: u64 = 1_000_000;

/// Counts what has been unpacked.
#[derive(Debug, Default)]
pub(super) struct Unpacker {
    bytes: u64,
    files: u64,
}

impl Unpacker {
    /// Unpacks the visible regular files of an archive into a directory.
    pub(super) fn unpack(&mut self, archive: &Path, to: &Path) -> io::Result<()> {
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
        self.bytes += io::copy(&mut content.take(left + 1), &mut create_with_parents(&path)?)?;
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
    use std::fs;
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
