//! Generates a run file from the command-line flags and the clusters' versions, for users who do not provide one.

mod overrides;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::join_all;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_images::SuiteSource;
use multibeam_kubernetes::{Cluster, ClusterAccess, Identity, Timeouts};
use multibeam_model::idle_waits;
use multibeam_model::run::DisruptiveSpecs;
use multibeam_runfile::{AUTO_PROCESSES, HumanDuration, Mode};
use multibeam_runs::grpc::clusters::site_clusters;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::secrets::{decrypt_within, encrypt_text};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{read_text, write_new};
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use multibeam_text::count;
use multibeam_worker::agent::check_binary;

use super::arguments::{SuiteArguments, replace_path_arguments};
use super::images::{query_suite_release, suite_source};
use super::release_choice::{choose_suite_release, may_have_exact_suite};
use crate::setup::run_file::clusters::{
    ChosenCluster, ClusterSelection, announce_current_context, current_cluster_name,
    require_lasting_kubeconfig, resolve_cluster_flags,
};
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::findings::require_valid_with_findings;
use crate::setup::run_file::generated::{
    ClusterEntry, RunFromFlags, SuiteChoice, VerbatimSettings,
};
use crate::setup::run_file::load::{LoadedRunFile, SourceFile, validate_run_file};

/// The name of the generated file in messages, unless it is saved.
const GENERATED_FILE_NAME: &str = "flags";

/// The name of the cluster entry of a suite that needs no cluster.
const NO_CLUSTER: &str = "local";

/// What the generated run file will be used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunFilePurpose {
    Run,
    /// Earlier failures will select the specs.
    Rerun,
    /// The specs are only listed.
    List,
}

/// How long a cluster may take to report its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The suite, specs, and clusters of a run without a run file. The default is each cluster's conformance suite.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// The clusters. A suite other than Kubernetes' needs none.
    pub clusters: ClusterSelection,
    /// The path of a Ginkgo test binary, or a release of Kubernetes such as `v1.36.2`.
    pub suite: Option<String>,
    /// A mirror of Kubernetes' images, or an image archive or directory with the suite.
    pub registry: Option<String>,
    /// Go regular expressions for the specs to run.
    pub focus: Vec<String>,
    /// Go regular expressions for the specs to leave out.
    pub skip: Vec<String>,
    /// Ginkgo's label filter.
    pub label_filter: Option<String>,
    /// Labels for every target.
    pub labels: Vec<(String, String)>,
    /// The name of the run. Also names the target if there is only one.
    pub name: Option<String>,
    /// The maximum number of times Ginkgo attempts a failing spec.
    pub flake_attempts: Option<u32>,
    /// The time limit of the suite.
    pub timeout: Option<Duration>,
    /// Whether a target stops at its first failed spec.
    pub fail_fast: bool,
    /// Environment variables of the suite.
    pub env: Vec<(String, String)>,
    /// Arguments for the suite, as given to `e2e.test`. Those that correspond to another field, a cluster, or the
    /// report directory are applied as that setting. Relative file paths are resolved against the working directory.
    pub args: Vec<String>,
    /// Suite processes per cluster, or [`AUTO_PROCESSES`]. The default is automatic for Kubernetes' suite, and 4 for
    /// others.
    pub processes: Option<u32>,
    /// Sonobuoy plugins. If no field selects a suite or specs, only the plugins run.
    /// [`Run::plugins`](crate::Run::plugins) adds more.
    pub plugins: Vec<PathBuf>,
    /// How long each plugin may take.
    pub plugin_timeout: Option<Duration>,
    /// Where to save these settings as a run file.
    pub save: Option<PathBuf>,
}

/// Loads a run file with `selection` on top of it, or generates one from `selection` if `file` is `None`.
///
/// # Errors
/// When the file or a flag is wrong, or a cluster cannot be asked for its release.
pub async fn load(
    file: Option<&Path>,
    selection: &Selection,
    mode: Option<Mode>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    let options = RunOptions { mode, ..RunOptions::default() };
    let purpose = RunFilePurpose::Run;
    match file {
        Some(path) => selection.load_on_top_of(path, None, mode, purpose, path_checks, notices),
        None => generate(selection, &options, purpose, None, path_checks, notices).await,
    }
}

