//! Diagnoses probe results recorded in real two-node clusters, each with one fault. The API server and DNS ran on
//! east-1. Checks that passed are left out, unless they help to explain others.

use crate::diagnose::{diagnose, doubts};
use crate::fault::{Fault, Kind};

/// The only thing that is said of a cluster.
fn fault(name: &str) -> Fault {
    let path = format!("{}/tests/recorded/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let seen = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let mut faults = diagnose(&seen);
    assert_eq!((faults.len(), doubts(&seen)), (1, vec![]), "{name}: {faults:#?}");
    faults.remove(0)
}

#[test]
fn each_fault_is_named_with_its_node_and_nothing_else_is() {
    for (name, kind, node) in [
        ("dns", Kind::Dns, ""),
        ("services", Kind::Services, ""),
        ("cni", Kind::PodSandbox, "east-2"),
        ("routes", Kind::AcrossNodes, ""),
        ("mtu", Kind::LargePackets, ""),
        ("udp", Kind::Udp, ""),
        ("apiserver-pods", Kind::ApiServerToPod, "east-2"),
        ("apiserver-kubelet", Kind::KubeletAccess, "east-2"),
        ("nodeports", Kind::NodePorts, "east-2"),
        ("scheduler", Kind::Scheduler, ""),
        ("controllers", Kind::Controllers, ""),
        ("proxy", Kind::Services, "east-2"),
        ("kubelet", Kind::Kubelet, "east-2"),
        ("image", Kind::Image, "east-2"),
        ("cluster-dns", Kind::DnsResolver, "east-2"),
        ("forward", Kind::SameNode, "east-2"),
        ("kubelet-pods", Kind::Readiness, "east-2"),
        // Here east-2 was not ready.
        ("webhook", Kind::Admission, "east-1"),
        ("dns-tcp", Kind::DnsTcp, "east-1"),
        ("hairpin", Kind::Hairpin, "east-1"),
        ("api-service", Kind::ApiService, "east-1"),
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
    let breaks = |name| [dns, udp].map(|spec| fault(name).breaks(spec));
    assert_eq!(breaks("dns"), [Some(true), Some(false)]);
    assert_eq!(breaks("services"), [Some(false), Some(false)]);
    assert_eq!(breaks("routes"), [Some(true), Some(true)]);
    assert_eq!(breaks("cni"), [None, None]);
}
