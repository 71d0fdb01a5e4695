//! What a run on services cannot do. docs/services-limits.md shows this table.

use crate::support::error::Error;

/// Something that a user can ask for, and services cannot give.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    Plugins,
    Snapshot,
    InCluster,
    Shard,
    OtherClusters,
    DetachedReports,
    DetachedAudit,
    DetachedChange,
    OtherTries,
    Stop,
    Pods,
    Kubeconfig,
    Release,
    Processes,
    Registries,
}

struct Row {
    limit: Limit,
    name: &'static str,
    /// Otherwise the user is warned, because the same settings may serve runs without services.
    is_refused: bool,
    why: &'static str,
    hint: &'static str,
}

const fn refused(limit: Limit, name: &'static str, why: &'static str, hint: &'static str) -> Row {
    Row { limit, name, is_refused: true, why, hint }
}

const fn warned(limit: Limit, name: &'static str, why: &'static str, hint: &'static str) -> Row {
    Row { limit, name, is_refused: false, why, hint }
}

const TABLE: [Row; 15] = [
    refused(
        Limit::Plugins,
        "`plugins` or `--plugin`",
        "plugins need the kubeconfigs",
        "run them where those are, in a run without a suite",
    ),
    refused(
        Limit::Snapshot,
        "`--snapshot`",
        "a snapshot needs the kubeconfigs",
        "`multibeam doctor --snapshot DIR` takes one without a run",
    ),
    refused(
        Limit::InCluster,
        "`--in-cluster`",
        "a coordinator service has its own workers",
        "start a worker in the cluster",
    ),
    refused(
        Limit::Shard,
        "`--shard`",
        "a coordinator service divides a run among all its workers",
        "start more workers",
    ),
    refused(
        Limit::OtherClusters,
        "`--target` with `--kubeconfig` or `--context`",
        "workers use their own kubeconfigs",
        "name the clusters of workers in the run file",
    ),
    refused(
        Limit::DetachedReports,
        "`--report-dir` with `--detach`",
        "no process would write to it",
        "leave out `--detach`",
    ),
    refused(
        Limit::DetachedAudit,
        "an address in `coverage.audit` with `--detach`",
        "no process would listen there",
        "leave out `--detach`, or name an audit log",
    ),
    refused(
        Limit::DetachedChange,
        "a change of `--notes` or `--confirm-failures` with `--resume --detach`",
        "services keep the options that a run started with",
        "leave out `--detach`",
    ),
    refused(
        Limit::OtherTries,
        "a change of `--confirm-specs` or `--confirm-timeout` with `--resume`",
        "the coordinator runs the retries that were set at submission",
        "leave it out",
    ),
    refused(
        Limit::Stop,
        "`multibeam stop`",
        "a run on a coordinator service cannot be stopped",
        "`multibeam cancel` ends it permanently",
    ),
    warned(
        Limit::Pods,
        "`pods`",
        "the suite runs where the workers are",
        "start a worker in the cluster",
    ),
    warned(
        Limit::Kubeconfig,
        "a kubeconfig",
        "workers use their own",
        "set it with `multibeam worker --kubeconfig`",
    ),
    warned(
        Limit::Release,
        "`suite.release` or `suite.registry`",
        "a worker gets the suite of its cluster's release",
        "leave it out; `multibeam worker` has `--suite` and `--registry`",
    ),
    warned(
        Limit::Processes,
        "`--processes`",
        "each worker has its own number",
        "set it with `multibeam worker --processes`",
    ),
    warned(
        Limit::Registries,
        "`KUBE_TEST_REPO_LIST` or `KUBE_TEST_REPO` in your environment",
        "workers use their own environment",
        "set `images.mirror` in the run file",
    ),
];

impl Limit {
    pub(crate) fn refusal(self) -> Error {
        let Row { name, why, hint, .. } = self.row(true);
        Error::input(format!("{name} cannot be used with --endpoint: {why}")).hint(*hint)
    }

    pub(crate) fn warning(self) -> String {
        let Row { name, why, hint, .. } = self.row(false);
        format!("{name} has no effect with --endpoint, because {why} (hint: {hint})")
    }

    fn row(self, is_refused: bool) -> &'static Row {
        let row = &TABLE[self as usize];
        debug_assert_eq!((row.limit, row.is_refused), (self, is_refused));
        row
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_shows_the_table() {
        let page = include_str!("../../../../docs/services-limits.md");
        let shown = page.lines().skip_while(|line| !line.starts_with("|---")).skip(1);
        let shown: Vec<_> = shown.take_while(|line| line.starts_with('|')).collect();
        let rows = TABLE.iter().enumerate().map(|(index, row)| {
            let Row { limit, name, is_refused, why, hint } = row;
            assert_eq!(*limit as usize, index, "the rows have the order of the variants");
            let answer = if *is_refused { "refused" } else { "warning" };
            format!("| {name} | {answer} | {why} | {hint} |")
        });
        assert_eq!(shown.join("\n"), rows.collect::<Vec<_>>().join("\n"));
    }
}
