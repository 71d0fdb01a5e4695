//! Groups the files of a directory tree or archive into one [`Evidence`] per directory, and parses the relevant files
//! as they are streamed.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::{Component, Path};

use multibeam_files::{read_at_most, read_head};

use super::InputError;
use crate::MinorRelease;
use crate::catalog::{Catalog, CatalogError, CatalogOrigin};
use crate::evidence::{Evidence, EvidenceKind, FileKind, ListedFile, Readme};
use crate::junit::{Junit, JunitError};
use crate::limits::{MAX_ENTRIES, MAX_SMALL_FILE_BYTES, MAX_TOTAL_PATH_BYTES};
use crate::log::{Log, LogError};
use crate::product::{Product, ProductError};

/// The purpose of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FileRole {
    Product,
    Readme,
    Log,
    Junit,
    RequiredTests,
}

/// Accumulates the evidence of each directory.
pub(super) struct EvidenceCollector {
    /// The directory or archive that the user named.
    root: String,
    directories: BTreeMap<String, Evidence>,
    entry_count: usize,
    /// Bytes of all paths so far.
    path_bytes: usize,
}

impl FileRole {
    /// The role of a file with this name. Like the CNCF's bot, this ignores case. Any `junit*.xml` is accepted, because
    /// not all test runners call the file `junit_01.xml`.
    fn from_name(name: &str) -> Option<Self> {
        let lower = name.to_ascii_lowercase();
        match lower.as_str() {
            "product.yaml" => Some(Self::Product),
            "readme.md" => Some(Self::Readme),
            "e2e.log" => Some(Self::Log),
            "conformance.yaml" => Some(Self::RequiredTests),
            _ if lower.starts_with("junit") && lower.ends_with(".xml") => Some(Self::Junit),
            _ => None,
        }
    }

    /// The role of a file that the user named.
    fn from_single_file(name: &str) -> Option<Self> {
        let has_suffix = |end: &str| name.to_ascii_lowercase().ends_with(end);
        Self::from_name(name).or_else(|| match () {
            () if has_suffix(".xml") => Some(Self::Junit),
            () if has_suffix(".log") || has_suffix(".txt") => Some(Self::Log),
            () => None,
        })
    }

    fn standard_name(self) -> &'static str {
        match self {
            Self::Product => "PRODUCT.yaml",
            Self::Readme => "README.md",
            Self::Log => "e2e.log",
            Self::Junit => "junit_01.xml",
            Self::RequiredTests => "conformance.yaml",
        }
    }
}

impl EvidenceCollector {
    pub(super) fn new(root: String) -> Self {
        Self { root, directories: BTreeMap::new(), entry_count: 0, path_bytes: 0 }
    }

    /// Adds anything but a directory; `path` is relative to the root, with slashes. `open` is called only for
    /// files that are needed.
    pub(super) fn add_entry<R: Read>(
        &mut self,
        path: &str,
        kind: FileKind,
        size: u64,
        open: impl FnOnce() -> io::Result<R>,
    ) -> Result<(), InputError> {
        self.count_file(path)?;
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        let role = if kind == FileKind::File { FileRole::from_name(name) } else { None };
        let evidence = self.evidence_for(directory);
        evidence.files.push(ListedFile { name: name.to_owned(), kind, size });
        let Some(role) = role else { return Ok(()) };
        let display_path = evidence.path(name);
        match file_with_role(evidence, role) {
            // The same path occurs again, which is possible only in an archive. Reject it: unpacking would keep the
            // last copy, which can differ from the copy that was verified.
            Some(existing) if existing == name => {
                return Err(InputError::Again { path: display_path });
            }
            // Several files can have the same role: the JUnit files of a sharded run, or names that differ only by
            // case. Keep the first file, unless this one has the exact name that submissions use.
            Some(_) if name != role.standard_name() => return Ok(()),
            _ => {}
        }
        let input = open().map_err(|source| InputError::Io { path: display_path, source })?;
        parse_into(evidence, role, name, input)
    }

