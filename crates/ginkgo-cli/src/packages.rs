//! Finds the Go test packages and prebuilt binaries that a `ginkgo` command line names.

use std::fs;
use std::path::{Component, Path, PathBuf};

use multibeam_support::error::Error;
use multibeam_support::files::read_limited;

use crate::flags::{CommandLine, is_test_binary};
use crate::release::{FINDS_ENTRYPOINT_SINCE, GinkgoRelease};

/// The largest test file that is searched for an import of Ginkgo.
const MAX_SOURCE_BYTES: usize = 64 << 20;

/// Source fragments that show that a package uses Ginkgo.
const GINKGO_MARKERS: [&str; 4] =
    ["package ginkgo", "/ginkgo\"", "/ginkgo/v2\"", "/ginkgo/v2/dsl/"];

/// A package with tests, or a test binary.
#[derive(Clone, Debug)]
pub(crate) struct Package {
    /// The package's index among those of the command line.
    pub(crate) number: usize,
    /// The directory in which the tests run.
    pub(crate) directory: PathBuf,
    /// The path of `directory` from the working directory, as Ginkgo shows it: `./test/e2e`.
    pub(crate) display_path: String,
    /// The name of the directory, or of the binary without `.test`.
    pub(crate) name: String,
    /// The binary, if it is prebuilt.
    pub(crate) binary: Option<PathBuf>,
    /// Whether the package uses Ginkgo. Otherwise it has only plain Go tests.
    pub(crate) is_ginkgo: bool,
}

/// The suites that a command line names, with paths resolved against `working_dir`.
pub(crate) fn find(command_line: &CommandLine, working_dir: &Path) -> Result<Vec<Package>, Error> {
    let mut packages = Vec::new();
    for arg in command_line
        .packages
        .iter()
        .map(String::as_str)
        .chain(command_line.packages.is_empty().then_some("."))
    {
        // Scripts may pass a quoted empty variable.
        if arg.is_empty() {
            continue;
        }
        let recursion_root = arg.strip_suffix("/...").filter(|path| !path.is_empty());
        let path = absolute_path(working_dir, recursion_root.unwrap_or(arg));
        if is_test_binary(arg)
            && let Some(directory) = path.parent()
        {
            let name = path.file_stem().unwrap_or_default().to_string_lossy();
            let name = name.trim_end_matches(".test").to_owned();
            let package = Package::in_directory(directory, working_dir);
            packages.push(Package { name, binary: Some(path), ..package });
        } else if !path.is_dir() {
            // Ginkgo silently ignores a path that is neither a directory nor a test binary. Reject it here, because a
            // typo would go unnoticed if other suites are listed.
            let message = format!("expected a directory or a .test binary, got {arg:?}");
            return Err(Error::input(message));
        } else {
            collect_packages(
                &path,
                recursion_root.is_some() || command_line.has_flag("r"),
                working_dir,
                &mut packages,
            );
        }
    }
    Ok((0..).zip(packages).map(|(number, package)| Package { number, ..package }).collect())
}

fn collect_packages(
    directory: &Path,
    is_recursive: bool,
    working_dir: &Path,
    packages: &mut Vec<Package>,
) {
    if directory.ends_with("vendor") {
        return;
    }
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let visible =
        entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with(['.', '_']));
    let is_dir = |entry: &fs::DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir());
    let mut entries: Vec<_> = visible.map(|entry| (entry.path(), is_dir(&entry))).collect();
    entries.sort();
    let is_test =
        |(path, is_dir): &&(PathBuf, bool)| !is_dir && path.to_string_lossy().ends_with("_test.go");
    let uses_ginkgo = |(path, _): &(PathBuf, bool)| {
        let source = read_limited(path, MAX_SOURCE_BYTES).unwrap_or_default();
        let source = String::from_utf8_lossy(&source);
        GINKGO_MARKERS.iter().any(|marker| source.contains(marker))
    };
    if entries.iter().any(|entry| is_test(&entry)) {
        let is_ginkgo = entries.iter().filter(is_test).any(uses_ginkgo);
        packages.push(Package { is_ginkgo, ..Package::in_directory(directory, working_dir) });
    }
    for (path, _) in entries.iter().filter(|(_, is_dir)| *is_dir && is_recursive) {
        collect_packages(path, true, working_dir, packages);
    }
}

impl Package {
    fn in_directory(directory: &Path, working_dir: &Path) -> Self {
        let path = relative_path(directory, working_dir);
        Self {
            number: 0,
            directory: directory.to_owned(),
            display_path: if path.starts_with('.') { path } else { format!("./{path}") },
            name: directory.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            binary: None,
            is_ginkgo: true,
        }
    }

