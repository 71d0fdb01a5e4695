//! Translates the command line and the configuration file of `hydrophone` into a [`Request`].

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use multibeam_runner::Mode;
use multibeam_runner::suites::repo_list::{REPO_ENV, REPO_LIST_ENV};
use multibeam_support::error::Error;
use serde_json::Value;

use super::e2e::{DRY_RUN, E2eSettings, FOCUS, PARALLEL, SKIP, parse_conformance_image};
use super::flags::{Flags, Syntax, invalid_value, unsupported};
use crate::request::{Action, CurrentRunScope, ImagesTask, Request, Tool, WaitOptions};

const HELP: &str = "\
Hydrophone's commands, run by Multibeam. See docs/switching.md.

Usage: hydrophone [--conformance | --focus REGEX | --cleanup | --list-images | --continue] [flags]

Flags: --skip, -p/--parallel, -o/--output-dir, --kubeconfig, -n/--namespace, -c/--config, --dry-run,
       --conformance-image, --test-repo-list, --test-repo, --extra-args, --extra-ginkgo-args,
       -v/--verbosity, --version
";

const SYNTAX: Syntax = Syntax {
    switches: &[
        ("cleanup", "true"),
        ("conformance", "true"),
        ("continue", "true"),
        ("disable-progress-status", "true"),
        ("dry-run", "true"),
        ("help", "true"),
        ("list-images", "true"),
        ("version", "true"),
    ],
    expand_short_flag: |_, letter| {
        let names = ["config", "help", "namespace", "output-dir", "parallel", "verbosity"];
        names.into_iter().find(|name| name.starts_with(letter))
    },
};

/// The flags that Hydrophone's configuration file can also set, with keys such as `outputDir`.
const CONFIG_FILE_FLAGS: [&str; 11] = [
    "conformance-image",
    "dry-run",
    "extra-args",
    "extra-ginkgo-args",
    "kubeconfig",
    "namespace",
    "output-dir",
    "parallel",
    "skip",
    "test-repo",
    "test-repo-list",
];

const NO_EFFECT_FLAGS: [&str; 5] = [
    "busybox-image",
    "disable-progress-status",
    "progress-status-interval",
    "skip-preflight",
    "startup-timeout",
];

/// A `--verbosity` of this level or higher passes `-v` to Ginkgo.
const MIN_VERBOSE_LEVEL: u32 = 6;

/// How long `--cleanup` waits for the namespaces to be deleted.
const DELETION_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// Translates the arguments of `hydrophone`. `read` loads a configuration file, and `home` replaces `~`.
///
/// # Errors
/// When the arguments are invalid or unsupported.
pub fn hydrophone(
    args: &[String],
    home: &str,
    read: impl Fn(&Path) -> Result<String, Error>,
) -> Result<Request, Error> {
    let mut flags = Flags::parse(args, &SYNTAX)?;
    if let Some(word) = flags.positional.first() {
        return Err(Error::input(format!("expected only flags, got {word:?}")));
    }
    let named_kubeconfig = flags.take_values("kubeconfig").pop();
    if let Some(file) = flags.take_value("config") {
        apply_config_file(&mut flags, &read(Path::new(&file))?)
            .map_err(|error| error.with_context(file))?;
    }
    let kubeconfig = named_kubeconfig.or(flags.take_value("kubeconfig"));
    let scope = CurrentRunScope {
        tool: Tool::Hydrophone,
        kubeconfig: kubeconfig
            .map(|path| path.strip_prefix('~').map_or(path.clone(), |rest| home.to_owned() + rest)),
        context: None,
        namespace: flags.take_value("namespace").unwrap_or_else(|| "conformance".to_owned()),
    };
    let action = parse_action(&mut flags, &scope)?;
    flags.take_without_effect(&NO_EFFECT_FLAGS);
    Ok(Request { action, place: scope, notes: flags.finish()? })
}