    /// Counts a file and the bytes of its path. Fails if either total exceeds its limit.
    pub(super) fn count_file(&mut self, path: &str) -> Result<(), InputError> {
        self.count_entry()?;
        self.path_bytes += path.len();
        if self.path_bytes > MAX_TOTAL_PATH_BYTES {
            return Err(
                self.limit_error(format!("more than {MAX_TOTAL_PATH_BYTES} bytes of paths"))
            );
        }
        Ok(())
    }

    /// Counts a directory or any other entry. Fails if there are too many.
    pub(super) fn count_entry(&mut self) -> Result<(), InputError> {
        self.entry_count += 1;
        if self.entry_count <= MAX_ENTRIES {
            return Ok(());
        }
        Err(self.limit_error(format!("more than {MAX_ENTRIES} entries")))
    }

    fn limit_error(&self, description: String) -> InputError {
        InputError::Limit { path: self.root.clone(), what: description }
    }

    /// Adds a file that the user named. Fails if its role is unknown, or if another file already has that role.
    pub(super) fn add_single_file(
        &mut self,
        name: &str,
        size: u64,
        input: impl Read,
    ) -> Result<(), InputError> {
        let evidence = self.evidence_for("");
        let path = evidence.path(name);
        let Some(role) = FileRole::from_single_file(name) else {
            return Err(InputError::Unknown { path });
        };
        if file_with_role(evidence, role).is_some() {
            return Err(InputError::Twice { path, what: role.standard_name() });
        }
        evidence.files.push(ListedFile { name: name.to_owned(), kind: FileKind::File, size });
        parse_into(evidence, role, name, input)
    }

    fn evidence_for(&mut self, directory: &str) -> &mut Evidence {
        let display_path = match (self.root.as_str(), directory) {
            (root, "") => root.to_owned(),
            ("", directory) => directory.to_owned(),
            (root, directory) => format!("{root}/{directory}"),
        };
        self.directories.entry(directory.to_owned()).or_insert_with(|| Evidence::new(display_path))
    }

    /// Returns the evidence from individually named files. They count as a submission only if PRODUCT.yaml or README.md
    /// is among them. Fails if there is nothing to verify.
    pub(super) fn finish_single_files(mut self, parent: &Path) -> Result<Evidence, InputError> {
        let first = self.directories.pop_first().map(|(_, evidence)| evidence);
        let Some(mut evidence) =
            first.filter(|evidence| is_verifiable(evidence) || evidence.readme.is_some())
        else {
            return Err(InputError::Nothing { path: self.root });
        };
        if evidence.product.is_some() || evidence.readme.is_some() {
            evidence.kind = EvidenceKind::Submission;
            evidence.folder = release_and_product(parent, "")
                .or_else(|| release_and_product_from_ancestor(parent));
        }
        Ok(evidence)
    }

    /// Returns the evidence of all directories with something to verify, and fails if there are none. For a submission,
    /// `folder` is set to the release and product that its path names.
    pub(super) fn finish(mut self, canonical_root: &Path) -> Result<Vec<Evidence>, InputError> {
        let verifiable_dirs: BTreeSet<String> = self
            .directories
            .iter()
            .filter(|(_, evidence)| is_verifiable(evidence))
            .map(|(directory, _)| directory.clone())
            .collect();
        let mut out = Vec::new();
        for directory in &verifiable_dirs {
            let Some(mut evidence) = self.directories.remove(directory) else { continue };
            evidence.canonical_path = canonical_root.join(directory);
            evidence.folder = release_and_product(canonical_root, directory);
            let has_submission_files = evidence.product.is_some() || evidence.readme.is_some();
            if evidence.folder.is_some() || has_submission_files {
                evidence.kind = EvidenceKind::Submission;
                let from_ancestor = || release_and_product_from_ancestor(&evidence.canonical_path);
                evidence.folder = evidence.folder.take().or_else(from_ancestor);
                evidence.files.extend(self.nested_files(directory, &verifiable_dirs));
            }
            out.push(evidence);
        }
        if out.is_empty() { Err(InputError::Nothing { path: self.root }) } else { Ok(out) }
    }

