use std::io::Write as _;

use tar::{Builder, EntryType, Header};

use super::*;
use crate::limits::{MAX_ENTRIES, MAX_ENTRY_HEADER_BYTES};

const JUNIT: &str = "<testsuites><testsuite></testsuite></testsuites>";

fn archive(fill: impl FnOnce(&mut Builder<Vec<u8>>)) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    fill(&mut builder);
    builder.into_inner().unwrap()
}

/// Adds an entry with any header. The builder itself refuses hostile ones.
fn add(builder: &mut Builder<Vec<u8>>, kind: EntryType, path: &str, link: &str, data: &[u8]) {
    let mut header = Header::new_ustar();
    header.as_mut_bytes()[..path.len()].copy_from_slice(path.as_bytes());
    header.as_mut_bytes()[157..157 + link.len()].copy_from_slice(link.as_bytes());
    header.set_entry_type(kind);
    header.set_size(data.len() as u64);
    header.set_mode(0o644);
    header.set_cksum();
    builder.append(&header, data).unwrap();
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn read(bytes: &[u8]) -> Result<Vec<Evidence>, InputError> {
    super::read(bytes, "a.tar").map(|collected| collected.expect("an archive"))
}

fn fault(kind: EntryType, path: &str, link: &str) -> EntryFault {
    let bytes = archive(|builder| {
        add(builder, EntryType::Regular, "junit_01.xml", "", JUNIT.as_bytes());
        add(builder, kind, path, link, b"");
    });
    match read(&bytes).unwrap_err() {
        InputError::Entry { fault, .. } => fault,
        error => panic!("{error}"),
    }
}

#[test]
fn a_sonobuoy_tarball_is_read_whatever_its_compression() {
    let name = "plugins/e2e/results/global";
    let plain = archive(|builder| {
        add(builder, EntryType::Directory, "./plugins/", "", b"");
        add(builder, EntryType::Regular, "meta/config.json", "", b"{}");
        add(builder, EntryType::Regular, &format!("./{name}/e2e.log"), "", b"Ran\n");
        add(builder, EntryType::Regular, &format!("{name}/junit_01.xml"), "", JUNIT.as_bytes());
    });
    let zstd = zstd::encode_all(&plain[..], 3).unwrap();
    for bytes in [&plain[..], &gzip(&plain), &zstd] {
        let collected = read(bytes).unwrap();
        assert_eq!(collected.len(), 1);
        assert_eq!(collected[0].place, format!("a.tar/{name}"));
        assert!(collected[0].parsed_junit().is_some() && collected[0].parsed_log().is_some());
        assert_eq!(collected[0].folder, None);
    }
}

#[test]
fn archives_with_unsafe_paths_links_or_devices_are_refused() {
    for path in ["../e2e.log", "/etc/passwd", "a/../../e2e.log", "a\\..\\..\\b"] {
        assert_eq!(fault(EntryType::Regular, path, ""), EntryFault::Path, "{path}");
        assert_eq!(fault(EntryType::Symlink, path, "x"), EntryFault::Path, "{path}");
    }
    assert_eq!(fault(EntryType::Symlink, "e2e.log", "/etc/passwd"), EntryFault::Link);
    assert_eq!(fault(EntryType::Link, "e2e.log", "junit_01.xml"), EntryFault::Link);
    for kind in [EntryType::Char, EntryType::Block, EntryType::Fifo] {
        assert_eq!(fault(kind, "e2e.log", ""), EntryFault::Device, "{kind:?}");
    }
}

#[test]
fn decompression_bombs_are_stopped() {
    let zeros = archive(|builder| {
        add(builder, EntryType::Regular, "e2e.log", "", &vec![0; 80 << 20]);
    });
    let message = read(&gzip(&zeros)).unwrap_err().to_string();
    assert!(message.contains("decompression bomb"), "{message}");
    // The file is not read, but still counts.
    let zeros = archive(|builder| {
        add(builder, EntryType::Regular, "other", "", &vec![0; 80 << 20]);
    });
    let message = read(&zstd::encode_all(&zeros[..], 3).unwrap()).unwrap_err().to_string();
    assert!(message.contains("decompression bomb"), "{message}");

    let name = vec![b'x'; 2 * usize::try_from(MAX_ENTRY_HEADER_BYTES).unwrap()];
    let long = archive(|builder| add(builder, EntryType::GNULongName, "x", "", &name));
    let message = read(&long).unwrap_err().to_string();
    assert!(message.contains("header"), "{message}");

    let many = archive(|builder| {
        for _ in 0..=MAX_ENTRIES {
            add(builder, EntryType::Directory, "d/", "", b"");
        }
    });
    let message = read(&many).unwrap_err().to_string();
    assert!(message.contains("more than 100000 entries"), "{message}");
}

#[test]
fn slow_a_limit_that_is_reached_within_a_file_is_reported_as_a_limit() {
    let xml = format!("<testsuites><testsuite>{}", "<a></a>".repeat(12 << 20));
    let bomb =
        archive(|builder| add(builder, EntryType::Regular, "junit_01.xml", "", xml.as_bytes()));
    let error = read(&gzip(&bomb)).unwrap_err();
    assert!(matches!(error, InputError::Limit { .. }), "{error:?}");
    assert!(error.to_string().contains("decompression bomb"), "{error}");
}

#[test]
fn the_total_length_of_names_is_limited() {
    let path = format!("{}/x", "d".repeat(90));
    let long = |at: usize| format!("{at}/{}", "y".repeat(400_000));
    let many = archive(|builder| {
        for at in 0..50 {
            let name = long(at);
            add(builder, EntryType::GNULongName, "././@LongLink", "", name.as_bytes());
            add(builder, EntryType::Regular, &path, "", b"");
        }
    });
    let message = read(&many).unwrap_err().to_string();
    assert!(message.contains("bytes of paths"), "{message}");
}

#[test]
fn an_archive_with_the_same_file_twice_is_refused() {
    let twice = |first: &str, second: &str| {
        archive(|builder| {
            add(builder, EntryType::Regular, first, "", JUNIT.as_bytes());
            add(builder, EntryType::Regular, second, "", b"<other/>");
        })
    };
    let message = read(&twice("a/junit_01.xml", "./a/junit_01.xml")).unwrap_err().to_string();
    assert_eq!(
        message,
        "a.tar/a/junit_01.xml is in the archive twice, expected once (hint: create the archive again)"
    );
    // Another spelling is another file. The one with the right name is read, wherever it is.
    for (first, second) in [("junit_01.xml", "JUNIT_01.XML"), ("junit_9.xml", "junit_01.xml")] {
        let collected = read(&twice(first, second)).unwrap();
        assert_eq!(collected[0].junit.as_ref().unwrap().0, "junit_01.xml");
    }
}

#[test]
fn damaged_archives_are_errors() {
    let bytes = archive(|builder| {
        add(builder, EntryType::Regular, "junit_01.xml", "", JUNIT.as_bytes());
        add(builder, EntryType::Regular, "e2e.log", "", &[b'x'; 4000]);
    });
    let packed = gzip(&bytes);
    for damaged in [&bytes[..2000], &packed[..packed.len() - 20]] {
        assert!(matches!(read(damaged), Err(InputError::Archive { .. })));
    }
    let empty = archive(|builder| add(builder, EntryType::Regular, "x", "", b"y"));
    assert!(matches!(read(&empty), Err(InputError::Nothing { .. })));
    assert_eq!(ArchiveFormat::from_head(b"<testsuites/>"), None);
}

#[test]
fn an_archive_is_read_to_its_end_and_its_checksum() {
    let plain = archive(|builder| {
        add(builder, EntryType::Regular, "junit_01.xml", "", JUNIT.as_bytes());
        add(builder, EntryType::Regular, "e2e.log", "", b"Ran\n");
    });
    let mut zstd = zstd::Encoder::new(Vec::new(), 3).unwrap();
    zstd.include_checksum(true).unwrap();
    zstd.write_all(&plain).unwrap();
    let zstd = zstd.finish().unwrap();
    let flipped = |mut bytes: Vec<u8>, from_end: usize| {
        let at = bytes.len() - from_end;
        bytes[at] ^= 1;
        bytes
    };
    // The first of two members ends within a file, whose reader gets the error and drops it.
    let (first, second) = (gzip(&plain[..520]), gzip(&plain[520..]));
    let whole = gzip(&plain);
    let is_read = |bytes: &[u8]| {
        let mut ignore = |_: &str, content: &mut dyn Read| drop(io::copy(content, &mut io::sink()));
        crate::input::visit_archive_files(bytes, "a", |_| false, &mut ignore).is_ok()
    };
    assert!(is_read(&zstd) && is_read(&[&first[..], &second].concat()));
    assert!(is_read(&[&whole[..], &[0; 10_240]].concat()), "as BSD's tar writes to a pipe");
    for (case, damaged) in [
        ("checksum of gzip", flipped(whole.clone(), 8)),
        ("no checksum", whole[..whole.len() - 8].to_vec()),
        ("checksum of zstd", flipped(zstd, 1)),
        ("checksum of a member", [flipped(first, 8), second].concat()),
        ("two archives", whole.repeat(2)),
        ("cut between files", plain[..1024].to_vec()),
        ("a header of zeros", [&plain[..1024], &[0; 512], &plain[1536..]].concat()),
    ] {
        assert!(!is_read(&damaged), "{case}");
    }
}
