//! Tests for matching requests to API operations.

use multibeam_conformance::MinorRelease;
use proptest::prelude::*;

use crate::events::redact_to_log_lines;
use crate::matching::{Router, UnmatchedReason};
use crate::operations::{Method, Operation, built_in, built_in_releases};

/// Tab-separated: verb, request URI, and operation of v1.36, or nothing. The answers are those of Kubernetes' own code
/// for the verb and the route of a request.
const REQUESTS: &str = include_str!("requests.tsv");

/// Returns `uri` after the redaction that webhook events undergo.
fn redacted(uri: &str) -> String {
    let event = serde_json::json!({"auditID": "1", "requestURI": uri}).to_string();
    let event: serde_json::Value =
        serde_json::from_str(&redact_to_log_lines(event.as_bytes()).unwrap()).unwrap();
    event["requestURI"].as_str().unwrap().to_owned()
}

#[test]
fn requests_are_routed_as_by_the_api_server() {
    let operations = built_in(MinorRelease::new(1, 36));
    let router = Router::new(&operations);
    let mut wrong = Vec::new();
    for line in REQUESTS.lines().skip(1) {
        let [verb, uri, expected] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let matched = router.find(verb, uri).map_or("", |index| operations[index].name.as_str());
        assert_eq!(router.find(verb, &redacted(uri)), router.find(verb, uri), "{uri}");
        if matched != expected {
            wrong.push(format!("{verb} {uri}: {matched}, expected {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(REQUESTS.lines().count() > 200);
}

#[test]
fn a_request_without_an_operation_has_a_reason() {
    let router = Router::new(&built_in(MinorRelease::new(1, 36)));
    for (verb, uri, miss) in [
        ("proxy", "/api/v1/proxy/nodes/a", UnmatchedReason::Verb),
        ("get", "/healthz", UnmatchedReason::Outside),
        ("get", "/", UnmatchedReason::Outside),
        ("list", "/apis/example.com/v1/widgets", UnmatchedReason::Group),
        ("get", "/api/v1/namespaces/a/pods/b/nothing", UnmatchedReason::Path),
        ("create", "/api/v1/pods", UnmatchedReason::Method),
    ] {
        assert_eq!(router.find(verb, uri), Err(miss), "{verb} {uri}");
    }
}

/// Object names that a naive router would mistake for fixed path segments.
fn name() -> impl Strategy<Value = String> {
    prop_oneof![
        Just("proxy"),
        Just("watch"),
        Just("namespaces"),
        Just("pods"),
        Just("status"),
        Just("finalize"),
        Just("log"),
        Just("scale"),
        Just("metrics"),
        Just("healthz"),
        Just("v1"),
        Just("a%20b"),
        Just("%7Bname%7D"),
        Just("%252F"),
        Just("b:80"),
        Just(".."),
    ]
    .prop_map(str::to_owned)
}

/// A verb that an audit event has for an operation.
fn verb(operation: &Operation) -> &'static str {
    let is_resource = !operation.object[2].is_empty();
    match operation.method {
        Method::Get if operation.path.contains("/watch/") => "watch",
        Method::Get if operation.action == "list" => "list",
        Method::Get => "get",
        Method::Post if is_resource => "create",
        Method::Put if is_resource => "update",
        Method::Delete if operation.action == "deletecollection" => "deletecollection",
        Method::Head => "get",
        Method::Options if is_resource => "",
        other => other.name(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn every_operation_of_every_release_finds_itself(
        names in proptest::collection::vec(name(), 3),
        more in proptest::collection::vec(name(), 1..4),
        slash in any::<bool>(),
    ) {
        for release in built_in_releases() {
            let operations = built_in(release);
            let router = Router::new(&operations);
            for (index, operation) in operations.iter().enumerate() {
                let mut names = names.iter();
                let mut uri = String::new();
                for part in operation.path.split('/').skip(1) {
                    uri.push('/');
                    match part {
                        "{path}" | "{logpath}" => uri += &more.join("/"),
                        part if part.starts_with('{') => uri += names.next().expect("at most 3"),
                        part => uri += part,
                    }
                }
                if slash && !uri.ends_with('/') {
                    uri.push('/');
                }
                if operation.method == Method::Head {
                    uri += if operation.path.ends_with("{path}") { "/HEAD" } else { "?method=HEAD" };
                }
                let actual = router.find(verb(operation), &uri);
                let name = actual.map(|actual| operations[actual].name.as_str());
                prop_assert_eq!(actual, Ok(index), "{} {}: {:?}", release, uri, name);
                prop_assert_eq!(router.find(verb(operation), &redacted(&uri)), actual, "{}", uri);
            }
        }
    }
}
