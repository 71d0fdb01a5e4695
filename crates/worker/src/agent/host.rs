//! Checks a suite's requirements on the worker's host, such as shared libraries and kubectl.

use std::path::{Path, PathBuf};

use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_kubernetes::Finding;
use multibeam_kubernetes::host::SuiteHostCheck;
use multibeam_model::run::SuiteSpec;
use multibeam_text::{HintedText, with_hint};

use super::target::PreparedTarget;

/// Whether the full text of any selected spec contains `text`.
fn any_selected_contains(catalog: &Catalog, text: &str) -> bool {
    let mut selected = (0..).zip(&catalog.specs).filter(|(_, spec)| spec.is_selected());
    selected.any(|(index, _)| catalog.full_text(SpecIndex(index)).contains(text))
}

/// Whether to set `KUBERC=off`, which keeps Kubernetes' suite from reading the user's kuberc. That setting makes
/// kubectl reject `--kuberc`, so it is not used if a selected spec needs the flag.
pub(super) async fn needs_kuberc_off(target: &PreparedTarget) -> bool {
    let PreparedTarget { binary, directory, suite, catalog, .. } = target;
    let host_check = SuiteHostCheck { binary, directory, args: &suite.args, env: &suite.env };
    host_check.reads_personal_kuberc().await && !any_selected_contains(catalog, "kuberc")
}

/// The working directory of the suite's processes. Suites expect to run in the directory of their binary.
pub fn suite_working_dir(suite: &SuiteSpec, binary: &Path) -> PathBuf {
    if let Some(directory) = &suite.working_dir {
        return directory.into();
    }
    let absolute = std::path::absolute(binary).unwrap_or_else(|_| binary.to_owned());
    absolute.parent().unwrap_or(Path::new("/")).to_owned()
}

/// Calls `query` with a checker of this host for a suite that is started from `binary`.
fn with_host_check<T>(
    suite: &SuiteSpec,
    binary: &Path,
    query: impl FnOnce(SuiteHostCheck<'_>) -> T,
) -> T {
    let directory = &suite_working_dir(suite, binary);
    query(SuiteHostCheck { binary, directory, args: &suite.args, env: &suite.env })
}

/// Lists what this host lacks to run a suite, without discovering its specs. `is_kubernetes` is true for Kubernetes'
/// own suite.
pub fn diagnose(suite: &SuiteSpec, is_kubernetes: bool) -> Vec<Finding> {
    with_host_check(suite, Path::new(&suite.binary), |host_check| {
        host_check
            .check_loadable()
            .into_iter()
            .chain(host_check.missing_programs(|_| is_kubernetes))
            .collect()
    })
}

/// A message for each program that this host lacks for the selected specs of Kubernetes' suite.
pub fn missing_programs(suite: &SuiteSpec, binary: &Path, catalog: &Catalog) -> Vec<String> {
    let is_selected = |text: &str| catalog.is_kubernetes() && any_selected_contains(catalog, text);
    let missing =
        with_host_check(suite, binary, |host_check| host_check.missing_programs(is_selected));
    let message = |Finding { what, why, todo, .. }| with_hint(format!("{what}, so {why}"), todo);
    missing.into_iter().map(message).collect()
}

/// An error message with a hint, if this host cannot start a suite because of its dynamic loader or libraries.
pub(super) fn loader_error(suite: &SuiteSpec, binary: &Path) -> Option<HintedText> {
    let Finding { what, todo, .. } =
        with_host_check(suite, binary, |host_check| host_check.check_loadable())?;
    Some(HintedText::new(what, todo))
}
