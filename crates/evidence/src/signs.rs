//! Signs are patterns in failure messages and Kubernetes events that identify a known cause. They group failures that
//! have different messages but the same origin. Reporting no cause is preferred to reporting a false one.

use std::sync::LazyLock;

use regex::Regex;

use crate::failure_patterns::{REFUSED, TESTS_ADMISSION, TIMEOUT_MESSAGE};
use crate::obstacle::MISSING_IMAGE;
use crate::{compile_regex, titles};

/// An event that a failed spec has printed.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct PrintedEvent<'a> {
    pub object: &'a str,
    pub reason: &'a str,
    pub message: &'a str,
}

/// A known cause, and the patterns that identify it.
#[derive(Debug)]
pub struct Sign {
    /// A headline for the cause.
    pub title: &'static str,
    /// Where to look.
    pub advice: &'static str,
    /// The pattern for a failure message.
    message: &'static str,
    /// The pattern for an event, formatted as `REASON: MESSAGE`.
    event: &'static str,
    /// A pattern that rules the sign out if it matches the message or the spec's name: either the cause is different,
    /// or the spec provokes the error on purpose.
    unless: &'static str,
}

const NEVER_MATCHES: &str = r"[^\s\S]";

const ETCD_TITLE: &str = "etcd did not answer";
const API_SERVER_TITLE: &str = "The API server could not be reached";

