//! Resolves `--kubeconfig` and `--context` to clusters, and gives them names that are valid in a run file.

use std::collections::BTreeSet;
use std::error::Error as StdError;
use std::path::{Path, PathBuf};

use multibeam_kubernetes::kubeconfig::{ResolvedContext, resolve_context};
use multibeam_kubernetes::{Cluster, ClusterAccess, ClusterError, Timeouts};
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_runfile::MAX_RUN_OR_CLUSTER_NAME;
use multibeam_support::error::Error;
use multibeam_support::files::resolve_regular_file;
use multibeam_support::notice::Notices;

use super::load::LoadedRunFile;

/// The values of `--kubeconfig` and `--context`. If both are empty, the current context of the default kubeconfig is
/// used.
#[derive(Clone, Debug, Default)]
pub struct ClusterSelection {
    /// A kubeconfig for each cluster, or one for all.
    pub kubeconfig: Vec<PathBuf>,
    /// A context for each cluster, or one for all.
    pub context: Vec<String>,
}

/// A cluster that the user has chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ChosenCluster {
    /// The name of the cluster, unique among the chosen ones.
    pub name: String,
    /// The absolute path of the kubeconfig. `None` if the context's definition is split across several files in
    /// `$KUBECONFIG`.
    pub kubeconfig: Option<PathBuf>,
    /// The context in the kubeconfig.
    pub context: String,
}

impl ChosenCluster {
    /// The settings for connecting to the cluster.
    pub(crate) fn connection_settings(&self) -> ClusterAccess {
        ClusterAccess {
            cluster: self.name.clone(),
            kubeconfig: self.kubeconfig.clone(),
            context: Some(self.context.clone()),
        }
    }
}

/// A kubeconfig and a context as the user gave them.
type KubeconfigAndContext<'a> = (Option<&'a Path>, Option<&'a str>);

/// The connection settings for the clusters in the run file, or else for those in the flags.
///
/// # Errors
/// As `resolve_cluster_flags`, and if a cluster of the run file is only a name. That does not mean kubectl's cluster.
pub fn connection_settings(
    run_file: Option<&LoadedRunFile>,
    args: &ClusterSelection,
) -> Result<Vec<ClusterAccess>, Error> {
    let Some(run_file) = run_file else {
        return Ok(resolve_cluster_flags(args)?
            .iter()
            .map(ChosenCluster::connection_settings)
            .collect());
    };
    let clusters = &run_file.run.clusters;
    if let Some(ClusterSpec { name, .. }) =
        clusters.iter().find(|cluster| cluster.kubeconfig.is_none() && cluster.context.is_none())
    {
        return Err(Error::input(format!(
            "expected a kubeconfig for the cluster {name} in {}",
            run_file.name
        ))
        .hint("add one, or name the cluster with --kubeconfig or --context in place of -f"));
    }
    Ok(clusters.iter().map(ClusterAccess::from).collect())
}

/// Connects to a cluster with the default timeouts, which allow for an interactive login.
pub(crate) async fn open_cluster(cluster: &ClusterSpec) -> Result<Cluster, ClusterError> {
    Cluster::open(&ClusterAccess::from(cluster), Timeouts::default()).await
}

/// Formats an error without its cluster name prefix, for output that already shows the name.
pub fn strip_cluster_prefix(error: &dyn StdError, cluster: &str) -> String {
    let text = error.to_string();
    text.strip_prefix(&format!("cluster `{cluster}`: ")).unwrap_or(&text).to_owned()
}

/// The clusters that the flags name: one for each kubeconfig or context, or by default the current context's cluster.
/// No cluster is contacted.
///
/// # Errors
/// If a kubeconfig cannot be used, or two of them lead to the same cluster.
pub(crate) fn resolve_cluster_flags(args: &ClusterSelection) -> Result<Vec<ChosenCluster>, Error> {
    let entries = pair_flags(args)?
        .into_iter()
        .map(look_up_context)
        .collect::<Result<Vec<ResolvedContext>, _>>()?;
    for (index, entry) in entries.iter().enumerate() {
        if let Some(other) = entries[..index].iter().find(|other| other.server == entry.server) {
            return Err(Error::input(format!(
                "expected different clusters, but the contexts `{}` and `{}` point to the same API server, {}",
                other.context, entry.context, entry.server
            )));
        }
    }
    let named = unique_names(&entries).into_iter().zip(entries);
    let chosen = named.map(|(name, ResolvedContext { files, context, server, .. })| {
        // `$KUBECONFIG` may list several files. Look for a single file that defines the whole context.
        let kubeconfig = files.iter().find(|file| {
            files.len() == 1
                || look_up_context((Some(file), Some(&context)))
                    .is_ok_and(|alone| alone.server == server)
        });
        let kubeconfig = kubeconfig.cloned();
        ChosenCluster { name, kubeconfig, context }
    });
    Ok(chosen.collect())
}

