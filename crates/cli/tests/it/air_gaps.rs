//! Whatever `images mirror` has written works as `--registry`, for every release that was copied there.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_fixtures::ImageRegistry;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::common::{multibeam, run};

/// The registry in the names of images. It refuses every connection.
const ORIGIN: &str = "localhost:1";

/// Writes an OCI layout. Each image comes with the version of its suite, which needs one image, tagged like that.
fn layout(folder: &Path, images: &[(String, &str)]) {
    fs::create_dir_all(folder.join("blobs/sha256")).unwrap();
    let put = |kind: &str, content: &[u8]| -> Value {
        let hex: String =
            Sha256::digest(content).iter().map(|byte| format!("{byte:02x}")).collect();
        fs::write(folder.join("blobs/sha256").join(&hex), content).unwrap();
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
        let machine = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        let rootfs = json!({"type": "layers", "diff_ids": [layer["digest"]]});
        let config = json!({"architecture": machine, "os": "linux", "rootfs": rootfs});
        let config = put("config.v1+json", config.to_string().as_bytes());
        let kind = "application/vnd.oci.image.manifest.v1+json";
        let manifest =
            json!({"schemaVersion": 2, "mediaType": kind, "config": config, "layers": [layer]});
        let mut entry = put("manifest.v1+json", manifest.to_string().as_bytes());
        entry["annotations"] = json!({"org.opencontainers.image.ref.name": name});
        entry
    };
    let index = json!({"schemaVersion": 2, "manifests": Vec::from_iter(images.iter().map(image))});
    fs::write(folder.join("index.json"), index.to_string()).unwrap();
}

/// The conformance image with a tag, and the image that its suite needs.
fn release(tag: &str) -> [(String, &str); 2] {
    ["acme/conformance", "e2e/agnhost"].map(|path| (format!("{ORIGIN}/{path}:{tag}"), tag))
}

/// Runs `images` with an empty cache, and gives all of its output.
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
fn assert_serves(home: &Path, place: &str, release: &str, tag: &str) {
    let listed = images(home, &["list", "--release", release, "--registry", place], 0);
    assert!(listed.starts_with(&format!("{ORIGIN}/e2e/agnhost:{tag}\n")), "{place}: {listed}");
}

#[test]
fn slow_releases_are_copied_between_directories_archives_and_registries() {
    let home = tempfile::tempdir().unwrap();
    let at = home.path();
    let registry = ImageRegistry::start(at);
    let places = |name: &str| {
        let remote = registry.as_ref().map(|registry| format!("{}/{name}", registry.address()));
        Vec::from_iter([format!("./{name}"), format!("{name}.tar")].into_iter().chain(remote))
    };
    let releases = [("v1.36.2", "v1.36.2"), ("v1.37.1", "v1.37.1-acme.1")];
    for (name, tag) in releases {
        layout(&at.join(name), &release(tag));
    }
    for (number, source) in places("corp").iter().enumerate() {
        for (name, _) in releases {
            images(at, &["mirror", "--from", name, source], 0);
        }
        for to in places(&format!("lab{number}")) {
            for (name, _) in releases {
                images(at, &["mirror", "--release", name, "--registry", source, &to], 0);
            }
            for (name, tag) in releases {
                assert_serves(at, &to, name, tag);
                // This needs the image that the suite lists, too.
                images(at, &["mirror", "--release", name, "--registry", &to, "./check"], 0);
            }
        }
    }
}

#[test]
fn the_suite_comes_from_where_the_images_are() {
    let home = tempfile::tempdir().unwrap();
    let at = home.path();
    layout(&at.join("all"), &release("v1.37.1"));
    images(at, &["mirror", "--release", "v1.37.1", "--registry", "all", "--from", "all", "./a"], 0);
    assert_serves(at, "a", "v1.37.1", "v1.37.1");
    for blob in fs::read_dir(at.join("a/blobs/sha256")).unwrap() {
        fs::write(blob.unwrap().path(), "damaged").unwrap();
    }
    images(at, &["mirror", "--from", "all", "./a"], 0);
    assert_serves(at, "a", "v1.37.1", "v1.37.1");
    // skopeo writes only the tag.
    layout(&at.join("bare"), &[("v1.37.1".to_owned(), "v1.37.1")]);
    images(at, &["mirror", "--from", "bare", "b.tar"], 0);
    assert_serves(at, "b.tar", "v1.37.1", "v1.37.1");
}

#[test]
fn a_vendor_tag_counts_as_its_own_release_only() {
    let home = tempfile::tempdir().unwrap();
    let at = home.path();
    layout(&at.join("one"), &release("v1.36.2-acme.1")[..1]);
    layout(&at.join("latest"), &[(format!("{ORIGIN}/conformance:latest"), "v1.36.2")]);
    for (place, hint) in [("one", "conformance:v1.36.2-acme.1)"), ("latest", "has that of v1.36.2")]
    {
        let said = images(at, &["list", "--release", "v1.37.1", "--registry", place], 3);
        assert!(said.contains(hint), "{said}");
    }
    layout(&at.join("two"), &["v1.37.1-acme.10", "v1.37.1-acme.9"].map(release).concat());
    assert_serves(at, "two", "v1.37.1", "v1.37.1-acme.10");
    assert_serves(at, "two", "v1.37.1-acme.9", "v1.37.1-acme.9");
}

#[test]
fn an_image_with_the_tag_of_another_release_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let at = home.path();
    layout(&at.join("wrong"), &[(format!("{ORIGIN}/conformance:v1.37.1"), "v1.36.2")]);
    let registry = ImageRegistry::start(at);
    let remote = registry.as_ref().map(|registry| format!("{}/corp", registry.address()));
    for place in ["./copy".to_owned()].into_iter().chain(remote) {
        images(at, &["mirror", "--from", "wrong", &place], 0);
        let said = images(at, &["list", "--release", "v1.37.1", "--registry", &place], 3);
        assert!(said.contains("has that of v1.36.2"), "{place}: {said}");
    }
}

#[test]
fn the_official_registry_replaces_a_missing_suite_but_not_a_damaged_one() {
    let home = tempfile::tempdir().unwrap();
    let at = home.path();
    let mirror = |from, code| {
        images(at, &["mirror", "--release", "v1.37.1", "--from", from, "--dry-run", "./to"], code)
    };
    layout(&at.join("other"), &release("v1.36.2"));
    let said = mirror("other", 4);
    assert!(said.contains("cannot reach the registry registry.k8s.io"), "{said}");

    layout(&at.join("damaged"), &release("v1.37.1"));
    let blobs = fs::read_dir(at.join("damaged/blobs/sha256")).unwrap().map(Result::unwrap);
    let layer = blobs.max_by_key(|blob| blob.metadata().unwrap().len()).unwrap().path();
    let mut bytes = fs::read(&layer).unwrap();
    bytes[520] ^= 1;
    fs::write(layer, bytes).unwrap();
    let said = mirror("damaged", 4);
    assert!(said.contains("is damaged") && !said.contains("registry.k8s.io"), "{said}");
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
fn a_file_that_cannot_take_more_images_stays_as_it_is() {
    let home = tempfile::tempdir().unwrap();
    let at = home.path();
    layout(&at.join("all"), &release("v1.37.1"));
    fs::write(at.join("mine.tar"), "mine").unwrap();
    let said = images(at, &["mirror", "--from", "all", "mine.tar"], 3);
    assert!(said.contains("choose another name, or delete it"), "{said}");
    assert_eq!(fs::read_to_string(at.join("mine.tar")).unwrap(), "mine");
    assert!(!at.join("mine.tar.partial").exists());
}
