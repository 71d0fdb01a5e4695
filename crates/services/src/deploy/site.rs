//! Writes a site: the directory with the services' manifests and certificates. The user may edit its top-level files,
//! while `multibeam deploy` keeps the subdirectory `generated` up to date.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_files::{OutputDir, OutputError};
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::pki;
use multibeam_rt::tls::PemFiles;
use multibeam_runs::grpc::site::{
    CLUSTER_LABEL, COORDINATOR_HOST, DEFAULT_USER, ENDPOINT_FILE, NAMESPACE_FILE, PKI_DIR,
    SERVER_CERT_NAME,
};
use multibeam_support::error::Error;
use multibeam_support::files::{read_text, write_error, write_file};
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;

use crate::deploy::certificates::DeploymentCa;
use crate::deploy::manifests;
use crate::deploy::manifests::{NAMESPACE, WORKER_IMAGE, WORKER_TAG, secret};
use crate::deploy::plan::{DeployOptions, Plan, RUN_FILE};
use crate::deploy::records::{explain_refusal, local_output, shared_output};
use crate::deploy::stored::{has_only_generated_secrets, manifest_of_0_9};

const GENERATED: &str = "generated";
const KUSTOMIZATION: &str = "kustomization.yaml";
const CRON_JOB_FILE: &str = "nightly.yaml";

/// The file in [`GENERATED`] with all Secrets. They are built from explicitly named files, so the CA's key cannot end
/// up in one.
const SECRETS: &str = "secrets.yaml";

/// Files that are written once, and then belong to the user. The first marks the directory as a site.
const USER_FILES: [(&str, &str); 3] = [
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
    (NAMESPACE_FILE, manifests::NAMESPACE_MANIFEST),
];

/// A summary of the generated site.
#[derive(Clone, Debug)]
pub struct GeneratedSite {
    /// The clusters that have workers.
    pub clusters: Vec<String>,
    /// The run file for these clusters.
    pub run_file: PathBuf,
    /// The name of scheduled runs.
    pub run_name: String,
    /// Commands that delete obsolete resources, which `kubectl apply` leaves in the cluster.
    pub delete_commands: Vec<String>,
    /// When the first certificate expires.
    pub expiry: jiff::Timestamp,
}

