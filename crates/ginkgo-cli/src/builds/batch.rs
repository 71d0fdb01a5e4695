//! Compiles several test packages with one `go test -c`, which then loads and checks their dependencies only once.
//!
//! A batch is only a shortcut. Each package that it does not deliver is compiled alone, so errors are those of Ginkgo.

use std::path::{Path, PathBuf};

use tempfile::TempDir;
use tokio::process::Command;

use super::{Build, BuildOutcome, base_linker_flags, build_flags};
use crate::flags::{CommandLine, FlagPurpose};
use crate::packages::relative_path;
use crate::project::{custom_go, go_command, go_flags};

/// The size of the first batch, and the factor by which batches grow. Early suites run while later ones are compiled.
const GROWTH: usize = 4;

/// The size of the largest batch, whose binaries all wait in one directory.
const MAX_PACKAGES: usize = 64;

/// The build flags that mean the same in every directory, and for any set of packages.
const SHARED_FLAGS: [&str; 11] = [
    "race",
    "msan",
    "asan",
    "cover",
    "covermode",
    "tags",
    "vet",
    "mod",
    "modcacherw",
    "trimpath",
    "buildvcs",
];

/// Packages that are compiled together.
pub(super) struct Batch {
    /// The directory of their module. `None` for a package that is compiled alone.
    module: Option<PathBuf>,
    capacity: usize,
    pub(super) builds: Vec<Build>,
}

/// Divides builds into batches, in the order in which they are needed.
pub(super) fn plan(builds: impl Iterator<Item = Build>, is_allowed: bool) -> Vec<Batch> {
    let mut batches: Vec<Batch> = Vec::new();
    for build in builds {
        let module = if is_allowed { batchable_module(&build) } else { None };
        let name = go_binary_name(&build.package.directory);
        let is_of_module = |batch: &Batch| module.is_some() && batch.module == module;
        let has_room = |batch: &Batch| {
            let mut others = batch.builds.iter();
            batch.builds.len() < batch.capacity
                && others.all(|other| go_binary_name(&other.package.directory) != name)
        };
        if let Some(batch) = batches.iter_mut().find(|batch| is_of_module(batch) && has_room(batch))
        {
            batch.builds.push(build);
        } else {
            let previous = batches.iter().rfind(|batch| is_of_module(batch));
            let capacity = (previous.map_or(1, |batch| batch.capacity) * GROWTH).min(MAX_PACKAGES);
            batches.push(Batch { module, capacity, builds: vec![build] });
        }
    }
    batches
}

/// Whether this command may use batches. A `go` of the user's own may know nothing of them.
pub(super) fn is_allowed(command_line: &CommandLine) -> bool {
    let is_turned_off = std::env::var("GINKGO_COMPILE_BATCH").is_ok_and(|value| value == "0");
    if is_turned_off || custom_go().is_some() {
        return false;
    }
    let Some(go_flags) = go_flags(Path::new(".")) else { return false };
    has_only_shared_flags(command_line, &go_flags)
}

fn has_only_shared_flags(command_line: &CommandLine, go_flags: &str) -> bool {
    let is_shared = |flag: &str| {
        let (name, value) = flag.split_once('=').unwrap_or((flag, ""));
        match name.trim_start_matches('-') {
            // Without a dash, the value starts with a pattern of packages. An external linker may get relative paths.
            "ldflags" => value.starts_with('-') && !value.contains("-extld"),
            name => SHARED_FLAGS.contains(&name),
        }
    };
    let given = command_line.forwarded_args(FlagPurpose::Build, "--");
    let mut flags = given.iter().map(String::as_str).chain(go_flags.split_whitespace());
    !command_line.has_flag("coverpkg") && flags.all(is_shared)
}

/// The module in which a package can be part of a batch. The name of its binary must follow from its directory and not
/// from the module's path, and only Go may decide to replace an existing file.
fn batchable_module(build: &Build) -> Option<PathBuf> {
    let directory = &build.package.directory;
    let has_file = |directory: &Path, name| directory.join(name).is_file();
    let module = directory
        .ancestors()
        .find(|parent| has_file(parent, "go.mod") || has_file(parent, "go.work"))?;
    let is_named_by_directory =
        naming_directory(directory).strip_prefix(module).is_ok_and(|rest| rest != Path::new(""));
    let is_batchable = has_file(module, "go.mod") && is_named_by_directory && !build.binary_existed;
    is_batchable.then(|| module.to_owned())
}

/// The directory after which Go names a package's test binary. It passes over a major version from `v2` on.
fn naming_directory(directory: &Path) -> &Path {
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let is_major_version = name.strip_prefix('v').is_some_and(|number| {
        !["", "1"].contains(&number)
            && !number.starts_with('0')
            && number.bytes().all(|byte| byte.is_ascii_digit())
    });
    if is_major_version { directory.parent().unwrap_or(directory) } else { directory }
}

fn go_binary_name(directory: &Path) -> String {
    format!("{}.test", naming_directory(directory).file_name().unwrap_or_default().display())
}