/// Generates a run file from `selection`. A file saved with `--save` also includes `options`. `location` is where the
/// run is about to start, if it is.
pub(crate) async fn generate(
    selection: &Selection,
    options: &RunOptions,
    purpose: RunFilePurpose,
    location: Option<&Location>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    let run = interpret_flags(selection, options, purpose, location, path_checks, notices).await?;
    let mut run_file = validate_flags(&run, selection.save.as_deref(), path_checks, notices)?;
    // Forget the positions of paths, so that later diagnostics do not point to lines of a file that the user has never
    // seen.
    run_file.mentioned_paths.clear();
    if !run.are_clusters_named {
        run_file.run.disruptive_specs = DisruptiveSpecs::UnnamedCluster;
    }
    run_file.filter_flags = run.filter_flags();
    run_file.filter_flags.extend(options.mode.map(|mode| format!("--mode {mode}")));
    if let Some(path) = &selection.save {
        let text =
            run.with_secrets(|secret| encrypt_text(secret, notices)).generate_run_file().text();
        save(path, &(text + &options.to_run_file_lines()?))?;
        notices.info(format_args!("saved as {}", path.display()));
    }
    Ok(run_file)
}

/// Checks flags by the rules of a run file that is at `path`. Findings name the flags.
fn validate_flags(
    run: &RunFromFlags,
    path: Option<&Path>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<LoadedRunFile, Error> {
    let name = path.map_or(GENERATED_FILE_NAME.to_owned(), |path| path.display().to_string());
    let file = run.generate_run_file();
    let (run_file, diagnostics) =
        validate_run_file(SourceFile::generated(name, file.text())?, run.mode, path_checks);
    require_valid_with_findings(run_file, file.attribute_to_flags(&diagnostics), notices)
}

/// Reads the value of `--registry`. Also returns whether it is an archive or a directory.
fn parse_registry(registry: Option<&str>) -> Result<(Option<String>, bool), Error> {
    Ok(match registry.map(SuiteSource::parse).transpose()? {
        Some(SuiteSource::Registry(registry)) => (Some(registry), false),
        // Make the path absolute, because the run file may be in a different directory.
        Some(SuiteSource::Archive(path) | SuiteSource::Directory(path)) => {
            let path = std::path::absolute(path).or_fail(ErrorKind::Input)?;
            (Some(path.to_string_lossy().into_owned()), true)
        }
        None => (None, false),
    })
}

fn filter_with_mode_error(mode: Mode) -> Error {
    Error::input(format!("mode {mode} selects the specs, so it takes no filter"))
}

/// The error for `multibeam run` without a run file or flags. The conformance suite disrupts a cluster, so Multibeam
/// does not default to the kubeconfig's current cluster.
pub fn nothing_to_run_error() -> Error {
    let current = resolve_cluster_flags(&ClusterSelection::default())
        .ok()
        .and_then(|clusters| clusters.into_iter().next());
    let hint = match current {
        Some(ChosenCluster { name, context, .. }) => format!(
            "`{}` certifies {name}, the current cluster of your kubeconfig; for a run file, use -f",
            multibeam_text::shell::flag_with_value("multibeam run --context", &context)
        ),
        None => {
            "name a cluster with --kubeconfig, a run file with -f, or a test binary with --suite"
                .to_owned()
        }
    };
    Error::input("expected a cluster, a run file, or a suite").hint(hint)
}

/// Interprets the flags, and tells the user what each target will run.
///
/// # Errors
/// When a flag is wrong, or a cluster cannot be asked for its release.
async fn interpret_flags(
    flags: &Selection,
    options: &RunOptions,
    purpose: RunFilePurpose,
    location: Option<&Location>,
    path_checks: PathChecks,
    notices: &Notices,
) -> Result<RunFromFlags, Error> {
    let (flags, settings) = &extract_settings(flags)?;
    let suite = flags.suite.as_deref().map(parse_suite).transpose()?;
    // Only Kubernetes' suite needs a cluster. Other suites get one only if the user names it.
    let is_custom_suite = match &suite {
        // Only Kubernetes' `e2e.test` reports a release, so a binary that reports none is a custom suite.
        Some(SuiteChoice::Binary(path)) => query_suite_release(Path::new(path)).await?.is_none(),
        _ => false,
    };
    let only_lists = purpose == RunFilePurpose::List && suite.is_some() && flags.save.is_none();
    let mut clusters = if (is_custom_suite || only_lists) && !flags.specifies_clusters() {
        vec![ClusterEntry { name: NO_CLUSTER.to_owned(), ..ClusterEntry::default() }]
    } else if let Some(clusters) = clusters_of_site(flags, location, notices).await? {
        clusters
    } else {
        if !flags.specifies_clusters() {
            let is_on_services = location.is_some_and(|location| location.endpoint.is_some());
            announce_current_context(is_on_services, notices)?;
        }
        identify_clusters(flags, resolve_cluster_flags(&flags.clusters)?, notices).await?
    };
    let mode = options.mode;
    let is_rerun = purpose == RunFilePurpose::Rerun;
    let names_specs = is_rerun || !flags.focus.is_empty() || settings.label_filter.is_some();
    let has_filters = names_specs || !flags.skip.is_empty();
    if let Some(mode) = mode.filter(|_| has_filters) {
        return Err(filter_with_mode_error(mode));
    }
    let has_only_plugins =
        !flags.plugins.is_empty() && suite.is_none() && mode.is_none() && !has_filters;
    let may_certify =
        !is_custom_suite && !options.skip_idle_waits && !idle_waits::is_enabled_in(&flags.env);
    let mode = mode.or_else(|| {
        (may_certify && !has_filters && !has_only_plugins).then_some(Mode::CertifiedConformance)
    });
    let plugins = flags
        .plugins
        .iter()
        .map(|path| Ok(std::path::absolute(path)?.to_string_lossy().into_owned()));
    if has_only_plugins
        && !(flags.env.is_empty() && flags.args.is_empty() && flags.timeout.is_none())
    {
        notices.note("no suite runs, so its variables, arguments, and time limit have no effect");
    }
    // If `--skip` is the only filter, focus on the conformance tests. With no focus, the whole e2e suite would run,
    // minus the skipped specs.
    let only_skips = !names_specs && !is_custom_suite && mode.is_none();
    let focus = if only_skips { Mode::CertifiedConformance.focus() } else { flags.focus.clone() };
    let (registry, is_registry_local) = parse_registry(flags.registry.as_deref())?;
    if suite.is_none() && !has_only_plugins {
        choose_releases(&mut clusters, flags.registry.as_deref(), path_checks.suites, notices)
            .await;
    }
    let run = RunFromFlags {
        suite,
        registry,
        is_registry_local,
        mode,
        focus,
        has_explicit_focus: !only_skips,
        skip: flags.skip.clone(),
        settings: VerbatimSettings { seed: options.seed.or(settings.seed), ..settings.clone() },
        is_rerun,
        processes: flags.processes.or((!is_custom_suite).then_some(AUTO_PROCESSES)),
        plugins: plugins.collect::<io::Result<_>>().or_fail(ErrorKind::Input)?,
        plugin_timeout: flags.plugin_timeout.map(HumanDuration),
        has_only_plugins,
        are_clusters_named: flags.specifies_clusters(),
        clusters,
    };
    for (target, clusters) in run.clusters_by_target() {
        notices.info(describe_target(&run, &target, &clusters));
    }
    run.note_on_differing_builds().filter(|_| !has_only_plugins).inspect(|note| notices.note(note));
    Ok(run)
}

/// The clusters that have workers, if the run goes to a site, and neither names a cluster nor has a worker for
/// kubectl's current context. That context is usually the cluster of the services.
async fn clusters_of_site(
    flags: &Selection,
    location: Option<&Location>,
    notices: &Notices,
) -> Result<Option<Vec<ClusterEntry>>, Error> {
    let Some(location) = location.filter(|_| !flags.specifies_clusters()) else { return Ok(None) };
    let Some(clusters) = site_clusters(location, notices).await? else { return Ok(None) };
    if current_cluster_name()?.is_some_and(|current| clusters.contains(&current)) {
        return Ok(None);
    }
    Ok(Some(clusters.into_iter().map(|name| ClusterEntry { name, ..Default::default() }).collect()))
}

/// For each cluster whose exact release has no published suite, selects the newest patch of the same minor release.
/// This needs a registry lookup. If `downloads_suites` is false, this host may be unable to reach the registry, so the
/// lookup is done only for versions that certainly have no official suite, such as vendor-only patch numbers.
async fn choose_releases(
    clusters: &mut [ClusterEntry],
    registry: Option<&str>,
    downloads_suites: bool,
    notices: &Notices,
) {
    // An invalid source is reported when a suite is needed.
    let Ok(source) = suite_source(registry) else { return };
    let versions: BTreeSet<_> =
        clusters.iter().filter_map(|cluster| cluster.version.clone()).collect();
    for version in
        versions.into_iter().filter(|version| downloads_suites || !may_have_exact_suite(version))
    {
        let release = choose_suite_release(&version, &source, notices).await;
        let matching =
            clusters.iter_mut().filter(|cluster| cluster.version.as_ref() == Some(&version));
        matching.for_each(|cluster| cluster.release.clone_from(&release));
    }
}

/// Moves suite arguments such as `--ginkgo.focus` into the corresponding settings. As with the Ginkgo CLI, a suite
/// argument overrides or extends the equivalent command-line flag.
fn extract_settings(given: &Selection) -> Result<(Selection, VerbatimSettings), Error> {
    let SuiteArguments {
        focus,
        skip,
        label_filter,
        timeout,
        seed,
        fail_fast,
        rest: mut suite_args,
    } = SuiteArguments::parse(&given.args)?;
    let mut selection = given.clone();
    let non_empty = |values: Vec<String>| values.into_iter().filter(|value| !value.is_empty());
    selection.focus.extend(non_empty(focus));
    selection.skip.extend(non_empty(skip));
    let ClusterSelection { kubeconfig, context } = &mut selection.clusters;
    kubeconfig.extend(
        non_empty(take_flag_values(&mut suite_args, &["kubeconfig"]))
            .next_back()
            .map(PathBuf::from),
    );
    context.extend(
        non_empty(take_flag_values(&mut suite_args, &["context", "kube-context"])).next_back(),
    );
    take_flag_values(&mut suite_args, &["report-dir"]);
    // Make file arguments absolute, because the suite runs in a different working directory.
    replace_path_arguments(&mut suite_args, Path::new("."), |given, path| {
        given.is_relative().then_some(path)
    });
    let attempts = given.flake_attempts.filter(|attempts| *attempts > 1);
    let attempts = attempts.map(|attempts| format!("--ginkgo.flake-attempts={attempts}"));
    let settings = VerbatimSettings {
        name: given.name.clone(),
        labels: given.labels.iter().cloned().collect(),
        label_filter: non_empty(given.label_filter.iter().cloned().chain(label_filter).collect())
            .next_back(),
        timeout: timeout.or(given.timeout).filter(|timeout| !timeout.is_zero()),
        seed,
        fail_fast: fail_fast.or(given.fail_fast.then_some(true)),
        env: given.env.iter().cloned().collect(),
        args: attempts.into_iter().chain(suite_args).collect(),
    };
    Ok((selection, settings))
}

/// Reads the value of `--suite`: a path such as `./my.test`, or a release such as `v1.36.2`.
fn parse_suite(text: &str) -> Result<SuiteChoice, Error> {
    let numbers = text.strip_prefix('v').unwrap_or(text);
    let is_number = numbers.starts_with(|c: char| c.is_ascii_digit()) && !text.contains('/');
    if is_number && !Path::new(text).exists() {
        return Ok(SuiteChoice::Release(format!("v{numbers}")));
    }
    // The suite runs in its binary's directory, so the path must be absolute.
    let path = std::path::absolute(text)
        .map_err(|error| Error::input("--suite names no file or release").caused_by(error))?;
    check_binary(&path).map_err(|text| Error::from_text(ErrorKind::Input, text))?;
    Ok(SuiteChoice::Binary(path.to_string_lossy().into_owned()))
}

/// Queries the version of each cluster, and rejects duplicate clusters.
async fn identify_clusters(
    flags: &Selection,
    chosen: Vec<ChosenCluster>,
    notices: &Notices,
) -> Result<Vec<ClusterEntry>, Error> {
    // The timeout is short, because the user is waiting.
    let timeouts = Timeouts { request: VERSION_TIMEOUT, ..Timeouts::default() };
    let identify = |access: ClusterAccess| async move {
        Cluster::open(&access, timeouts).await?.identify_with_version().await
    };
    let work = join_all(chosen.iter().map(ChosenCluster::connection_settings).map(identify));
    let message = format!("asking {} for the release", count(chosen.len(), "cluster"));
    let responses = notices.with_progress(&message, work).await;
    let mut seen: Vec<(String, String)> = Vec::new();
    let mut identified = Vec::new();
    for (cluster, response) in chosen.into_iter().zip(responses) {
        let (Identity { uid, git_version, .. }, version) =
            response.or_fail(ErrorKind::Environment)?;
        if let Some((_, other)) = seen.iter().find(|(identified, _)| *identified == uid) {
            return Err(Error::input(format!(
                "expected different clusters, but {other} and {} are the same one",
                cluster.name
            )));
        }
        seen.push((uid, cluster.name.clone()));
        let suite_release = version.suite_release().ok_or_else(|| {
            let message =
                format!("cannot tell the release of {}: it is {git_version:?}", cluster.name);
            Error::input(message).hint("name the suite with --suite, such as --suite v1.36.2")
        });
        // With `--suite`, the cluster's release is not needed to choose a suite, so an unrecognized version is not an
        // error.
        let release = if flags.suite.is_some() { suite_release.ok() } else { Some(suite_release?) };
        identified.push(ClusterEntry {
            kubeconfig: Some(kubeconfig_path(&cluster, flags.save.as_deref())?),
            context: Some(cluster.context),
            name: cluster.name,
            version: Some(version),
            release,
        });
    }
    Ok(identified)
}

/// The path of a kubeconfig, for writing into a run file. It is relative if the kubeconfig is below the run file's
/// directory.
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
    if run_file_path.is_some() {
        require_lasting_kubeconfig(path, "--save")?;
    }
    let directory = run_file_path.and_then(|run_file_path| std::path::absolute(run_file_path).ok());
    let relative =
        directory.as_deref().and_then(Path::parent).and_then(|dir| path.strip_prefix(dir).ok());
    Ok(match relative {
        Some(name) => format!("./{}", name.display()),
        None => path.to_string_lossy().into_owned(),
    })
}

