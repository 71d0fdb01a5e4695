use super::*;

#[test]
fn reads_the_names_of_releases() {
    for text in ["v1.36", "1.36", "v1.36.2", "1.36.0-rc.1+abc", "v1.36-alpha", "1.36+"] {
        assert_eq!(MinorRelease::parse(text), Some(MinorRelease::new(1, 36)), "{text}");
    }
    for text in ["", "v1", "1.", "1.x", "v1.-3", "v1.+3", " v1.36", "master", "v1.99999"] {
        assert_eq!(MinorRelease::parse(text), None, "{text}");
    }
    assert!(MinorRelease::new(1, 9) < MinorRelease::new(1, 30));
    assert_eq!(MinorRelease::new(1, 36).earlier_by(2).to_string(), "v1.34");
}

#[test]
fn a_path_names_release_and_product() {
    let parse = |path| {
        MinorRelease::parse_submission_path(path)
            .map(|(minor, product)| format!("{minor} {product}"))
    };
    for (path, expected) in [
        ("v1.36/turbo/e2e.log", "v1.36 turbo"),
        ("v1.33/turbo/results/e2e.log", "v1.33 turbo/results"),
        ("old/v1.35/v1.36/e2e.log", "v1.35 v1.36"),
        ("k8s-v1.36/turbo/e2e.log", "v1.36 turbo"),
    ] {
        assert_eq!(parse(path).as_deref(), Some(expected), "{path}");
    }
    for path in
        ["v1.36/e2e.log", "v1.36.2/turbo/e2e.log", "v1.9/a/b", "v1.36//e2e.log", "", "é/a/b"]
    {
        assert_eq!(parse(path), None, "{path}");
    }
}

#[test]
fn names_of_directories_are_exact() {
    assert_eq!(MinorRelease::of_directory("v1.36"), Some(MinorRelease::new(1, 36)));
    for text in ["1.36", "v1.9", "v1.360", "v1.36.2", "v1.3x", "v1.36-cilium"] {
        assert_eq!(MinorRelease::of_directory(text), None, "{text}");
    }
}

#[test]
fn the_patch_release_is_read_if_there_is_one() {
    let read = |text| Release::parse(text).map(|release| release.to_string());
    for (text, expected) in [
        ("v1.36", "v1.36"),
        ("1.36+", "v1.36"),
        ("v1.36-rc.1", "v1.36"),
        ("v1.36.5", "v1.36.5"),
        ("1.36.0-rc.1+abc", "v1.36.0"),
        ("v1.36.12+rke2r1", "v1.36.12"),
        ("v1.36.x", "v1.36"),
        ("v1.36.99999", "v1.36"),
    ] {
        assert_eq!(read(text).as_deref(), Some(expected), "{text}");
    }
    assert_eq!(read("master"), None);
}

#[test]
fn vendor_suffixes_are_stripped() {
    for (version, release) in [
        ("v1.33.4", Some("v1.33.4")),
        ("v1.33.4-gke.1234000", Some("v1.33.4")),
        ("v1.33.4+k3s1", Some("v1.33.4")),
        ("v1.36.2-eks-abc", Some("v1.36.2")),
        ("v1.33.1-eks-1a2b", Some("v1.33.1")),
        ("v1.31.1---vmware.2-fips-vkr.2", Some("v1.31.1")),
        ("v1.37.0-rc.1", Some("v1.37.0-rc.1")),
        ("v1.37.0-rc.1+rke2r1", Some("v1.37.0-rc.1")),
        ("v1.37.0-alpha.2.123+0123456789abcd", Some("v1.37.0-alpha.2")),
        ("v1.37.0-rc", Some("v1.37.0")),
        ("v1.37", None),
        ("unknown", None),
        ("v1.37.0.1", None),
        ("v1.+3.0", None),
        ("1.37.0", None),
        ("", None),
    ] {
        assert_eq!(upstream_release(version).as_deref(), release, "{version}");
    }
}
