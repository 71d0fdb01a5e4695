//! Starts a suite binary during discovery (the listing of its specs), and interprets its output.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anstream::adapter::strip_str;
use multibeam_model::worker_options::ASK_VERSION_VARIABLE;

use super::error::Output;
use super::{Binary, BinaryTraits, DiscoverError, DiscoverOptions};
use crate::guard::clock::BootMillis;
use crate::guard::wire::Exit;
use crate::suite::process::{GuardProgram, Launch, SuiteProcessHandle, spawn};
use crate::suite::server::Protocol;

pub(super) const MAX_OUTPUT_BYTES: u64 = 1 << 20;

const VERSION_TIMEOUT: Duration = Duration::from_secs(30);

/// The environment variable that tells a suite that its specs are only being listed. Code that still runs then, such as
/// `TestMain` or some reporting nodes, can check it. Users rely on this name.
pub(super) const DISCOVERY_VARIABLE: (&str, &str) = ("MULTIBEAM_DISCOVERY", "1");

/// The inputs shared by all steps of one discovery.
pub(super) struct Discoverer<'a> {
    pub(super) guard: &'a GuardProgram,
    pub(super) options: &'a DiscoverOptions,
    pub(super) binary: &'a Binary,
    pub(super) scratch_dir: &'a Path,
    pub(super) traits: BinaryTraits,
}

impl<'a> Discoverer<'a> {
    pub(super) async fn new(
        guard: &'a GuardProgram,
        options: &'a DiscoverOptions,
        binary: &'a Binary,
        scratch: &'a Path,
    ) -> Self {
        Self {
            guard,
            options,
            binary,
            scratch_dir: scratch,
            traits: BinaryTraits::read(&binary.path).await,
        }
    }

    pub(super) async fn start_suite(
        &self,
        log_name: &str,
        args: Vec<String>,
        timeout: Duration,
    ) -> Result<SuiteProcessHandle, DiscoverError> {
        // The lease serves as the time limit: it is never renewed, and the guard process kills the suite when it
        // expires.
        let lease = BootMillis::now().after(timeout);
        let options = self.options;
        let mut launch = Launch::new(
            &self.binary.path,
            &options.directory,
            &self.scratch_dir.join(log_name),
            lease,
        )
        .args(args)
        .env(Protocol::ENV_VARIABLE, self.traits.protocol.name());
        launch.env.extend(options.env.iter().cloned());
        Ok(spawn(self.guard, launch.env(DISCOVERY_VARIABLE.0, DISCOVERY_VARIABLE.1)).await?)
    }

    /// A process's output without color codes, which Ginkgo always emits.
    pub(super) fn plain_output(handle: &SuiteProcessHandle) -> String {
        strip_str(&handle.output_tail(MAX_OUTPUT_BYTES)).to_string()
    }

    pub(super) fn output_excerpt(handle: &SuiteProcessHandle) -> Output {
        Output::new(&Self::plain_output(handle))
    }

    pub(super) fn suite_path(&self) -> PathBuf {
        self.binary.path.clone()
    }

    pub(super) fn timeout_error(
        &self,
        action: &'static str,
        handle: &SuiteProcessHandle,
    ) -> DiscoverError {
        DiscoverError::TimedOut {
            suite: self.suite_path(),
            what: action,
            seconds: self.options.timeout.as_secs(),
            output: Self::output_excerpt(handle),
        }
    }

    /// The error for a binary that did not list its specs.
    pub(super) fn listing_error(
        &self,
        failure: ListingFailure,
        exit: Exit,
        text: &str,
    ) -> DiscoverError {
        let suite = self.suite_path();
        let output = Output::new(text);
        match failure {
            ListingFailure::Failed => DiscoverError::DryRunFailed { suite, exit, output },
            ListingFailure::Version1 => DiscoverError::GinkgoV1 { suite },
            ListingFailure::NotGinkgo => DiscoverError::NotGinkgo { suite, exit, output },
        }
    }

    /// Starts a suite with a query flag, such as `--version`, which makes `e2e.test` print something and exit. A suite
    /// that does not know the flag rejects it. In case a suite accepts the flag and then runs anyway, the invalid
    /// `parallel.total=0` makes Ginkgo exit before any node. `parallel.total=0` comes first, so that it cannot be
    /// parsed as the value of the query flag.
    pub(super) async fn start_with_query_flag(
        &self,
        flag: &str,
        log_name: &str,
        timeout: Duration,
    ) -> Result<SuiteProcessHandle, DiscoverError> {
        let args = ["--ginkgo.parallel.total=0", flag].map(str::to_owned);
        self.start_suite(log_name, args.into(), timeout).await
    }

