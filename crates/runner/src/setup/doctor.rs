//! Whether clusters are ready for a suite: judged from their API servers, and optionally with pods.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::{Duration, Instant};

use futures::future::{join, join_all};
use multibeam_ginkgo::argv::given::value_of;
use multibeam_kubernetes::checkup::try_needs;
use multibeam_kubernetes::doctor::room::{Company, Room};
use multibeam_kubernetes::doctor::{await_start, cluster_domain, diagnose_after_wait};
use multibeam_kubernetes::host::missing_for_official_suite;
use multibeam_kubernetes::probe::overtime::{self, Overtime};
use multibeam_kubernetes::probe::{ProbeSettings, probe_in};
use multibeam_kubernetes::pull::{PullSettings, Unpulled, pull};
use multibeam_kubernetes::{
    Access, Cluster, ClusterError, Diagnosis, Finding, Severity, Timeouts, Wanted, diagnose,
};
use multibeam_probe::{Observations, agnhost, dns_domain};
use multibeam_text::count;
use multibeam_worker::agent::{host, own_flags};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::setup::run_file::clusters::without_cluster;
use crate::setup::run_file::load::Loaded;
use crate::setup::suites::pulls;
use crate::setup::suites::releases::{of_cluster, of_targets};
use crate::setup::suites::required::too_old;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;

/// A probe waits for its namespace to go until this long after its beginning, and no longer than [`REMOVAL`].
const WHOLE_PROBE: Duration = Duration::from_secs(53);

/// How long to wait until a probe's namespace is gone. Kubernetes begins to remove it after 5 s.
const REMOVAL: Duration = Duration::from_secs(12);

/// The state of `multibeam doctor`: clusters that were diagnosed, and can next be tested with pods.
#[derive(Debug)]
pub struct Examination {
    run_file: Option<Loaded>,
    release: Option<String>,
    /// Each cluster with its connection, if it has answered.
    looked: Vec<(Option<Cluster>, Examined)>,
    /// What each cluster is to be used for.
    wanted: Vec<Wanted>,
}

/// The findings about one cluster.
#[derive(Debug)]
pub struct Examined {
    /// The name of the cluster.
    pub name: String,
    /// The URL of the cluster's API server.
    pub server: Option<String>,
    /// What was found, or why nothing was seen.
    pub outcome: Result<Diagnosis, Error>,
    /// Images that nodes did not get.
    pub unpulled: Vec<Unpulled>,
    /// What its probe has seen, if there was one.
    pub probed: Option<Observations>,
}

/// What pods are asked to try.
#[derive(Clone, Debug)]
pub struct Pods {
    /// Whether every node pulls the images.
    pub pull: bool,
    /// Whether each cluster is probed.
    pub probe: bool,
    /// The images. Without any, those of the suites.
    pub images: Vec<String>,
    /// A mirror, archive, or directory with the suites.
    pub registry: Option<String>,
}

/// What pods will try, from [`Examination::plan`].
#[derive(Debug)]
pub struct Tries {
    clusters: Vec<InCluster>,
    settings: PullSettings,
}

#[derive(Debug)]
struct InCluster {
    /// The images for every node.
    images: Vec<String>,
    probe: Option<ProbeSettings>,
}

// === impl Examination ===

impl Examination {
    /// Looks at clusters, and changes nothing in them. With a run file, they are its clusters in its order. `release`
    /// is that of the suite, in place of what the run file says.
    pub async fn look(
        clusters: Vec<Access>,
        run_file: Option<Loaded>,
        release: Option<String>,
        _: &Notices,
    ) -> Self {
        let wanted = wanted(release.clone(), run_file.as_ref(), clusters.len()).await;
        let looks = clusters.into_iter().zip(&wanted).map(|(access, wanted)| look(access, wanted));
        let mut looked = join_all(looks).await;
        for ((index, (_, examined)), wanted) in (0..).zip(&mut looked).zip(&wanted) {
            if let Ok(diagnosis) = &mut examined.outcome {
                diagnosis.add(of_host(run_file.as_ref(), index, wanted));
            }
        }
        Self { run_file, release, looked, wanted }
    }

    /// Waits for the clusters that may still be starting, as a run would, and looks at them again.
    async fn await_starts(&mut self, notices: &Notices) {
        let run_file = self.run_file.as_ref();
        let all = (0..).zip(&mut self.looked).zip(&self.wanted);
        let waits = all.map(|((index, (cluster, examined)), wanted)| async move {
            let is_starting = examined.outcome.as_ref().is_ok_and(Diagnosis::is_starting);
            let Some(cluster) = cluster.as_ref().filter(|_| is_starting) else { return };
            let mut targets = run_file.iter().flat_map(|file| &file.run.targets);
            let target = targets.find(|target| target.clusters.contains(&index));
            let own = target.map(|target| own_flags(&target.suite)).unwrap_or_default();
            await_start(cluster, &own, |line| async { notices.info(line) }).await;
            if let Ok(mut diagnosis) = diagnose_after_wait(cluster, wanted).await {
                diagnosis.add(too_old(&diagnosis.facts.git_version, wanted.certified));
                diagnosis.add(of_host(run_file, index, wanted));
                examined.outcome = Ok(diagnosis);
            }
        });
        join_all(waits).await;
    }

