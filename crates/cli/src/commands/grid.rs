//! `multibeam grid`: shows the test history as a grid of tests and runs. With `--gate`, it also decides from that
//! history whether a CI job passes. `--notes` names the user's file of known failures.

use std::io::Write as _;

use multibeam_grid::{Column, GateReport, Grid, GridQuery, Results, TrendThresholds, show};
use multibeam_runs::grpc::connect;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::past;
use multibeam_support::cache;
use multibeam_support::files::write_file;

use crate::args::{ColorChoice, GridArgs};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{now, print, print_text, print_verbatim, stdout_style, terminal_width};
use crate::view::grid as view;
use crate::view::job_summary::append_job_summary;

/// Shows the test history and recent changes. With `--gate`, the exit status reports regressions and inconclusive
/// results.
pub(super) async fn run(args: &GridArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let known_failures = past::read_known_failures(args.notes.as_deref())?;
    let mut results = read_results(args).await?;
    if let Some(name) = &args.run_name {
        past::select_runs_named(&mut results, name)?;
    }
    if let Some(path) = &args.notes {
        past::warn_about_unused_notes(path, &known_failures, &results, &stderr_notices());
    }
    let known_failures =
        if args.notes.is_some() { known_failures } else { results.recorded_known_failures() };
    let filter = GridQuery {
        targets: args.target.clone(),
        labels: args.label.iter().cloned().collect(),
        text: args.spec.clone(),
        by: args.by.clone(),
    };
    let thresholds = TrendThresholds {
        failures: args.failures,
        passes: args.passes,
        recent: args.recent,
        stale_hours: args.stale_after,
    };
    let grid = Grid::new(&results, &filter, &known_failures, thresholds, now().0);
    past::ensure_filter_matches(&grid, &results, &filter)?;
    let gate_report = GateReport::new(&grid, &results, &filter, &known_failures);
    if let Some(path) = &args.html {
        let report_links = past::ReportLinks::of(&results, args.location.results_dir(), path);
        let link = |column: &Column| report_links.link(column);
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
        let known = if args.gate { gate_report.known_lines() } else { Vec::new() };
        print(|out| {
            view::write(out, &grid, &gate_report, &known, terminal_width(), stdout_style(color))
        })?;
    }
    Ok(if args.gate { gate_report.digest.verdict.into() } else { Exit::SUCCESS })
}

/// Reads the results in the given paths, or else from the coordinator or the results directory.
async fn read_results(args: &GridArgs) -> Result<Results, CliError> {
    let location = &args.location;
    let cache = cache::directory(&stderr_notices());
    if !args.paths.is_empty() {
        return Ok(past::read_test_history(&args.paths, &cache, &stderr_notices())?);
    }
    let Some(urls) = &location.endpoint else {
        return Ok(past::read_test_history(
            &[location.results_dir().to_owned()],
            &cache,
            &stderr_notices(),
        )?);
    };
    let channel = connect::coordinators(urls, &(&location.tls).into(), &stderr_notices()).await?;
    let client = RunClient::from_endpoints(channel, String::new());
    let results = past::fetch_test_history(&client, &cache, &stderr_notices()).await?;
    if results.is_empty() {
        return Err(CliError::input("this coordinator has no run"));
    }
    Ok(results)
}