fn parse_action(flags: &mut Flags, scope: &CurrentRunScope) -> Result<Action, Error> {
    let exclusive_flags = ["conformance", "focus", "cleanup", "list-images"];
    if let [first, second, ..] =
        exclusive_flags.iter().filter(|task| flags.has(task)).collect::<Vec<_>>()[..]
    {
        return Err(Error::input(format!("expected either --{first} or --{second}")));
    }
    let is_help = flags.take_bool("help")?;
    let is_version = flags.take_bool("version")?;
    let cleanup = flags.take_bool("cleanup")?;
    let list_images = flags.take_bool("list-images")?;
    let resume = flags.take_bool("continue")?;
    let output_dir = Some(flags.take_value("output-dir").unwrap_or_else(|| ".".to_owned()).into());
    let wait = WaitOptions { limit: Duration::MAX, is_silent: false, output_dir };
    let e2e = parse_e2e_settings(flags)?;
    Ok(if is_help {
        Action::Print(HELP.to_owned())
    } else if is_version {
        Action::Version { short: false }
    } else if cleanup {
        let wait =
            Some(WaitOptions { limit: DELETION_TIMEOUT, is_silent: false, output_dir: None });
        Action::Delete { all: false, dry_run: false, wait }
    } else if list_images {
        let unsupported_image =
            || unsupported("--list-images of such an image", "use `multibeam images list --suite`");
        let image = e2e
            .image
            .as_deref()
            .map(|image| parse_conformance_image(image).ok_or_else(unsupported_image))
            .transpose()?;
        let (registry, release) = image.map(|(host, release)| (host.to_owned(), release)).unzip();
        Action::Images {
            task: ImagesTask::List { registry, has_suite: false },
            release,
            dry_run: false,
        }
    } else if resume {
        Action::Wait(wait)
    } else {
        let mut command = e2e.into_command(flags)?;
        scope.add_cluster_flags(&mut command);
        Action::Run { native: command, wait: Some(wait) }
    })
}

fn parse_e2e_settings(flags: &mut Flags) -> Result<E2eSettings, Error> {
    let mut e2e = E2eSettings::new(Mode::CertifiedConformance);
    // Conformance is the default, so the flag only has to be consumed.
    flags.take_bool("conformance")?;
    let variables = [
        ("focus", FOCUS),
        ("skip", SKIP),
        ("test-repo-list", REPO_LIST_ENV),
        ("test-repo", REPO_ENV),
    ];
    for (flag, variable) in variables {
        e2e.env.extend(flags.take_value(flag).map(|value| (variable.to_owned(), value)));
    }
    match flags.take_number("parallel")? {
        Some(0) => return Err(invalid_value("at least 1", "parallel", "0")),
        Some(processes) => e2e.set_env(PARALLEL, processes.to_string()),
        None => {}
    }
    if flags.take_bool("dry-run")? {
        e2e.set_env(DRY_RUN, "true");
    }
    let mut take_comma_list = |name| {
        let values = flags.take_values(name);
        let items =
            values.iter().flat_map(|value| split_csv(value)).filter(|item| !item.is_empty());
        // An item that is not a flag continues the previous value, which contained a comma.
        items.fold(Vec::<String>::new(), |mut args, item| {
            if !item.starts_with('-')
                && let Some(last) = args.last_mut()
            {
                *last += &format!(",{item}");
            } else {
                args.push(item);
            }
            args
        })
    };
    e2e.suite_args = take_comma_list("extra-args");
    e2e.ginkgo_args = take_comma_list("extra-ginkgo-args");
    match flags.take_number("verbosity")? {
        Some(MIN_VERBOSE_LEVEL..) => e2e.ginkgo_args.push("-v".to_owned()),
        Some(_) => flags.note_no_effect("--verbosity".to_owned()),
        None => {}
    }
    e2e.image = flags.take_value("conformance-image");
    Ok(e2e)
}

/// Splits the value of a flag that takes a list. Hydrophone reads it as CSV, so an item may be in double quotes.
fn split_csv(value: &str) -> Vec<String> {
    let mut items = Vec::new();
    let mut item = String::new();
    let mut is_quoted = false;
    let mut characters = value.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if is_quoted => {
                is_quoted = characters.next_if_eq(&'"').is_some();
                if is_quoted {
                    item.push('"');
                }
            }
            '"' if item.is_empty() => is_quoted = true,
            ',' if !is_quoted => items.push(std::mem::take(&mut item)),
            _ => item.push(character),
        }
    }
    items.push(item);
    items
}

/// Makes the settings of a configuration file the defaults of their flags.
fn apply_config_file(flags: &mut Flags, text: &str) -> Result<(), Error> {
    let settings: BTreeMap<String, Value> = serde_saphyr::from_str(text)
        .map_err(|_| Error::input("expected a map of settings in YAML"))?;
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    for (key, value) in settings.iter().filter(|(_, value)| !value.is_null()) {
        let mut supported = CONFIG_FILE_FLAGS.iter().chain(&NO_EFFECT_FLAGS).chain(&["verbosity"]);
        let values = value
            .as_array()
            .map_or_else(|| vec![text(value)], |items| items.iter().map(text).collect());
        match supported.find(|flag| flag.replace('-', "").eq_ignore_ascii_case(key)) {
            Some(flag) => flags.default_to(flag, values),
            // Hydrophone ignores unknown keys too.
            None => flags.note_no_effect(format!("the key {key}")),
        }
    }
    Ok(())
}
