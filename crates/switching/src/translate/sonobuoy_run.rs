//! `sonobuoy run` and `sonobuoy gen`: turns a [`Setup`] into a command line of `multibeam run`, or into a file.

use std::path::Path;
use std::time::Duration;

use multibeam_run_format::export::sonobuoy::to_yaml;
use multibeam_runner::suites::repo_list::REPO_LIST_ENV;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_text::with_hint;
use serde_json::Value;

use super::built_in;
use super::config::Config;
use super::e2e::{ANY_PARALLELISM, EXTRA_ARGS, PARALLEL, PROVIDER, flag_name};
use super::flags::{Flags, unsupported};
use super::gen_plugin::{drop_empty, take_config_map};
use super::host::{Host, PluginFile};
use super::manifest;
use super::setup::{Setup, Variable, ignore_flags, parse_count};
use crate::native::NativeCommand;
use crate::request::{Action, CurrentRunScope, WaitOptions};

/// A sentinel that the parser stores when `--wait` is given without a number.
pub(super) const WAIT_WITHOUT_VALUE: &str = "usual";

/// The time limit for a run if `--wait` has no value.
pub(super) const RUN_WAIT_MINUTES: u64 = 24 * 60;

/// The longest time limit of a run. It stands for Sonobuoy's `--timeout 0`, and for the huge numbers that mean the same.
const MAX_TIMEOUT_HOURS: u64 = 720;

/// What `--config` or `--file` holds beyond the defaults that it gives to flags.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) config: Config,
    plugins: Option<Vec<PluginFile>>,
}

impl Files {
    /// Reads the files. This comes first, because they may name the namespace.
    pub(super) fn take(
        flags: &mut Flags,
        takes_manifest: bool,
        host: &impl Host,
    ) -> Result<Self, Error> {
        if let Some(file) = takes_manifest.then(|| flags.take_value("file")).flatten() {
            ignore_flags(flags);
            let text = host.read(Path::new(if file == "-" { "/dev/stdin" } else { &file }))?;
            let (config, plugins) =
                manifest::read(&text, flags).map_err(|error| error.with_context(file))?;
            return Ok(Self { config, plugins: Some(plugins) });
        }
        let Some(file) = flags.take_value("config") else { return Ok(Self::default()) };
        let config = Config::read(&host.read(Path::new(&file))?, flags)
            .map_err(|error| error.with_context(file))?;
        Ok(Self { config, plugins: None })
    }
}

/// Translates `sonobuoy run`. The plugin `e2e` becomes the run's suite, `systemd-logs` becomes `--journal-pod`, and
/// other plugins are passed on with `--plugin`.
pub(super) async fn translate_run(
    flags: &mut Flags,
    files: Files,
    scope: &CurrentRunScope,
    host: &impl Host,
) -> Result<Action, Error> {
    let is_given = flags.has("e2e-parallel");
    let Setup { mut e2e, suite, has_journals, journal_image, own, variables, timeout_seconds } =
        Setup::take(flags, &files.config, files.plugins, host).await?;
    let wait = take_wait_options(flags, RUN_WAIT_MINUTES)?;
    let timeout = timeout_seconds.map(|seconds| {
        if (1..MAX_TIMEOUT_HOURS * 3600).contains(&seconds) {
            format!("{seconds}s")
        } else {
            format!("{MAX_TIMEOUT_HOURS}h")
        }
    });
    let mut command = if suite.is_some() {
        if !is_given && e2e.env.get(PARALLEL).is_some_and(|value| value == "false") {
            flags.notes.push(with_hint(
                format!("specs run one at a time, because {PARALLEL} is false"),
                format!("set it to {ANY_PARALLELISM}"),
            ));
        }
        // The conformance image's default provider is `local`, but the suite's own default is `skeleton`.
        e2e.env.entry(PROVIDER.to_owned()).or_insert_with(|| "local".to_owned());
        e2e.into_command(flags)?
    } else if own.is_empty() {
        let hint = "`multibeam doctor --snapshot DIR --journal-pod` collects the journals";
        return Err(unsupported("a run without tests", hint));
    } else {
        if e2e.release.is_some() && own.iter().all(|plugin| plugin.name() != built_in::E2E) {
            let note = "--kubernetes-version has no effect on plugins: they get the version of the cluster";
            flags.notes.push(note.to_owned());
        }
        // The registry list also determines where the plugins' sidecar image is pulled from.
        let repo_list = e2e.env.remove(REPO_LIST_ENV);
        let env = repo_list.into_iter().map(|file| (REPO_LIST_ENV, file)).collect();
        NativeCommand { env, ..NativeCommand::new(&["run"]) }
    };
    scope.add_cluster_flags(&mut command);
    if suite.is_some() && !command.suite_args.iter().any(|arg| flag_name(arg) == "ginkgo.timeout") {
        command.add_flag("timeout", &timeout);
    }
    if !own.is_empty() {
        command.add_flag("plugin-timeout", timeout);
    }
    for plugin in own {
        let path = plugin.path.map_or_else(
            || host.write_temporary(&plugin.definition.to_document().to_string()),
            Ok,
        )?;
        command.add_flag("plugin", [path.to_string_lossy()]);
    }
    command.add_flag(
        "plugin-env",
        variables.iter().map(|Variable { plugin, name, value }| format!("{plugin}.{name}={value}")),
    );
    command.words.push("--snapshot".to_owned());
    if has_journals {
        let image = journal_image.map(|image| format!("={image}")).unwrap_or_default();
        command.words.push(format!("--journal-pod{image}"));
    }
    Ok(Action::Run { native: command, wait })
}

