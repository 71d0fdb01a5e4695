//! Whole probes in virtual time, in a cluster that a test makes slow or breaks.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::diagnose::{diagnose, doubts};
use crate::fault::Kind;
use crate::observation::{Check, Path};
use crate::site::{Node, ProbeTopology, Role, Service};
use crate::suspicion::Certainty;
use crate::tracker::CheckTracker;

const SECOND: Duration = Duration::from_secs(1);

/// The addresses of something, with 1 for pods, 2 for Services, and 3 for nodes.
fn addresses(kind: u8, node: usize) -> Vec<IpAddr> {
    [format!("10.{kind}.{node}.1"), format!("fd00:{kind}::{node}:1")]
        .map(|address| address.parse().unwrap())
        .into()
}

fn board(nodes: usize) -> CheckTracker {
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
    let pod =
        |node, role: Role| json!({"metadata": {"name": role.pod(node)}, "status": status(node)});
    json!({"items": Vec::from_iter((0..nodes).flat_map(|node| Role::ALL.map(|role| pod(node, role))))})
}

/// A board on which only the checks of the clients are left.
fn running(nodes: usize) -> CheckTracker {
    running_after(nodes, 0)
}

/// Like [`running`], with pods that took so many seconds to start.
fn running_after(nodes: usize, seconds: u64) -> CheckTracker {
    let mut board = board(nodes);
    (0..seconds).for_each(|_| board.tick(SECOND));
    let status = |node| {
        let ips = Vec::from_iter(addresses(1, node).iter().map(|ip| json!({"ip": ip})));
        json!({"podIPs": ips, "containerStatuses": [{"state": {"running": {}}}],
               "conditions": [{"type": "Ready", "status": "True"}]})
    };
    board.see_pods(&pods(nodes, status), &Value::Null, &[]);
    let slice = |node| json!({"metadata": {"labels": {"kubernetes.io/service-name": Service::name(node)}}, "endpoints": [1, 2, 3, 4]});
    board.see_endpoints(&json!({"items": Vec::from_iter((0..nodes).map(slice))}));
    for (node, check) in (0..nodes)
        .flat_map(|node| [Check::Exec, Check::Logs, Check::Proxy].map(|check| (node, check)))
    {
        board.pass(Path::at(check, &format!("n{node}")));
    }
    board
}

/// Makes one round on each node. `fails` gets the client's node, a command, and the seconds for which that may wait.
fn make_rounds(
    board: &mut CheckTracker,
    nodes: usize,
    each: u64,
    fails: impl Fn(usize, &str, u64) -> bool,
) {
    for node in 0..nodes {
        let Some(round) = board.round(node) else { continue };
        // All that a command of this client may expect.
        let servers = Vec::from_iter((0..nodes).map(|node| Role::Server.pod(node))).join(" ");
        let [v4, v6] = addresses(2, node)[..] else { unreachable!() };
        let right = format!("0 client-{node} {servers} 10.2.99.1 {v4} {v6}");
        let script = round.script();
        let wait = script.lines().next().unwrap().strip_prefix("W=").unwrap().parse().unwrap();
        let answer = |line: &str| {
            let (number, command) = line.strip_prefix("t ")?.split_once(' ')?;
            Some(format!(
                "{number} {}\n",
                if fails(node, command, wait) { "28 timeout" } else { &right }
            ))
        };
        let output: String = script.lines().filter_map(answer).collect();
        board.record_round_output(round, &output, Duration::from_secs(each));
    }
}

/// The second at which a fault is first suspected and first proven on a busy cluster: its pods took 40 s to start, a
/// round takes 10 s, and every answer 3 s. `fails` gets the time since the pods run, and a command.
fn on_a_busy_cluster(fails: impl Fn(u64, &str) -> bool) -> [Option<(u64, Kind)>; 2] {
    let (mut board, mut found) = (running_after(2, 40), [None; 2]);
    for now in (10..=200).step_by(10) {
        make_rounds(&mut board, 2, 10, |_, command, wait| wait < 3 || fails(now, command));
        for (first, certainty) in found.iter_mut().zip([Certainty::Suspected, Certainty::Proven]) {
            *first = first.or(board.faults(certainty).first().map(|fault| (now, fault.kind)));
        }
    }
    assert!(board.is_settled());
    found
}

