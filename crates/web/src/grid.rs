//! Serves the test history and its badge. The query parameters are the options of `multibeam grid`.

use std::num::NonZero;
use std::sync::Arc;

use axum::extract::State;
use axum::response::IntoResponse as _;
use http::Uri;
use http::header::CONTENT_TYPE;
use multibeam_grid::{Column, GateReport, Grid, GridQuery, TrendThresholds, show};
use multibeam_runs::past;
use multibeam_support::cache;
use multibeam_support::clock::now;
use multibeam_support::error::Error;

use super::response;
use super::response::{HandlerResult, query_value, query_values};
use super::website::Website;
use crate::pages::with_menu;

pub(super) async fn page(State(website): State<Arc<Website>>, uri: Uri) -> HandlerResult {
    let runs = website.source.list_runs().await?.into_iter().map(|row| row.summary.run);
    let runs: std::collections::BTreeSet<_> = runs.collect();
    let text = render_grid(&website, &uri, move |website, grid, gate_report| {
        // Results of other tools have no HTML report on this server.
        let link = |column: &Column| Some(website.urls.report(runs.get(&column.run)?));
        with_menu(&gate_report.render_html(grid, &link), &website.urls, None)
    });
    Ok(response::html_response(text.await?))
}

pub(super) async fn badge(State(website): State<Arc<Website>>, uri: Uri) -> HandlerResult {
    let svg = render_grid(&website, &uri, |_, grid, gate_report| {
        show::badge::write(grid, &gate_report.digest)
    })
    .await?;
    Ok(([(CONTENT_TYPE, "image/svg+xml")], svg).into_response())
}

/// Reads the results of all runs, and calls `render` with the grid of tests and runs and with the report on regressions
/// (as for `multibeam grid --gate`).
async fn render_grid(
    website: &Arc<Website>,
    uri: &Uri,
    render: impl FnOnce(&Website, &Grid<'_>, &GateReport) -> String + Send + 'static,
) -> Result<String, Error> {
    let filter = parse_filter(uri)?;
    let thresholds = parse_thresholds(uri)?;
    website
        .run_exclusive(|website| async move {
            let directory = [website.source.location.results_dir().to_owned()];
            let cache = cache::directory(&website.source.notices);
            let results = match &website.source.coordinator {
                Some(client) => {
                    past::fetch_test_history(client, &cache, &website.source.notices).await?
                }
                None => tokio::task::block_in_place(|| {
                    past::read_test_history(&directory, &cache, &website.source.notices)
                })?,
            };
            tokio::task::block_in_place(|| {
                let known_failures = match website.known_failures_file.as_deref() {
                    None => results.recorded_known_failures(),
                    path => past::read_known_failures(path)?,
                };
                let grid = Grid::new(&results, &filter, &known_failures, thresholds, now().0);
                past::ensure_filter_matches(&grid, &results, &filter)?;
                Ok(render(
                    &website,
                    &grid,
                    &GateReport::new(&grid, &results, &filter, &known_failures),
                ))
            })
        })
        .await
}

fn parse_filter(uri: &Uri) -> Result<GridQuery, Error> {
    let label = |text: String| match text.split_once('=') {
        Some((key, value)) => Ok((key.to_owned(), value.to_owned())),
        None => {
            Err(Error::input(format!("`label` in the address is {text:?}, expected KEY=VALUE")))
        }
    };
    Ok(GridQuery {
        targets: query_values(uri, "target"),
        labels: query_values(uri, "label").into_iter().map(label).collect::<Result<_, _>>()?,
        text: query_value(uri, "spec")?,
        by: query_value(uri, "by")?,
    })
}

/// Parses the thresholds at which a test counts as failing or fixed, and a target as stale.
fn parse_thresholds(uri: &Uri) -> Result<TrendThresholds, Error> {
    let defaults = TrendThresholds::default();
    Ok(TrendThresholds {
        failures: query_value(uri, "failures")?.map_or(defaults.failures, NonZero::get),
        passes: query_value(uri, "passes")?.map_or(defaults.passes, NonZero::get),
        recent: query_value(uri, "recent")?.map_or(defaults.recent, NonZero::get),
        stale_hours: query_value(uri, "stale-after")?.map_or(defaults.stale_hours, NonZero::get),
    })
}
