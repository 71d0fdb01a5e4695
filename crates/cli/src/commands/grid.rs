//! `multibeam grid`

use std::io::Write as _;

use multibeam_grid::{Column, Grid, News, Results, Rules, Verdict, Wanted, show};
use multibeam_runner::blocking::block_on;
use multibeam_runner::files::write_file;
use multibeam_runner::runs::past;
use multibeam_runner::services::connect;
use multibeam_runner::services::served::Served;
use multibeam_runner::suites::cache;

use crate::args::{ColorChoice, GridArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{columns, now, print, print_data, print_text, style};
use crate::view::grid as view;
use crate::view::job::add_summary;

/// Shows the history of tests, and what is new.
pub(super) fn run(args: &GridArgs, is_strict: bool, color: ColorChoice) -> Result<Exit, CliError> {
    let notes = past::notes(args.notes.as_deref())?;
    let results = read(args)?;
    if let Some(path) = &args.notes {
        past::warn_of_unused(path, &notes, &results, &notices());
    }
    let notes = if args.notes.is_some() { notes } else { results.recorded_notes() };
    let wanted = Wanted {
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
    let grid = Grid::new(&results, &wanted, &notes, rules, now().0);
    past::check(&grid, &results, &wanted)?;
    let news = News::new(&grid, &results, &wanted, &notes);
    let news = if is_strict { news.strict() } else { news };
    if let Some(path) = &args.html {
        let pages = past::Pages::of(&results, args.location.results(), path);
        let link = |column: &Column, test: Option<&str>| pages.link(column, test);
        write_file(path, news.page(&grid, &link).as_bytes())?;
    }
    if let Some(path) = &args.junit {
        write_file(path, news.junit(&grid).as_bytes())?;
    }
    if let Some(path) = &args.badge {
        let badge =
            if args.gate { news.badge(&grid) } else { show::badge::write(&grid, &news.digest) };
        write_file(path, badge.as_bytes())?;
    }
    if args.json {
        print_text(&if args.gate { news.json() } else { news.grid_json(&grid) })?;
    } else if args.markdown {
        print_text(&news.markdown())?;
    } else if args.github {
        add_summary(&news.markdown())?;
        print_data(|out| out.write_all(news.annotations().as_bytes()))?;
    } else {
        print(|out| view::write(out, &grid, &news, columns(), style(color)))?;
    }
    Ok(match news.digest.verdict {
        _ if !args.gate => Exit::SUCCESS,
        Verdict::Passed => Exit::SUCCESS,
        Verdict::Failed => Exit::FAILED,
        Verdict::Unknown => Exit::INCOMPLETE,
    })
}

/// The results in the paths. Without any, those of the coordinator or of the results directory.
fn read(args: &GridArgs) -> Result<Results, CliError> {
    let (location, cache) = (&args.location, cache::directory(&notices()));
    if !args.paths.is_empty() {
        return Ok(past::read(&args.paths, &cache, &notices())?);
    }
    let Some(urls) = &location.endpoint else {
        return Ok(past::read(&[location.results().to_owned()], &cache, &notices())?);
    };
    let reading = async {
        let channel = connect::coordinators(urls, &(&location.tls).into(), &notices()).await?;
        past::read_served(&Served::over(channel, String::new()), &cache, &notices()).await
    };
    let results = block_on(reading).or_fail(Exit::ENVIRONMENT)??;
    if results.is_empty() {
        return Err(CliError::input("this coordinator has no run"));
    }
    Ok(results)
}
