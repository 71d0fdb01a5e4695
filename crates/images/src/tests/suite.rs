//! Tests fetching a release's suite from each kind of source.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use multibeam_fixtures::{ClosedPort, SmallDisk};
use tempfile::tempdir;

use crate::cache::SuiteFiles;
use crate::error::ImageError;
use crate::extract::Progress;
use crate::source::SuiteSource;
use crate::suite::{suite, suite_with};
use crate::tests::build::{Image, Packing, architectures, archive, digest, pack};
use crate::tests::server::{Fault, Server, without_pauses};

pub(crate) const RELEASE: &str = "v1.36.2";

pub(crate) async fn get(source: &SuiteSource, cache: &Path) -> Result<SuiteFiles, ImageError> {
    suite_with(&without_pauses(), source, RELEASE, cache, |_| ()).await
}

pub(crate) fn registry(server: &Server) -> SuiteSource {
    SuiteSource::parse(&server.registry()).unwrap()
}

/// The conformance image as it is published: for several platforms.
pub(crate) fn published() -> Image {
    let (here, other) = architectures();
    let image = |architecture| (architecture, Image::conformance(architecture, RELEASE));
    Image::index(vec![image(other), image(here)])
}

fn output(program: &Path) -> String {
    String::from_utf8(Command::new(program).output().unwrap().stdout).unwrap()
}

#[track_caller]
pub(crate) fn assert_works(files: &SuiteFiles) {
    let (here, _) = architectures();
    assert_eq!(output(&files.e2e_test), format!("e2e.test {RELEASE} {here}\n"));
    assert_eq!(output(files.kubectl.as_ref().unwrap()), format!("kubectl {RELEASE}\n"));
}

/// Everything below a folder, without the folders themselves.
pub(crate) fn left(folder: &Path) -> Vec<String> {
    let mut all = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.path() {
            path if path.is_dir() => all.extend(left(&path)),
            path => all.push(path.display().to_string()),
        }
    }
    all
}

#[tokio::test]
async fn the_binaries_are_extracted_only_once() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    let told = Mutex::new(Vec::new());
    let source = registry(&server);
    let files = suite(&source, RELEASE, cache.path(), |step| told.lock().unwrap().push(step))
        .await
        .unwrap();
    assert_works(&files);
    assert!(!files.cached);
    assert_eq!(files.image, format!("{}/conformance:{RELEASE}", server.registry()));
    let told = told.into_inner().unwrap();
    assert_eq!((told.first(), told.last()), (Some(&Progress::Looking), Some(&Progress::Unpacking)));

    let (here, _) = architectures();
    let base = archive(&[("etc/os-release", b"base"), ("usr/local/bin/e2e.test", b"old")]);
    let base = digest(&pack(Packing::Gzip, &base));
    assert!(Image::conformance(here, RELEASE).parts.contains_key(&base));
    assert!(!server.asked().iter().any(|path| path.contains(&base)), "nobody needs the base");

    drop(server);
    let again = get(&source, cache.path()).await.unwrap();
    assert_eq!(again, SuiteFiles { cached: true, ..files });
}

#[tokio::test]
async fn a_suite_can_be_fetched_concurrently() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    let source = registry(&server);
    let get = || get(&source, cache.path());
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
    let (here, _) = architectures();
    let image = Image::conformance(here, RELEASE);
    server.add(RELEASE, &image);
    let first = get(&registry(&server), cache.path()).await.unwrap();
    let folder = tempdir().unwrap();
    Image::write_layout(&[("conformance:v1.36.2", &image)], folder.path());
    let source = SuiteSource::parse(folder.path().to_str().unwrap()).unwrap();
    let second = get(&source, cache.path()).await.unwrap();
    assert_eq!((second.e2e_test, second.cached), (first.e2e_test, true));
}

