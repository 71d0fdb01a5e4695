//! Chooses whether `multibeam ginkgo` runs a suite directly or with Multibeam's engine.

use multibeam_ginkgo::argv::given::last_flag_value;
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_support::error::Error;

use crate::binary::binary_contains_string;
use crate::engine_config::is_shard;
use crate::record::requested_results_dir;
use crate::suite::{DRY_RUN_FLAGS, SuiteInvocation};

/// How a test binary runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExecutionMode {
    /// In one process and without an HTML report, because no specs run.
    NoSpecs,
    /// Directly, in one process.
    SingleProcess,
    /// Directly, in several processes.
    Parallel,
    /// With the engine of `multibeam run`, which lists the specs first and records each result on disk. Used when
    /// results are kept, or when the suite tests a cluster.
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
            Ok(Self::NoSpecs)
        } else if requested_results_dir().is_some()
            || last_flag_value(&suite.args, "kubeconfig").is_some_and(|path| !path.is_empty())
            || binary_contains_string(suite.binary, KUBERNETES_SUITE)
        {
            Ok(Self::Engine)
        } else {
            Ok(if suite.processes == 1 { Self::SingleProcess } else { Self::Parallel })
        }
    }
}
