//! The lists of required conformance tests on this machine: the built-in lists, and lists cached from the suite
//! binaries of newer releases. The cache lets Multibeam support a new Kubernetes release without an update.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use jiff::civil::Date;
use multibeam_files::read_at_most;

use super::{Catalog, CatalogOrigin, OutdatedLists, age, built_in};
use crate::limits::MAX_SMALL_FILE_BYTES;
use crate::{MinorRelease, Release, text};

/// The known lists of required tests. The default has only the built-in ones.
#[derive(Debug, Clone, Default)]
pub struct KnownCatalogs {
    /// Holds the output of `--list-conformance-tests` for each cached release, in files such as `v1.39.2.yaml`.
    cache_dir: PathBuf,
    cached: BTreeSet<Release>,
    /// The cached releases whose suite came from Kubernetes' own registry. Their lists are in [`OFFICIAL_DIR`].
    official: BTreeSet<Release>,
}

/// The subdirectory for lists printed by upstream suite binaries. Other cached lists may come from a vendor's build.
const OFFICIAL_DIR: &str = "official";

/// The list that decides whether results can be certified.
#[doc(hidden)]
#[derive(Debug, Clone)]
pub struct RequiredTests {
    /// The tests.
    pub catalog: Catalog,
    /// Whether the only available list was printed by the suite binary. Such a list does not reveal tests that a
    /// vendor's build omits.
    pub is_from_suite: bool,
}

impl KnownCatalogs {
    /// The built-in lists plus the lists in a cache directory, which need not exist.
    #[must_use]
    pub fn in_cache(cache: &Path) -> Self {
        let directory = cache.join("required-tests");
        let releases = |directory: &Path| {
            let files = fs::read_dir(directory).into_iter().flatten().flatten();
            let names = files.filter_map(|file| file.file_name().into_string().ok());
            BTreeSet::from_iter(
                names.filter_map(|name| cacheable_release(name.strip_suffix(".yaml")?)),
            )
        };
        let official = releases(&directory.join(OFFICIAL_DIR));
        Self { cached: &releases(&directory) | &official, official, cache_dir: directory }
    }

    /// Chooses the list that results are verified against. In order of preference: `user_list`, unless a suite binary
    /// printed it; the cached or built-in list of `minor`; a `user_list` that a suite binary printed; `suite_list`.
    ///
    /// The CNCF's conformance bot has one list for each minor release, from the head of the release branch. So the
    /// patch number is ignored, and the newest official list wins. Among unofficial lists the longest wins, because a
    /// fork may omit tests.
    #[doc(hidden)]
    #[must_use]
    pub fn choose_authoritative(
        &self,
        minor: Option<MinorRelease>,
        user_list: Option<&Catalog>,
        suite_list: Option<&Catalog>,
    ) -> Option<RequiredTests> {
        let release_list = || {
            let read =
                |release: &Release| (Some(release.minor) == minor).then(|| self.read(*release))?;
            (self.official.iter().rev().find_map(read))
                .or_else(|| self.cached.iter().rev().filter_map(read).max_by_key(Catalog::len))
                .or_else(|| Catalog::built_in(minor?))
        };
        match user_list
            .filter(|user_list| !user_list.is_from_binary())
            .cloned()
            .or_else(release_list)
        {
            Some(catalog) => Some(RequiredTests { catalog, is_from_suite: false }),
            None => Some(RequiredTests {
                catalog: user_list.or(suite_list)?.clone(),
                is_from_suite: true,
            }),
        }
    }

    /// The cache path for the list that a suite of this version prints, and the list already cached there, if any.
    /// `None` if `version` is not a plain `vX.Y.Z` newer than the built-in lists, or if the cache has an official list
    /// that must not be replaced.
    #[doc(hidden)]
    #[must_use]
    pub fn cache_entry(
        &self,
        version: &str,
        is_official: bool,
    ) -> Option<(PathBuf, Option<Catalog>)> {
        let release = cacheable_release(version)?;
        match (self.read(release), self.official.contains(&release)) {
            (Some(_), true) => None,
            (_, false) if is_official => Some((self.path_in(OFFICIAL_DIR, release), None)),
            (None, true) if !is_official => None,
            (cached, _) => Some((self.path(release), cached)),
        }
    }

