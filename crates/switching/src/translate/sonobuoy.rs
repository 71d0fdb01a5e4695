//! The commands of `sonobuoy`.

use std::path::Path;

use multibeam_images::usual_repo_list;
use multibeam_runner::Error;
use multibeam_runner::suites::repo_list::{LIST, REPO};

use super::flags::{Flags, Syntax, expected, refused};
use super::sonobuoy_run::{DAY, release, run, wait};
use crate::request::{Action, Images, Place, Request, ResultsMode, ResultsQuery, Tool};

const HELP: &str = "\
Sonobuoy's command line, carried out by Multibeam. See docs/switching.md.

Commands:
  run        Start a run in the background: --mode, --e2e-focus, --e2e-skip, --plugin, --wait, ...
  wait       Wait until it has ended
  status     Show how far it is: --json, --show-all
  logs       Print its log: -f
  retrieve   Copy its archive to a directory, and print the name: -f NAME, -x
  results    Show the results in an archive: -p PLUGIN, -m report|detailed|dump|readable
  delete     End it, and forget it: --all also cleans the cluster
  images     list, pull, push, download, or delete the images of the suite
  gen default-image-config
  version
";

const SYNTAX: Syntax = Syntax {
    switches: &[
        ("all", "true"),
        ("debug", "true"),
        ("dry-run", "true"),
        ("existing-service-account", "true"),
        ("extract", "true"),
        ("follow", "true"),
        ("force-image-pull-policy", "true"),
        ("help", "true"),
        ("json", "true"),
        ("short", "true"),
        ("show-all", "true"),
        ("show-default-podspec", "true"),
        ("skip-prefix", "true"),
        ("skip-preflight", "true"),
        ("wait", DAY),
    ],
    short: |words, letter| {
        Some(match (letter, words.first().map(String::as_str)) {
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

/// Commands that are not translated, and what to use.
const INSTEAD: [(&str, &str); 7] = [
    ("e2e", "`multibeam list` lists the specs of a release"),
    (
        "gen",
        "nothing has to be applied to the cluster; `multibeam run --save FILE` writes a run file",
    ),
    ("get", "`multibeam status` shows a run"),
    ("images", "`multibeam doctor --pull` checks that the nodes can pull the images"),
    ("modes", "`multibeam run --help` describes them"),
    ("plugin", "name the file of a plugin with `run --plugin`"),
    ("query", "`multibeam doctor --snapshot DIR` takes a snapshot"),
];

/// Translates the arguments of `sonobuoy`. `here` is the working directory, and `failed` gives the names of the specs
/// that failed in an archive.
///
/// # Errors
/// When they are wrong, or ask for something that Multibeam cannot do.
pub fn sonobuoy(
    args: &[String],
    here: &Path,
    failed: impl Fn(&Path) -> Result<Vec<String>, Error>,
) -> Result<Request, Error> {
    let mut flags = Flags::parse(args, &SYNTAX)?;
    let place = Place {
        tool: Tool::Sonobuoy,
        kubeconfig: flags.value("kubeconfig"),
        context: flags.value("context"),
        namespace: flags.value("namespace").unwrap_or_else(|| "sonobuoy".to_owned()),
    };
    let words = std::mem::take(&mut flags.words);
    let words = Vec::from_iter(words.iter().map(String::as_str));
    if flags.is_on("help")? || matches!(words[..], [] | ["help", ..]) {
        return Ok(Request { action: Action::Print(HELP.to_owned()), place, notes: Vec::new() });
    }
    flags.have_no_effect(&["level", "debug", "v"]);
    let action = match words[..] {
        ["run"] => run(&mut flags, &place, here, failed)?,
        ["wait"] => {
            flags.default_to("wait", vec![DAY.to_owned()]);
            Action::Wait(wait(&mut flags)?.ok_or_else(|| expected("at least 1", "wait", "0"))?)
        }
        ["status"] => {
            Action::Status { json: flags.is_on("json")?, show_all: flags.is_on("show-all")? }
        }
        ["logs"] => logs(&mut flags)?,
        ["retrieve"] | ["retrieve", _] => {
            flags.have_no_effect(&["retrieve-path"]);
            let directory = words.get(1).copied().unwrap_or_default().into();
            let (filename, extract) = (flags.value("filename"), flags.is_on("extract")?);
            Action::Retrieve { directory, filename, extract }
        }
        ["results", archive] => results(&mut flags, archive)?,
        ["results", ..] => {
            return Err(Error::input("expected one archive after `sonobuoy results`")
                .hint("`sonobuoy retrieve` fetches it, and prints its name"));
        }
        ["delete"] => {
            // It always waits.
            flags.number("wait")?;
            flags.have_no_effect(&["rbac", "wait-output"]);
            Action::Delete { all: flags.is_on("all")?, dry_run: flags.is_on("dry-run")? }
        }
        ["images"] => images(&mut flags, "list")?,
        ["images", task @ ("list" | "pull" | "push" | "download" | "delete")] => {
            images(&mut flags, task)?
        }
        ["gen", "default-image-config"] => Action::Print(usual_repo_list()),
        ["version"] => Action::Version { short: flags.is_on("short")? },
        _ => {
            let instead = INSTEAD.iter().find(|(command, _)| *command == words[0]);
            let hint = instead.map_or("`sonobuoy --help` lists the commands", |(_, hint)| hint);
            return Err(refused(&format!("`sonobuoy {}`", words.join(" ")), hint));
        }
    };
    Ok(Request { action, place, notes: flags.end()? })
}

fn logs(flags: &mut Flags) -> Result<Action, Error> {
    match flags.value("plugin").as_deref() {
        None | Some("e2e" | "sonobuoy") => Ok(Action::Logs { follow: flags.is_on("follow")? }),
        Some(other) => Err(refused(
            &format!("`logs --plugin {other}`"),
            "the logs of plugins are in the archive",
        )),
    }
}

fn results(flags: &mut Flags, archive: &str) -> Result<Action, Error> {
    let mode = match flags.value("mode").as_deref() {
        Some("detailed") => ResultsMode::Detailed,
        Some("dump") => ResultsMode::Dump,
        Some("readable") => ResultsMode::Readable,
        // As in Sonobuoy, also for a mode that does not exist.
        _ => ResultsMode::Report,
    };
    let (plugin, node) = (flags.value("plugin"), flags.value("node"));
    let skip_prefix = flags.is_on("skip-prefix")?;
    Ok(Action::Results(ResultsQuery { archive: archive.into(), plugin, mode, node, skip_prefix }))
}

fn images(flags: &mut Flags, task: &str) -> Result<Action, Error> {
    let (release, dry_run) = (release(flags)?, flags.is_on("dry-run")?);
    let plugins = flags.values("plugin");
    let plugins = Vec::from_iter(plugins.iter().flat_map(|it| it.split(',')));
    if let Some(other) = plugins.iter().find(|it| !["e2e", "systemd-logs"].contains(it)) {
        return Err(refused(
            &format!("the images of {other}"),
            "`multibeam images mirror` copies any image",
        ));
    }
    if !plugins.is_empty() && !plugins.contains(&"e2e") {
        flags.take_all(&["custom-registry", "e2e-repo-config", "e2e-repo"]);
        flags.notes.push("Multibeam needs no images but those of the plugin e2e".to_owned());
        return Ok(Action::Print(String::new()));
    }
    flags.refuse("plugin-env", "these are the images with their usual names")?;
    let task = match task {
        "push" => {
            let (list, repo) = (flags.value("e2e-repo-config"), flags.value("e2e-repo"));
            match (flags.value("custom-registry"), list, repo) {
                (_, Some(_), Some(_)) => {
                    return Err(Error::input("expected either --e2e-repo-config or --e2e-repo"));
                }
                (Some(registry), ..) => Images::PushFlat(registry),
                (_, Some(list), _) => Images::Push(LIST, list),
                (.., Some(repo)) => Images::Push(REPO, repo),
                _ => return Err(Error::input("expected --e2e-repo-config or --e2e-repo")),
            }
        }
        "delete" => {
            flags.have_no_effect(&["e2e-repo-config", "e2e-repo"]);
            Images::Delete
        }
        _ => {
            for flag in ["e2e-repo-config", "e2e-repo"] {
                flags.refuse(
                    flag,
                    "only `images push` takes it: images come from their usual registries",
                )?;
            }
            match task {
                "pull" => Images::Pull,
                "download" => Images::Download,
                _ => Images::List(None),
            }
        }
    };
    Ok(Action::Images { task, release, dry_run })
}