/// A line that says what a target will run, such as `v1.36.2: mode quick, on east and west`.
fn describe_target(run: &RunFromFlags, target: &str, clusters: &[&ClusterEntry]) -> String {
    let suite = match &run.suite {
        Some(SuiteChoice::Binary(path)) => format!(" of {path}"),
        Some(SuiteChoice::Release(release)) if release != target => format!(" of {release}"),
        _ => String::new(),
    };
    let specs = match run.mode {
        _ if run.has_only_plugins => "only plugins (--mode or --focus adds the suite)".to_owned(),
        Some(Mode::CertifiedConformance) => {
            format!("all conformance tests{suite}, for certification")
        }
        Some(mode) => format!("mode {mode}{suite}"),
        None if run.is_rerun => format!("the failed specs{suite}"),
        None if run.settings.label_filter.is_some() => {
            format!("specs{suite} matching the filters")
        }
        None if run.focus.is_empty() && run.skip.is_empty() => {
            format!("all specs{suite}")
        }
        None if run.focus.is_empty() => format!("all specs{suite} not excluded by --skip"),
        None if run.focus == Mode::CertifiedConformance.focus() && run.skip.is_empty() => {
            format!("all conformance tests{suite}")
        }
        None => format!("specs{suite} matching the filters"),
    };
    let names: Vec<&str> = clusters.iter().map(|cluster| cluster.name.as_str()).collect();
    let cluster_list = match names.split_last() {
        _ if names == [NO_CLUSTER] && clusters[0].kubeconfig.is_none() => "no cluster".to_owned(),
        Some((last, [])) => (*last).to_owned(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => String::new(),
    };
    format!("{target}: {specs}, on {cluster_list}")
}

/// Writes the run file. An existing file with different content is not overwritten.
fn save(path: &Path, text: &str) -> Result<(), Error> {
    if path.is_file()
        && read_text(path).is_ok_and(|existing| decrypt_within(&existing) == decrypt_within(text))
    {
        return Ok(());
    }
    write_new(path, text.as_bytes()).map_err(|error| {
        let message = format!("cannot write {}", path.display());
        match error.kind() {
            io::ErrorKind::AlreadyExists => Error::input(message)
                .caused_by(error)
                .hint("use it with -f, or save to another name"),
            _ => Error::environment(message).caused_by(error),
        }
    })
}

#[cfg(test)]
mod tests;