    /// The list of a release. Patch releases only drop tests, so an earlier patch release's list can substitute for a
    /// later one's. Without a patch number, the earliest list is used.
    #[must_use]
    pub fn get(&self, release: impl Into<Release>) -> Option<Catalog> {
        let release = release.into();
        let mut cached = self.cached.iter().copied().filter(|cached| cached.minor == release.minor);
        let cached = match release.patch {
            Some(_) => cached
                .rev()
                .filter(|cached| *cached <= release)
                .find_map(|cached| self.read(cached)),
            None => cached.find_map(|cached| self.read(cached)),
        };
        cached.or_else(|| Catalog::built_in(release))
    }

    /// The version of the suite binary to run to obtain the list of `release`. `None` if the list is already known, or
    /// if the release is older than the built-in lists: those suites cannot print a list.
    #[must_use]
    pub fn suite_version_to_query(&self, release: Release) -> Option<String> {
        let is_known = match release.patch {
            Some(_) => self.read(release).is_some(),
            None => self.get(release).is_some(),
        };
        (release.minor > built_in::newest_release() && !is_known)
            .then(|| format!("{}.{}", release.minor, release.patch.unwrap_or(0)))
    }

    /// The newest release that is known to be out.
    #[must_use]
    pub fn newest_release(&self) -> MinorRelease {
        self.newest_with_list().max(age::NEWEST_RELEASE)
    }

    /// The newest release with a list.
    #[must_use]
    pub fn newest_with_list(&self) -> MinorRelease {
        self.cached.last().map_or_else(built_in::newest_release, |cached| cached.minor)
    }

    /// Returns a warning if these lists are outdated. `latest` is the latest Kubernetes release, if the caller knows
    /// it. Otherwise the next release is assumed to be out once it is due.
    #[must_use]
    pub fn outdated(&self, today: Date, latest: Option<MinorRelease>) -> Option<OutdatedLists> {
        age::check_outdated(self.newest_release(), today, latest)
    }

    /// A message that names [`Self::newest_release`], and the file or date that this information comes from.
    #[must_use]
    pub fn source_of_newest(&self) -> String {
        match self.cached.last().filter(|cached| cached.minor > age::NEWEST_RELEASE) {
            Some(cached) => format!(
                "the newest known release is {}, from {}",
                cached.minor,
                self.path(*cached).display()
            ),
            None => format!(
                "the newest known release is {}, as of {}",
                self.newest_release(),
                age::LAST_UPDATED
            ),
        }
    }

    fn path(&self, release: Release) -> PathBuf {
        let directory = if self.official.contains(&release) { OFFICIAL_DIR } else { "" };
        self.path_in(directory, release)
    }

    fn path_in(&self, directory: &str, release: Release) -> PathBuf {
        self.cache_dir.join(directory).join(format!("{release}.yaml"))
    }

    /// Reads a cached list. A corrupt file counts as missing, so that it is regenerated.
    fn read(&self, release: Release) -> Option<Catalog> {
        let file = File::open(self.path(*self.cached.get(&release)?)).ok()?;
        let bytes = read_at_most(file, MAX_SMALL_FILE_BYTES).ok()??;
        Catalog::parse(CatalogOrigin::Binary(release.to_string()), &text::decode_lossy(&bytes)).ok()
    }
}