/// Writes a site, or brings it up to date.
///
/// # Errors
/// When the input is invalid, in which case nothing is written, or when a certificate or file cannot be created.
pub async fn write_site(
    options: &DeployOptions,
    notices: &Notices,
) -> Result<GeneratedSite, Error> {
    let site_dir = &options.output_dir;
    let generated = options.output_dir.join(GENERATED);
    let is_taken = generated.exists() || site_dir.join(KUSTOMIZATION).exists();
    if site_dir.is_file() || is_taken && !site_dir.join(ENDPOINT_FILE).exists() {
        return Err(Error::input(format!("{} is in use for something else", site_dir.display()))
            .hint("name a new directory with --to"));
    }
    let plan = Plan::read(options, notices).await?;

    let common = manifests::common().map(|(name, text)| (name.to_owned(), text.to_owned()));
    let mut files = BTreeMap::from(common);
    let workers = plan.workers.iter();
    files.extend(workers.map(|worker| {
        (format!("{}.yaml", worker.name), manifests::worker_deployment(worker, &plan.registry))
    }));
    files.extend(
        plan.cron_job.iter().map(|cron_job| (CRON_JOB_FILE.into(), manifests::cron_job(cron_job))),
    );
    let kustomization =
        manifests::kustomization(files.keys().chain([&SECRETS.into()]), &options.image);
    files.insert(KUSTOMIZATION.to_owned(), kustomization);
    let output = shared_output(site_dir);
    let old_workers = worker_manifests(&generated)?;
    let removable = old_workers.keys().map(String::as_str).chain([CRON_JOB_FILE, NAMESPACE_FILE]);
    // Releases up to 0.8 kept no record, and replaced these files each time.
    if !output.has_record() {
        for name in files.keys().map(String::as_str).chain(removable.clone()) {
            if generated.join(name).exists() {
                output.adopt(in_generated(name))?;
            }
        }
        if generated.join(SECRETS).exists() {
            local_output(site_dir).adopt(in_generated(SECRETS))?;
        }
    }
    let refused = |error| explain_edit(error, site_dir);
    for (name, text) in &files {
        let name = in_generated(name);
        if let Err(error) = output.check_write(&name, text.as_bytes()) {
            if output.check_write(&name, manifest_of_0_9(text).as_bytes()).is_err() {
                return Err(refused(error));
            }
            output.adopt(name)?;
        }
    }
    for name in removable.filter(|name| !files.contains_key(*name)) {
        output.check(in_generated(name)).map_err(refused)?;
    }
    claim_secrets(site_dir, &plan)?;

    fs::create_dir_all(site_dir).map_err(|error| write_error(site_dir, error))?;
    USER_FILES
        .iter()
        .try_for_each(|(name, text)| write_unless_present(&site_dir.join(name), text))?;
    create_private_dir(&site_dir.join(PKI_DIR), "*")?;
    create_private_dir(&generated, &format!("{SECRETS}*\n.*.part"))?;
    let ca = DeploymentCa::open(site_dir.join(PKI_DIR), notices)?;
    ca.ensure_certificate(Role::User, DEFAULT_USER, &[])?;
    let secrets =
        secrets(&plan, |role, name, hosts| ca.ensure_certificate(role, name, hosts).map(Some))?;
    local_output(site_dir).write(in_generated(SECRETS), 0o600, secrets.as_bytes())?;
    let delete_commands = remove_obsolete(output, &old_workers, &plan, &ca)?;
    for (name, text) in &files {
        output.write(in_generated(name), 0o666, text.as_bytes())?;
    }
    if output.remove(in_generated(NAMESPACE_FILE))? {
        notices.warn(with_hint(
            format!(
                "the namespace has moved from the kustomization to {}, so that `kubectl delete -k` keeps the ledger",
                site_dir.join(NAMESPACE_FILE).display()
            ),
            "move your patches of it there, and do not let any tool prune it",
        ));
    }
    if options.file.is_none() {
        output.write(RUN_FILE, 0o666, &plan.run_file_content)?;
    }
    let patches = site_dir.join(KUSTOMIZATION);
    if plan.has_mirror && !read_text(&patches)?.contains(WORKER_IMAGE) {
        notices.warn(with_hint(
            format!(
                "workers run in {WORKER_IMAGE}:{WORKER_TAG}, which `images mirror` does not copy"
            ),
            format!(
                "copy it to your mirror, and add `images: [{{name: {WORKER_IMAGE}, newName: {}/buildpack-deps}}]` to \
                 {}",
                plan.registry,
                patches.display()
            ),
        ));
    }
    let clusters = plan.workers.into_iter().map(|worker| worker.cluster.name).collect();
    Ok(GeneratedSite {
        clusters,
        run_file: plan.run_file,
        run_name: plan.run_name,
        delete_commands,
        expiry: ca.earliest_expiry.get(),
    })
}

fn explain_edit(error: OutputError, site_dir: &Path) -> Error {
    let patches = site_dir.join(KUSTOMIZATION);
    let hint =
        format!("make your changes as patches in {}, and delete this file", patches.display());
    explain_refusal(error, &hint)
}

/// Fails if the user has edited the file with the Secrets. Otherwise the local record has it afterwards, if it exists.
fn claim_secrets(site_dir: &Path, plan: &Plan) -> Result<(), Error> {
    let name = in_generated(SECRETS);
    let local = local_output(site_dir);
    let Err(local_error) = local.check(&name) else { return Ok(()) };
    // 0.9 has entered the file only in the shared record.
    let Err(error) = shared_output(site_dir).check(&name) else { return Ok(local.adopt(&name)?) };
    if let OutputError::Foreign(path) = local_error
        && path.is_file()
        && !path.is_symlink()
    {
        let planned = secrets(plan, |role, name, _| {
            let identity = Identity { role, name: name.to_owned() };
            let files = pki::pem_files_for(&site_dir.join(PKI_DIR), &identity);
            Ok(files.certificate.exists().then_some(files))
        })?;
        if has_only_generated_secrets(&read_text(&path)?, &planned) {
            return Ok(local.adopt(&name)?);
        }
        let hint = "if you have not edited it, only delete it: git may have replaced its entry in the record";
        return Err(explain_edit(error, site_dir).hint(hint));
    }
    Err(explain_edit(error, site_dir))
}

/// Creates an owner-only directory, with a `.gitignore` for the pattern `ignored`.
fn create_private_dir(path: &Path, ignored: &str) -> Result<(), Error> {
    let result = fs::create_dir_all(path);
    let result = result.and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o700)));
    result.map_err(|error| write_error(path, error))?;
    write_unless_present(&path.join(".gitignore"), &format!("{ignored}\n"))
}

