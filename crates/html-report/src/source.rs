//! Builds GitHub links to lines of Kubernetes' source, at the tag that the suite was built from.

const SOURCE_BASE_URL: &str = "https://github.com/kubernetes/kubernetes/blob";

/// The URL of a location such as `k8s.io/kubernetes/test/e2e/network/dns.go:52`; `None` if it is not in Kubernetes'
/// repository.
pub(crate) fn github_url(location: &str, tag: &str) -> Option<String> {
    let (file, line) = location.rsplit_once(':')?;
    let is_path_char = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    if !file.ends_with(".go") || !file.chars().all(is_path_char) || file.contains("..") {
        return None;
    }
    let line: u32 = line.parse().ok()?;
    let path = match file.split_once("k8s.io/kubernetes/") {
        Some((_, path)) => path.to_owned(),
        None if file.starts_with("test/e2e") => file.to_owned(),
        None => format!("vendor/{}", file.strip_prefix("k8s.io/").map(|_| file)?),
    };
    // Kubernetes' own modules are symlinks from the vendor directory into `staging`.
    let path = match path.strip_prefix("vendor/k8s.io/") {
        Some(module) => format!("staging/src/k8s.io/{module}"),
        None => path,
    };
    Some(format!("{SOURCE_BASE_URL}/{tag}/{path}#L{line}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_of_kubernetes_have_an_address() {
        let url_of = |location| github_url(location, "v1.36.2");
        let expected_url = |path: &str| Some(format!("{SOURCE_BASE_URL}/v1.36.2/{path}"));
        assert_eq!(url_of("k8s.io/kubernetes/test/e2e/a.go:52"), expected_url("test/e2e/a.go#L52"));
        assert_eq!(
            url_of("/go/src/k8s.io/kubernetes/test/e2e/a.go:1"),
            expected_url("test/e2e/a.go#L1")
        );
        assert_eq!(url_of("test/e2e/a.go:1"), expected_url("test/e2e/a.go#L1"));
        let staging = "staging/src/k8s.io/client-go/a.go#L7";
        assert_eq!(url_of("k8s.io/client-go/a.go:7"), expected_url(staging));
        assert_eq!(
            url_of("k8s.io/kubernetes/vendor/k8s.io/client-go/a.go:7"),
            expected_url(staging)
        );
        for other in [
            "example.com/x.go:7",
            "test/e2e/a.go",
            "test/e2e/\"><script>.go:7",
            "test/e2e/../../x.go:1",
            "outside of specs and suite nodes",
        ] {
            assert_eq!(url_of(other), None, "{other}");
        }
    }
}
