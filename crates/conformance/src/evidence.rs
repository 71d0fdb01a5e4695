//! The input of a verification: the parsed files of one directory, which holds a CNCF submission or a run's results.

use std::path::PathBuf;

use crate::MinorRelease;
use crate::catalog::{Catalog, CatalogError};
use crate::junit::{Case, Junit, JunitError};
use crate::log::{Log, LogError};
use crate::product::{Product, ProductError};

/// Whether a directory is a complete submission or only test results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvidenceKind {
    /// A directory `vX.Y/PRODUCT`, or one with the files that only a submission has.
    Submission,
    /// The results of a run: `e2e.log` and `junit_01.xml`.
    Results,
}

/// The type of a directory entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// A regular file.
    File,
    /// A symbolic link, which is not followed.
    Link,
    /// A device, a pipe, or a socket, which is not opened.
    Special,
}

/// An entry in the file listing of an [`Evidence`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedFile {
    /// The path, relative to the directory of the evidence.
    pub name: String,
    /// The file type.
    pub kind: FileKind,
    /// Its size in bytes.
    pub size: u64,
}

/// The parts of README.md that the verification rules need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Readme {
    /// Its text; bytes that are not UTF-8 are replaced.
    pub text: String,
}

/// The files of one submission or results directory, parsed for verification.
#[derive(Debug)]
pub struct Evidence {
    /// The path of the directory, as the user wrote it.
    pub place: String,
    /// The canonical path of the directory, used to detect that it was given twice. Empty if the user named individual
    /// files.
    pub(crate) canonical_path: PathBuf,
    /// Whether the directory is a submission or only results.
    pub kind: EvidenceKind,
    /// Release and product, if the directory is called `vX.Y/PRODUCT`.
    pub folder: Option<(MinorRelease, String)>,
    /// All files in the directory and its subdirectories.
    pub files: Vec<ListedFile>,
    /// The name under which junit_01.xml was found, and its parsed content.
    pub junit: Option<(String, Result<Junit, JunitError>)>,
    /// The name under which e2e.log was found, and its parsed content.
    pub log: Option<(String, Result<Log, LogError>)>,
    /// The name under which PRODUCT.yaml was found, and its parsed content.
    pub product: Option<(String, Result<Product, ProductError>)>,
    /// The name under which README.md was found, and its content.
    pub readme: Option<(String, Readme)>,
    /// The name under which conformance.yaml was found, and its parsed content: the required tests according to the
    /// suite that ran.
    pub required: Option<(String, Result<Catalog, CatalogError>)>,
}

impl Evidence {
    /// Empty evidence for a directory.
    pub(crate) fn new(directory: String) -> Self {
        Self {
            place: directory,
            canonical_path: PathBuf::new(),
            kind: EvidenceKind::Results,
            folder: None,
            files: Vec::new(),
            junit: None,
            log: None,
            product: None,
            readme: None,
            required: None,
        }
    }

    /// The path of a file in the directory, as the user would write it.
    pub fn path(&self, name: &str) -> String {
        match self.place.as_str() {
            "" => name.to_owned(),
            directory => format!("{directory}/{name}"),
        }
    }

    /// Whether the directory has no log, and its JUnit file has no conformance tests. Such a file comes from another
    /// test suite, for example another plugin in a Sonobuoy tarball.
    pub fn is_non_conformance_junit(&self) -> bool {
        self.kind == EvidenceKind::Results
            && self.log.is_none()
            && self
                .parsed_junit()
                .is_some_and(|(_, junit)| !junit.cases.iter().any(Case::is_conformance))
    }

    /// The JUnit file, if it could be read.
    pub fn parsed_junit(&self) -> Option<(&str, &Junit)> {
        self.junit.as_ref().and_then(|(name, junit)| Some((name.as_str(), junit.as_ref().ok()?)))
    }

    /// The log, if it could be read.
    pub fn parsed_log(&self) -> Option<(&str, &Log)> {
        self.log.as_ref().and_then(|(name, log)| Some((name.as_str(), log.as_ref().ok()?)))
    }

    /// The required tests according to the suite that ran, if they could be read. A list inside a submission is
    /// ignored, because the submitter could have changed it.
    pub fn parsed_required_tests(&self) -> Option<&Catalog> {
        if self.kind != EvidenceKind::Results {
            return None;
        }
        let (_, required) = self.required.as_ref()?;
        required.as_ref().ok()
    }

    /// PRODUCT.yaml, if it could be read.
    pub(crate) fn parsed_product(&self) -> Option<(&str, &Product)> {
        let (name, product) = self.product.as_ref()?;
        Some((name, product.as_ref().ok()?))
    }
}
