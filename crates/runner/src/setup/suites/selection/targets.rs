//! Forms the targets of a run without a run file, from the clusters that its flags name.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_kubernetes::Identity;
use multibeam_runfile::{MAX_RUN_OR_CLUSTER_NAME, is_target_name};
use multibeam_runs::grpc::clusters::site_clusters;
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use multibeam_text::version::ClusterVersion;
use multibeam_text::with_hint;
use serde::Serialize;

use super::given::{Given, SuiteChoice};
use crate::setup::run_file::clusters::{
    ChosenCluster, announce_current_context, current_cluster_name, require_lasting_kubeconfig,
    resolve_cluster_flags,
};
use crate::setup::suites::release_choice::{identify_clusters, require_release};

/// The name of the cluster entry of a suite that needs no cluster.
const NO_CLUSTER: &str = "local";

/// An entry of the run file's `targets`.
#[derive(Debug, Serialize)]
pub(super) struct TargetEntry {
    pub(super) name: String,
    pub(super) clusters: Vec<ClusterEntry>,
}

/// An entry of a target's `clusters`, and the version that the cluster reported.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct ClusterEntry {
    pub(super) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kubeconfig: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) context: Option<String>,
    #[serde(skip)]
    pub(super) version: Option<ClusterVersion>,
}

impl ClusterEntry {
    /// Stands in for the cluster of a suite that needs none.
    pub(super) fn placeholder() -> Self {
        Self { name: NO_CLUSTER.to_owned(), ..Self::default() }
    }

    pub(super) fn is_placeholder(&self) -> bool {
        self.name == NO_CLUSTER && self.kubeconfig.is_none()
    }
}

/// The clusters that the flags name, or else those of the site or of kubectl's current context. `location` is where the
/// run is about to start, if it is, and `saved_as` the path of its run file.
pub(super) async fn find_clusters(
    given: &Given,
    location: Option<&Location>,
    saved_as: Option<&Path>,
    notices: &Notices,
) -> Result<Vec<ClusterEntry>, Error> {
    if !given.names_clusters() {
        if let Some(location) = location
            && let Some(clusters) = clusters_of_site(location, notices).await?
        {
            return Ok(clusters);
        }
        let is_on_services = location.is_some_and(|location| location.endpoint.is_some());
        announce_current_context(is_on_services, notices)?;
    }
    let chosen = resolve_cluster_flags(&given.clusters)?;
    let access: Vec<_> = chosen.iter().map(ChosenCluster::connection_settings).collect();
    let identities = identify_clusters(&access, notices).await?;
    let mut names_by_uid = BTreeMap::new();
    let mut clusters = Vec::new();
    for (cluster, (Identity { uid, .. }, version)) in chosen.into_iter().zip(identities) {
        if let Some(other) = names_by_uid.insert(uid, cluster.name.clone()) {
            return Err(Error::input(format!(
                "expected different clusters, but {other} and {} are the same one",
                cluster.name
            )));
        }
        if given.suite.is_none() {
            require_release(&cluster.name, &version)?;
        }
        clusters.push(ClusterEntry {
            kubeconfig: Some(kubeconfig_path(&cluster, saved_as)?),
            context: Some(cluster.context),
            name: cluster.name,
            version: Some(version),
        });
    }
    Ok(clusters)
}

/// The clusters that have workers, if the run goes to a site that has no worker for kubectl's current context. That
/// context is usually the cluster of the services.
async fn clusters_of_site(
    location: &Location,
    notices: &Notices,
) -> Result<Option<Vec<ClusterEntry>>, Error> {
    let Some(clusters) = site_clusters(location, notices).await? else { return Ok(None) };
    if current_cluster_name()?.is_some_and(|current| clusters.contains(&current)) {
        return Ok(None);
    }
    Ok(Some(clusters.into_iter().map(|name| ClusterEntry { name, ..Default::default() }).collect()))
}

