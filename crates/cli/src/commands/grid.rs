//! `multibeam grid`: shows the test history as a grid of tests and runs. The gate decides from that history whether a
//! CI job passes. The notes are the user's list of known failures.

use std::io::Write as _;

use multibeam_grid::{Column, GateReport, Grid, GridQuery, Results, Rules, Verdict, show};
use multibeam_runner::blocking::block_on;
use multibeam_runner::files::write_file;
use multibeam_runner::runs::past;
use multibeam_runner::services::connect;
use multibeam_runner::services::served::RunClient;
use multibeam_runner::suites::cache;

use crate::args::{ColorChoice, GridArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::stderr_notices;
use crate::terminal::{now, print, print_text, print_verbatim, stdout_style, terminal_width};
use crate::view::grid as view;
use crate::view::job::append_job_summary;

/// Shows the test history and recent changes. With `--gate`, the exit status reports regressions and inconclusive
/// results.
pub(super) fn run(args: &GridArgs, is_strict: bool, color: ColorChoice) -> Result<Exit, CliError> {
    let notes = past::notes(args.notes.as_deref())?;
    let results = read_results(args)?;
    if let Some(path) = &args.notes {
        past::warn_of_unused(path, &notes, &results, &stderr_notices());
    }
    let notes = if args.notes.is_some() { notes } else { results.recorded_notes() };
    let filter = GridQuery {
        targets: args.target.clone(),
        labels: args.label.iter().cloned().collect(),
        text: args.spec.clone(),
        by: args.by.clone(),
    };
    let rules = Rules {
        failures: args.failures,
        passes: args.passes,
        recent: args.recent,
        stale_hours: args.stale_after,
    };
    let grid = Grid::new(&results, &filter, &notes, rules, now().0);
    past::check(&grid, &results, &filter)?;
    let gate_report = GateReport::new(&grid, &results, &filter, &notes);
    let gate_report = if is_strict { gate_report.into_strict() } else { gate_report };
    if let Some(path) = &args.html {
        let reports = past::Pages::of(&results, args.location.results(), path);
        let link = |column: &Column, test: Option<&str>| reports.link(column, test);
        write_file(path, gate_report.render_html(&grid, &link).as_bytes())?;
    }
    if let Some(path) = &args.junit {
        write_file(path, gate_report.render_junit(&grid).as_bytes())?;
    }
    if let Some(path) = &args.badge {
        let badge = if args.gate {
            gate_report.render_badge(&grid)
        } else {
            show::badge::write(&grid, &gate_report.digest)
        };
        write_file(path, badge.as_bytes())?;
    }
    if args.json {
        print_text(&if args.gate {
            gate_report.digest_json()
        } else {
            gate_report.grid_json(&grid)
        })?;
    } else if args.markdown {
        print_text(&gate_report.render_markdown())?;
    } else if args.github {
        append_job_summary(&gate_report.render_markdown())?;
        print_verbatim(|out| out.write_all(gate_report.github_annotations().as_bytes()))?;
    } else {
        print(|out| view::write(out, &grid, &gate_report, terminal_width(), stdout_style(color)))?;
    }
    Ok(match gate_report.digest.verdict {
        _ if !args.gate => Exit::SUCCESS,
        Verdict::Passed => Exit::SUCCESS,
        Verdict::Failed => Exit::FAILED,
        Verdict::Unknown => Exit::INCOMPLETE,
    })
}

/// Reads the results in the given paths, or else from the coordinator or the results directory.
fn read_results(args: &GridArgs) -> Result<Results, CliError> {
    let (location, cache) = (&args.location, cache::directory(&stderr_notices()));
    if !args.paths.is_empty() {
        return Ok(past::read(&args.paths, &cache, &stderr_notices())?);
    }
    let Some(urls) = &location.endpoint else {
        return Ok(past::read(&[location.results().to_owned()], &cache, &stderr_notices())?);
    };
    let reading = async {
        let channel =
            connect::coordinators(urls, &(&location.tls).into(), &stderr_notices()).await?;
        past::read_served(&RunClient::over(channel, String::new()), &cache, &stderr_notices()).await
    };
    let results = block_on(reading).or_fail(Exit::ENVIRONMENT)??;
    if results.is_empty() {
        return Err(CliError::input("this coordinator has no run"));
    }
    Ok(results)
}
