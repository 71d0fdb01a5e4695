//! Translates a command line of `sonobuoy` into a [`Request`].

use multibeam_images::default_repo_list;
use multibeam_runner::suites::repo_list::{REPO_ENV, REPO_LIST_ENV};
use multibeam_support::error::Error;

use super::flags::{Flags, Syntax, invalid_value, unsupported};
use super::gen_plugin;
use super::host::Host;
use super::setup::{ignore_flags, take_release};
use super::sonobuoy_run::{
    Files, Generated, RUN_WAIT_MINUTES, WAIT_WITHOUT_VALUE, take_wait_options, translate_gen,
    translate_run,
};
use crate::request::{
    Action, CurrentRunScope, ImagesTask, Request, ResultsMode, ResultsQuery, Tool,
};

const HELP: &str = "\
Sonobuoy's commands, run by Multibeam. See docs/switching.md.

Commands:
  run        Start a run in the background: --mode, --e2e-focus, --e2e-skip, --plugin, --wait,
             --config FILE, -f FILE, ...
  wait       Wait for it to finish
  status     Show its progress: --json, --show-all
  logs       Print its log: -f, -p PLUGIN
  retrieve   Copy its archive to a directory, and print the name: -f NAME, -x
  results    Show the results in an archive: -p PLUGIN, -m report|detailed|dump|readable
  delete     Cancel and delete it: --all also cleans the cluster
  images     list, pull, push, download, or delete the images of the suite
  gen        Print a file for `run -f`, with the flags of `run`
  gen plugin Print the definition of a plugin: e2e, systemd-logs, or --name, --image, --cmd, ...
  gen config, gen default-image-config
  version
";

const SYNTAX: Syntax = Syntax {
    switches: &[
        ("add_dir_header", "true"),
        ("all", "true"),
        ("alsologtostderr", "true"),
        ("debug", "true"),
        ("dry-run", "true"),
        ("existing-service-account", "true"),
        ("extract", "true"),
        ("follow", "true"),
        ("force-image-pull-policy", "true"),
        ("help", "true"),
        ("json", "true"),
        ("logtostderr", "true"),
        ("short", "true"),
        ("show-all", "true"),
        ("show-default-podspec", "true"),
        ("skip-prefix", "true"),
        ("skip-preflight", "true"),
        ("skip_headers", "true"),
        ("skip_log_headers", "true"),
        ("wait", WAIT_WITHOUT_VALUE),
    ],
    expand_short_flag: |positional, letter| {
        if positional == ["gen", "plugin"]
            && let Some(name) = gen_plugin::long_name(letter)
        {
            return Some(name);
        }
        Some(match (letter, positional.first().map(String::as_str)) {
            ('f', Some("logs")) => "follow",
            ('f', Some("retrieve")) => "filename",
            ('f', _) => "file",
            ('n', Some("results")) => "node",
            ('n', _) => "namespace",
            ('d', _) => "debug",
            ('h', _) => "help",
            ('m', _) => "mode",
            ('p', _) => "plugin",
            ('s', _) => "skip-prefix",
            ('v', _) => "v",
            ('x', _) => "extract",
            _ => return None,
        })
    },
};

/// Sonobuoy's logging flags, which every command accepts. They include klog's flags, which `sonobuoy --help` does not
/// list.
const LOG_FLAGS: [&str; 14] = [
    "add_dir_header",
    "alsologtostderr",
    "debug",
    "level",
    "log_backtrace_at",
    "log_dir",
    "log_file",
    "log_file_max_size",
    "logtostderr",
    "skip_headers",
    "skip_log_headers",
    "stderrthreshold",
    "v",
    "vmodule",
];

/// The time limit of `delete --wait` without a value.
const DELETE_WAIT_MINUTES: u64 = 60;

/// The commands that are translated.
const COMMANDS: [&str; 10] =
    ["delete", "gen", "help", "images", "logs", "results", "retrieve", "run", "status", "wait"];

/// Unsupported commands, each with a hint at the alternative.
const UNSUPPORTED_COMMANDS: [(&str, &str); 6] = [
    ("e2e", "`multibeam list` lists the specs of a release"),
    ("get", "`multibeam status` shows a run"),
    ("images", "`multibeam doctor --pull` checks that the nodes can pull the images"),
    ("modes", "`multibeam run --help` describes them"),
    ("plugin", "name the file of a plugin with `run --plugin`"),
    ("query", "`multibeam doctor --snapshot DIR` takes a snapshot"),
];

/// A command line that cannot be translated.
#[derive(Debug)]
pub struct Refusal {
    /// Why not.
    pub error: Error,
    /// If it was to start a run: where.
    pub run: Option<CurrentRunScope>,
}

