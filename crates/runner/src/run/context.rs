//! Records what the targets of a new run run on, and why they leave specs out, for the history of tests.

use futures::future::join_all;
use multibeam_kubernetes::makeup;
use multibeam_model::run::{ClusterSpec, PodSpec, RunSpec};
use multibeam_results::context::{Context, Facts};
use multibeam_results::layout::RunDirectory;

use crate::results::runs::files::write_context;
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::run_file::load::Loaded;
use crate::support::error::Error;

/// The context of each target, with the name of its directory.
#[derive(Debug, Default)]
pub(super) struct Contexts(Vec<(String, Context)>);

impl Contexts {
    /// Asks the clusters that have a kubeconfig on this host.
    pub(super) async fn read(spec: &RunSpec, file: Option<&Loaded>) -> Self {
        let clusters = join_all(spec.clusters.iter().map(facts)).await;
        let usual = PodSpec::default();
        let contexts = spec.targets.iter().map(|target| {
            let skips =
                file.and_then(|file| file.skips.get(&target.name)).cloned().unwrap_or_default();
            let mut context = Context::new(skips);
            context.has_official_suite = match &spec.pods {
                Some(pods) => (&pods.image, &pods.suite) == (&usual.image, &usual.suite),
                None => file.is_some_and(|file| file.official_suites.contains(&target.name)),
            };
            let own = target.clusters.iter().filter_map(|index| clusters.get(*index as usize));
            own.flatten().for_each(|facts| context.add_cluster(facts.clone()));
            (target.dir_name.clone(), context)
        });
        Self(contexts.collect())
    }

    pub(super) fn save(&self, run: &RunDirectory) -> Result<(), Error> {
        self.0.iter().try_for_each(|(dir, context)| write_context(&run.path().join(dir), context))
    }
}

async fn facts(cluster: &ClusterSpec) -> Option<Facts> {
    cluster.kubeconfig.as_ref()?;
    Some(makeup::read(&open_cluster(cluster).await.ok()?).await)
}
