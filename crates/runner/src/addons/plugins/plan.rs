//! Plans which Sonobuoy plugins run on which clusters. The plan is saved with the run, so resuming does not need the
//! plugins' definition files.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_kubernetes::plugins::PluginDefinition;
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_model::secrets::{Redactor, is_secret};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::plugins::ResultFormat;
use multibeam_runfile::DEFAULT_PLUGIN_TIMEOUT;
use multibeam_runs::plugin_records::plugin_plan_path;
use multibeam_runs::request::kubeconfigs::NewKubeconfigs;
use multibeam_runs::secrets::{decrypt_text, encrypt_text};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{read_error, read_limited, read_text, write_json};
use multibeam_support::notice::Notices;
use serde::{Deserialize, Serialize};

use super::options::PluginOptions;
use crate::setup::run_file::load::LoadedRunFile;

const PLAN_FORMAT: u32 = 1;
const MAX_PLAN_BYTES: usize = 256 << 20;

const MAX_PLUGINS: usize = 100;

/// The plugins of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PluginPlan {
    /// Whether a suite runs before the plugins.
    pub(crate) has_suite: bool,
    /// How many times a plugin's pod may be started for each node. A pod is started again only if it was lost (for
    /// example, deleted), not if it failed.
    #[serde(rename = "attempts")]
    pub(super) max_attempts: u32,
    /// How long a plugin that is interrupted may take to clean up.
    pub(super) grace: Duration,
    /// The plugins of each target, in the order of the run's targets.
    pub(super) targets: Vec<TargetPlugins>,
}

/// The plugins of one target, a group of equivalent clusters that share one set of results.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct TargetPlugins {
    pub(super) name: String,
    /// The name of the target's subdirectory in the run's directory.
    pub(super) dir: String,
    /// The target's clusters that have a kubeconfig.
    pub(super) clusters: Vec<ClusterSpec>,
    /// The suite's image registry overrides (`KUBE_TEST_REPO_LIST`), which determine where the sidecar's busybox image
    /// is pulled from.
    pub(super) repo_list: Option<String>,
    pub(super) docker_config: Option<String>,
    /// The plugins, in the order in which they run.
    pub(super) plugins: Vec<PlannedPlugin>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PlannedPlugin {
    /// The definition, with the user's variables set.
    pub(super) definition: PluginDefinition,
    pub(super) timeout: Duration,
    pub(super) namespace: Option<String>,
    pub(super) sidecar_image: Option<String>,
}

/// A plan as stored on disk. It is encrypted, because definitions and variables may contain secrets.
#[derive(Serialize, Deserialize)]
struct EncryptedPlan {
    format: u32,
    encrypted: String,
}

impl PlannedPlugin {
    /// A redactor that hides the values of the plugin's secret variables.
    pub(super) fn redactor(&self) -> Redactor {
        let secrets = self.definition.env_vars().filter(|(name, value)| is_secret(name, value));
        Redactor::of_values(secrets.map(|(_, secret)| secret.to_owned()).collect())
    }
}

impl PluginPlan {
    /// The redactors of all plugins.
    pub(crate) fn redactors(&self) -> impl Iterator<Item = Redactor> {
        self.targets.iter().flat_map(|target| &target.plugins).map(PlannedPlugin::redactor)
    }

    /// Builds the plan from the plugins that the run file lists and the additional plugins in `options`. Returns `None`
    /// if there are no plugins. If the run file asks for plugins only (`is_alone`), the plan has no suite.
    ///
    /// # Errors
    /// When a plugin cannot be read, or cannot run.
    pub(crate) fn from_definitions(
        spec: &RunSpec,
        file: Option<&LoadedRunFile>,
        options: &PluginOptions,
        notices: &Notices,
    ) -> Result<Option<Self>, Error> {
        let run_file_plugins = file.map(|file| file.plugins.clone()).unwrap_or_default();
        let from_run_file =
            run_file_plugins.entries.iter().map(|entry| (Path::new(&entry.path), Some(entry)));
        let mut definitions: Vec<(PluginDefinition, _)> = Vec::new();
        for (path, entry) in
            from_run_file.chain(options.paths.iter().map(|path| (path.as_path(), None)))
        {
            for file in definition_files(path)? {
                let new_definition = read_definition(&file, notices)?;
                let name = &new_definition.config.plugin_name;
                if definitions.iter().any(|(other, _)| other.config.plugin_name == *name) {
                    return Err(Error::input(format!("two plugins are named {name}"))
                        .with_context(file.display().to_string()));
                } else if definitions.len() == MAX_PLUGINS {
                    return Err(Error::input(format!("expected at most {MAX_PLUGINS} plugins")));
                }
                definitions.push((new_definition, entry));
            }
        }
        let names: Vec<_> =
            definitions.iter().map(|(plugin, _)| plugin.config.plugin_name.as_str()).collect();
        if let Some(unmatched_variable) =
            options.env.iter().find(|var| !names.contains(&var.plugin.as_str()))
        {
            let plugin_list = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            return Err(Error::input(format!(
                "{unmatched_variable:?} is a variable for a plugin that is not in the run"
            ))
            .hint(format!("its plugins: {plugin_list}")));
        } else if definitions.is_empty() {
            return Ok(None);
        }
        definitions.sort_by_key(|(plugin, _)| plugin.config.order);
        let mut targets = Vec::new();
        for (index, target) in spec.targets.iter().enumerate() {
            let clusters =
                target.clusters.iter().map(|cluster_index| &spec.clusters[*cluster_index as usize]);
            let clusters: Vec<_> =
                clusters.filter(|cluster| cluster.kubeconfig.is_some()).cloned().collect();
            if clusters.is_empty() {
                return Err(Error::input(format!(
                    "plugins need a cluster, and target {} has no kubeconfig",
                    target.name
                )));
            }
            let plugins = definitions.iter().map(|(definition, entry)| {
                let mut definition = definition.clone();
                for (name, value) in entry.iter().flat_map(|entry| &entry.env[index]) {
                    definition.set_env_var(name, value);
                }
                let name = definition.config.plugin_name.clone();
                for variable in options.env.iter().filter(|variable| variable.plugin == name) {
                    definition.set_env_var(&variable.name, &variable.value);
                }
                let timeout = entry.and_then(|entry| entry.timeout).map(|timeout| timeout.0);
                let sidecar_image = entry.and_then(|entry| entry.sidecar_image.clone());
                PlannedPlugin {
                    definition,
                    timeout: options.timeout.or(timeout).unwrap_or(DEFAULT_PLUGIN_TIMEOUT.0),
                    namespace: entry.and_then(|entry| entry.namespace.clone()),
                    sidecar_image: options.sidecar_image.clone().or(sidecar_image),
                }
            });
            let images = &target.suite.images;
            targets.push(TargetPlugins {
                name: target.name.clone(),
                dir: target.dir_name.clone(),
                clusters,
                repo_list: images.repo_list.clone(),
                docker_config: images.docker_config.clone(),
                plugins: plugins.collect(),
            });
        }
        let attempts = spec.limits.attempts;
        let grace = spec.limits.grace;
        Ok(Some(Self {
            has_suite: !run_file_plugins.is_alone,
            max_attempts: attempts,
            grace,
            targets,
        }))
    }

