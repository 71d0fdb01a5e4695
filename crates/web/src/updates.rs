//! Pages that change, as server-sent events: `parts` has the parts that have changed, `problem` says why nothing
//! is known, and `stopped` is the last one.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::response::IntoResponse as _;
use axum::response::sse::{Event, Sse};
use futures::future::OptionFuture;
use futures::{StreamExt as _, stream};
use http::HeaderMap;
use multibeam_results::layout::PAGE;
use multibeam_results::summary::{RunState, Summary};
use multibeam_runner::clock::now;
use multibeam_runner::error::Error;
use multibeam_runner::runs::list::Listed;
use multibeam_runner::runs::paste::command;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::answer::{Answer, page};
use super::log::{Followed, whole_log};
use super::site::Site;
use crate::pages::log::Wanted;
use crate::pages::{Document, run, runs};

/// The time between two updates of a page. The long one is for a run that has ended.
const PAUSE: Duration = Duration::from_secs(1);
const LONG_PAUSE: Duration = Duration::from_secs(5);

/// What a page is about.
#[derive(Clone)]
pub(super) enum Subject {
    Runs,
    Run(String),
    Log(String, Wanted),
}

/// The page as it is now or, if the browser asks for events, its updates.
pub(super) async fn answer(site: Arc<Site>, headers: &HeaderMap, subject: Subject) -> Answer {
    if headers.get(http::header::ACCEPT).is_none_or(|kind| kind != "text/event-stream") {
        return Ok(page(document(&site, &subject).await?.page(&site.addresses)));
    }
    let again = command(&["web"], site.source.place());
    let last = format!(
        "The server has stopped. Open {PAGE} in the results of a run, or start it again: {again}"
    );
    let watcher = Watcher {
        site,
        subject,
        log: None,
        ended: None,
        sent: BTreeMap::new(),
        pause: Duration::ZERO,
    };
    let events = stream::unfold(Some(watcher), |watcher| async {
        let mut watcher = watcher?;
        // One more update follows the shutdown, so that the page shows how a run has ended.
        let goes_on = timeout(watcher.pause, watcher.site.drain.clone().requested()).await.is_err();
        Some((watcher.next().await, goes_on.then_some(watcher)))
    });
    let events = events.chain(stream::iter([event("stopped", &json!(last))]));
    Ok(Sse::new(events.map(Ok::<_, Infallible>)).into_response())
}

async fn document(site: &Arc<Site>, subject: &Subject) -> Result<Document, Error> {
    match subject {
        Subject::Runs => {
            let mut runs = Vec::new();
            for Listed { summary, .. } in site.source.list().await? {
                // The list is there without the progress, too.
                let is_running = matches!(summary.state, RunState::Running | RunState::Cancelling);
                let live =
                    is_running.then(|| timeout(PAUSE, site.source.summary(&summary.status.run)));
                let live = OptionFuture::from(live).await.and_then(|live| live.ok()?.ok());
                runs.push(live.unwrap_or(summary));
            }
            Ok(runs::document(&runs, now(), &site.addresses))
        }
        Subject::Run(id) => {
            let mut summary = site.source.summary(id).await?;
            if summary.status.verdict.is_some() || !summary.state.is_under_way() {
                let id = id.clone();
                summary = site
                    .in_turn(|site| async move { site.source.with_messages(&id, summary).await })
                    .await?;
            }
            Ok(run::document(&summary, now(), &site.addresses))
        }
        Subject::Log(id, wanted) => {
            Ok(whole_log(site, id, wanted).await?.document(&site.addresses))
        }
    }
}

fn event(name: &str, data: &Value) -> Event {
    Event::default().event(name).data(data.to_string())
}

/// One open page.
struct Watcher {
    site: Arc<Site>,
    subject: Subject,
    log: Option<Followed>,
    /// The summary and the page of a run that is not running, so that its reports are read only once.
    ended: Option<(Summary<'static>, Document)>,
    /// What the browser has.
    sent: BTreeMap<&'static str, String>,
    pause: Duration,
}

impl Watcher {
    async fn next(&mut self) -> Event {
        let began = Instant::now();
        let document = self.document().await;
        let is_settled = document.as_ref().is_ok_and(|document| document.is_settled);
        // What takes long to find out is asked less often.
        self.pause =
            if is_settled { LONG_PAUSE } else { (began.elapsed() * 4).clamp(PAUSE, LONG_PAUSE) };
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

    async fn document(&mut self) -> Result<Document, Error> {
        match self.subject.clone() {
            Subject::Runs => document(&self.site, &self.subject).await,
            Subject::Run(run) => self.run(&run).await,
            Subject::Log(run, wanted) => self.log(&run, &wanted).await,
        }
    }

    async fn run(&mut self, run: &str) -> Result<Document, Error> {
        let summary = self.site.source.summary(run).await?;
        let page = match self.ended.take() {
            _ if summary.state.is_under_way() && summary.status.verdict.is_none() => {
                return Ok(run::document(&summary, now(), &self.site.addresses));
            }
            Some((known, page)) if known == summary => page,
            _ => document(&self.site, &self.subject).await?,
        };
        self.ended = Some((summary, page.clone()));
        Ok(page)
    }

    async fn log(&mut self, run: &str, wanted: &Wanted) -> Result<Document, Error> {
        let log = match &mut self.log {
            Some(log) => log,
            None => self.log.insert(Followed::new(whole_log(&self.site, run, wanted).await?)),
        };
        Ok(log.advance(&self.site, run, wanted).await?.document(&self.site.addresses))
    }
}
