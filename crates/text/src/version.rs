//! The Kubernetes version of a cluster, including version emulation.

use std::fmt;

use crate::release::{MinorRelease, Release, Tag, upstream_release};

/// Precedes the emulated release in the text form of a version.
const EMULATION_SEPARATOR: &str = "+emulating.";

/// The version that an API server reports: its release and patch, its vendor's build, and the release that it emulates.
///
/// As text, it is the server's `gitVersion`, such as `v1.37.3-gke.1000`. With emulation, `+emulating.v1.36` follows.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterVersion {
    git_version: String,
    emulated: Option<MinorRelease>,
}

impl ClusterVersion {
    /// Creates a version. `emulated` is ignored unless it is older than `git_version`, because a server without
    /// emulation may report its own release as the emulated one.
    pub fn new(git_version: &str, emulated: Option<MinorRelease>) -> Self {
        let emulated = emulated
            .filter(|minor| MinorRelease::parse(git_version).is_some_and(|actual| *minor < actual));
        Self { git_version: git_version.to_owned(), emulated }
    }

    /// Reads the text of a version.
    pub fn parse(text: &str) -> Self {
        match text.rsplit_once(EMULATION_SEPARATOR) {
            Some((actual, emulated)) => Self::new(actual, MinorRelease::parse(emulated)),
            None => Self::new(text, None),
        }
    }

    /// The version of the server's binary.
    pub fn git_version(&self) -> &str {
        &self.git_version
    }

    /// The older release that the server acts as.
    pub fn emulated(&self) -> Option<MinorRelease> {
        self.emulated
    }

    /// The release whose APIs the server has, if its version names one.
    pub fn api_release(&self) -> Option<MinorRelease> {
        self.emulated.or_else(|| MinorRelease::parse(&self.git_version))
    }

    /// The tag of the suite for exactly this version. An emulated release has no patch number, and so no tag.
    pub fn tag(&self) -> Option<Tag> {
        if self.emulated.is_some() {
            return None;
        }
        Tag::parse_exact(&upstream_release(&self.git_version)?)
    }

    /// The release of the suite that matches this version, determined without asking a registry. An emulated release
    /// has no patch number, so its `.0` release is used.
    pub fn suite_release(&self) -> Option<String> {
        let first_patch = |minor| Release { minor, patch: Some(0) }.to_string();
        self.emulated.map(first_patch).or_else(|| upstream_release(&self.git_version))
    }

    /// Whether two versions differ in nothing but the vendor's build.
    pub fn is_other_build_of(&self, other: &Self) -> bool {
        let release =
            |version: &Self| Some((upstream_release(&version.git_version)?, version.emulated));
        self != other && release(self).is_some() && release(self) == release(other)
    }
}

impl fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.git_version)?;
        self.emulated.map_or(Ok(()), |minor| write!(f, "{EMULATION_SEPARATOR}{minor}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_suite_follows_the_served_release() {
        for (text, served, suite, has_tag) in [
            ("v1.33.4-eks-e386d34", "v1.33", "v1.33.4", true),
            ("v1.37.0-rc.1+k3s1", "v1.37", "v1.37.0-rc.1", true),
            ("v1.37.3-gke.1000+emulating.v1.36", "v1.36", "v1.36.0", false),
            ("v1.37.3+k3s1+emulating.v1.35", "v1.35", "v1.35.0", false),
        ] {
            let version = ClusterVersion::parse(text);
            assert_eq!(version.to_string(), text);
            assert_eq!(version.api_release(), MinorRelease::parse(served));
            assert_eq!(version.suite_release().as_deref(), Some(suite));
            assert_eq!(version.tag().is_some(), has_tag);
        }
        assert_eq!(ClusterVersion::new("v1.36.2", MinorRelease::parse("1.36")).emulated(), None);
        assert_eq!(ClusterVersion::parse("devel").suite_release(), None);
    }

    #[test]
    fn another_build_must_have_the_same_patch_and_emulation() {
        let actual = ClusterVersion::parse("v1.38.0-gke.1200000");
        let is_build = |text| actual.is_other_build_of(&ClusterVersion::parse(text));
        assert!(is_build("v1.38.0-gke.1340000") && is_build("v1.38.0"));
        for other in
            ["v1.38.0-gke.1200000", "v1.38.1-gke.1200000", "v1.38.0-gke.1+emulating.v1.37", "devel"]
        {
            assert!(!is_build(other), "{other}");
        }
    }
}
