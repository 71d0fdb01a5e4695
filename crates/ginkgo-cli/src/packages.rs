//! Finds the suites that a command line names, and builds them.

use std::fs;
use std::path::{Component, Path, PathBuf};

use multibeam_runner::Error;
use multibeam_runner::files::read;
use tokio::process::Command;

use crate::flags::{CommandLine, Purpose};

/// The largest test file that is searched for an import of Ginkgo.
const SOURCE_BYTES: usize = 64 << 20;

/// What shows that a package uses Ginkgo.
const SIGNS: [&str; 4] = ["package ginkgo", "/ginkgo\"", "/ginkgo/v2\"", "/ginkgo/v2/dsl/"];

/// A package with tests, or a test binary.
#[derive(Clone, Debug)]
pub(crate) struct Package {
    /// Its place among those of the command line.
    pub(crate) number: usize,
    /// Where it runs.
    pub(crate) directory: PathBuf,
    /// The same from the working directory, as Ginkgo shows it: `./test/e2e`.
    pub(crate) shown: String,
    /// The name of the directory, or of the binary without `.test`.
    pub(crate) name: String,
    /// The binary, if it was built before.
    pub(crate) binary: Option<PathBuf>,
    /// Otherwise it has only plain Go tests.
    pub(crate) is_ginkgo: bool,
}

/// What came of a build.
pub(crate) enum Built {
    /// With the messages of the compiler.
    Binary(PathBuf, String),
    /// Build tags leave out all its tests.
    NoTests,
    Failed(String),
}

/// The suites of a command line that is given in the directory `here`.
pub(crate) fn find(line: &CommandLine, here: &Path) -> Result<Vec<Package>, Error> {
    let mut found = Vec::new();
    for arg in
        line.packages.iter().map(String::as_str).chain(line.packages.is_empty().then_some("."))
    {
        let below = arg.strip_suffix("/...").filter(|path| !path.is_empty());
        let path = plain(&here.join(below.unwrap_or(arg)));
        match (path.parent(), arg.strip_suffix(".test")) {
            (Some(directory), Some(_)) if path.is_file() => {
                let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
                let package = Package::at(directory, here);
                found.push(Package { name, binary: Some(path), ..package });
            }
            // Ginkgo passes over it, and so hides a typing mistake if there are other suites.
            _ if !path.is_dir() => {
                let what = format!("expected a directory or a .test binary, got {arg:?}");
                return Err(Error::input(what));
            }
            _ => search(&path, below.is_some() || line.has("r"), here, &mut found),
        }
    }
    Ok((0..).zip(found).map(|(number, package)| Package { number, ..package }).collect())
}

fn search(directory: &Path, is_recursive: bool, here: &Path, found: &mut Vec<Package>) {
    if directory.ends_with("vendor") {
        return;
    }
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let visible = entries.filter(|it| !it.file_name().to_string_lossy().starts_with(['.', '_']));
    let mut entries =
        Vec::from_iter(visible.map(|it| (it.path(), it.file_type().is_ok_and(|it| it.is_dir()))));
    entries.sort();
    let is_test =
        |(path, is_dir): &&(PathBuf, bool)| !is_dir && path.to_string_lossy().ends_with("_test.go");
    let uses_ginkgo = |(path, _): &(PathBuf, bool)| {
        let source = read(path, SOURCE_BYTES).unwrap_or_default();
        let source = String::from_utf8_lossy(&source);
        SIGNS.iter().any(|sign| source.contains(sign))
    };
    if entries.iter().any(|entry| is_test(&entry)) {
        let is_ginkgo = entries.iter().filter(is_test).any(uses_ginkgo);
        found.push(Package { is_ginkgo, ..Package::at(directory, here) });
    }
    for (path, _) in entries.iter().filter(|(_, is_dir)| *is_dir && is_recursive) {
        search(path, true, here, found);
    }
}

impl Package {
    fn at(directory: &Path, here: &Path) -> Self {
        let path = relative(directory, here);
        Self {
            number: 0,
            directory: directory.to_owned(),
            shown: if path.starts_with('.') { path } else { format!("./{path}") },
            name: directory.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            binary: None,
            is_ginkgo: true,
        }
    }

    /// Its path as one name, which begins the names of its files in `--output-dir`.
    pub(crate) fn flat_name(&self) -> String {
        match self.shown.trim_start_matches(['.', '/']) {
            "" => self.name.clone(),
            path => path.replace(['/', ' '], "_"),
        }
    }

    /// Builds it into the directory `out`, unless it is a binary.
    pub(crate) async fn build(&self, line: &CommandLine, here: &Path, out: &Path) -> Built {
        if let Some(binary) = &self.binary {
            return Built::Binary(binary.clone(), String::new());
        }
        let binary = out.join(format!("{}.test", self.name));
        let go = std::env::var_os("GINKGO_GOBINARY").filter(|go| !go.is_empty());
        let mut go = Command::new(go.unwrap_or_else(|| "go".into()));
        go.args(["test", "-c", "./", "-o"]).arg(&binary).args(line.arguments(Purpose::Build, "-"));
        // Without symbols, the linker is much faster.
        go.args((!line.has("ldflags")).then_some("-ldflags=-w -s"));
        go.args(line.has("coverprofile").then_some("-cover"));
        if let Some(patterns) = line.get("coverpkg") {
            let back = relative(here, &self.directory);
            let from_package = |pattern: &str| match pattern.trim().strip_prefix("./") {
                Some(rest) => format!("./{back}/{rest}"),
                None => pattern.trim().to_owned(),
            };
            let patterns: Vec<String> = patterns.split(',').map(from_package).collect();
            go.arg(format!("-coverpkg={}", patterns.join(",")));
        }
        let failed =
            |why: String| Built::Failed(format!("Failed to compile {}:\n\n{why}", self.name));
        let output = match go.current_dir(&self.directory).kill_on_drop(true).output().await {
            Ok(output) => output,
            Err(error) => return failed(format!("cannot start go: {error}")),
        };
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        match output.status.success() {
            true if said.contains("[no test files]") => Built::NoTests,
            true if binary.is_file() => Built::Binary(binary, said),
            _ => failed(said),
        }
    }
}

/// An absolute path without `.` and `..`. Links stay, as in Go.
fn plain(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut path, part| {
        match part {
            Component::ParentDir => drop(path.pop()),
            part => path.push(part),
        }
        path
    })
}

/// The way from one absolute path to another.
fn relative(to: &Path, from: &Path) -> String {
    let shared = to.components().zip(from.components()).take_while(|(a, b)| a == b).count();
    let up = from.components().skip(shared).map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(to.components().skip(shared)).collect();
    if path.as_os_str().is_empty() { ".".to_owned() } else { path.to_string_lossy().into_owned() }
}
