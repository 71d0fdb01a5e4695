//! Clusters that are named by flags, with the names that they would have in a run file.

use std::collections::BTreeSet;
use std::error::Error as StdError;
use std::path::{Path, PathBuf};

use multibeam_kubernetes::kubeconfig::{Entry, look_up};
use multibeam_kubernetes::{Access, Cluster, ClusterError, Timeouts};
use multibeam_model::run::ClusterSpec;
use multibeam_runfile::MAX_PLAIN_NAME;

use super::load::Loaded;
use crate::support::error::Error;

/// Clusters by their kubeconfigs and contexts. Without any, it is the current context of the usual kubeconfig.
#[derive(Clone, Debug, Default)]
pub struct Clusters {
    /// A kubeconfig for each cluster, or one for all.
    pub kubeconfig: Vec<PathBuf>,
    /// A context for each cluster, or one for all.
    pub context: Vec<String>,
}

/// A cluster that the user has chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chosen {
    /// The name of the cluster, unique among the chosen ones.
    pub name: String,
    /// The absolute path of the kubeconfig. `None` if the context is spread over the files of $KUBECONFIG.
    pub kubeconfig: Option<PathBuf>,
    /// The context in the kubeconfig.
    pub context: String,
}

impl Chosen {
    /// Where its credentials are.
    pub fn access(&self) -> Access {
        Access {
            cluster: self.name.clone(),
            kubeconfig: self.kubeconfig.clone(),
            context: Some(self.context.clone()),
        }
    }
}

/// A kubeconfig and a context as the user gave them.
type Given<'a> = (Option<&'a Path>, Option<&'a str>);

/// Where the clusters of a command are: those of its run file, or else those of its flags.
///
/// # Errors
/// As [`choose`].
pub fn accesses(loaded: Option<&Loaded>, args: &Clusters) -> Result<Vec<Access>, Error> {
    let Some(loaded) = loaded else {
        return Ok(choose(args)?.iter().map(Chosen::access).collect());
    };
    Ok(loaded.run.clusters.iter().map(Access::from).collect())
}

/// Opens a cluster of a run with the usual time limits, which leave time for a login that asks the user.
pub(crate) async fn open_cluster(cluster: &ClusterSpec) -> Result<Cluster, ClusterError> {
    Cluster::open(&Access::from(cluster), Timeouts::default()).await
}

/// An error of a cluster without the cluster's name, for places that show it anyway.
pub fn without_cluster(error: &dyn StdError, cluster: &str) -> String {
    let text = error.to_string();
    text.strip_prefix(&format!("cluster `{cluster}`: ")).unwrap_or(&text).to_owned()
}

/// The clusters that the flags name: one for each kubeconfig or context. Without flags, that of the current
/// context. No cluster is contacted.
///
/// # Errors
/// If a kubeconfig cannot be used, or two of them lead to the same cluster.
pub(crate) fn choose(args: &Clusters) -> Result<Vec<Chosen>, Error> {
    let entries = given(args)?.into_iter().map(find).collect::<Result<Vec<Entry>, _>>()?;
    for (index, entry) in entries.iter().enumerate() {
        if let Some(other) = entries[..index].iter().find(|other| other.server == entry.server) {
            return Err(Error::input(format!(
                "expected different clusters, but the contexts `{}` and `{}` point to the same API server, {}",
                other.context, entry.context, entry.server
            )));
        }
    }
    let named = names(&entries).into_iter().zip(entries);
    let chosen = named.map(|(name, Entry { files, context, server, .. })| {
        // All of these files were read, but usually one of them has the whole context.
        let kubeconfig = files.into_iter().find(|file| {
            let alone = find((Some(file), Some(&context)));
            alone.is_ok_and(|alone| alone.server == server)
        });
        Chosen { name, kubeconfig, context }
    });
    Ok(chosen.collect())
}

fn given(args: &Clusters) -> Result<Vec<Given<'_>>, Error> {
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
            let (files, found) = (files.len(), contexts.len());
            let what =
                format!("expected a context for each of the {files} kubeconfigs, got {found}");
            let hint = "the first context belongs to the first kubeconfig, and so on";
            return Err(Error::input(what).hint(hint));
        }
    })
}

fn find((kubeconfig, context): Given<'_>) -> Result<Entry, Error> {
    let access = Access {
        // The cluster gets its name later.
        cluster: String::new(),
        kubeconfig: kubeconfig.map(Path::to_owned),
        context: context.map(str::to_owned),
    };
    look_up(&access).map_err(|error| Error::input(without_cluster(&error, "")))
}

/// Names for clusters: those that their contexts use, or if some of these are equal (kubeadm calls every
/// cluster `kubernetes`), those of their files, or else of their contexts.
fn names(entries: &[Entry]) -> Vec<String> {
    let by_cluster: Vec<String> = entries.iter().map(|entry| plain(&entry.cluster)).collect();
    let of_file = |entry: &Entry| {
        let stem = entry.files.first().and_then(|file| file.file_stem());
        plain(&stem.map(|stem| stem.to_string_lossy()).unwrap_or_default())
    };
    let by_file = entries.iter().map(of_file).collect();
    let by_context = entries.iter().map(|entry| plain(&entry.context)).collect();
    let all = [by_cluster.clone(), by_file, by_context];
    let different =
        |names: &Vec<String>| names.iter().collect::<BTreeSet<_>>().len() == names.len();
    all.into_iter().find(different).unwrap_or_else(|| numbered(by_cluster))
}

/// Gives equal names a number: `kubernetes`, `kubernetes-2`.
fn numbered(names: Vec<String>) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let free = |name: String| {
        let others = (2_u32..).map(|number| {
            let end = format!("-{number}");
            format!("{}{end}", &name[..name.len().min(MAX_PLAIN_NAME - end.len())])
        });
        let mut all = std::iter::once(name.clone()).chain(others);
        all.find(|name| taken.insert(name.clone())).unwrap_or(name)
    };
    names.into_iter().map(free).collect()
}

/// The text as a name for a run file. Of an ARN such as `arn:aws:eks:eu-west-1:1234:cluster/east`, only the
/// last part is used.
fn plain(text: &str) -> String {
    let last = text.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    let name: String = last.chars().map(|c| if allowed(c) { c } else { '-' }).collect();
    let edge = |c: char| !c.is_ascii_alphanumeric();
    let name = name.trim_matches(edge);
    let name = name[..name.len().min(MAX_PLAIN_NAME)].trim_end_matches(edge);
    if name.is_empty() { "cluster".to_owned() } else { name.to_owned() }
}

#[cfg(test)]
mod tests;
