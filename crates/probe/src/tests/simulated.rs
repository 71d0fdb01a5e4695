//! Simulates whole probes in virtual time, on slow or broken clusters.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::diagnose::{describe_inconclusive, diagnose};
use crate::fault::FaultKind;
use crate::observation::{Check, CheckPath};
use crate::suspicion::Certainty;
use crate::topology::{Node, ProbePodRole, ProbeTopology, Service};
use crate::tracker::CheckTracker;

const SECOND: Duration = Duration::from_secs(1);

/// An IPv4 and an IPv6 address. `kind` is 1 for pods, 2 for Services, and 3 for nodes.
fn addresses(kind: u8, node: usize) -> Vec<IpAddr> {
    [format!("10.{kind}.{node}.1"), format!("fd00:{kind}::{node}:1")]
        .map(|address| address.parse().unwrap())
        .into()
}

fn new_tracker(nodes: usize) -> CheckTracker {
    let node = |index: usize| {
        let node_port = Some(30_000 + u16::try_from(index).unwrap());
        let service = Ok(Service { addresses: addresses(2, index), node_port });
        Node { name: format!("n{index}"), addresses: addresses(3, index), service }
    };
    let (nodes, api) = ((0..nodes).map(node).collect(), "10.2.99.1:443".parse().unwrap());
    CheckTracker::new(
        ProbeTopology { nodes, api, dns: None, domain: "cluster.local".into() },
        25 * SECOND,
    )
}

fn pods(nodes: usize, status: impl Fn(usize) -> Value) -> Value {
    let pod = |node, role: ProbePodRole| json!({"metadata": {"name": role.pod(node)}, "status": status(node)});
    json!({"items": Vec::from_iter((0..nodes).flat_map(|node| ProbePodRole::ALL.map(|role| pod(node, role))))})
}

/// A tracker in which only the checks from client pods are pending.
fn running(nodes: usize) -> CheckTracker {
    running_after(nodes, 0)
}

/// Like [`running`], with pods that took `seconds` to start.
fn running_after(nodes: usize, seconds: u64) -> CheckTracker {
    let mut tracker = new_tracker(nodes);
    (0..seconds).for_each(|_| tracker.tick(SECOND));
    let status = |node| {
        let ips = Vec::from_iter(addresses(1, node).iter().map(|ip| json!({"ip": ip})));
        json!({"podIPs": ips, "containerStatuses": [{"state": {"running": {}}}],
               "conditions": [{"type": "Ready", "status": "True"}]})
    };
    tracker.update_from_pods(&pods(nodes, status), &Value::Null, &[]);
    let slice = |node| json!({"metadata": {"labels": {"kubernetes.io/service-name": Service::name(node)}}, "endpoints": [1, 2, 3, 4]});
    tracker.update_endpoint_checks(&json!({"items": Vec::from_iter((0..nodes).map(slice))}));
    for (node, check) in (0..nodes)
        .flat_map(|node| [Check::Exec, Check::Logs, Check::Proxy].map(|check| (node, check)))
    {
        tracker.pass(CheckPath::at(check, &format!("n{node}")));
    }
    tracker
}

/// Runs one round on each node. `fails` gets the client's node, a command, and its timeout in seconds.
fn run_round_on_each_node(
    tracker: &mut CheckTracker,
    nodes: usize,
    round_seconds: u64,
    fails: impl Fn(usize, &str, u64) -> bool,
) {
    for node in 0..nodes {
        let Some(round) = tracker.next_round(node) else { continue };
        // One output that satisfies every command of this client.
        let servers =
            Vec::from_iter((0..nodes).map(|node| ProbePodRole::Server.pod(node))).join(" ");
        let [v4, v6] = addresses(2, node)[..] else { unreachable!() };
        let passing_output = format!("0 client-{node} {servers} 10.2.99.1 {v4} {v6}");
        let script = round.script();
        let wait = script.lines().next().unwrap().strip_prefix("W=").unwrap().parse().unwrap();
        let answer = |line: &str| {
            let (number, command) = line.strip_prefix("t ")?.split_once(' ')?;
            Some(format!(
                "{number} {}\n",
                if fails(node, command, wait) { "28 timeout" } else { &passing_output }
            ))
        };
        let output: String = script.lines().filter_map(answer).collect();
        tracker.record_round_output(round, &output, Duration::from_secs(round_seconds));
    }
}

/// The second at which a fault is first suspected and first proven on a busy cluster: its pods took 40 s to start, a
/// round takes 10 s, and every answer 3 s. `fails` gets the time since the pods run, and a command.
fn on_a_busy_cluster(fails: impl Fn(u64, &str) -> bool) -> [Option<(u64, FaultKind)>; 2] {
    let (mut tracker, mut first_faults) = (running_after(2, 40), [None; 2]);
    for now in (10..=200).step_by(10) {
        run_round_on_each_node(&mut tracker, 2, 10, |_, command, wait| {
            wait < 3 || fails(now, command)
        });
        for (first, certainty) in
            first_faults.iter_mut().zip([Certainty::Suspected, Certainty::Proven])
        {
            *first = first.or(tracker.faults(certainty).first().map(|fault| (now, fault.kind)));
        }
    }
    assert!(tracker.is_settled());
    first_faults
}

#[test]
fn on_a_busy_cluster_a_fault_is_suspected_and_then_proven() {
    let dns = on_a_busy_cluster(|_, command| command.starts_with("ask"));
    assert_eq!(dns, [Some((50, FaultKind::Dns)), Some((60, FaultKind::Dns))]);
    let services = on_a_busy_cluster(|_, command| targets_new_service(command));
    assert_eq!(services, [Some((80, FaultKind::Services)), Some((130, FaultKind::Services))]);
}

