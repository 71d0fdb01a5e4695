//! Lets a resumed run reach its clusters through other kubeconfigs, as after a new login. A kubeconfig is accepted for
//! a cluster if it leads to the UID that the run has recorded.

use std::path::PathBuf;

use multibeam_kubernetes::{Cluster, Timeouts};
use multibeam_model::run::ClusterSpec;
use multibeam_model::tested_clusters::TestedClusters;
use multibeam_run_dir::RunDirOwner;
use multibeam_runs::fetch::submitted_spec;
use multibeam_runs::request::kubeconfigs::{NewKubeconfig, NewKubeconfigs};
use multibeam_runs::stored::OfflineLedger;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;

use crate::setup::run_file::clusters::{ChosenCluster, ClusterSelection, resolve_cluster_flags};
use crate::setup::suites::selection::targets::kubeconfig_path;

/// Where a resume looks for new kubeconfigs.
#[derive(Debug)]
pub(super) enum KubeconfigSource {
    /// `--kubeconfig` or `--context` differ from the original ones. They must lead to clusters of the run.
    Flags(ClusterSelection),
    /// The run has taken kubectl's kubeconfig, and `KUBECONFIG` may name another file by now.
    Environment,
}

/// Adds the kubeconfigs from `source` that lead to clusters of the run.
pub(super) async fn update_kubeconfigs(
    kubeconfigs: &mut NewKubeconfigs,
    source: KubeconfigSource,
    dir_lock: &RunDirOwner,
    notices: &Notices,
) -> Result<(), Error> {
    let is_required = matches!(source, KubeconfigSource::Flags(_));
    let selection = match source {
        KubeconfigSource::Flags(selection) => selection,
        KubeconfigSource::Environment => ClusterSelection::default(),
    };
    let update = async {
        let (mut clusters, tested) = read_clusters(dir_lock, notices).await?;
        kubeconfigs.apply(&mut clusters);
        for candidates in candidates(&selection, &clusters)? {
            let (name, chosen) = match match_first(candidates, &clusters, &tested, notices).await {
                Err(_) if !is_required => continue,
                found => found?,
            };
            let new = NewKubeconfig {
                kubeconfig: kubeconfig_path(&chosen, None)?,
                context: chosen.context,
            };
            if !clusters.iter().any(|cluster| is_used_by(cluster, &new.kubeconfig, &new.context)) {
                notices.info(format_args!("cluster {name} is now reached with {}", new.kubeconfig));
                kubeconfigs.0.insert(name, new);
            }
        }
        Ok::<_, Error>(())
    };
    match update.await {
        Err(error) if !is_required => tracing::debug!(%error, "the run keeps its kubeconfigs"),
        Err(error) if error.kind() == ErrorKind::Input => {
            let flag = if selection.kubeconfig.is_empty() { "--context" } else { "--kubeconfig" };
            let message = format!("{flag} cannot change a run that has already started");
            return Err(Error::input(message).hint(format!(
                "it can only give new credentials for the same cluster, but {error}"
            )));
        }
        result => result?,
    }
    Ok(())
}

/// The clusters of a run as it was submitted, and the identities that they have had.
async fn read_clusters(
    dir_lock: &RunDirOwner,
    notices: &Notices,
) -> Result<(Vec<ClusterSpec>, TestedClusters), Error> {
    let ledger = OfflineLedger::open_with_lock(dir_lock, notices).await?;
    let spec = submitted_spec(&ledger.results, &ledger.record.run.0).await;
    let tested = ledger.tested_clusters();
    ledger.close().await;
    Ok((spec?.clusters, tested?))
}

/// Lists of contexts, of which each must have one that leads to a cluster of the run. Without `--context`, a
/// kubeconfig may have the run's contexts under their old names, or one of them as its current context.
fn candidates(
    selection: &ClusterSelection,
    clusters: &[ClusterSpec],
) -> Result<Vec<Vec<ChosenCluster>>, Error> {
    if !selection.context.is_empty() {
        // Without `--kubeconfig`, the contexts may be in the file that the run has used so far.
        let in_own_file = |cluster: &ClusterSpec| {
            if !selection.kubeconfig.is_empty() {
                return None;
            }
            let kubeconfig = vec![cluster.kubeconfig.as_ref()?.into()];
            resolve_cluster_flags(&ClusterSelection { kubeconfig, ..selection.clone() }).ok()
        };
        let chosen = resolve_cluster_flags(selection)
            .or_else(|error| clusters.iter().find_map(in_own_file).ok_or(error));
        return Ok(chosen?.into_iter().map(|chosen| vec![chosen]).collect::<Vec<_>>());
    }
    let files: Vec<Option<&PathBuf>> = if selection.kubeconfig.is_empty() {
        vec![None]
    } else {
        selection.kubeconfig.iter().map(Some).collect()
    };
    let mut contexts: Vec<_> =
        clusters.iter().filter_map(|cluster| cluster.context.as_ref()).collect();
    contexts.sort();
    contexts.dedup();
    let mut candidates = Vec::new();
    for file in files {
        let resolve = |context: Option<&String>| {
            let kubeconfig = file.into_iter().cloned().collect();
            let context = context.into_iter().cloned().collect();
            resolve_cluster_flags(&ClusterSelection { kubeconfig, context })
        };
        let named: Vec<_> =
            contexts.iter().filter_map(|context| resolve(Some(context)).ok()).collect();
        if named.is_empty() {
            candidates.push(resolve(None)?);
        }
        candidates.extend(
            named.into_iter().map(|named| [named, resolve(None).unwrap_or_default()].concat()),
        );
    }
    Ok(candidates)
}

/// Finds the first of the `candidates` that leads to a cluster of the run, and the name of that cluster.
async fn match_first(
    mut candidates: Vec<ChosenCluster>,
    clusters: &[ClusterSpec],
    tested: &TestedClusters,
    notices: &Notices,
) -> Result<(String, ChosenCluster), Error> {
    candidates.dedup();
    let mut first_error = None;
    for chosen in candidates {
        let path = kubeconfig_path(&chosen, None)?;
        let access = chosen.connection_settings();
        if let Some(cluster) =
            clusters.iter().find(|cluster| is_used_by(cluster, &path, &chosen.context))
        {
            return Ok((cluster.name.clone(), chosen));
        } else if tested.iter().next().is_none() {
            return Err(Error::input("the run has no record of its clusters' UIDs"));
        }
        let identify =
            async { Cluster::open(&access, Timeouts::default()).await?.identify().await };
        let identity =
            notices.with_progress(&format!("asking {} for its UID", chosen.name), identify).await;
        let cluster = identity.or_fail(ErrorKind::Environment).and_then(|identity| {
            let known = tested.iter().find(|known| known.identity.uid == identity.uid);
            known.and_then(|known| clusters.get(known.cluster.0 as usize)).ok_or_else(|| {
                Error::input(format!(
                    "the context `{}` of {path} leads to another one",
                    chosen.context
                ))
            })
        });
        match cluster {
            Ok(cluster) => return Ok((cluster.name.clone(), chosen)),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.unwrap_or_else(|| Error::input("it has no context")))
}

fn is_used_by(cluster: &ClusterSpec, kubeconfig: &str, context: &str) -> bool {
    cluster.kubeconfig.as_deref() == Some(kubeconfig) && cluster.context.as_deref() == Some(context)
}
