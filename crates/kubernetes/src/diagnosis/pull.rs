//! Whether the nodes can get the images that specs need: each node starts a small pod with each image.
//!
//! What counts is that the image arrives, not that anything runs: the pods have a command that no image has. They
//! are in a namespace of their own, which is removed in any case. If this program is killed, the pods end by
//! themselves, and [`clean`](crate::clean) finds the namespace.

mod verdict;

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::ListParams;
use multibeam_text::count;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::client::{Cluster, ClusterError, Patience, each};
use crate::diagnosis::doctor::room::{Company, Places};
use crate::diagnosis::doctor::{Finding, Severity, UNPROBED, some};
use crate::pods::namespace::{Purpose, Scratch};
use crate::pods::pull_secret::PullSecret;
use verdict::Verdict;

/// How to try images.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullSettings {
    /// How many pods there are at a time. A kubelet usually pulls one image after the other.
    pub at_once: usize,
    /// How long one image may take.
    pub patience: Duration,
    /// How long an image may fail before it is given up. A kubelet tries it again after 10 s.
    pub failing: Duration,
    /// How often the pods are looked at.
    pub poll: Duration,
    /// How long to wait until the namespace is gone.
    pub removal: Duration,
    /// The logins that the nodes need.
    pub secret: Option<PullSecret>,
}

impl Default for PullSettings {
    fn default() -> Self {
        Self {
            at_once: 16,
            patience: Duration::from_secs(300),
            failing: Duration::from_secs(20),
            poll: Duration::from_secs(1),
            removal: Duration::from_secs(60),
            secret: None,
        }
    }
}

/// An image that a node did not get.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Unpulled {
    /// The image.
    pub image: String,
    /// The node.
    pub node: String,
    /// What the kubelet says.
    pub why: String,
}

/// The outcome of [`pull`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pulled {
    /// The images that nodes did not get.
    pub failed: Vec<Unpulled>,
    /// How many images were not tried, because the user has stopped.
    pub untried: usize,
    /// The namespace, if it is still there.
    pub left: Option<String>,
}

/// One image on one node.
struct Attempt<'a> {
    node: &'a str,
    image: &'a str,
    began: Instant,
    /// Since when it fails, and why.
    failing: Option<(Instant, String)>,
}

/// Makes every node pull every image, until `stop` is ready.
///
/// # Errors
/// If the pods cannot be created or read. Their namespace is removed then, too.
pub async fn pull(
    cluster: &Cluster,
    nodes: &[String],
    images: &[String],
    settings: &PullSettings,
    stop: impl Future<Output = ()>,
) -> Result<Pulled, ClusterError> {
    let scratch = Scratch::new(cluster, Purpose::Pull, settings.secret.clone());
    let mut pulled = Pulled::default();
    let pairs = images.iter().flat_map(|image| nodes.iter().map(move |node| (&**node, &**image)));
    let pairs: Vec<(&str, &str)> = pairs.collect();
    pulled.untried = pairs.len();
    if pairs.is_empty() {
        return Ok(pulled);
    }
    let outcome = tokio::select! {
        outcome = try_all(cluster, &scratch, &pairs, settings, &mut pulled) => outcome,
        () = stop => Ok(()),
    };
    scratch.delete().await;
    let is_gone = scratch.goes(settings.removal, settings.poll).await;
    pulled.left = (!is_gone).then_some(scratch.name);
    outcome?;
    pulled.failed.sort();
    Ok(pulled)
}

