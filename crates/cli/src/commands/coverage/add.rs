//! `multibeam coverage add`: imports audit events and OpenAPI descriptions into the coverage database.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use multibeam_coverage::{AuditLogSet, ImportSummary, Store, StoreError};
use multibeam_runs::coverage::openapi;
use multibeam_runs::coverage::store::{count_of, warn_about_unreadable_input};
use multibeam_support::files::write_error;
use multibeam_text::{shell, with_hint};
use serde_json::json;

use super::listen::receive_audit_events;
use super::output::{JSON_FORMAT_VERSION, note_if_outdated};
use crate::args::AddArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{count, print_line, print_message, print_note, warn};

/// File extensions that are stripped to derive a run name from a log's file name.
const LOG_EXTENSIONS: [&str; 9] =
    [".gz", ".zst", ".tar", ".tgz", ".zip", ".json", ".jsonl", ".log", ".txt"];

/// How many bytes of events are buffered while no event has identified the Kubernetes release.
const MAX_BUFFERED_BYTES: usize = 1 << 20;

/// Imports the OpenAPI description, if one is given, and then audit events from files or the webhook. Prints a summary.
/// Events are stored under a run name, and a request that the database already has is not counted again.
pub(super) fn run(args: &AddArgs, store_path: &Path) -> Result<Exit, CliError> {
    let directory = store_path.parent().filter(|dir| !dir.as_os_str().is_empty() && !dir.exists());
    if let Some(directory) = directory {
        fs::create_dir_all(directory).map_err(|error| write_error(directory, error))?;
    }
    let mut store = Store::create(store_path)?;
    store.allow_release_fallback();
    if let Some(file) = &args.openapi {
        add_openapi(&mut store, args, file)?;
    }
    let mut log = AuditLogSet {
        paths: Vec::new(),
        run: String::new(),
        has_default_name: args.run.is_none(),
        release: args.release,
    };
    let imported = if let Some(address) = args.webhook.listen {
        log.run = args.run.clone().unwrap_or_else(|| "live".to_owned());
        store.enable_wal_mode()?;
        add_from_webhook(address, args, &mut store, &mut log)?
    } else if let Some(first) = args.paths.first() {
        log.run = args.run.clone().unwrap_or_else(|| default_run_name(first));
        log.paths =
            args.paths.iter().map(|store_path| resolve_stdin(store_path).to_owned()).collect();
        store.add(&log)?
    } else {
        return Ok(Exit::SUCCESS);
    };
    warn_about_unreadable_input(&imported, &stderr_notices());
    if let Some(release) = imported.release {
        note_if_outdated(release, &store)?;
    }
    let quoted_run = shell::quote_word(&log.run);
    let run_argument = shell::quote_positional(&log.run);
    if let (Some(logged_release), Some(release)) = (imported.other_release, imported.release) {
        warn(with_hint(
            format!(
                "the log is from a control plane of {logged_release}, but counts for {release}"
            ),
            format!("`multibeam coverage remove {run_argument}` undoes this"),
        ));
    }
    if imported.requests == 0 && imported.events > 0 && !imported.had_run && args.run.is_some() {
        print_note(with_hint(
            format!(
                "these requests count for another run already, so there is no run {quoted_run}"
            ),
            "`multibeam coverage runs` lists them, and `remove` removes one",
        ));
    } else if imported.requests > 0 && imported.had_run && args.run.is_none() {
        print_note(with_hint(
            format!("{quoted_run} has earlier logs too"),
            "--run NAME keeps logs apart",
        ));
    }
    if args.json {
        print_line(json!({
            "format": JSON_FORMAT_VERSION,
            "run": log.run,
            "release": imported.release,
            "files": imported.files,
            "events": imported.events,
            "newRequests": imported.requests,
            "otherLines": imported.problems,
            "cutFiles": imported.cut.iter().map(|file| file.path.display().to_string()).collect::<Vec<_>>(),
        }))?;
        return Ok(Exit::SUCCESS);
    }
    let mut source = count_of(imported.events, "event");
    if imported.files > 0 {
        source += &format!(" in {}", count(imported.files, "file"));
    }
    match imported.requests {
        0 => print_line(format_args!("nothing new: {source}"))?,
        new_requests => {
            let release =
                imported.release.map(|release| format!(" of {release}")).unwrap_or_default();
            let new_requests = count_of(new_requests, "new request");
            print_line(format_args!("{new_requests}{release} as {}, from {source}", log.run))?;
        }
    }
    Ok(Exit::SUCCESS)
}

