//! Translates the flags of `sonobuoy run` into a command line of `multibeam run`.

use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::argv::quote_meta;
use multibeam_runner::Mode;
use multibeam_runner::suites::repo_list::{REPO_ENV, REPO_LIST_ENV};
use multibeam_support::error::Error;
use multibeam_text::release::upstream_release;

use super::e2e::{E2eSettings, FOCUS, PARALLEL, PROVIDER, SKIP, flag_name};
use super::flags::{Flags, invalid_value, unsupported};
use crate::native::NativeCommand;
use crate::request::{Action, CurrentRunScope, WaitOptions};

/// A sentinel that the parser stores when `--wait` is given without a number.
pub(super) const WAIT_WITHOUT_VALUE: &str = "usual";

/// The time limit for a run if `--wait` has no value.
pub(super) const RUN_WAIT_MINUTES: u32 = 24 * 60;

/// The timeout to use for Sonobuoy's `--timeout 0`, which means no limit.
const UNLIMITED_TIMEOUT: &str = "720h";

/// The plugins that Sonobuoy has built in.
const E2E: &str = "e2e";
const SYSTEMD_LOGS: &str = "systemd-logs";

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

/// Translates `sonobuoy run`. The built-in `e2e` plugin becomes the run's suite, `systemd-logs` becomes
/// `--journal-pod`, and other plugins are passed on with `--plugin`. `failed_specs` reads the archive named by
/// `--rerun-failed`.
pub(super) fn translate_run(
    flags: &mut Flags,
    scope: &CurrentRunScope,
    working_dir: &Path,
    failed_specs: impl Fn(&Path) -> Result<Vec<String>, Error>,
) -> Result<Action, Error> {
    flags.reject_if_present("file", "give `run` the flags that `gen` got")?;
    flags.reject_if_present("config", "use flags, or a run file with `multibeam run -f`")?;
    let mut plugins = flags.take_values("plugin");
    let uses_default_plugins = plugins.is_empty();
    let mut take_plugin = |name: &str| {
        plugins.extract_if(.., |plugin| plugin == name).count() > 0 || uses_default_plugins
    };
    let (has_e2e, has_journals) = (take_plugin(E2E), take_plugin(SYSTEMD_LOGS));
    check_plugins(flags, &plugins)?;

    let mut e2e_and_journal_images =
        (flags.take_value("kube-conformance-image"), flags.take_value("systemd-logs-image"));
    for value in flags.take_values("plugin-image") {
        match value.split_once(':') {
            Some((E2E, image)) => e2e_and_journal_images.0 = Some(image.to_owned()),
            Some((SYSTEMD_LOGS, image)) => e2e_and_journal_images.1 = Some(image.to_owned()),
            _ => {
                let hint = "name the image in the plugin's file";
                return Err(unsupported(&format!("--plugin-image {value}"), hint));
            }
        }
    }
    let (mut e2e, plugin_env) = take_plugin_settings(flags, working_dir, failed_specs)?;
    (e2e.release, e2e.image) = (take_release(flags)?, e2e_and_journal_images.0);
    let (timeout, wait) =
        (flags.take_number("timeout")?, take_wait_options(flags, RUN_WAIT_MINUTES)?);
    let timeout =
        timeout.map(
            |seconds| {
                if seconds > 0 { format!("{seconds}s") } else { UNLIMITED_TIMEOUT.to_owned() }
            },
        );
    flags.take_without_effect(&NO_EFFECT_FLAGS);

    let mut command = if has_e2e {
        // The conformance image's default provider is `local`, but the suite's own default is `skeleton`.
        e2e.env.entry(PROVIDER.to_owned()).or_insert_with(|| "local".to_owned());
        e2e.into_command(flags)?
    } else {
        plugins_only_command(e2e, flags)?
    };
    scope.add_cluster_flags(&mut command);
    if !has_e2e && plugins.is_empty() {
        let hint = "`multibeam doctor --snapshot DIR --journal-pod` collects the journals";
        return Err(unsupported("a run without tests", hint));
    }
    if has_e2e && !command.suite_args.iter().any(|arg| flag_name(arg) == "ginkgo.timeout") {
        command.add_flag("timeout", &timeout);
    }
    command.add_flag("plugin-timeout", timeout.filter(|_| !plugins.is_empty()));
    command.add_flag("plugin", plugins);
    command.add_flag("plugin-env", plugin_env);
    command.words.push("--snapshot".to_owned());
    if has_journals {
        let image = e2e_and_journal_images.1.map(|image| format!("={image}")).unwrap_or_default();
        command.words.push(format!("--journal-pod{image}"));
    }
    Ok(Action::Run { native: command, wait })
}

/// The command for a run without the `e2e` plugin, in which only the user's plugins run.
fn plugins_only_command(mut e2e: E2eSettings, flags: &mut Flags) -> Result<NativeCommand, Error> {
    let mut command = NativeCommand::new(&["run"]);
    // Keep the registry list even without e2e: it determines where the plugins' sidecar image is pulled from.
    command.env.extend(e2e.env.remove(REPO_LIST_ENV).map(|file| (REPO_LIST_ENV, file)));
    if !e2e.env.is_empty() || e2e.image.is_some() || e2e.mode != Mode::NonDisruptiveConformance {
        let hint = "set them in the plugin's file";
        return Err(unsupported("settings of e2e without `--plugin e2e`", hint));
    }
    if e2e.release.is_some() {
        flags.notes.push(
            "--kubernetes-version has no effect on plugins: they get the version of the cluster"
                .to_owned(),
        );
    }
    Ok(command)
}

