//! Reads and validates the input of `multibeam deploy`, before anything is written.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use multibeam_images::SuiteSource;
use multibeam_kubernetes::ClusterAccess;
use multibeam_kubernetes::kubeconfig::for_pod::kubeconfig_for_pod;
use multibeam_model::run::{ClusterSpec, PodSpec};
use multibeam_model::secrets::ENCRYPTED_PREFIX;
use multibeam_runfile::Patch;
use multibeam_runfile::{DEFAULT_RUN_NAME, Mode};
use multibeam_runner::run_file::clusters::connection_settings;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::load::{LoadedRunFile, SourceFile, load_source};
use multibeam_runner::suites::images::suite_source;
use multibeam_runner::suites::unfiltered::reject_unfiltered_targets;
use multibeam_runner::{ClusterSelection, Run};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::read_text;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;
use serde_json::json;

use crate::deploy::credentials;
use crate::deploy::records::{explain_refusal, shared_output};

/// The first line of a generated run file. Only a file with this line may be overwritten.
pub(crate) const RUN_FILE_MARK: &str =
    "# `multibeam deploy --kubeconfig` replaces this file. To change it, deploy it with -f.\n";

/// The limit for the files of one Secret. `kubectl apply` copies the Secret, with its files in base64, into an
/// annotation, and annotations may have 256 KiB.
const MAX_SECRET_BYTES: usize = 190 << 10;

/// The options of `multibeam deploy`.
#[derive(Clone, Debug)]
pub struct DeployOptions {
    /// The run file with the clusters.
    pub file: Option<PathBuf>,
    /// The clusters, if there is no run file.
    pub clusters: ClusterSelection,
    /// The Multibeam container image.
    pub image: String,
    /// When a CronJob submits the run, in the format of cron.
    pub schedule: Option<String>,
    /// The directory to write to.
    pub output_dir: PathBuf,
}

/// The name of the generated run file in a site.
pub(crate) const RUN_FILE: &str = "run.yaml";

/// The validated input. It does not implement `Debug`, because it contains credentials.
pub(crate) struct Plan {
    pub(crate) run_file: PathBuf,
    /// The content of the run file.
    pub(crate) run_file_content: Vec<u8>,
    /// The name of scheduled runs.
    pub(crate) run_name: String,
    pub(crate) workers: Vec<Worker>,
    /// The registry from which workers pull their suites.
    pub(crate) registry: String,
    /// Whether the run file names a registry mirror, which suggests that public registries are unreachable.
    pub(crate) has_mirror: bool,
    pub(crate) cron_job: Option<CronJobSettings>,
}

/// The workers of one cluster.
pub(crate) struct Worker {
    pub(crate) cluster: ClusterSpec,
    /// The name of its Deployment.
    pub(crate) name: String,
    pub(crate) kubeconfig: Vec<u8>,
}

/// The settings of the CronJob that submits the run on a schedule.
pub(crate) struct CronJobSettings {
    pub(crate) schedule: String,
    pub(crate) run_file_content: Vec<u8>,
    /// The content of the file with known failures.
    pub(crate) known_failures: Option<String>,
}

