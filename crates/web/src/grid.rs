//! Serves the history of tests, and its badge. The parameters in the address are the options of `multibeam grid`.

use std::num::NonZero;
use std::sync::Arc;

use axum::extract::State;
use axum::response::IntoResponse as _;
use http::Uri;
use http::header::CONTENT_TYPE;
use multibeam_grid::{Column, Grid, News, Rules, Wanted, show};
use multibeam_runner::clock::now;
use multibeam_runner::error::Error;
use multibeam_runner::runs::past;
use multibeam_runner::suites::cache;

use super::answer::{self, Answer, value, values};
use super::site::Site;
use crate::pages::with_menu;

pub(super) async fn page(State(site): State<Arc<Site>>, uri: Uri) -> Answer {
    let runs = site.source.list().await?.into_iter().map(|row| row.summary.status.run.clone());
    let runs = std::collections::BTreeSet::from_iter(runs);
    let text = made(&site, &uri, move |site, grid, news| {
        // Results of other tools have no pages here.
        let link = |column: &Column, test: Option<&str>| {
            let page = site.addresses.report(runs.get(&column.run)?);
            Some(past::link(&page, test))
        };
        with_menu(&news.page(grid, &link), &site.addresses, None)
    });
    Ok(answer::page(text.await?))
}

pub(super) async fn badge(State(site): State<Arc<Site>>, uri: Uri) -> Answer {
    let picture = made(&site, &uri, |_, grid, news| show::badge::write(grid, &news.digest)).await?;
    Ok(([(CONTENT_TYPE, "image/svg+xml")], picture).into_response())
}

async fn made(
    site: &Arc<Site>,
    uri: &Uri,
    write: impl FnOnce(&Site, &Grid<'_>, &News) -> String + Send + 'static,
) -> Result<String, Error> {
    let (wanted, rules) = (wanted(uri)?, rules(uri)?);
    site.in_turn(|site| async move {
        let (directory, cache) =
            ([site.source.location.results().to_owned()], cache::directory(&site.source.notices));
        let results = match &site.source.coordinator {
            Some(served) => past::read_served(served, &cache, &site.source.notices).await?,
            None => tokio::task::block_in_place(|| {
                past::read(&directory, &cache, &site.source.notices)
            })?,
        };
        tokio::task::block_in_place(|| {
            let notes = match site.notes.as_deref() {
                None => results.recorded_notes(),
                path => past::notes(path)?,
            };
            let grid = Grid::new(&results, &wanted, &notes, rules, now().0);
            past::check(&grid, &results, &wanted)?;
            Ok(write(&site, &grid, &News::new(&grid, &results, &wanted, &notes)))
        })
    })
    .await
}

fn wanted(uri: &Uri) -> Result<Wanted, Error> {
    let label = |text: String| match text.split_once('=') {
        Some((key, value)) => Ok((key.to_owned(), value.to_owned())),
        None => {
            Err(Error::input(format!("`label` in the address is {text:?}, expected KEY=VALUE")))
        }
    };
    Ok(Wanted {
        targets: values(uri, "target"),
        labels: values(uri, "label").into_iter().map(label).collect::<Result<_, _>>()?,
        text: value(uri, "spec")?,
        by: value(uri, "by")?,
    })
}

fn rules(uri: &Uri) -> Result<Rules, Error> {
    let usual = Rules::default();
    Ok(Rules {
        failures: value(uri, "failures")?.map_or(usual.failures, NonZero::get),
        passes: value(uri, "passes")?.map_or(usual.passes, NonZero::get),
        recent: value(uri, "recent")?.map_or(usual.recent, NonZero::get),
        stale_hours: value(uri, "stale-after")?.map_or(usual.stale_hours, NonZero::get),
    })
}