#[tokio::test]
async fn a_registry_may_be_busy_and_break_off() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let (here, _) = architectures();
    server.add(RELEASE, &Image::conformance(here, RELEASE));
    server.fail("/manifests/", Fault::Status(429));
    server.fail("/blobs/", Fault::Status(503));
    server.fail("/blobs/", Fault::Cut(100));
    assert_works(&get(&registry(&server), cache.path()).await.unwrap());
    assert!(server.asked().iter().any(|path| path.ends_with(" from 100")), "{:?}", server.asked());
}

#[tokio::test]
async fn a_damaged_image_is_refused() {
    for (path, part) in [("/blobs/", "k8s/conformance"), ("/manifests/sha256", "sha256")] {
        let (server, cache) = (Server::start(), tempdir().unwrap());
        server.add(RELEASE, &published());
        server.fail(path, Fault::Damage);
        let error = get(&registry(&server), cache.path()).await.unwrap_err();
        assert!(matches!(error, ImageError::Digest { .. }), "{error}");
        assert!(error.to_string().contains(part) && !error.is_input(), "{error}");
        assert_eq!(left(cache.path()), [""; 0]);
    }
}

#[tokio::test]
async fn a_missing_release_suggests_the_nearest_ones() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    for tag in ["v1.35.7", "v1.36.0", "v1.36.1"] {
        server.add(tag, &published());
    }
    let error = get(&registry(&server), cache.path()).await.unwrap_err();
    let expected = format!(
        "there is no image {}/conformance:v1.36.2 (hint: the nearest releases are v1.36.1, v1.36.0, v1.35.7)",
        server.registry()
    );
    assert_eq!(error.to_string(), expected);
    assert!(error.is_input());
    let empty = Server::start();
    let error = get(&registry(&empty), cache.path()).await.unwrap_err().to_string();
    assert!(error.contains("no conformance image at all"), "{error}");
}

#[tokio::test]
async fn an_image_for_other_machines_is_not_used() {
    let (_, other) = architectures();
    let only = Image::conformance(other, RELEASE);
    for image in [Image::index(vec![(other, Image::conformance(other, RELEASE))]), only] {
        let (server, cache) = (Server::start(), tempdir().unwrap());
        server.add(RELEASE, &image);
        let error = get(&registry(&server), cache.path()).await.unwrap_err();
        assert!(error.to_string().ends_with(&format!("only for linux/{other}")), "{error}");
        assert_eq!(left(cache.path()), [""; 0]);
    }
}

#[tokio::test]
async fn an_unreachable_registry_is_named_in_the_error() {
    let (port, cache) = (ClosedPort::new(), tempdir().unwrap());
    let source = SuiteSource::Registry(port.address().to_string());
    let error = get(&source, cache.path()).await.unwrap_err().to_string();
    let start = format!("cannot reach the registry {}: Connection refused", port.address());
    assert!(error.starts_with(&start), "{error}");
    assert_eq!(left(cache.path()), [""; 0]);
}

#[tokio::test]
async fn tokens_are_fetched_and_refusals_explained() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    server.demand("0123");
    assert_works(&get(&registry(&server), cache.path()).await.unwrap());

    let cache = tempdir().unwrap();
    server.fail("/token", Fault::Status(403));
    let error = get(&registry(&server), cache.path()).await.unwrap_err().to_string();
    assert!(error.contains("refuses access to") && error.contains("docker login"), "{error}");
}

#[tokio::test]
async fn an_image_without_a_suite_says_so() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let (here, _) = architectures();
    server.add(RELEASE, &Image::new(here, &[(Packing::Gzip, archive(&[("bin/sh", b"")]))]));
    let error = get(&registry(&server), cache.path()).await.unwrap_err();
    assert!(matches!(error, ImageError::NoSuite(_)), "{error}");
    assert_eq!(left(cache.path()), [""; 0]);
}

