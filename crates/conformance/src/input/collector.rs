//! Assigns files to places by their directories, and reads those that are needed as they come.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::{Component, Path};

use multibeam_files::{read_at_most, read_head};

use super::InputError;
use crate::Minor;
use crate::catalog::{Catalog, CatalogError, Origin};
use crate::evidence::{Evidence, FileKind, Kind, ListedFile, Readme};
use crate::junit::{Junit, JunitError};
use crate::limits::{ENTRIES, PATHS, SMALL_FILE};
use crate::log::{Log, LogError};
use crate::product::{Product, ProductError};
use crate::text;

/// The purpose of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Product,
    Readme,
    Log,
    Junit,
    Required,
}

/// Which JUnit files are read, and how.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    /// One JUnit file in each place, and only if the bot can read it.
    AsTheBot,
    /// All JUnit files, by the rules of Prow.
    AllResults,
}

/// The places that have been found so far.
pub(super) struct Collector {
    /// The directory or archive that the user named.
    root: String,
    reading: Reading,
    places: BTreeMap<String, Evidence>,
    entries: usize,
    /// Bytes of all paths so far.
    paths: usize,
}

// === impl Role ===

impl Role {
    /// The role of a file with this name. The bot ignores the case of the four names. Runs with other tools
    /// have JUnit files with other names.
    fn from_name(name: &str) -> Option<Self> {
        let lower = name.to_ascii_lowercase();
        match lower.as_str() {
            "product.yaml" => Some(Self::Product),
            "readme.md" => Some(Self::Readme),
            "e2e.log" => Some(Self::Log),
            "conformance.yaml" => Some(Self::Required),
            _ if lower.starts_with("junit") && lower.ends_with(".xml") => Some(Self::Junit),
            _ => None,
        }
    }

    /// The role of a file that the user named.
    fn from_bare(name: &str) -> Option<Self> {
        let ends = |end: &str| name.to_ascii_lowercase().ends_with(end);
        Self::from_name(name).or_else(|| match () {
            () if ends(".xml") => Some(Self::Junit),
            () if ends(".log") || ends(".txt") => Some(Self::Log),
            () => None,
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Product => "PRODUCT.yaml",
            Self::Readme => "README.md",
            Self::Log => "e2e.log",
            Self::Junit => "junit_01.xml",
            Self::Required => "conformance.yaml",
        }
    }
}

// === impl Collector ===

impl Collector {
    pub(super) fn new(root: String, reading: Reading) -> Self {
        Self { root, reading, places: BTreeMap::new(), entries: 0, paths: 0 }
    }

    /// Adds anything but a directory; `path` is relative to the root, with slashes. `open` is called only for
    /// files that are needed.
    pub(super) fn entry<R: Read>(
        &mut self,
        path: &str,
        kind: FileKind,
        size: u64,
        open: impl FnOnce() -> io::Result<R>,
    ) -> Result<(), InputError> {
        self.count_file(path)?;
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        let reading = self.reading;
        let of_bazel =
            (reading == Reading::AllResults && name == "test.xml").then_some(Role::Junit);
        let role = Role::from_name(name).or(of_bazel).filter(|_| kind == FileKind::File);
        let evidence = self.place(directory);
        evidence.files.push(ListedFile { name: name.to_owned(), kind, size });
        let Some(role) = role else { return Ok(()) };
        let shown = evidence.path(name);
        match name_of(evidence, role) {
            // Only in an archive. Unpacking it could give another file than the one that is read here.
            Some(taken) if taken == name => return Err(InputError::Again { path: shown }),
            Some(_) if role == Role::Junit && reading == Reading::AllResults => {}
            // A run in shards writes several JUnit files, and names may differ only by case. The file with
            // exactly the name for submissions is used, or else the first one.
            Some(_) if name != role.name() => return Ok(()),
            _ => {}
        }
        let input = open().map_err(|source| InputError::Io { path: shown, source })?;
        fill(evidence, role, name, input, reading)
    }