/// Translates the arguments of `sonobuoy`.
///
/// # Errors
/// When the arguments are invalid or unsupported.
pub async fn sonobuoy(args: &[String], host: &impl Host) -> Result<Request, Box<Refusal>> {
    let mut run = scope_of_run(args);
    translate(args, host, &mut run).await.map_err(|error| Box::new(Refusal { error, run }))
}

/// `run` gets the namespace that a file names.
async fn translate(
    args: &[String],
    host: &impl Host,
    run: &mut Option<CurrentRunScope>,
) -> Result<Request, Error> {
    let mut flags = Flags::parse(args, &SYNTAX)?;
    let positional = std::mem::take(&mut flags.positional);
    let positional: Vec<_> = positional.iter().map(String::as_str).collect();
    let wants_help =
        flags.take_bool("help")? || positional.first() == Some(&"help") || args.is_empty();
    let positional = positional.strip_prefix(&["help"]).unwrap_or(&positional);
    flags.take_without_effect(&LOG_FLAGS);
    let files = match positional {
        ["run" | "wait"] => Files::take(&mut flags, true, host),
        ["gen", ..] => Files::take(&mut flags, false, host),
        _ => Ok(Files::default()),
    };
    let scope = take_scope(&mut flags);
    *run = run.take().map(|_| scope.clone());
    let files = files?;
    let generated = match positional {
        ["gen"] => Some(Generated::Manifest),
        ["gen", "config"] => Some(Generated::Config),
        ["gen", "plugin", name @ ("e2e" | "systemd-logs")] => Some(Generated::BuiltInPlugin(name)),
        _ => None,
    };
    let action = match positional {
        // There is no command. An unknown flag may have consumed it as its value, so let `finish` report such a flag
        // first.
        [] if !wants_help => {
            flags.finish()?;
            return Err(Error::input("expected a command, got only flags and their values")
                .hint("`sonobuoy --help` lists the commands"));
        }
        [] => Ok(Action::Print(HELP.to_owned())),
        ["run"] => translate_run(&mut flags, files, &scope, host).await,
        ["gen", "plugin"] => gen_plugin::definition(&mut flags, host).map(Action::Print),
        ["delete"] => {
            let wait = take_wait_options(&mut flags, DELETE_WAIT_MINUTES)?;
            flags.take_without_effect(&["rbac"]);
            Ok(Action::Delete {
                wait,
                all: flags.take_bool("all")?,
                dry_run: flags.take_bool("dry-run")?,
            })
        }
        _ => match generated {
            Some(what) => translate_gen(&mut flags, files, what, &scope, host).await,
            None => translate_other_command(&mut flags, positional),
        },
    };
    let (action, notes) = match action {
        Ok(_) if wants_help => {
            (Action::Print(HELP.to_owned()), flags.finish().map(|_| Vec::new())?)
        }
        // With `--help`, missing or invalid arguments are not an error.
        Err(_) if wants_help => (Action::Print(HELP.to_owned()), Vec::new()),
        action => (action?, flags.finish()?),
    };
    Ok(Request { action, place: scope, notes })
}

/// Takes the flags that identify the run that a command refers to: kubeconfig, context, and namespace.
fn take_scope(flags: &mut Flags) -> CurrentRunScope {
    CurrentRunScope {
        tool: Tool::Sonobuoy,
        kubeconfig: flags.take_values("kubeconfig").pop(),
        context: flags.take_value("context"),
        namespace: flags.take_value("namespace").unwrap_or_else(|| "sonobuoy".to_owned()),
    }
}

/// Extracts the kubeconfig, context, and namespace from a `run` command line that could not be translated. Other flags
/// are not parsed, because an unknown flag may or may not take a value.
fn scope_of_run(args: &[String]) -> Option<CurrentRunScope> {
    const SCOPE_FLAGS: [&str; 4] = ["--kubeconfig", "--context", "--namespace", "-n"];
    let mut scope_args = Vec::new();
    let mut command = None;
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        if SCOPE_FLAGS.contains(&arg.as_str()) {
            scope_args.extend([arg.clone(), args.next()?.clone()]);
        } else if SCOPE_FLAGS.iter().any(|flag| arg.starts_with(flag)) {
            scope_args.push(arg.clone());
        } else if ["--help", "-h"].contains(&arg.as_str()) {
            return None;
        } else if COMMANDS.contains(&arg.as_str()) {
            command = command.or(Some(arg.as_str()));
        }
    }
    if command != Some("run") {
        return None;
    }
    let mut flags = Flags::parse(&scope_args, &SYNTAX).ok()?;
    Some(take_scope(&mut flags))
}

