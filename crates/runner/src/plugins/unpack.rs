//! Unpacks what a plugin hands back, with the limits and refusals for any archive from outside.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek as _};
use std::path::Path;

use flate2::read::GzDecoder;

use super::mask::Mask;
use crate::files::{create_with_parents, each_in_archive};

/// Unpacks a tar archive with gzip into the directory `to`, with secrets masked. It exists only when it is whole.
pub(super) fn unpack(mut packed: File, to: &Path, mask: &Mask) -> io::Result<()> {
    let parent = to.parent().unwrap_or(Path::new("."));
    let unfinished = parent.join(format!(".{}.part", to.file_name().unwrap_or_default().display()));
    for earlier in [&unfinished, to].into_iter().filter(|it| it.exists()) {
        fs::remove_dir_all(earlier)?;
    }
    fs::create_dir_all(&unfinished)?;
    packed.rewind()?;
    // Logs can shrink more than an archive may whose gzip is read for it. The limit on its size holds.
    let unpacked = write_files(GzDecoder::new(BufReader::new(packed)), &unfinished, mask);
    unpacked
        .and_then(|()| fs::rename(&unfinished, to))
        .inspect_err(|_| drop(fs::remove_dir_all(&unfinished)))
}

fn write_files(mut archive: impl Read, to: &Path, mask: &Mask) -> io::Result<()> {
    let write = |name: &str, content: &mut dyn Read| match name {
        // That is no result.
        "done" => Ok(()),
        _ => mask.copy(content, create_with_parents(&to.join(name))?),
    };
    if !each_in_archive(&mut archive, "its archive", write)? {
        return Err(io::Error::other("expected a tar archive"));
    }
    // The checksum is at the end, behind some padding.
    io::copy(&mut archive.take(1 << 20), &mut io::sink()).map(drop)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    /// An archive with one entry, without its last `cut` bytes.
    fn packed(name: &str, kind: tar::EntryType, cut: usize) -> File {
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
    fn results_are_whole_and_in_their_folder_or_not_there() {
        let (home, mask) = (tempfile::tempdir().unwrap(), Mask::of([].into_iter()).unwrap());
        let (to, file) = (home.path().join("results/node"), tar::EntryType::Regular);
        unpack(packed("./a/b", file, 0), &to, &mask).unwrap();
        assert_eq!(fs::read(to.join("a/b")).unwrap(), b"hi");
        let absolute = home.path().join("results/out");
        for refused in [
            packed("../out", file, 0),
            packed(absolute.to_str().unwrap(), file, 0),
            packed("link", tar::EntryType::Symlink, 0),
            packed("cut", file, 3),
        ] {
            unpack(refused, &to, &mask).unwrap_err();
            assert_eq!(fs::read_dir(home.path().join("results")).unwrap().count(), 0);
        }
    }
}
