//! Records each target's context for the test history. The context consists of cluster versions and components, and the
//! reasons for skipped specs.

use futures::future::join_all;
use multibeam_kubernetes::components;
use multibeam_model::run::{ClusterSpec, PodSpec, RunSpec};
use multibeam_run_format::context::{ClusterFacts, TargetContext};
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::files::write_target_context;
use multibeam_support::error::Error;

use crate::setup::run_file::clusters::open_cluster;
use crate::setup::run_file::load::LoadedRunFile;

/// The context of each target, with the name of its directory.
#[derive(Debug, Default)]
pub(super) struct TargetContexts(Vec<(String, TargetContext)>);

impl TargetContexts {
    /// Collects facts from the clusters that have a kubeconfig on this host.
    pub(super) async fn read(spec: &RunSpec, file: Option<&LoadedRunFile>) -> Self {
        let clusters = join_all(spec.clusters.iter().map(read_facts)).await;
        let defaults = PodSpec::default();
        let contexts = spec.targets.iter().map(|target| {
            let skips = file
                .and_then(|file| file.skip_reasons.get(&target.name))
                .cloned()
                .unwrap_or_default();
            let mut context = TargetContext::new(skips);
            context.has_official_suite = match &spec.pods {
                Some(pods) => (&pods.image, &pods.suite) == (&defaults.image, &defaults.suite),
                None => file.is_some_and(|file| file.official_suite_targets.contains(&target.name)),
            };
            let target_facts =
                target.clusters.iter().filter_map(|index| clusters.get(*index as usize));
            target_facts.flatten().for_each(|facts| context.add_cluster(facts.clone()));
            (target.dir_name.clone(), context)
        });
        Self(contexts.collect())
    }

    pub(super) fn save(&self, run: &RunDirectory) -> Result<(), Error> {
        self.0
            .iter()
            .try_for_each(|(dir, context)| write_target_context(&run.path().join(dir), context))
    }
}

async fn read_facts(cluster: &ClusterSpec) -> Option<ClusterFacts> {
    cluster.kubeconfig.as_ref()?;
    Some(components::read_component_facts(&open_cluster(cluster).await.ok()?).await)
}
