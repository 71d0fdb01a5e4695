//! Parses image references, and maps them to their names in a mirror.

use multibeam_text::ShownUrl;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use oci_spec::distribution::Reference;

use crate::error::ImageError;
use crate::manifest::Platform;
use crate::release::release_from_tag;

/// The registry of Kubernetes' own images.
pub const OFFICIAL_REGISTRY: &str = "registry.k8s.io";

/// The first minor release of Kubernetes with a conformance image. An image called `conformance` with a lower version
/// belongs to another project.
const FIRST_SUITE_MINOR: u16 = 13;

/// The name of the conformance image with this tag in a registry.
pub fn conformance_image_name(registry: &str, tag: &str) -> String {
    format!("{registry}/conformance:{tag}")
}

/// The tag, if `name` is a release's conformance image. Also accepts a suffix for this host's architecture, as in
/// `conformance-amd64`.
pub fn conformance_image_tag(name: &str) -> Option<&str> {
    let tagged = name.split('@').next()?.rsplit('/').next()?;
    let (arch_suffix, tag) = tagged.strip_prefix("conformance")?.split_once(':')?;
    let is_host_arch = arch_suffix.strip_prefix('-') == Some(&Platform::host().architecture);
    (arch_suffix.is_empty() || is_host_arch).then_some(())?;
    release_from_tag(tag).filter(|tag| tag.release.minor.minor >= FIRST_SUITE_MINOR).map(|_| tag)
}

pub(crate) fn parse_image(text: &str) -> Result<Reference, ImageError> {
    let invalid = || ImageError::Name(text.to_owned());
    // `Reference` cannot parse an IPv6 host, so parse the rest with a dummy host, and put the real one back.
    if text.starts_with('[') {
        let (host, rest) = text.split_once('/').ok_or_else(invalid)?;
        let rest = Reference::try_from(format!("localhost/{rest}")).map_err(|_| invalid())?;
        let host = host.to_owned();
        let repository = rest.repository().to_owned();
        return Ok(match (rest.tag(), rest.digest()) {
            (_, Some(digest)) => Reference::with_digest(host, repository, digest.to_owned()),
            (tag, None) => {
                Reference::with_tag(host, repository, tag.unwrap_or("latest").to_owned())
            }
        });
    }
    Reference::try_from(text).map_err(|_| invalid())
}

/// Validates a registry host with an optional path.
pub(crate) fn parse_registry(text: &str) -> Result<String, ImageError> {
    let shown = ShownUrl::new(text).to_string();
    let invalid = |hint: String| ImageError::Place { text: shown.clone(), hint };
    if text.contains(['@', '?']) {
        return Err(invalid("give its credentials to `docker login`".to_owned()));
    }
    let trimmed = text.trim_end_matches('/');
    for scheme in ["https://", "http://"] {
        if let Some(rest) = trimmed.strip_prefix(scheme) {
            return Err(invalid(format!("write {rest}, without {scheme}")));
        }
    }
    let host = trimmed.split('/').next().unwrap_or_default();
    let is_host = host == "localhost" || host.contains(['.', ':']);
    if !is_host && !host.is_empty() {
        return Err(invalid(format!(
            "a registry has a full name, such as {host}.example.com, and a directory starts with ./, as in ./{trimmed}"
        )));
    }
    match parse_image(&conformance_image_name(trimmed, "v1.0.0")) {
        Ok(_) if is_host => Ok(trimmed.to_owned()),
        _ => Err(invalid("for example registry.k8s.io or localhost:5000/k8s".to_owned())),
    }
}

/// The name of an image in a mirror. A conformance image always becomes `MIRROR/conformance`, because that is where
/// Multibeam looks for the suite.
pub(crate) fn name_in_mirror(image: &Reference, mirror: &str) -> Reference {
    let path = if conformance_image_tag(&image.whole()).is_some() {
        "conformance"
    } else {
        image.repository()
    };
    let full_path = format!("{mirror}/{path}");
    let (host, repository) = full_path.split_once('/').unwrap_or((&full_path, ""));
    let host = host.to_owned();
    let repository = repository.to_owned();
    match (image.tag(), image.digest()) {
        (Some(tag), None) => Reference::with_tag(host, repository, tag.to_owned()),
        (Some(tag), Some(digest)) => {
            Reference::with_tag_and_digest(host, repository, tag.to_owned(), digest.to_owned())
        }
        (None, digest) => {
            Reference::with_digest(host, repository, digest.unwrap_or_default().to_owned())
        }
    }
}

/// Whether the suite expects an image to be missing or private. Mirroring such an image would make specs fail.
pub fn must_not_be_mirrored(image: &str) -> bool {
    UNMIRRORED_REGISTRIES
        .iter()
        .any(|registry| image.strip_prefix(registry).is_some_and(|rest| rest.starts_with('/')))
}

/// Replaces the host of `original` with `mirror`, and keeps the path.
fn with_mirror_host(original: &str, mirror: &str) -> String {
    match original.split_once('/') {
        Some((_, path)) => format!("{mirror}/{path}"),
        None => mirror.to_owned(),
    }
}

/// Registries that specs expect to be nonexistent or to require authentication.
const UNMIRRORED_REGISTRIES: [&str; 3] = [
    "gcr.io/authenticated-image-pulling",
    "gcr.io/k8s-authenticated-test",
    "invalid.registry.k8s.io",
];

