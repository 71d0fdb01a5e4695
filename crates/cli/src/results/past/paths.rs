//! What the path of results says if their files do not: the run, the target, and the time.

use std::fs;
use std::path::Path;

use multibeam_results::layout::REPORT;

/// The time of a file whose content has none.
pub(super) fn changed(path: &Path) -> i64 {
    let changed = fs::metadata(path).and_then(|metadata| metadata.modified()).ok();
    let since = changed.and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
    since.and_then(|since| i64::try_from(since.as_nanos()).ok()).unwrap_or_default()
}

/// The names of a run and its target, from the last two parts of its path. As with Prow, the last one is the
/// run, unless only the other one begins with a digit, as numbers and dates do.
pub(super) fn names(path: &Path) -> (String, String) {
    // This name is the same in every run.
    let path = path.parent().filter(|_| path.ends_with(REPORT)).unwrap_or(path);
    let name = |path: Option<&Path>| {
        let name = path.and_then(Path::file_name).unwrap_or_default().to_string_lossy();
        let endings = [".tar.gz", ".tgz", ".tar", ".xml", ".json"];
        let bare = endings.iter().find_map(|ending| name.strip_suffix(ending));
        bare.unwrap_or(&name).to_owned()
    };
    let (last, above) = (name(Some(path)), name(path.parent()));
    let is_run = |name: &str| name.starts_with(|c: char| c.is_ascii_digit());
    if is_run(&above) && !is_run(&last) { (above, last) } else { (last, above) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_runs_and_targets() {
        for (path, run, target) in [
            ("/logs/ci-conformance/1234", "1234", "ci-conformance"),
            ("/nightly/2026-12-01/cilium", "2026-12-01", "cilium"),
            ("/nightly/cilium/2026-12-01", "2026-12-01", "cilium"),
            ("/results/202612010200_sonobuoy_ab.tar.gz", "202612010200_sonobuoy_ab", "results"),
            ("/nightly/cilium/7/report.json", "7", "cilium"),
            ("/a/b", "b", "a"),
            ("/", "", ""),
        ] {
            assert_eq!(names(Path::new(path)), (run.to_owned(), target.to_owned()), "{path}");
        }
    }
}