/// Imports each event list that the webhook receives, and returns the totals. Events are buffered until one of them
/// identifies the Kubernetes release.
fn add_from_webhook(
    address: SocketAddr,
    args: &AddArgs,
    store: &mut Store,
    log: &mut AuditLogSet,
) -> Result<ImportSummary, CliError> {
    let mut totals = ImportSummary::default();
    let mut buffer = String::new();
    let mut import_lines = |lines: &str, is_last: bool| {
        buffer += lines;
        if buffer.is_empty() {
            return Ok(());
        }
        let imported = match store.add_lines(log, buffer.as_bytes()) {
            Err(StoreError::Release(_)) if !is_last && buffer.len() < MAX_BUFFERED_BYTES => {
                if buffer.len() == lines.len() {
                    print_note(with_hint(
                        "events wait until one of them names the release",
                        "--release v1.36",
                    ));
                }
                return Ok(());
            }
            // Unlike a file, these events cannot be read again, so assume the newest release instead of failing.
            Err(StoreError::Release(_)) => {
                let newest = *log.release.insert(store.resolve_scope(None, None)?.release);
                warn(format_args!("no event names the release, so they count for {newest}"));
                store.add_lines(log, buffer.as_bytes())?
            }
            imported => imported?,
        };
        if totals.events == 0 && !is_last {
            print_message("events are coming in");
        }
        buffer.clear();
        log.has_default_name = false;
        log.release = imported.release;
        totals.release = imported.release;
        totals.events += imported.events;
        totals.requests += imported.requests;
        Ok(())
    };
    receive_audit_events(address, &args.webhook, |lines| import_lines(lines, false))?;
    import_lines("", true)?;
    Ok(totals)
}

/// `-` is standard input.
fn resolve_stdin(path: &Path) -> &Path {
    if path == Path::new("-") { Path::new("/dev/stdin") } else { path }
}

fn add_openapi(store: &mut Store, args: &AddArgs, file: &Path) -> Result<(), CliError> {
    let openapi = openapi::read(resolve_stdin(file))?;
    let with_context = |error: CliError| error.context(format!("in {}", file.display()));
    let release = args.release.or(openapi.release).ok_or_else(|| {
        with_context(
            CliError::input("the description does not name its release").hint("--release v1.36"),
        )
    })?;
    store.add_operations(release, &openapi.operations)?;
    let custom = openapi.operations.iter().filter(|operation| operation.custom).count();
    let built_in = openapi.operations.len() - custom;
    if !args.json {
        print_line(format_args!(
            "{release} has {}, and {custom} of custom resources",
            count(built_in, "operation")
        ))?;
    } else if args.paths.is_empty() && args.webhook.listen.is_none() {
        print_line(
            json!({"format": JSON_FORMAT_VERSION, "release": release, "operations": built_in, "custom": custom}),
        )?;
    }
    Ok(())
}

/// The log's file name without its extensions.
fn default_run_name(path: &Path) -> String {
    if path == Path::new("-") {
        return "input".to_owned();
    }
    let absolute = fs::canonicalize(path).unwrap_or_else(|_| PathBuf::from(path));
    let name = absolute.file_name().unwrap_or(absolute.as_os_str()).to_string_lossy().into_owned();
    let mut stem = name.as_str();
    while let Some(shorter) =
        LOG_EXTENSIONS.iter().find_map(|extension| stem.strip_suffix(extension))
    {
        stem = shorter;
    }
    if stem.is_empty() { name } else { stem.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_run_name_defaults_to_the_file_name() {
        for (path, expected) in [
            ("none/audit-v1.36.2.log.gz", "audit-v1.36.2"),
            ("none/night", "night"),
            ("none/.log", ".log"),
            ("/", "/"),
        ] {
            assert_eq!(default_run_name(Path::new(path)), expected, "{path}");
        }
    }
}