impl Batch {
    /// The command that compiles the batch into a directory below `scratch_dir`. `None` for a single package.
    pub(super) fn command(
        &self,
        command_line: &CommandLine,
        scratch_dir: &Path,
    ) -> Option<BatchCommand> {
        if self.builds.len() <= 1 {
            return None;
        }
        let module = self.module.as_ref()?;
        let directory = tempfile::tempdir_in(scratch_dir).ok()?;
        let mut go = go_command();
        go.current_dir(module).env("PWD", module);
        if std::env::var_os("GOTMPDIR").is_none() {
            // A killed `go` does not remove its temporary files.
            go.env("GOTMPDIR", directory.path());
        }
        go.args(["test", "-c", "-o"]).arg(directory.path().join(""));
        go.args(build_flags(command_line, base_linker_flags(command_line)));
        for build in &self.builds {
            go.arg(format!("./{}", relative_path(&build.package.directory, module)));
        }
        Some(BatchCommand { go, directory })
    }
}

/// A `go test -c` for several packages.
pub(super) struct BatchCommand {
    go: Command,
    /// Where it writes the binaries.
    directory: TempDir,
}

/// What a batch has compiled.
pub(super) struct BatchOutput {
    directory: TempDir,
    /// The messages of the compiler. The first package gets them all.
    messages: String,
}

impl BatchCommand {
    /// `None` if it fails. Then no binary can be trusted, because Go also writes those that its checks object to.
    pub(super) async fn run(mut self) -> Option<BatchOutput> {
        let output = self.go.output().await.ok().filter(|output| output.status.success())?;
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let lines = text.split_inclusive('\n').filter(|line| !line.contains("[no test files]"));
        Some(BatchOutput { directory: self.directory, messages: lines.collect() })
    }
}

impl BatchOutput {
    /// Moves a package's binary to its place. `None` if there is none.
    pub(super) async fn deliver(&mut self, build: &Build) -> Option<BuildOutcome> {
        // If this process copied it, a child that it starts meanwhile could hold it open, and it could not be executed.
        let mut mover = Command::new("mv");
        mover
            .arg(self.directory.path().join(go_binary_name(&build.package.directory)))
            .arg(&build.binary);
        mover.kill_on_drop(true).output().await.ok().filter(|output| output.status.success())?;
        Some(BuildOutcome::Binary(build.binary.clone(), std::mem::take(&mut self.messages)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packages;

    /// The packages of each batch, in a project with these files.
    fn batches(files: &[String]) -> Vec<String> {
        let project = tempfile::tempdir().unwrap();
        for file in files {
            let path = project.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        let command_line = CommandLine::parse(&["-r".to_owned()]).unwrap();
        let builds = packages::find(&command_line, project.path()).unwrap().into_iter();
        let builds = builds.map(|package| {
            let binary = package.directory.join(format!("{}.test", package.name));
            Build::new(&package, binary, &command_line, project.path())
        });
        let describe = |batch: Batch| {
            let paths = batch.builds.iter().map(|build| build.package.display_path.as_str());
            paths.collect::<Vec<_>>().join(" ")
        };
        plan(builds, true).into_iter().map(describe).collect()
    }

    fn files(packages: &str, others: &str) -> Vec<String> {
        let tests = packages.split(' ').map(|package| format!("{package}/x_test.go"));
        tests.chain(others.split(' ').map(str::to_owned)).collect()
    }

    #[test]
    fn a_batch_has_one_module_and_no_two_binaries_of_one_name() {
        let project = files(
            ". api api/v1 api/v2 b/v1 c old sub/d sub/e v2 work/f",
            "go.mod old/old.test sub/go.mod work/go.work",
        );
        assert_eq!(
            batches(&project),
            [
                ".",
                "./api ./api/v1 ./c",
                "./api/v2 ./b/v1",
                "./old",
                "./sub/d ./sub/e",
                "./v2",
                "./work/f"
            ]
        );
    }

    #[test]
    fn batches_grow_to_a_limit() {
        let packages: Vec<String> = (0..150).map(|number| format!("p{number}")).collect();
        let batches = batches(&files(&packages.join(" "), "go.mod"));
        let sizes: Vec<usize> = batches.iter().map(|batch| batch.split(' ').count()).collect();
        assert_eq!(sizes, [4, 16, 64, 64, 2]);
    }

    #[test]
    fn flags_that_depend_on_the_directory_or_the_other_packages_prevent_batches() {
        for (flag, is_shared) in [
            ("--race", true),
            ("--tags=e2e", true),
            ("--ldflags=-s", true),
            ("--coverpkg=./...", false),
            ("--gcflags=-N", false),
            ("--modfile=a.mod", false),
            ("--ldflags=.=-s", false),
            ("--ldflags=-extldflags=-Llib", false),
            ("-x", false),
        ] {
            let with_flag = CommandLine::parse(&[flag.to_owned()]).unwrap();
            assert_eq!(has_only_shared_flags(&with_flag, "-trimpath"), is_shared, "{flag}");
            let without = CommandLine::parse(&[]).unwrap();
            assert_eq!(has_only_shared_flags(&without, flag), is_shared, "GOFLAGS={flag}");
        }
    }
}
