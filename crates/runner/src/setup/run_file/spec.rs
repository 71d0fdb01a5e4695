//! Converts a parsed run file into a `RunSpec`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use multibeam_images::repo_list_for_mirror;
use multibeam_model::run::{
    ClusterSpec, Concurrency, DisruptiveSpecs, ImageSource, Limits, NO_TIME_LIMIT, PodSpec,
    RunMode, RunSpec, SpecNames, SpecTimeout, SuiteSpec, TagLimit, TargetSpec,
};
use multibeam_runfile::{Cleanup, Cluster, HumanDuration, Images, Pods, RunFile, Suite};

use super::paths::resolve_path;

/// The run that a run file describes. Relative paths are resolved against `directory`, which is absolute.
pub(super) fn run_spec(file: &RunFile, directory: &Path) -> RunSpec {
    let mut clusters = ClusterTable::default();
    let mut targets = Vec::with_capacity(file.targets.len());
    for target in &file.targets {
        let indices = target.clusters.iter().map(|cluster| clusters.add(cluster, directory));
        targets.push(TargetSpec {
            name: target.name.clone(),
            dir_name: target.dir_name.clone(),
            labels: target.labels.clone(),
            suite: suite_spec(&target.suite, &file.images, directory),
            suite_digest: target.suite.sha256.clone(),
            clusters: indices.collect(),
        });
    }
    RunSpec {
        name: file.name.clone(),
        certified: file.certified,
        mode: file.mode.map(|mode| RunMode {
            name: mode.name().to_owned(),
            cannot_certify: mode.cannot_certify().map(str::to_owned),
        }),
        rerun_of: None,
        fail_fast: file.fail_fast,
        seed: file.seed.map(|seed| i64::try_from(seed).unwrap_or(i64::MAX)),
        targets,
        clusters: clusters.table,
        limits: limits(file),
        matrix_junit: file.results.matrix_junit,
        pods: file.pods.as_ref().map(|pods| pod_spec(pods, directory)),
        disruptive_specs: DisruptiveSpecs::IfFiltered,
        known_failures: Vec::new(),
        has_checked_filters: false,
    }
}

fn absolute_string(directory: &Path, path: &str) -> String {
    resolve_path(directory, path).to_string_lossy().into_owned()
}

fn suite_spec(suite: &Suite, images: &Images, directory: &Path) -> SuiteSpec {
    let defaults = SuiteSpec::default();
    SuiteSpec {
        binary: match suite.binary.as_str() {
            // Default to the path in the official image. Fetching a release's suite replaces it.
            "" => defaults.binary,
            path => absolute_string(directory, path),
        },
        args: suite.args.clone(),
        env: suite.env.clone(),
        working_dir: suite.workdir.as_ref().map(|path| absolute_string(directory, path)),
        focus: suite.focus.clone(),
        skip: suite.skip.clone(),
        label_filter: suite.label_filter.clone(),
        timeout: duration(suite.timeout),
        flake_attempts: suite.flake_attempts.unwrap_or(defaults.flake_attempts),
        // The lists are read later.
        names: SpecNames { parts: suite.spec.clone(), ..SpecNames::default() },
        worker: defaults.worker,
        images: ImageSource {
            repo_list: images.mirror.as_deref().map(repo_list_for_mirror),
            docker_config: images
                .docker_config
                .as_ref()
                .map(|path| absolute_string(directory, path)),
        },
    }
}

/// Fills in the defaults for worker pods. `program` is the `multibeam` binary to copy into them, and `patience` is how
/// long the pods wait for the run to be resumed before they delete themselves.
fn pod_spec(pods: &Pods, directory: &Path) -> PodSpec {
    let default = PodSpec::default();
    let or_default = |value: &Option<String>, default| value.clone().unwrap_or(default);
    PodSpec {
        image: or_default(&pods.image, default.image),
        suite: or_default(&pods.suite, default.suite),
        namespace: pods.namespace.clone(),
        node_selector: pods.node_selector.clone(),
        pull_secrets: pods.pull_secrets.clone(),
        cpu: or_default(&pods.cpu, default.cpu),
        memory: or_default(&pods.memory, default.memory),
        program: pods.program.as_ref().map(|path| absolute_string(directory, path)),
        patience: pods.patience.map_or(default.patience, duration),
        ..default
    }
}

fn limits(file: &RunFile) -> Limits {
    let configured = &file.limits;
    let by_tag = file.concurrency.by_tag.iter();
    let by_tag = by_tag.map(|rule| TagLimit { tag: rule.matches.clone(), at_once: rule.at_once });
    let rules = file.spec_timeouts.by_tag.iter().map(|rule| SpecTimeout {
        tag: Some(rule.matches.clone()),
        limit: rule.timeout.map_or(NO_TIME_LIMIT, duration),
    });
    let default =
        file.spec_timeouts.default.map(|limit| SpecTimeout { tag: None, limit: duration(limit) });
    Limits {
        attempts: configured.attempts,
        lease: duration(configured.lease),
        heartbeat: duration(configured.heartbeat),
        no_worker: duration(configured.no_worker_give_up),
        cluster_unready: duration(configured.cluster_unready_give_up),
        grace: duration(configured.grace),
        spec_timeouts: rules.chain(default).collect(),
        spool: configured.spool_limit.0,
        cleanup: file.cleanup == Cleanup::Auto,
        concurrency: Concurrency {
            per_cluster: file.concurrency.per_cluster,
            adaptive: file.concurrency.adaptive,
            by_tag: by_tag.collect(),
        },
    }
}

fn duration(human: HumanDuration) -> Duration {
    human.0
}

/// The run's clusters, deduplicated by name, in the order of the file. The run file parser ensures that equal names
/// refer to the same cluster.
#[derive(Default)]
struct ClusterTable {
    table: Vec<ClusterSpec>,
    /// Each cluster's index in `table`, by name.
    index_by_name: BTreeMap<String, u32>,
}

impl ClusterTable {
    fn add(&mut self, cluster: &Cluster, directory: &Path) -> u32 {
        if let Some(index) = self.index_by_name.get(&cluster.name) {
            return *index;
        }
        let index =
            u32::try_from(self.table.len()).expect("a run file has a bounded number of clusters");
        self.table.push(ClusterSpec {
            name: cluster.name.clone(),
            kubeconfig: cluster.kubeconfig.as_ref().map(|path| absolute_string(directory, path)),
            context: cluster.context.clone(),
            workers: cluster.workers,
            processes: cluster.processes,
        });
        self.index_by_name.insert(cluster.name.clone(), index);
        index
    }
}

#[cfg(test)]
mod tests;
