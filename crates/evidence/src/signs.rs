//! Failure signatures are patterns in failure messages and Kubernetes events that identify a known cause. They group
//! failures that have different messages but the same origin. Reporting no cause is preferred to reporting a false one.

use std::sync::LazyLock;

use regex::Regex;

use crate::failure_patterns::{
    ADMISSION_REJECTION_PATTERN, ADMISSION_SPEC_PATTERN, TIMEOUT_MESSAGE,
};
use crate::obstacle::MISSING_IMAGE;
use crate::{compile_regex, titles};

/// An event that a failed spec has printed.
#[derive(Clone, Copy, Debug)]
pub struct PrintedEvent<'a> {
    /// The object that the event is about.
    pub object: &'a str,
    /// The event's reason, such as `FailedMount`.
    pub reason: &'a str,
    /// The event's text.
    pub message: &'a str,
}

/// A known cause, and the patterns that identify it.
#[derive(Debug)]
pub struct FailureSignature {
    /// A headline for the cause.
    pub title: &'static str,
    /// What the user should check or fix.
    pub advice: &'static str,
    /// The pattern for a failure message.
    message: &'static str,
    /// The pattern for an event, formatted as `REASON: MESSAGE`.
    event: &'static str,
    /// A pattern that rules the signature out if it matches the message or the spec's name: either the cause is
    /// different, or the spec provokes the error on purpose.
    unless: &'static str,
}

const NEVER_MATCHES: &str = r"[^\s\S]";

const ETCD_TITLE: &str = "etcd did not answer";
const API_SERVER_TITLE: &str = "The API server could not be reached";

