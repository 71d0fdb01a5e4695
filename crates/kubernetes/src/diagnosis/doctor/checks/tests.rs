use jiff::{SignedDuration, Timestamp};

use super::super::hook::Hook;
use super::super::node::{CONTROL_PLANE, NodeView};
use super::super::pod::PodView;
use super::*;

fn node(name: &str) -> NodeView {
    NodeView {
        name: name.to_owned(),
        ready: true,
        os: "linux".to_owned(),
        arch: "amd64".to_owned(),
        pods: 110.0,
        cpu: 2.0,
        memory: 4e9,
        ips: vec!["10.0.0.1".parse().unwrap()],
        ..NodeView::default()
    }
}

fn tainted(name: &str, key: &str) -> NodeView {
    NodeView { taints: vec![key.to_owned()], ..node(name) }
}

fn lost(name: &str) -> NodeView {
    NodeView { ready: false, ..node(name) }
}

fn pod(name: &str, node: Option<&str>) -> PodView {
    PodView {
        namespace: "kube-system".to_owned(),
        name: name.to_owned(),
        node: node.map(str::to_owned),
        phase: if node.is_some() { "Running" } else { "Pending" }.to_owned(),
        ready: node.is_some(),
        ..PodView::default()
    }
}

/// A cluster without any problem.
fn healthy() -> Seen {
    Seen {
        git_version: "v1.36.2-gke.100".to_owned(),
        now: Timestamp::from_second(1_700_000_000).unwrap(),
        may_do_all: Some(true),
        may_read_all: Some(true),
        nodes: Some(vec![tainted("main", CONTROL_PLANE), node("a"), node("b")]),
        pods: Some(vec![pod("dns", Some("a"))]),
        ip_families: vec!["IPv4".to_owned()],
        ..Seen::default()
    }
}

fn certified() -> Wanted {
    Wanted { release: Some("v1.36.4".to_owned()), certified: true }
}

/// The checks that found something, with how bad it is.
fn found(seen: &Seen, wanted: &Wanted) -> Vec<(&'static str, Severity)> {
    let findings = examine(seen, wanted).findings;
    for finding in &findings {
        println!("{finding:#?}");
    }
    findings.into_iter().map(|finding| (finding.check, finding.severity)).collect()
}

fn with(change: impl FnOnce(&mut Seen)) -> Seen {
    let mut seen = healthy();
    change(&mut seen);
    seen
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(found(&healthy(), &certified()), []);
    let Diagnosis { facts, suite_flags, .. } = examine(&healthy(), &certified());
    assert_eq!((facts.nodes, facts.usable_nodes), (Some(3), vec!["a".to_owned(), "b".to_owned()]));
    assert_eq!(suite_flags, [""; 0]);
}

#[test]
fn each_problem_is_found() {
    use Severity::{Error, Info, Warning};
    let hook = |backend: &str| Hook {
        configuration: "policy".to_owned(),
        backend: Some(("policy".to_owned(), backend.to_owned())),
    };
    let dns = || ("kube-system".to_owned(), "kube-dns".to_owned());
    let clock = |seconds| with(|seen| seen.clock_ahead = SignedDuration::from_secs(seconds));
    let nodes = |nodes: Vec<NodeView>| with(|seen| seen.nodes = Some(nodes));
    let cases = [
        (with(|seen| seen.may_do_all = Some(false)), "rights", Error),
        (with(|seen| seen.may_read_all = Some(false)), "rights", Warning),
        (with(|seen| seen.git_version = "v1.35.9".to_owned()), "release", Error),
        (clock(60), "clock", Error),
        (clock(-60), "clock", Warning),
        (with(|seen| seen.busy = vec!["a run".to_owned()]), "in-use", Warning),
        (with(|seen| seen.leftovers = vec!["pods-1".to_owned()]), "leftovers", Warning),
        (
            with(|seen| seen.broken_apis = vec![("v1.x".to_owned(), "gone".to_owned())]),
            "api-services",
            Error,
        ),
        (with(|seen| seen.hooks = vec![hook("a")]), "webhooks", Info),
        (
            with(|seen| {
                seen.hooks = vec![hook("a")];
                seen.answers = [(("policy".to_owned(), "a".to_owned()), false)].into();
            }),
            "webhooks",
            Error,
        ),
        (
            with(|seen| {
                seen.dns = vec![dns()];
                seen.answers = [(dns(), false)].into();
            }),
            "dns",
            Error,
        ),
        (nodes(vec![node("a")]), "nodes", Error),
        (nodes(vec![]), "nodes", Error),
        (nodes(vec![node("a"), node("b"), lost("c")]), "not-ready-nodes", Warning),
        (nodes(vec![node("a"), node("b"), tainted("c", "gpu")]), "taints", Warning),
        (
            nodes(vec![node("a"), node("b"), tainted("c", "kubernetes.io/e2e-evict")]),
            "taints",
            Error,
        ),
        (
            nodes(vec![node("a"), NodeView { os: "windows".to_owned(), ..node("w") }]),
            "windows",
            Error,
        ),
        (
            nodes(vec![node("a"), NodeView { arch: "arm64".to_owned(), ..node("b") }]),
            "architectures",
            Info,
        ),
        (nodes(vec![node("a"), NodeView { cpu: 0.1, ..node("b") }]), "room", Warning),
        (
            nodes(vec![
                node("a"),
                NodeView { pressure: vec!["DiskPressure".to_owned()], ..node("b") },
            ]),
            "pressure",
            Warning,
        ),
        (with(|seen| seen.ip_families = vec!["IPv6".to_owned()]), "ip-families", Error),
        (with(|seen| seen.pods = Some(vec![pod("p", None)])), "pending-pods", Error),
        (
            with(|seen| seen.pods = Some(vec![PodView { ready: false, ..pod("p", Some("a")) }])),
            "system-pods",
            Error,
        ),
        (
            with(|seen| {
                let phase = "Failed".to_owned();
                seen.pods = Some(vec![PodView { ready: false, phase, ..pod("p", Some("a")) }]);
            }),
            "system-pods",
            Warning,
        ),
        (with(|seen| seen.unseen = vec![("pods", "no".to_owned())]), "unseen", Warning),
    ];
    for (seen, check, severity) in cases {
        assert_eq!(found(&seen, &certified()), [(check, severity)]);
        // What only the certificate needs is no error for others.
        let others = found(&seen, &Wanted { certified: false, ..certified() });
        assert!(others[0].0 == check && others[0].1 >= severity, "{others:?}");
    }
}

