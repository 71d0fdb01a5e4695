//! Describes a run that has only flags, as a patch of an empty run file, and saves that file on request.

use std::io;
use std::path::Path;

use multibeam_model::run::DisruptiveSpecs;
use multibeam_model::secrets::replace_secrets;
use multibeam_runfile::{AUTO_PROCESSES, Flag, Mode, Patch, empty_run_file};
use multibeam_runs::secrets::{decrypt_within, encrypt_text};
use multibeam_support::error::Error;
use multibeam_support::files::{read_text, resolve_regular_file, write_new};
use multibeam_support::notice::Notices;
use multibeam_text::join_with_and;
use serde_json::json;

use super::flags::{PROCESSES, processes};
use super::given::{Given, SuiteChoice};
use super::targets::{
    ClusterEntry, TargetEntry, find_clusters, group_into_targets, note_on_differing_builds,
    path_for_run_file,
};
use super::{Loading, RunFilePurpose};
use crate::setup::run_file::load::{LoadedRunFile, SourceFile, load_patched};
use crate::setup::suites::images::query_suite_release;
use crate::setup::suites::release_choice::choose_releases;

/// The name of the file in messages, unless it is saved.
const UNSAVED_FILE_NAME: &str = "flags";

/// What a run does where its flags are silent.
#[derive(Debug, Default)]
pub(super) struct Implied {
    /// The mode, which may be the default.
    pub(super) mode: Option<Mode>,
    /// Whether the suite is not Kubernetes'.
    pub(super) is_custom_suite: bool,
    /// Whether the flags only leave specs out, so that those are conformance tests. Otherwise all of Kubernetes' suite
    /// would run.
    pub(super) has_conformance_focus: bool,
    pub(super) has_only_plugins: bool,
    /// Whether earlier failures will select the specs.
    pub(super) is_rerun: bool,
}

/// Loads the run that `given` describes, tells the user what each target will run, and writes the file `save_as`.
pub(super) async fn load(
    given: &Given,
    save_as: Option<&Path>,
    loading: &Loading<'_>,
) -> Result<LoadedRunFile, Error> {
    let Loading { purpose, location, path_checks, notices, .. } = *loading;
    let implied = Implied::new(given, purpose).await?;
    let only_lists = purpose == RunFilePurpose::List && given.suite.is_some() && save_as.is_none();
    // Only Kubernetes' suite needs a cluster. Other suites get one only if the user names it.
    let clusters = if (implied.is_custom_suite || only_lists) && !given.names_clusters() {
        vec![ClusterEntry::placeholder()]
    } else {
        find_clusters(given, location, save_as, notices).await?
    };
    let targets = group_into_targets(given, &clusters);
    announce(given, &implied, &targets, &clusters, notices);

    let name = save_as.map_or(UNSAVED_FILE_NAME.to_owned(), |path| path.display().to_string());
    let source = SourceFile::generated(name, empty_run_file())?;
    let patch = implied.patch(given, &targets);
    let mut run_file = load_patched(source, &patch, None, implied.mode, path_checks, notices)?;
    if !given.names_clusters() {
        run_file.run.disruptive_specs = DisruptiveSpecs::UnnamedCluster;
    }
    run_file.filter_flags = given.patch().filter_flags();
    run_file.filter_flags.extend(given.options.mode.map(|mode| format!("--mode {mode}")));
    if !implied.has_only_plugins {
        let versions =
            clusters.into_iter().filter_map(|cluster| Some((cluster.name, cluster.version?)));
        choose_releases(&mut run_file, &versions.collect(), path_checks.suites, notices).await?;
    }
    if let Some(path) = save_as {
        run_file.read_name_lists()?;
        let mut saved = given.clone();
        for list in saved.spec_lists.iter_mut().chain(&mut saved.skip_lists) {
            if resolve_regular_file(Path::new(list)).is_none() {
                return Err(Error::input(format!(
                    "--save cannot use the list {list}, because that is a pipe or a stream"
                ))
                .hint("later runs have to read it, so save it as a file"));
            }
            *list = path_for_run_file(Path::new(list), path);
        }
        replace_secrets(&mut saved.args, &mut saved.env, |_, secret| encrypt_text(secret, notices));
        save(path, &implied.patch(&saved, &targets).to_run_file(implied.mode.is_some()))?;
        notices.info(format_args!("saved as {}", path.display()));
    }
    Ok(run_file)
}