    /// Counts a file and its path, up to the limits.
    pub(super) fn count_file(&mut self, path: &str) -> Result<(), InputError> {
        self.count_entry()?;
        self.paths += path.len();
        if self.paths > PATHS {
            return Err(self.limit(format!("more than {PATHS} bytes of paths")));
        }
        Ok(())
    }

    /// Counts a directory or any other entry, up to the limit.
    pub(super) fn count_entry(&mut self) -> Result<(), InputError> {
        self.entries += 1;
        if self.entries <= ENTRIES {
            return Ok(());
        }
        Err(self.limit(format!("more than {ENTRIES} entries")))
    }

    fn limit(&self, what: String) -> InputError {
        InputError::Limit { path: self.root.clone(), what }
    }

    /// Adds a file that the user named.
    pub(super) fn bare_file(
        &mut self,
        name: &str,
        size: u64,
        input: impl Read,
    ) -> Result<(), InputError> {
        let reading = self.reading;
        let evidence = self.place("");
        let path = evidence.path(name);
        let Some(role) = Role::from_bare(name) else { return Err(InputError::Unknown { path }) };
        if name_of(evidence, role).is_some() {
            return Err(InputError::Twice { path, what: role.name() });
        }
        evidence.files.push(ListedFile { name: name.to_owned(), kind: FileKind::File, size });
        fill(evidence, role, name, input, reading)
    }

    fn place(&mut self, directory: &str) -> &mut Evidence {
        let place = match (self.root.as_str(), directory) {
            (root, "") => root.to_owned(),
            ("", directory) => directory.to_owned(),
            (root, directory) => format!("{root}/{directory}"),
        };
        self.places.entry(directory.to_owned()).or_insert_with(|| Evidence::new(place))
    }

    /// The place of files that the user named, whatever their directory is called.
    pub(super) fn only_place(mut self, parent: &Path) -> Result<Evidence, InputError> {
        let found = self.places.pop_first().map(|(_, evidence)| evidence);
        let Some(mut evidence) =
            found.filter(|evidence| holds(evidence) || evidence.readme.is_some())
        else {
            return Err(InputError::Nothing { path: self.root });
        };
        if evidence.product.is_some() || evidence.readme.is_some() {
            evidence.kind = Kind::Submission;
            evidence.folder = folder(parent, "").or_else(|| folder_above(parent));
        }
        Ok(evidence)
    }

    /// All places with something to verify; `absolute` is the real path of the root.
    pub(super) fn finish(mut self, absolute: &Path) -> Result<Vec<Evidence>, InputError> {
        let named: BTreeSet<String> = self
            .places
            .iter()
            .filter(|(_, evidence)| holds(evidence))
            .map(|(directory, _)| directory.clone())
            .collect();
        let mut out = Vec::new();
        for directory in &named {
            let Some(mut evidence) = self.places.remove(directory) else { continue };
            evidence.lies_at = absolute.join(directory);
            evidence.folder = folder(absolute, directory);
            let submission = evidence.product.is_some() || evidence.readme.is_some();
            if evidence.folder.is_some() || submission {
                evidence.kind = Kind::Submission;
                let above = || folder_above(&evidence.lies_at);
                evidence.folder = evidence.folder.take().or_else(above);
                evidence.files.extend(self.below(directory, &named));
            }
            out.push(evidence);
        }
        if out.is_empty() { Err(InputError::Nothing { path: self.root }) } else { Ok(out) }
    }

