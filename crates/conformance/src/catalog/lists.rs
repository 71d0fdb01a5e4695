//! The lists of required conformance tests on this machine: the built-in lists, and lists cached from the suite
//! binaries of newer releases. The cache lets Multibeam support a new Kubernetes release without an update.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use jiff::civil::Date;
use multibeam_files::read_at_most;

use super::diff::diff;
use super::{Catalog, CatalogOrigin, OutdatedLists, age, built_in};
use crate::limits::MAX_SMALL_FILE_BYTES;
use crate::{MinorRelease, Release};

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

/// The most tests that a minor release has dropped from the list of its predecessor, among the built-in lists.
const MAX_DROPPED_PER_RELEASE: usize = 4;

/// How to get the official list of a release.
pub const OFFICIAL_LIST_HINT: &str = "`multibeam verify --online` without a mirror gets the official list, and `--required` takes it as a file";

/// The list that decides whether results can be certified.
#[derive(Debug, Clone)]
pub struct RequiredTests {
    /// The tests.
    pub catalog: Catalog,
    /// Whether the list is built in, is from Kubernetes' own registry, or was given as a file. Any other list may be
    /// that of a vendor's build that omits tests.
    pub is_official: bool,
    /// Why a list that is not official cannot decide, if it lacks too many tests of an earlier release.
    pub doubt: Option<String>,
}

impl KnownCatalogs {
    /// The built-in lists plus the lists in a cache directory, which need not exist.
    pub fn in_cache(cache: &Path) -> Self {
        let directory = cache.join("required-tests");
        let releases = |directory: &Path| {
            let files = fs::read_dir(directory).into_iter().flatten().flatten();
            let names = files.filter_map(|file| file.file_name().into_string().ok());
            names
                .filter_map(|name| cacheable_release(name.strip_suffix(".yaml")?))
                .collect::<BTreeSet<_>>()
        };
        let official = releases(&directory.join(OFFICIAL_DIR));
        Self { cached: &releases(&directory) | &official, official, cache_dir: directory }
    }

    /// Chooses the list that results are verified against. In order of preference: `user_list`, unless a suite binary
    /// printed it; the cached or built-in list of `minor`; a `user_list` that a suite binary printed; `suite_list`.
    /// A list that lacks too many tests comes last.
    ///
    /// The CNCF's conformance bot has one list for each minor release, from the head of the release branch. So the
    /// patch number is ignored, and the newest official list wins. Among unofficial lists the longest wins, because a
    /// fork may omit tests.
    pub fn choose_authoritative(
        &self,
        minor: Option<MinorRelease>,
        user_list: Option<&Catalog>,
        suite_list: Option<&Catalog>,
    ) -> Option<RequiredTests> {
        let given_file = user_list.filter(|user_list| !user_list.is_from_binary()).cloned();
        if let Some(catalog) = given_file.or_else(|| self.official_list(minor?)) {
            return Some(RequiredTests { catalog, is_official: true, doubt: None });
        }
        let cached = self.cached.iter().rev().filter(|release| Some(release.minor) == minor);
        let longest = cached.filter_map(|release| self.read(*release)).max_by_key(Catalog::len);
        let lists = longest.into_iter().chain(user_list.cloned()).chain(suite_list.cloned());
        let lists = lists.map(|catalog| {
            let doubt = minor.and_then(|minor| self.find_excess_drops(&catalog, minor));
            RequiredTests { catalog, is_official: false, doubt }
        });
        lists.min_by_key(|list| list.doubt.is_some())
    }

    /// The built-in list of a release, or else the newest one from Kubernetes' own registry.
    pub(crate) fn official_list(&self, minor: MinorRelease) -> Option<Catalog> {
        let mut cached = self.official.iter().rev().filter(|release| release.minor == minor);
        cached.find_map(|release| self.read(*release)).or_else(|| Catalog::built_in(minor))
    }

    /// Compares a list with the last official one before it. Returns a reason if it lacks more tests than Kubernetes
    /// has ever dropped in that many releases.
    fn find_excess_drops(&self, list: &Catalog, minor: MinorRelease) -> Option<String> {
        let known = self.official.iter().map(|release| release.minor);
        let known: BTreeSet<_> = known.chain(built_in::minor_releases()).collect();
        let (earlier, earlier_list) = known
            .range(..minor)
            .rev()
            .find_map(|earlier| Some((*earlier, self.official_list(*earlier)?)))?;
        let lacking = count_dropped(&earlier_list, list, minor);
        let limit =
            MAX_DROPPED_PER_RELEASE * usize::from(minor.minor.saturating_sub(earlier.minor));
        (lacking > limit).then(|| {
            format!(
                "this list of {minor} lacks {lacking} tests of {earlier}, but no release has dropped more than \
                 {MAX_DROPPED_PER_RELEASE}, so it may be that of a fork (`verify --online` gets the official one)"
            )
        })
    }

    /// The cache path for the list that a suite of this version prints, and the list already cached there, if any.
    /// `None` if `version` is not a plain `vX.Y.Z` newer than the built-in lists, or if the cache has an official list
    /// that must not be replaced.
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
    pub fn suite_version_to_query(&self, release: Release) -> Option<String> {
        let is_known = match release.patch {
            Some(_) => self.read(release).is_some(),
            None => self.get(release).is_some(),
        };
        if is_known { None } else { suite_version(release) }
    }

