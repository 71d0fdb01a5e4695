//! Compares the results with those that APISnoop published for v1.22. Its logs are unavailable, so the test generates
//! one request for each operation that it found.

use multibeam_conformance::MinorRelease;
use serde_json::json;

use crate::answers::{Counts, summary};
use crate::operations::OpenApiDescription;
use crate::store::{AuditLogSet, Store};

/// Tab-separated: operation, path, level, method, and which tests used it.
const PUBLISHED: &str = include_str!("apisnoop-1.22.tsv");

#[test]
fn the_answer_differs_only_where_apisnoop_is_wrong() {
    let rows = PUBLISHED.lines().skip(1).map(|line| line.split('\t').collect::<Vec<_>>());
    let rows: Vec<[&str; 5]> = rows.map(|row| row.try_into().unwrap()).collect();
    let (mut paths, mut lines) = (json!({}), String::new());
    for &[operation, path, _, method, used] in &rows {
        let responses = json!({"200": {"schema": {"$ref": "#/definitions/io.k8s.api.x"}}});
        paths[path][method] = json!({"operationId": operation, "responses": responses});
        let agent = match used {
            "conformance" => "e2e.test/v1.22.0 -- a [Conformance]",
            "other" => "e2e.test/v1.22.0 -- b",
            _ => "kubelet/v1.22.0",
        };
        let uri = path.replace(['{', '}'], "");
        lines += &format!(
            "{}\n",
            json!({"auditID": operation, "verb": method, "requestURI": uri, "userAgent": agent})
        );
    }
    let described =
        OpenApiDescription::parse(json!({"paths": paths}).to_string().as_bytes()).unwrap();
    let mut store = Store::empty().unwrap();
    store.add_operations(MinorRelease::new(1, 22), &described.operations).unwrap();
    store
        .add_lines(
            &AuditLogSet {
                paths: Vec::new(),
                run: "x".to_owned(),
                release: None,
                has_default_name: false,
            },
            lines.as_bytes(),
        )
        .unwrap();
    let scope = store.resolve_scope(None, None).unwrap();
    assert_eq!(store.unmatched(&scope).unwrap(), []);
    let all = store.coverage(&scope).unwrap();
    assert_eq!(all.len(), 880);

    let mut differ = Vec::new();
    for [operation, _, level, _, used] in rows {
        let actual = all.iter().find(|row| row.operation == operation).expect(operation);
        assert_eq!(
            [actual.tested, actual.conformance],
            [used != "none", used == "conformance"],
            "{operation}"
        );
        if actual.level != level {
            differ.push((operation, actual.level.as_str()));
        }
    }
    let expected = [
        // Finished since v1.21.
        ("getServiceAccountIssuerOpenIDConfiguration", "stable"),
        // Groups without a stable version.
        ("getExtensionsAPIGroup", "beta"),
        ("getFlowcontrolApiserverAPIGroup", "beta"),
        ("getInternalApiserverAPIGroup", "alpha"),
        ("getServiceAccountIssuerOpenIDKeyset", "stable"),
    ];
    assert_eq!(differ, expected);
    let summary = summary(scope, &all);
    let figures = |counts: Counts| [counts.operations, counts.tested, counts.conformance];
    assert_eq!([summary.stable, summary.eligible].map(figures), [[527, 365, 331], [451, 344, 327]]);
}
