//! Writes the directory of a site. Its top belongs to the user, and `generated` to this program.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_files::AtomicFile;
use multibeam_rt::identity::Role;
use multibeam_runner::files::{read_text, unwritten, write_file};
use multibeam_runner::services::site::{COORDINATOR_HOST, ENDPOINT_FILE, PKI, USER};
use multibeam_runner::{Error, Notices};

use crate::certificates::{Authority, remove};
use crate::manifests::{self, CLUSTER_LABEL, NAMESPACE, WORKER_IMAGE, WORKER_TAG, secret};
use crate::plan::{Plan, Wanted};

const GENERATED: &str = "generated";
const KUSTOMIZATION: &str = "kustomization.yaml";
const NIGHTLY: &str = "nightly.yaml";

/// All Secrets, in [`GENERATED`]. They are made of files by name, so the authority's key cannot get
/// among them.
const SECRETS: &str = "secrets.yaml";

/// The name in the servers' certificates. Those of `multibeam pki issue` have another one, and
/// other hosts.
const SERVER: &str = "kubernetes";

/// The files that are written once, and then belong to the user. The first one marks the directory.
const OF_THE_USER: [(&str, &str); 2] = [
    (
        ENDPOINT_FILE,
        "# Where `--endpoint DIRECTORY` finds the services. This file is never replaced.\n\
         namespace: multibeam\n\
         # The cluster that runs them. Default: the current context of kubectl.\n\
         # kubeconfig: /path/to/kubeconfig\n\
         # context: NAME\n",
    ),
    (
        KUSTOMIZATION,
        "# Add your patches and images here. This file is never replaced.\n\
         apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n\
         resources:\n  - generated\n",
    ),
];

/// What was written.
#[derive(Clone, Debug)]
pub struct Written {
    /// The clusters that have workers.
    pub clusters: Vec<String>,
    /// The run file for them.
    pub run_file: PathBuf,
    /// Commands that delete what the site no longer has: `kubectl apply` leaves that in the
    /// cluster.
    pub deletions: Vec<String>,
    /// When the first certificate expires.
    pub expiry: jiff::Timestamp,
}

/// Writes a site, or brings it up to date.
///
/// # Errors
/// When the input is wrong; nothing is written then. Also when a certificate or a file cannot be
/// made.
pub async fn write(wanted: &Wanted, notices: &Notices) -> Result<Written, Error> {
    let (to, generated) = (&wanted.to, wanted.to.join(GENERATED));
    let is_taken = generated.exists() || to.join(KUSTOMIZATION).exists();
    if to.is_file() || is_taken && !to.join(ENDPOINT_FILE).exists() {
        return Err(Error::input(format!("{} is in use for something else", to.display()))
            .hint("name a new directory with --to"));
    }
    let plan = Plan::read(wanted, notices).await?;

    fs::create_dir_all(to).map_err(|error| unwritten(to, error))?;
    for (name, text) in OF_THE_USER.iter().filter(|(name, _)| !to.join(name).exists()) {
        write_file(&to.join(name), text.as_bytes())?;
    }
    private_folder(&to.join(PKI), "*")?;
    private_folder(&generated, &format!("{SECRETS}*"))?;
    let authority = Authority::open(to.join(PKI), notices)?;
    authority.certify(Role::User, USER, &[])?;
    let secrets = secrets(&plan, &authority)?;
    let path = generated.join(SECRETS);
    let file = AtomicFile::new(&path, path.with_added_extension("partial")).mode(0o600);
    file.write(secrets).map_err(|error| unwritten(&path, error))?;

    let common = manifests::common().map(|(name, text)| (name.to_owned(), text.to_owned()));
    let mut files = BTreeMap::from(common);
    let workers = plan.workers.iter();
    files.extend(workers.map(|worker| {
        (format!("{}.yaml", worker.name), manifests::worker(worker, &plan.registry))
    }));
    files.extend(plan.nightly.iter().map(|nightly| (NIGHTLY.into(), manifests::nightly(nightly))));
    let kustomization =
        manifests::kustomization(files.keys().chain([&SECRETS.into()]), &wanted.image);
    files.insert(KUSTOMIZATION.to_owned(), kustomization);
    let deletions = remove_the_rest(&generated, &plan, &authority)?;
    for (name, text) in &files {
        write_file(&generated.join(name), text.as_bytes())?;
    }
    if wanted.file.is_none() {
        write_file(&plan.run_file, &plan.run)?;
    }
    let patches = to.join(KUSTOMIZATION);
    if plan.has_mirror && !read_text(&patches)?.contains(WORKER_IMAGE) {
        notices.warn(format_args!(
            "workers run in {WORKER_IMAGE}:{WORKER_TAG}, which `images mirror` does not copy (hint: copy it to your mirror, and add `images: [{{name: {WORKER_IMAGE}, newName: {}/buildpack-deps}}]` to {})",
            plan.registry, patches.display()
        ));
    }
    let clusters = plan.workers.into_iter().map(|worker| worker.cluster.name).collect();
    Ok(Written { clusters, run_file: plan.run_file, deletions, expiry: authority.expiry.get() })
}