/// The registries that the suite takes images from, by their key in the file for `KUBE_TEST_REPO_LIST`. A
/// release ignores keys that it does not know.
const REGISTRIES: [(&str, &str); 8] = [
    ("buildImageRegistry", "registry.k8s.io/build-image"),
    ("cloudProviderGcpRegistry", "registry.k8s.io/cloud-provider-gcp"),
    ("dockerLibraryRegistry", "docker.io/library"),
    ("gcEtcdRegistry", "registry.k8s.io"),
    ("gcRegistry", "registry.k8s.io"),
    ("microsoftRegistry", "mcr.microsoft.com"),
    ("promoterE2eRegistry", "registry.k8s.io/e2e-test-images"),
    ("sigStorageRegistry", "registry.k8s.io/sig-storage"),
];

/// Generates the `KUBE_TEST_REPO_LIST` file that makes the suite pull from `mirror`. Omits the registries that specs
/// expect to be invalid or private.
pub fn repo_list_for_mirror(mirror: &str) -> String {
    let mut file = String::new();
    for (key, original) in REGISTRIES {
        // Quote the value, because YAML would read an IPv6 address in brackets as a list.
        writeln!(file, "{key}: \"{}\"", with_mirror_host(original, mirror))
            .expect("strings can grow");
    }
    file
}

/// The file for `KUBE_TEST_REPO_LIST` with the usual registries, for people to edit.
pub fn default_repo_list() -> String {
    REGISTRIES.map(|(key, original)| format!("{key}: {original}\n")).concat()
}

/// The name that the suite uses for an image if its `KUBE_TEST_REPO_LIST` has these entries.
pub fn apply_repo_list(image: &str, list: &BTreeMap<String, String>) -> String {
    let matches = REGISTRIES.iter().filter_map(|(key, original)| {
        let rest = image.strip_prefix(original)?.strip_prefix('/')?;
        // Both keys stand for registry.k8s.io: `gcEtcdRegistry` applies to etcd, and `gcRegistry` to all other images.
        let excluded_key = if rest.starts_with("etcd:") { "gcRegistry" } else { "gcEtcdRegistry" };
        (*key != excluded_key).then_some((key, rest))
    });
    let best_match = matches.min_by_key(|(_, rest)| rest.len());
    let moved = best_match.and_then(|(key, rest)| Some(format!("{}/{rest}", list.get(*key)?)));
    moved.unwrap_or_else(|| image.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_references_are_parsed_by_the_usual_rules() {
        for (text, registry, repository) in [
            ("registry.k8s.io/pause:3.10", "registry.k8s.io", "pause"),
            (
                "localhost:5000/k8s/e2e-test-images/agnhost:2.55",
                "localhost:5000",
                "k8s/e2e-test-images/agnhost",
            ),
            ("busybox", "docker.io", "library/busybox"),
            ("[::1]:5000/k8s/pause:3.10", "[::1]:5000", "k8s/pause"),
        ] {
            let image = parse_image(text).unwrap();
            assert_eq!((image.registry(), image.repository()), (registry, repository));
        }
        for text in ["", "registry.k8s.io/", "a b", "[::1]", "[::1]:5000/"] {
            assert!(parse_image(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_mirror_has_an_image_where_the_suite_looks_for_it() {
        let mirror = "localhost:5000/k8s";
        let list = repo_list_for_mirror(mirror);
        for (key, original) in REGISTRIES {
            let copy = name_in_mirror(
                &parse_image(&format!("{original}/some/image:1.0")).unwrap(),
                mirror,
            );
            let line =
                format!("{key}: \"{}\"", copy.whole().strip_suffix("/some/image:1.0").unwrap());
            assert!(list.lines().any(|found| found == line), "{line} is not in\n{list}");
        }
    }

    #[test]
    fn a_list_moves_only_the_images_of_its_keys() {
        let list = [("gcRegistry", "a.example"), ("gcEtcdRegistry", "b.example/x")];
        let mut list = BTreeMap::from(list.map(|(key, to)| (key.to_owned(), to.to_owned())));
        list.insert("promoterE2eRegistry".to_owned(), "c.example".to_owned());
        for (image, expected) in [
            ("registry.k8s.io/pause:3.10", "a.example/pause:3.10"),
            ("registry.k8s.io/etcd:3.6", "b.example/x/etcd:3.6"),
            ("registry.k8s.io/e2e-test-images/volume/nfs:1", "c.example/volume/nfs:1"),
            ("registry.k8s.io/sig-storage/hello:1", "registry.k8s.io/sig-storage/hello:1"),
            ("quay.io/other:1", "quay.io/other:1"),
        ] {
            assert_eq!(apply_repo_list(image, &list), expected);
        }
    }

    #[test]
    fn images_that_specs_expect_to_be_missing_are_not_mirrored() {
        assert!(must_not_be_mirrored("invalid.registry.k8s.io/invalid/alpine:3.1"));
        assert!(must_not_be_mirrored("gcr.io/k8s-authenticated-test/agnhost:2.6"));
        assert!(!must_not_be_mirrored("registry.k8s.io/e2e-test-images/agnhost:2.55"));
    }

    #[test]
    fn the_suite_finds_its_images_in_a_mirror() {
        let list = repo_list_for_mirror("localhost:5000/k8s");
        for line in [
            "gcRegistry: \"localhost:5000/k8s\"",
            "promoterE2eRegistry: \"localhost:5000/k8s/e2e-test-images\"",
            "dockerLibraryRegistry: \"localhost:5000/k8s/library\"",
        ] {
            assert!(list.lines().any(|found| found == line), "{line} is not in\n{list}");
        }
        for key in ["invalidRegistry", "privateRegistry", "gcAuthenticatedRegistry"] {
            assert!(!list.contains(key), "{key} must keep its name");
        }
    }
}