impl Plan {
    pub(crate) async fn read(options: &DeployOptions, notices: &Notices) -> Result<Self, Error> {
        check_image_and_schedule(options)?;
        let run_file = options.file.clone().unwrap_or_else(|| options.output_dir.join(RUN_FILE));
        let source = match &options.file {
            Some(file) if file == Path::new("-") || file.exists() && !file.is_file() => {
                return Err(Error::input("expected the run file as a file that stays")
                    .hint("each run reads it again"));
            }
            Some(file) => SourceFile::read(file)?,
            None => generate_run_file(&options.clusters, &run_file)?,
        };
        let run_file_content = source.bytes.clone();
        if options.file.is_none() {
            shared_output(&options.output_dir)
                .check_write(RUN_FILE, &run_file_content)
                .map_err(|error| explain_refusal(error, "deploy it with -f, or move it away"))?;
        }
        if options.schedule.is_some()
            && String::from_utf8_lossy(&run_file_content).contains(ENCRYPTED_PREFIX)
        {
            return Err(Error::input(format!(
                "scheduled runs cannot decrypt the secrets in {}",
                run_file.display()
            ))
            .hint("write their values into the file, which the site keeps in a Secret"));
        }
        if let Some(file) = &options.file {
            check_for_services(file, options, notices).await?;
        }
        // Discard the file's warnings, because `check_for_services` has already shown them.
        let parsed_file = load_source(source, None, PathChecks::NOTHING, &Notices::default())?;
        if options.schedule.is_some() && parsed_file.has_name_lists() {
            return Err(Error::input(format!(
                "scheduled runs cannot read the lists of names in {}",
                run_file.display()
            ))
            .hint(
                "use suite.spec and suite.skip, or leave out --schedule and submit the run from CI",
            ));
        }
        reject_unfiltered_targets(&parsed_file, false, notices).await?;
        let workers = plan_workers(&parsed_file, notices)?;
        let registry = registry(&parsed_file)?;
        warn_of_custom_suites(&parsed_file, notices);
        let mut scheduled_file = run_file_content.clone();
        let mut run_name = parsed_file.run.name;
        if options.file.is_none() {
            // Only the job's copy has the name, so that manual runs of the generated file do not count as nights.
            run_name = "nightly".to_owned();
            scheduled_file.extend(format!("name: {run_name}\n").as_bytes());
        }
        if options.schedule.is_some() && run_name == DEFAULT_RUN_NAME {
            notices.warn(with_hint(
                format!(
                    "the scheduled runs are named `{DEFAULT_RUN_NAME}`, like every run without a name, so `grid \
                     --name` and the metrics cannot tell them apart"
                ),
                format!("add `name: nightly` to {}", run_file.display()),
            ));
        }
        let cron_job = options.schedule.clone().map(|schedule| {
            let known_failures = read_known_failures(&run_file, &run_file_content)?;
            let bytes = run_file_content.len() + known_failures.as_ref().map_or(0, String::len);
            check_secret_size("the run file with its notes", bytes).map_err(|error| {
                error.hint("shorten them, or leave out --schedule and submit the run from CI")
            })?;
            Ok::<_, Error>(CronJobSettings {
                schedule,
                run_file_content: scheduled_file,
                known_failures,
            })
        });
        Ok(Self {
            cron_job: cron_job.transpose()?,
            run_file,
            run_file_content,
            run_name,
            workers,
            registry,
            has_mirror: parsed_file.mirror.is_some(),
        })
    }
}

fn check_image_and_schedule(
    DeployOptions { image, schedule, .. }: &DeployOptions,
) -> Result<(), Error> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-/:@[]".contains(c);
    if image.is_empty() || image.contains("://") || !image.chars().all(is_allowed) {
        let example = "registry.example.com/multibeam:TAG";
        return Err(Error::input(format!("expected an image such as {example}, got {image:?}")));
    }
    // Check only the number of fields. The API server validates their content.
    let is_invalid =
        |text: &&String| !text.starts_with('@') && text.split_whitespace().count() != 5;
    schedule.as_ref().filter(is_invalid).map_or(Ok(()), |text| {
        Err(Error::input(format!("expected a schedule of five fields, as for cron, got {text:?}"))
            .hint("'0 2 * * *' is each night at 02:00 UTC"))
    })
}

/// Generates a run file that certifies each cluster. Each cluster gets its own target, because the clusters may run
/// different Kubernetes releases.
fn generate_run_file(clusters: &ClusterSelection, path: &Path) -> Result<SourceFile, Error> {
    let focus = json!(Mode::CertifiedConformance.focus());
    let mut text = format!(
        "{RUN_FILE_MARK}apiVersion: multibeam.dev/v1\nkind: Run\ncertified: true\n\
         suite:\n  focus: {focus}\ndefaults: {{processes: 8}}\ntargets:\n"
    );
    for ClusterAccess { cluster, kubeconfig, context } in connection_settings(None, clusters)? {
        let kubeconfig = kubeconfig.ok_or_else(|| {
            Error::input(format!("the context of {cluster} is spread over several files"))
                .hint("merge them with `kubectl config view --flatten`")
        })?;
        let values = [&cluster, &*kubeconfig.to_string_lossy(), &context.unwrap_or_default()]
            .map(|value: &str| json!(value.replace("${", "$${")));
        let [name, kubeconfig, context] = values;
        text += &format!(
            "  - name: {name}\n    clusters:\n      - name: {name}\n        \
             kubeconfig: {kubeconfig}\n        context: {context}\n"
        );
    }
    SourceFile::generated(path.display().to_string(), text)
}

