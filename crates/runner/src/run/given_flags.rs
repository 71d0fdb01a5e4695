//! Compares the flags given with `--resume` with the flags that started the run. Repeating the original flags is
//! allowed, because users often just add `--resume` to their last command.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use multibeam_model::run::RunSpec;
use multibeam_model::secrets::{ENCRYPTED_PREFIX, mask_line};
use multibeam_runs::request::FlagDigests;
use multibeam_runs::secrets::{decrypt_text, encrypt_text};
use multibeam_support::files::read_limited;
use multibeam_support::notice::Notices;
use multibeam_text::decode;
use sha2::{Digest as _, Sha256};

use super::builder::{Run, RunSource};
use super::new_kubeconfigs::KubeconfigSource;
use crate::addons::plugins::PluginOptions;
use crate::setup::run_file::clusters::ClusterSelection;
use crate::setup::run_file::name_lists::MAX_NAME_LIST_BYTES;
use crate::setup::suites::selection::Selection;

/// The name for the arguments after `--` in messages.
const SUITE_ARGUMENTS_LABEL: &str = "the suite's arguments";

/// The values of the flags that select specs, clusters, and plugins, by flag name. An empty list means that the flag
/// was given, but its value cannot be compared.
#[derive(Clone, Default)]
pub(super) struct GivenFlags(BTreeMap<&'static str, Vec<String>>);

impl GivenFlags {
    pub(super) fn from_run(run: &Run) -> Self {
        let mut flags = Self::default();
        match &run.source {
            RunSource::FileOrFlags(file, selection) => {
                flags.add_file_and_selection(file.as_deref(), selection)
            }
            RunSource::FailuresOf { run, name_filters, file, flags: selection } => {
                flags.add("--rerun-failed", [run]);
                flags.add("--spec", name_filters);
                flags.add_file_and_selection(file.as_deref(), selection);
            }
            RunSource::Resume { repeated_flags: repeated, .. } => return repeated.clone(),
            RunSource::Spec(_) | RunSource::Retries(_) => {}
        }
        flags.add("--target", &run.only_target);
        flags.add_clusters(&run.cluster_overrides);
        let PluginOptions { paths, env, timeout, sidecar_image: _ } = &run.plugins;
        flags.add_paths("--plugin", paths);
        let env = env.iter().flat_map(|variable| {
            [variable.plugin.clone(), format_pair(&variable.name, &variable.value)]
        });
        flags.add("--plugin-env", env);
        flags.add("--plugin-timeout", timeout.map(|time| time.as_millis()));
        flags
    }

    fn add_file_and_selection(&mut self, file: Option<&Path>, selection: &Selection) {
        // No `..`, so that a new flag cannot be forgotten.
        let Selection {
            clusters,
            suite,
            registry,
            focus,
            skip,
            label_filter,
            specs,
            spec_lists,
            skip_lists,
            labels,
            name,
            flake_attempts,
            timeout,
            fail_fast,
            env,
            args,
            processes,
            plugins,
            plugin_timeout,
            save,
        } = selection;
        if let Some(path) = file {
            self.add_file("--file", path);
        }
        self.add_clusters(clusters);
        // These values may be paths, so make them absolute. That is harmless for a release or a registry name, because
        // the result is only compared.
        self.add_paths("--suite", &suite.iter().map(PathBuf::from).collect::<Vec<_>>());
        self.add_paths("--registry", &registry.iter().map(PathBuf::from).collect::<Vec<_>>());
        self.add("--focus", BTreeSet::from_iter(focus));
        self.add("--skip", BTreeSet::from_iter(skip));
        self.add("--label-filter", label_filter);
        self.add("--spec", specs);
        for (flag, paths) in [("--spec-list", spec_lists), ("--skip-list", skip_lists)] {
            for path in paths {
                self.add_file(flag, path);
            }
        }
        self.add("--label", sorted_pairs(labels));
        self.add("--name", name);
        self.add("--flake-attempts", flake_attempts);
        self.add("--timeout", timeout.map(|time| time.as_millis()));
        self.add("--fail-fast", fail_fast.then_some(true));
        self.add("--env", sorted_pairs(env));
        self.add(SUITE_ARGUMENTS_LABEL, args);
        self.add("--processes", processes);
        self.add_paths("--save", save.as_slice());
        self.add_paths("--plugin", plugins);
        self.add("--plugin-timeout", plugin_timeout.map(|time| time.as_millis()));
    }

    fn add_file(&mut self, flag: &'static str, path: &Path) {
        self.0.entry(flag).or_default();
        // Compare the content only of a regular file. A pipe can be read only once, so reading it here would consume it.
        if path.is_file()
            && let Ok(bytes) = read_limited(path, MAX_NAME_LIST_BYTES)
            && let Some(text) = decode(&bytes)
        {
            self.add(flag, text.lines());
            self.add_paths(flag, &[path.to_owned()]);
        }
    }

    fn add_clusters(&mut self, ClusterSelection { kubeconfig, context }: &ClusterSelection) {
        self.add_paths("--kubeconfig", kubeconfig);
        self.add("--context", context);
    }

    fn add_paths(&mut self, flag: &'static str, paths: &[PathBuf]) {
        let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone());
        self.add(flag, paths.iter().map(|path| absolute(path).display().to_string()));
    }

    fn add(&mut self, flag: &'static str, values: impl IntoIterator<Item = impl ToString>) {
        for value in values {
            self.0.entry(flag).or_default().push(value.to_string());
        }
    }

    /// The digests to store for a run.
    pub(super) fn digests(&self, run: &RunSpec, notices: &Notices) -> FlagDigests {
        let mut has_secret = false;
        for target in &run.targets {
            target.suite.clone().replace_secrets(|_, _| {
                has_secret = true;
                String::new()
            });
        }
        let comparable = self.0.iter().filter(|(_, values)| !values.is_empty());
        let digests = comparable.map(|(flag, values)| {
            let is_secret = match *flag {
                "--env" | SUITE_ARGUMENTS_LABEL => has_secret,
                // A run file can also contain secrets of plugins, or of targets that do not run.
                "--file" => has_secret || values.iter().any(|line| mask_line(line) != *line),
                "--plugin-env" => true,
                _ => false,
            };
            let digest = digest(values);
            ((*flag).to_owned(), if is_secret { encrypt_text(&digest, notices) } else { digest })
        });
        FlagDigests(digests.collect())
    }

    /// The flags whose values do not match the original command's digests, or cannot be compared.
    pub(super) fn differing_from(&self, original: &FlagDigests) -> Vec<String> {
        let original = |flag: &str| match original.0.get(flag)? {
            stored if stored.starts_with(ENCRYPTED_PREFIX) => decrypt_text(stored).ok(),
            stored => Some(stored.clone()),
        };
        let differing =
            self.0.iter().filter(|(flag, values)| original(flag) != Some(digest(values)));
        differing.map(|(flag, _)| (*flag).to_owned()).collect()
    }

    /// Removes `--kubeconfig` and `--context`, which a local resume may change. Returns where it looks for new
    /// kubeconfigs, if anywhere. `has_changed_before` says that an earlier resume has replaced the original ones.
    pub(super) fn take_kubeconfig_source(
        &mut self,
        original: &FlagDigests,
        has_changed_before: bool,
    ) -> Option<KubeconfigSource> {
        let is_cluster_flag = |flag: &String| flag == "--kubeconfig" || flag == "--context";
        let has_changed = self.differing_from(original).iter().any(is_cluster_flag);
        let [kubeconfig, context] =
            ["--kubeconfig", "--context"].map(|flag| self.0.remove(flag).unwrap_or_default());
        if has_changed || has_changed_before && !kubeconfig.is_empty() {
            let kubeconfig = kubeconfig.into_iter().map(PathBuf::from).collect();
            return Some(KubeconfigSource::Flags(ClusterSelection { kubeconfig, context }));
        }
        let named_file = ["--kubeconfig", "--file", "--rerun-failed"]
            .iter()
            .any(|flag| original.0.contains_key(*flag));
        (!named_file && std::env::var_os("KUBECONFIG").is_some())
            .then_some(KubeconfigSource::Environment)
    }

    /// Whether these flags name the same suite and clusters as those of an earlier run.
    pub(super) fn has_same_suite_and_clusters(&self, earlier: &FlagDigests) -> bool {
        ["--suite", "--kubeconfig", "--context"].into_iter().all(|flag| {
            self.0.get(flag).map(|values| digest(values)).as_ref() == earlier.0.get(flag)
        })
    }
}

/// Prints only the flag names, because the values may be secrets.
impl std::fmt::Debug for GivenFlags {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

/// Formats sorted `name=value` pairs. If a name is repeated, its last value wins.
fn sorted_pairs(pairs: &[(String, String)]) -> impl Iterator<Item = String> {
    pairs
        .iter()
        .cloned()
        .collect::<BTreeMap<_, _>>()
        .into_iter()
        .map(|(name, value)| format_pair(&name, &value))
}

fn format_pair(name: &str, value: &str) -> String {
    format!("{name}={value}")
}

fn digest(values: &[String]) -> String {
    hex::encode(Sha256::digest(values.join("\0")))
}
