//! `multibeam grid`

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::Path;

use multibeam_grid::{Column, Digest, Grid, Results, Rules, Verdict, Wanted, show};
use multibeam_results::layout::PAGE;
use multibeam_runner::blocking::block_on;
use multibeam_runner::files::write_file;
use multibeam_runner::page::beside;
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
pub(super) fn run(args: &GridArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let notes = past::notes(args.notes.as_deref())?;
    let results = read(args)?;
    if let Some(path) = &args.notes {
        past::warn_of_unused(path, &notes, &results, &notices());
    }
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
    let digest = Digest::of(&grid);
    if let Some(path) = &args.html {
        let pages = Pages::of(&results, args.location.results(), path);
        let link = |column: &Column, test: Option<&str>| pages.link(column, test);
        write_file(path, show::html::page(&grid, &digest, &link).as_bytes())?;
    }
    if let Some(path) = &args.junit {
        write_file(path, show::junit::write(&grid, &digest).as_bytes())?;
    }
    if let Some(path) = &args.badge {
        write_file(path, show::badge::write(&grid, &digest).as_bytes())?;
    }
    if args.json {
        print_text(&if args.gate { show::json::digest(&digest) } else { show::json::grid(&grid) })?;
    } else if args.markdown {
        print_text(&show::markdown::write(&digest))?;
    } else if args.github {
        add_summary(&show::markdown::write(&digest))?;
        print_data(|out| out.write_all(show::github::write(&digest).as_bytes()))?;
    } else {
        print(|out| view::write(out, &grid, &digest, columns(), style(color)))?;
    }
    Ok(match digest.verdict {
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

/// The pages of runs that exist, as the page of the grid links to them.
struct Pages(BTreeMap<String, String>);

impl Pages {
    /// Looks for the page of each run; `page` is where the grid's own will be. Runs from a ledger have one if
    /// their files were written to `fetched`.
    fn of(results: &Results, fetched: &Path, page: &Path) -> Self {
        let from = page.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let from = fs::canonicalize(from).unwrap_or_default();
        let mut pages = BTreeMap::new();
        let fetched = fs::canonicalize(fetched).unwrap_or_else(|_| fetched.to_owned());
        for place in results.columns().map(Self::place) {
            let path = fetched.join(place);
            // `multibeam report` writes the page of another tool's results beside them.
            if !pages.contains_key(place)
                && let Some(page) = [beside(&path), path.join(PAGE)].iter().find(|it| it.is_file())
            {
                let address = show::html::address(&from.to_string_lossy(), &page.to_string_lossy());
                pages.insert(place.clone(), address);
            }
        }
        Self(pages)
    }

    /// The absolute directory of a run, or its name in the results directory.
    fn place(column: &Column) -> &String {
        if column.place.is_empty() { &column.run } else { &column.place }
    }

    /// The page of a run, where only the failure of this test is shown.
    fn link(&self, column: &Column, test: Option<&str>) -> Option<String> {
        Some(past::link(self.0.get(Self::place(column))?, test))
    }
}
