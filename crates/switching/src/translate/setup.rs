//! What a Sonobuoy run consists of, from the flags that `run` and `gen` share.

use std::path::{Path, PathBuf};

use multibeam_ginkgo::argv::quote_meta;
use multibeam_kubernetes::plugins::PluginDefinition;
use multibeam_runner::Mode;
use multibeam_runner::suites::repo_list::{REPO_ENV, REPO_LIST_ENV};
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_text::release::upstream_release;
use serde_json::Value;

use super::built_in::{self, E2E, SYSTEMD_LOGS};
use super::config::Config;
use super::e2e::{E2eSettings, FOCUS, PARALLEL, SKIP, parse_conformance_image};
use super::flags::{Flags, invalid_value, unsupported};
use super::host::{Host, PluginFile};

/// Flags about Sonobuoy's own pod and its checks.
const NO_EFFECT_FLAGS: [&str; 11] = [
    "aggregator-node-selector",
    "dns-namespace",
    "dns-pod-labels",
    "force-image-pull-policy",
    "image-pull-policy",
    "namespace-psa-enforce-level",
    "rbac",
    "security-context-mode",
    "show-default-podspec",
    "skip-preflight",
    "sonobuoy-image",
];

/// Flags that only set a variable of the plugin e2e.
const E2E_VARIABLE_FLAGS: [(&str, &str); 6] = [
    ("e2e-focus", FOCUS),
    ("e2e-skip", SKIP),
    ("e2e-parallel", PARALLEL),
    ("e2e-repo-config", REPO_LIST_ENV),
    ("e2e-repo", REPO_ENV),
    ("ssh-user", "KUBE_SSH_USER"),
];

/// The other flags that choose plugins, or change them.
const PLUGIN_FLAGS: [&str; 15] = [
    "aggregator-permissions",
    "config",
    "e2e-docker-config-file",
    "existing-service-account",
    "kube-conformance-image",
    "kube-conformance-image-version",
    "kubernetes-version",
    "mode",
    "plugin",
    "plugin-env",
    "plugin-image",
    "rerun-failed",
    "service-account-name",
    "ssh-key",
    "systemd-logs-image",
];

/// The plugins of a run, and their settings.
#[derive(Debug)]
pub(super) struct Setup {
    /// The settings of the plugin `e2e`. Its registry list also applies to the sidecars of other plugins.
    pub(super) e2e: E2eSettings,
    /// The definition of `e2e`, if Multibeam runs the suite itself.
    pub(super) suite: Option<Value>,
    pub(super) has_journals: bool,
    pub(super) journal_image: Option<String>,
    /// The plugins that run in pods.
    pub(super) own: Vec<OwnPlugin>,
    /// Their variables from `--plugin-env`.
    pub(super) variables: Vec<Variable>,
    /// 0 means no limit.
    pub(super) timeout_seconds: Option<u64>,
}

#[derive(Debug)]
pub(super) struct OwnPlugin {
    pub(super) definition: PluginDefinition,
    /// A file that has this definition.
    pub(super) path: Option<PathBuf>,
}

#[derive(Debug)]
pub(super) struct Variable {
    pub(super) plugin: String,
    pub(super) name: String,
    pub(super) value: String,
}

/// Takes the flags of a run, which Sonobuoy ignores beside `--file`, and in `wait`.
pub(super) fn ignore_flags(flags: &mut Flags) {
    let variables = E2E_VARIABLE_FLAGS.map(|(flag, _)| flag);
    flags.take_without_effect(
        &[&PLUGIN_FLAGS[..], &NO_EFFECT_FLAGS, &variables, &["timeout"]].concat(),
    );
}

