//! Release numbers of Kubernetes.

use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};

/// A minor release of Kubernetes, such as v1.36. Certification applies to a minor release, regardless of the patch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MinorRelease {
    /// Always 1 so far.
    pub major: u16,
    /// The number after the first dot.
    pub minor: u16,
}

impl MinorRelease {
    /// A minor release from its two numbers.
    pub const fn new(major: u16, minor: u16) -> Self {
        Self { major, minor }
    }

    /// Reads `v1.36`, `1.36`, or a full version such as `v1.36.2-rc.1+abc`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('v').unwrap_or(text);
        let mut parts = text.splitn(3, '.');
        let major = parse_digits(parts.next()?)?;
        let minor = parts.next()?;
        // Some clusters call their minor release `1.36+`; `1.36-rc.1` has no patch number.
        let minor = minor.split(['-', '+']).next()?;
        Some(Self { major, minor: parse_digits(minor)? })
    }

    /// Reads the name of a submission's directory: `v1.` and two digits, as the CNCF's bot expects.
    pub fn of_directory(name: &str) -> Option<Self> {
        let digits = name.strip_prefix("v1.")?;
        (digits.len() == 2).then(|| parse_digits(digits))?.map(|minor| Self::new(1, minor))
    }

    /// Parses the release and the product from a file's path in the CNCF's conformance repository, such as
    /// `v1.36/acme/e2e.log`. As in the CNCF's bot, the release is the first directory whose name ends in `v1.` and two
    /// digits, and the product is all directories below it.
    pub fn parse_submission_path(path: &str) -> Option<(Self, &str)> {
        let (directories, _) = path.rsplit_once('/')?;
        directories.match_indices('/').find_map(|(index, _)| {
            let before = &directories[..index];
            let product = &directories[index + 1..];
            let name = before.get(before.len().checked_sub("v1.00".len())?..)?;
            Some((Self::of_directory(name)?, product)).filter(|(_, product)| !product.is_empty())
        })
    }

    /// The release `count` minor versions earlier, saturating at minor version 0.
    #[must_use]
    pub const fn earlier_by(self, count: u16) -> Self {
        Self { major: self.major, minor: self.minor.saturating_sub(count) }
    }

    /// The release after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self { major: self.major, minor: self.minor.saturating_add(1) }
    }
}

/// A number that has only digits, without a sign or spaces.
fn parse_digits<T: FromStr>(text: &str) -> Option<T> {
    text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok())?
}

impl fmt::Display for MinorRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}.{}", self.major, self.minor)
    }
}

impl FromStr for MinorRelease {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text).ok_or_else(|| format!("expected a release such as v1.36, got {text:?}"))
    }
}

impl Serialize for MinorRelease {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A release of Kubernetes: v1.36, or v1.36.5.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release {
    /// The minor release.
    pub minor: MinorRelease,
    /// The number after the second dot; `None` if it is unknown.
    pub patch: Option<u16>,
}

impl Release {
    /// Reads the same texts as [`MinorRelease::parse`], and the patch release if there is one.
    pub fn parse(text: &str) -> Option<Self> {
        let minor = MinorRelease::parse(text)?;
        // `1.36.0-rc.1` has the patch release 0, and `1.36-rc.1` has none.
        let numbers = text.split(['-', '+']).next().unwrap_or_default();
        let patch = numbers.split('.').nth(2);
        Some(Self { minor, patch: patch.and_then(|patch| patch.parse().ok()) })
    }
}

impl From<MinorRelease> for Release {
    fn from(minor: MinorRelease) -> Self {
        Self { minor, patch: None }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.minor)?;
        self.patch.map_or(Ok(()), |patch| write!(f, ".{patch}"))
    }
}

impl FromStr for Release {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = || format!("expected a release such as v1.36 or v1.36.2, got {text:?}");
        Self::parse(text).ok_or_else(expected)
    }
}

/// A release as its images are tagged: v1.36.5, or v1.37.0-rc.1. Newer tags compare as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tag {
    /// The version numbers, always including the patch.
    pub release: Release,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Alpha(u32),
    Beta(u32),
    Candidate(u32),
    Final,
}

impl Tag {
    /// Parses a tag that has no vendor or build suffix.
    pub fn parse_exact(text: &str) -> Option<Self> {
        Self::parse_prefix(text).filter(|tag| tag.to_string() == text)
    }

    /// Whether this is a final release, rather than an alpha, beta, or release candidate.
    pub fn is_final(self) -> bool {
        self.stage == Stage::Final
    }

    fn parse_prefix(version: &str) -> Option<Self> {
        let (numbers, suffix) = version.split_at(version.find(['-', '+']).unwrap_or(version.len()));
        let release = Release::parse(numbers)
            .filter(|release| release.patch.is_some() && release.to_string() == numbers)?;
        Some(Self {
            release,
            stage: suffix.strip_prefix('-').and_then(parse_stage).unwrap_or(Stage::Final),
        })
    }
}

fn parse_stage(suffix: &str) -> Option<Stage> {
    let mut parts = suffix.split(['.', '-', '+']);
    let name = parts.next()?;
    let number = parts.next().and_then(parse_digits)?;
    match name {
        "alpha" => Some(Stage::Alpha(number)),
        "beta" => Some(Stage::Beta(number)),
        "rc" => Some(Stage::Candidate(number)),
        _ => None,
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.release)?;
        match self.stage {
            Stage::Alpha(number) => write!(f, "-alpha.{number}"),
            Stage::Beta(number) => write!(f, "-beta.{number}"),
            Stage::Candidate(number) => write!(f, "-rc.{number}"),
            Stage::Final => Ok(()),
        }
    }
}

/// The upstream Kubernetes release that a version is based on. Vendor suffixes are dropped: `v1.33.4-gke.1234000` and
/// `v1.33.4+k3s1` both give v1.33.4. Upstream pre-releases, such as v1.37.0-rc.1, are kept.
pub fn upstream_release(git_version: &str) -> Option<String> {
    Tag::parse_prefix(git_version.trim()).map(|release| release.to_string())
}

#[cfg(test)]
mod tests;
