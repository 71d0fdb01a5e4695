//! Tests copying images between registries, directories, and archives.

use std::fs;
use std::path::Path;

use multibeam_fixtures::{ClosedPort, ImageRegistry};
use tempfile::tempdir;

use super::fetch_suite_files;
use crate::error::ImageError;
use crate::mirror::{
    MirrorOutcome, MirrorRequest, MirrorTarget, images_in, mirror_with, plan_copies,
};
use crate::source::SuiteSource;
use crate::tests::build::{Image, architectures, digest};
use crate::tests::server::without_pauses;

const CONFORMANCE: &str = "registry.k8s.io/conformance:v1.36.2";
const AGNHOST: &str = "registry.k8s.io/e2e-test-images/agnhost:2.55";

fn images(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// Writes an OCI layout with two images that share layers.
fn write_sample_layout(path: &Path) {
    let multi_platform = || {
        let (native, other) = architectures();
        let image = |architecture| (architecture, Image::conformance(architecture, "v1.36.2"));
        Image::index(vec![image(native), image(other)])
    };
    Image::write_layout(&[(CONFORMANCE, &multi_platform()), (AGNHOST, &multi_platform())], path);
}

async fn copy(
    images: &[String],
    from: Option<&Path>,
    to: &str,
    platforms: &[String],
) -> Vec<MirrorOutcome> {
    let cache = tempdir().unwrap();
    let to = MirrorTarget::parse(to).unwrap();
    let request = MirrorRequest { images, from, to: &to, platforms, cache: cache.path() };
    let copied = mirror_with(&without_pauses(), &request, |_| ()).await.unwrap();
    let left: Vec<_> = fs::read_dir(cache.path().join("mirror")).unwrap().collect();
    assert!(left.is_empty(), "{left:?}");
    copied
}

fn bytes_sent(copied: &[MirrorOutcome]) -> Vec<u64> {
    copied.iter().map(|outcome| *outcome.result.as_ref().unwrap()).collect()
}

#[tokio::test]
async fn images_are_copied_from_a_directory_through_registries_to_an_archive() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    fs::create_dir(path_of("registry")).unwrap();
    let Some(registry) = ImageRegistry::start(&path_of("registry")) else { return };
    write_sample_layout(&path_of("layout"));
    let names = images_in(&path_of("layout"), directory.path()).unwrap();
    assert_eq!(names, images(&[CONFORMANCE, AGNHOST]));

    let first = format!("{}/first", registry.address());
    let copied = copy(&names, Some(&path_of("layout")), &first, &[]).await;
    let [whole, shared] = bytes_sent(&copied)[..] else { panic!("{copied:?}") };
    assert!(whole > 0);
    assert_eq!(shared, 0, "its layers are taken from the first image");
    assert_eq!(copied[1].to, format!("{first}/e2e-test-images/agnhost:2.55"));
    let again = copy(&names, Some(&path_of("layout")), &first, &[]).await;
    assert_eq!(bytes_sent(&again), [0, 0]);

    // The next copy uses the images' names in the first mirror.
    let names: Vec<String> = copied.into_iter().map(|outcome| outcome.to).collect();
    let second = format!("{}/second", registry.address());
    let copied = copy(&names, None, &second, &[]).await;
    assert_eq!(copied[0].to, format!("{second}/conformance:v1.36.2"));
    assert_eq!(bytes_sent(&copied), [0, 0], "a registry copies within itself");

    let archive = path_of("images.tar");
    bytes_sent(&copy(&names, None, archive.to_str().unwrap(), &[]).await);
    assert!(!path_of("images.tar.partial").exists());
    for source in [archive.to_str().unwrap(), &second, &first] {
        let source = SuiteSource::parse(source).unwrap();
        let cache = tempdir().unwrap();
        let files = fetch_suite_files(&source, "v1.36.2", cache.path(), |_| ()).await.unwrap();
        assert!(files.e2e_test.is_file());
    }
}

#[tokio::test]
async fn one_image_that_fails_does_not_stop_the_others() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    write_sample_layout(&path_of("layout"));
    let names = images(&["registry.k8s.io/pause:3.10", CONFORMANCE]);
    let archive = path_of("images.tar");
    let copied = copy(&names, Some(&path_of("layout")), archive.to_str().unwrap(), &[]).await;
    let error = copied[0].result.as_ref().unwrap_err().to_string();
    assert_eq!(error, "there is no image registry.k8s.io/pause:3.10");
    assert!(copied[1].result.is_ok());
    assert_eq!(images_in(&archive, directory.path()).unwrap(), images(&[CONFORMANCE]));
    let partial = path_of("images.tar.partial");
    assert_eq!(images_in(&partial, directory.path()).unwrap(), images(&[CONFORMANCE]));
}

#[tokio::test]
async fn an_unreachable_registry_is_reported() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    write_sample_layout(&path_of("layout"));
    let port = ClosedPort::new();
    let closed = port.address().to_string();
    let names = [format!("{closed}/a:1"), format!("{closed}/b:1"), CONFORMANCE.to_owned()];
    let copied = copy(&names[..2], None, path_of("copy").to_str().unwrap(), &[]).await;
    for outcome in copied {
        let error = outcome.result.unwrap_err().to_string();
        assert!(error.starts_with(&format!("cannot reach the registry {closed}: ")), "{error}");
    }
    let to = MirrorTarget::parse(&closed).unwrap();
    let (images, from, cache) = (&names[2..], path_of("layout"), directory.path());
    let request = MirrorRequest { images, from: Some(&from), to: &to, platforms: &[], cache };
    let error = mirror_with(&without_pauses(), &request, |_| ()).await.unwrap_err();
    assert!(matches!(error, ImageError::Unreachable { .. }), "{error}");
}