/// Validates the run file for use with services now, so that a later submission does not fail.
async fn check_for_services(
    file: &Path,
    options: &DeployOptions,
    notices: &Notices,
) -> Result<(), Error> {
    let endpoint = Some(vec![options.output_dir.display().to_string()]);
    // Validation must not touch real results. Pass the run file's own path as the results directory: it is not a
    // directory, so it holds no runs.
    let results = Some(file.to_owned());
    let run = Run::from_file(file).at(Location { results, endpoint, ..Location::default() });
    run.notices(notices.clone()).detached(options.schedule.is_some()).resolve().await.map(drop)
}

/// A worker for each cluster. The error lists every cluster that cannot have one.
fn plan_workers(run_file: &LoadedRunFile, notices: &Notices) -> Result<Vec<Worker>, Error> {
    let mut workers: BTreeMap<String, Worker> = BTreeMap::new();
    let mut errors = Vec::new();
    for cluster in &run_file.run.clusters {
        match plan_worker(cluster, notices).map(|new| workers.insert(new.name.clone(), new)) {
            Ok(None) => {}
            Ok(Some(other)) => errors.push(
                Error::input(format!(
                    "the workers of {} and {} would both be called {}",
                    other.cluster.name, cluster.name, other.name
                ))
                .hint("rename one cluster"),
            ),
            Err(error) => errors.push(error),
        }
    }
    errors.into_iter().reduce(Error::followed_by).map_or(Ok(workers.into_values().collect()), Err)
}

fn plan_worker(cluster: &ClusterSpec, notices: &Notices) -> Result<Worker, Error> {
    if cluster.kubeconfig.is_none() {
        return Err(Error::input(format!("cluster `{}` has no kubeconfig", cluster.name))
            .hint("its worker needs one: name it in the run file"));
    }
    let kubeconfig = kubeconfig_for_pod(&cluster.into()).or_fail(ErrorKind::Input)?;
    check_secret_size(&format!("the kubeconfig of `{}`", cluster.name), kubeconfig.len())
        .map_err(|error| error.hint("name only the cluster's own CA in it"))?;
    credentials::check_expiry(&cluster.name, &kubeconfig, notices)?;
    let name = cluster.name.to_ascii_lowercase().replace(['.', '_'], "-");
    Ok(Worker { name: format!("worker-{name}"), cluster: cluster.clone(), kubeconfig })
}

fn check_secret_size(content: &str, bytes: usize) -> Result<(), Error> {
    if bytes <= MAX_SECRET_BYTES {
        return Ok(());
    }
    let [kib, limit] = [bytes, MAX_SECRET_BYTES].map(|bytes| bytes.div_ceil(1024));
    Err(Error::input(format!(
        "{content} has {kib} KiB, expected at most {limit} KiB for a Secret that `kubectl apply` creates"
    )))
}

/// The registry from which workers get Kubernetes' suite.
fn registry(run_file: &LoadedRunFile) -> Result<String, Error> {
    match suite_source(run_file.mirror.as_deref())? {
        SuiteSource::Registry(registry) => Ok(registry),
        SuiteSource::Archive(path) | SuiteSource::Directory(path) => {
            Err(Error::input(format!("pods cannot get the suite from {}", path.display()))
                .hint("copy it to a registry with `multibeam images mirror`"))
        }
    }
}

fn warn_of_custom_suites(run_file: &LoadedRunFile, notices: &Notices) {
    let default_binary = PodSpec::default().suite;
    let mut binaries = run_file.run.targets.iter().map(|target| &target.suite.binary);
    if let Some(binary) = binaries.find(|binary| **binary != default_binary) {
        notices.warn(with_hint(
            format!("workers look for {binary} in their own image"),
            "name an image that has it in kustomization.yaml, or leave out `suite.binary` for Kubernetes' suite",
        ));
    }
}

/// Reads the file of known failures that a run file names with the key `notes`. The CronJob needs a copy of that file.
fn read_known_failures(file: &Path, run_file_content: &[u8]) -> Result<Option<String>, Error> {
    let settings =
        multibeam_runfile::read("", run_file_content, None, &Patch::default()).top_level_scalars;
    let notes_path =
        settings.iter().find(|(key, ..)| key == "notes").and_then(|(_, path, _)| path.as_str());
    notes_path.map(|path| read_text(&file.with_file_name("").join(path))).transpose()
}