    /// Like [`Self::suite_version_to_query`], but also if no list of the minor release is known to be official.
    pub fn official_suite_version_to_query(&self, release: Release) -> Option<String> {
        match self.official_list(release.minor) {
            Some(_) => self.suite_version_to_query(release),
            None => suite_version(release),
        }
    }

    /// The newest release that is known to be out.
    pub fn newest_release(&self) -> MinorRelease {
        self.newest_with_list().max(age::NEWEST_RELEASE)
    }

    /// The newest release with a list.
    pub fn newest_with_list(&self) -> MinorRelease {
        self.cached.last().map_or_else(built_in::newest_release, |cached| cached.minor)
    }

    /// Returns a warning if these lists are outdated. `latest` is the latest Kubernetes release, if the caller knows
    /// it. Otherwise the next release is assumed to be out once it is due.
    pub fn outdated(&self, today: Date, latest: Option<MinorRelease>) -> Option<OutdatedLists> {
        age::check_outdated(self.newest_release(), today, latest)
    }

    /// A message that names [`Self::newest_release`], and the file or date that this information comes from.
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
        Catalog::parse(
            CatalogOrigin::Binary(release.to_string()),
            &multibeam_text::decode_lossy(&bytes),
        )
        .ok()
    }
}

/// The version of the suite that prints the list of a release, if that is newer than the built-in lists.
fn suite_version(release: Release) -> Option<String> {
    (release.minor > built_in::newest_release())
        .then(|| format!("{}.{}", release.minor, release.patch.unwrap_or(0)))
}

/// How many of the tests that `earlier` still requires are not required by `list`, the list of `minor`, under any name.
fn count_dropped(earlier: &Catalog, list: &Catalog, minor: MinorRelease) -> usize {
    let required = Catalog::new(list.origin.clone(), list.required_tests(Some(minor)).cloned());
    let removed = diff(earlier, &required).removed;
    removed.iter().filter(|change| earlier.dropped_by(&change.test).is_none()).count()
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
    use crate::catalog::Test;

    /// Where a list that is neither built in nor cached would be cached.
    fn place_for(lists: &KnownCatalogs, version: &str) -> Option<PathBuf> {
        lists
            .cache_entry(version, false)
            .filter(|(_, cached)| cached.is_none())
            .map(|(path, _)| path)
    }

    fn write_cached_list(cache: &Path, version: &str, content: &str) {
        let path = place_for(&KnownCatalogs::in_cache(cache), version).unwrap();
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
            (36, None, ("the built-in list of v1.36", true)),
            (36, Some(&binary), ("the built-in list of v1.36", true)),
            (36, Some(&file), ("given.yaml", true)),
            (80, Some(&binary), ("the list of the suite v1.80.2", false)),
            (81, None, ("the list of the suite v1.81.10", true)),
            (79, Some(&binary), ("the list of the suite given.test", false)),
            (79, None, ("beside.yaml", false)),
        ] {
            let chosen = lists
                .choose_authoritative(Some(MinorRelease::new(1, minor)), given, Some(&beside))
                .unwrap();
            assert_eq!((&*chosen.catalog.origin.to_string(), chosen.is_official), expected);
        }
        assert!(lists.choose_authoritative(Some(MinorRelease::new(1, 79)), None, None).is_none());
        assert!(lists.cache_entry("v1.81.10", false).is_none());
    }

    #[test]
    fn the_limit_of_dropped_tests_is_that_of_real_releases() {
        let list = |minor| Catalog::built_in(minor).unwrap();
        let releases = built_in::minor_releases();
        let dropped =
            releases.windows(2).map(|pair| diff(&list(pair[0]), &list(pair[1])).removed.len());
        assert_eq!(dropped.max(), Some(MAX_DROPPED_PER_RELEASE));
    }

    #[test]
    fn a_list_that_is_not_official_may_lack_only_a_few_tests() {
        let newest = built_in::newest_release();
        let tests = Vec::from_iter(Catalog::built_in(newest).unwrap().tests().cloned());
        let has_doubt = |minor, tests: &[Test]| {
            let list = Catalog::new(CatalogOrigin::Binary("fork".to_owned()), tests.to_vec());
            let chosen =
                KnownCatalogs::default().choose_authoritative(Some(minor), None, Some(&list));
            chosen.unwrap().doubt.is_some()
        };
        let (next, later) = (newest.next(), newest.next().next());
        for (minor, lacking, expected) in
            [(next, 4, false), (next, 5, true), (later, 8, false), (later, 9, true)]
        {
            assert_eq!(has_doubt(minor, &tests[lacking..]), expected, "{minor} lacks {lacking}");
        }
        let mut postponed = tests;
        postponed[..5].iter_mut().for_each(|test| test.release = "v1.999".to_owned());
        assert!(
            has_doubt(next, &postponed),
            "a test that is listed but not required is lacking too"
        );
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
            assert_eq!(place_for(&lists, version), None, "{version}");
        }
    }
}
