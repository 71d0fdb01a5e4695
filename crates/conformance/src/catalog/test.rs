//! One entry in Kubernetes' list of conformance tests.

use multibeam_model::spec_text::{sig, tags};
use serde::Serialize;

use crate::MinorRelease;

/// The tag of conformance tests.
pub(crate) const CONFORMANCE_TAG: &str = "[Conformance]";

/// The prefix of Kubernetes' spec texts. Before v1.21, some conformance tests lacked it.
pub(crate) const SIG_PREFIX: &str = "[sig-";

/// A conformance test from conformance.yaml.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Test {
    /// The full text of the spec (`codename` in the file), which is also the name of its JUnit case.
    pub text: String,
    /// The release that promoted it, and those that changed it later, as in the file: `v1.9`,
    /// `v1.9, v1.18`, or an empty string.
    pub release: String,
}

impl Test {
    /// The releases in `release`, in the order of the file.
    fn releases(&self) -> impl Iterator<Item = MinorRelease> {
        self.release.split(',').filter_map(|release| MinorRelease::parse(release.trim()))
    }

    /// The release that promoted the test to conformance.
    pub fn promoted_in(&self) -> Option<MinorRelease> {
        self.releases().min()
    }

    /// Whether the test had been promoted to conformance by release `minor`. A test without a valid release is also
    /// required, which is the safer default.
    pub fn is_required(&self, minor: MinorRelease) -> bool {
        self.promoted_in().is_none_or(|promoted| promoted <= minor)
    }

    /// The `sig-...` that the test belongs to, or an empty string.
    pub fn sig(&self) -> &str {
        sig(&self.text)
    }

    /// Whether the text has a tag, such as `Serial`.
    pub fn has_tag(&self, tag: &str) -> bool {
        tags(&self.text).any(|candidate| candidate == tag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_lists_and_may_lack_the_v() {
        let test = |release: &str| Test { text: "[sig-a] x".into(), release: release.into() };
        assert_eq!(test("v1.17, v1.21, v1.27").promoted_in(), Some(MinorRelease::new(1, 17)));
        assert_eq!(test("1.25").promoted_in(), Some(MinorRelease::new(1, 25)));
        assert!(test("v1.9, v1.18").is_required(MinorRelease::new(1, 10)));
        assert!(!test("v1.34").is_required(MinorRelease::new(1, 33)));
        assert!(test("").is_required(MinorRelease::new(1, 15)));
        assert!(test("&&&").is_required(MinorRelease::new(1, 15)));
    }
}
