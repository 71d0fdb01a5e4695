//! The lists of required tests that suites print. Those of new releases are kept in the cache.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;

use multibeam_conformance::catalog::{Catalog, Lists, Origin};
use multibeam_conformance::text::lossy;
use multibeam_conformance::{Minor, qualifying_with};
use multibeam_kubernetes::{Finding, Severity};
use multibeam_text::count;

use super::cache;
use super::questions::ask;
use crate::support::files::write_whole;
use crate::support::notice::Notices;

/// The lists that are known on this machine.
pub fn known() -> Lists {
    cache::for_reading().map(|cache| Lists::in_cache(&cache)).unwrap_or_default()
}

/// Keeps the list of a suite that was fetched as that of a release, if it is of exactly that release. Whatever fails
/// here is reported by those who need the list.
///
/// A vendor's build can call itself that too. So a list never replaces one with other tests. A suite that `was_seen`
/// before is only asked if no list is kept, because each question takes seconds.
pub(super) async fn keep(
    suite: &Path,
    release: &str,
    is_official: bool,
    was_seen: bool,
    notices: &Notices,
) -> Option<()> {
    known().slot(release, is_official).filter(|(_, kept)| kept.is_none() || !was_seen)?;
    let printed = async |flag| ask(suite, flag).await.ok().filter(|answer| answer.is_success);
    let version = printed("--version").await?;
    lossy(&version.bytes).lines().find(|line| line.trim() == release)?;
    let bytes = printed("--list-conformance-tests").await?.bytes;
    let list = Catalog::parse(Origin::Binary(release.to_owned()), &lossy(&bytes)).ok()?;
    let (place, kept) = Lists::in_cache(&cache::directory(notices)).slot(release, is_official)?;
    let texts = BTreeSet::from_iter(list.tests().map(|test| &test.text));
    let lacking = kept.iter().flat_map(Catalog::tests).filter(|test| !texts.contains(&test.text));
    match lacking.count() {
        _ if kept.as_ref() == Some(&list) => None,
        lacking @ 1.. => {
            let (tests, place) = (count(lacking, "test"), place.display());
            notices.warn(format_args!(
                "this suite of {release} lacks {tests} of the list that an earlier one had, which still counts (hint: if that was a vendor's build, delete {place})"
            ));
            None
        }
        _ => write_whole(&place, |file| Ok(file.write_all(&bytes)?)).ok(),
    }
}

/// What a diagnosis says of a cluster whose release can no longer be certified. The newest known release
/// decides: if there is a newer one by now, a release can only be too old, not young enough.
pub fn too_old(version: &str, certified: bool) -> Option<Finding> {
    let qualifying = qualifying_with(known().newest());
    let (own, oldest) = (Minor::parse(version)?, qualifying.first()?);
    (own < *oldest).then(|| Finding {
        check: "certificate",
        severity: if certified { Severity::Error } else { Severity::Info },
        what: format!("{own} can no longer be certified"),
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
        let newest = known().newest();
        for (release, old) in [
            (newest.next(), false),
            (newest, false),
            (newest.back(2), false),
            (newest.back(3), true),
        ] {
            let found = too_old(&format!("{release}.1-gke.5"), true);
            assert_eq!(
                found.map(|finding| finding.severity),
                old.then_some(Severity::Error),
                "{release}"
            );
        }
        assert_eq!(too_old("", true), None);
    }
}
