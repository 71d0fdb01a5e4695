//! Tests fetching a release's suite from each kind of source.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use multibeam_fixtures::{ClosedPort, SmallDisk};
use multibeam_text::with_hint;
use tempfile::tempdir;

use super::{fetch_suite_files, fetch_suite_files_with};
use crate::cache::SuiteFiles;
use crate::error::ImageError;
use crate::extract::SuiteFetchProgress;
use crate::source::SuiteSource;
use crate::tests::build::{Image, LayerCompression, architectures, archive, compress, digest};
use crate::tests::server::{Fault, Server, without_pauses};

pub(crate) const RELEASE: &str = "v1.36.2";

pub(crate) async fn fetch_suite(
    source: &SuiteSource,
    cache: &Path,
) -> Result<SuiteFiles, ImageError> {
    fetch_suite_files_with(&without_pauses(), source, RELEASE, cache, |_| ()).await
}

pub(crate) fn registry(server: &Server) -> SuiteSource {
    SuiteSource::parse(&server.registry()).unwrap()
}

/// The conformance image as it is published: for several platforms.
pub(crate) fn published() -> Image {
    let (native_arch, other) = architectures();
    let image = |architecture| (architecture, Image::conformance(architecture, RELEASE));
    Image::index(vec![image(other), image(native_arch)])
}

fn output(program: &Path) -> String {
    String::from_utf8(Command::new(program).output().unwrap().stdout).unwrap()
}

#[track_caller]
pub(crate) fn assert_works(files: &SuiteFiles) {
    let (native_arch, _) = architectures();
    assert_eq!(output(&files.e2e_test), format!("e2e.test {RELEASE} {native_arch}\n"));
    assert_eq!(output(files.kubectl.as_ref().unwrap()), format!("kubectl {RELEASE}\n"));
}

/// Lists the files under a directory, recursively.
pub(crate) fn files_under(directory: &Path) -> Vec<String> {
    let mut all = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.path() {
            path if path.is_dir() => all.extend(files_under(&path)),
            path => all.push(path.display().to_string()),
        }
    }
    all
}

#[tokio::test]
async fn the_binaries_are_extracted_only_once() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    let progress = Mutex::new(Vec::new());
    let source = registry(&server);
    let files = fetch_suite_files(&source, RELEASE, cache.path(), |step| {
        progress.lock().unwrap().push(step)
    })
    .await
    .unwrap();
    assert_works(&files);
    assert!(!files.cached);
    assert_eq!(files.image, format!("{}/conformance:{RELEASE}", server.registry()));
    let progress = progress.into_inner().unwrap();
    assert_eq!(
        (progress.first(), progress.last()),
        (Some(&SuiteFetchProgress::Looking), Some(&SuiteFetchProgress::Unpacking))
    );

    let (native_arch, _) = architectures();
    let base = archive(&[("etc/os-release", b"base"), ("usr/local/bin/e2e.test", b"old")]);
    let base = digest(&compress(LayerCompression::Gzip, &base));
    assert!(Image::conformance(native_arch, RELEASE).parts.contains_key(&base));
    assert!(!server.requests().iter().any(|path| path.contains(&base)), "nobody needs the base");

    drop(server);
    let again = fetch_suite(&source, cache.path()).await.unwrap();
    assert_eq!(again, SuiteFiles { cached: true, ..files });
}

#[tokio::test]
async fn a_suite_can_be_fetched_concurrently() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    let source = registry(&server);
    let get = || fetch_suite(&source, cache.path());
    let (first, second, third) = tokio::join!(get(), get(), get());
    for files in [first, second, third] {
        assert_works(&files.unwrap());
    }
    let kept: Vec<_> = fs::read_dir(cache.path().join("suites")).unwrap().collect();
    assert_eq!(kept.len(), 1, "{kept:?}");
}

#[tokio::test]
async fn an_image_with_two_names_is_kept_once() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let (native_arch, _) = architectures();
    let image = Image::conformance(native_arch, RELEASE);
    server.add(RELEASE, &image);
    let first = fetch_suite(&registry(&server), cache.path()).await.unwrap();
    let directory = tempdir().unwrap();
    Image::write_layout(&[("conformance:v1.36.2", &image)], directory.path());
    let source = SuiteSource::parse(directory.path().to_str().unwrap()).unwrap();
    let second = fetch_suite(&source, cache.path()).await.unwrap();
    assert_eq!((second.e2e_test, second.cached), (first.e2e_test, true));
}