impl Setup {
    /// Takes the flags. `generated` has the plugins of a file from `gen`, which replace `--plugin`.
    pub(super) async fn take(
        flags: &mut Flags,
        config: &Config,
        generated: Option<Vec<PluginFile>>,
        host: &impl Host,
    ) -> Result<Self, Error> {
        // A file from `gen` goes to the image as it is, and the image skips nothing.
        let mode = if generated.is_some() {
            Mode::CertifiedConformance
        } else {
            Mode::NonDisruptiveConformance
        };
        let files = match generated {
            Some(files) => files,
            None => load_plugins(flags, host).await?,
        };
        let mut own = select_plugins(files, config)?;
        let mut take_built_in = |name: &str, is_usual: fn(&Value) -> bool| {
            let found = own.extract_if(.., |plugin| {
                plugin.name() == name && is_usual(&plugin.definition.to_document())
            });
            found.last().map(|plugin| plugin.definition.to_document())
        };
        let suite = take_built_in(E2E, |_| true);
        let journals = take_built_in(SYSTEMD_LOGS, built_in::collects_journals);
        let mut setup = Self {
            e2e: suite.as_ref().map_or(Ok(E2eSettings::new(mode)), |suite| {
                built_in::read_e2e(suite, mode, host)
            })?,
            suite,
            has_journals: journals.is_some(),
            journal_image: journals.as_ref().and_then(built_in::journal_image),
            own,
            variables: Vec::new(),
            timeout_seconds: take_timeout(flags)?,
        };
        if let Some(journals) = &journals {
            built_in::note_journal_settings(journals, flags);
        }
        setup.take_images(flags)?;
        setup.take_variables(flags, host)?;
        setup.place_suite(flags, host)?;
        check_permissions(flags, config, !setup.own.is_empty())?;
        flags.take_without_effect(&NO_EFFECT_FLAGS);
        Ok(setup)
    }

    fn take_images(&mut self, flags: &mut Flags) -> Result<(), Error> {
        let mut suite = flags.take_value("kube-conformance-image");
        let mut journals = flags.take_value("systemd-logs-image");
        for value in flags.take_values("plugin-image") {
            match value.split_once(':') {
                Some((E2E, image)) => suite = Some(image.to_owned()),
                Some((SYSTEMD_LOGS, image)) => journals = Some(image.to_owned()),
                _ => {
                    let hint = "name the image in the plugin's file";
                    return Err(unsupported(&format!("--plugin-image {value}"), hint));
                }
            }
        }
        self.e2e.release = take_release(flags)?.or(self.e2e.release.take());
        self.e2e.image = suite.or(self.e2e.image.take());
        self.journal_image = journals.or(self.journal_image.take());
        Ok(())
    }

    /// Takes the flags that set variables of plugins. As in Sonobuoy, a later flag overrides an earlier one.
    fn take_variables(&mut self, flags: &mut Flags, host: &impl Host) -> Result<(), Error> {
        for (first, second) in [
            ("mode", "e2e-focus"),
            ("mode", "e2e-skip"),
            ("mode", "rerun-failed"),
            ("e2e-repo-config", "e2e-repo"),
        ] {
            if flags.has(first) && flags.has(second) {
                return Err(Error::input(format!("expected either --{first} or --{second}")));
            }
        }
        let e2e = &mut self.e2e;
        let names = [
            &E2E_VARIABLE_FLAGS.map(|(flag, _)| flag)[..],
            &["mode", "plugin-env", "rerun-failed"],
        ];
        for (flag, value) in flags.take_all(&names.concat()) {
            match flag.as_str() {
                "mode" => {
                    let mode =
                        Mode::ALL.into_iter().find(|mode| mode.name().eq_ignore_ascii_case(&value));
                    let mode_names = Mode::ALL.map(Mode::name).join(", ");
                    e2e.mode = mode.ok_or_else(|| {
                        invalid_value(&format!("one of {mode_names}"), "mode", &value)
                    })?;
                    let is_parallel = e2e.is_parallel();
                    e2e.env.retain(|name, _| {
                        name != FOCUS && name != SKIP && (name != PARALLEL || !is_parallel)
                    });
                }
                "rerun-failed" => {
                    let specs = host.failed_specs(Path::new(&value))?;
                    if specs.is_empty() {
                        return Err(Error::input(format!("no spec has failed in {value}")));
                    }
                    // Without an anchor, because JUnit trims names, and a release may add a tag.
                    let patterns: Vec<_> = specs.iter().map(|spec| quote_meta(spec)).collect();
                    e2e.set_env(FOCUS, patterns.join("|"));
                    e2e.set_env(SKIP, "");
                }
                "plugin-env" => {
                    let (key, content) = value.split_once('=').unwrap_or((&value, ""));
                    match key.split_once('.') {
                        Some((E2E, name)) => e2e.set_env(name, content),
                        Some((plugin @ (SYSTEMD_LOGS | "sonobuoy"), _))
                            if self.own.iter().all(|own| own.name() != plugin) =>
                        {
                            flags.note_no_effect(key.to_owned());
                        }
                        Some((plugin, name)) => {
                            let [plugin, name, value] = [plugin, name, content].map(str::to_owned);
                            self.variables.push(Variable { plugin, name, value });
                        }
                        None => return Err(invalid_value("PLUGIN.NAME=VALUE", "plugin-env", key)),
                    }
                }
                _ => {
                    let variables = E2E_VARIABLE_FLAGS.iter().filter(|(name, _)| *name == flag);
                    variables.for_each(|(_, variable)| e2e.set_env(variable, &value));
                }
            }
        }
        Ok(())
    }

