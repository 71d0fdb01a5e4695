//! The Ginkgo suites in tests/suites.

use std::path::{Path, PathBuf};

/// Every Ginkgo version that the suites are built with, oldest first.
pub const VERSIONS: [&str; 7] =
    ["2.15.0", "2.19.0", "2.21.0", "2.27.2", "2.28.0", "2.34.0", "2.37.0"];

/// The Ginkgo version of the newest Kubernetes. Its `ginkgo` command is also built.
pub const KUBERNETES: &str = "2.28.0";

/// The newest Ginkgo version. Its `ginkgo` command is also built.
pub const NEWEST: &str = "2.37.0";

/// A file that tests/suites/build creates, such as `zoo.test`, `oracle`, or `ginkgo`.
#[must_use]
pub fn built(version: &str, name: &str) -> PathBuf {
    let base = match std::env::var_os("MULTIBEAM_SUITES") {
        Some(directory) => PathBuf::from(directory),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join("../suites/bin"),
    };
    let path = base.join(version).join(name);
    std::fs::canonicalize(&path).unwrap_or_else(|error| {
        panic!("{}: {error} (hint: run tests/suites/build)", path.display())
    })
}

/// The zoo, which has specs for every state.
#[must_use]
pub fn zoo(version: &str) -> PathBuf {
    built(version, "zoo.test")
}

/// A small suite whose behaviour depends on the variable `QUIRK`. It only exists for [`KUBERNETES`] and
/// [`NEWEST`].
#[must_use]
pub fn quirks(version: &str) -> PathBuf {
    built(version, "quirks.test")
}

/// The suite with the specs and durations of the conformance suite.
#[must_use]
pub fn shaped(version: &str) -> PathBuf {
    built(version, "shaped.test")
}