#[test]
fn the_worst_comes_first() {
    let seen = with(|seen| {
        seen.may_read_all = Some(false);
        seen.nodes = Some(vec![node("a"), lost("b")]);
    });
    use Severity::{Error, Warning};
    let expected = [("nodes", Error), ("rights", Warning), ("not-ready-nodes", Warning)];
    assert_eq!(found(&seen, &certified()), expected);
}

#[test]
fn pods_get_a_moment_to_start() {
    let since = |seconds| {
        with(|seen| {
            let since = seen.now.checked_sub(SignedDuration::from_secs(seconds)).ok();
            seen.pods = Some(vec![PodView { since, ..pod("p", None) }]);
        })
    };
    assert_eq!(found(&since(5), &certified()), []);
    assert_eq!(found(&since(500), &certified()).len(), 1);
}

#[test]
fn the_suite_gets_flags_for_nodes_that_it_would_wait_for() {
    let flags = |nodes: Vec<NodeView>, pods: Vec<PodView>| nodes::suite_flags(&nodes, &pods);
    let gpu = || tainted("c", "gpu");
    assert_eq!(flags(vec![tainted("main", CONTROL_PLANE)], vec![]), [""; 0]);
    let default = format!("--non-blocking-taints={CONTROL_PLANE}");
    assert_eq!(
        flags(vec![gpu(), tainted("d", "db"), gpu()], vec![]),
        [format!("{default},db,gpu")]
    );
    // The suite ignores cordoned nodes here, and the other taints go away by themselves or with a clean-up.
    let cordoned = NodeView { cordoned: true, ..gpu() };
    let passing = tainted("d", "node.kubernetes.io/disk-pressure");
    assert_eq!(
        flags(vec![cordoned, passing, tainted("e", "kubernetes.io/e2e-x")], vec![]),
        [""; 0]
    );
    // But it wants cordoned nodes to be ready after each spec.
    let cordoned = NodeView { cordoned: true, ..lost("b") };
    assert_eq!(flags(vec![lost("a"), cordoned], vec![]), ["--allowed-not-ready-nodes=2"]);
    let stranded = ["proxy", "network", "dns"].map(|name| pod(name, Some("a")));
    let elsewhere = pod("other", Some("b"));
    let pods = stranded.into_iter().chain([elsewhere]).collect();
    let no_wait = "--minStartupPods=-1";
    assert_eq!(flags(vec![lost("a"), node("b")], pods), ["--allowed-not-ready-nodes=3", no_wait]);
    let one = "--allowed-not-ready-nodes=1";
    assert_eq!(flags(vec![lost("a")], vec![pod("replacement", None)]), [one, no_wait]);
    assert_eq!(flags(vec![lost("a"), node("b")], vec![pod("dns", Some("b"))]), [one]);
    assert_eq!(flags(vec![node("b")], vec![pod("starting", None)]), [""; 0]);
    // People have taints with such names, too.
    assert_eq!(flags(vec![tainted("c", "e2e-only")], vec![]), [format!("{default},e2e-only")]);
}

#[test]
fn long_lists_are_cut() {
    let names: Vec<String> = (1..=7).map(|number| format!("n{number}")).collect();
    assert_eq!(some(&names), "n1, n2, n3, n4, n5, and 2 more");
    assert_eq!(some(&names[..1]), "n1");
}