    /// Waits for clusters that may still be starting, and finds the images for each. That may download suites.
    ///
    /// # Errors
    /// When a suite or the logins for its images cannot be had, or there is no image for the probe.
    pub async fn plan(&mut self, pods: Pods, notices: &Notices) -> Result<Tries, Error> {
        self.await_starts(notices).await;
        let Self { run_file, release, looked, .. } = self;
        let secret = pulls::secret_of(run_file.as_ref())?;
        let settings = PullSettings { secret, ..PullSettings::default() };
        let images = if pods.images.is_empty() {
            let versions = looked.iter().map(|(cluster, examined)| async {
                let own = &examined.outcome.as_ref().ok()?.facts.git_version;
                // The facts lack the emulated release.
                Some(
                    cluster
                        .as_ref()?
                        .version()
                        .await
                        .map_or_else(|_| own.clone(), |whole| whole.to_string()),
                )
            });
            let versions = join_all(versions).await;
            let versions = Vec::from_iter(versions.iter().map(Option::as_deref));
            let (release, registry) = (release.as_deref(), pods.registry.as_deref());
            pulls::of_clusters(release, registry, run_file.as_mut(), &versions, notices).await?
        } else {
            vec![pods.images; looked.len()]
        };
        let mut clusters = Vec::new();
        for ((index, images), (cluster, examined)) in (0..).zip(images).zip(looked) {
            let mut targets = run_file.iter().flat_map(|loaded| &loaded.run.targets);
            let target = targets.find(|target| target.clusters.contains(&index));
            let domain = match (target, cluster, &mut examined.outcome) {
                (None, Some(cluster), Ok(diagnosis)) if pods.probe => {
                    own_domain(cluster, diagnosis).await
                }
                (target, ..) => {
                    target.and_then(|target| value_of(&target.suite.args, "dns-domain"))
                }
            };
            let image = agnhost(images.iter().map(String::as_str)).filter(|_| pods.probe);
            if pods.probe && image.is_none() && !images.is_empty() {
                return Err(Error::input("expected agnhost among the images, for the probe").hint(
                    "name it with --image, such as registry.k8s.io/e2e-test-images/agnhost:2.55",
                ));
            }
            let probe = image.map(|image| {
                ProbeSettings::new(image.into(), settings.secret.clone(), domain.as_deref())
            });
            clusters.push(InCluster { images: if pods.pull { images } else { Vec::new() }, probe });
        }
        Ok(Tries { clusters, settings })
    }

    /// Tries all clusters at once. When `stopped` becomes true, it removes the pods and ends. Gives whether all was
    /// tried.
    ///
    /// # Errors
    /// When a cluster refuses the pods.
    pub async fn try_all(
        &mut self,
        Tries { clusters, settings }: &Tries,
        stopped: watch::Receiver<bool>,
        notices: &Notices,
    ) -> Result<bool, Error> {
        let planned = self.looked.iter_mut().zip(clusters);
        let tries = planned.filter_map(|((cluster, examined), tries)| {
            Some(try_one(cluster.as_ref()?, examined, tries, settings, stopped.clone(), notices))
        });
        let what =
            match clusters.iter().map(|cluster| cluster.images.len()).max().unwrap_or_default() {
                0 => "probing with pods".to_owned(),
                most => format!("trying {} on every node", count(most, "image")),
            };
        let done = notices.while_waiting(&what, join_all(tries)).await;
        let done = done.into_iter().collect::<Result<Vec<bool>, _>>();
        Ok(done.or_fail(ErrorKind::Environment)?.into_iter().all(|whole| whole))
    }

    /// The clusters that have answered.
    #[must_use]
    pub fn reached(&self) -> Vec<&Cluster> {
        self.looked.iter().filter_map(|(cluster, _)| cluster.as_ref()).collect()
    }

    /// What was found in each cluster.
    #[must_use]
    pub fn finish(self) -> Vec<Examined> {
        self.looked.into_iter().map(|(_, examined)| examined).collect()
    }
}

/// What each cluster is to be used for.
async fn wanted(named: Option<String>, loaded: Option<&Loaded>, clusters: usize) -> Vec<Wanted> {
    let Some(Loaded { run, releases: unfetched, .. }) = loaded else {
        return vec![Wanted { release: named, certified: true }; clusters];
    };
    let mut releases = of_targets(run).await;
    for one in unfetched {
        releases[one.target] = Some(one.release.clone());
    }
    let wanted = (0..).take(clusters).map(|index| Wanted {
        release: named.clone().or_else(|| of_cluster(run, &releases, index)),
        certified: run.certified,
    });
    wanted.collect()
}