#[test]
fn a_busy_cluster_whose_services_work_late_is_not_suspected() {
    assert_eq!(on_a_busy_cluster(|_, _| false), [None; 2]);
    assert_eq!(
        on_a_busy_cluster(|now, command| now <= 70 && targets_new_service(command)),
        [None; 2]
    );
}

#[test]
fn a_scheduler_is_not_suspected_while_pods_are_as_slow() {
    let suspects = |mut tracker: CheckTracker| {
        tracker.fail(CheckPath::at(Check::Schedule, ""), None);
        (0..30).for_each(|_| tracker.tick(SECOND));
        !tracker.faults(Certainty::Suspected).is_empty()
    };
    let mut starting = new_tracker(1);
    starting.tick(SECOND);
    assert_eq!([suspects(running(1)), suspects(starting)], [true, false]);
}

fn targets_new_service(command: &str) -> bool {
    ["10.2.0.1", "10.2.1.1", "fd00:2:", ":3000"].iter().any(|address| command.contains(address))
}

/// Runs rounds for 50 s, and returns the faults and the inconclusive checks. `fails` gets the time, the client's node,
/// and a command.
fn run(
    nodes: usize,
    round_seconds: u64,
    fails: impl Fn(u64, usize, &str) -> bool,
) -> (Vec<String>, Vec<String>) {
    let mut tracker = running(nodes);
    for now in (0..50).step_by(round_seconds.try_into().unwrap()) {
        run_round_on_each_node(&mut tracker, nodes, round_seconds, |node, command, _| {
            fails(now, node, command)
        });
        if tracker.is_settled() {
            break;
        }
    }
    let observations = tracker.observations();
    let fault = |fault: crate::fault::Fault| {
        format!("{:?} {:?} {}", fault.kind, fault.nodes, fault.is_minor)
    };
    (diagnose(&observations).into_iter().map(fault).collect(), describe_inconclusive(&observations))
}

#[test]
fn a_check_that_passes_late_is_not_a_fault() {
    assert_eq!(
        run(3, 2, |now, _, command| now < 22 && command.contains("10.2.")),
        (vec![], vec![])
    );
}

#[test]
fn a_client_that_is_starved_proves_nothing() {
    let (faults, doubts) = run(2, 2, |_, node, _| node == 1);
    assert_eq!(faults, [""; 0]);
    assert!(
        doubts.iter().all(|doubt| doubt.starts_with("cannot tell")) && !doubts.is_empty(),
        "{doubts:?}"
    );
}

#[test]
fn a_few_slow_tries_prove_nothing() {
    let (faults, doubts) = run(2, 20, |_, _, command| command.starts_with("ask"));
    assert_eq!(faults, [""; 0]);
    assert_eq!(doubts, ["cannot tell if DNS (n0, n1) is broken or slow: timeout"]);
}

#[test]
fn one_node_that_is_cut_off_is_named_among_many() {
    let is_remote = |command: &str, node| {
        !command.contains("127.0.0.1")
            && !command.starts_with("ask")
            && !command.contains("livez")
            && !targets_node(command, node)
    };
    let (faults, doubts) =
        run(
            12,
            2,
            |_, node, command| {
                if node == 7 { is_remote(command, 7) } else { targets_node(command, 7) }
            },
        );
    assert_eq!((faults, doubts), (vec![r#"AcrossNodes ["n7"] false"#.to_owned()], vec![]));
}

/// Whether a command has an address of a node, its pods, or its Service.
fn targets_node(command: &str, node: usize) -> bool {
    command.contains(&format!(".{node}.1")) || command.contains(&format!("::{node}:1"))
}

#[test]
fn a_fault_of_the_secondary_ip_family_is_minor() {
    let (faults, _) = run(2, 2, |_, node, command| node == 1 && command.contains("fd00:2:"));
    assert_eq!(faults, [r#"Services ["n1"] true"#]);
}

#[test]
fn a_pod_that_does_not_start_is_a_fault_only_with_a_reason_that_lasts() {
    let event = |reason: &str, message: &str, count: u32| json!({"involvedObject": {"name": "client-0"}, "reason": reason, "message": message, "count": count});
    let sandbox = |count| event("FailedCreatePodSandBox", "failed to setup network", count);
    let unpulled = |message| vec![event("Pulling", "", 2), event("Failed", message, 2)];
    for (events, step, expected) in [
        (vec![], 1, None),
        (vec![sandbox(1)], 1, None),
        (vec![sandbox(1), sandbox(1)], 1, Some(FaultKind::PodSandbox)),
        (vec![sandbox(1), event("SandboxChanged", "", 1)], 1, None),
        (vec![sandbox(1), event("SandboxChanged", "", 2)], 1, Some(FaultKind::PodSandbox)),
        (vec![event("SandboxChanged", "", 2)], 1, None),
        // The API server takes ten seconds for each answer.
        (vec![sandbox(3)], 10, None),
        (vec![sandbox(3), event("Pulling", "", 1)], 1, None),
        (unpulled("Failed to pull image: not found"), 1, Some(FaultKind::Image)),
        (unpulled("Failed to pull image: pull QPS exceeded"), 1, None),
    ] {
        let mut tracker = new_tracker(1);
        let waiting = json!({"startTime": "t", "containerStatuses": [{"state": {"waiting": {"reason": "ContainerCreating"}}}]});
        for _ in 0..50 / step {
            tracker.tick(step * SECOND);
            tracker.update_from_pods(&pods(1, |_| waiting.clone()), &json!({"items": events}), &[]);
        }
        let observations = tracker.observations();
        assert_eq!(diagnose(&observations).first().map(|fault| fault.kind), expected, "{events:?}");
        assert_eq!(describe_inconclusive(&observations).len(), usize::from(expected.is_none()));
    }
}
