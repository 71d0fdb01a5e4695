//! Diagnoses probe results recorded in real two-node clusters, each with one fault. The API server and DNS ran on
//! east-1. Checks that passed are left out, unless they help to explain others.

use crate::diagnose::{describe_inconclusive, diagnose};
use crate::fault::{Fault, FaultKind};

/// Diagnoses a recording, which must have exactly one fault and no inconclusive checks.
fn fault(name: &str) -> Fault {
    let path = format!("{}/tests/recorded/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let observations = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let mut faults = diagnose(&observations);
    assert_eq!(
        (faults.len(), describe_inconclusive(&observations)),
        (1, vec![]),
        "{name}: {faults:#?}"
    );
    faults.remove(0)
}

#[test]
fn each_fault_is_named_with_its_node_and_nothing_else_is() {
    for (name, kind, node) in [
        ("dns", FaultKind::Dns, ""),
        ("services", FaultKind::Services, ""),
        ("cni", FaultKind::PodSandbox, "east-2"),
        ("routes", FaultKind::AcrossNodes, ""),
        ("mtu", FaultKind::LargePackets, ""),
        ("udp", FaultKind::Udp, ""),
        ("apiserver-pods", FaultKind::ApiServerToPod, "east-2"),
        ("apiserver-kubelet", FaultKind::KubeletAccess, "east-2"),
        ("nodeports", FaultKind::NodePorts, "east-2"),
        ("scheduler", FaultKind::Scheduler, ""),
        ("controllers", FaultKind::Controllers, ""),
        ("proxy", FaultKind::Services, "east-2"),
        ("kubelet", FaultKind::Kubelet, "east-2"),
        ("image", FaultKind::Image, "east-2"),
        ("cluster-dns", FaultKind::DnsResolver, "east-2"),
        ("forward", FaultKind::SameNode, "east-2"),
        ("kubelet-pods", FaultKind::Readiness, "east-2"),
        // Here east-2 was not ready.
        ("webhook", FaultKind::Admission, "east-1"),
        ("dns-tcp", FaultKind::DnsTcp, "east-1"),
        ("hairpin", FaultKind::Hairpin, "east-1"),
        ("api-service", FaultKind::ApiService, "east-1"),
    ] {
        let fault = fault(name);
        assert_eq!((fault.kind, fault.nodes.join(" ").as_str()), (kind, node), "{name}");
    }
}

#[test]
fn a_consequence_is_reported_with_its_cause() {
    let headline = fault("routes").headline();
    let first =
        "pods on different nodes cannot reach each other (east-1 → east-2, east-2 → east-1)";
    assert!(headline.starts_with(first) && headline.ends_with("; DNS from east-2"), "{headline}");
}

#[test]
fn a_fault_identifies_the_specs_that_it_breaks() {
    let dns = "[sig-network] DNS should provide DNS for services [Conformance]";
    let udp = "[sig-network] Networking Granular Checks: Pods should function for intra-pod communication: udp";
    let breaks = |name| [dns, udp].map(|spec| fault(name).breaks_spec(spec));
    assert_eq!(breaks("dns"), [Some(true), Some(false)]);
    assert_eq!(breaks("services"), [Some(false), Some(false)]);
    assert_eq!(breaks("routes"), [Some(true), Some(true)]);
    assert_eq!(breaks("cni"), [None, None]);
}
