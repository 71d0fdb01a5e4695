//! Infers the names of a run and its target from the path of test results, for files that do not contain these names.

use std::path::{Path, PathBuf};

use crate::time;

/// The words that make up generic directory names, such as `_artifacts` or `test-results`.
const GENERIC_DIR_WORDS: &str = "artifact artifacts build failsafe ginkgo junit log logs out output outputs report \
    reports result results surefire target test testlogs testresults tests xml";

/// Words that mark a following number as a run number, as in `build-42`.
const RUN_WORDS: &str = "attempt build ci day job night nightly pipeline run week";

pub(crate) const ARCHIVE_EXTENSIONS: [&str; 5] = [".tar.gz", ".tgz", ".tar", ".tar.zst", ".zip"];

/// Archive formats that cannot be read. A file of this kind with a run-like name is reported as an unreadable run
/// instead of being ignored.
pub(crate) const UNSUPPORTED_ARCHIVE_EXTENSIONS: [&str; 3] = [".tar.xz", ".tar.bz2", ".7z"];

/// The run and the target of some results.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InferredNames {
    /// The directory or file that has all results of this target in this run.
    pub(crate) path: PathBuf,
    pub(crate) run: String,
    pub(crate) target: String,
    /// The name of the run's parent directory, in the layout `JOB/RUN/TARGET`.
    pub(crate) job: Option<String>,
}

/// Infers the names for a results directory, an archive, or a single-file run. `root` is the root of the search.
///
/// The layout is `TARGET/RUN` or `RUN/TARGET`. Generic subdirectories such as `artifacts` are ignored. Path components
/// are numbered by *level*: 0 is the last component, 1 its parent, and so on.
pub(crate) fn infer_names(path: &Path, root: &Path) -> InferredNames {
    let ancestors: Vec<&Path> = path.ancestors().collect();
    let name = |level: usize| {
        name_without_extension(ancestors.get(level).copied().unwrap_or(Path::new("")))
    };
    let is_generic = |level: usize| {
        let component = name(level);
        is_generic_dir(&component)
            || component.contains("_sonobuoy_") && is_run_name(&name(level + 1))
    };
    let root_level = ancestors
        .iter()
        .take_while(|directory| directory.starts_with(root))
        .count()
        .saturating_sub(1);
    let deepest_named = (0..ancestors.len()).find(|level| !is_generic(*level)).unwrap_or_default();
    // Search upwards for a run name, but stop before `root`, because directories from there up may be unrelated. The
    // deepest non-generic component and its parent are always considered.
    let run_level =
        (deepest_named..root_level.max(deepest_named + 2)).find(|level| is_run_name(&name(*level)));
    // In `2026-12-01/job-1`, both components look like run names. Prefer the parent if only its name starts with a
    // digit.
    let starts_with_digit = |level| name(level).starts_with(|c: char| c.is_ascii_digit());
    let parent_may_be_run =
        starts_with_digit(deepest_named + 1) && !starts_with_digit(deepest_named);
    let run_level =
        if parent_may_be_run && (run_level.is_none() || is_run_name(&name(deepest_named + 1))) {
            Some(deepest_named + 1)
        } else {
            run_level
        };
    let run_level = run_level.unwrap_or(deepest_named.min(root_level));
    let target_parts: Vec<_> =
        (deepest_named..run_level).rev().filter(|level| !is_generic(*level)).map(name).collect();
    let (target, job) = if target_parts.is_empty() {
        (name(run_level + 1), None)
    } else {
        (target_parts.join("/"), Some(name(run_level + 1)))
    };
    InferredNames {
        path: ancestors[deepest_named.min(root_level)].to_owned(),
        run: name(run_level),
        target,
        job,
    }
}

/// The last component of a path, without a known file extension.
pub(crate) fn name_without_extension(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut extensions = ARCHIVE_EXTENSIONS
        .iter()
        .chain(&UNSUPPORTED_ARCHIVE_EXTENSIONS)
        .chain(&[".xml", ".json", ".jsonl", ".ndjson", ".out", ".log", ".txt"]);
    extensions.find_map(|extension| name.strip_suffix(extension)).unwrap_or(&name).to_owned()
}

