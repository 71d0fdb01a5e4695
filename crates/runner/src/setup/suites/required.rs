//! Caches the list of tests required for conformance, for Kubernetes releases that have no built-in list. Also checks
//! whether a release is too old to certify.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;

use multibeam_conformance::catalog::{Catalog, CatalogOrigin, KnownCatalogs};
use multibeam_conformance::{MinorRelease, certifiable_releases};
use multibeam_kubernetes::{Finding, Severity};
use multibeam_runs::certification::required_test_lists;
use multibeam_support::cache;
use multibeam_support::files::write_creating_dirs;
use multibeam_support::notice::Notices;
use multibeam_text::{count, with_hint};

use super::query::query_suite;

/// Asks a fetched suite for its list of conformance tests, and caches the list if the suite reports exactly `release`.
/// Returns `Some` if the cache was written. Failures are ignored here, and reported where the list is needed.
///
/// A vendor's build can report the same release with fewer tests, so a cached list is kept if the new one lacks any of
/// its tests. A suite that `is_unchanged` since an earlier fetch is queried only if no list is cached, because each
/// query takes seconds.
pub(super) async fn cache_required_tests(
    suite: &Path,
    release: &str,
    is_official: bool,
    is_unchanged: bool,
    notices: &Notices,
) -> Option<()> {
    required_test_lists()
        .cache_entry(release, is_official)
        .filter(|(_, cached)| cached.is_none() || !is_unchanged)?;
    let query = async |flag| query_suite(suite, flag).await.ok().filter(|output| output.is_success);
    let version = query("--version").await?;
    String::from_utf8_lossy(&version.stdout).lines().find(|line| line.trim() == release)?;
    let bytes = query("--list-conformance-tests").await?.stdout;
    let list =
        Catalog::parse(CatalogOrigin::Binary(release.to_owned()), &String::from_utf8_lossy(&bytes))
            .ok()?;
    let (path, cached) =
        KnownCatalogs::in_cache(&cache::directory(notices)).cache_entry(release, is_official)?;
    let texts: BTreeSet<_> = list.tests().map(|test| &test.text).collect();
    let missing = cached.iter().flat_map(Catalog::tests).filter(|test| !texts.contains(&test.text));
    if cached.as_ref() == Some(&list) {
        return None;
    }
    match missing.count() {
        missing @ 1.. => {
            let tests = count(missing, "test");
            let path = path.display();
            notices.warn(with_hint(
                format!(
                    "this suite of {release} lacks {tests} of the list that an earlier one had, which still counts"
                ),
                format!("if that was a vendor's build, delete {path}"),
            ));
            None
        }
        _ => write_creating_dirs(&path, |file| Ok(file.write_all(&bytes)?)).ok(),
    }
}

/// A finding if the cluster's release is too old to be certified. The release is compared with the newest release that
/// this binary knows. So an outdated Multibeam may miss a release that is too old, but never rejects a valid one.
pub(crate) fn release_too_old_finding(version: &str, certified: bool) -> Option<Finding> {
    let qualifying = certifiable_releases(required_test_lists().newest_release());
    let minor = MinorRelease::parse(version)?;
    let oldest = qualifying.first()?;
    (minor < *oldest).then(|| Finding {
        check: "certificate",
        severity: if certified { Severity::Error } else { Severity::Info },
        what: format!("{minor} can no longer be certified"),
        why: format!(
            "the CNCF accepts only the newest three releases, currently {oldest} or later"
        ),
        todo: "upgrade the cluster".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_releases_cannot_be_certified() {
        let newest = required_test_lists().newest_release();
        for (release, old) in [
            (newest.next(), false),
            (newest, false),
            (newest.earlier_by(2), false),
            (newest.earlier_by(3), true),
        ] {
            let result = release_too_old_finding(&format!("{release}.1-gke.5"), true);
            assert_eq!(
                result.map(|finding| finding.severity),
                old.then_some(Severity::Error),
                "{release}"
            );
        }
        assert_eq!(release_too_old_finding("", true), None);
    }
}
