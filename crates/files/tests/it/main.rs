//! Tests for read limits, atomic writes, and archives with oversized headers.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

use std::fs::{self, Permissions};
use std::io::{self, Cursor, Write as _};
use std::os::unix::fs::PermissionsExt as _;

use multibeam_files::{
    AtomicFile, Entry, HeaderTooLarge, read_at_most, read_head, walk_tar, walk_tar_seeking,
};

fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        builder.append_data(&mut header, path, *content).unwrap();
    }
    builder.into_inner().unwrap()
}

#[test]
fn input_may_reach_the_limit_but_not_exceed_it() {
    assert_eq!(read_at_most(&b"abc"[..], 3).unwrap().unwrap(), b"abc");
    assert_eq!(read_at_most(&b"abc"[..], u64::MAX).unwrap().unwrap(), b"abc");
    assert_eq!(read_at_most(&b"abc"[..], 2).unwrap(), None);
    assert_eq!(read_at_most(io::repeat(0), 100).unwrap(), None);
}

#[test]
fn what_follows_the_head_stays_unread() {
    let mut input = &b"abc"[..];
    assert_eq!(read_head(&mut input, 2).unwrap(), b"ab");
    assert_eq!(read_head(&mut input, 2).unwrap(), b"c");
}

#[test]
fn a_failed_write_leaves_only_the_earlier_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    let file = || AtomicFile::new(&path, path.with_extension("part"));
    file().synced().write("old").unwrap();
    let failed = file().write_with(|out| {
        out.write_all(b"half")?;
        Err(io::ErrorKind::StorageFull.into())
    });
    assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
    assert_eq!(fs::read(&path).unwrap(), b"old");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    file().write("new").unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"new");
}

#[test]
fn writers_of_one_file_do_not_disturb_each_other() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    let [mut first, mut second, abandoned] = ["first", "second", "abandoned"].map(|content| {
        let mut pending = AtomicFile::with_unique_temp(&path).begin().unwrap();
        pending.file.write_all(content.as_bytes()).unwrap();
        pending
    });
    drop(abandoned);
    second.commit().unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"second");
    first.commit().unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"first");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
}

#[test]
fn a_stale_temporary_file_does_not_pass_on_its_mode() {
    let directory = tempfile::tempdir().unwrap();
    let [path, stale] = ["file", "file.part"].map(|name| directory.path().join(name));
    fs::write(&stale, "left by a killed process").unwrap();
    fs::set_permissions(&stale, Permissions::from_mode(0o666)).unwrap();
    AtomicFile::new(&path, stale).mode(0o600).write("secret").unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"secret");
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn content_does_not_count_as_a_header_whether_it_is_read_or_not() {
    let bytes = archive(&[("a", &[1; 10_240]), ("b", b"x")]);
    for read_size in [0, 100, 10_240] {
        let mut entries = Vec::new();
        let mut visit = |entry: Entry<'_>| {
            assert_eq!(
                read_head(entry.content, read_size)?.len() as u64,
                read_size.min(entry.size)
            );
            entries.push((entry.path[0], entry.header_size, entry.start));
            Ok(())
        };
        walk_tar(&bytes[..], 2048, &mut visit).unwrap();
        walk_tar_seeking(Cursor::new(&bytes), 2048, &mut visit).unwrap();
        assert_eq!(entries, [(b'a', 512, 512), (b'b', 512, 11_264)].repeat(2));
    }
}

#[test]
fn a_name_beyond_the_limit_of_headers_is_refused() {
    let bytes = archive(&[(&"n".repeat(10_000), b"")]);
    walk_tar(&bytes[..], 20_000, |_| Ok(())).unwrap();
    let error = walk_tar(&bytes[..], 2048, |_| Ok(())).unwrap_err();
    assert!(error.get_ref().unwrap().is::<HeaderTooLarge>(), "{error}");
}