/// The DNS domain of a cluster, if it is not the usual one. The diagnosis then says that the suite has to be told.
async fn own_domain(cluster: &Cluster, diagnosis: &mut Diagnosis) -> Option<String> {
    let usual = dns_domain(None);
    let domain = cluster_domain(cluster, diagnosis.facts.usable_nodes.first()?).await;
    let domain = domain.filter(|domain| *domain != usual)?;
    diagnosis.add([Finding {
        check: "dns",
        severity: Severity::Warning,
        what: format!("the cluster's DNS domain is {domain}"),
        why: format!("the suite expects {usual}, so its DNS specs will fail"),
        todo: format!("give the suite `--dns-domain={domain}`"),
    }]);
    Some(domain)
}

/// What this host lacks for the suite of a cluster.
fn of_host(loaded: Option<&Loaded>, cluster: u32, wanted: &Wanted) -> Vec<Finding> {
    let Some(Loaded { run, releases, .. }) = loaded else {
        return missing_for_official_suite(&BTreeMap::new());
    };
    let target = run.targets.iter().position(|target| target.clusters.contains(&cluster));
    let Some(target) = target.filter(|_| run.pods.is_none()) else { return Vec::new() };
    let suite = &run.targets[target].suite;
    if releases.iter().any(|unfetched| unfetched.target == target) {
        missing_for_official_suite(&suite.env)
    } else {
        host::diagnose(suite, wanted.release.is_some())
    }
}

/// Connects to a cluster, and finds what would keep a suite from passing there.
pub(crate) async fn open_and_diagnose(
    access: &Access,
    wanted: &Wanted,
) -> Result<(Cluster, Diagnosis), ClusterError> {
    let cluster = Cluster::open(access, Timeouts::default()).await?;
    let mut diagnosis = diagnose(&cluster, wanted).await?;
    diagnosis.add(too_old(&diagnosis.facts.git_version, wanted.certified));
    Ok((cluster, diagnosis))
}

async fn look(access: Access, wanted: &Wanted) -> (Option<Cluster>, Examined) {
    let name = access.cluster.clone();
    let (cluster, outcome) = match open_and_diagnose(&access, wanted).await {
        Ok((cluster, diagnosis)) => (Some(cluster), Ok(diagnosis)),
        Err(error) => (None, Err(Error::environment(without_cluster(&error, &name)))),
    };
    let server = cluster.as_ref().map(|cluster| cluster.server().to_owned());
    (cluster, Examined { name, server, outcome, unpulled: Vec::new(), probed: None })
}

/// Pulls images in one cluster, and then probes it. Gives whether all was tried.
async fn try_one(
    cluster: &Cluster,
    examined: &mut Examined,
    tries: &InCluster,
    settings: &PullSettings,
    stopped: watch::Receiver<bool>,
    notices: &Notices,
) -> Result<bool, ClusterError> {
    let Ok(diagnosis) = &mut examined.outcome else { return Ok(true) };
    let stop = || async { drop(stopped.clone().wait_for(|stop| *stop).await) };
    let warn_of = |left: Option<&str>| {
        let Some(namespace) = left else { return };
        notices.warn(format_args!(
            "the namespace {namespace} is still being deleted (hint: `multibeam clean` removes what is left)"
        ));
    };
    let nodes = &diagnosis.facts.usable_nodes;
    let pulled = pull(cluster, nodes, &tries.images, settings, stop()).await?;
    diagnosis.add(pulled.findings());
    warn_of(pulled.left.as_deref());
    examined.unpulled = pulled.failed;
    let Some(settings) = tries.probe.as_ref().filter(|_| pulled.untried == 0) else {
        return Ok(pulled.untried == 0);
    };
    let began = Instant::now();
    let room = Room::read(cluster, Company::Nobody).await;
    if room.is_short {
        notices.info(format_args!(
            "{}: nodes have little pod capacity, so the checks run one after another",
            cluster.name()
        ));
    }
    let overtime = Overtime::new(watch::Sender::default());
    let network = probe_in(cluster, settings, &room.network, &overtime, stop());
    let needs = try_needs(cluster, settings, &room.trials, &overtime, stop());
    let announce_overtime = async {
        let turns = if room.is_short { 2 } else { 1 };
        sleep(turns * settings.deadline + REMOVAL).await;
        let (name, minutes) = (cluster.name(), (turns * overtime::LIMIT).as_secs() / 60);
        notices.info(format_args!(
            "{name}: some checks are inconclusive, so they are repeated for up to {minutes} minutes"
        ));
        pending().await
    };
    let (probed, tried) = tokio::select! {
        both = room.share(network, needs) => both,
        never = announce_overtime => never,
    };
    let findings = probed.findings();
    let of_needs = tried.findings(!findings.is_empty());
    let mut findings = [findings, of_needs].concat();
    if findings.iter().all(|finding| finding.severity != Severity::Error) {
        findings.splice(..0, overtime.findings());
    }
    diagnosis.add(findings);
    let left = if room.is_short { REMOVAL } else { WHOLE_PROBE.saturating_sub(began.elapsed()) };
    let time = left.min(REMOVAL);
    let left = join(probed.left_after(time), tried.left_after(time)).await;
    warn_of(left.0.or(left.1));
    examined.probed = Some(probed.seen);
    Ok(!*stopped.borrow())
}
