//! Finds the logs in tar and zip archives. Nothing is written to a disk.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::sync_channel;
use std::thread;

use multibeam_conformance::limits::MAX_ENTRY_HEADER_BYTES;
use multibeam_files::walk_tar;
use zip::ZipArchive;

use super::open::{BoxedReader, open_decoded};

/// How many archives may be inside one another.
const MAX_NESTING: usize = 3;

/// What the beginning of a log has, in one of its forms.
const AUDIT_MARKERS: [&str; 4] =
    ["\"audit.k8s.io/", "\"auditID", "\"AuditId\"", "\"protoPayload\""];

/// A file, or a part of an archive.
pub(crate) enum LogCandidate {
    /// A log, unpacked.
    Log(BoxedReader),
    /// Something else.
    Other,
    /// An archive that cannot be read to its end.
    Broken(io::Error),
}

type LogVisitor<'v, E> = dyn FnMut(&Path, LogCandidate) -> Result<(), E> + 'v;

/// Takes a file of an archive with its name.
type MemberCallback<'g> = dyn FnMut(&Path, &mut dyn Read) -> io::Result<()> + 'g;

/// Whether a file looks like an audit log, or is an archive.
pub(crate) fn is_log_or_archive(path: &Path) -> bool {
    File::open(path).is_ok_and(|file| {
        if is_zip(&file) {
            return ZipArchive::new(BufReader::new(file)).is_ok();
        }
        open_decoded(Box::new(file)).is_ok_and(|(head, _)| is_tar(&head) || has_events(&head))
    })
}

/// Visits a file as a log. If it is an archive, visits its files instead, as `ARCHIVE/NAME`.
///
/// # Errors
/// When it cannot be opened. The second result is what `visit` fails with.
pub(crate) fn for_each_log<E>(
    path: &Path,
    visit: &mut LogVisitor<'_, E>,
) -> io::Result<Result<(), E>> {
    let file = File::open(path)?;
    if is_zip(&file) {
        return Ok(visit_members(path, 1, visit, |on_member| for_each_zip_file(file, on_member)));
    }
    let (head, input) = open_decoded(Box::new(file))?;
    if is_tar(&head) {
        return Ok(visit_members(path, 1, visit, |on_member| for_each_tar_file(input, on_member)));
    }
    Ok(visit(path, LogCandidate::Log(input)))
}

/// False for a pipe: a zip archive is read from its end.
fn is_zip(file: &File) -> bool {
    let mut magic = [0; 4];
    file.read_exact_at(&mut magic, 0).is_ok() && magic == *b"PK\x03\x04"
}

fn is_tar(head: &[u8]) -> bool {
    // No text has a zero byte, and every header of tar has.
    head.get(257..262) == Some(b"ustar") && head[..257].contains(&0)
}

fn has_events(head: &[u8]) -> bool {
    AUDIT_MARKERS.iter().any(|marker| memchr::memmem::find(head, marker.as_bytes()).is_some())
}

fn for_each_tar_file(mut input: BoxedReader, on_member: &mut MemberCallback<'_>) -> io::Result<()> {
    walk_tar(&mut input, MAX_ENTRY_HEADER_BYTES, |entry| {
        let path = Path::new(OsStr::from_bytes(entry.path));
        if entry.kind.is_file() && entry.size > 0 { on_member(path, entry.content) } else { Ok(()) }
    })?;
    drain(&mut input)
}

/// Reads the rest of a stream, because its checksum is only compared at its end.
fn drain(rest: &mut dyn Read) -> io::Result<()> {
    io::copy(rest, &mut io::sink()).map(drop)
}

fn for_each_zip_file(file: File, on_member: &mut MemberCallback<'_>) -> io::Result<()> {
    let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let mut archive = ZipArchive::new(BufReader::new(file)).map_err(invalid)?;
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index).map_err(invalid)?;
        if entry.is_file() && entry.size() > 0 {
            on_member(&PathBuf::from(entry.name()), &mut entry)?;
            // Damage can make a log look like something else.
            drain(&mut entry)?;
        }
    }
    Ok(())
}

/// Visits the files that `list_members` gives. Readers of archives cannot leave their thread, so `list_members` gets one of its own,
/// and each file comes through a pipe.
fn visit_members<E>(
    archive: &Path,
    depth: usize,
    visit: &mut LogVisitor<'_, E>,
    list_members: impl FnOnce(&mut MemberCallback<'_>) -> io::Result<()> + Send,
) -> Result<(), E> {
    thread::scope(|scope| {
        let (sender, files) = sync_channel(0);
        let lister = scope.spawn(move || {
            list_members(&mut |name, content| {
                let (reader, mut writer) = io::pipe()?;
                let path = archive.join(name.strip_prefix("/").unwrap_or(name));
                sender.send((path, reader)).map_err(|_| io::ErrorKind::BrokenPipe)?;
                match io::copy(&mut BufReader::with_capacity(1 << 16, content), &mut writer) {
                    // It is no log.
                    Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
                    copied => copied.map(drop),
                }
            })
        });
        for (path, reader) in files {
            match open_decoded(Box::new(reader)) {
                Ok((head, _)) if is_tar(&head) && depth == MAX_NESTING => {
                    let message =
                        format!("expected at most {MAX_NESTING} archives inside one another");
                    visit(
                        &path,
                        LogCandidate::Broken(io::Error::new(io::ErrorKind::InvalidData, message)),
                    )
                }
                Ok((head, input)) if is_tar(&head) => {
                    visit_nested_tar(&path, depth + 1, input, visit)
                }
                Ok((head, input)) if has_events(&head) => visit(&path, LogCandidate::Log(input)),
                _ => visit(&path, LogCandidate::Other),
            }?;
        }
        let listed = lister.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        listed.or_else(|error| visit(archive, LogCandidate::Broken(error)))
    })
}

fn visit_nested_tar<E>(
    path: &Path,
    depth: usize,
    input: BoxedReader,
    visit: &mut LogVisitor<'_, E>,
) -> Result<(), E> {
    visit_members(path, depth, visit, |on_member| for_each_tar_file(input, on_member))
}