#[tokio::test]
async fn only_the_chosen_platforms_are_copied() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    write_sample_layout(&path_of("layout"));
    let (architecture, other) = architectures();
    let names = images(&[CONFORMANCE]);
    let to = path_of("small");
    let platforms = [format!("linux/{architecture}")];
    bytes_sent(&copy(&names, Some(&path_of("layout")), to.to_str().unwrap(), &platforms).await);
    let count = |path: &str| fs::read_dir(path_of(path).join("blobs/sha256")).unwrap().count();
    assert!(count("small") < count("layout"));
    let cache = tempdir().unwrap();
    let source = SuiteSource::Directory(to.clone());
    assert!(fetch_suite_files(&source, "v1.36.2", cache.path(), |_| ()).await.is_ok());

    let platforms = [format!("linux/{other}")];
    let copied = copy(&names, Some(&to), path_of("none").to_str().unwrap(), &platforms).await;
    let error = copied[0].result.as_ref().unwrap_err().to_string();
    assert!(error.ends_with(&format!("only for linux/{architecture}")), "{error}");
}

/// The platforms that a mirror has of the image agnhost. Checks that their blobs are there.
async fn mirrored_architectures(mirror: &str) -> Vec<&'static str> {
    let to = MirrorTarget::parse(mirror).unwrap();
    let names = [plan_copies(&images(&[AGNHOST]), &to).unwrap().remove(0).to];
    let from = (!matches!(to, MirrorTarget::Registry(_))).then_some(Path::new(mirror));
    let mut found = Vec::new();
    for architecture in ["amd64", "arm64", "s390x"] {
        let check = tempdir().unwrap();
        let copied =
            copy(&names, from, check.path().to_str().unwrap(), &[format!("linux/{architecture}")])
                .await;
        match &copied[0].result {
            Ok(_) => found.push(architecture),
            Err(error) => assert!(matches!(error, ImageError::Platform { .. }), "{error}"),
        }
    }
    found
}

#[tokio::test]
async fn a_mirror_keeps_the_platforms_that_it_has() {
    let directory = tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    let registry = ImageRegistry::start(directory.path());
    let image = |architecture| (architecture, Image::conformance(architecture, "v1.36.2"));
    let both = Image::index(vec![image("amd64"), image("arm64")]);
    Image::write_layout(&[(AGNHOST, &both)], &path_of("both"));
    Image::write_layout(&[(AGNHOST, &image("s390x").1)], &path_of("single"));
    let (amd64, arm64, all) = (("both", "linux/amd64"), ("both", "linux/arm64"), ("both", ""));
    for (number, (copies, expected)) in [
        (&[amd64, arm64][..], &["amd64", "arm64"][..]),
        (&[all, arm64], &["amd64", "arm64"]),
        (&[arm64, ("single", "")], &["arm64", "s390x"]),
        (&[("single", ""), amd64, all], &["amd64", "arm64", "s390x"]),
    ]
    .into_iter()
    .enumerate()
    {
        let local = ["", ".tar"]
            .map(|suffix| path_of(&format!("mirror{number}{suffix}")).display().to_string());
        let remote =
            registry.as_ref().map(|registry| format!("{}/mirror{number}", registry.address()));
        for mirror in local.iter().chain(&remote) {
            for (from, platform) in copies {
                let platforms = Vec::from_iter(platform.split_terminator(' ').map(str::to_owned));
                bytes_sent(
                    &copy(&images(&[AGNHOST]), Some(&path_of(from)), mirror, &platforms).await,
                );
            }
            assert_eq!(mirrored_architectures(mirror).await, expected, "{copies:?} to {mirror}");
        }
        // With all of its platforms, and no others, an image has the digest that it has at its source.
        let index = fs::read_to_string(Path::new(&local[0]).join("index.json")).unwrap();
        assert_eq!(index.contains(&digest(&both.manifest)), expected == ["amd64", "arm64"]);
    }
}

#[test]
fn destinations_and_names_are_checked_before_anything_is_copied() {
    for (to, hint) in [
        ("images.tar.gz", "ends with .tar"),
        ("https://localhost:5000", "without https://"),
        ("mirror", "./mirror"),
    ] {
        let error = MirrorTarget::parse(to).unwrap_err().to_string();
        assert!(error.contains(hint), "{error}");
    }
    let to = MirrorTarget::parse("localhost:5000").unwrap();
    let same = images(&["registry.k8s.io/pause:3.10", "example.com/pause:3.10"]);
    let error = plan_copies(&same, &to).unwrap_err().to_string();
    assert!(error.contains("would both be localhost:5000/pause:3.10"), "{error}");
    let twice = plan_copies(&images(&[AGNHOST, AGNHOST]), &to).unwrap();
    assert_eq!(twice.len(), 1);
}
