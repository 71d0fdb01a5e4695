//! The features that are unavailable for runs on a coordinator service (`--endpoint`). docs/services.md shows
//! the same table.

use multibeam_support::error::Error;
use multibeam_text::HintedText;

/// A feature that services do not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the table below describes each")]
pub enum ServiceLimitation {
    Plugins,
    Snapshot,
    InCluster,
    Shard,
    ClusterOverrides,
    DetachedReportDir,
    DetachedAuditWebhook,
    DetachedOptionChange,
    RetryOptionChange,
    Stop,
    Pods,
    Kubeconfig,
    SuiteRelease,
    Processes,
    Registries,
}

struct LimitationRow {
    limitation: ServiceLimitation,
    name: &'static str,
    /// Whether using the feature is an error. Some settings cause only a warning, so that one configuration works both
    /// with and without `--endpoint`.
    is_refused: bool,
    reason: &'static str,
    hint: &'static str,
}

const fn refused(
    limitation: ServiceLimitation,
    name: &'static str,
    reason: &'static str,
    hint: &'static str,
) -> LimitationRow {
    LimitationRow { limitation, name, is_refused: true, reason, hint }
}

const fn warned(
    limitation: ServiceLimitation,
    name: &'static str,
    reason: &'static str,
    hint: &'static str,
) -> LimitationRow {
    LimitationRow { limitation, name, is_refused: false, reason, hint }
}

const LIMITATIONS: [LimitationRow; 15] = [
    refused(
        ServiceLimitation::Plugins,
        "`plugins` or `--plugin`",
        "plugins need the kubeconfigs",
        "run them where those are, in a run without a suite",
    ),
    refused(
        ServiceLimitation::Snapshot,
        "`--snapshot`",
        "a snapshot needs the kubeconfigs",
        "`multibeam doctor --snapshot DIR` takes one without a run",
    ),
    refused(
        ServiceLimitation::InCluster,
        "`--in-cluster`",
        "a coordinator service has its own workers",
        "start a worker in the cluster",
    ),
    refused(
        ServiceLimitation::Shard,
        "`--shard`",
        "a coordinator service divides a run among all its workers",
        "start more workers",
    ),
    refused(
        ServiceLimitation::ClusterOverrides,
        "`--target` with `--kubeconfig` or `--context`",
        "workers use their own kubeconfigs",
        "name the clusters of workers in the run file",
    ),
    refused(
        ServiceLimitation::DetachedReportDir,
        "`--report-dir` with `--detach`",
        "no process would write to it",
        "leave out `--detach`",
    ),
    refused(
        ServiceLimitation::DetachedAuditWebhook,
        "an address in `coverage.audit` with `--detach`",
        "no process would listen there",
        "leave out `--detach`, or name an audit log",
    ),
    refused(
        ServiceLimitation::DetachedOptionChange,
        "a change of `--notes` or `--confirm-failures` with `--resume --detach`",
        "services keep the options that a run started with",
        "leave out `--detach`",
    ),
    refused(
        ServiceLimitation::RetryOptionChange,
        "a change of `--confirm-specs` or `--confirm-timeout` with `--resume`",
        "the coordinator runs the retries that were set at submission",
        "leave it out",
    ),
    refused(
        ServiceLimitation::Stop,
        "`multibeam stop`",
        "a run on a coordinator service cannot be stopped",
        "`multibeam cancel` ends it permanently",
    ),
    warned(
        ServiceLimitation::Pods,
        "`pods`",
        "the suite runs where the workers are",
        "start a worker in the cluster",
    ),
    warned(
        ServiceLimitation::Kubeconfig,
        "a kubeconfig",
        "workers use their own",
        "set it with `multibeam worker --kubeconfig`",
    ),
    warned(
        ServiceLimitation::SuiteRelease,
        "`suite.release` or `suite.registry`",
        "a worker gets the suite of its cluster's release",
        "leave it out; deploy a site with `images.mirror` or `suite.binary`, or give `multibeam worker` its `--registry` or `--suite`",
    ),
    warned(
        ServiceLimitation::Processes,
        "`--processes`",
        "each worker has its own number",
        "deploy a site with `processes` in its run file, or use `multibeam worker --processes`",
    ),
    warned(
        ServiceLimitation::Registries,
        "`KUBE_TEST_REPO_LIST` or `KUBE_TEST_REPO` in your environment",
        "workers use their own environment",
        "set `images.mirror` in the run file",
    ),
];

impl ServiceLimitation {
    /// The error for a use of the feature.
    pub fn into_error(self) -> Error {
        let LimitationRow { name, reason, hint, .. } = self.row(true);
        Error::input(format!("{name} cannot be used with --endpoint: {reason}")).hint(*hint)
    }

    /// The warning for a setting that has no effect.
    pub fn into_warning(self) -> HintedText {
        let LimitationRow { name, reason, hint, .. } = self.row(false);
        HintedText::new(format!("{name} has no effect with --endpoint, because {reason}"), *hint)
    }

    fn row(self, is_refused: bool) -> &'static LimitationRow {
        let row = &LIMITATIONS[self as usize];
        debug_assert_eq!((row.limitation, row.is_refused), (self, is_refused));
        row
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_shows_the_table() {
        let page = include_str!("../../../../docs/services.md");
        let shown = page.lines().skip_while(|line| !line.starts_with("| setting |")).skip(2);
        let shown: Vec<_> = shown.take_while(|line| line.starts_with('|')).collect();
        let rows = LIMITATIONS.iter().enumerate().map(|(index, row)| {
            let LimitationRow { limitation: limit, name, is_refused, reason, hint } = row;
            assert_eq!(*limit as usize, index, "the rows have the order of the variants");
            let answer = if *is_refused { "refused" } else { "warning" };
            format!("| {name} | {answer} | {reason} | {hint} |")
        });
        assert_eq!(shown.join("\n"), rows.collect::<Vec<_>>().join("\n"));
    }
}