impl Implied {
    async fn new(given: &Given, purpose: RunFilePurpose) -> Result<Self, Error> {
        let is_custom_suite = match &given.suite {
            // Only Kubernetes' `e2e.test` reports a release.
            Some(SuiteChoice::Binary(path)) => {
                query_suite_release(Path::new(path)).await?.is_none()
            }
            _ => false,
        };
        let is_rerun = purpose == RunFilePurpose::Rerun;
        let has_filters = is_rerun || given.has_filters();
        let mut mode = given.options.mode;
        let has_only_plugins =
            !given.plugins.is_empty() && given.suite.is_none() && mode.is_none() && !has_filters;
        let runs_conformance = !is_custom_suite && !has_only_plugins && mode.is_none();
        if runs_conformance && !has_filters && !given.options.skip_idle_waits {
            mode = Some(Mode::CertifiedConformance);
        }
        let has_conformance_focus =
            runs_conformance && mode.is_none() && !is_rerun && !given.chooses_specs();
        Ok(Self { mode, is_custom_suite, has_conformance_focus, has_only_plugins, is_rerun })
    }

    /// All keys of the run.
    pub(super) fn patch(&self, given: &Given, targets: &[TargetEntry]) -> Patch {
        let mut patch = Patch::default();
        let is_named = matches!(targets, [only] if given.name.as_ref() == Some(&only.name));
        let flag = if is_named { "--name" } else { "--kubeconfig" };
        patch.push(Flag::replaces(flag, "targets"), json!(targets));
        if let Some(mode) = self.mode {
            if mode.certifies() {
                patch.push(Flag::replaces("--mode", "certified"), json!(true));
            }
            patch.push(Flag::replaces("--mode", "suite.focus"), json!(mode.focus()));
            if !mode.skip().is_empty() {
                patch.push(Flag::replaces("--mode", "suite.skip"), json!(mode.skip()));
            }
        } else if self.has_conformance_focus {
            patch.push(
                Flag::replaces("--focus", "suite.focus"),
                json!(Mode::CertifiedConformance.focus()),
            );
        }
        if given.processes.is_none() && !self.is_custom_suite {
            patch.push(PROCESSES, processes(AUTO_PROCESSES));
        }
        patch.append(given.patch());
        patch
    }
}

fn announce(
    given: &Given,
    implied: &Implied,
    targets: &[TargetEntry],
    clusters: &[ClusterEntry],
    notices: &Notices,
) {
    let has_suite_settings =
        !given.env.is_empty() || !given.args.is_empty() || given.timeout.is_some();
    if implied.has_only_plugins && has_suite_settings {
        notices.note("no suite runs, so its variables, arguments, and time limit have no effect");
    }
    for target in targets {
        notices.info(describe_target(given, implied, target));
    }
    let is_certified = implied.mode.is_some_and(Mode::certifies);
    if !implied.has_only_plugins
        && let Some(note) = note_on_differing_builds(clusters, is_certified)
    {
        notices.note(note);
    }
}

/// A line that says what a target will run, such as `v1.36.2: mode quick, on east and west`.
pub(super) fn describe_target(given: &Given, implied: &Implied, target: &TargetEntry) -> String {
    let clusters = match &target.clusters[..] {
        [only] if only.is_placeholder() => "no cluster".to_owned(),
        clusters => {
            let names: Vec<&str> = clusters.iter().map(|cluster| cluster.name.as_str()).collect();
            join_with_and(&names)
        }
    };
    format!("{}: {}, on {clusters}", target.name, describe_specs(given, implied, &target.name))
}

fn describe_specs(given: &Given, implied: &Implied, target: &str) -> String {
    if implied.has_only_plugins {
        return "only plugins (--mode or --focus adds the suite)".to_owned();
    }
    let suite = match &given.suite {
        Some(SuiteChoice::Binary(path)) => format!(" of {path}"),
        Some(SuiteChoice::Release(release)) if release != target => format!(" of {release}"),
        _ => String::new(),
    };
    match implied.mode {
        Some(Mode::CertifiedConformance) => {
            return format!("all conformance tests{suite}, for certification");
        }
        Some(mode) => return format!("mode {mode}{suite}"),
        None => {}
    }
    let has_only_focus = !Given { focus: Vec::new(), ..given.clone() }.has_filters();
    let focuses_conformance =
        implied.has_conformance_focus || given.focus == Mode::CertifiedConformance.focus();
    if implied.is_rerun {
        format!("the failed specs{suite}")
    } else if focuses_conformance && has_only_focus {
        format!("all conformance tests{suite}")
    } else if implied.has_conformance_focus || given.chooses_specs() {
        format!("specs{suite} matching the filters")
    } else if given.has_filters() {
        let flag = if given.skip.is_empty() { "--skip-list" } else { "--skip" };
        format!("all specs{suite} not excluded by {flag}")
    } else {
        format!("all specs{suite}")
    }
}

/// Writes the run file. An existing file with different content is not overwritten.
pub(super) fn save(path: &Path, text: &str) -> Result<(), Error> {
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