/// Groups the clusters into targets. Clusters with the same version share a target.
pub(super) fn group_into_targets(given: &Given, clusters: &[ClusterEntry]) -> Vec<TargetEntry> {
    let mut by_name: BTreeMap<String, Vec<ClusterEntry>> = BTreeMap::new();
    for cluster in clusters {
        let name = match (&cluster.version, &given.suite) {
            (Some(version), _) => version.to_string(),
            (None, Some(SuiteChoice::Release(name))) => name.clone(),
            (None, Some(SuiteChoice::Binary(path))) => target_name_for_binary(path),
            (None, None) => cluster.name.clone(),
        };
        by_name.entry(name).or_default().push(cluster.clone());
    }
    let mut targets: Vec<_> =
        by_name.into_iter().map(|(name, clusters)| TargetEntry { name, clusters }).collect();
    if let ([only], Some(name)) = (&mut targets[..], &given.name) {
        only.name.clone_from(name);
    }
    targets
}

/// A note for the user if two clusters have versions that differ only in the vendor's build. It explains why each
/// cluster runs all specs, and how to divide the specs between them instead.
pub(super) fn note_on_differing_builds(
    clusters: &[ClusterEntry],
    is_certified: bool,
) -> Option<String> {
    let versions =
        || clusters.iter().filter_map(|cluster| Some((&cluster.name, cluster.version.as_ref()?)));
    let mut pairs = versions().flat_map(|first| versions().map(move |second| (first, second)));
    let ((first, first_version), (second, second_version)) =
        pairs.find(|((_, first_version), (_, second_version))| {
            first_version.is_other_build_of(second_version)
        })?;
    let hint = if is_certified {
        "a certificate is for one build; without `certified`, clusters in one target of a run file share the specs"
    } else {
        "to share the specs, write a run file with --save, and list the clusters in one target"
    };
    Some(with_hint(
        format!(
            "{first} and {second} are separate targets and each runs all specs, because their builds differ: \
                 {first_version} and {second_version}"
        ),
        hint,
    ))
}

/// The name of a target that runs a binary: `./e2e/my.test` is `my`.
pub(crate) fn target_name_for_binary(path: &str) -> String {
    let file = path.rsplit('/').next().unwrap_or_default();
    let stem = file.strip_suffix(".test").unwrap_or(file);
    let sanitize =
        |c: char| if c.is_ascii_alphanumeric() || c == '-' || c == '_' { c } else { '-' };
    let name: String = stem.chars().map(sanitize).take(MAX_RUN_OR_CLUSTER_NAME).collect();
    match name.trim_matches(['-', '_']) {
        "" => "suite".to_owned(),
        name if is_target_name(name) => name.to_owned(),
        // The name is reserved for a file or directory in a run's results.
        name => format!("{name}-suite"),
    }
}

/// The path of a kubeconfig, for writing into a run file.
pub(crate) fn kubeconfig_path(
    cluster: &ChosenCluster,
    run_file_path: Option<&Path>,
) -> Result<String, Error> {
    let Some(path) = &cluster.kubeconfig else {
        let message =
            format!("the context {} is spread over several files in $KUBECONFIG", cluster.context);
        return Err(Error::input(message).hint(
            "merge them with `kubectl config view --flatten > kubeconfig`, then use --kubeconfig kubeconfig",
        ));
    };
    let Some(run_file_path) = run_file_path else { return Ok(path.to_string_lossy().into_owned()) };
    require_lasting_kubeconfig(path, "--save")?;
    Ok(path_for_run_file(path, run_file_path))
}

/// An absolute path as it is written into a run file: relative, if it is below that file's directory.
pub(super) fn path_for_run_file(path: &Path, run_file_path: &Path) -> String {
    let run_file_path = std::path::absolute(run_file_path).ok();
    let directory = run_file_path.as_deref().and_then(Path::parent);
    match directory.and_then(|directory| path.strip_prefix(directory).ok()) {
        Some(name) => format!("./{}", name.display()),
        None => path.to_string_lossy().into_owned(),
    }
}