    /// The files in the subdirectories of a directory, except in those that are verified separately.
    fn nested_files(&self, directory: &str, verifiable_dirs: &BTreeSet<String>) -> Vec<ListedFile> {
        let prefix = if directory.is_empty() { String::new() } else { format!("{directory}/") };
        let mut nested = Vec::new();
        for (other_directory, evidence) in self.directories.range(prefix.clone()..) {
            let Some(subdirectory) = other_directory.strip_prefix(&prefix) else { break };
            if subdirectory.is_empty() || verifiable_dirs.contains(other_directory) {
                continue;
            }
            nested.extend(evidence.files.iter().map(|file| ListedFile {
                name: format!("{subdirectory}/{}", file.name),
                ..file.clone()
            }));
        }
        nested
    }
}

fn is_verifiable(evidence: &Evidence) -> bool {
    evidence.junit.is_some() || evidence.log.is_some() || evidence.product.is_some()
}

/// The release and the product, from the last two components of a directory path (`vX.Y/PRODUCT`).
fn release_and_product(absolute: &Path, relative: &str) -> Option<(MinorRelease, String)> {
    let path = absolute.join(relative);
    let mut names = path.components().rev().filter_map(|component| match component {
        Component::Normal(name) => Some(name.to_string_lossy()),
        _ => None,
    });
    let product = names.next()?.into_owned();
    Some((MinorRelease::of_directory(&names.next()?)?, product))
}

/// The release and the product of a submission in a subdirectory, from the closest directory named like a release.
fn release_and_product_from_ancestor(path: &Path) -> Option<(MinorRelease, String)> {
    let names: Vec<String> = path.iter().map(|name| name.to_string_lossy().into_owned()).collect();
    let ancestor_count = names.len().checked_sub(1)?;
    let (at, minor) = names[..ancestor_count]
        .iter()
        .enumerate()
        .rev()
        .find_map(|(at, name)| Some((at, MinorRelease::of_directory(name)?)))?;
    Some((minor, names[at + 1..].join("/")))
}

/// The name of the file that already has this role.
fn file_with_role(evidence: &Evidence, role: FileRole) -> Option<&str> {
    match role {
        FileRole::Product => evidence.product.as_ref().map(|(name, _)| name.as_str()),
        FileRole::Readme => evidence.readme.as_ref().map(|(name, _)| name.as_str()),
        FileRole::Log => evidence.log.as_ref().map(|(name, _)| name.as_str()),
        FileRole::Junit => evidence.junit.as_ref().map(|(name, _)| name.as_str()),
        FileRole::RequiredTests => evidence.required.as_ref().map(|(name, _)| name.as_str()),
    }
}

/// Parses a file according to its role, and stores the result in `evidence`.
fn parse_into(
    evidence: &mut Evidence,
    role: FileRole,
    name: &str,
    input: impl Read,
) -> Result<(), InputError> {
    let path = evidence.path(name);
    let io_error = |source| InputError::Io { path: path.clone(), source };
    let name = name.to_owned();
    match role {
        FileRole::Junit => match Junit::read(input) {
            Err(JunitError::Read(source)) => return Err(io_error(source)),
            parsed => evidence.junit = Some((name, parsed)),
        },
        FileRole::Log => match Log::read(input) {
            Err(LogError::Read(source)) => return Err(io_error(source)),
            parsed => evidence.log = Some((name, parsed)),
        },
        FileRole::Product => {
            let parsed = match read_at_most(input, MAX_SMALL_FILE_BYTES).map_err(io_error)? {
                Some(bytes) => Product::parse(&bytes),
                None => Err(ProductError::Size),
            };
            let is_not_cncf_format = parsed.as_ref().is_ok_and(Product::is_multibeam_format);
            evidence.product = (!is_not_cncf_format).then_some((name, parsed));
        }
        FileRole::RequiredTests => {
            let parsed = match read_at_most(input, MAX_SMALL_FILE_BYTES).map_err(io_error)? {
                Some(bytes) => {
                    Catalog::parse(CatalogOrigin::File(path), &multibeam_text::decode_lossy(&bytes))
                }
                None => Err(CatalogError::Size),
            };
            evidence.required = Some((name, parsed));
        }
        FileRole::Readme => {
            // The start of a long README is enough.
            let bytes = read_head(input, MAX_SMALL_FILE_BYTES).map_err(io_error)?;
            let text = multibeam_text::decode_lossy(&bytes).into_owned();
            evidence.readme = Some((name, Readme { text }));
        }
    }
    Ok(())
}
