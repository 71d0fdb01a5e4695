//! The web UI's routes and handlers. `pages/addresses.rs` builds the links to them.

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::middleware::{Next, from_fn_with_state, map_response_with_state};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use axum::{Extension, Router};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Uri};
use multibeam_runs::access::RunAccess;
use multibeam_runs::stop;
use multibeam_support::error::Error;

use super::access::{AuthMethod, AuthenticatedUser};
use super::response::{
    HandlerError, HandlerResult, forbidden, html_response, query_value, with_error_page,
    with_security_headers,
};
use super::updates::LivePage;
use super::website::Website;
use super::{grid, updates};
use crate::pages::log::LogPageFilter;
use crate::pages::{cancel as cancel_page, with_menu};

type WebsiteState = State<Arc<Website>>;

pub(super) fn router(website: Arc<Website>, auth: AuthMethod) -> Router {
    // The route accepts any token, because the router's string comparison would expose the real token to timing
    // attacks. `authorize` checks the token safely.
    let base = if auth.path_prefix().is_empty() { "" } else { "/{token}" };
    let routes = [
        ("", get(runs)),
        ("/", get(runs)),
        ("/runs/{run}", get(run)),
        ("/runs/{run}/log", get(log)),
        ("/runs/{run}/report", get(report)),
        ("/runs/{run}/cancel", get(confirm_cancel).post(cancel)),
        ("/runs/{run}/files/{target}/{name}", get(file)),
        // Evidence files are diagnostics collected for failures. The HTML report links to them by their relative paths
        // in the run's directory.
        ("/runs/{run}/{target}/{*path}", get(evidence)),
        ("/grid", get(grid::page)),
        ("/badge.svg", get(grid::badge)),
    ];
    let routes = routes.into_iter().map(|(path, route)| (format!("{base}{path}"), route));
    routes
        .filter(|(path, _)| !path.is_empty())
        .fold(Router::new(), |router, (path, route)| router.route(&path, route))
        .fallback(async || HandlerError::from(Error::input("there is no page at this address")))
        .layer(map_response_with_state(website.urls.clone(), with_error_page))
        .layer(from_fn_with_state(auth, authorize))
        .with_state(website)
}

async fn authorize(State(auth): State<AuthMethod>, mut request: Request, next: Next) -> Response {
    with_security_headers(match auth.authenticate(&request) {
        Ok(user) => {
            request.extensions_mut().insert(user);
            next.run(request).await
        }
        Err(reason) => forbidden(reason),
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

async fn runs(State(website): WebsiteState, headers: HeaderMap) -> HandlerResult {
    updates::respond(website, &headers, LivePage::Runs).await
}

async fn run(
    State(website): WebsiteState,
    Path(url): Path<RunPath>,
    headers: HeaderMap,
) -> HandlerResult {
    updates::respond(website, &headers, LivePage::Run(url.run)).await
}

async fn log(
    State(website): WebsiteState,
    Path(url): Path<RunPath>,
    uri: Uri,
    headers: HeaderMap,
) -> HandlerResult {
    let filter = LogPageFilter {
        target: query_value(&uri, "target")?,
        spec: query_value(&uri, "spec")?,
        words: query_value(&uri, "find")?,
    };
    updates::respond(website, &headers, LivePage::Log(url.run, filter)).await
}

async fn report(State(website): WebsiteState, Path(url): Path<RunPath>) -> HandlerResult {
    let response = website.run_exclusive(|website| async move {
        let text = website.source.report(&url.run).await?;
        Ok(html_response(with_menu(&text, &website.urls, Some(&url.run))))
    });
    Ok(response.await?)
}

/// Serves a file of a target, always as plain text, so that a browser never interprets a suite's output as HTML.
async fn file(State(website): WebsiteState, Path(url): Path<FilePath>) -> HandlerResult {
    let body = website.source.open_result_file(&url.run, url.target, &url.name).await?;
    Ok(([(CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response())
}

async fn evidence(State(website): WebsiteState, Path(url): Path<EvidencePath>) -> HandlerResult {
    let body = website.source.open_evidence_file(&url.run, &url.target, &url.path).await?;
    Ok(([(CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response())
}

async fn confirm_cancel(State(website): WebsiteState, Path(url): Path<RunPath>) -> HandlerResult {
    let summary = website.source.summary(&url.run).await?;
    if summary.is_testing() {
        return Ok(html_response(cancel_page::page(
            &summary.run,
            summary.is_cancelled,
            &website.urls,
        )));
    }
    Ok(Redirect::to(&website.urls.run(&url.run)).into_response())
}

async fn cancel(
    State(website): WebsiteState,
    Path(url): Path<RunPath>,
    Extension(AuthenticatedUser(user)): Extension<AuthenticatedUser>,
    uri: Uri,
) -> HandlerResult {
    let access = website.source.find_run(&url.run).await?;
    if !matches!(access, RunAccess::Idle(_)) {
        website.expect_browser();
        stop::cancel_run(access, &user, uri.query() == Some("force"), &website.source.notices)
            .await?;
    }
    Ok(Redirect::to(&website.urls.run(&url.run)).into_response())
}