/// Parses `version` if its list may be cached: it must be a plain `vX.Y.Z`, and newer than the built-in lists.
fn cacheable_release(version: &str) -> Option<Release> {
    let release = Release::parse(version)?;
    let is_exact = release.patch.is_some() && release.to_string() == version;
    (is_exact && release.minor > built_in::newest_release()).then_some(release)
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    fn write_cached_list(cache: &Path, version: &str, content: &str) {
        let path = KnownCatalogs::in_cache(cache).place_for(version).unwrap();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    #[test]
    fn the_release_list_takes_precedence_over_the_suite_list() {
        let cache = tempfile::tempdir().unwrap();
        let two = "- codename: a [Conformance]\n- codename: c [Conformance]";
        for version in ["v1.80.2", "v1.81.2", "v1.81.11"] {
            write_cached_list(cache.path(), version, two);
        }
        write_cached_list(cache.path(), "v1.80.10", "- codename: a [Conformance]");
        for version in ["v1.81.2", "v1.81.10"] {
            let (path, _) =
                KnownCatalogs::in_cache(cache.path()).cache_entry(version, true).unwrap();
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "- codename: a [Conformance]").unwrap();
        }
        let lists = KnownCatalogs::in_cache(cache.path());
        let list = |origin| Catalog::parse(origin, "- codename: b [Conformance]").unwrap();
        let file = list(CatalogOrigin::File("given.yaml".to_owned()));
        let binary = list(CatalogOrigin::Binary("given.test".to_owned()));
        let beside = list(CatalogOrigin::File("beside.yaml".to_owned()));
        for (minor, given, expected) in [
            (36, None, ("the built-in list of v1.36", false)),
            (36, Some(&binary), ("the built-in list of v1.36", false)),
            (36, Some(&file), ("given.yaml", false)),
            (80, Some(&binary), ("the list of the suite v1.80.2", false)),
            (81, None, ("the list of the suite v1.81.10", false)),
            (79, Some(&binary), ("the list of the suite given.test", true)),
            (79, None, ("beside.yaml", true)),
        ] {
            let chosen = lists
                .choose_authoritative(Some(MinorRelease::new(1, minor)), given, Some(&beside))
                .unwrap();
            assert_eq!((&*chosen.catalog.origin.to_string(), chosen.is_from_suite), expected);
        }
        assert!(lists.choose_authoritative(Some(MinorRelease::new(1, 79)), None, None).is_none());
        assert!(lists.cache_entry("v1.81.10", false).is_none());
    }

    #[test]
    fn cached_lists_cover_releases_that_are_not_built_in() {
        let cache = tempfile::tempdir().unwrap();
        write_cached_list(cache.path(), "v1.80.5", "damaged");
        for version in ["v1.80.2", "v1.80.5", "v1.38.1"] {
            write_cached_list(cache.path(), version, "- codename: a [Conformance]");
        }
        let lists = KnownCatalogs::in_cache(cache.path());
        for (release, origin, suite) in [
            ("v1.80", Some("the list of the suite v1.80.2"), None),
            ("v1.80.1", None, Some("v1.80.1")),
            ("v1.80.5", Some("the list of the suite v1.80.5"), None),
            ("v1.80.9", Some("the list of the suite v1.80.5"), Some("v1.80.9")),
            ("v1.79", None, Some("v1.79.0")),
            ("v1.38.1", Some("the list of the suite v1.38.1"), None),
            ("v1.38.0", None, Some("v1.38.0")),
            ("v1.37", Some("the built-in list of v1.37"), None),
            ("v1.14", None, None),
        ] {
            let release = Release::parse(release).unwrap();
            let actual_origin = lists.get(release).map(|list| list.origin.to_string());
            assert_eq!(actual_origin.as_deref(), origin, "{release}");
            assert_eq!(lists.suite_version_to_query(release).as_deref(), suite, "{release}");
        }
        assert_eq!(lists.newest_release(), MinorRelease::new(1, 80));
        assert_eq!(lists.outdated(date(2030, 1, 1), None), None);
        assert_eq!(
            lists.outdated(date(2050, 1, 1), None).unwrap().lacking,
            MinorRelease::new(1, 81)
        );
        for version in ["v1.80.2", "v1.37.0", "v1.81.0-rc.1", "v1.81.0+k3s1", "v1.81", "../x"] {
            assert_eq!(lists.place_for(version), None, "{version}");
        }
    }
}