    /// Decides whether Multibeam runs the suite itself, or `e2e` is a plugin like the user's own.
    fn place_suite(&mut self, flags: &mut Flags, host: &impl Host) -> Result<(), Error> {
        let Some(definition) = &self.suite else {
            let has_settings = self.e2e.env.keys().any(|name| name != REPO_LIST_ENV);
            if has_settings
                || self.e2e.image.is_some()
                || ![Mode::NonDisruptiveConformance, Mode::CertifiedConformance]
                    .contains(&self.e2e.mode)
            {
                flags
                    .notes
                    .push("no plugin is named e2e, so its settings have no effect".to_owned());
            }
            flags.take_without_effect(&["ssh-key", "e2e-docker-config-file"]);
            return Ok(());
        };
        if let Some(key) = built_in::key_that_needs_pod(definition) {
            for flag in ["ssh-key", "e2e-docker-config-file"] {
                flags.reject_if_present(flag, &format!("the plugin e2e runs in a pod because of its {key}, so put the file into its config-map"))?;
            }
            flags.notes.push(format!("because of its {key}, the plugin e2e runs in a pod as under Sonobuoy, and no faster"));
            let definition = built_in::write_e2e(self.e2e.clone(), definition.clone(), host)?;
            let definition =
                PluginDefinition::parse(&definition.to_string()).or_fail(ErrorKind::Input)?;
            self.own.push(OwnPlugin { definition, path: None });
            self.suite = None;
            return Ok(());
        }
        built_in::note_pod_settings(definition, &built_in::e2e_definition(), flags);
        if self.e2e.image.as_deref().is_some_and(|image| parse_conformance_image(image).is_none()) {
            flags.reject_if_present(
                "ssh-key",
                "this image runs in a pod, where the file is missing",
            )?;
        }
        // Make paths absolute, because the suite runs in another working directory.
        let mut take_path = |flag| {
            flags.take_value(flag).map(|path| host.working_dir().join(path).display().to_string())
        };
        self.e2e.env.extend(take_path("ssh-key").map(|key| ("KUBE_SSH_KEY_PATH".to_owned(), key)));
        let docker_config = take_path("e2e-docker-config-file");
        self.e2e
            .suite_args
            .extend(docker_config.map(|path| format!("--e2e-docker-config-file={path}")));
        Ok(())
    }
}

impl OwnPlugin {
    pub(super) fn name(&self) -> &str {
        &self.definition.config.plugin_name
    }
}