/// The signatures, the most specific first.
static SIGNATURES: [FailureSignature; 26] = [
    FailureSignature {
        title: "A webhook did not answer",
        advice: "Check the pods of the webhook, and the network between the control plane and them.",
        message: r"(?:failed calling webhook|conversion webhook for)[^\n]*(?:dial tcp|deadline exceeded|no endpoints available|EOF|[Tt]imeout exceeded)",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "A kubelet did not answer",
        advice: "Check the node, and the network between the control plane and its port 10250.",
        message: r#":10250/[^"]*": (?:dial tcp|EOF|net/http)|error dialing backend: dial tcp"#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "etcd is full",
        advice: "Compact and defragment etcd, raise `--quota-backend-bytes`, and disarm its alarm.",
        message: r"database space exceeded",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "The cluster has no free address or node port for Services",
        advice: "Check `--service-cluster-ip-range` and `--service-node-port-range` of the API server.",
        message: r"failed to allocate[^\n]*range is full",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "The API server turned requests away because of its limits",
        advice: "Check its API Priority and Fairness settings, `--max-requests-inflight`, and EventRateLimit.",
        message: r"server has received too many requests|Too many requests, please try|limit reached on type",
        event: NEVER_MATCHES,
        unless: r"priority and fairness",
    },
    FailureSignature {
        title: "A certificate of the cluster was not accepted",
        advice: "Check the names, the dates, and the issuer of the certificate that the message names.",
        message: r"x509: (?:certificate|cannot validate)",
        event: NEVER_MATCHES,
        unless: r"pull|webhook",
    },
    FailureSignature {
        title: "The API server cannot encrypt or decrypt stored objects",
        advice: "Check its `--encryption-provider-config`, and the KMS plugin.",
        message: r"unable to transform key|no matching (?:prefix found|key was found for the provided)|failed to (?:en|de)crypt DEK|got unexpected nil transformer|EDEK .*expired",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "The API server does not allow privileged containers",
        advice: "Start it with `--allow-privileged`.",
        message: r"privileged: Forbidden: disallowed by cluster policy",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "A node has run out of inotify instances or open files",
        advice: "Raise `fs.inotify.max_user_instances`, and the kubelet's limit for open files.",
        message: r"failed to create fsnotify watcher: too many open files",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "An image is for another architecture than its node",
        advice: "Check that the mirror has the images for all architectures.",
        message: r#"(?:^|[\s"])exec (?:/\S+|user process caused): exec format error"#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "The API server did not accept the credentials of the suite",
        advice: "Check that the token or certificate in the kubeconfig lasts for the whole run.",
        message: r"(?m)(?:^\s*|: )Unauthorized$|must be logged in to the server",
        event: NEVER_MATCHES,
        // In these cases, the rejection came from a kubelet or a registry, or the spec uses its own credentials.
        unless: r"(?i)upgrade|pods/log|\blogs?\b|\bexec\b|pull|\[sig-auth\]|Aggregator|webhook",
    },
    FailureSignature {
        title: "A proxy in front of the API server answered in its place",
        advice: "Check the log, the timeouts, and the size limits of that proxy or load balancer.",
        message: r#"an error on the server \(\\?"<html>[^\n]{0,60}(?:50[234]|413) "#,
        event: NEVER_MATCHES,
        unless: r"(?i)proxy|\(get (?:pods|services) ",
    },
    FailureSignature {
        title: "The suite cannot start kubectl",
        advice: "Put a kubectl for this machine on the PATH, or name it with `--kubectl-path`.",
        message: r#"kubectl\\?": executable file not found|fork/exec \S*kubectl: "#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: "Something deletes nodes that have no machine",
        advice: "Check the cloud controller manager, and autoscalers.",
        message: r#"nodes \\?"e2e-fake-node-\w+\\?" not found"#,
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: ETCD_TITLE,
        advice: "Check etcd and its disks at that time.",
        message: r"etcdserver: (?:request timed out|leader changed|no leader)",
        event: NEVER_MATCHES,
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: API_SERVER_TITLE,
        advice: "Check the API server and its load balancer at that time.",
        message: r#"(?:Get|Post|Put|Patch|Delete|Head) "https://[^"]*/(?:apis?|version|openapi)(?:[/?][^"]*)?": (?:dial tcp [^\n]*(?:connection refused|no route to host|i/o timeout)|EOF|http2: client connection lost|net/http: TLS handshake timeout)"#,
        event: NEVER_MATCHES,
        // The API server did answer, with an error from a backend.
        unless: r#"Error from server|Internal error occurred|error trying to reach service|missing response from|an error on the server|/proxy[^"]*": EOF"#,
    },
    FailureSignature {
        title: titles::THROTTLED.0,
        advice: titles::THROTTLED.1,
        message: r"toomanyrequests|Too Many Requests.*(?:image|manifest|registry)",
        event: r"toomanyrequests|pull.*429 Too Many Requests",
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: titles::IMAGE_PULL_FAILED.0,
        advice: titles::IMAGE_PULL_FAILED.1,
        message: r"ErrImagePull|ImagePullBackOff|[Ff]ailed to pull image",
        event: r"ErrImagePull|ImagePullBackOff|[Ff]ailed to pull image",
        unless: r"should not be able to pull",
    },
    FailureSignature {
        title: "Names could not be resolved",
        advice: "Check the cluster's DNS service, and the network between it and the pods.",
        message: r"lookup [^\s:]+(?: on [^\s]+)?: (?:no such host|server misbehaving|i/o timeout|Temporary failure)|connection timed out; no servers could be reached|Temporary failure in name resolution",
        // Ignore events: they come from nodes, which do not use cluster DNS. Nor do the suite's own API requests, which
        // `unless` excludes.
        event: NEVER_MATCHES,
        unless: r#""https://[^"]*/(?:apis?|version|openapi|v2)(?:[/?][^"]*)?": dial tcp: lookup"#,
    },
    FailureSignature {
        title: titles::NO_SPACE.0,
        advice: titles::NO_SPACE.1,
        message: r"no space left on device|HasDiskPressure|had condition: \[DiskPressure",
        event: r"no space left on device|HasDiskPressure|had condition: \[DiskPressure|low on resource: ephemeral-storage",
        unless: r"Eviction",
    },
    FailureSignature {
        title: titles::NETWORK.0,
        advice: titles::NETWORK.1,
        message: r"failed to (?:setup|set up) network for sandbox|networkPlugin cni failed",
        event: r"FailedCreatePodSandBox: .*(?i:network|cni)",
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: titles::ADMISSION_REJECTED.0,
        advice: titles::ADMISSION_REJECTED.1,
        message: ADMISSION_REJECTION_PATTERN,
        event: ADMISSION_REJECTION_PATTERN,
        unless: ADMISSION_SPEC_PATTERN,
    },
    // A "forbidden" error comes from admission, unless it is about a missing RBAC permission.
    FailureSignature {
        title: titles::ADMISSION_REJECTED.0,
        advice: titles::ADMISSION_REJECTED.1,
        message: r#"" is forbidden: "#,
        event: NEVER_MATCHES,
        unless: r#"" cannot |attempting to grant|being terminated|looking up service account|failure condition|\] (?:\w*Admission|ResourceQuota|LimitRange|RuntimeClass)"#,
    },
    FailureSignature {
        title: titles::NO_NODE.0,
        advice: titles::NO_NODE.1,
        message: r"\b0/\d+ nodes are available|Insufficient (?:cpu|memory|pods)",
        event: r"FailedScheduling: .*(?:Insufficient (?:cpu|memory|pods|ephemeral-storage)|Too many pods|untolerated taint)",
        unless: r"\[sig-scheduling\]",
    },
    FailureSignature {
        title: titles::NODES_NOT_READY.0,
        advice: titles::NODES_NOT_READY.1,
        // Match the taint names only after "taint". The bare names appear in every dumped pod, as default tolerations.
        message: r"NodeNotReady|taints?(?:\(s\))? \{node\.kubernetes\.io/(?:not-ready|unreachable)",
        event: r"NodeNotReady",
        unless: NEVER_MATCHES,
    },
    FailureSignature {
        title: titles::VOLUMES.0,
        advice: titles::VOLUMES.1,
        message: r"MountVolume\.\w+ failed|Unable to attach or mount volumes",
        event: r"^Failed(?:Mount|AttachVolume):",
        unless: r"[Ss]hould fail|non-existent",
    },
];

