//! Causes that show in messages and events, whatever the spec says about them. They bring together failures that
//! have different messages but the same origin. No cause is better than a false one.

use std::sync::LazyLock;

use multibeam_evidence::cause::{REFUSED, TESTS_ADMISSION, WAITED};
use multibeam_evidence::obstacle::MISSING_IMAGE;
use multibeam_evidence::titles;
use regex::Regex;

use crate::log::Event;
use crate::reading::Failure;

/// A known cause.
#[derive(Debug)]
pub struct Sign {
    /// What is wrong.
    pub title: &'static str,
    /// Where to look.
    pub advice: &'static str,
    /// Finds it in a message.
    message: &'static str,
    /// Finds it in an event, as `REASON: MESSAGE`.
    event: &'static str,
    /// Finds, in a message or in the name of a spec, that it is another cause, or what the spec is about.
    unless: &'static str,
}

/// A pattern that finds nothing.
const NOWHERE: &str = r"[^\s\S]";

const ETCD: &str = "etcd did not answer";
const API_SERVER: &str = "The API server could not be reached";

/// The signs, the most specific first.
static SIGNS: [Sign; 13] = [
    Sign {
        title: "A webhook did not answer",
        advice: "Look at the pods of the webhook, and at the network between the control plane and them.",
        message: r"(?:failed calling webhook|conversion webhook for)[^\n]*(?:dial tcp|deadline exceeded|no endpoints available|EOF|[Tt]imeout exceeded)",
        event: NOWHERE,
        unless: NOWHERE,
    },
    Sign {
        title: "A kubelet did not answer",
        advice: "Look at the node, and at the network between the control plane and its port 10250.",
        message: r#":10250/[^"]*": (?:dial tcp|EOF|net/http)|error dialing backend: dial tcp"#,
        event: NOWHERE,
        unless: NOWHERE,
    },
    Sign {
        title: ETCD,
        advice: "Look at etcd and at its disks at that time.",
        message: r"etcdserver: (?:request timed out|leader changed|no leader)",
        event: NOWHERE,
        unless: NOWHERE,
    },
    Sign {
        title: API_SERVER,
        advice: "Look at the API server and at its load balancer at that time.",
        message: r#"(?:Get|Post|Put|Patch|Delete|Head) "https://[^"]*/(?:apis?|version|openapi)(?:[/?][^"]*)?": (?:dial tcp [^\n]*(?:connection refused|no route to host|i/o timeout)|EOF|http2: client connection lost|net/http: TLS handshake timeout)"#,
        event: NOWHERE,
        // The API server has answered, and tells of something behind it.
        unless: r#"Error from server|Internal error occurred|error trying to reach service|missing response from|an error on the server|/proxy[^"]*": EOF"#,
    },
    Sign {
        title: titles::THROTTLED.0,
        advice: titles::THROTTLED.1,
        message: r"toomanyrequests|Too Many Requests.*(?:image|manifest|registry)",
        event: r"toomanyrequests|pull.*429 Too Many Requests",
        unless: NOWHERE,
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
        advice: "Look at the cluster's DNS service, and at the network between it and the pods.",
        message: r"lookup [^\s:]+(?: on [^\s]+)?: (?:no such host|server misbehaving|i/o timeout|Temporary failure)|connection timed out; no servers could be reached|Temporary failure in name resolution",
        // Events come from nodes, and requests to the API server from the suite. Neither asks the cluster's DNS.
        event: NOWHERE,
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
        unless: NOWHERE,
    },
    Sign {
        title: titles::POLICIES.0,
        advice: titles::POLICIES.1,
        message: REFUSED,
        event: REFUSED,
        unless: TESTS_ADMISSION,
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
        unless: NOWHERE,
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
static COMPILED: LazyLock<Vec<(&'static Sign, [Regex; 3])>> = LazyLock::new(|| {
    let compile =
        |text| Regex::new(text).expect("the patterns are constants, and a test compiles them");
    SIGNS.iter().map(|it| (it, [it.message, it.event, it.unless].map(compile))).collect()
});

// === impl Sign ===

impl Sign {
    /// Whether the suite itself got no answer. Then it does not matter how its pods were.
    #[must_use]
    pub fn is_of_control_plane(&self) -> bool {
        [ETCD, API_SERVER].contains(&self.title)
    }
}

/// All signs.
pub(crate) fn all() -> impl Iterator<Item = &'static Sign> {
    SIGNS.iter()
}

/// The sign in a failure. Its message says more than the events.
#[must_use]
pub fn sign(failure: &Failure) -> Option<&'static Sign> {
    in_message(failure).or_else(|| in_events(failure))
}

/// The sign in the message of a failure.
#[must_use]
pub fn in_message(failure: &Failure) -> Option<&'static Sign> {
    first(failure, |[pattern, ..]| pattern.is_match(&failure.message))
}

/// Events only explain that a spec has waited in vain.
fn in_events(failure: &Failure) -> Option<&'static Sign> {
    let events =
        Some(&failure.events).filter(|it| !it.is_empty() && WAITED.is_match(&failure.message))?;
    let meant = Vec::from_iter(events.iter().filter(|it| MISSING_IMAGE.is_match(&it.message)));
    let counts = |(at, event): &(usize, &Event)| {
        !is_overcome(event, &events[at + 1..]) && meant.iter().all(|it| it.object != event.object)
    };
    let events = events.iter().enumerate().filter(counts);
    let events = Vec::from_iter(events.map(|(_, it)| format!("{}: {}", it.reason, it.message)));
    first(failure, |[_, pattern, _]| events.iter().any(|event| pattern.is_match(event)))
}