/// The signs, the most specific first.
static SIGNS: [Sign; 26] = [
    Sign {
        title: "A webhook did not answer",
        advice: "Check the pods of the webhook, and the network between the control plane and them.",
        message: r"(?:failed calling webhook|conversion webhook for)[^\n]*(?:dial tcp|deadline exceeded|no endpoints available|EOF|[Tt]imeout exceeded)",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "A kubelet did not answer",
        advice: "Check the node, and the network between the control plane and its port 10250.",
        message: r#":10250/[^"]*": (?:dial tcp|EOF|net/http)|error dialing backend: dial tcp"#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "etcd is full",
        advice: "Compact and defragment etcd, raise `--quota-backend-bytes`, and disarm its alarm.",
        message: r"database space exceeded",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "The cluster has no free address or node port for Services",
        advice: "Check `--service-cluster-ip-range` and `--service-node-port-range` of the API server.",
        message: r"failed to allocate[^\n]*range is full",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "The API server turned requests away because of its limits",
        advice: "Check its API Priority and Fairness settings, `--max-requests-inflight`, and EventRateLimit.",
        message: r"server has received too many requests|Too many requests, please try|limit reached on type",
        event: NEVER_MATCHES,
        unless: r"priority and fairness",
    },
    Sign {
        title: "A certificate of the cluster was not accepted",
        advice: "Check the names, the dates, and the issuer of the certificate that the message names.",
        message: r"x509: (?:certificate|cannot validate)",
        event: NEVER_MATCHES,
        unless: r"pull|webhook",
    },
    Sign {
        title: "The API server cannot encrypt or decrypt stored objects",
        advice: "Check its `--encryption-provider-config`, and the KMS plugin.",
        message: r"unable to transform key|no matching (?:prefix found|key was found for the provided)|failed to (?:en|de)crypt DEK|got unexpected nil transformer|EDEK .*expired",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "The API server does not allow privileged containers",
        advice: "Start it with `--allow-privileged`.",
        message: r"privileged: Forbidden: disallowed by cluster policy",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "A node has run out of inotify instances or open files",
        advice: "Raise `fs.inotify.max_user_instances`, and the kubelet's limit for open files.",
        message: r"failed to create fsnotify watcher: too many open files",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "An image is for another architecture than its node",
        advice: "Check that the mirror has the images for all architectures.",
        message: r#"(?:^|[\s"])exec (?:/\S+|user process caused): exec format error"#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "The API server did not accept the credentials of the suite",
        advice: "Check that the token or certificate in the kubeconfig lasts for the whole run.",
        message: r"(?m)(?:^\s*|: )Unauthorized$|must be logged in to the server",
        event: NEVER_MATCHES,
        // A kubelet or a registry rejected another client, or the spec uses other credentials.
        unless: r"(?i)upgrade|pods/log|\blogs?\b|\bexec\b|pull|\[sig-auth\]|Aggregator|webhook",
    },
    Sign {
        title: "A proxy in front of the API server answered in its place",
        advice: "Check the log, the timeouts, and the size limits of that proxy or load balancer.",
        message: r#"an error on the server \(\\?"<html>[^\n]{0,60}(?:50[234]|413) "#,
        event: NEVER_MATCHES,
        unless: r"(?i)proxy|\(get (?:pods|services) ",
    },
    Sign {
        title: "The suite cannot start kubectl",
        advice: "Put a kubectl for this machine on the PATH, or name it with `--kubectl-path`.",
        message: r#"kubectl\\?": executable file not found|fork/exec \S*kubectl: "#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: "Something deletes nodes that have no machine",
        advice: "Check the cloud controller manager, and autoscalers.",
        message: r#"nodes \\?"e2e-fake-node-\w+\\?" not found"#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: ETCD_TITLE,
        advice: "Check etcd and its disks at that time.",
        message: r"etcdserver: (?:request timed out|leader changed|no leader)",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    Sign {
        title: API_SERVER_TITLE,
        advice: "Check the API server and its load balancer at that time.",
        message: r#"(?:Get|Post|Put|Patch|Delete|Head) "https://[^"]*/(?:apis?|version|openapi)(?:[/?][^"]*)?": (?:dial tcp [^\n]*(?:connection refused|no route to host|i/o timeout)|EOF|http2: client connection lost|net/http: TLS handshake timeout)"#,
        event: NEVER_MATCHES,
        // The API server did answer, with an error from a backend.
        unless: r#"Error from server|Internal error occurred|error trying to reach service|missing response from|an error on the server|/proxy[^"]*": EOF"#,
    },
    Sign {
        title: titles::THROTTLED.0,
        advice: titles::THROTTLED.1,
        message: r"toomanyrequests|Too Many Requests.*(?:image|manifest|registry)",
        event: r"toomanyrequests|pull.*429 Too Many Requests",
        unless: NEVER_MATCHES,
    },
    Sign {
        title: titles::IMAGES.0,
        advice: titles::IMAGES.1,
        message: r"ErrImagePull|ImagePullBackOff|[Ff]ailed to pull image",
        event: r"ErrImagePull|ImagePullBackOff|[Ff]ailed to pull image",
        unless: r"should not be able to pull",
    },
    Sign {
        title: "Names could not be resolved",
        advice: "Check the cluster's DNS service, and the network between it and the pods.",
        message: r"lookup [^\s:]+(?: on [^\s]+)?: (?:no such host|server misbehaving|i/o timeout|Temporary failure)|connection timed out; no servers could be reached|Temporary failure in name resolution",
        // Nodes (the source of events) and the suite's own API requests do not use cluster DNS, so their lookup errors
        // do not count.
        event: NEVER_MATCHES,
        unless: r#""https://[^"]*/(?:apis?|version|openapi|v2)(?:[/?][^"]*)?": dial tcp: lookup"#,
    },
    Sign {
        title: titles::NO_SPACE.0,
        advice: titles::NO_SPACE.1,
        message: r"no space left on device|HasDiskPressure|had condition: \[DiskPressure",
        event: r"no space left on device|HasDiskPressure|had condition: \[DiskPressure|low on resource: ephemeral-storage",
        unless: r"Eviction",
    },
    Sign {
        title: titles::NETWORK.0,
        advice: titles::NETWORK.1,
        message: r"failed to (?:setup|set up) network for sandbox|networkPlugin cni failed",
        event: r"FailedCreatePodSandBox: .*(?i:network|cni)",
        unless: NEVER_MATCHES,
    },
    Sign {
        title: titles::POLICIES.0,
        advice: titles::POLICIES.1,
        message: REFUSED,
        event: REFUSED,
        unless: TESTS_ADMISSION,
    },
    // A "forbidden" error comes from admission, unless it is about a missing RBAC permission.
    Sign {
        title: titles::POLICIES.0,
        advice: titles::POLICIES.1,
        message: r#"" is forbidden: "#,
        event: NEVER_MATCHES,
        unless: r#"" cannot |attempting to grant|being terminated|looking up service account|failure condition|\] (?:\w*Admission|ResourceQuota|LimitRange|RuntimeClass)"#,
    },
    Sign {
        title: titles::NO_NODE.0,
        advice: titles::NO_NODE.1,
        message: r"\b0/\d+ nodes are available|Insufficient (?:cpu|memory|pods)",
        event: r"FailedScheduling: .*(?:Insufficient (?:cpu|memory|pods|ephemeral-storage)|Too many pods|untolerated taint)",
        unless: r"\[sig-scheduling\]",
    },
    Sign {
        title: titles::NODES.0,
        advice: titles::NODES.1,
        // Every pod tolerates these taints, so their names alone say nothing.
        message: r"NodeNotReady|taints?(?:\(s\))? \{node\.kubernetes\.io/(?:not-ready|unreachable)",
        event: r"NodeNotReady",
        unless: NEVER_MATCHES,
    },
    Sign {
        title: titles::VOLUMES.0,
        advice: titles::VOLUMES.1,
        message: r"MountVolume\.\w+ failed|Unable to attach or mount volumes",
        event: r"^Failed(?:Mount|AttachVolume):",
        unless: r"[Ss]hould fail|non-existent",
    },
];

/// Each sign with its patterns for a message, an event, and an exception.
static COMPILED_SIGNS: LazyLock<Vec<(&'static Sign, [Regex; 3])>> = LazyLock::new(|| {
    SIGNS
        .iter()
        .map(|sign| (sign, [sign.message, sign.event, sign.unless].map(compile_regex)))
        .collect()
});