/// The name of the cluster of kubectl's current context; `None` if there is no kubeconfig, or no such context.
///
/// # Errors
/// If the kubeconfig cannot be used.
pub(crate) fn current_cluster_name() -> Result<Option<String>, Error> {
    match resolve_context(&ClusterAccess {
        cluster: String::new(),
        kubeconfig: None,
        context: None,
    }) {
        Ok(current) => Ok(Some(sanitize_name(&current.cluster))),
        Err(ClusterError::NoKubeconfig { .. } | ClusterError::NoCurrentContext { .. }) => Ok(None),
        Err(error) => Err(Error::input(strip_cluster_prefix(&error, ""))),
    }
}

/// Writes down the current context of each kubeconfig, so that `kubectl config use-context` cannot send a resume or a
/// rerun to another cluster. Later checks report a kubeconfig that cannot be used.
pub(crate) fn pin_contexts(spec: &mut RunSpec) {
    for cluster in spec.clusters.iter_mut().filter(|cluster| cluster.kubeconfig.is_some()) {
        if let Ok(resolved) = resolve_context(&ClusterAccess::from(&*cluster)) {
            cluster.context = Some(resolved.context);
        }
    }
}

/// Fails if another process could not read a kubeconfig again, as after `--kubeconfig <(…)`. `reader` says what needs that.
///
/// # Errors
/// If it is a pipe, or a file that is only known by a descriptor of this process.
pub fn require_lasting_kubeconfig(path: &Path, reader: &str) -> Result<(), Error> {
    if path.exists()
        && !path.is_dir()
        && path != Path::new("/dev/null")
        && resolve_regular_file(path).is_none()
    {
        return Err(Error::input(format!(
            "{reader} cannot use the kubeconfig {}, because that is a pipe or a stream",
            path.display()
        ))
        .hint("another process has to read it later, so save it as a file"));
    }
    Ok(())
}

/// Like [`require_lasting_kubeconfig`], for the files in `$KUBECONFIG`.
///
/// # Errors
/// If one of them is a pipe.
pub fn require_lasting_default_kubeconfig(reader: &str) -> Result<(), Error> {
    let listed = std::env::var_os("KUBECONFIG").unwrap_or_default();
    std::env::split_paths(&listed).try_for_each(|path| require_lasting_kubeconfig(&path, reader))
}

/// Tells the user which cluster is used by default. On services, the context only names the workers, whose server may
/// be another one.
pub(crate) fn announce_current_context(
    is_on_services: bool,
    notices: &Notices,
) -> Result<(), Error> {
    let ResolvedContext { context, server, .. } = look_up_context((None, None))?;
    let used = if is_on_services {
        format!("the workers that are named after kubectl's current context {context}")
    } else {
        format!("kubectl's current context {context} ({server})")
    };
    notices.info(format_args!("using {used}, because no cluster was named"));
    Ok(())
}

/// Tells the user where `KUBECONFIG` leads, if suites on this host inherit it because their cluster has no kubeconfig.
pub(crate) fn announce_inherited_context(spec: &RunSpec, notices: &Notices) {
    let is_set = std::env::var_os("KUBECONFIG").is_some_and(|value| !value.is_empty());
    let inheriting = spec.clusters.iter().filter(|cluster| is_set && cluster.kubeconfig.is_none());
    let names: Vec<_> = inheriting.map(|cluster| cluster.name.as_str()).collect();
    if !names.is_empty()
        && let Ok(ResolvedContext { context, server, .. }) = look_up_context((None, None))
    {
        notices.info(format_args!(
            "the suite inherits KUBECONFIG, with the context {context} ({server}), because the run file has no kubeconfig for {}",
            names.join(", ")
        ));
    }
}

