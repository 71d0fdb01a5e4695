//! The run file's `coverage` key: where a run finds its clusters' audit events, to measure API coverage.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::table::{Object, Ty, required};
use multibeam_document::yaml::Node;
use serde::{Deserialize, Serialize};

use super::target::Target;

/// Stands for the name of each cluster in `coverage.audit`.
pub const CLUSTER_NAME_PLACEHOLDER: &str = "${cluster.name}";

pub(crate) static COVERAGE: Object = Object {
    name: "coverage",
    doc: "Measures which operations of the Kubernetes API the specs use.",
    fields: &[required(
        "audit",
        Ty::Text,
        "The audit log of the API server, or a directory with it, relative to the run file. Or the URL of its audit webhook on a loopback address, such as http://127.0.0.1:7490, where the run then listens. With several clusters, the path must contain ${cluster.name}.",
    )],
    extra: None,
};

/// Where a run finds the audit events of its clusters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Coverage {
    /// Where to listen as an audit webhook; `None` for files.
    pub listen: Option<SocketAddr>,
    /// The webhook's URL path if `listen` is set. Otherwise the audit log's path, which the caller resolves relative to
    /// the run file. Either may contain [`CLUSTER_NAME_PLACEHOLDER`].
    pub path: String,
}

/// Reads the `coverage` key, if present. `targets` are needed to count the run's clusters.
pub(crate) fn read(
    run: &Node,
    targets: &[Target],
    sink: &mut DiagnosticSink<'_>,
) -> Option<Coverage> {
    let node = run.get("coverage")?.get("audit")?;
    let clusters: BTreeSet<&String> =
        targets.iter().flat_map(|target| &target.clusters).map(|cluster| &cluster.name).collect();
    let parsed = parse(node.string()?, clusters.len());
    parsed
        .map_err(|[message, hint]| {
            sink.error(Code::BadValue, node.span, message, Some(hint.to_owned()))
        })
        .ok()
}

/// Parses `coverage.audit`. An error is a message and its hint.
fn parse(text: &str, cluster_count: usize) -> Result<Coverage, [&'static str; 2]> {
    if text.trim().is_empty() {
        return Err([
            "coverage.audit is empty",
            "`multibeam coverage policy` says how to get an audit log",
        ]);
    }
    if text.replace(CLUSTER_NAME_PLACEHOLDER, "").contains("${") {
        return Err([
            "unknown reference in coverage.audit",
            "only ${cluster.name} can be used here",
        ]);
    }
    if cluster_count > 1 && !text.contains(CLUSTER_NAME_PLACEHOLDER) {
        return Err([
            "each cluster needs its own audit events",
            "put ${cluster.name} into the path",
        ]);
    }
    let Some((scheme, rest)) = text.split_once("://") else {
        return Ok(Coverage { listen: None, path: text.to_owned() });
    };
    let (address, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    match address.replace("localhost:", "127.0.0.1:").parse::<SocketAddr>() {
        Ok(address) if scheme == "http" && address.ip().is_loopback() && address.port() != 0 => {
            Ok(Coverage { listen: Some(address), path: path.to_owned() })
        }
        _ => Err([
            "expected a loopback address with a port, such as http://127.0.0.1:7490",
            "`multibeam coverage policy --for webhook` says how other hosts reach it",
        ]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_from_a_file_or_to_a_loopback_address() {
        let hook = parse("http://localhost:7490/${cluster.name}", 2).unwrap();
        assert_eq!(
            (hook.listen, hook.path.as_str()),
            ("127.0.0.1:7490".parse().ok(), "/${cluster.name}")
        );
        assert_eq!(parse("audit.log", 1).unwrap().listen, None);
        parse("audit.log", 2).unwrap_err();
        for wrong in [
            "",
            "${matrix.a}",
            "http://0.0.0.0:1",
            "https://[::1]:1",
            "http://[::1]",
            "http://[::1]:0",
        ] {
            parse(wrong, 1).unwrap_err();
        }
    }
}