/// Makes a folder that only its owner can enter, and in which git ignores some files.
fn private_folder(path: &Path, ignored: &str) -> Result<(), Error> {
    let made = fs::create_dir_all(path);
    let made = made.and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o700)));
    made.map_err(|error| unwritten(path, error))?;
    write_file(&path.join(".gitignore"), format!("{ignored}\n").as_bytes())
}

/// The Secrets that the manifests name.
fn secrets(plan: &Plan, authority: &Authority<'_>) -> Result<String, Error> {
    let tls = |owner: &str, role: Role, name: &str, hosts: &[String]| {
        let files = authority.certify(role, name, hosts)?;
        let ca = read_text(&files.authority)?;
        let (certificate, key) = (read_text(&files.certificate)?, read_text(&files.key)?);
        let data = [("ca.crt", &ca), ("tls.crt", &certificate), ("tls.key", &key)];
        let data = data.map(|(name, text)| (name, text.as_bytes()));
        let cluster = (role == Role::Worker).then_some(name);
        Ok::<_, Error>(secret(&format!("{owner}-tls"), cluster, &data))
    };
    let mut all = tls("aggregator", Role::Aggregator, SERVER, &manifests::aggregator_hosts())?;
    all += &tls("coordinator", Role::Coordinator, SERVER, &[COORDINATOR_HOST.to_owned()])?;
    for worker in &plan.workers {
        let (name, cluster) = (&worker.name, &worker.cluster.name);
        all += &tls(name, Role::Worker, cluster, &[])?;
        let data = [("kubeconfig", &worker.kubeconfig[..])];
        all += &secret(&format!("{name}-kubeconfig"), Some(cluster), &data);
    }
    if let Some(nightly) = &plan.nightly {
        all += &tls("nightly", Role::User, "nightly", &[])?;
        // The suite's variables and arguments may be secret.
        let mut data = vec![("run.yaml", &plan.run[..])];
        data.extend(nightly.notes.iter().map(|notes| ("notes", notes.as_bytes())));
        all += &secret("nightly-file", None, &data);
    }
    Ok(all)
}

/// Removes the manifests and certificates of what is no longer wanted, and gives the commands that
/// do so in the cluster.
fn remove_the_rest(
    generated: &Path,
    plan: &Plan,
    authority: &Authority<'_>,
) -> Result<Vec<String>, Error> {
    let mut objects = Vec::new();
    for entry in fs::read_dir(generated).map_err(|error| unwritten(generated, error))?.flatten() {
        if !entry.file_name().to_string_lossy().starts_with("worker-") {
            continue;
        }
        let deployment = read_text(&entry.path())?;
        let cluster = manifests::cluster_of(&deployment);
        if plan.workers.iter().all(|worker| worker.cluster.name != cluster) {
            authority.forget(Role::Worker, cluster)?;
            remove(&entry.path())?;
            let selector = multibeam_text::shell::word(&format!("{CLUSTER_LABEL}={cluster}"));
            objects.push(format!("deployment,secret --selector {selector}"));
        }
    }
    objects.sort();
    if plan.nightly.is_none() && remove(&generated.join(NIGHTLY))? {
        authority.forget(Role::User, "nightly")?;
        objects.push("cronjob/nightly secret/nightly-tls secret/nightly-file".to_owned());
    }
    Ok(objects
        .iter()
        .map(|what| format!("kubectl --namespace {NAMESPACE} delete {what}"))
        .collect())
}