#[tokio::test]
async fn archives_and_directories_need_no_registry() {
    let here = tempdir().unwrap();
    let at = |name: &str| here.path().join(name);
    let name = "registry.k8s.io/conformance:v1.36.2";
    let (architecture, _) = architectures();
    let saved = Image::conformance(architecture, RELEASE).saved(name);
    fs::write(at("saved.tar"), &saved).unwrap();
    fs::write(at("saved.tar.gz"), pack(Packing::Gzip, &saved)).unwrap();
    fs::write(at("saved.tar.zst"), pack(Packing::Zstd, &saved)).unwrap();
    let others = Image::conformance(architecture, "v1.35.0");
    let images = [("registry.k8s.io/conformance:v1.35.0", &others), (name, &published())];
    Image::write_layout(&images, &at("layout"));
    for source in ["saved.tar", "saved.tar.gz", "saved.tar.zst", "layout"] {
        let cache = tempdir().unwrap();
        let source = SuiteSource::parse(at(source).to_str().unwrap()).unwrap();
        assert_works(&get(&source, cache.path()).await.unwrap());
        assert!(get(&source, cache.path()).await.unwrap().cached);
    }

    let source = SuiteSource::Directory(at("layout"));
    let missing = suite(&source, "v1.34.0", here.path(), |_| ()).await.unwrap_err().to_string();
    assert!(missing.contains("it has registry.k8s.io/conformance:v1.35.0, "), "{missing}");
    let wrong = suite(&source, "1.34", here.path(), |_| ()).await.unwrap_err().to_string();
    assert_eq!(wrong, "expected a release such as v1.36.2, got \"1.34\"");
    fs::write(at("text"), "no archive").unwrap();
    let error = get(&SuiteSource::Archive(at("text")), here.path()).await.unwrap_err();
    assert!(error.to_string().contains("text"), "{error}");
}

#[tokio::test]
async fn an_archive_and_its_compressed_layers_are_read_to_their_checksums() {
    let damaged = |plain: &[u8]| {
        let mut packed = pack(Packing::Gzip, plain);
        let checksum = packed.len() - 8;
        packed[checksum] ^= 1;
        packed
    };
    let (name, (architecture, _)) = ("registry.k8s.io/conformance:v1.36.2", architectures());
    let layer = archive(&[("usr/local/bin/e2e.test", b"#!/bin/sh\n")]);
    // `saved` takes a layer as it is, so this one is compressed there.
    let with_damaged_layer = Image::new(architecture, &[(Packing::Plain, damaged(&layer))]);
    let whole = Image::conformance(architecture, RELEASE);
    for bytes in [with_damaged_layer.saved(name), damaged(&whole.saved(name))] {
        let here = tempdir().unwrap();
        let path = here.path().join("saved.tar");
        fs::write(&path, bytes).unwrap();
        let error = get(&SuiteSource::Archive(path), here.path()).await.unwrap_err();
        assert!(format!("{error:?}").contains("checksum"), "{error:?}");
    }
}

#[tokio::test]
async fn binaries_in_a_directory_are_used_in_place() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    server.add(RELEASE, &published());
    let files = get(&registry(&server), cache.path()).await.unwrap();
    let folder = files.e2e_test.parent().unwrap().to_owned();
    let fetched = get(&SuiteSource::Directory(folder), Path::new("/nowhere")).await.unwrap();
    assert_eq!((&fetched.e2e_test, &fetched.kubectl), (&files.e2e_test, &files.kubectl));
}

#[tokio::test]
async fn a_full_disk_is_reported_and_no_files_are_left() {
    let (server, cache) = (Server::start(), tempdir().unwrap());
    let Some(_disk) = SmallDisk::mount(cache.path(), "1m") else { return };
    let (here, _) = architectures();
    let large = vec![0; 4 << 20];
    let large = archive(&[("usr/local/bin/e2e.test", &large)]);
    for packing in [Packing::Plain, Packing::Gzip] {
        server.add(RELEASE, &Image::new(here, &[(packing, large.clone())]));
        let error = get(&registry(&server), cache.path()).await.unwrap_err();
        assert!(matches!(error, ImageError::Disk { .. }), "{error}");
        assert!(error.to_string().contains("No space left on device"), "{error}");
        assert_eq!(left(cache.path()), [""; 0]);
    }
}
