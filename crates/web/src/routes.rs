//! The routes of the web pages, and their handlers. `pages/addresses.rs` makes the links to them.

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use axum::{Extension, Router};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Uri};
use multibeam_runner::error::Error;
use multibeam_runner::runs::access::RunAccess;
use multibeam_runner::runs::stop;

use super::access::{Access, Visitor};
use super::answer::{Answer, Problem, page, refused, value, with_headers};
use super::grid;
use super::site::Site;
use super::updates::{self, Subject};
use crate::pages::log::Wanted;
use crate::pages::{cancel as question, with_menu};

type Shared = State<Arc<Site>>;

pub(super) fn router(site: Arc<Site>, access: Access) -> Router {
    // The router would compare a token letter by letter. The guard does it in constant time.
    let base = if access.base().is_empty() { "" } else { "/{token}" };
    let routes = [
        ("", get(runs)),
        ("/", get(runs)),
        ("/runs/{run}", get(run)),
        ("/runs/{run}/log", get(log)),
        ("/runs/{run}/report", get(report)),
        ("/runs/{run}/cancel", get(ask).post(cancel)),
        ("/runs/{run}/files/{target}/{name}", get(file)),
        // The report of a run links to these as they lie in its directory.
        ("/runs/{run}/{target}/{*path}", get(evidence)),
        ("/grid", get(grid::page)),
        ("/badge.svg", get(grid::badge)),
    ];
    let routes = routes.into_iter().map(|(path, route)| (format!("{base}{path}"), route));
    routes
        .filter(|(path, _)| !path.is_empty())
        .fold(Router::new(), |router, (path, route)| router.route(&path, route))
        .fallback(async || Problem::from(Error::input("there is no page at this address")))
        .layer(from_fn_with_state(access, guard))
        .with_state(site)
}

async fn guard(State(access): State<Access>, mut request: Request, next: Next) -> Response {
    with_headers(match access.check(&request) {
        Ok(visitor) => {
            request.extensions_mut().insert(visitor);
            next.run(request).await
        }
        Err(why) => refused(why),
    })
}

#[derive(serde::Deserialize)]
struct RunPath {
    run: String,
}

#[derive(serde::Deserialize)]
struct FilePath {
    run: String,
    target: u32,
    name: String,
}

#[derive(serde::Deserialize)]
struct EvidencePath {
    run: String,
    target: String,
    path: String,
}

async fn runs(State(site): Shared, headers: HeaderMap) -> Answer {
    updates::answer(site, &headers, Subject::Runs).await
}

async fn run(State(site): Shared, Path(url): Path<RunPath>, headers: HeaderMap) -> Answer {
    updates::answer(site, &headers, Subject::Run(url.run)).await
}

async fn log(
    State(site): Shared,
    Path(url): Path<RunPath>,
    uri: Uri,
    headers: HeaderMap,
) -> Answer {
    let wanted = Wanted { target: value(&uri, "target")?, spec: value(&uri, "spec")? };
    updates::answer(site, &headers, Subject::Log(url.run, wanted)).await
}

async fn report(State(site): Shared, Path(url): Path<RunPath>) -> Answer {
    let made = site.in_turn(|site| async move {
        let text = site.source.report(&url.run).await?;
        Ok(page(with_menu(&text, &site.addresses, Some(&url.run))))
    });
    Ok(made.await?)
}

/// Serves a file of a target. It is always sent as text, so that a browser never obeys what a suite has printed.
async fn file(State(site): Shared, Path(url): Path<FilePath>) -> Answer {
    let body = site.source.file(&url.run, url.target, &url.name).await?;
    Ok(([(CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response())
}

async fn evidence(State(site): Shared, Path(url): Path<EvidencePath>) -> Answer {
    let body = site.source.evidence(&url.run, &url.target, &url.path).await?;
    Ok(([(CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response())
}

async fn ask(State(site): Shared, Path(url): Path<RunPath>) -> Answer {
    let summary = site.source.summary(&url.run).await?;
    let status = &summary.status;
    if summary.state.is_under_way() && status.verdict.is_none() {
        return Ok(page(question::page(&status.run, status.cancelling, &site.addresses)));
    }
    Ok(Redirect::to(&site.addresses.run(&url.run)).into_response())
}

async fn cancel(
    State(site): Shared,
    Path(url): Path<RunPath>,
    Extension(Visitor(by)): Extension<Visitor>,
    uri: Uri,
) -> Answer {
    let access = site.source.find(&url.run).await?;
    if !matches!(access, RunAccess::Idle(_)) {
        site.expect_visit().await;
        stop::cancel(access, &by, uri.query() == Some("force"), &site.source.notices).await?;
    }
    Ok(Redirect::to(&site.addresses.run(&url.run)).into_response())
}