/// Each signature with its compiled `message`, `event`, and `unless` patterns.
static COMPILED_SIGNATURES: LazyLock<Vec<(&'static FailureSignature, [Regex; 3])>> =
    LazyLock::new(|| {
        SIGNATURES
            .iter()
            .map(|signature| {
                (
                    signature,
                    [signature.message, signature.event, signature.unless].map(compile_regex),
                )
            })
            .collect()
    });

impl FailureSignature {
    /// Whether the API server or etcd did not answer the suite. The state of the spec's pods is then irrelevant.
    pub(crate) fn is_control_plane_outage(&self) -> bool {
        [ETCD_TITLE, API_SERVER_TITLE].contains(&self.title)
    }
}

/// The signature that matches the named spec's failure. The message takes precedence. Events are used only to explain a
/// timeout.
pub fn find_signature(
    name: &str,
    message: &str,
    events: &[PrintedEvent<'_>],
) -> Option<&'static FailureSignature> {
    let candidates = || {
        COMPILED_SIGNATURES
            .iter()
            .filter(|(_, [.., unless])| !unless.is_match(message) && !unless.is_match(name))
    };
    if let Some((signature, _)) =
        candidates().find(|(_, [in_message, ..])| in_message.is_match(message))
    {
        return Some(signature);
    }
    if !TIMEOUT_MESSAGE.is_match(message) {
        return None;
    }
    let lines = unresolved_events(events);
    let matched =
        candidates().find(|(_, [_, in_event, _])| lines.iter().any(|line| in_event.is_match(line)));
    matched.map(|(signature, _)| *signature)
}

/// The events that their pods did not recover from, and that the spec did not provoke, each as `REASON: MESSAGE`.
fn unresolved_events(events: &[PrintedEvent<'_>]) -> Vec<String> {
    let intentional: Vec<_> =
        events.iter().filter(|event| MISSING_IMAGE.is_match(event.message)).collect();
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
