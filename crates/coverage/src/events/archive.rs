//! Finds the audit logs in tar and zip archives, without extracting anything to disk.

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

/// An audit log in any supported format has one of these strings near its start.
const AUDIT_MARKERS: [&str; 4] =
    ["\"audit.k8s.io/", "\"auditID", "\"AuditId\"", "\"protoPayload\""];

/// The classification of a file or archive member.
pub(crate) enum LogCandidate {
    /// An audit log, decompressed.
    Log(BoxedReader),
    /// Not an audit log.
    Other,
    /// An archive that cannot be read to its end.
    Broken(io::Error),
}

type LogVisitor<'v, E> = dyn FnMut(&Path, LogCandidate) -> Result<(), E> + 'v;

/// Receives the name and content of each file in an archive.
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

/// Calls `visit` for the file. If the file is an archive, calls `visit` for each member instead, with the path
/// `ARCHIVE/NAME`.
///
/// # Errors
/// The outer error means that the file cannot be opened. The inner error comes from `visit`.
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

/// Whether a file is a zip archive. Always false for a pipe, because reading a zip archive requires seeking.
fn is_zip(file: &File) -> bool {
    let mut magic = [0; 4];
    file.read_exact_at(&mut magic, 0).is_ok() && magic == *b"PK\x03\x04"
}

fn is_tar(head: &[u8]) -> bool {
    // Text has no zero bytes, but every tar header does.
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
            on_member(&PathBuf::from(&*entry.name().map_err(invalid)?), &mut entry)?;
            // Verify the checksum of skipped members too, because a corrupt log may not be recognised as a log.
            drain(&mut entry)?;
        }
    }
    Ok(())
}

/// Visits the members of an archive. Archive readers are not `Send`, so `list_members` runs on its own thread, and
/// streams each member through a pipe.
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
                    // The receiver closed the pipe because the member is not a log.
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
