use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

use multibeam_text::version::ClusterVersion;

use super::super::node::{CONTROL_PLANE_TAINT, NodeView};
use super::super::pod::PodView;
use super::super::webhook::BlockingWebhook;
use super::*;

fn node(name: &str) -> NodeView {
    NodeView {
        name: name.to_owned(),
        ready: true,
        os: "linux".to_owned(),
        arch: "amd64".to_owned(),
        allocatable_pods: 110.0,
        allocatable_cpus: 2.0,
        allocatable_memory: 4e9,
        ips: vec!["10.0.0.1".parse().unwrap()],
        ..NodeView::default()
    }
}

fn tainted(name: &str, key: &str) -> NodeView {
    NodeView { taints: vec![key.to_owned()], ..node(name) }
}

fn not_ready(name: &str) -> NodeView {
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
fn healthy() -> ObservedCluster {
    ObservedCluster {
        version: ClusterVersion::parse("v1.36.2-gke.100"),
        now: Timestamp::from_second(1_700_000_000).unwrap(),
        is_admin: Some(true),
        can_read_non_resource_urls: Some(true),
        nodes: Some(vec![tainted("main", CONTROL_PLANE_TAINT), node("a"), node("b")]),
        pods: Some(vec![pod("dns", Some("a"))]),
        ip_families: vec!["IPv4".to_owned()],
        ..ObservedCluster::default()
    }
}

fn certified() -> RunRequirements {
    RunRequirements { release: Some("v1.36.4".to_owned()), certified: true }
}

/// The check name and severity of each finding.
fn findings_of(
    cluster: &ObservedCluster,
    requirements: &RunRequirements,
) -> Vec<(&'static str, Severity)> {
    let findings = run_all(cluster, requirements).findings;
    for finding in &findings {
        println!("{finding:#?}");
    }
    findings.into_iter().map(|finding| (finding.check, finding.severity)).collect()
}

fn cluster_with(change: impl FnOnce(&mut ObservedCluster)) -> ObservedCluster {
    let mut cluster = healthy();
    change(&mut cluster);
    cluster
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(findings_of(&healthy(), &certified()), []);
    let Diagnosis { facts, suite_flags, .. } = run_all(&healthy(), &certified());
    assert_eq!((facts.nodes, facts.usable_nodes), (Some(3), vec!["a".to_owned(), "b".to_owned()]));
    assert_eq!(suite_flags, [""; 0]);
}

#[test]
fn each_problem_is_found() {
    use Severity::{Error, Info, Warning};
    let hook = |backend: &str| BlockingWebhook {
        configuration: "policy".to_owned(),
        backend: Some(("policy".to_owned(), backend.to_owned())),
    };
    let dns = || ("kube-system".to_owned(), "kube-dns".to_owned());
    let clock =
        |seconds| cluster_with(|cluster| cluster.clock_ahead = SignedDuration::from_secs(seconds));
    let nodes = |nodes: Vec<NodeView>| cluster_with(|cluster| cluster.nodes = Some(nodes));
    let cases = [
        (cluster_with(|cluster| cluster.is_admin = Some(false)), "rights", Error),
        (
            cluster_with(|cluster| cluster.can_read_non_resource_urls = Some(false)),
            "rights",
            Warning,
        ),
        (
            cluster_with(|cluster| cluster.version = ClusterVersion::parse("v1.35.9")),
            "release",
            Error,
        ),
        (
            cluster_with(|cluster| {
                cluster.version = ClusterVersion::parse("v1.37.3+emulating.v1.36")
            }),
            "release",
            Error,
        ),
        (clock(60), "clock", Error),
        (clock(-60), "clock", Warning),
        (cluster_with(|cluster| cluster.active_runs = vec!["a run".to_owned()]), "in-use", Warning),
        (
            cluster_with(|cluster| cluster.leftovers = vec!["pods-1".to_owned()]),
            "leftovers",
            Warning,
        ),
        (
            cluster_with(|cluster| {
                cluster.unavailable_apis = vec![("v1.x".to_owned(), "gone".to_owned())]
            }),
            "api-services",
            Error,
        ),
        (cluster_with(|cluster| cluster.webhooks = vec![hook("a")]), "webhooks", Info),
        (
            cluster_with(|cluster| {
                cluster.webhooks = vec![hook("a")];
                cluster.backend_ready = [(("policy".to_owned(), "a".to_owned()), false)].into();
            }),
            "webhooks",
            Error,
        ),
        (
            cluster_with(|cluster| {
                cluster.dns_services = vec![dns()];
                cluster.backend_ready = [(dns(), false)].into();
            }),
            "dns",
            Error,
        ),
        (nodes(vec![node("a")]), "nodes", Error),
        (nodes(vec![]), "nodes", Error),
        (nodes(vec![node("a"), node("b"), not_ready("c")]), "not-ready-nodes", Warning),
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
        (nodes(vec![node("a"), NodeView { allocatable_cpus: 0.1, ..node("b") }]), "room", Warning),
        (
            nodes(vec![
                node("a"),
                NodeView { pressure_conditions: vec!["DiskPressure".to_owned()], ..node("b") },
            ]),
            "pressure",
            Warning,
        ),
        (
            cluster_with(|cluster| cluster.ip_families = vec!["IPv6".to_owned()]),
            "ip-families",
            Error,
        ),
        (cluster_with(|cluster| cluster.pods = Some(vec![pod("p", None)])), "pending-pods", Error),
        (
            cluster_with(|cluster| {
                cluster.pods = Some(vec![PodView { ready: false, ..pod("p", Some("a")) }])
            }),
            "system-pods",
            Error,
        ),
        (
            cluster_with(|cluster| {
                let phase = "Failed".to_owned();
                cluster.pods = Some(vec![PodView { ready: false, phase, ..pod("p", Some("a")) }]);
            }),
            "system-pods",
            Warning,
        ),
        (
            cluster_with(|cluster| cluster.read_errors = vec![("pods", "no".to_owned())]),
            "unseen",
            Warning,
        ),
    ];
    for (cluster, check, severity) in cases {
        assert_eq!(findings_of(&cluster, &certified()), [(check, severity)]);
        // A problem is never more severe for a run that is not for certification.
        let others = findings_of(&cluster, &RunRequirements { certified: false, ..certified() });
        assert!(others[0].0 == check && others[0].1 >= severity, "{others:?}");
    }
}

#[test]
fn findings_are_sorted_by_severity() {
    let cluster = cluster_with(|cluster| {
        cluster.can_read_non_resource_urls = Some(false);
        cluster.nodes = Some(vec![node("a"), not_ready("b")]);
    });
    use Severity::{Error, Warning};
    let expected = [("nodes", Error), ("rights", Warning), ("not-ready-nodes", Warning)];
    assert_eq!(findings_of(&cluster, &certified()), expected);
}

#[test]
fn pods_get_a_moment_to_start() {
    let since = |seconds| {
        cluster_with(|cluster| {
            let since = cluster.now.checked_sub(SignedDuration::from_secs(seconds)).ok();
            cluster.pods = Some(vec![PodView { changed_at: since, ..pod("p", None) }]);
        })
    };
    assert_eq!(findings_of(&since(5), &certified()), []);
    assert_eq!(findings_of(&since(500), &certified()).len(), 1);
}

#[test]
fn the_suite_gets_flags_for_nodes_that_it_would_wait_for() {
    let flags = |mut nodes: Vec<NodeView>, pods: Vec<PodView>| {
        nodes.push(node("usable"));
        run_all(
            &ObservedCluster { nodes: Some(nodes), pods: Some(pods), ..healthy() },
            &certified(),
        )
        .suite_flags
    };
    let gpu = || tainted("c", "gpu");
    assert_eq!(flags(vec![tainted("main", CONTROL_PLANE_TAINT)], vec![]), [""; 0]);
    let default = format!("--non-blocking-taints={CONTROL_PLANE_TAINT}");
    assert_eq!(
        flags(vec![gpu(), tainted("d", "db"), gpu()], vec![]),
        [format!("{default},db,gpu")]
    );
    // The suite ignores cordoned nodes here, and a clean-up removes the taints that suites set.
    let cordoned = NodeView { cordoned: true, ..gpu() };
    assert_eq!(flags(vec![cordoned, tainted("e", "kubernetes.io/e2e-x")], vec![]), [""; 0]);
    // The suite does require cordoned nodes to be ready after each spec.
    let cordoned = NodeView { cordoned: true, ..not_ready("b") };
    assert_eq!(flags(vec![not_ready("a"), cordoned], vec![]), ["--allowed-not-ready-nodes=2"]);
    let stranded = ["proxy", "network", "dns"].map(|name| pod(name, Some("a")));
    let elsewhere = pod("other", Some("b"));
    let pods = stranded.into_iter().chain([elsewhere]).collect();
    let no_wait = "--minStartupPods=-1";
    assert_eq!(
        flags(vec![not_ready("a"), node("b")], pods),
        ["--allowed-not-ready-nodes=3", no_wait]
    );
    let allow_one = "--allowed-not-ready-nodes=1";
    assert_eq!(flags(vec![not_ready("a")], vec![pod("replacement", None)]), [allow_one, no_wait]);
    assert_eq!(flags(vec![not_ready("a"), node("b")], vec![pod("dns", Some("b"))]), [allow_one]);
    assert_eq!(flags(vec![node("b")], vec![pod("starting", None)]), [""; 0]);
    // Users may give their own taints such names.
    assert_eq!(flags(vec![tainted("c", "e2e-only")], vec![]), [format!("{default},e2e-only")]);
}

const CILIUM: &str = "node.cilium.io/agent-not-ready";

/// A node that last changed `minutes` ago.
fn aged(minutes: i64, node: NodeView) -> NodeView {
    NodeView { changed_at: Some(healthy().now - SignedDuration::from_mins(minutes)), ..node }
}

fn agent_on(node: &str) -> PodView {
    PodView { ready: false, starting_since: Some(healthy().now), ..pod("agent", Some(node)) }
}

/// How many minutes a run still waits, and the flags that the suite gets if it does not.
fn startup_decision(
    nodes: &[NodeView],
    pods: &[PodView],
    user_flags: &UserWaitFlags,
) -> (u64, String) {
    let start = StartupState { nodes, pods, now: healthy().now, user_flags, last_progress: None };
    match start.still_starting(Duration::ZERO) {
        Some(starting) => (starting.remaining.as_secs() / 60, String::new()),
        None => (0, start.suite_flags().join(" ").replace(CONTROL_PLANE_TAINT, "main")),
    }
}

#[test]
fn a_cluster_that_may_be_starting_is_waited_for_and_a_lasting_taint_is_not() {
    let decide = |nodes: &[NodeView], pods: &[PodView]| {
        startup_decision(nodes, pods, &UserWaitFlags::default())
    };
    let waits = |minutes| (minutes, String::new());
    let starts_with_flags = |flags: &str| (0, flags.to_owned());
    let beside_two = |third| [node("a"), node("b"), third];
    for key in [CILIUM, "example.com/unknown"] {
        assert_eq!(decide(&[aged(0, tainted("a", key))], &[]), waits(30), "no node would be left");
    }
    assert_eq!(decide(&[aged(1, not_ready("a")), aged(1, not_ready("b"))], &[]), waits(30));
    assert_eq!(decide(&[node("a"), aged(1, tainted("b", CILIUM))], &[]), waits(9));
    for key in
        ["node.cloudprovider.kubernetes.io/uninitialized", "node.kubernetes.io/disk-pressure"]
    {
        assert_eq!(decide(&beside_two(aged(1, tainted("c", key))), &[]), waits(4));
        let flags = format!("--non-blocking-taints=main,{key}");
        assert_eq!(decide(&beside_two(aged(6, tainted("c", key))), &[]), starts_with_flags(&flags));
    }
    let dedicated = beside_two(aged(0, tainted("c", "gpu")));
    assert_eq!(decide(&dedicated, &[]), starts_with_flags("--non-blocking-taints=main,gpu"));
    assert_eq!(decide(&dedicated, &[agent_on("c")]), waits(5), "its agent may remove the taint");
    let silent = |minutes| {
        beside_two(aged(minutes, NodeView { has_stopped_reporting: true, ..not_ready("c") }))
    };
    assert_eq!(decide(&silent(1), &[]), waits(1));
    assert_eq!(decide(&silent(3), &[]), starts_with_flags("--allowed-not-ready-nodes=1"));
    assert_eq!(decide(&[node("a")], &[agent_on("a")]), waits(5));
}

#[test]
fn a_node_that_becomes_usable_restarts_the_wait_for_the_others() {
    let (now, user_flags) = (healthy().now, &UserWaitFlags::default());
    let minutes = |nodes: &[NodeView], progress| {
        let starting = StartupState { nodes, pods: &[], now, user_flags, last_progress: progress }
            .still_starting(Duration::from_mins(11));
        starting.map_or(0, |starting| starting.remaining.as_secs() / 60)
    };
    assert_eq!(minutes(&[aged(20, node("a")), aged(20, not_ready("b"))], None), 0);
    assert_eq!(minutes(&[aged(0, node("a")), aged(20, not_ready("b"))], None), 10);
    assert_eq!(minutes(&[aged(20, node("a")), aged(20, tainted("b", CILIUM))], Some(now)), 10);
    assert_eq!(minutes(&[aged(20, node("a")), aged(20, tainted("b", "unknown"))], Some(now)), 1);
}

#[test]
fn a_cluster_that_has_long_had_no_usable_node_is_not_starting() {
    let mut cluster = cluster_with(|cluster| {
        cluster.nodes = Some(vec![aged(90, not_ready("a")), aged(90, tainted("b", CILIUM))])
    });
    let diagnosis = run_all(&cluster, &certified());
    assert!(!diagnosis.is_starting() && diagnosis.has_errors() && diagnosis.suite_flags.is_empty());
    cluster.pods = Some(vec![agent_on("a")]);
    assert!(run_all(&cluster, &certified()).is_starting(), "somebody has just installed a network");
}

#[test]
fn a_run_never_waits_where_the_flags_of_its_user_let_the_suite_start() {
    let nodes = [node("a"), tainted("b", CILIUM)];
    let wait_minutes = |user_flags| startup_decision(&nodes, &[], &user_flags).0;
    assert_eq!(wait_minutes(UserWaitFlags::default()), 10);
    assert_eq!(
        wait_minutes(UserWaitFlags {
            timeout: Some(Duration::from_mins(2)),
            ..UserWaitFlags::default()
        }),
        2
    );
    assert_eq!(
        wait_minutes(UserWaitFlags {
            non_blocking_taints: Some(format!("x,{CILIUM}")),
            ..UserWaitFlags::default()
        }),
        0
    );
    for allowed in [1, -1] {
        assert_eq!(
            wait_minutes(UserWaitFlags {
                allowed_not_ready_nodes: Some(allowed),
                ..UserWaitFlags::default()
            }),
            0
        );
    }
}

#[test]
fn a_wait_that_cannot_succeed_is_skipped() {
    let cordoned = NodeView { cordoned: true, ..node("a") };
    for nodes in [
        [cordoned, tainted("b", CONTROL_PLANE_TAINT)],
        [not_ready("a"), tainted("b", "kubernetes.io/e2e-x")],
    ] {
        let start = StartupState {
            nodes: &nodes,
            pods: &[],
            now: healthy().now,
            user_flags: &UserWaitFlags::default(),
            last_progress: None,
        };
        assert!(start.permanent_blocker().is_some());
        assert_eq!((start.still_starting(Duration::ZERO), start.suite_flags()), (None, Vec::new()));
    }
}

#[test]
fn startup_symptoms_are_not_errors_until_the_wait_is_over() {
    let mut cluster = cluster_with(|cluster| {
        let dns = ("kube-system".to_owned(), "kube-dns".to_owned());
        cluster.nodes = Some(vec![tainted("a", CILIUM), tainted("b", CILIUM)]);
        (cluster.dns_services, cluster.backend_ready) = (vec![dns.clone()], [(dns, false)].into());
    });
    let diagnosis = run_all(&cluster, &certified());
    assert!(diagnosis.is_starting() && !diagnosis.has_errors() && diagnosis.suite_flags.is_empty());
    cluster.time_waited = Duration::MAX;
    let diagnosis = run_all(&cluster, &certified());
    assert!(!diagnosis.is_starting() && diagnosis.has_errors());
}

#[test]
fn long_lists_are_cut() {
    let names: Vec<String> = (1..=7).map(|number| format!("n{number}")).collect();
    assert_eq!(abbreviated_list(&names), "n1, n2, n3, n4, n5, and 2 more");
    assert_eq!(abbreviated_list(&names[..1]), "n1");
}
