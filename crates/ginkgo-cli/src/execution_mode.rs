//! Chooses how a suite runs.

use multibeam_ginkgo::argv::given::value_of;
use multibeam_runner::Error;
use multibeam_worker::discover::KUBERNETES_SUITE;

use crate::binary::binary_contains_string;
use crate::describe::is_shard;
use crate::record::kept_results_directory;
use crate::suite::{DRY_RUN_FLAGS, SuiteInvocation};

/// How a test binary runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExecutionMode {
    /// In one process and without a page, because it runs no specs.
    Plain,
    Single,
    Parallel,
    /// With discovery and a ledger, for results that are kept, and for clusters.
    Engine,
}

impl ExecutionMode {
    pub(crate) fn choose(suite: &SuiteInvocation<'_>) -> Result<Self, Error> {
        let is_dry_run = suite.has_switch(DRY_RUN_FLAGS);
        if is_dry_run && suite.processes > 1 {
            Err(Error::input("--dry-run works with one process only, as in Ginkgo"))
        } else if is_dry_run && is_shard() {
            Err(Error::input("--dry-run cannot show a shard").hint("`multibeam list --shard` does"))
        } else if is_dry_run || !suite.package.is_ginkgo {
            Ok(Self::Plain)
        } else if kept_results_directory().is_some()
            || value_of(&suite.args, "kubeconfig").is_some_and(|path| !path.is_empty())
            || binary_contains_string(suite.binary, KUBERNETES_SUITE)
        {
            Ok(Self::Engine)
        } else {
            Ok(if suite.processes == 1 { Self::Single } else { Self::Parallel })
        }
    }
}