    /// The files in the subdirectories of a directory, except those that are places of their own.
    fn below(&self, directory: &str, named: &BTreeSet<String>) -> Vec<ListedFile> {
        let prefix = if directory.is_empty() { String::new() } else { format!("{directory}/") };
        let mut below = Vec::new();
        for (other, evidence) in self.places.range(prefix.clone()..) {
            let Some(rest) = other.strip_prefix(&prefix) else { break };
            if rest.is_empty() || named.contains(other) {
                continue;
            }
            below.extend(
                evidence.files.iter().map(|file| ListedFile {
                    name: format!("{rest}/{}", file.name),
                    ..file.clone()
                }),
            );
        }
        below
    }
}

/// Whether there is something to verify.
fn holds(evidence: &Evidence) -> bool {
    evidence.junit.is_some() || evidence.log.is_some() || evidence.product.is_some()
}

/// The release and the product, from the last two names of a directory.
fn folder(absolute: &Path, below: &str) -> Option<(Minor, String)> {
    let path = absolute.join(below);
    let mut names = path.components().rev().filter_map(|component| match component {
        Component::Normal(name) => Some(name.to_string_lossy()),
        _ => None,
    });
    let product = names.next()?.into_owned();
    Some((Minor::of_directory(&names.next()?)?, product))
}

/// The release and the product of a submission in a subdirectory, from the closest directory named like a release.
fn folder_above(path: &Path) -> Option<(Minor, String)> {
    let names: Vec<String> = path.iter().map(|name| name.to_string_lossy().into_owned()).collect();
    let above = names.len().checked_sub(1)?;
    let (at, minor) = names[..above]
        .iter()
        .enumerate()
        .rev()
        .find_map(|(at, name)| Some((at, Minor::of_directory(name)?)))?;
    Some((minor, names[at + 1..].join("/")))
}

/// The name of the file that already has this role.
fn name_of(evidence: &Evidence, role: Role) -> Option<&str> {
    match role {
        Role::Product => evidence.product.as_ref().map(|(name, _)| name.as_str()),
        Role::Readme => evidence.readme.as_ref().map(|(name, _)| name.as_str()),
        Role::Log => evidence.log.as_ref().map(|(name, _)| name.as_str()),
        Role::Junit => evidence.junit.as_ref().map(|(name, _)| name.as_str()),
        Role::Required => evidence.required.as_ref().map(|(name, _)| name.as_str()),
    }
}

/// Reads a file that is needed.
fn fill(
    evidence: &mut Evidence,
    role: Role,
    name: &str,
    input: impl Read,
    reading: Reading,
) -> Result<(), InputError> {
    let path = evidence.path(name);
    let io = |source| InputError::Io { path: path.clone(), source };
    let name = name.to_owned();
    match role {
        Role::Junit if reading == Reading::AllResults => match Junit::tolerant(input) {
            Err(JunitError::Read(source)) => return Err(io(source)),
            read if evidence.junit.is_some() => evidence.more_junit.push((name, read)),
            read => evidence.junit = Some((name, read)),
        },
        Role::Junit => match Junit::read(input) {
            Err(JunitError::Read(source)) => return Err(io(source)),
            read => evidence.junit = Some((name, read)),
        },
        Role::Log => match Log::read(input) {
            Err(LogError::Read(source)) => return Err(io(source)),
            read => evidence.log = Some((name, read)),
        },
        Role::Product => {
            let read = match read_at_most(input, SMALL_FILE).map_err(io)? {
                Some(bytes) => Product::parse(&bytes),
                None => Err(ProductError::Size),
            };
            let other = read.as_ref().is_ok_and(Product::is_product_file);
            evidence.product = Some((name, read)).filter(|_| !other);
        }
        Role::Required => {
            let read = match read_at_most(input, SMALL_FILE).map_err(io)? {
                Some(bytes) => Catalog::parse(Origin::File(path), &text::lossy(&bytes)),
                None => Err(CatalogError::Size),
            };
            evidence.required = Some((name, read));
        }
        Role::Readme => {
            // The beginning of a long one is enough.
            let bytes = read_head(input, SMALL_FILE).map_err(io)?;
            let text = text::lossy(&bytes).into_owned();
            evidence.readme = Some((name, Readme { text }));
        }
    }
    Ok(())
}