/// The first sign that is found, unless the failure is an exception to it.
fn first(failure: &Failure, is_found: impl Fn(&[Regex; 3]) -> bool) -> Option<&'static Sign> {
    let applies =
        |unless: &Regex| !unless.is_match(&failure.message) && !unless.is_match(&failure.name);
    COMPILED.iter().find(|(_, patterns)| is_found(patterns) && applies(&patterns[2])).map(|it| it.0)
}

/// Whether the pod of an event got past it later.
fn is_overcome(event: &Event, later: &[Event]) -> bool {
    let ends = |reason: &str| {
        reason == "Started" || reason == "Scheduled" && event.reason == "FailedScheduling"
    };
    later.iter().any(|it| it.object == event.object && ends(&it.reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The title for a failure with these events, each as `OBJECT REASON MESSAGE`.
    fn title(name: &str, message: &str, events: &[&str]) -> &'static str {
        let event = |text: &&str| {
            let [object, reason, message] =
                Vec::from_iter(text.splitn(3, ' ').map(str::to_owned)).try_into().unwrap();
            Event { object, reason, message, ..Event::default() }
        };
        let (name, message) = (name.to_owned(), message.to_owned());
        let failure = Failure {
            name,
            message,
            events: events.iter().map(event).collect(),
            ..Failure::default()
        };
        sign(&failure).map_or("", |sign| sign.title)
    }

    #[test]
    fn an_api_server_that_answers_is_not_blamed() {
        for (message, expected) in [
            (
                r#"Internal error occurred: failed calling webhook "a": Post "https://h.svc:8443/api": dial tcp 192.0.2.1:8443: connect: connection refused"#,
                "A webhook did not answer",
            ),
            (
                r#"Get "https://192.0.2.1:10250/containerLogs/a/b/c": dial tcp 192.0.2.1:10250: connect: no route to host"#,
                "A kubelet did not answer",
            ),
            ("the server is currently unable to handle the request (get pods web-0)", ""),
            (
                r#"missing response from x: Get "https://192.0.2.1/apis/metrics.k8s.io": dial tcp 192.0.2.1:443: i/o timeout"#,
                "",
            ),
            (
                r#"Get "https://192.0.2.1:30443/hostname": dial tcp 192.0.2.1:30443: i/o timeout"#,
                "",
            ),
            (
                r#"Get "https://k8s.example.com/api/v1/pods": dial tcp: lookup k8s.example.com: no such host"#,
                "",
            ),
            ("etcdserver: leader changed", "etcd did not answer"),
        ] {
            assert_eq!(title("", message, &[]), expected, "{message}");
        }
    }

    #[test]
    fn what_every_dump_of_an_object_has_is_no_cause() {
        let dump = "Timed out after 300s.\n key: node.kubernetes.io/not-ready\n type: DiskPressure\n reason: KubeletHasNoDiskPressure";
        assert_eq!(title("", dump, &[]), "");
        assert_eq!(
            title("", dump, &["a FailedMount secret not found"]),
            "Volumes could not be mounted"
        );
        let network = "a FailedCreatePodSandBox failed to setup network for sandbox";
        assert_eq!(title("", dump, &[network]), "Pods could not be connected to the network");
    }

    #[test]
    fn only_events_that_explain_a_failure_count() {
        let (waited, pulls) = ("timed out waiting for the condition", "Images could not be pulled");
        let lookup = r#"a Failed Failed to pull image "r.example.com/p": lookup r.example.com on 127.0.0.53:53: no such host"#;
        assert_eq!(title("", waited, &[lookup]), pulls);
        assert_eq!(title("", "19 replicas, not 20", &[lookup]), "");
        assert_eq!(title("", waited, &[lookup, "a Started container"]), "");
        assert_eq!(title("", waited, &[lookup, "b Started container"]), pulls);
        let meant =
            [r#"a Failed Failed to pull image "webserver:404""#, "a Failed Error: ErrImagePull"];
        assert_eq!(title("", waited, &meant), "");
        assert_eq!(
            title("[sig-scheduling] x", waited, &["a FailedScheduling 2 Insufficient cpu"]),
            ""
        );
    }

    #[test]
    fn signs_are_found_in_messages_and_events() {
        for (message, reason, event, title) in [
            (
                r#"Get "https://10.0.0.1:6443/api": dial tcp 10.0.0.1:6443: connect: connection refused"#,
                "",
                "",
                "The API server could not be reached",
            ),
            (
                "dial tcp: lookup web on 10.96.0.10:53: no such host",
                "",
                "",
                "Names could not be resolved",
            ),
            (
                "timed out waiting for the condition",
                "Failed",
                r#"Failed to pull image "x": toomanyrequests: limit"#,
                "A registry limits how many images can be pulled",
            ),
            (
                "pod is not running",
                "FailedScheduling",
                "0/2 nodes are available: 2 Insufficient cpu.",
                "Pods found no node",
            ),
            (
                "pod is not running",
                "FailedCreatePodSandBox",
                "cni plugin not initialized",
                "Pods could not be connected to the network",
            ),
            ("expected 1 to equal 2", "Scheduled", "Successfully assigned", ""),
            ("connection refused", "", "", ""),
            ("", "", "", ""),
        ] {
            let event =
                Event { reason: reason.to_owned(), message: event.to_owned(), ..Event::default() };
            let failure =
                Failure { message: message.to_owned(), events: vec![event], ..Failure::default() };
            assert_eq!(sign(&failure).map_or("", |sign| sign.title), title, "{message}");
        }
    }
}