#[test]
fn on_a_busy_cluster_a_fault_is_suspected_and_then_proven() {
    let dns = on_a_busy_cluster(|_, command| command.starts_with("ask"));
    assert_eq!(dns, [Some((50, Kind::Dns)), Some((60, Kind::Dns))]);
    let services = on_a_busy_cluster(|_, command| is_of_new_service(command));
    assert_eq!(services, [Some((80, Kind::Services)), Some((130, Kind::Services))]);
}

#[test]
fn a_busy_cluster_whose_services_work_late_is_not_suspected() {
    assert_eq!(on_a_busy_cluster(|_, _| false), [None; 2]);
    assert_eq!(
        on_a_busy_cluster(|now, command| now <= 70 && is_of_new_service(command)),
        [None; 2]
    );
}

#[test]
fn a_scheduler_is_not_suspected_while_pods_are_as_slow() {
    let suspects = |mut board: CheckTracker| {
        board.fail(Path::at(Check::Schedule, ""), None);
        (0..30).for_each(|_| board.tick(SECOND));
        !board.faults(Certainty::Suspected).is_empty()
    };
    let mut starting = board(1);
    starting.tick(SECOND);
    assert_eq!([suspects(running(1)), suspects(starting)], [true, false]);
}

fn is_of_new_service(command: &str) -> bool {
    ["10.2.0.1", "10.2.1.1", "fd00:2:", ":3000"].iter().any(|address| command.contains(address))
}

/// Runs rounds that take `each` for 50 s. `fails` gets the time, the client's node, and a command.
fn run(
    nodes: usize,
    each: u64,
    fails: impl Fn(u64, usize, &str) -> bool,
) -> (Vec<String>, Vec<String>) {
    let mut board = running(nodes);
    for now in (0..50).step_by(each.try_into().unwrap()) {
        make_rounds(&mut board, nodes, each, |node, command, _| fails(now, node, command));
        if board.is_settled() {
            break;
        }
    }
    let seen = board.observations();
    let fault = |fault: crate::fault::Fault| {
        format!("{:?} {:?} {}", fault.kind, fault.nodes, fault.is_minor)
    };
    (diagnose(&seen).into_iter().map(fault).collect(), doubts(&seen))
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
            && !is_of(command, node)
    };
    let (faults, doubts) =
        run(
            12,
            2,
            |_, node, command| if node == 7 { is_remote(command, 7) } else { is_of(command, 7) },
        );
    assert_eq!((faults, doubts), (vec![r#"AcrossNodes ["n7"] false"#.to_owned()], vec![]));
}

/// Whether a command has an address of a node, its pods, or its Service.
fn is_of(command: &str, node: usize) -> bool {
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
        (vec![sandbox(1), sandbox(1)], 1, Some(Kind::PodSandbox)),
        (vec![sandbox(1), event("SandboxChanged", "", 1)], 1, None),
        (vec![sandbox(1), event("SandboxChanged", "", 2)], 1, Some(Kind::PodSandbox)),
        (vec![event("SandboxChanged", "", 2)], 1, None),
        // The API server takes ten seconds for each answer.
        (vec![sandbox(3)], 10, None),
        (vec![sandbox(3), event("Pulling", "", 1)], 1, None),
        (unpulled("Failed to pull image: not found"), 1, Some(Kind::Image)),
        (unpulled("Failed to pull image: pull QPS exceeded"), 1, None),
    ] {
        let mut board = board(1);
        let waiting = json!({"startTime": "t", "containerStatuses": [{"state": {"waiting": {"reason": "ContainerCreating"}}}]});
        for _ in 0..50 / step {
            board.tick(step * SECOND);
            board.see_pods(&pods(1, |_| waiting.clone()), &json!({"items": events}), &[]);
        }
        let seen = board.observations();
        assert_eq!(diagnose(&seen).first().map(|fault| fault.kind), expected, "{events:?}");
        assert_eq!(doubts(&seen).len(), usize::from(expected.is_none()));
    }
}