    /// The package's path flattened into one name, which prefixes its files in `--output-dir`.
    pub(crate) fn flat_name(&self) -> String {
        match self.display_path.trim_start_matches(['.', '/']) {
            "" => self.name.clone(),
            path => path.replace(['/', ' '], "_"),
        }
    }

    /// Whether `--skip-package` leaves the package out.
    pub(crate) fn is_skipped(&self, command_line: &CommandLine) -> bool {
        command_line.skip_package_patterns().any(|part| self.display_path.contains(part))
    }

    /// The one test function that calls `RunSpecs`. `None` before Ginkgo 2.35, which introduced this lookup.
    pub(crate) fn entrypoint_test(&self) -> Option<String> {
        if GinkgoRelease::detect(&[&self.directory]).0? < FINDS_ENTRYPOINT_SINCE {
            return None;
        }
        let files = fs::read_dir(&self.directory).ok()?.flatten().map(|entry| entry.path());
        let files = files.filter(|path| path.to_string_lossy().ends_with("_test.go"));
        let sources: Vec<_> =
            files.filter_map(|path| read_limited(&path, MAX_SOURCE_BYTES).ok()).collect();
        only_caller_of_run_specs(&String::from_utf8_lossy(&sources.join(&b'\n'))).map(str::to_owned)
    }
}

/// The name of the test function around the only call of `RunSpecs` in formatted Go source.
fn only_caller_of_run_specs(source: &str) -> Option<&str> {
    let (before, after) = source.split_once("RunSpecs(")?;
    let (name, body) = before.rsplit_once("\nfunc ")?.1.split_once('(')?;
    let is_inside = body.lines().skip(1).all(|line| line.is_empty() || line.starts_with('\t'));
    let is_code = !body.contains("/*") && !body.lines().last()?.contains(['/', '"', '`']);
    let is_test = name.starts_with("Test") && name != "TestMain";
    (is_inside && is_code && is_test && !after.contains("RunSpecs(")).then_some(name)
}

/// Ginkgo's warning about packages whose Ginkgo version differs from the `ginkgo` release that this command imitates,
/// if there are any.
pub(crate) fn version_mismatch_warning(
    packages: &[Package],
    command_line: &CommandLine,
) -> Option<String> {
    let sources = packages.iter().filter(|package| package.binary.is_none());
    command_line.release.version_mismatch_warning(
        sources.map(|package| (&*package.name, GinkgoRelease::detect(&[&package.directory]))),
    )
}

/// The working directory as Go finds it, keeping the symlinks in `$PWD`.
pub(crate) fn working_directory() -> std::io::Result<PathBuf> {
    let real = std::env::current_dir()?;
    let logical = std::env::var_os("PWD")
        .map(|path| normalize_path(path.as_ref()))
        .filter(|path| path.is_absolute());
    Ok(logical.filter(|path| path.canonicalize().is_ok_and(|path| path == real)).unwrap_or(real))
}

/// Resolves `path` against `working_dir` without following symlinks. If removing `..` textually would name a different
/// file, because it follows a symlink, returns the canonical path instead.
pub(crate) fn absolute_path(working_dir: &Path, path: &str) -> PathBuf {
    let joined = working_dir.join(path);
    let logical = normalize_path(&joined);
    joined
        .canonicalize()
        .ok()
        .filter(|real| logical.canonicalize().ok().as_ref() != Some(real))
        .unwrap_or(logical)
}

/// Removes `.` and `..` from an absolute path. Symlinks are not resolved, as in Go.
pub(crate) fn normalize_path(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut path, part| {
        match part {
            Component::ParentDir => drop(path.pop()),
            part => path.push(part),
        }
        path
    })
}

/// The relative path from one absolute path to another.
pub(crate) fn relative_path(to: &Path, from: &Path) -> String {
    let shared = to.components().zip(from.components()).take_while(|(a, b)| a == b).count();
    let up = from.components().skip(shared).map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(to.components().skip(shared)).collect();
    if path.as_os_str().is_empty() { ".".to_owned() } else { path.to_string_lossy().into_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_test_with_the_specs_is_named_only_if_it_is_certain() {
        for (source, name) in [
            (
                "\nfunc TestA(t *T) {}\nfunc TestB(t *T) {\n\tx()\n\n\tg.RunSpecs(t)\n}",
                Some("TestB"),
            ),
            ("\nfunc TestA(t *T) { RunSpecs(t) }\nfunc TestB(t *T) { RunSpecs(t) }", None),
            ("\nfunc TestA(t *T) {}\nvar run = func() {\n\tRunSpecs(t)\n}", None),
            ("\nfunc TestA(t *T) {\n\t// RunSpecs(t)\n}", None),
            ("\nfunc helper(t *T) { RunSpecs(t) }", None),
        ] {
            assert_eq!(only_caller_of_run_specs(source), name, "{source}");
        }
    }
}