/// Rejects the plugin options that Multibeam cannot honour: renaming with `FILE@NAME`, restricted permissions, and a
/// custom service account.
fn check_plugins(flags: &mut Flags, plugins: &[String]) -> Result<(), Error> {
    let is_renamed = |plugin: &&String| {
        let path = plugin.split(['?', '#']).next().unwrap_or_default();
        path.rsplit('/').next().is_some_and(|name| name.contains('@'))
    };
    if let Some(plugin) = plugins.iter().find(is_renamed) {
        // In a URL, the `@` might also end a password.
        let renamed = if plugin.contains("://") { "URL@NAME" } else { plugin };
        let hint = "change `plugin-name` in a copy of the file";
        return Err(unsupported(&format!("--plugin {renamed}"), hint));
    }
    let hint = "Multibeam works with the rights of your kubeconfig";
    if let Some(permissions) = flags
        .take_value("aggregator-permissions")
        .filter(|rights| !rights.eq_ignore_ascii_case("clusterAdmin"))
    {
        return Err(unsupported(&format!("--aggregator-permissions {permissions}"), hint));
    }
    let account_flags = ["service-account-name", "existing-service-account"];
    if !plugins.is_empty() {
        account_flags.iter().try_for_each(|flag| flags.reject_if_present(flag, hint))?;
    }
    flags.take_without_effect(&account_flags);
    Ok(())
}

/// Returns the settings of the `e2e` plugin, and the environment variables of the user's plugins. As in Sonobuoy, a
/// later flag overrides an earlier one.
fn take_plugin_settings(
    flags: &mut Flags,
    working_dir: &Path,
    failed_specs: impl Fn(&Path) -> Result<Vec<String>, Error>,
) -> Result<(E2eSettings, Vec<String>), Error> {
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
    let (mut e2e, mut plugin_env) = (E2eSettings::new(Mode::NonDisruptiveConformance), Vec::new());
    let names =
        [&E2E_VARIABLE_FLAGS.map(|(flag, _)| flag)[..], &["mode", "plugin-env", "rerun-failed"]];
    for (flag, value) in flags.take_all(&names.concat()) {
        match flag.as_str() {
            "mode" => {
                let mode =
                    Mode::ALL.into_iter().find(|mode| mode.name().eq_ignore_ascii_case(&value));
                let mode_names = Mode::ALL.map(Mode::name).join(", ");
                e2e.mode = mode.ok_or_else(|| {
                    invalid_value(&format!("one of {mode_names}"), "mode", &value)
                })?;
                e2e.env.retain(|name, _| ![FOCUS, SKIP, PARALLEL].contains(&name.as_str()));
            }
            "rerun-failed" => {
                let specs = failed_specs(Path::new(&value))?;
                if specs.is_empty() {
                    return Err(Error::input(format!("no spec has failed in {value}")));
                }
                let patterns = Vec::from_iter(specs.iter().map(|spec| quote_meta(spec) + "$"));
                e2e.set_env(FOCUS, patterns.join("|"));
                e2e.set_env(SKIP, "");
            }
            "plugin-env" => {
                let (key, content) = value.split_once('=').unwrap_or((&value, ""));
                match key.split_once('.') {
                    Some((E2E, name)) => e2e.set_env(name, content),
                    Some((SYSTEMD_LOGS | "sonobuoy", _)) => flags.note_no_effect(key.to_owned()),
                    Some(_) => plugin_env.push(format!("{key}={content}")),
                    None => return Err(invalid_value("PLUGIN.NAME=VALUE", "plugin-env", key)),
                }
            }
            _ => {
                let variables = E2E_VARIABLE_FLAGS.iter().filter(|(name, _)| *name == flag);
                variables.for_each(|(_, variable)| e2e.set_env(variable, &value));
            }
        }
    }
    // Make paths absolute, because the suite runs in another working directory.
    let mut take_absolute_path =
        |flag| flags.take_value(flag).map(|path| working_dir.join(path).display().to_string());
    e2e.env.extend(take_absolute_path("ssh-key").map(|key| ("KUBE_SSH_KEY_PATH".to_owned(), key)));
    let docker_config = take_absolute_path("e2e-docker-config-file");
    e2e.suite_args.extend(docker_config.map(|path| format!("--e2e-docker-config-file={path}")));
    Ok((e2e, plugin_env))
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

/// Takes `--wait` and `--wait-output`. `default_minutes` applies to a `--wait` without a value.
pub(super) fn take_wait_options(
    flags: &mut Flags,
    default_minutes: u32,
) -> Result<Option<WaitOptions>, Error> {
    let is_silent =
        flags.take_value("wait-output").is_some_and(|output| output.eq_ignore_ascii_case("silent"));
    let minutes = match flags.take_value("wait").as_deref() {
        None => 0,
        Some(WAIT_WITHOUT_VALUE) => default_minutes,
        Some(text) => text.parse().map_err(|_| invalid_value("a number", "wait", text))?,
    };
    let limit = Duration::from_secs(60) * minutes;
    Ok((minutes > 0).then_some(WaitOptions { limit, is_silent, output_dir: None }))
}
