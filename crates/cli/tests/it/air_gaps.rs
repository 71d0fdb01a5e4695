//! Tests that any destination of `images mirror` works as `--registry`, for every release copied to it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_fixtures::ImageRegistry;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::common::{multibeam, run};

/// The registry in the names of images. It refuses every connection.
const ORIGIN: &str = "localhost:1";

const HOST_ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

/// A platform that no test host has.
const OTHER_PLATFORM: &str = "linux/s390x";

/// Writes an OCI layout from pairs of image name and suite version, for this host and for [`OTHER_PLATFORM`]. Each fake
/// suite lists one image, tagged with its version.
fn write_layout(dir: &Path, images: &[(String, &str)]) {
    fs::create_dir_all(dir.join("blobs/sha256")).unwrap();
    let put = |kind: &str, content: &[u8]| -> Value {
        let hex: String =
            Sha256::digest(content).iter().map(|byte| format!("{byte:02x}")).collect();
        fs::write(dir.join("blobs/sha256").join(&hex), content).unwrap();
        let kind = format!("application/vnd.oci.image.{kind}");
        json!({"mediaType": kind, "digest": format!("sha256:{hex}"), "size": content.len()})
    };
    let image = |(name, version): &(String, &str)| {
        let script = format!(
            "#!/bin/sh\ncase $1 in --version) echo {version};; *) echo {ORIGIN}/e2e/agnhost:{version};; esac\n"
        );
        let mut layer = tar::Builder::new(Vec::new());
        for path in ["usr/local/bin/e2e.test", "usr/local/bin/kubectl"] {
            let mut header = tar::Header::new_gnu();
            header.set_size(script.len() as u64);
            header.set_mode(0o755);
            layer.append_data(&mut header, path, script.as_bytes()).unwrap();
        }
        let layer = put("layer.v1.tar", &layer.into_inner().unwrap());
        let rootfs = json!({"type": "layers", "diff_ids": [layer["digest"]]});
        let platforms = [HOST_ARCHITECTURE, "s390x"].map(|machine| {
            let config = json!({"architecture": machine, "os": "linux", "rootfs": rootfs});
            let config = put("config.v1+json", config.to_string().as_bytes());
            let kind = "application/vnd.oci.image.manifest.v1+json";
            let manifest =
                json!({"schemaVersion": 2, "mediaType": kind, "config": config, "layers": [layer]});
            let mut entry = put("manifest.v1+json", manifest.to_string().as_bytes());
            entry["platform"] = json!({"architecture": machine, "os": "linux"});
            entry
        });
        let kind = "application/vnd.oci.image.index.v1+json";
        let index = json!({"schemaVersion": 2, "mediaType": kind, "manifests": platforms});
        let mut entry = put("index.v1+json", index.to_string().as_bytes());
        entry["annotations"] = json!({"org.opencontainers.image.ref.name": name});
        entry
    };
    let index = json!({"schemaVersion": 2, "manifests": Vec::from_iter(images.iter().map(image))});
    fs::write(dir.join("index.json"), index.to_string()).unwrap();
}

/// The conformance image with a tag, and the image that its suite needs.
fn release(tag: &str) -> [(String, &str); 2] {
    ["acme/conformance", "e2e/agnhost"].map(|path| (format!("{ORIGIN}/{path}:{tag}"), tag))
}

/// Runs `multibeam images` with an empty cache, checks its exit status, and returns stdout and stderr.
#[track_caller]
fn images(home: &Path, args: &[&str], expected: i32) -> String {
    let cache = tempfile::tempdir().unwrap();
    let mut command = multibeam(home);
    command.arg("images").args(args).env("XDG_CACHE_HOME", cache.path());
    // The official registry is the default, and must not be reached.
    command.env("HTTPS_PROXY", format!("http://{ORIGIN}")).env("NO_PROXY", "localhost,127.0.0.1");
    let (code, stdout, stderr) = run(command.env("DOCKER_CONFIG", home.join("docker")));
    assert_eq!(code, expected, "{args:?}: {stdout}{stderr}");
    stdout + &stderr
}

#[track_caller]
fn assert_serves(home: &Path, location: &str, release: &str, tag: &str) {
    let listed = images(home, &["list", "--release", release, "--registry", location], 0);
    assert!(listed.starts_with(&format!("{ORIGIN}/e2e/agnhost:{tag}\n")), "{location}: {listed}");
}

#[test]
fn slow_releases_are_copied_between_directories_archives_and_registries() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let registry = ImageRegistry::start(dir);
    let locations = |name: &str| {
        let remote = registry.as_ref().map(|registry| format!("{}/{name}", registry.address()));
        Vec::from_iter([format!("./{name}"), format!("{name}.tar")].into_iter().chain(remote))
    };
    let releases = [("v1.36.2", "v1.36.2"), ("v1.37.1", "v1.37.1-acme.1")];
    for (name, tag) in releases {
        write_layout(&dir.join(name), &release(tag));
    }
    let mirror = |release: &str, from: &str, platform: &str, to: &str| {
        let args = ["mirror", "--release", release, "--registry", from, "--platform", platform, to];
        images(dir, &args, 0);
    };
    for (number, source) in locations("corp").iter().enumerate() {
        for (name, _) in releases {
            images(dir, &["mirror", "--from", name, source], 0);
        }
        for to in locations(&format!("lab{number}")) {
            // The first copy is for other machines only, and the second must not remove it.
            for platform in [OTHER_PLATFORM, &format!("linux/{HOST_ARCHITECTURE}")] {
                for (name, _) in releases {
                    mirror(name, source, platform, &to);
                }
                for (name, tag) in releases {
                    assert_serves(dir, &to, name, tag);
                    // This needs the image that the suite lists, too.
                    mirror(name, &to, OTHER_PLATFORM, "./check");
                }
            }
        }
    }
}

