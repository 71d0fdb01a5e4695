//! Streams live page updates as server-sent events. A `parts` event carries the HTML fragments that changed, `problem`
//! reports an error, and `stopped` ends the stream.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::response::IntoResponse as _;
use axum::response::sse::{Event, Sse};
use futures::future::OptionFuture;
use futures::{StreamExt as _, stream};
use http::HeaderMap;
use multibeam_reader::Run;
use multibeam_run_format::layout::HTML_REPORT;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_runs::list::RunListEntry;
use multibeam_runs::paste::format_command;
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::log::{LogFollower, read_current_log};
use super::response::{HandlerResult, html_response};
use super::website::Website;
use crate::pages::log::LogPageFilter;
use crate::pages::{LiveDocument, run, runs};

/// The time between two updates of a page. The long one is for a run that has ended.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
const LONG_UPDATE_INTERVAL: Duration = Duration::from_secs(5);

/// Identifies a live page.
#[derive(Clone)]
pub(super) enum LivePage {
    Runs,
    Run(String),
    Log(String, LogPageFilter),
}

/// Responds with the current page or, if the browser accepts an event stream, with its updates.
pub(super) async fn respond(
    website: Arc<Website>,
    headers: &HeaderMap,
    live_page: LivePage,
) -> HandlerResult {
    if headers.get(http::header::ACCEPT).is_none_or(|kind| kind != "text/event-stream") {
        let document = document(&website, &live_page).await?;
        if document.is_settled {
            website.browser_has_arrived();
        }
        return Ok(html_response(document.render_page(&website.urls)));
    }
    if matches!(live_page, LivePage::Run(_)) {
        website.browser_has_arrived();
    }
    let restart_command = format_command(&["web"], website.source.run_location());
    let stop_message = format!(
        "The server has stopped. Open {HTML_REPORT} in the results of a run, or start it again: {restart_command}"
    );
    let watcher = Watcher {
        website,
        live_page,
        log: None,
        cached_final_page: None,
        sent: BTreeMap::new(),
        interval: Duration::ZERO,
    };
    let events = stream::unfold(Some(watcher), |watcher| async {
        let mut watcher = watcher?;
        // On shutdown, send one last update, so that the page shows how the run ended.
        let keep_running =
            timeout(watcher.interval, watcher.website.shutdown.clone().requested()).await.is_err();
        Some((watcher.next().await, keep_running.then_some(watcher)))
    });
    let events = events.chain(stream::iter([event("stopped", &json!(stop_message))]));
    Ok(Sse::new(events.map(Ok::<_, Infallible>)).into_response())
}

async fn document(website: &Arc<Website>, live_page: &LivePage) -> Result<LiveDocument, Error> {
    match live_page {
        LivePage::Runs => {
            let mut runs = Vec::new();
            for RunListEntry { mut summary, error, .. } in website.source.list_runs().await? {
                summary.warnings.extend(error.as_ref().map(Error::to_string));
                // If the live progress is unavailable, list the run without it.
                let is_running = matches!(summary.state, RunState::Running | RunState::Cancelling);
                let live = is_running
                    .then(|| timeout(UPDATE_INTERVAL, website.source.summary(&summary.run)));
                let live = OptionFuture::from(live).await.and_then(|live| live.ok()?.ok());
                runs.push(live.unwrap_or(summary));
            }
            Ok(runs::document(&runs, now(), &website.urls))
        }
        LivePage::Run(id) => {
            let summary = website.source.summary(id).await?;
            if summary.is_testing() {
                return Ok(run::document(&summary, &Run::default(), now(), &website.urls));
            }
            document_with_results(website, id).await
        }
        LivePage::Log(id, filter) => {
            // A spec that finishes in between is then in the log.
            let summary = website.source.summary(id).await?;
            let log = read_current_log(website, id, filter).await?;
            Ok(log.document(&summary, website.source.run_location(), &website.urls))
        }
    }
}

/// The page of a run whose specs are no longer running.
async fn document_with_results(website: &Arc<Website>, run: &str) -> Result<LiveDocument, Error> {
    let run = run.to_owned();
    let (summary, results) =
        website.run_exclusive(|website| async move { website.source.results(&run).await }).await?;
    Ok(run::document(&summary, &results, now(), &website.urls))
}

fn event(name: &str, data: &Value) -> Event {
    Event::default().event(name).data(data.to_string())
}

/// The state of one browser's event stream.
struct Watcher {
    website: Arc<Website>,
    live_page: LivePage,
    log: Option<LogFollower>,
    /// The summary and the page of a run that is not running, so that its reports are read only once.
    cached_final_page: Option<(Summary<'static>, LiveDocument)>,
    /// The parts that the browser has received.
    sent: BTreeMap<&'static str, String>,
    interval: Duration,
}

impl Watcher {
    async fn next(&mut self) -> Event {
        let started_at = Instant::now();
        let document = self.document().await;
        let is_settled = document.as_ref().is_ok_and(|document| document.is_settled);
        // Pages that are slow to render are updated less often.
        self.interval = if is_settled {
            LONG_UPDATE_INTERVAL
        } else {
            (started_at.elapsed() * 4).clamp(UPDATE_INTERVAL, LONG_UPDATE_INTERVAL)
        };
        match document {
            Ok(document) => {
                let mut parts = document.parts();
                parts.retain(|id, markup| self.sent.get(id) != Some(markup));
                let changed = event("parts", &json!(parts));
                self.sent.append(&mut parts);
                changed
            }
            Err(error) => event("problem", &json!(error.to_string())),
        }
    }

    async fn document(&mut self) -> Result<LiveDocument, Error> {
        match self.live_page.clone() {
            LivePage::Runs => document(&self.website, &self.live_page).await,
            LivePage::Run(run) => self.run_document(&run).await,
            LivePage::Log(run, filter) => self.log_document(&run, &filter).await,
        }
    }

    async fn run_document(&mut self, run: &str) -> Result<LiveDocument, Error> {
        let summary = self.website.source.summary(run).await?;
        let cached_page = self.cached_final_page.take();
        if summary.is_testing() {
            return Ok(run::document(&summary, &Run::default(), now(), &self.website.urls));
        }
        let page = match cached_page {
            Some((cached, page)) if cached == summary => page,
            _ => document_with_results(&self.website, run).await?,
        };
        self.cached_final_page = Some((summary, page.clone()));
        Ok(page)
    }

    async fn log_document(
        &mut self,
        run: &str,
        filter: &LogPageFilter,
    ) -> Result<LiveDocument, Error> {
        let summary = self.website.source.summary(run).await?;
        let log = match &mut self.log {
            Some(log) => log,
            None => self
                .log
                .insert(LogFollower::new(read_current_log(&self.website, run, filter).await?)),
        };
        let log = log.advance(&self.website, run, filter).await?;
        Ok(log.document(&summary, self.website.source.run_location(), &self.website.urls))
    }
}
