//! The release of the `ginkgo` command that Multibeam emulates, and the differences between releases.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::path::Path;

use multibeam_ginkgo::render::ReportDialect;
use multibeam_ginkgo::version::Version;
use multibeam_runfile::MAX_PROCESSES;
use procfs::process::Process;

use crate::project::GoModule;

/// Since this release, `--seed=0` is forwarded to the suite.
pub(crate) const PASSES_SEED_ZERO_SINCE: Version = Version::new(2, 17, 1);
/// Since this release, `build` prints the path of a binary instead of its name.
pub(crate) const PRINTS_BUILT_PATH_SINCE: Version = Version::new(2, 20, 0);
/// Since this release, a flag after the package list is an error, and so is a profile name with a directory in it.
pub(crate) const STRICT_ARGUMENTS_SINCE: Version = Version::new(2, 23, 1);
/// Since this release, `ginkgo run` builds binaries without symbols.
pub(crate) const STRIPS_SYMBOLS_SINCE: Version = Version::new(2, 23, 2);
/// Since this release, `-p` follows `GOMAXPROCS` and the quota of a container.
const FOLLOWS_CPU_QUOTA_SINCE: Version = Version::new(2, 23, 4);
/// Since this release, Ginkgo finds the entrypoint (the test function that calls `RunSpecs`), so that all other Go
/// tests run in process 1 only.
pub(crate) const FINDS_ENTRYPOINT_SINCE: Version = Version::new(2, 35, 0);
/// Since this release, the parts of `--skip-package` are trimmed, and empty ones do not count.
pub(crate) const TRIMS_SKIP_PACKAGE_SINCE: Version = Version::new(2, 36, 0);

/// The flags added after the oldest supported release, each with its first release.
const NEW_FLAGS: [(&str, Version); 9] = [
    ("github-output", Version::new(2, 17, 0)),
    ("fail-on-empty", Version::new(2, 18, 0)),
    ("silence-skips", Version::new(2, 18, 0)),
    ("force-newlines", Version::new(2, 18, 0)),
    ("buildvcs", Version::new(2, 20, 0)),
    ("o", PRINTS_BUILT_PATH_SINCE),
    ("sem-ver-filter", Version::new(2, 24, 0)),
    ("asan", Version::new(2, 28, 2)),
    ("test.failfast", Version::new(2, 36, 0)),
];

/// The version of Ginkgo in a go.mod. `None` behaves as the newest release.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct GinkgoRelease(pub(crate) Option<Version>);

impl GinkgoRelease {
    /// Looks at each directory's Go module in turn, and returns the first Ginkgo version that is required.
    pub(crate) fn detect(directories: &[&Path]) -> Self {
        let version =
            |directory: &&Path| Version::parse(GoModule::containing(directory)?.ginkgo_version()?);
        Self(directories.iter().find_map(version))
    }

    pub(crate) fn is_at_least(self, minimum: Version) -> bool {
        self.0.is_none_or(|version| version >= minimum)
    }

    pub(crate) fn lacks_flag(self, flag: &str) -> bool {
        NEW_FLAGS.iter().any(|(name, first)| *name == flag && !self.is_at_least(*first))
    }

    /// The number of processes for `-p`.
    pub(crate) fn default_process_count(self) -> u32 {
        let cpus = if self.is_at_least(FOLLOWS_CPU_QUOTA_SINCE) {
            std::env::var("GOMAXPROCS").ok().and_then(|value| value.parse().ok())
        } else {
            allowed_cpus()
        };
        let count =
            cpus.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZero::get);
        u32::try_from(count - usize::from(count > 4)).unwrap_or(u32::MAX).min(MAX_PROCESSES)
    }

    /// Ginkgo's warning about `packages` whose Ginkgo version differs from the emulated one.
    pub(crate) fn version_mismatch_warning<'a>(
        self,
        packages: impl Iterator<Item = (&'a str, Self)>,
    ) -> Option<String> {
        let cli_version = self.0?.max(ReportDialect::OLDEST);
        let mut packages_by_version = BTreeMap::<_, Vec<_>>::new();
        for (name, Self(version)) in packages {
            if let Some(version) = version.filter(|version| *version != cli_version) {
                packages_by_version.entry(version).or_default().push(name);
            }
        }
        let list: String = packages_by_version
            .iter()
            .map(|(version, names)| format!("    {version} used by {}\n", names.join(", ")))
            .collect();
        (!list.is_empty()).then(|| {
            format!(
                "Ginkgo detected a version mismatch between the Ginkgo CLI and the version of Ginkgo imported by your packages:\n  \
                 Ginkgo CLI Version:\n    {cli_version}\n  Mismatched package versions found:\n{list}"
            )
        })
    }
}

/// The number of CPUs in this process's affinity mask, ignoring any quota.
fn allowed_cpus() -> Option<NonZero<usize>> {
    let mask = Process::myself().ok()?.status().ok()?.cpus_allowed?;
    NonZero::new(mask.iter().map(|bits| bits.count_ones() as usize).sum())
}