#[tokio::test]
async fn throttled_and_interrupted_downloads_are_retried() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let (native_arch, _) = architectures();
    server.add(RELEASE, &Image::conformance(native_arch, RELEASE));
    server.fail("/manifests/", Fault::Status(429));
    server.fail("/blobs/", Fault::Status(503));
    server.fail("/blobs/", Fault::Truncate(100));
    assert_works(&fetch_suite(&registry(&server), cache.path()).await.unwrap());
    assert!(
        server.requests().iter().any(|path| path.ends_with(" from 100")),
        "{:?}",
        server.requests()
    );
}

#[tokio::test]
async fn a_damaged_image_is_refused() {
    for (path, part) in [("/blobs/", "k8s/conformance"), ("/manifests/sha256", "sha256")] {
        let (server, cache) = (Server::start(), tempdir().unwrap());
        server.add(RELEASE, &published());
        server.fail(path, Fault::Corrupt);
        let error = fetch_suite(&registry(&server), cache.path()).await.unwrap_err();
        assert!(matches!(error, ImageError::Digest { .. }), "{error}");
        assert!(error.to_string().contains(part) && !error.is_input_error(), "{error}");
        assert_eq!(files_under(cache.path()), [""; 0]);
    }
}

#[tokio::test]
async fn a_missing_release_suggests_the_nearest_ones() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    for tag in ["v1.35.7", "v1.36.0", "v1.36.1"] {
        server.add(tag, &published());
    }
    let error = fetch_suite(&registry(&server), cache.path()).await.unwrap_err();
    let expected = with_hint(
        format!("there is no image {}/conformance:v1.36.2", server.registry()),
        "the nearest releases are v1.36.1, v1.36.0, v1.35.7",
    );
    assert_eq!(error.to_string(), expected);
    assert!(error.is_input_error());
    let empty = Server::start();
    let error = fetch_suite(&registry(&empty), cache.path()).await.unwrap_err().to_string();
    assert!(error.contains("no conformance image at all"), "{error}");
}

#[tokio::test]
async fn an_image_for_other_machines_is_not_used() {
    let (_, other) = architectures();
    let only = Image::conformance(other, RELEASE);
    for image in [Image::index(vec![(other, Image::conformance(other, RELEASE))]), only] {
        let (server, cache) = (Server::start(), tempdir().unwrap());
        server.add(RELEASE, &image);
        let error = fetch_suite(&registry(&server), cache.path()).await.unwrap_err();
        assert!(error.to_string().ends_with(&format!("only for linux/{other}")), "{error}");
        assert_eq!(files_under(cache.path()), [""; 0]);
    }
}

#[tokio::test]
async fn an_unreachable_registry_is_named_in_the_error() {
    let (port, cache) = (ClosedPort::new(), tempdir().unwrap());
    let source = SuiteSource::Registry(port.address().to_string());
    let error = fetch_suite(&source, cache.path()).await.unwrap_err().to_string();
    let start = format!("cannot reach the registry {}: Connection refused", port.address());
    assert!(error.starts_with(&start), "{error}");
    assert_eq!(files_under(cache.path()), [""; 0]);
}

#[tokio::test]
async fn tokens_are_fetched_and_refusals_explained() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    server.require_token("0123");
    assert_works(&fetch_suite(&registry(&server), cache.path()).await.unwrap());

    let cache = tempdir().unwrap();
    server.fail("/token", Fault::Status(403));
    let error = fetch_suite(&registry(&server), cache.path()).await.unwrap_err().to_string();
    assert!(error.contains("refuses access to") && error.contains("docker login"), "{error}");
}

#[tokio::test]
async fn an_image_without_a_suite_says_so() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let (native_arch, _) = architectures();
    server.add(
        RELEASE,
        &Image::new(native_arch, &[(LayerCompression::Gzip, archive(&[("bin/sh", b"")]))]),
    );
    let error = fetch_suite(&registry(&server), cache.path()).await.unwrap_err();
    assert!(matches!(error, ImageError::NoSuite(_)), "{error}");
    assert_eq!(files_under(cache.path()), [""; 0]);
}

