//! Parses the source of a suite: a registry, an archive, or a directory.

use std::path::{Path, PathBuf};

use crate::error::ImageError;
use crate::names;

/// Where the suite of a release comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SuiteSource {
    /// A registry, such as `registry.k8s.io` or `localhost:5000/k8s`, that has the image
    /// `conformance:vX.Y.Z`.
    Registry(String),
    /// An archive with the conformance image, in `docker save` or OCI format. It may be compressed with gzip or zstd.
    Archive(PathBuf),
    /// A directory with an OCI layout, or with the `e2e.test` and `kubectl` binaries.
    Directory(PathBuf),
}

impl SuiteSource {
    /// Parses user input as a path if it exists or starts with `/`, `./`, or `../`, and otherwise as a registry.
    ///
    /// # Errors
    /// If the path does not exist, or the registry name is invalid.
    pub fn parse(text: &str) -> Result<Self, ImageError> {
        let path = Path::new(text);
        if path.is_dir() {
            return Ok(Self::Directory(path.to_owned()));
        }
        if path.exists() {
            return Ok(Self::Archive(path.to_owned()));
        }
        if is_explicit_path(text) {
            let hint = "no such file or directory".to_owned();
            return Err(ImageError::Place { text: text.to_owned(), hint });
        }
        names::parse_registry(text).map(Self::Registry)
    }
}

/// Whether a text can only mean a path.
pub(crate) fn is_explicit_path(text: &str) -> bool {
    ["/", "./", "../"].iter().any(|start| text.starts_with(start)) || [".", ".."].contains(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_paths_are_local_sources_and_other_names_are_registries() {
        let here = tempfile::tempdir().unwrap();
        let file = here.path().join("conformance.tar");
        std::fs::write(&file, "").unwrap();
        let parse = |path: &Path| SuiteSource::parse(path.to_str().unwrap()).unwrap();
        assert_eq!(parse(&file), SuiteSource::Archive(file.clone()));
        assert_eq!(parse(here.path()), SuiteSource::Directory(here.path().to_owned()));
        for (text, registry) in [
            ("registry.k8s.io", "registry.k8s.io"),
            ("localhost:5000/k8s/", "localhost:5000/k8s"),
            ("localhost", "localhost"),
            ("[::1]:5000", "[::1]:5000"),
        ] {
            let expected = SuiteSource::Registry(registry.to_owned());
            assert_eq!(SuiteSource::parse(text).unwrap(), expected);
        }
    }

    #[test]
    fn an_invalid_source_gets_a_hint() {
        for (text, hint) in [
            ("./missing.tar", "no such file or directory"),
            ("https://registry.k8s.io", "without https://"),
            ("mirror", "./mirror"),
            ("", "registry.k8s.io"),
            ("registry.k8s.io/UPPER", "registry.k8s.io"),
        ] {
            let error = SuiteSource::parse(text).unwrap_err();
            assert!(error.to_string().contains(hint), "{text}: {error}");
            assert!(error.is_input_error());
        }
    }
}