async fn try_all(
    cluster: &Cluster,
    scratch: &Scratch,
    pairs: &[(&str, &str)],
    settings: &PullSettings,
    pulled: &mut Pulled,
) -> Result<(), ClusterError> {
    scratch.create().await?;
    scratch.wait_for_account(Instant::now() + settings.patience, settings.poll).await?;
    let pods: Api<Pod> = Api::namespaced(cluster.connection.client(Patience::Full), &scratch.name);
    // A kubelet rejects the pods for which it has no place.
    let places = Places::read(cluster, Company::Nobody).await.least().max(1);
    let at_once = settings.at_once.min(places as usize);
    let mut waiting = pairs.iter().enumerate();
    let mut open: BTreeMap<String, Attempt<'_>> = BTreeMap::new();
    loop {
        let free = at_once.saturating_sub(open.len());
        let next: Vec<_> = waiting.by_ref().take(free).collect();
        let created = next.into_iter().map(|(number, (node, image))| {
            start(scratch, format!("image-{number}"), node, image, settings)
        });
        for created in join_all(created).await {
            open.extend([created?]);
        }
        if open.is_empty() {
            return Ok(());
        }
        sleep(settings.poll).await;
        let look =
            |pod: Pod| (pod.metadata.name.clone().unwrap_or_default(), Verdict::from_pod(&pod));
        let seen = each(cluster, "pods", &pods, ListParams::default(), look).await?;
        let mut seen: BTreeMap<String, Verdict> = seen.into_iter().collect();
        open.retain(|name, attempt| {
            let gone = || Verdict::Refused("the pod was deleted".to_owned());
            match attempt.judge(seen.remove(name).unwrap_or_else(gone), settings) {
                Verdict::Open | Verdict::Failing(_) => return true,
                Verdict::Arrived => {}
                Verdict::Refused(why) => {
                    let (image, node) = (attempt.image.to_owned(), attempt.node.to_owned());
                    pulled.failed.push(Unpulled { image, node, why });
                }
            }
            pulled.untried -= 1;
            false
        });
    }
}

/// Starts a pod that only makes a node get an image. It does not ask the scheduler, so it is never pending there.
async fn start<'a>(
    scratch: &Scratch,
    name: String,
    node: &'a str,
    image: &'a str,
    settings: &PullSettings,
) -> Result<(String, Attempt<'a>), ClusterError> {
    // No image has it, so nothing runs.
    let command = ["/multibeam/only-pulls-the-image"];
    let container = json!({"name": "image", "image": image, "command": command});
    let pod = scratch.pod(&name, Some(node), container, settings.patience);
    scratch.add("v1", "pods", &pod).await?;
    Ok((name, Attempt { node, image, began: Instant::now(), failing: None }))
}

impl Attempt<'_> {
    /// Applies the time limits to what the pod says: a pull that fails or lasts for too long counts as refused.
    fn judge(&mut self, verdict: Verdict, settings: &PullSettings) -> Verdict {
        match verdict {
            Verdict::Arrived | Verdict::Refused(_) => return verdict,
            Verdict::Failing(why) => {
                let (since, last) =
                    self.failing.get_or_insert_with(|| (Instant::now(), why.clone()));
                // While the kubelet waits, some releases do not repeat what went wrong.
                if why.len() > last.len() {
                    *last = why;
                }
                if since.elapsed() >= settings.failing {
                    return Verdict::Refused(last.clone());
                }
            }
            Verdict::Open => {}
        }
        if self.began.elapsed() < settings.patience {
            return Verdict::Open;
        }
        let late = || format!("the image was not pulled within {} s", settings.patience.as_secs());
        Verdict::Refused(self.failing.take().map_or_else(late, |(_, why)| why))
    }
}

impl Pulled {
    /// The findings for a diagnosis: one for each set of nodes that lack images.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        let mut nodes_of: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for failure in &self.failed {
            nodes_of.entry(&failure.image).or_default().push(failure.node.clone());
        }
        let mut images_of: BTreeMap<Vec<String>, Vec<String>> = BTreeMap::new();
        for (image, nodes) in nodes_of {
            images_of.entry(nodes).or_default().push(image.to_owned());
        }
        let finding = |(nodes, images): (Vec<String>, Vec<String>)| {
            let first = self.failed.iter().find(|failure| failure.image == images[0]);
            let said = first.map(|failure| failure.why.as_str()).unwrap_or_default();
            Finding {
                check: "images",
                severity: Severity::Error,
                what: format!("{} cannot pull {}", some(&nodes), some(&images)),
                why: "each spec that needs such an image waits for minutes, and then fails"
                    .to_owned(),
                todo: format!(
                    "make the registry reachable from the nodes, or copy the images to a mirror; the kubelet says: {said}"
                ),
            }
        };
        let stopped = (self.untried > 0).then(|| Finding {
            check: UNPROBED,
            severity: Severity::Warning,
            what: format!("{} stopped early", count(self.untried, "image pull")),
            why: "a node may lack an image".to_owned(),
            todo: "run the command again".to_owned(),
        });
        images_of.into_iter().map(finding).chain(stopped).collect()
    }
}
