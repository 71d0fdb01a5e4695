//! Reads the user's Go module, and delegates unsupported commands to the real `ginkgo` at that module's version.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::version::Version;
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::{read_text, write_error};
use tokio::process::Command;

use crate::cache::cache_directory_for;
use crate::children::ChildProcesses;
use crate::context::GinkgoCliContext;

const GINKGO_MODULE: &str = "github.com/onsi/ginkgo/v2";

/// A directory with a go.mod.
pub(crate) struct GoModule {
    pub(crate) root: PathBuf,
    pub(crate) go_mod: String,
}

impl GoModule {
    /// The module that a directory belongs to.
    pub(crate) fn containing(directory: &Path) -> Option<Self> {
        directory.ancestors().find_map(|root| {
            Some(Self { root: root.to_owned(), go_mod: read_text(&root.join("go.mod")).ok()? })
        })
    }

    /// The version of Ginkgo that the module is built with, without the `v`. If a `replace` directive points to a fork,
    /// this is the version in the `require` directive.
    pub(crate) fn ginkgo_version(&self) -> Option<&str> {
        let mut block = None;
        let mut required = None;
        let mut replaced = Vec::new();
        for line in self.go_mod.lines().filter_map(|line| line.split("//").next()) {
            let words = line.split_whitespace().map(|word| word.trim_matches('"'));
            let words: Vec<_> = block.into_iter().chain(words).collect();
            match words[..] {
                [verb, "("] => block = Some(verb),
                [_, ")"] => block = None,
                ["require", GINKGO_MODULE, version] => required = Some(version),
                ["replace", GINKGO_MODULE, "=>", GINKGO_MODULE, new] => replaced.push((None, new)),
                ["replace", GINKGO_MODULE, old, "=>", GINKGO_MODULE, new] => {
                    replaced.insert(0, (Some(old), new))
                }
                _ => {}
            }
        }
        let replaced = replaced.into_iter().find(|(old, _)| old.is_none() || *old == required);
        replaced.map(|(_, new)| new).or(required)?.strip_prefix('v')
    }
}

/// The program that the user wants in place of `go`.
pub(crate) fn custom_go() -> Option<OsString> {
    std::env::var_os("GINKGO_GOBINARY").filter(|program| !program.is_empty())
}

/// The `go` command, as Ginkgo finds it.
pub(crate) fn go_command() -> Command {
    let mut go = Command::new(custom_go().unwrap_or_else(|| "go".into()));
    go.kill_on_drop(true);
    go
}

/// Go's setting `GOFLAGS` in a directory. `None` if Go cannot be started.
pub(crate) fn go_flags(directory: &Path) -> Option<String> {
    let output = go_command().into_std().args(["env", "GOFLAGS"]).current_dir(directory).output();
    Some(String::from_utf8_lossy(&output.ok()?.stdout).into_owned())
}

/// Runs a command line with the `ginkgo` of the module that contains `directory`. `feature` is the subcommand or flag
/// that needs it.
pub(crate) async fn delegate_to_ginkgo(
    feature: &str,
    args: &[String],
    directory: &Path,
    context: &GinkgoCliContext<'_>,
) -> Result<u8, Error> {
    let refusal = |reason: &str| {
        Error::input(format!("{feature} needs Ginkgo's own command, {reason}"))
            .hint(format!("run `go get {GINKGO_MODULE}/ginkgo` in the module of your tests"))
    };
    let module =
        GoModule::containing(directory).ok_or_else(|| refusal("and there is no go.mod here"))?;
    context.notices.note(format_args!(
        "{feature} is handed to the ginkgo of {}",
        module.root.join("go.mod").display()
    ));
    let bin_dir = cache_directory_for("ginkgo-commands", &module.root, &context.notices);
    // `bootstrap` and `generate` may run before go.mod requires Ginkgo, so they fall back to the newest known version.
    let is_scaffolding = args.first().is_some_and(|name| name == "bootstrap" || name == "generate");
    let newest = is_scaffolding.then(|| Version::NEWEST.to_string());
    let version = module.ginkgo_version().or(newest.as_deref());
    let mut interrupts = context.interrupts.clone();
    tokio::select! {
        built = build_ginkgo(&module, version, &bin_dir) => {
            built.map_err(|error| refusal(&format!("which cannot be built: {}", error.message())))?;
        }
        Ok(_) = interrupts.wait_for(|count| *count > 0) => {
            return Err(Error::new(ErrorKind::Interrupted, "interrupted while ginkgo was built"));
        }
    }
    let mut ginkgo = Command::new(bin_dir.join("ginkgo"));
    ginkgo.args(args);
    let (_, status) =
        ChildProcesses::start_ginkgo(ginkgo, context.interrupts.clone())?.next_exit().await?;
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1))
}

/// Builds or updates the `ginkgo` binary in `bin_dir`.
async fn build_ginkgo(
    module: &GoModule,
    version: Option<&str>,
    bin_dir: &Path,
) -> Result<(), Error> {
    // Go may write the binary in place, so two commands must not build it at once.
    let lock = fs::create_dir_all(bin_dir).and_then(|()| File::create(bin_dir.join("lock")));
    let lock = lock.map_err(|error| write_error(bin_dir, error))?;
    let _lock = tokio::task::spawn_blocking(move || lock.lock().map(|()| lock)).await;
    let install = async |mut go: Command, version: &str| {
        go.arg("install").arg(format!("{GINKGO_MODULE}/ginkgo{version}")).current_dir(&module.root);
        match go.env("GOBIN", bin_dir).env_remove("GOOS").env_remove("GOARCH").output().await {
            Ok(output) if output.status.success() => Ok(()),
            Ok(output) => Err(Error::input(String::from_utf8_lossy(&output.stderr).trim())),
            Err(error) => Err(Error::input("cannot start go").caused_by(error)),
        }
    };
    let Err(error) = install(go_command(), "").await else { return Ok(()) };
    // Retry with an explicit version, which builds independently of the module. The module's vendor directory or go.sum
    // may lack dependencies that only the `ginkgo` command needs.
    let Some(version) = version else { return Err(error) };
    let mut go = go_command();
    go.env("GOFLAGS", "-mod=mod").env("GOWORK", "off");
    install(go, &format!("@v{version}")).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_the_one_that_go_builds_with() {
        for (go_mod, version) in [
            ("require G v2.1.0", Some("2.1.0")),
            ("require (\r\n\ta v1.0.0\r\n\t\"G\" v2.2.0 // indirect\r\n)\r\n", Some("2.2.0")),
            ("require G v2.1.0\nexclude (\nG v2.9.0\n)", Some("2.1.0")),
            ("replace (\nG => G v2.3.0\n)\nrequire G v2.1.0", Some("2.3.0")),
            ("require G v2.1.0\nreplace G v2.0.0 => G v2.3.0", Some("2.1.0")),
            ("require G v2.1.0\nreplace G => example.test/fork v2.6.1", Some("2.1.0")),
            ("// require G v2.1.0", None),
        ] {
            let module =
                GoModule { root: PathBuf::new(), go_mod: go_mod.replace('G', GINKGO_MODULE) };
            assert_eq!(module.ginkgo_version(), version, "{go_mod}");
        }
    }
}
