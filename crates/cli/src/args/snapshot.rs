//! Flags for the cluster snapshots (objects, logs, and node journals) that `run` and `doctor` can save.

use clap::Args;
use multibeam_runs::request::options::JournalAccess;

/// Settings for collecting node journals in a cluster snapshot.
#[derive(Args, Clone, Debug, Default)]
pub struct JournalArgs {
    /// With --snapshot: start a privileged pod on each node whose kubelet does not expose its journal. IMAGE needs
    /// `chroot`. Default: the suite's busybox.
    #[arg(long, value_name = "IMAGE", require_equals = true, requires = "snapshot")]
    pub journal_pod: Option<Option<String>>,
}

impl From<&JournalArgs> for JournalAccess {
    fn from(args: &JournalArgs) -> Self {
        args.journal_pod.clone().map_or(Self::KubeletOnly, Self::Pod)
    }
}