fn write_unless_present(path: &Path, text: &str) -> Result<(), Error> {
    if path.exists() { Ok(()) } else { write_file(path, text.as_bytes()) }
}

fn in_generated(name: &str) -> PathBuf {
    Path::new(GENERATED).join(name)
}

/// The cluster of each manifest of workers in `generated`, by file name.
fn worker_manifests(generated: &Path) -> Result<BTreeMap<String, String>, Error> {
    let mut clusters = BTreeMap::new();
    let entries = generated.exists().then(|| fs::read_dir(generated)).transpose();
    for entry in
        entries.map_err(|error| write_error(generated, error))?.into_iter().flatten().flatten()
    {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with("worker-") && name.ends_with(".yaml") {
            clusters.insert(
                name,
                manifests::cluster_of_deployment(&read_text(&entry.path())?).to_owned(),
            );
        }
    }
    clusters.retain(|_, cluster| !cluster.is_empty());
    Ok(clusters)
}

/// The Secrets that the manifests name. `certificate` returns the files for a role, a name, and a server's DNS names,
/// or `None` to leave that Secret out.
fn secrets(
    plan: &Plan,
    certificate: impl Fn(Role, &str, &[String]) -> Result<Option<PemFiles>, Error>,
) -> Result<String, Error> {
    let tls_secret = |owner: &str, role: Role, name: &str, hosts: &[String]| {
        let Some(files) = certificate(role, name, hosts)? else { return Ok(String::new()) };
        let ca = read_text(&files.authority)?;
        let certificate = read_text(&files.certificate)?;
        let key = read_text(&files.key)?;
        let data = [("ca.crt", &ca), ("tls.crt", &certificate), ("tls.key", &key)];
        let data = data.map(|(name, text)| (name, text.as_bytes()));
        let cluster = (role == Role::Worker).then_some(name);
        Ok::<_, Error>(secret(&format!("{owner}-tls"), cluster, &data))
    };
    let mut yaml = tls_secret(
        "aggregator",
        Role::Aggregator,
        SERVER_CERT_NAME,
        &manifests::aggregator_hosts(),
    )?;
    yaml += &tls_secret(
        "coordinator",
        Role::Coordinator,
        SERVER_CERT_NAME,
        &[COORDINATOR_HOST.to_owned()],
    )?;
    for worker in &plan.workers {
        let name = &worker.name;
        let cluster = &worker.cluster.name;
        yaml += &tls_secret(name, Role::Worker, cluster, &[])?;
        let data = [("kubeconfig", &worker.kubeconfig[..])];
        yaml += &secret(&format!("{name}-kubeconfig"), Some(cluster), &data);
    }
    if let Some(cron_job) = &plan.cron_job {
        yaml += &tls_secret("nightly", Role::User, "nightly", &[])?;
        // Store the run file in a Secret, because the suite's variables and arguments may be sensitive.
        let mut data = vec![("run.yaml", &cron_job.run_file_content[..])];
        data.extend(cron_job.known_failures.iter().map(|notes| ("notes", notes.as_bytes())));
        yaml += &secret("nightly-file", None, &data);
    }
    Ok(yaml)
}

/// Removes obsolete manifests and certificates, and returns the commands that delete their resources from the cluster.
fn remove_obsolete(
    output: OutputDir<'_>,
    old_workers: &BTreeMap<String, String>,
    plan: &Plan,
    ca: &DeploymentCa<'_>,
) -> Result<Vec<String>, Error> {
    let mut objects = Vec::new();
    for (name, cluster) in old_workers {
        if plan.workers.iter().all(|worker| worker.cluster.name != *cluster) {
            ca.remove_certificate(Role::Worker, cluster)?;
            output.remove(in_generated(name))?;
            let selector = multibeam_text::shell::quote_word(&format!("{CLUSTER_LABEL}={cluster}"));
            objects.push(format!("deployment,secret --selector {selector}"));
        }
    }
    objects.sort();
    if plan.cron_job.is_none() && output.remove(in_generated(CRON_JOB_FILE))? {
        ca.remove_certificate(Role::User, "nightly")?;
        objects.push("cronjob/nightly secret/nightly-tls secret/nightly-file".to_owned());
    }
    Ok(objects
        .iter()
        .map(|resources| format!("kubectl --namespace {NAMESPACE} delete {resources}"))
        .collect())
}