#[test]
fn the_suite_comes_from_where_the_images_are() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    write_layout(&dir.join("all"), &release("v1.37.1"));
    images(
        dir,
        &["mirror", "--release", "v1.37.1", "--registry", "all", "--from", "all", "./a"],
        0,
    );
    assert_serves(dir, "a", "v1.37.1", "v1.37.1");
    for blob in fs::read_dir(dir.join("a/blobs/sha256")).unwrap() {
        fs::write(blob.unwrap().path(), "damaged").unwrap();
    }
    images(dir, &["mirror", "--from", "all", "./a"], 0);
    assert_serves(dir, "a", "v1.37.1", "v1.37.1");
    // skopeo writes only the tag.
    write_layout(&dir.join("bare"), &[("v1.37.1".to_owned(), "v1.37.1")]);
    images(dir, &["mirror", "--from", "bare", "b.tar"], 0);
    assert_serves(dir, "b.tar", "v1.37.1", "v1.37.1");
}

#[test]
fn a_vendor_tag_counts_as_its_own_release_only() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    write_layout(&dir.join("one"), &release("v1.36.2-acme.1")[..1]);
    write_layout(&dir.join("latest"), &[(format!("{ORIGIN}/conformance:latest"), "v1.36.2")]);
    for (location, hint) in
        [("one", "conformance:v1.36.2-acme.1)"), ("latest", "has that of v1.36.2")]
    {
        let output = images(dir, &["list", "--release", "v1.37.1", "--registry", location], 3);
        assert!(output.contains(hint), "{output}");
    }
    write_layout(&dir.join("two"), &["v1.37.1-acme.10", "v1.37.1-acme.9"].map(release).concat());
    assert_serves(dir, "two", "v1.37.1", "v1.37.1-acme.10");
    assert_serves(dir, "two", "v1.37.1-acme.9", "v1.37.1-acme.9");
}

#[test]
fn an_image_with_the_tag_of_another_release_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    write_layout(&dir.join("wrong"), &[(format!("{ORIGIN}/conformance:v1.37.1"), "v1.36.2")]);
    let registry = ImageRegistry::start(dir);
    let remote = registry.as_ref().map(|registry| format!("{}/corp", registry.address()));
    for location in ["./copy".to_owned()].into_iter().chain(remote) {
        images(dir, &["mirror", "--from", "wrong", &location], 0);
        let output = images(dir, &["list", "--release", "v1.37.1", "--registry", &location], 3);
        assert!(output.contains("has that of v1.36.2"), "{location}: {output}");
    }
}

#[test]
fn slow_the_official_registry_replaces_a_missing_suite_but_not_a_damaged_one() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let mirror = |from, code| {
        images(dir, &["mirror", "--release", "v1.37.1", "--from", from, "--dry-run", "./to"], code)
    };
    write_layout(&dir.join("other"), &release("v1.36.2"));
    let output = mirror("other", 4);
    assert!(output.contains("cannot reach the registry registry.k8s.io"), "{output}");

    write_layout(&dir.join("damaged"), &release("v1.37.1"));
    let blobs = fs::read_dir(dir.join("damaged/blobs/sha256")).unwrap().map(Result::unwrap);
    let layer = blobs.max_by_key(|blob| blob.metadata().unwrap().len()).unwrap().path();
    let mut bytes = fs::read(&layer).unwrap();
    bytes[520] ^= 1;
    fs::write(layer, bytes).unwrap();
    let output = mirror("damaged", 4);
    assert!(output.contains("is damaged") && !output.contains("registry.k8s.io"), "{output}");
}

#[test]
fn the_images_of_a_suite_on_this_host_are_listed_whatever_the_registry_is() {
    let home = tempfile::tempdir().unwrap();
    let suite = home.path().join("e2e.test");
    let script = format!(
        "#!/bin/sh\ncase $1 in --version) echo v1.36.2;; *) echo {ORIGIN}/pause:3;; esac\n"
    );
    fs::write(&suite, script).unwrap();
    fs::set_permissions(&suite, fs::Permissions::from_mode(0o755)).unwrap();
    let listed =
        images(home.path(), &["list", "--suite", "./e2e.test", "--registry", "no such place"], 0);
    assert_eq!(listed, format!("{ORIGIN}/pause:3\n"));
}

#[test]
fn an_invalid_destination_archive_is_left_unchanged() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    write_layout(&dir.join("all"), &release("v1.37.1"));
    fs::write(dir.join("mine.tar"), "mine").unwrap();
    let output = images(dir, &["mirror", "--from", "all", "mine.tar"], 3);
    assert!(output.contains("choose another name, or delete it"), "{output}");
    assert_eq!(fs::read_to_string(dir.join("mine.tar")).unwrap(), "mine");
    assert!(!dir.join("mine.tar.partial").exists());
}
