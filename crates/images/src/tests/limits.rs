//! Tests with decompression bombs, and other input beyond the limits.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tar::{EntryType, Header};
use tempfile::tempdir;

use crate::fuzzing::read_as_anything;
use crate::mirror::{MirrorRequest, MirrorTarget, mirror};
use crate::source::SuiteSource;
use crate::tests::build::{Image, LayerCompression, architectures, archive, compress, digest};
use crate::tests::server::{Fault, Server};
use crate::tests::suite::{RELEASE, fetch_suite, files_under, registry};

const SUITE: &str = "usr/local/bin/e2e.test";

fn header(kind: EntryType, name: &str, size: u64) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_path(name).unwrap();
    header.set_size(size);
    header.set_cksum();
    header.as_bytes().to_vec()
}

/// A zstd stream of `start`, followed by `times` copies of `part`. Zstd frames can be concatenated.
fn repeated(start: &[u8], part: &[u8], times: usize) -> Vec<u8> {
    [compress(LayerCompression::Zstd, start), compress(LayerCompression::Zstd, part).repeat(times)]
        .concat()
}

/// A compressed tar entry of `mib` MiB.
fn large_entry(kind: EntryType, name: &str, mib: usize) -> Vec<u8> {
    repeated(&header(kind, name, (mib as u64) << 20), &[b'a'; 1 << 20], mib)
}

/// An image with these layers, lowest first, without further compression.
fn image(layers: Vec<Vec<u8>>) -> Image {
    let layers: Vec<_> = layers.into_iter().map(|layer| (LayerCompression::Plain, layer)).collect();
    Image::new(architectures().0, &layers)
}

async fn assert_refused(source: &SuiteSource, expected: &str) {
    let cache = tempdir().unwrap();
    let error = fetch_suite(source, cache.path()).await.unwrap_err();
    assert!(error.to_string().contains(expected) && error.is_input_error(), "{expected}: {error}");
    assert_eq!(files_under(cache.path()), [""; 0]);
}

async fn assert_image_refused(image: &Image, expected: &str) {
    let directory = tempdir().unwrap();
    Image::write_layout(&[("a", image)], directory.path());
    assert_refused(&SuiteSource::Directory(directory.path().to_owned()), expected).await;
}

async fn assert_archive_refused(bytes: &[u8], expected: &str) {
    let directory = tempdir().unwrap();
    let path = directory.path().join("images.tar");
    fs::write(&path, bytes).unwrap();
    assert_refused(&SuiteSource::Archive(path), expected).await;
}

#[tokio::test]
async fn slow_layers_beyond_the_limits_are_refused() {
    let deep = |top: usize, depth| format!("{top}/{}x", "a/".repeat(depth));
    let deep_files: Vec<String> = (0..20).map(|top| deep(top, 2000)).collect();
    let deep_files: Vec<(&str, &[u8])> =
        deep_files.iter().map(|path| (&**path, &b""[..])).collect();
    let mut extended = header(EntryType::XHeader, "x", 1 << 19);
    extended.extend(format!("{} a={}\n", 1 << 19, "b".repeat((1 << 19) - 10)).bytes());
    extended.extend(header(EntryType::Regular, "x", 0));
    let mut sparse = Header::new_gnu();
    sparse.set_entry_type(EntryType::GNUSparse);
    sparse.set_path(SUITE).unwrap();
    sparse.set_size(0);
    let gnu = sparse.as_gnu_mut().unwrap();
    gnu.set_real_size(1 << 32);
    gnu.sparse[0].set_offset(1 << 32);
    gnu.sparse[0].set_length(0);
    sparse.set_cksum();
    let empty = header(EntryType::Regular, "x", 0).repeat(1000);
    let (deep_path, link_target) = (deep(0, 1500), format!("/{}", deep(0, 1500)));
    let symlink_loop =
        [format!("{SUITE} -> {link_target}"), format!("{deep_path} -> {link_target}")];
    for (layers, expected) in [
        (vec![large_entry(EntryType::Regular, SUITE, 3 << 10)], "files of at most 1 GiB"),
        (vec![sparse.as_bytes().to_vec()], "files of at most 1 GiB"),
        (
            vec![large_entry(EntryType::GNULongName, "x", 1 << 10)],
            "at most 1 MiB in a file's header",
        ),
        (
            vec![large_entry(EntryType::GNULongLink, "x", 1 << 10)],
            "at most 1 MiB in a file's header",
        ),
        (vec![large_entry(EntryType::XHeader, "x", 1 << 10)], "at most 1 MiB in a file's header"),
        (vec![archive(&[(&deep(0, 40_000), b"")])], "file names of at most 4096 bytes"),
        (vec![archive(&deep_files)], "at most 32 MiB of file names"),
        (vec![repeated(b"", &extended, 1000)], "at most 32 MiB of file names"),
        (vec![repeated(b"", &empty, 100); 3], "at most 250000 files"),
        (
            vec![large_entry(EntryType::Regular, "x", 600); 2],
            "at most 20 bytes from each compressed",
        ),
        (vec![archive(&[(&symlink_loop[0], b""), (&symlink_loop[1], b"")])], "too many symlinks"),
        (vec![archive(&[]); 257], "at most 256 layers"),
    ] {
        assert_image_refused(&image(layers), expected).await;
    }
}

