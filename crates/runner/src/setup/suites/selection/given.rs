//! Brings the flags of a run into one form: paths are absolute, and arguments of the suite that have a flag count as
//! that flag.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_ginkgo::argv::FLAKE_ATTEMPTS_FLAGS;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_images::SuiteSource;
use multibeam_runs::request::options::RunOptions;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_worker::agent::check_binary;

use super::Selection;
use crate::setup::run_file::clusters::ClusterSelection;
use crate::setup::suites::arguments::{SuiteArguments, replace_path_arguments};

/// The flags of a run. [`Selection`] describes them.
#[derive(Clone, Default)]
pub(crate) struct Given {
    pub(super) clusters: ClusterSelection,
    pub(super) suite: Option<SuiteChoice>,
    pub(super) registry: Option<Registry>,
    pub(super) focus: Vec<String>,
    pub(super) skip: Vec<String>,
    pub(super) label_filter: Option<String>,
    pub(super) specs: Vec<String>,
    pub(super) spec_lists: Vec<String>,
    pub(super) skip_lists: Vec<String>,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) name: Option<String>,
    pub(super) flake_attempts: Option<u32>,
    pub(super) timeout: Option<Duration>,
    pub(super) fail_fast: Option<bool>,
    pub(super) env: BTreeMap<String, String>,
    pub(super) args: Vec<String>,
    pub(super) processes: Option<u32>,
    pub(super) plugins: Vec<String>,
    pub(super) plugin_timeout: Option<Duration>,
    pub(super) options: RunOptions,
}

/// A suite that the user names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SuiteChoice {
    /// The path of a test binary.
    Binary(String),
    /// The conformance suite of a release.
    Release(String),
}

/// Where images come from.
#[derive(Clone, Debug)]
pub(super) enum Registry {
    /// A registry with the suite, and with the images that specs pull.
    Mirror(String),
    /// The path of an archive or a directory, which supplies only the suite.
    Local(String),
}

impl Given {
    /// As with the Ginkgo CLI, an argument of the suite overrides or extends the equivalent flag.
    ///
    /// # Errors
    /// When a value is invalid, or the suite's binary cannot be started.
    pub(crate) fn new(selection: &Selection, options: &RunOptions) -> Result<Self, Error> {
        let SuiteArguments { focus, skip, label_filter, timeout, seed, fail_fast, rest: mut args } =
            SuiteArguments::parse(&selection.args)?;
        let mut take_last = |names: &[&str]| non_empty(take_flag_values(&mut args, names)).pop();
        let mut clusters = selection.clusters.clone();
        clusters.kubeconfig.extend(take_last(&["kubeconfig"]).map(PathBuf::from));
        clusters.context.extend(take_last(&["context", "kube-context"]));
        take_last(&["report-dir"]);
        let flake_attempts = match take_last(&FLAKE_ATTEMPTS_FLAGS) {
            Some(text) => Some(text.parse().map_err(|_| {
                Error::input(format!("expected a number for --ginkgo.flake-attempts, got {text:?}"))
            })?),
            None => selection.flake_attempts,
        };
        // The suite runs in a different working directory.
        replace_path_arguments(&mut args, Path::new("."), |given, path| {
            given.is_relative().then_some(path)
        });
        let label_filters = selection.label_filter.iter().cloned().chain(label_filter);
        let timeout = timeout.or(selection.timeout).filter(|timeout| !timeout.is_zero());
        // Fails for a path that is not UTF-8.
        options.entries()?;
        Ok(Self {
            clusters,
            suite: selection.suite.as_deref().map(parse_suite).transpose()?,
            registry: selection.registry.as_deref().map(parse_registry).transpose()?,
            focus: [selection.focus.clone(), non_empty(focus)].concat(),
            skip: [selection.skip.clone(), non_empty(skip)].concat(),
            label_filter: non_empty(label_filters.collect()).pop(),
            specs: selection.specs.clone(),
            spec_lists: absolute_paths(&selection.spec_lists)?,
            skip_lists: absolute_paths(&selection.skip_lists)?,
            labels: selection.labels.iter().cloned().collect(),
            name: selection.name.clone(),
            flake_attempts: flake_attempts.map(|attempts: u32| attempts.max(1)),
            // The engine counts whole seconds.
            timeout: timeout.map(|timeout| Duration::from_secs(timeout.as_secs().max(1))),
            fail_fast: fail_fast.or(selection.fail_fast.then_some(true)),
            env: selection.env.iter().cloned().collect(),
            args,
            processes: selection.processes,
            plugins: absolute_paths(&selection.plugins)?,
            plugin_timeout: selection.plugin_timeout,
            options: RunOptions { seed: options.seed.or(seed), ..options.clone() },
        })
    }

    /// Whether a flag names a cluster.
    pub(super) fn names_clusters(&self) -> bool {
        !self.clusters.kubeconfig.is_empty() || !self.clusters.context.is_empty()
    }

    /// Whether a flag says which specs to run, and not only which to leave out.
    pub(super) fn chooses_specs(&self) -> bool {
        !self.focus.is_empty()
            || self.label_filter.is_some()
            || !self.specs.is_empty()
            || !self.spec_lists.is_empty()
    }

    /// Whether a flag selects specs, or leaves some out.
    pub(super) fn has_filters(&self) -> bool {
        !self.patch().filter_flags().is_empty()
    }
}

fn non_empty(mut values: Vec<String>) -> Vec<String> {
    values.retain(|value| !value.is_empty());
    values
}

/// Flags are relative to the working directory, but the run file may be elsewhere.
fn absolute_path(path: &Path) -> Result<String, Error> {
    Ok(std::path::absolute(path).or_fail(ErrorKind::Input)?.to_string_lossy().into_owned())
}

fn absolute_paths(paths: &[PathBuf]) -> Result<Vec<String>, Error> {
    paths.iter().map(|path| absolute_path(path)).collect()
}

/// Reads the value of `--suite`: a path such as `./my.test`, or a release such as `v1.36.2`.
pub(super) fn parse_suite(text: &str) -> Result<SuiteChoice, Error> {
    let numbers = text.strip_prefix('v').unwrap_or(text);
    let is_number = numbers.starts_with(|c: char| c.is_ascii_digit()) && !text.contains('/');
    if is_number && !Path::new(text).exists() {
        return Ok(SuiteChoice::Release(format!("v{numbers}")));
    }
    let path = std::path::absolute(text)
        .map_err(|error| Error::input("--suite names no file or release").caused_by(error))?;
    check_binary(&path).map_err(|text| Error::from_text(ErrorKind::Input, text))?;
    Ok(SuiteChoice::Binary(path.to_string_lossy().into_owned()))
}

fn parse_registry(text: &str) -> Result<Registry, Error> {
    Ok(match SuiteSource::parse(text)? {
        SuiteSource::Registry(name) => Registry::Mirror(name),
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            Registry::Local(absolute_path(&path)?)
        }
    })
}
