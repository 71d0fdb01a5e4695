//! `multibeam coverage watch`: shows live which API operations a new test uses.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _, Write as _};
use std::path::Path;

use multibeam_coverage::live::{CoverageUpdate, LiveCoverage};
use multibeam_coverage::{Store, StoreError};
use multibeam_files::BlockingWriter;
use multibeam_runs::coverage::store::count_of;
use multibeam_text::ci::CiEscapingWriter;

use super::listen::receive_audit_events;
use super::output::note_if_outdated;
use crate::args::WatchArgs;
use crate::error::{CliError, Exit};
use crate::terminal::{OutputError, print_line, print_note, sanitize_line};

/// The maximum length of a line on standard input.
const MAX_LINE_BYTES: usize = 256 << 20;

/// Prints the operations that a user agent calls, until the log ends or the webhook is stopped.
pub(super) fn run(args: &WatchArgs, store_path: &Path) -> Result<Exit, CliError> {
    let store = match Store::open(store_path) {
        Err(StoreError::Missing(_)) => Store::empty()?,
        store => store?,
    };
    let scope = store.resolve_scope(args.release, None)?;
    if !store.has_log(scope.release)? {
        print_note(format_args!(
            "no log of {} was added, so every operation counts as new",
            scope.release
        ));
    }
    note_if_outdated(scope.release, &store)?;
    let mut tracker = LiveCoverage::new(store.coverage(&scope)?, &args.user_agent);
    let mut out = CiEscapingWriter::new(BlockingWriter(io::stdout()));
    // Process one line at a time, so that each operation is printed with the totals at that point.
    let mut process_line = |line: &[u8]| {
        // Lines that are not audit events are ignored.
        for update in tracker.read(line).unwrap_or_default() {
            // The input may never end, so a closed output pipe must end the command.
            writeln!(out, "{}", describe_update(&update, &tracker)).map_err(OutputError)?;
        }
        Ok(())
    };
    match args.webhook.listen {
        Some(address) => receive_audit_events(address, &args.webhook, |lines| {
            lines.lines().try_for_each(|line| process_line(line.as_bytes()))
        })?,
        None => read_stdin_lines(process_line)?,
    }
    if tracker.events() == 0 && args.webhook.listen.is_none() {
        return Err(CliError::input("no audit event on standard input")
            .hint("it needs one event in each line, not compressed"));
    }
    if !tracker.has_seen_agent() {
        let events = count_of(tracker.events(), "event");
        print_note(format_args!("no user agent in {events} contains {:?}", args.user_agent));
    }
    let [before, added, total] = tracker.stable_operation_counts();
    print_line(format_args!(
        "tested stable operations: {before} before, {} with this test, of {total}",
        before + added
    ))?;
    Ok(Exit::SUCCESS)
}

fn read_stdin_lines(
    mut on_line: impl FnMut(&[u8]) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut input = io::stdin().lock();
    if input.is_terminal() {
        return Err(CliError::input("expected --listen, or an audit log on standard input")
            .hint("tail -F audit.log | multibeam coverage watch ..."));
    }
    let read_error = |error| CliError::environment(format!("cannot read the log: {error}"));
    loop {
        let mut line = Vec::new();
        match input
            .by_ref()
            .take(MAX_LINE_BYTES as u64)
            .read_until(b'\n', &mut line)
            .map_err(read_error)?
        {
            0 => return Ok(()),
            MAX_LINE_BYTES => {
                return Err(CliError::input("expected audit events, found a line of 256 MiB"));
            }
            _ => on_line(&line)?,
        }
    }
}

fn describe_update(update: &CoverageUpdate, tracker: &LiveCoverage) -> String {
    match update {
        CoverageUpdate::Uses(usage) if usage.tested && usage.tests == 0 => {
            format!(
                "{}  used by a suite before, outside of its tests",
                sanitize_line(&usage.operation)
            )
        }
        CoverageUpdate::Uses(usage) if usage.tested => {
            format!(
                "{}  used by {} before",
                sanitize_line(&usage.operation),
                count_of(usage.tests, "test")
            )
        }
        CoverageUpdate::Uses(usage) => {
            let [before, added, total] = tracker.stable_operation_counts();
            let change = format!("tests now use {} of {total} stable operations", before + added);
            format!("{}  NEW: no test used it before; {change}", sanitize_line(&usage.operation))
        }
        CoverageUpdate::Deprecated(name) => format!("{name}  is deprecated, and does not count"),
        CoverageUpdate::Unmatched(request, reason) => {
            format!("{}  no operation: {reason}", sanitize_line(request))
        }
    }
}
