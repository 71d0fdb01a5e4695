//! `multibeam coverage add`

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use multibeam_coverage::{Added, Log, Store, StoreError};
use multibeam_runner::coverage::description;
use multibeam_runner::coverage::store::{complain, count_of};
use multibeam_runner::files::unwritten;
use multibeam_text::shell;
use serde_json::json;

use super::answer::{FORMAT, note_age};
use super::listen::listen;
use crate::args::AddArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::{count, note, print_line, say, warn};

/// Endings that do not belong to the name of a log.
const ENDINGS: [&str; 9] =
    [".gz", ".zst", ".tar", ".tgz", ".zip", ".json", ".jsonl", ".log", ".txt"];

/// How many bytes of events wait for one that names the release.
const WAITING: usize = 1 << 20;

/// Adds an OpenAPI description and audit logs.
pub(super) fn run(args: &AddArgs, path: &Path) -> Result<Exit, CliError> {
    let directory = path.parent().filter(|dir| !dir.as_os_str().is_empty() && !dir.exists());
    if let Some(directory) = directory {
        fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
    }
    let mut store = Store::create(path)?;
    store.borrow_operations();
    if let Some(file) = &args.openapi {
        describe(&mut store, args, file)?;
    }
    let mut log = Log { paths: Vec::new(), run: String::new(), release: args.release };
    let added = if let Some(address) = args.webhook.listen {
        log.run = args.run.clone().unwrap_or_else(|| "live".to_owned());
        store.share()?;
        receive(address, args, &mut store, &mut log)?
    } else if let Some(first) = args.paths.first() {
        log.run = args.run.clone().unwrap_or_else(|| name(first));
        log.paths = args.paths.iter().map(|path| readable(path).to_owned()).collect();
        store.add(&log)?
    } else {
        return Ok(Exit::SUCCESS);
    };
    complain(&added, &notices());
    if let Some(release) = added.release {
        note_age(release, &store)?;
    }
    let (run, operand) = (shell::word(&log.run), shell::operand(&log.run));
    if let (Some(other), Some(release)) = (added.other_release, added.release) {
        warn(format_args!(
            "the log is from a control plane of {other}, but counts for {release} (hint: `multibeam coverage remove {operand}` undoes this)"
        ));
    }
    if added.requests == 0 && added.events > 0 && !added.had_run && args.run.is_some() {
        note(format_args!(
            "these requests count for another run already, so there is no run {run} (hint: `multibeam coverage runs` lists them, and `remove` removes one)"
        ));
    } else if added.requests > 0 && added.had_run && args.run.is_none() {
        note(format_args!("{run} has earlier logs too (hint: --run NAME keeps logs apart)"));
    }
    if args.json {
        print_line(json!({
            "format": FORMAT,
            "run": log.run,
            "release": added.release,
            "files": added.files,
            "events": added.events,
            "newRequests": added.requests,
            "otherLines": added.problems,
            "cutFiles": added.cut.iter().map(|file| file.path.display().to_string()).collect::<Vec<_>>(),
        }))?;
        return Ok(Exit::SUCCESS);
    }
    let mut from = count_of(added.events, "event");
    if added.files > 0 {
        from += &format!(" in {}", count(added.files, "file"));
    }
    match added.requests {
        0 => print_line(format_args!("nothing new: {from}"))?,
        new => {
            let release = added.release.map(|release| format!(" of {release}")).unwrap_or_default();
            let new = count_of(new, "new request");
            print_line(format_args!("{new}{release} as {}, from {from}", log.run))?;
        }
    }
    Ok(Exit::SUCCESS)
}

/// Adds each list that the webhook gets, and returns the sum.
fn receive(
    address: SocketAddr,
    args: &AddArgs,
    store: &mut Store,
    log: &mut Log,
) -> Result<Added, CliError> {
    let (mut all, mut waiting) = (Added::default(), String::new());
    let mut add = |lines: &str, is_last: bool| {
        waiting += lines;
        if waiting.is_empty() {
            return Ok(());
        }
        let added = match store.add_lines(log, waiting.as_bytes()) {
            Err(StoreError::Release(_)) if !is_last && waiting.len() < WAITING => {
                if waiting.len() == lines.len() {
                    note("events wait until one of them names the release (hint: --release v1.36)");
                }
                return Ok(());
            }
            // Unlike a file, these events cannot be read again.
            Err(StoreError::Release(_)) => {
                let newest = *log.release.insert(store.scope(None, None)?.release);
                warn(format_args!("no event names the release, so they count for {newest}"));
                store.add_lines(log, waiting.as_bytes())?
            }
            added => added?,
        };
        if all.events == 0 && !is_last {
            say("events are coming in");
        }
        waiting.clear();
        (log.release, all.release) = (added.release, added.release);
        all.events += added.events;
        all.requests += added.requests;
        Ok(())
    };
    listen(address, &args.webhook, |lines| add(lines, false))?;
    add("", true)?;
    Ok(all)
}

/// `-` is standard input.
fn readable(path: &Path) -> &Path {
    if path == Path::new("-") { Path::new("/dev/stdin") } else { path }
}

fn describe(store: &mut Store, args: &AddArgs, file: &Path) -> Result<(), CliError> {
    let found = description::read(readable(file))?;
    let within = |error: CliError| error.within(format!("in {}", file.display()));
    let release = args.release.or(found.release).ok_or_else(|| {
        within(CliError::input("the description does not name its release").hint("--release v1.36"))
    })?;
    store.describe(release, &found.operations)?;
    let custom = found.operations.iter().filter(|operation| operation.custom).count();
    let own = found.operations.len() - custom;
    if !args.json {
        print_line(format_args!(
            "{release} has {}, and {custom} of custom resources",
            count(own, "operation")
        ))?;
    } else if args.paths.is_empty() && args.webhook.listen.is_none() {
        print_line(
            json!({"format": FORMAT, "release": release, "operations": own, "custom": custom}),
        )?;
    }
    Ok(())
}

/// The name of a log without its endings.
fn name(path: &Path) -> String {
    if path == Path::new("-") {
        return "input".to_owned();
    }
    let whole = fs::canonicalize(path).unwrap_or_else(|_| PathBuf::from(path));
    let name = whole.file_name().unwrap_or(whole.as_os_str()).to_string_lossy().into_owned();
    let mut rest = name.as_str();
    while let Some(shorter) = ENDINGS.iter().find_map(|ending| rest.strip_suffix(ending)) {
        rest = shorter;
    }
    if rest.is_empty() { name } else { rest.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_called_as_its_file() {
        for (path, expected) in [
            ("none/audit-v1.36.2.log.gz", "audit-v1.36.2"),
            ("none/night", "night"),
            ("none/.log", ".log"),
            ("/", "/"),
        ] {
            assert_eq!(name(Path::new(path)), expected, "{path}");
        }
    }
}
