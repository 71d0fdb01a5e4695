//! Checks this host for the suite's dependencies that the official image provides: glibc, `kubectl`, and `diff`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

use super::{Executable, LoadError};
use crate::diagnosis::doctor::{Finding, Severity};

/// The workaround that applies to every host.
const IN_CLUSTER_HINT: &str = "or run the suite in pods with --in-cluster";

/// How long kubectl may take to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(30);

/// A suite's command line and environment, for checking that this host can run it.
#[derive(Clone, Copy, Debug)]
pub struct SuiteHostCheck<'a> {
    /// The suite's binary.
    pub binary: &'a Path,
    /// The suite's working directory.
    pub directory: &'a Path,
    /// The suite's arguments.
    pub args: &'a [String],
    /// Additional environment variables for the suite.
    pub env: &'a BTreeMap<String, String>,
}

impl<'a> SuiteHostCheck<'a> {
    /// Creates a check for `binary`, without arguments or additional environment variables.
    pub fn for_binary(binary: &'a Path) -> Self {
        static EMPTY_ENV: BTreeMap<String, String> = BTreeMap::new();
        Self { binary, directory: Path::new("."), args: &[], env: &EMPTY_ENV }
    }

    /// Why this host cannot start the binary, if its loader or libraries are the reason.
    pub fn check_loadable(&self) -> Option<Finding> {
        let error = Executable::at(self.binary).libraries(self.env).err()?;
        Some(load_error_finding(&self.binary.display().to_string(), &error, Severity::Error))
    }

    /// Reports commands that the selected specs run but that this host lacks. `is_selected(text)` must return whether
    /// the name of any selected spec contains `text`.
    pub fn missing_programs(&self, is_selected: impl Fn(&str) -> bool) -> Vec<Finding> {
        let mut findings = Vec::new();
        let kubectl = self.kubectl();
        if is_selected("Kubectl ") && self.find_command(kubectl).is_none() {
            let fix = "install the kubectl of the suite's release, name it with --kubectl-path in suite.args";
            findings.push(missing_command_finding(kubectl, "the specs that use kubectl fail", fix));
        }
        if let Some(finding) = self.missing_diff()
            && is_selected("Kubectl diff")
        {
            findings.push(finding);
        }
        findings
    }

    fn missing_diff(&self) -> Option<Finding> {
        let external_diff =
            self.env.get("KUBECTL_EXTERNAL_DIFF").and_then(|line| line.split(' ').next());
        let diff = external_diff.filter(|name| !name.is_empty()).unwrap_or("diff");
        let impact = "the conformance spec of `kubectl diff` fails";
        self.find_command(diff)
            .is_none()
            .then(|| missing_command_finding(diff, impact, "install the package diffutils"))
    }

    /// The kubectl that the suite uses: the last `--kubectl-path` (with one or two dashes, with or without `=`), or
    /// else `kubectl`.
    fn kubectl(&self) -> &str {
        let mut values = self.args.iter().enumerate().filter_map(|(index, arg)| {
            match arg.trim_start_matches('-').strip_prefix("kubectl-path")? {
                "" => self.args.get(index + 1).map(String::as_str),
                rest => rest.strip_prefix('='),
            }
        });
        values.next_back().unwrap_or("kubectl")
    }

    /// Whether the suite's kubectl will read the user's `~/.kube/kuberc`. kubectl v1.34 reads that file even if
    /// `KUBERC` names a different one.
    pub async fn reads_personal_kuberc(&self) -> bool {
        let home = self.variable("HOME").map(PathBuf::from);
        let has_kuberc = home.is_some_and(|home| home.join(".kube/kuberc").exists());
        if !has_kuberc {
            return false;
        }
        let Some(kubectl) = self.find_command(self.kubectl()) else { return false };
        let mut command = Command::new(kubectl);
        command.args(["version", "--client"]).envs(self.env).env("KUBERC", "off");
        let output =
            timeout(VERSION_TIMEOUT, command.stdin(Stdio::null()).kill_on_drop(true).output())
                .await;
        matches!(output, Ok(Ok(output)) if String::from_utf8_lossy(&output.stdout).contains(" v1.34."))
    }

    /// Resolves a command as the suite would, with its `PATH` and working directory.
    fn find_command(&self, program: &str) -> Option<PathBuf> {
        let dirs = if program.contains('/') {
            vec![PathBuf::new()]
        } else {
            std::env::split_paths(&self.variable("PATH")?).collect()
        };
        dirs.iter().map(|dir| self.directory.join(dir).join(program)).find(|file| {
            file.metadata()
                .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
        })
    }

    fn variable(&self, name: &str) -> Option<OsString> {
        self.env.get(name).map(OsString::from).or_else(|| std::env::var_os(name))
    }
}

/// Checks this host for an official suite's dependencies. kubectl is not checked, because it is downloaded with the
/// suite. `env` is added to the suite's environment.
pub fn check_host_for_official_suite(env: &BTreeMap<String, String>) -> Vec<Finding> {
    let loader = match std::env::consts::ARCH {
        "x86_64" => Some(Path::new("/lib64/ld-linux-x86-64.so.2")),
        "aarch64" => Some(Path::new("/lib/ld-linux-aarch64.so.1")),
        _ => None,
    };
    let loader = loader.filter(|loader| !loader.exists()).map(|loader| {
        let error = LoadError::NoLoader(loader.to_owned());
        load_error_finding("the official e2e.test", &error, Severity::Warning)
    });
    let diff =
        SuiteHostCheck { env, ..SuiteHostCheck::for_binary(Path::new("e2e.test")) }.missing_diff();
    loader.into_iter().chain(diff).collect()
}

fn load_error_finding(suite: &str, error: &LoadError, severity: Severity) -> Finding {
    Finding {
        check: "host",
        severity,
        what: format!("cannot start {suite}: {error}"),
        why: "no spec can run on this host".to_owned(),
        todo: format!(
            "use a host or container that has the suite's glibc, such as debian:stable, build the suite with CGO_ENABLED=0, {IN_CLUSTER_HINT}"
        ),
    }
}

fn missing_command_finding(program: &str, impact: &str, fix: &str) -> Finding {
    Finding {
        check: "host",
        severity: Severity::Warning,
        what: format!("command not found on this host: `{program}`"),
        why: impact.to_owned(),
        todo: format!("{fix}, {IN_CLUSTER_HINT}"),
    }
}