/// Whether a directory has a generic name such as `artifacts`, rather than the name of a run or target.
pub(crate) fn is_generic_dir(name: &str) -> bool {
    let mut words = name.split(['-', '_', '.', ' ']).filter(|word| !word.is_empty()).peekable();
    words.peek().is_some() && words.all(|word| is_among(GENERIC_DIR_WORDS, word))
}

/// Whether `name` looks like the name of a run: a number, a date, a commit, or something like `run-7`. A version such
/// as `1.36` does not count.
pub(crate) fn is_run_name(name: &str) -> bool {
    let Some(digit) = name.find(|c: char| c.is_ascii_digit()) else { return false };
    let (before, rest) = name.split_at(digit);
    let is_release = rest.trim_start_matches(|c: char| c.is_ascii_digit()).starts_with('.');
    let word = before.rsplit(|c: char| !c.is_alphabetic()).find(|word| !word.is_empty());
    let is_numbered = !is_release && word.is_none_or(|word| is_among(RUN_WORDS, word));
    is_numbered || is_commit(name) || time::parse_from_name(name).is_some()
}

/// Whether the name of an archive says that it has test results, so that it is an error if they cannot be read.
pub(crate) fn promises_results(name: &str) -> bool {
    let name = name.to_lowercase();
    ["sonobuoy", "junit", "result"].iter().any(|word| name.contains(word))
        || name
            .split('.')
            .next()
            .is_some_and(|stem| ["e2e", "conformance", "tests", "reports"].contains(&stem))
}

/// Whether the name of an archive says that it is a single run.
pub(crate) fn is_one_run(archive: &Path) -> bool {
    let stem = name_without_extension(archive);
    is_run_name(&stem) || stem.contains("sonobuoy")
}

/// Whether a file is named like an archive, of any format.
pub(crate) fn is_archive_name(name: &str) -> bool {
    ARCHIVE_EXTENSIONS
        .iter()
        .chain(&UNSUPPORTED_ARCHIVE_EXTENSIONS)
        .any(|extension| name.ends_with(extension))
}

/// Whether `name` is a full or abbreviated commit hash.
pub(crate) fn is_commit(name: &str) -> bool {
    name.len() >= 7
        && name.bytes().all(|byte| byte.is_ascii_hexdigit())
        && !name.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_among(words: &str, word: &str) -> bool {
    words.split_ascii_whitespace().any(|listed| listed.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_runs_and_targets() {
        for (path, run, target) in [
            ("ci-conformance/1234", "1234", "ci-conformance"),
            ("2026-12-01/cilium", "2026-12-01", "cilium"),
            ("2026-12-01/job-1", "2026-12-01", "job-1"),
            ("1.36/night-3", "night-3", "1.36"),
            ("2026-12-01/1.36", "2026-12-01", "1.36"),
            ("cilium/2026-12-01", "2026-12-01", "cilium"),
            ("results/202612010200_sonobuoy_ab.tar.gz", "202612010200_sonobuoy_ab", "results"),
            ("job/7/202612010200_sonobuoy_ab.tar.gz", "7", "job"),
            ("nightly/run-1/artifacts", "run-1", "nightly"),
            ("job/7/build/test-results/test", "7", "job"),
            ("job/7/libs/core/target/surefire-reports", "7", "libs/core"),
            ("night-3/ipv6/_artifacts", "night-3", "ipv6"),
            ("rhel-9/abc123f", "abc123f", "rhel-9"),
            ("job/monday/artifacts", "monday", "job"),
            ("a/b", "b", "a"),
        ] {
            let actual = infer_names(&Path::new("/root").join(path), Path::new("/root"));
            assert_eq!((&*actual.run, &*actual.target), (run, target), "{path}");
        }
        for (path, run, target) in
            [("/job/7/artifacts", "7", "job"), ("/a/results", "results", "a"), ("/", "", "")]
        {
            let actual = infer_names(Path::new(path), Path::new(path));
            assert_eq!(
                (&*actual.run, &*actual.target, &*actual.path),
                (run, target, Path::new(path))
            );
        }
    }
}