    /// Saves the plan, encrypted, in the directory of its run.
    pub(super) fn save(&self, directory: &RunDirectory, notices: &Notices) -> Result<(), Error> {
        let text = serde_json::to_string(self).or_fail(ErrorKind::Environment)?;
        let saved = EncryptedPlan { format: PLAN_FORMAT, encrypted: encrypt_text(&text, notices) };
        write_json(&plugin_plan_path(directory), &saved)
    }

    /// Reads the plan that was saved in the directory of a run.
    pub(super) fn load(directory: &RunDirectory) -> Result<Option<Self>, Error> {
        let path = plugin_plan_path(directory);
        if !path.exists() {
            return Ok(None);
        }
        let load = || {
            let bytes = read_limited(&path, MAX_PLAN_BYTES).or_fail(ErrorKind::Input)?;
            let EncryptedPlan { format, encrypted } =
                serde_json::from_slice(&bytes).or_fail(ErrorKind::Input)?;
            if format != PLAN_FORMAT {
                return Err(Error::input(format!("expected format {PLAN_FORMAT}, found {format}"))
                    .hint("is it from another version of multibeam?"));
            }
            let mut plan: Self =
                serde_json::from_str(&decrypt_text(&encrypted)?).or_fail(ErrorKind::Input)?;
            NewKubeconfigs::apply_stored(
                directory,
                plan.targets.iter_mut().flat_map(|target| &mut target.clusters),
            )?;
            Ok(Some(plan))
        };
        load().map_err(|error| error.with_context(path.display().to_string()))
    }
}

/// Validates the plugins of a run file by reading them as a run would.
///
/// # Errors
/// When a plugin cannot be read, or cannot run.
pub fn check(file: &LoadedRunFile, notices: &Notices) -> Result<(), Error> {
    PluginPlan::from_definitions(&file.run, Some(file), &PluginOptions::default(), notices)
        .map(drop)
}

/// Returns `path` if it is a file, or the YAML files in it if it is a directory.
///
/// # Errors
/// When it is a URL, or a directory that is unreadable or has no such file.
pub fn definition_files(path: &Path) -> Result<Vec<PathBuf>, Error> {
    if path.to_string_lossy().contains("://") && !path.exists() {
        return Err(Error::input("expected a file or a directory as a plugin, got a URL")
            .hint("download it first"));
    } else if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let to_error = |error| read_error(ErrorKind::Input, path, error);
    let entries = fs::read_dir(path).map_err(to_error)?.map(|entry| Ok(entry?.path()));
    let mut files: Vec<PathBuf> = entries.collect::<std::io::Result<_>>().map_err(to_error)?;
    files.retain(|file| file.extension().is_some_and(|ext| ext == "yaml") && !file.is_dir());
    files.sort();
    if files.is_empty() {
        Err(Error::input(format!("expected plugins that end in .yaml in {}", path.display())))
    } else {
        Ok(files)
    }
}

fn read_definition(file: &Path, notices: &Notices) -> Result<PluginDefinition, Error> {
    let definition = PluginDefinition::parse(&read_text(file)?).or_fail(ErrorKind::Input);
    let definition = definition.map_err(|error| error.with_context(file.display().to_string()))?;
    let name = &definition.config.plugin_name;
    let format = &definition.config.result_format;
    if ResultFormat::named(format).is_none() {
        notices.warn(format_args!(
            "plugin {name}: its results are kept but not read, because {format:?} is not junit, gojson, manual, or raw"
        ));
    }
    if definition.config.skip_cleanup {
        notices.note(format_args!(
            "plugin {name}: skip-cleanup is ignored; the logs of its pods are kept"
        ));
    }
    Ok(definition)
}