// === impl Sign ===

impl Sign {
    /// Whether the API server or etcd did not answer the suite. The state of the spec's pods is then irrelevant.
    #[must_use]
    pub fn is_of_control_plane(&self) -> bool {
        [ETCD_TITLE, API_SERVER_TITLE].contains(&self.title)
    }
}

/// All signs.
#[doc(hidden)]
pub fn all() -> impl Iterator<Item = &'static Sign> {
    SIGNS.iter()
}

/// The sign that matches the named spec's failure. The message takes precedence. Events are used only to explain a
/// timeout.
#[doc(hidden)]
#[must_use]
pub fn find(name: &str, message: &str, events: &[PrintedEvent<'_>]) -> Option<&'static Sign> {
    let candidates = || {
        COMPILED_SIGNS
            .iter()
            .filter(|(_, [.., unless])| !unless.is_match(message) && !unless.is_match(name))
    };
    if let Some((sign, _)) = candidates().find(|(_, [in_message, ..])| in_message.is_match(message))
    {
        return Some(sign);
    }
    if !TIMEOUT_MESSAGE.is_match(message) {
        return None;
    }
    let lines = unresolved_events(events);
    let matched =
        candidates().find(|(_, [_, in_event, _])| lines.iter().any(|line| in_event.is_match(line)));
    matched.map(|(sign, _)| *sign)
}

/// The events that their pods did not recover from, and that the spec did not provoke, each as `REASON: MESSAGE`.
fn unresolved_events(events: &[PrintedEvent<'_>]) -> Vec<String> {
    let intentional =
        Vec::from_iter(events.iter().filter(|event| MISSING_IMAGE.is_match(event.message)));
    let mut lines = Vec::new();
    for (index, event) in events.iter().enumerate() {
        let resolves = |reason| {
            reason == "Started" || reason == "Scheduled" && event.reason == "FailedScheduling"
        };
        let is_resolved = events[index + 1..]
            .iter()
            .any(|later| later.object == event.object && resolves(later.reason));
        if !is_resolved && intentional.iter().all(|other| other.object != event.object) {
            lines.push(format!("{}: {}", event.reason, event.message));
        }
    }
    lines
}
