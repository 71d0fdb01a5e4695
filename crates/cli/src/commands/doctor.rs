//! `multibeam doctor`

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::join_all;
use multibeam_ginkgo::argv::given::value_of;
use multibeam_kubernetes::host::missing_for_official_suite;
use multibeam_kubernetes::probe::{ProbeSettings, probe};
use multibeam_kubernetes::pull::{PullSettings, pull};
use multibeam_kubernetes::{
    Access, Cluster, ClusterError, Diagnosis, Finding, Timeouts, Wanted, diagnose,
};
use multibeam_probe::agnhost;
use multibeam_rt::drain::Signals;
use multibeam_runner::run_file::clusters::{accesses, without_cluster};
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::load::{Loaded, load};
use multibeam_runner::snapshot;
use multibeam_runner::suites::pulls;
use multibeam_runner::suites::releases::{of_cluster, of_suites};
use multibeam_runner::suites::required::too_old;
use multibeam_worker::agent::host;
use tokio::sync::watch;

use crate::args::{ColorChoice, DoctorArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{columns, count, note, print, say, style};
use crate::view::doctor::{Examined, json, text};

/// A probe waits for its namespace to go until this long after its beginning, and no longer than [`REMOVAL`].
const WHOLE_PROBE: Duration = Duration::from_secs(53);

/// The controller of namespaces begins to remove one after 5 s.
const REMOVAL: Duration = Duration::from_secs(12);

/// What pods are to try in one cluster.
struct Tries {
    /// The images for every node.
    images: Vec<String>,
    probe: Option<ProbeSettings>,
}

/// Says whether clusters are ready for a suite.
pub(super) async fn run(args: DoctorArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let extent = Extent { kubeconfigs: true, ..Extent::NOTHING };
    let loaded =
        args.file.as_deref().map(|file| load(file, None, extent, &notices())).transpose()?;
    let clusters = accesses(loaded.as_ref(), &(&args.clusters).into())?;
    let named = pulls::named(&args.image, args.suite.as_deref(), args.images.as_deref()).await?;
    let wanted = wanted(&args, loaded.as_ref(), clusters.len()).await;
    let looks = clusters.into_iter().zip(&wanted).map(|(access, wanted)| look(access, wanted));
    let mut looked = join_all(looks).await;
    for ((index, (_, examined)), wanted) in (0..).zip(&mut looked).zip(&wanted) {
        if let Ok(diagnosis) = &mut examined.outcome {
            diagnosis.add(of_host(loaded.as_ref(), index, wanted));
        }
    }
    let has_pods = args.pull || args.probe;
    let mut whole =
        if has_pods { try_all(&args, loaded, named, &mut looked).await } else { Ok(true) };
    if let (Ok(true), Some(directory)) = (&whole, &args.snapshot) {
        whole = take_snapshots(&args, directory, &looked).await;
    }
    let all: Vec<Examined> = looked.into_iter().map(|(_, examined)| examined).collect();
    print(|out| match args.json {
        true => json(out, &all),
        false => text(out, &all, style(color), columns()),
    })?;
    if !args.probe && !args.json && all.iter().any(|it| it.outcome.is_ok()) {
        note(
            "the network was not tried: `multibeam doctor --probe` does that with a few small pods",
        );
    }
    // The other findings are useful without the images.
    let whole = whole?;
    let diagnoses = || all.iter().map(|it| it.outcome.as_ref());
    Ok(if diagnoses().any(|it| it.is_err()) {
        Exit::ENVIRONMENT
    } else if !whole {
        Exit::INCOMPLETE
    } else if diagnoses().flatten().any(Diagnosis::has_errors) {
        Exit::FAILED
    } else {
        Exit::SUCCESS
    })
}

/// What each cluster is to be used for.
async fn wanted(args: &DoctorArgs, loaded: Option<&Loaded>, clusters: usize) -> Vec<Wanted> {
    let named = args.release.map(|release| release.to_string());
    let Some(Loaded { run, releases: unfetched, .. }) = loaded else {
        return vec![Wanted { release: named, certified: true }; clusters];
    };
    let mut releases = of_suites(run, &notices()).await;
    for one in unfetched {
        releases[one.target] = Some(one.release.clone());
    }
    let wanted = (0..).take(clusters).map(|index| Wanted {
        release: named.clone().or_else(|| of_cluster(run, &releases, index)),
        certified: run.certified,
    });
    wanted.collect()
}

/// What this host lacks for the suite of a cluster.
fn of_host(loaded: Option<&Loaded>, cluster: u32, wanted: &Wanted) -> Vec<Finding> {
    let Some(Loaded { run, releases, .. }) = loaded else {
        return missing_for_official_suite(&BTreeMap::new());
    };
    let target = run.targets.iter().position(|target| target.clusters.contains(&cluster));
    let Some(target) = target.filter(|_| run.pods.is_none()) else { return Vec::new() };
    let suite = &run.targets[target].suite;
    match releases.iter().any(|unfetched| unfetched.target == target) {
        true => missing_for_official_suite(&suite.env),
        false => host::diagnose(suite, wanted.release.is_some()),
    }
}

/// Takes snapshots of the clusters whose kubeconfigs can be used. Gives whether Ctrl-C has let them finish.
async fn take_snapshots(
    args: &DoctorArgs,
    directory: &Path,
    looked: &[(Option<Cluster>, Examined)],
) -> Result<bool, CliError> {
    let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
    let stop = async move { _ = signals.asked().await };
    let clusters = Vec::from_iter(looked.iter().filter_map(|(cluster, _)| cluster.as_ref()));
    let (are_several, journals) = (looked.len() > 1, (&args.journals).into());
    Ok(snapshot::take(&clusters, are_several, directory, &journals, stop, &notices()).await?)
}

/// Starts pods with the named images, or else with those of the suites. Gives whether all was tried.
async fn try_all(
    args: &DoctorArgs,
    mut loaded: Option<Loaded>,
    named: Vec<String>,
    looked: &mut [(Option<Cluster>, Examined)],
) -> Result<bool, CliError> {
    let settings =
        PullSettings { secret: pulls::secret_of(loaded.as_ref())?, ..PullSettings::default() };
    let images = match named.is_empty() {
        true => {
            let diagnoses = looked.iter().map(|(_, examined)| examined.outcome.as_ref().ok());
            let versions: Vec<_> =
                diagnoses.map(|it| Some(it?.facts.git_version.as_str())).collect();
            let release = args.release.map(|release| release.to_string());
            pulls::of_clusters(
                release.as_deref(),
                args.registry.as_deref(),
                loaded.as_mut(),
                &versions,
                &notices(),
            )
            .await?
        }
        false => vec![named; looked.len()],
    };
    let mut all = Vec::new();
    for (index, images) in (0..).zip(images) {
        let mut targets = loaded.iter().flat_map(|loaded| &loaded.run.targets);
        let target = targets.find(|target| target.clusters.contains(&index));
        let domain = target.and_then(|target| value_of(&target.suite.args, "dns-domain"));
        let image = agnhost(images.iter().map(String::as_str)).filter(|_| args.probe);
        if args.probe && image.is_none() && !images.is_empty() {
            return Err(CliError::input("expected agnhost among the images, for the probe").hint(
                "name it with --image, such as registry.k8s.io/e2e-test-images/agnhost:2.55",
            ));
        }
        let probe = image
            .map(|it| ProbeSettings::new(it.into(), settings.secret.clone(), domain.as_deref()));
        all.push(Tries { images: if args.pull { images } else { Vec::new() }, probe });
    }
    until_stopped(looked, &all, &settings).await
}

async fn look(access: Access, wanted: &Wanted) -> (Option<Cluster>, Examined) {
    let name = access.cluster.clone();
    let looked = async {
        let cluster = Cluster::open(&access, Timeouts::default()).await?;
        let mut diagnosis = diagnose(&cluster, wanted).await?;
        diagnosis.add(too_old(&diagnosis.facts.git_version, wanted.certified));
        Ok::<_, ClusterError>((cluster, diagnosis))
    };
    let (cluster, outcome) = match looked.await {
        Ok((cluster, diagnosis)) => (Some(cluster), Ok(diagnosis)),
        Err(error) => (None, Err(without_cluster(&error, &name))),
    };
    let server = cluster.as_ref().map(|cluster| cluster.server().to_owned());
    (cluster, Examined { name, server, outcome, unpulled: Vec::new(), probed: None })
}

/// Pulls images in one cluster, and then probes it. Gives whether all was tried.
async fn try_one(
    cluster: &Cluster,
    examined: &mut Examined,
    tries: &Tries,
    settings: &PullSettings,
    stopped: watch::Receiver<bool>,
) -> Result<bool, ClusterError> {
    let Ok(diagnosis) = &mut examined.outcome else { return Ok(true) };
    let stop = || async { drop(stopped.clone().wait_for(|stop| *stop).await) };
    let warn_of = |left: Option<&str>| {
        let Some(namespace) = left else { return };
        say(format_args!(
            "warning: the namespace {namespace} is still being deleted (hint: `multibeam clean` removes what is left)"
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
    let probed = probe(cluster, settings, stop()).await;
    diagnosis.add(probed.findings());
    warn_of(probed.left_after(WHOLE_PROBE.saturating_sub(began.elapsed()).min(REMOVAL)).await);
    examined.probed = Some(probed.seen);
    Ok(!probed.is_stopped)
}

/// Tries all clusters at once. Gives whether all was tried: Ctrl-C stops this, and removes the pods.
async fn until_stopped(
    looked: &mut [(Option<Cluster>, Examined)],
    all: &[Tries],
    settings: &PullSettings,
) -> Result<bool, CliError> {
    let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
    let (stop, stopped) = watch::channel(false);
    let tries = looked.iter_mut().zip(all).filter_map(|((cluster, examined), tries)| {
        Some(try_one(cluster.as_ref()?, examined, tries, settings, stopped.clone()))
    });
    let what = match all.iter().map(|it| it.images.len()).max().unwrap_or_default() {
        0 => "probing with a few pods".to_owned(),
        most => format!("trying {} on every node", count(most, "image")),
    };
    let notices = notices();
    let all = notices.while_waiting(&what, join_all(tries));
    tokio::pin!(all);
    let mut asked = false;
    loop {
        tokio::select! {
            done = &mut all => {
                let done = done.into_iter().collect::<Result<Vec<bool>, _>>();
                return Ok(done.or_fail(Exit::ENVIRONMENT)?.into_iter().all(|whole| whole));
            }
            _ = signals.asked() => {
                if std::mem::replace(&mut asked, true) {
                    return Err(CliError::environment("stopped before the pods were removed")
                        .hint("`multibeam clean` removes them"));
                }
                let _ = stop.send(true);
                say("\nstopping, and removing the pods; press Ctrl-C again to leave them");
            }
        }
    }
}