/// What `sonobuoy gen` is asked for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Generated<'a> {
    Manifest,
    Config,
    BuiltInPlugin(&'a str),
}

/// Translates `sonobuoy gen`, `gen config`, and `gen plugin` for a built-in plugin.
pub(super) async fn translate_gen(
    flags: &mut Flags,
    files: Files,
    what: Generated<'_>,
    scope: &CurrentRunScope,
    host: &impl Host,
) -> Result<Action, Error> {
    if let Generated::BuiltInPlugin(name) = what {
        flags.default_to("plugin", vec![name.to_owned()]);
    }
    let needs_no_cluster =
        flags.peek("kubernetes-version") == Some("ignore") || matches!(what, Generated::Config);
    let docker_config = match what {
        Generated::BuiltInPlugin(_) => None,
        _ => flags.take_value("e2e-docker-config-file"),
    };
    let mut setup = Setup::take(flags, &files.config, None, host).await?;
    flags.take_without_effect(&["wait", "wait-output"]);
    let mut config = files.config.to_document(&scope.namespace, setup.timeout_seconds);
    if let Some(path) = docker_config {
        config["E2EDockerConfigFile"] = host.working_dir().join(path).to_string_lossy().into();
    }
    if setup.suite.is_some()
        && setup.e2e.release.is_none()
        && setup.e2e.image.is_none()
        && !needs_no_cluster
    {
        setup.e2e.release = Some(host.cluster_release(scope).await?);
    }
    let mut plugins = definitions(setup, host)?;
    Ok(Action::Print(match what {
        Generated::Config => format!("{config}\n"),
        Generated::Manifest => {
            flags.notes.push(manifest::NOT_FOR_KUBECTL.to_owned());
            manifest::write(&scope.namespace, &config, &plugins)?
        }
        Generated::BuiltInPlugin(name) => {
            let plugin =
                plugins.iter_mut().find(|plugin| plugin["sonobuoy-config"]["plugin-name"] == name);
            let plugin = plugin.ok_or_else(|| {
                Error::input(format!("--plugin or --config leaves out the plugin {name}"))
            })?;
            for (file, text) in take_config_map(flags, host)? {
                plugin["config-map"][file] = text.into();
            }
            to_yaml(plugin).or_fail(ErrorKind::Input)?
        }
    }))
}

/// The definitions of all plugins with their settings, sorted by name.
fn definitions(setup: Setup, host: &impl Host) -> Result<Vec<Value>, Error> {
    let Setup { mut e2e, suite, has_journals, journal_image, mut own, variables, .. } = setup;
    for Variable { plugin, name, value } in variables {
        let found = own.iter_mut().find(|own| own.name() == plugin);
        let found = found.ok_or_else(|| {
            Error::input(format!("--plugin-env names the plugin {plugin}, which is not in the run"))
        })?;
        found.definition.set_env_var(&name, &value);
    }
    // Scripts replace the values of these variables.
    for (name, value) in [
        (PARALLEL, ANY_PARALLELISM),
        (EXTRA_ARGS, "--progress-report-url=http://localhost:8099/progress"),
    ] {
        e2e.env.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    let mut plugins: Vec<_> = own.iter().map(|plugin| plugin.definition.to_document()).collect();
    if let Some(suite) = suite {
        plugins.push(built_in::write_e2e(e2e, suite, host)?);
    }
    if has_journals {
        plugins.push(built_in::journal_definition(journal_image.as_deref()));
    }
    plugins.iter_mut().for_each(drop_empty);
    plugins.sort_by_key(|plugin| plugin["sonobuoy-config"]["plugin-name"].to_string());
    Ok(plugins)
}

/// Takes `--wait` and `--wait-output`. `default_minutes` applies to a `--wait` without a value.
pub(super) fn take_wait_options(
    flags: &mut Flags,
    default_minutes: u64,
) -> Result<Option<WaitOptions>, Error> {
    let is_silent =
        flags.take_value("wait-output").is_some_and(|output| output.eq_ignore_ascii_case("silent"));
    let minutes = match flags.take_value("wait").as_deref() {
        None => 0,
        Some(WAIT_WITHOUT_VALUE) => default_minutes,
        Some(text) => parse_count("wait", text)?,
    };
    let limit = Duration::from_secs(minutes.min(MAX_TIMEOUT_HOURS * 60 * 12) * 60);
    Ok((minutes > 0).then_some(WaitOptions { limit, is_silent, output_dir: None }))
}