/// The definitions that `--plugin` names, by default those of the built-in plugins.
async fn load_plugins(flags: &mut Flags, host: &impl Host) -> Result<Vec<PluginFile>, Error> {
    flags.default_to("plugin", vec![E2E.to_owned(), SYSTEMD_LOGS.to_owned()]);
    let mut files = Vec::new();
    for source in flags.take_values("plugin") {
        let path = source.split(['?', '#']).next().unwrap_or_default();
        if path.rsplit('/').next().is_some_and(|name| name.contains('@')) {
            // In a URL, the `@` might also end a password.
            let renamed = if source.contains("://") { "URL@NAME" } else { &source };
            return Err(unsupported(
                &format!("--plugin {renamed}"),
                "change `plugin-name` in a copy of the file",
            ));
        }
        let definition = match source.as_str() {
            E2E => built_in::e2e_definition(),
            SYSTEMD_LOGS => built_in::journal_definition(None),
            _ => {
                files.extend(host.plugin_files(&source).await?);
                continue;
            }
        };
        files.push(PluginFile { name: source, path: None, text: definition.to_string() });
    }
    Ok(files)
}

/// Parses definitions, and keeps those that the configuration selects.
fn select_plugins(files: Vec<PluginFile>, config: &Config) -> Result<Vec<OwnPlugin>, Error> {
    let mut plugins: Vec<OwnPlugin> = Vec::new();
    for PluginFile { name, path, text } in files {
        let definition = PluginDefinition::parse(&text).or_fail(ErrorKind::Input);
        let plugin =
            OwnPlugin { definition: definition.map_err(|error| error.with_context(&name))?, path };
        if plugins.iter().any(|other| other.name() == plugin.name()) {
            return Err(
                Error::input(format!("two plugins are named {}", plugin.name())).with_context(name)
            );
        }
        plugins.push(plugin);
    }
    if let Some(names) = &config.plugins {
        if let Some(name) =
            names.iter().find(|name| plugins.iter().all(|plugin| plugin.name() != *name))
        {
            return Err(Error::input(format!(
                "the configuration selects the plugin {name}, which is not in the run"
            )));
        }
        plugins.retain(|plugin| names.iter().any(|name| name == plugin.name()));
    }
    Ok(plugins)
}

/// Rejects restricted permissions, and what plugins would need in Sonobuoy's namespace.
fn check_permissions(
    flags: &mut Flags,
    config: &Config,
    has_own_plugins: bool,
) -> Result<(), Error> {
    let hint = "Multibeam works with the rights of your kubeconfig";
    if let Some(permissions) = flags
        .take_value("aggregator-permissions")
        .filter(|rights| !rights.eq_ignore_ascii_case("clusterAdmin"))
    {
        return Err(unsupported(&format!("--aggregator-permissions {permissions}"), hint));
    }
    let account_flags = ["service-account-name", "existing-service-account"];
    if has_own_plugins {
        account_flags.iter().try_for_each(|flag| flags.reject_if_present(flag, hint))?;
    }
    flags.take_without_effect(&account_flags);
    match (config.has_pull_secret, has_own_plugins) {
        (true, true) => {
            return Err(unsupported(
                "ImagePullSecrets for plugins",
                "a run file has `images.dockerConfig`",
            ));
        }
        (true, false) => flags.note_no_effect("the key ImagePullSecrets".to_owned()),
        (false, _) => {}
    }
    Ok(())
}

fn take_timeout(flags: &mut Flags) -> Result<Option<u64>, Error> {
    flags.take_value("timeout").map(|text| parse_count("timeout", &text)).transpose()
}

/// Reads one of Go's integers. Sonobuoy takes a negative one as 0.
pub(super) fn parse_count(flag: &str, text: &str) -> Result<u64, Error> {
    text.parse()
        .map(|number: i64| number.max(0).unsigned_abs())
        .map_err(|_| invalid_value("a number", flag, text))
}

/// Takes the Kubernetes release from the flags. `None` means the cluster's own release.
pub(super) fn take_release(flags: &mut Flags) -> Result<Option<String>, Error> {
    let legacy_flag = flags.take_value("kube-conformance-image-version");
    match flags.take_value("kubernetes-version").or(legacy_flag).as_deref() {
        None | Some("auto" | "ignore") => Ok(None),
        Some("latest") => Err(unsupported(
            "--kubernetes-version latest",
            "name the image with --kube-conformance-image",
        )),
        Some(version) => match upstream_release(version) {
            None => Err(invalid_value("a version such as v1.36.2", "kubernetes-version", version)),
            release => Ok(release),
        },
    }
}
