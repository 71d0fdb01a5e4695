//! Which plugins run on which clusters. This is saved with the run, so that it can be resumed without its files.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_kubernetes::plugins::Definition;
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_model::secrets::{Redactor, is_secret};
use multibeam_results::layout::RunDirectory;
use multibeam_results::plugins::ResultFormat;
use serde::{Deserialize, Serialize};

use super::wanted::Plugins;
use crate::services::secrets::{decrypted_text, encrypted_text};
use crate::setup::run_file::load::Loaded;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{read, read_text, unread, write_json};
use crate::support::notice::Notices;

/// The file in the hidden directory of a run, its version, and its largest size.
const SAVED: &str = "plugins.json";
const FORMAT: u32 = 1;
const MAX_SAVED: usize = 256 << 20;

/// How long a plugin may take by default, as in Sonobuoy.
const TIMEOUT: Duration = Duration::from_secs(6 * 60 * 60);

/// The most plugins of a run.
const MAX_PLUGINS: usize = 100;

/// The plugins of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Plan {
    /// Whether a suite runs before them.
    pub(crate) has_suite: bool,
    /// How many pods a plugin gets on a node, if they are lost.
    pub(super) attempts: u32,
    /// How long a plugin that is interrupted may take to clean up.
    pub(super) grace: Duration,
    /// The plugins of each target, in the order of the run's targets.
    pub(super) targets: Vec<Target>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Target {
    pub(super) name: String,
    pub(super) dir: String,
    /// The target's clusters that have a kubeconfig.
    pub(super) clusters: Vec<ClusterSpec>,
    /// The suite's list of registries, which says where its busybox is.
    pub(super) repo_list: Option<String>,
    pub(super) docker_config: Option<String>,
    /// The plugins, in the order in which they run.
    pub(super) plugins: Vec<Plugin>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Plugin {
    /// The definition, with the user's variables set.
    pub(super) definition: Definition,
    pub(super) timeout: Duration,
    pub(super) namespace: Option<String>,
    pub(super) sidecar_image: Option<String>,
}

/// A plan on disk. Definitions and variables may have secrets.
#[derive(Serialize, Deserialize)]
struct Saved {
    format: u32,
    encrypted: String,
}

impl Plugin {
    /// A redactor that hides the values of the plugin's secret variables.
    pub(super) fn redactor(&self) -> Redactor {
        let secrets = self.definition.variables().filter(|(name, value)| is_secret(name, value));
        Redactor::of_values(secrets.map(|(_, secret)| secret.to_owned()).collect())
    }
}

impl Plan {
    /// The redactors of all plugins.
    pub(crate) fn redactors(&self) -> impl Iterator<Item = Redactor> {
        self.targets.iter().flat_map(|target| &target.plugins).map(Plugin::redactor)
    }

    /// Reads the plugins of a run `file`, and those that are `wanted` besides. `None` without any.
    ///
    /// # Errors
    /// When one cannot be read, or cannot run.
    pub(crate) fn read(
        spec: &RunSpec,
        file: Option<&Loaded>,
        wanted: &Plugins,
        notices: &Notices,
    ) -> Result<Option<Self>, Error> {
        let listed = file.map(|file| file.plugins.clone()).unwrap_or_default();
        let of_file = listed.entries.iter().map(|entry| (Path::new(&entry.path), Some(entry)));
        let mut all: Vec<(Definition, _)> = Vec::new();
        for (path, entry) in of_file.chain(wanted.paths.iter().map(|path| (path.as_path(), None))) {
            for file in files(path)? {
                let found = definition(&file, notices)?;
                let name = &found.config.plugin_name;
                if all.iter().any(|(other, _)| other.config.plugin_name == *name) {
                    return Err(Error::input(format!("two plugins are named {name}"))
                        .within(file.display().to_string()));
                } else if all.len() == MAX_PLUGINS {
                    return Err(Error::input(format!("expected at most {MAX_PLUGINS} plugins")));
                }
                all.push((found, entry));
            }
        }
        let names =
            Vec::from_iter(all.iter().map(|(plugin, _)| plugin.config.plugin_name.as_str()));
        if let Some(stray) = wanted.env.iter().find(|var| !names.contains(&var.plugin.as_str())) {
            let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            return Err(Error::input(format!(
                "{stray:?} is a variable for a plugin that is not in the run"
            ))
            .hint(format!("its plugins: {known}")));
        } else if all.is_empty() {
            return Ok(None);
        }
        all.sort_by_key(|(plugin, _)| plugin.config.order);
        let mut targets = Vec::new();
        for (index, target) in spec.targets.iter().enumerate() {
            let clusters = target.clusters.iter().map(|at| &spec.clusters[*at as usize]);
            let clusters =
                Vec::from_iter(clusters.filter(|cluster| cluster.kubeconfig.is_some()).cloned());
            if clusters.is_empty() {
                return Err(Error::input(format!(
                    "plugins need a cluster, and target {} has no kubeconfig",
                    target.name
                )));
            }
            let plugins = all.iter().map(|(definition, entry)| {
                let mut definition = definition.clone();
                for (name, value) in entry.iter().flat_map(|entry| &entry.env[index]) {
                    definition.set_variable(name, value);
                }
                let name = definition.config.plugin_name.clone();
                for variable in wanted.env.iter().filter(|variable| variable.plugin == name) {
                    definition.set_variable(&variable.name, &variable.value);
                }
                let timeout = entry.and_then(|entry| entry.timeout).map(|timeout| timeout.0);
                let sidecar_image = entry.and_then(|entry| entry.sidecar_image.clone());
                Plugin {
                    definition,
                    timeout: wanted.timeout.or(timeout).unwrap_or(TIMEOUT),
                    namespace: entry.and_then(|entry| entry.namespace.clone()),
                    sidecar_image: wanted.sidecar_image.clone().or(sidecar_image),
                }
            });
            let images = &target.suite.images;
            targets.push(Target {
                name: target.name.clone(),
                dir: target.dir_name.clone(),
                clusters,
                repo_list: images.repo_list.clone(),
                docker_config: images.docker_config.clone(),
                plugins: plugins.collect(),
            });
        }
        let (attempts, grace) = (spec.limits.attempts, spec.limits.grace);
        Ok(Some(Self { has_suite: !listed.is_alone, attempts, grace, targets }))
    }

    /// Saves the plan, encrypted, in the directory of its run.
    pub(super) fn save(&self, directory: &RunDirectory, notices: &Notices) -> Result<(), Error> {
        let text = serde_json::to_string(self).or_fail(ErrorKind::Environment)?;
        let saved = Saved { format: FORMAT, encrypted: encrypted_text(&text, notices) };
        write_json(&path(directory), &saved)
    }

    /// Reads the plan that was saved in the directory of a run.
    pub(super) fn saved(directory: &RunDirectory) -> Result<Option<Self>, Error> {
        let path = path(directory);
        if !path.exists() {
            return Ok(None);
        }
        let load = || {
            let bytes = read(&path, MAX_SAVED).or_fail(ErrorKind::Input)?;
            let Saved { format, encrypted } =
                serde_json::from_slice(&bytes).or_fail(ErrorKind::Input)?;
            if format != FORMAT {
                return Err(Error::input(format!("expected format {FORMAT}, found {format}"))
                    .hint("is it from another version of multibeam?"));
            }
            serde_json::from_str(&decrypted_text(&encrypted)?).or_fail(ErrorKind::Input)
        };
        load().map_err(|error| error.within(path.display().to_string()))
    }
}

/// Reads the plugins of a run file, as a run would.
///
/// # Errors
/// When one cannot be read, or cannot run.
pub fn check(file: &Loaded, notices: &Notices) -> Result<(), Error> {
    Plan::read(&file.run, Some(file), &Plugins::default(), notices).map(drop)
}

/// The file of the saved plan. It exists only if the run has plugins.
pub(crate) fn path(directory: &RunDirectory) -> PathBuf {
    directory.hidden().join(SAVED)
}

/// A file, or the definitions in a directory.
fn files(path: &Path) -> Result<Vec<PathBuf>, Error> {
    if path.to_string_lossy().contains("://") && !path.exists() {
        return Err(Error::input("expected a file or a directory as a plugin, got a URL")
            .hint("download it first"));
    } else if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let unread = |error| unread(ErrorKind::Input, path, error);
    let entries = fs::read_dir(path).map_err(unread)?.map(|entry| Ok(entry?.path()));
    let mut files: Vec<PathBuf> = entries.collect::<std::io::Result<_>>().map_err(unread)?;
    files.retain(|file| file.extension().is_some_and(|ext| ext == "yaml") && !file.is_dir());
    files.sort();
    if files.is_empty() {
        Err(Error::input(format!("expected plugins that end in .yaml in {}", path.display())))
    } else {
        Ok(files)
    }
}

fn definition(file: &Path, notices: &Notices) -> Result<Definition, Error> {
    let found = Definition::parse(&read_text(file)?).or_fail(ErrorKind::Input);
    let found = found.map_err(|error| error.within(file.display().to_string()))?;
    let (name, format) = (&found.config.plugin_name, &found.config.result_format);
    if ResultFormat::named(format).is_none() {
        notices.warn(format_args!(
            "plugin {name}: its results are kept but not read, because {format:?} is not junit, gojson, manual, or raw"
        ));
    }
    if found.config.skip_cleanup {
        notices.note(format_args!(
            "plugin {name}: skip-cleanup is ignored; the logs of its pods are kept"
        ));
    }
    Ok(found)
}
