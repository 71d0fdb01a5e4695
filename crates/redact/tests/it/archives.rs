//! Tests that archives are either copied unchanged or omitted.

use std::io::{Cursor, Write as _};

use flate2::Compression;
use flate2::write::GzEncoder;
use multibeam_redact::RedactionError;

use crate::clean;

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(content).expect("memory takes it");
    encoder.finish().expect("memory takes it")
}

fn tar(name: &str, content: &[u8]) -> Vec<u8> {
    let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
    header.set_size(content.len() as u64);
    archive.append_data(&mut header, name, content).expect("memory takes it");
    archive.into_inner().expect("memory takes it")
}

fn zip(name: &str, content: &[u8]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file(name, zip::write::SimpleFileOptions::default()).expect("memory takes it");
    archive.write_all(content).expect("memory takes it");
    archive.finish().expect("memory takes it").into_inner()
}

#[test]
fn an_archive_is_left_out_only_if_it_has_a_secret() {
    for (name, text, has_secret) in [
        ("postgres-0.log", "ready", false),
        ("hunter22.log", "ready", true),
        ("a.log", "the password is postgres", true),
        ("a.log", "aHVudGVyMjI=", true),
    ] {
        let text = text.repeat(20).into_bytes();
        let (tar, zip) = (tar(name, &text), zip(name, &text));
        let compressed =
            [gzip(&tar), zstd::encode_all(&*tar, 1).unwrap(), [gzip(b"a"), gzip(&text)].concat()];
        let nested = self::zip("inner.tgz", &compressed[0]);
        let [tgz, zstd, multi_member_gzip] = compressed;
        let after_skippable_frame = [&b"\x50\x2a\x4d\x18\x01\0\0\0x"[..], &zstd].concat();
        let with_names = [tar, zip, tgz, zstd, after_skippable_frame, nested].into_iter();
        for archive in with_names.chain((name == "a.log").then_some(multi_member_gzip)) {
            match clean(&["postgres", "hunter22"], "a.txt", &archive) {
                Ok(copy) => assert!(!has_secret && copy == archive, "{name}"),
                Err(error) => {
                    assert!(
                        has_secret && matches!(error, RedactionError::Binary),
                        "{name}: {error}"
                    )
                }
            }
        }
    }
}

#[test]
fn an_unsearchable_archive_is_omitted() {
    let deep = (0..7).fold(b"a".to_vec(), |inner, _| gzip(&inner));
    let truncated = zip("a", b"harmless")[..40].to_vec();
    for archive in [deep, truncated, b"\xfd7zXZ\0abc".to_vec(), tar("a.bz2", b"BZh91AY&SY")] {
        assert!(matches!(
            clean(&["hunter22"], "a", &archive),
            Err(RedactionError::Unsearchable(_))
        ));
    }
}

#[test]
fn a_truncated_stream_is_searched_up_to_its_end() {
    let whole = gzip(&b"hunter22 ".repeat(100));
    let truncated = &whole[..whole.len() - 6];
    assert!(matches!(clean(&["hunter22"], "a.gz", truncated), Err(RedactionError::Binary)));
    assert_eq!(clean(&["hunter23"], "a.gz", truncated).unwrap(), truncated);
}