fn pair_flags(args: &ClusterSelection) -> Result<Vec<KubeconfigAndContext<'_>>, Error> {
    let files: Vec<&Path> = args.kubeconfig.iter().map(PathBuf::as_path).collect();
    let contexts: Vec<&str> = args.context.iter().map(String::as_str).collect();
    Ok(match (files.as_slice(), contexts.as_slice()) {
        ([], []) => vec![(None, None)],
        (files, []) => files.iter().map(|file| (Some(*file), None)).collect(),
        ([], contexts) => contexts.iter().map(|context| (None, Some(*context))).collect(),
        ([file], contexts) => contexts.iter().map(|name| (Some(*file), Some(*name))).collect(),
        (files, [context]) => files.iter().map(|file| (Some(*file), Some(*context))).collect(),
        (files, contexts) if files.len() == contexts.len() => {
            files.iter().zip(contexts).map(|(file, name)| (Some(*file), Some(*name))).collect()
        }
        (files, contexts) => {
            let files = files.len();
            let context_count = contexts.len();
            let message = format!(
                "expected a context for each of the {files} kubeconfigs, got {context_count}"
            );
            let hint = "the first context belongs to the first kubeconfig, and so on";
            return Err(Error::input(message).hint(hint));
        }
    })
}

fn look_up_context(
    (kubeconfig, context): KubeconfigAndContext<'_>,
) -> Result<ResolvedContext, Error> {
    let access = ClusterAccess {
        // The cluster gets its name later.
        cluster: String::new(),
        kubeconfig: kubeconfig.map(Path::to_owned),
        context: context.map(str::to_owned),
    };
    resolve_context(&access).map_err(|error| Error::input(strip_cluster_prefix(&error, "")))
}

/// Picks a unique name for each cluster. Tries the cluster names in the kubeconfigs, then the file names, then the
/// context names. Cluster names often collide, because kubeadm calls every cluster `kubernetes`.
fn unique_names(entries: &[ResolvedContext]) -> Vec<String> {
    let by_cluster: Vec<String> =
        entries.iter().map(|entry| sanitize_name(&entry.cluster)).collect();
    let file_name = |entry: &ResolvedContext| {
        let stem = entry.files.first().and_then(|file| file.file_stem());
        sanitize_name(&stem.map(|stem| stem.to_string_lossy()).unwrap_or_default())
    };
    let by_file = entries.iter().map(file_name).collect();
    let by_context = entries.iter().map(|entry| sanitize_name(&entry.context)).collect();
    let candidates = [by_cluster.clone(), by_file, by_context];
    let are_unique =
        |names: &Vec<String>| names.iter().collect::<BTreeSet<_>>().len() == names.len();
    candidates.into_iter().find(are_unique).unwrap_or_else(|| number_duplicates(by_cluster))
}

/// Gives equal names a number: `kubernetes`, `kubernetes-2`.
fn number_duplicates(names: Vec<String>) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let make_unique = |name: String| {
        let numbered_names = (2_u32..).map(|number| {
            let suffix = format!("-{number}");
            format!("{}{suffix}", &name[..name.len().min(MAX_RUN_OR_CLUSTER_NAME - suffix.len())])
        });
        let mut candidates = std::iter::once(name.clone()).chain(numbered_names);
        candidates.find(|name| taken.insert(name.clone())).unwrap_or(name)
    };
    names.into_iter().map(make_unique).collect()
}

/// Converts `text` to a cluster name that is valid in a run file. For an ARN such as
/// `arn:aws:eks:eu-west-1:1234:cluster/east`, only the last segment is used.
fn sanitize_name(text: &str) -> String {
    let last_segment = text.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    let name: String = last_segment.chars().map(|c| if is_allowed(c) { c } else { '-' }).collect();
    let is_punctuation = |c: char| !c.is_ascii_alphanumeric();
    let name = name.trim_matches(is_punctuation);
    let name = name[..name.len().min(MAX_RUN_OR_CLUSTER_NAME)].trim_end_matches(is_punctuation);
    if name.is_empty() { "cluster".to_owned() } else { name.to_owned() }
}

#[cfg(test)]
mod tests;