#[tokio::test]
async fn a_suite_larger_than_any_real_one_is_accepted() {
    let (directory, cache) = (tempdir().unwrap(), tempdir().unwrap());
    Image::write_layout(
        &[("a", &image(vec![large_entry(EntryType::Regular, SUITE, 400)]))],
        directory.path(),
    );
    let files =
        fetch_suite(&SuiteSource::Directory(directory.path().to_owned()), cache.path()).await;
    assert_eq!(fs::metadata(files.unwrap().e2e_test).unwrap().len(), 400 << 20);
}

#[tokio::test]
async fn archives_beyond_the_limits_are_refused() {
    let config = format!(r#"{{"rootfs": {{"diff_ids": []}}}}{}"#, " ".repeat(3 << 20));
    let saved = |times| {
        let list = json!(vec![json!({"Config": "c", "Layers": []}); times]).to_string();
        archive(&[("manifest.json", list.as_bytes()), ("c", config.as_bytes())])
    };
    for (bytes, expected) in [
        (large_entry(EntryType::GNULongName, "x", 2), "at most 1 MiB in a file's header"),
        (large_entry(EntryType::Regular, "index.json", 5), "at most 4194304 bytes"),
        (header(EntryType::Regular, "index.json", 1 << 32), "it ends in the middle of a file"),
        (saved(6), "at most 16 MiB of configurations"),
        (saved(10_001), "at most 10000 images"),
    ] {
        assert_archive_refused(&bytes, expected).await;
    }
}

#[tokio::test]
async fn only_regular_files_inside_a_layout_directory_are_read() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    fs::create_dir_all(path_of("images/c")).unwrap();
    fs::write(path_of("outside"), r#"{"rootfs": {"diff_ids": []}}"#).unwrap();
    for (config, expected) in [("../outside", "not found"), ("c", "expected a regular file")] {
        let list = json!([{"Config": config, "Layers": []}]).to_string();
        fs::write(path_of("images/manifest.json"), list).unwrap();
        assert_refused(&SuiteSource::Directory(path_of("images")), expected).await;
    }
}

#[tokio::test]
async fn blobs_declared_as_too_large_are_not_downloaded() {
    for (pointer, size, expected) in [
        ("/config/size", 5 << 20, "a configuration of at most"),
        ("/layers/0/size", 5 << 30, "at most 4 GiB of layers"),
        ("/layers/0/size", u64::MAX, "layers of at most 32 GiB"),
    ] {
        let (server, layer) = (Server::start(), archive(&[(SUITE, b"")]));
        let mut image = image(vec![layer.clone()]);
        let mut manifest: Value = serde_json::from_slice(&image.manifest).unwrap();
        *manifest.pointer_mut(pointer).unwrap() = size.into();
        image.manifest = manifest.to_string().into_bytes();
        server.add(RELEASE, &image);
        assert_refused(&registry(&server), expected).await;
        assert!(!server.requests().iter().any(|path| path.contains(&digest(&layer))));
    }
    let server = Server::start();
    server.fail("/manifests/", Fault::Answer(200, String::new(), " ".repeat(5 << 20)));
    let error = fetch_suite(&registry(&server), tempdir().unwrap().path()).await.unwrap_err();
    assert!(error.to_string().contains("an answer of at most 4096 KiB"), "{error}");
}

#[tokio::test]
async fn an_image_with_too_many_or_too_large_manifests_is_not_copied() {
    for (platforms, padding, expected) in
        [(501, 0, "at most 500 platforms"), (6, 3 << 20, "at most 16 MiB of manifests")]
    {
        let padded = |_| {
            let mut padded = image(Vec::new());
            padded.manifest.extend(vec![b' '; padding]);
            ("amd64", padded)
        };
        let (directory, name) = (tempdir().unwrap(), "example.com/a:1");
        let from: &Path = &directory.path().join("from");
        Image::write_layout(&[(name, &Image::index((0..platforms).map(padded).collect()))], from);
        let (images, to) =
            (&[name.to_owned()], &MirrorTarget::Directory(directory.path().join("to")));
        let request =
            MirrorRequest { images, from: Some(from), to, platforms: &[], cache: directory.path() };
        let error = mirror(&request, |_| ()).await.unwrap().remove(0).result.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn the_seeds_of_the_fuzzer_reach_every_reader() {
    let directory = tempdir().unwrap();
    let seeds = multibeam_fixtures::images::images().unwrap();
    let read: Vec<_> = seeds.iter().map(|seed| read_as_anything(seed, directory.path())).collect();
    let (layer, manifest, images) =
        ([true, false, false], [false, true, false], [false, false, true]);
    assert_eq!(read, [layer, manifest, images, images, layer, images]);
    for seed in &seeds {
        assert_eq!(read_as_anything(&seed[..20], directory.path()), [false; 3]);
    }
    assert_eq!(files_under(directory.path()), [""; 0]);
}