    /// What `--version` prints, if it looks like a version.
    pub(super) async fn suite_version(&self) -> Option<String> {
        let is_requested = self
            .options
            .env
            .iter()
            .any(|(name, value)| name == ASK_VERSION_VARIABLE && value == "1");
        if !self.traits.tolerates_unknown_flags && !is_requested {
            return None;
        }
        let mut handle =
            self.start_with_query_flag("--version", "version.log", VERSION_TIMEOUT).await.ok()?;
        let exit = handle.wait().await;
        let output = handle.output_tail(MAX_OUTPUT_BYTES);
        let line = output.trim();
        (exit.is_success() && looks_like_version(line)).then(|| line.to_owned())
    }
}

/// Why a binary did not list its specs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ListingFailure {
    /// A Ginkgo 2 suite that rejected its arguments or failed.
    Failed,
    /// A suite built with Ginkgo 1, which has `-ginkgo.dryRun` instead of `-ginkgo.dry-run`.
    Version1,
    /// A binary that is not a Ginkgo suite.
    NotGinkgo,
}

impl ListingFailure {
    /// Classifies a binary by its output. A Go program that rejects a flag prints all its flags on indented lines,
    /// while other programs only repeat the rejected flag. Ginkgo has its own message for an invalid filter.
    pub(super) fn parse(output: &str) -> Self {
        let refuses = |flag: &str| output.contains(&format!("not defined: -ginkgo.{flag}"));
        // Go reports only the first unknown flag. Discovery passes one of these two first.
        let refuses_discovery_flag = refuses("dry-run") || refuses("parallel.process");
        let lists_dry_run_flag = |line: &str| {
            line.starts_with([' ', '\t'])
                && line.trim_start().trim_start_matches('-').starts_with("ginkgo.dry-run")
        };
        if refuses_discovery_flag && output.contains("-ginkgo.dryRun") {
            Self::Version1
        } else if output.lines().any(lists_dry_run_flag) && !refuses_discovery_flag
            || output.contains("Ginkgo detected configuration issues")
        {
            Self::Failed
        } else {
            Self::NotGinkgo
        }
    }
}

/// Matches versions such as `v1.36.2` and `v1.37.0-alpha.1+dirty`.
fn looks_like_version(text: &str) -> bool {
    let Some(numbers) = text.strip_prefix('v') else {
        return false;
    };
    let release = numbers.split(['-', '+']).next().unwrap_or_default();
    let numbers: Vec<&str> = release.split('.').collect();
    let digits = |number: &&str| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit());
    numbers.len() == 3 && numbers.iter().all(digits) && !text.contains(char::is_whitespace)
}

#[cfg(test)]
mod tests {
    use super::{ListingFailure, looks_like_version};

    #[test]
    fn classifies_binaries_by_the_flags_they_print() {
        let refusal = "flag provided but not defined: -ginkgo.dry-run\nUsage:\n";
        assert_eq!(
            ListingFailure::parse(&format!("{refusal}  -test.v\n")),
            ListingFailure::NotGinkgo
        );
        assert_eq!(
            ListingFailure::parse(&format!("{refusal}  -ginkgo.dryRun\n")),
            ListingFailure::Version1
        );
        let unknown_user_flag = "flag provided but not defined: -x\nUsage:\n  --ginkgo.dry-run\n";
        assert_eq!(ListingFailure::parse(unknown_user_flag), ListingFailure::Failed);
        assert_eq!(ListingFailure::parse("hello"), ListingFailure::NotGinkgo);
        for repeats in ["ls: unrecognized option '--ginkgo.dry-run'\n", "--ginkgo.dry-run --x\n"] {
            assert_eq!(ListingFailure::parse(repeats), ListingFailure::NotGinkgo);
        }
    }

    #[test]
    fn recognizes_version_strings() {
        for version in ["v1.36.2", "v1.37.0-alpha.1.5+abc"] {
            assert!(looks_like_version(version), "{version}");
        }
        for other in ["", "v", "v1.2", "1.2.3", "v1.2.x", "v1.2.3 and more", "v1..3"] {
            assert!(!looks_like_version(other), "{other}");
        }
    }
}