fn translate_other_command(flags: &mut Flags, positional: &[&str]) -> Result<Action, Error> {
    Ok(match positional {
        ["wait"] => {
            ignore_flags(flags);
            flags.default_to("wait", vec![WAIT_WITHOUT_VALUE.to_owned()]);
            Action::Wait(
                take_wait_options(flags, RUN_WAIT_MINUTES)?
                    .ok_or_else(|| invalid_value("at least 1", "wait", "0"))?,
            )
        }
        ["status"] => Action::Status {
            json: flags.take_bool("json")?,
            show_all: flags.take_bool("show-all")?,
        },
        ["logs"] => {
            Action::Logs { follow: flags.take_bool("follow")?, plugin: flags.take_value("plugin") }
        }
        ["retrieve"] | ["retrieve", _] => {
            flags.take_without_effect(&["retrieve-path"]);
            let directory = positional.get(1).copied().unwrap_or_default().into();
            let filename = flags.take_value("filename");
            let extract = flags.take_bool("extract")?;
            Action::Retrieve { directory, filename, extract }
        }
        ["results", archive] => translate_results(flags, archive)?,
        ["results", ..] => {
            return Err(Error::input("expected one archive after `sonobuoy results`")
                .hint("`sonobuoy retrieve` fetches it, and prints its name"));
        }
        ["images"] => translate_images(flags, "list")?,
        ["images", task @ ("list" | "pull" | "push" | "download" | "delete")] => {
            translate_images(flags, task)?
        }
        ["gen", "default-image-config"] => Action::Print(default_repo_list() + "\n"),
        ["version"] => Action::Version { short: flags.take_bool("short")? },
        _ => {
            let alternative = UNSUPPORTED_COMMANDS
                .iter()
                .find(|(command, _)| positional.first() == Some(command));
            let hint = alternative.map_or("`sonobuoy --help` lists the commands", |(_, hint)| hint);
            return Err(unsupported(&format!("`sonobuoy {}`", positional.join(" ")), hint));
        }
    })
}

fn translate_results(flags: &mut Flags, archive: &str) -> Result<Action, Error> {
    let mode = match flags.take_value("mode").as_deref() {
        Some("detailed") => ResultsMode::Detailed,
        Some("dump") => ResultsMode::Dump,
        Some("readable") => ResultsMode::Readable,
        // As in Sonobuoy, an unknown mode falls back to the report.
        _ => ResultsMode::Report,
    };
    let plugin = flags.take_value("plugin");
    let node = flags.take_value("node");
    let skip_prefix = flags.take_bool("skip-prefix")?;
    Ok(Action::Results(ResultsQuery { archive: archive.into(), plugin, mode, node, skip_prefix }))
}

fn translate_images(flags: &mut Flags, task: &str) -> Result<Action, Error> {
    let release = take_release(flags)?;
    let dry_run = flags.take_bool("dry-run")?;
    let plugins = flags.take_values("plugin");
    let plugins: Vec<_> = plugins.iter().flat_map(|list| list.split(',')).collect();
    if let Some(other) = plugins.iter().find(|name| !["e2e", "systemd-logs"].contains(name)) {
        let hint = "`multibeam images mirror` copies any image";
        return Err(unsupported(&format!("the images of {other}"), hint));
    }
    if !plugins.is_empty() && !plugins.contains(&"e2e") {
        flags.take_all(&["custom-registry", "e2e-repo-config", "e2e-repo"]);
        flags.notes.push("Multibeam needs no images but those of the plugin e2e".to_owned());
        return Ok(Action::Print(String::new()));
    }
    flags.reject_if_present("plugin-env", "these are the images with their usual names")?;
    let task = match task {
        "push" => {
            let list = flags.take_value("e2e-repo-config");
            let repo = flags.take_value("e2e-repo");
            match (flags.take_value("custom-registry"), list, repo) {
                (_, Some(_), Some(_)) => {
                    return Err(Error::input("expected either --e2e-repo-config or --e2e-repo"));
                }
                (Some(registry), ..) => ImagesTask::PushFlat(registry),
                (_, Some(list), _) => ImagesTask::Push(REPO_LIST_ENV, list),
                (.., Some(repo)) => ImagesTask::Push(REPO_ENV, repo),
                _ => return Err(Error::input("expected --e2e-repo-config or --e2e-repo")),
            }
        }
        "delete" => {
            flags.take_without_effect(&["e2e-repo-config", "e2e-repo"]);
            ImagesTask::Delete
        }
        _ => {
            let hint = "only `images push` takes it: images come from their usual registries";
            flags.reject_if_present("e2e-repo-config", hint)?;
            flags.reject_if_present("e2e-repo", hint)?;
            match task {
                "pull" => ImagesTask::Pull,
                "download" => ImagesTask::Download,
                _ => ImagesTask::List { registry: None, has_suite: true },
            }
        }
    };
    Ok(Action::Images { task, release, dry_run })
}