#[tokio::test]
async fn archives_and_directories_need_no_registry() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    let name = "registry.k8s.io/conformance:v1.36.2";
    let (architecture, _) = architectures();
    let saved = Image::conformance(architecture, RELEASE).docker_archive(name);
    fs::write(path_of("saved.tar"), &saved).unwrap();
    fs::write(path_of("saved.tar.gz"), compress(LayerCompression::Gzip, &saved)).unwrap();
    fs::write(path_of("saved.tar.zst"), compress(LayerCompression::Zstd, &saved)).unwrap();
    let others = Image::conformance(architecture, "v1.35.0");
    let images = [("registry.k8s.io/conformance:v1.35.0", &others), (name, &published())];
    Image::write_layout(&images, &path_of("layout"));
    for source in ["saved.tar", "saved.tar.gz", "saved.tar.zst", "layout"] {
        let cache = tempdir().unwrap();
        let source = SuiteSource::parse(path_of(source).to_str().unwrap()).unwrap();
        assert_works(&fetch_suite(&source, cache.path()).await.unwrap());
        assert!(fetch_suite(&source, cache.path()).await.unwrap().cached);
    }

    let source = SuiteSource::Directory(path_of("layout"));
    let missing = fetch_suite_files(&source, "v1.34.0", directory.path(), |_| ())
        .await
        .unwrap_err()
        .to_string();
    assert!(missing.contains("it has registry.k8s.io/conformance:v1.35.0, "), "{missing}");
    let wrong =
        fetch_suite_files(&source, "1.34", directory.path(), |_| ()).await.unwrap_err().to_string();
    assert_eq!(wrong, "expected a release such as v1.36.2, got \"1.34\"");
    fs::write(path_of("text"), "no archive").unwrap();
    let error =
        fetch_suite(&SuiteSource::Archive(path_of("text")), directory.path()).await.unwrap_err();
    assert!(error.to_string().contains("text"), "{error}");
}

#[tokio::test]
async fn an_archive_and_its_compressed_layers_are_read_to_their_checksums() {
    let damaged = |plain: &[u8]| {
        let mut packed = compress(LayerCompression::Gzip, plain);
        let checksum = packed.len() - 8;
        packed[checksum] ^= 1;
        packed
    };
    let (name, (architecture, _)) = ("registry.k8s.io/conformance:v1.36.2", architectures());
    let layer = archive(&[("usr/local/bin/e2e.test", b"#!/bin/sh\n")]);
    // `docker_archive` stores layers unchanged, so this layer stays compressed.
    let with_damaged_layer =
        Image::new(architecture, &[(LayerCompression::Plain, damaged(&layer))]);
    let whole = Image::conformance(architecture, RELEASE);
    for bytes in [with_damaged_layer.docker_archive(name), damaged(&whole.docker_archive(name))] {
        let directory = tempdir().unwrap();
        let path = directory.path().join("saved.tar");
        fs::write(&path, bytes).unwrap();
        let error = fetch_suite(&SuiteSource::Archive(path), directory.path()).await.unwrap_err();
        assert!(format!("{error:?}").contains("checksum"), "{error:?}");
    }
}

#[tokio::test]
async fn binaries_in_a_directory_are_used_in_place() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    let files = fetch_suite(&registry(&server), cache.path()).await.unwrap();
    let directory = files.e2e_test.parent().unwrap().to_owned();
    let fetched =
        fetch_suite(&SuiteSource::Directory(directory), Path::new("/nowhere")).await.unwrap();
    assert_eq!((&fetched.e2e_test, &fetched.kubectl), (&files.e2e_test, &files.kubectl));
}

#[tokio::test]
async fn a_full_disk_is_reported_and_no_files_are_left() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let Some(_disk) = SmallDisk::mount(cache.path(), "1m") else { return };
    let (native_arch, _) = architectures();
    let large = vec![0; 4 << 20];
    let large = archive(&[("usr/local/bin/e2e.test", &large)]);
    for packing in [LayerCompression::Plain, LayerCompression::Gzip] {
        server.add(RELEASE, &Image::new(native_arch, &[(packing, large.clone())]));
        let error = fetch_suite(&registry(&server), cache.path()).await.unwrap_err();
        assert!(matches!(error, ImageError::Disk { .. }), "{error}");
        assert!(error.to_string().contains("No space left on device"), "{error}");
        assert_eq!(files_under(cache.path()), [""; 0]);
    }
}

#[tokio::test]
async fn a_tag_that_is_pushed_again_gives_the_new_suite_also_without_a_connection() {
    for tag in [RELEASE, "v1.36.2-acme.1"] {
        let (server, cache) = (Server::start(), tempdir().unwrap());
        let (source, (architecture, _)) = (registry(&server), architectures());
        let mut last = None;
        for (build, is_cached) in [("old", false), ("new", false), ("old", true), ("new", true)] {
            server.add(tag, &Image::conformance(architecture, build));
            let files = fetch_suite(&source, cache.path()).await.unwrap();
            assert_eq!(
                (output(&files.e2e_test), files.cached),
                (format!("e2e.test {build} {architecture}\n"), is_cached)
            );
            last = Some(files);
        }
        drop(server);
        assert_eq!(fetch_suite(&source, cache.path()).await.ok(), last, "{tag}");
    }
}
