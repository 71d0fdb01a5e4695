//! Finds the logs in tar and zip archives. Nothing is written to a disk.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::sync_channel;
use std::thread;

use multibeam_conformance::limits::HEADERS;
use multibeam_files::walk_tar;
use zip::ZipArchive;

use super::open::{Input, open};

/// How many archives may be inside one another.
const DEPTH: usize = 3;

/// What the beginning of a log has, in one of its forms.
const SIGNS: [&str; 4] = ["\"audit.k8s.io/", "\"auditID", "\"AuditId\"", "\"protoPayload\""];

/// A file, or a part of an archive.
pub(crate) enum Found {
    /// A log, unpacked.
    Log(Input),
    /// Something else.
    Other,
    /// An archive that cannot be read to its end.
    Broken(io::Error),
}

type Visit<'v, E> = dyn FnMut(&Path, Found) -> Result<(), E> + 'v;

/// Takes a file of an archive with its name.
type Give<'g> = dyn FnMut(&Path, &mut dyn Read) -> io::Result<()> + 'g;

/// Whether a file looks like an audit log, or is an archive.
pub(crate) fn is_log(path: &Path) -> bool {
    File::open(path).is_ok_and(|file| {
        if is_zip(&file) {
            return ZipArchive::new(BufReader::new(file)).is_ok();
        }
        open(Box::new(file)).is_ok_and(|(begin, _)| is_tar(&begin) || has_events(&begin))
    })
}

/// Visits a file as a log. If it is an archive, visits its files instead, as `ARCHIVE/NAME`.
///
/// # Errors
/// When it cannot be opened. The second result is what `visit` fails with.
pub(crate) fn each_log<E>(path: &Path, visit: &mut Visit<'_, E>) -> io::Result<Result<(), E>> {
    let file = File::open(path)?;
    if is_zip(&file) {
        return Ok(members(path, 1, visit, |give| zip_files(file, give)));
    }
    let (begin, input) = open(Box::new(file))?;
    if is_tar(&begin) {
        return Ok(members(path, 1, visit, |give| tar_files(input, give)));
    }
    Ok(visit(path, Found::Log(input)))
}

/// False for a pipe: a zip archive is read from its end.
fn is_zip(file: &File) -> bool {
    let mut magic = [0; 4];
    file.read_exact_at(&mut magic, 0).is_ok() && magic == *b"PK\x03\x04"
}

fn is_tar(begin: &[u8]) -> bool {
    // No text has a zero byte, and every header of tar has.
    begin.get(257..262) == Some(b"ustar") && begin[..257].contains(&0)
}

fn has_events(begin: &[u8]) -> bool {
    SIGNS.iter().any(|sign| memchr::memmem::find(begin, sign.as_bytes()).is_some())
}

fn tar_files(mut input: Input, give: &mut Give<'_>) -> io::Result<()> {
    walk_tar(&mut input, HEADERS, |entry| {
        let path = Path::new(OsStr::from_bytes(entry.path));
        if entry.kind.is_file() && entry.size > 0 { give(path, entry.content) } else { Ok(()) }
    })?;
    to_checksum(&mut input)
}

/// Reads the rest of a stream, because its checksum is only compared at its end.
fn to_checksum(rest: &mut dyn Read) -> io::Result<()> {
    io::copy(rest, &mut io::sink()).map(drop)
}

fn zip_files(file: File, give: &mut Give<'_>) -> io::Result<()> {
    let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let mut archive = ZipArchive::new(BufReader::new(file)).map_err(invalid)?;
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index).map_err(invalid)?;
        if entry.is_file() && entry.size() > 0 {
            give(&PathBuf::from(entry.name()), &mut entry)?;
            // Damage can make a log look like something else.
            to_checksum(&mut entry)?;
        }
    }
    Ok(())
}

/// Visits the files that `list` gives. Readers of archives cannot leave their thread, so `list` gets one of its own,
/// and each file comes through a pipe.
fn members<E>(
    archive: &Path,
    depth: usize,
    visit: &mut Visit<'_, E>,
    list: impl FnOnce(&mut Give<'_>) -> io::Result<()> + Send,
) -> Result<(), E> {
    thread::scope(|scope| {
        let (send, files) = sync_channel(0);
        let lister = scope.spawn(move || {
            list(&mut |name, content| {
                let (reader, mut writer) = io::pipe()?;
                let path = archive.join(name.strip_prefix("/").unwrap_or(name));
                send.send((path, reader)).map_err(|_| io::ErrorKind::BrokenPipe)?;
                match io::copy(&mut BufReader::with_capacity(1 << 16, content), &mut writer) {
                    // It is no log.
                    Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
                    copied => copied.map(drop),
                }
            })
        });
        for (path, reader) in files {
            match open(Box::new(reader)) {
                Ok((begin, _)) if is_tar(&begin) && depth == DEPTH => {
                    let why = format!("expected at most {DEPTH} archives inside one another");
                    visit(&path, Found::Broken(io::Error::new(io::ErrorKind::InvalidData, why)))
                }
                Ok((begin, input)) if is_tar(&begin) => nested(&path, depth + 1, input, visit),
                Ok((begin, input)) if has_events(&begin) => visit(&path, Found::Log(input)),
                _ => visit(&path, Found::Other),
            }?;
        }
        let listed = lister.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        listed.or_else(|error| visit(archive, Found::Broken(error)))
    })
}

fn nested<E>(path: &Path, depth: usize, input: Input, visit: &mut Visit<'_, E>) -> Result<(), E> {
    members(path, depth, visit, |give| tar_files(input, give))
}
