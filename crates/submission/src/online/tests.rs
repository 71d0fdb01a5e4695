use std::time::Duration;

use multibeam_conformance::UrlAnswer;
use multibeam_fixtures::ClosedPort;
use reqwest::Client;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::client::{URL_TIMEOUT, http_client_builder};
use super::newest::fetch_newest_release_from;
use super::urls::check_urls_with;

/// An HTTP client that ignores this machine's proxy settings.
fn client() -> Client {
    http_client_builder().no_proxy().build().unwrap()
}

/// Starts a local HTTP server that responds according to the path, and returns its URL. It stops when `tasks` is
/// dropped.
async fn server(tasks: &mut JoinSet<()>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn(handle_connection(stream));
        }
    });
    format!("http://{address}")
}

async fn handle_connection(mut stream: TcpStream) {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let Ok(byte) = stream.read_u8().await else { return };
        head.push(byte);
    }
    let head = String::from_utf8(head).unwrap();
    let mut words = head.split_whitespace();
    let (method, path) = (words.next().unwrap(), words.next().unwrap());
    assert_eq!(method, if path.starts_with("/release/") { "GET" } else { "HEAD" });
    match answer(path) {
        Some(answer) => drop(stream.write_all(answer.as_bytes()).await),
        // Keep the connection open without responding.
        None => std::future::pending().await,
    }
}

fn answer(path: &str) -> Option<String> {
    let to = |location: &str| head("302 Found", &format!("Location: {location}\r\n"));
    Some(match path {
        "/page" | "/docs/en/page" => head("200 OK", "Content-Type: text/html; charset=utf-8\r\n"),
        "/docs/en/page?v=2" => head("200 OK", "Content-Type: application/pdf\r\n"),
        "/untyped" => head("200 OK", ""),
        "/absolute" => to("/page"),
        "/docs/start" => to("en/page"),
        "/docs/en/up" => to("../en/./page"),
        "/docs/en/page?v=1" => to("?v=2"),
        "/fragment" => to("/page#top"),
        "/bad" => to("http://no host/"),
        "/nowhere" => head("302 Found", ""),
        "/loop" => to("/loop"),
        "/gone" => head("404 Not Found", "Content-Type: text/html\r\n"),
        "/choices" => {
            head("300 Multiple Choices", "Content-Type: text/html\r\nLocation: /page\r\n")
        }
        "/d%C3%A9j%C3%A0%23vu" => head("200 OK", "Content-Type: text/plain\r\n"),
        "/large" => head("200 OK", &format!("Content-Type: {}\r\n", "x".repeat(1 << 20))),
        "/release/moved" => to("/release/stable.txt"),
        "/release/stable.txt" => "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nv1.38.0\n".to_owned(),
        "/release/page" => "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n<html>".to_owned(),
        "/release/large" => format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(1 << 20)),
        "/release/gone" => head("404 Not Found", ""),
        "/rubbish" => "this is no HTTP\r\n\r\n".to_owned(),
        _ => return None,
    })
}

fn head(status: &str, fields: &str) -> String {
    format!("HTTP/1.1 {status}\r\n{fields}Connection: close\r\nContent-Length: 0\r\n\r\n")
}

/// Checks `paths` on a local server, with `timeout` for each.
async fn check_paths(paths: &[&str], timeout: Duration) -> Vec<UrlAnswer> {
    let mut tasks = JoinSet::new();
    let server = server(&mut tasks).await;
    let urls: Vec<String> = paths.iter().map(|path| format!("{server}{path}")).collect();
    let mut online = check_urls_with(&client(), urls.iter().cloned().collect(), timeout).await;
    urls.iter().map(|url| online.answers.remove(url).unwrap()).collect()
}

#[tokio::test]
async fn redirects_of_every_kind_are_followed() {
    let paths = [
        "/page",
        "/absolute",
        "/docs/start",
        "/docs/en/up",
        "/fragment",
        "/docs/en/page?v=1",
        "/untyped",
        "/nowhere",
        "/choices",
        "/déjà#vu",
        "/gone",
    ];
    let html = || UrlAnswer::ContentType("text/html; charset=utf-8".to_owned());
    let other = |kind: &str| UrlAnswer::ContentType(kind.to_owned());
    let expected = [
        html(),
        html(),
        html(),
        html(),
        html(),
        other("application/pdf"),
        other(""),
        other(""),
        other("text/html"),
        other("text/plain"),
        UrlAnswer::Refused {
            kind: "text/html".to_owned(),
            why: "the server says 404 Not Found".to_owned(),
        },
    ];
    assert_eq!(check_paths(&paths, URL_TIMEOUT).await, expected);
}

#[tokio::test]
async fn broken_urls_are_reported_with_the_reason() {
    let expected = [
        ("/loop", "gave up after 10 redirects"),
        ("/bad", "invalid redirect to \"http://no host/\": "),
        ("/large", "too large"),
        ("/rubbish", "invalid"),
    ];
    let answers = check_paths(&expected.map(|(path, _)| path), URL_TIMEOUT).await;
    for ((path, reason), answer) in expected.iter().zip(answers) {
        let UrlAnswer::Failed(message) = answer else { panic!("{path}: {answer:?}") };
        assert!(message.contains(reason), "{path}: {message}");
    }
    let port = ClosedPort::new();
    let closed_url = format!("http://{}/", port.address());
    let online = check_urls_with(&client(), [closed_url.clone()].into(), URL_TIMEOUT).await;
    assert!(matches!(&online.answers[&closed_url], UrlAnswer::Failed(_)), "{online:?}");
}

#[tokio::test]
async fn an_unresponsive_server_times_out() {
    let answers = check_paths(&["/silent"], Duration::from_millis(50)).await;
    assert_eq!(answers, [UrlAnswer::Failed("no answer within 0.05 s".to_owned())]);
}

#[tokio::test]
async fn the_newest_release_is_fetched_from_the_release_url() {
    let mut tasks = JoinSet::new();
    let server = server(&mut tasks).await;
    let fetch = async |path: &str| {
        let timeout =
            if path == "/release/silent" { Duration::from_millis(50) } else { URL_TIMEOUT };
        fetch_newest_release_from(&client(), &format!("{server}{path}"), timeout).await
    };
    assert_eq!(fetch("/release/moved").await.unwrap(), "v1.38".parse().unwrap());
    for (path, expected) in [
        ("/release/page", "expected a release such as v1.37.4, got \"<html>\""),
        ("/release/large", "length limit exceeded"),
        ("/release/gone", "the server says 404 Not Found"),
        ("/release/silent", "no answer within 0.05 s"),
    ] {
        let error = fetch(path).await.unwrap_err().to_string();
        assert!(error.starts_with(&server) && error.ends_with(expected), "{error}");
    }
}
