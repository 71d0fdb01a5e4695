//! Turns a probe's check results into proven faults and a list of inconclusive checks.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_text::join_with_and;
use serde::{Deserialize, Serialize};

use crate::causes::{NO_SANDBOX, fault_kind, has_passed_from, root_cause};
use crate::fault::{Fault, FaultKind};
use crate::messages::{
    FaultLocation, abbreviated_list, advice_for_fault, blamed_node, checked_component,
    describe_affected_specs, describe_consequence, describe_fault, last_hop,
};
use crate::needs::{UnmetNeed, find_root};
use crate::observation::{Check, Hop, IpFamily, Observation, Observations, Outcome};

/// The result of one probe during a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeDiagnosis {
    /// When the probe ended, in milliseconds since 1970.
    pub at: u64,
    /// The proven faults. See [`diagnose`].
    pub faults: Vec<Fault>,
    /// The skipped and inconclusive checks. See [`describe_inconclusive`].
    pub doubts: Vec<String>,
}

/// The failures that belong to one fault.
#[derive(Default)]
struct Failures<'a> {
    roots: Vec<&'a Observation>,
    consequences: BTreeMap<FaultKind, Vec<&'a Observation>>,
}

/// The proven faults, worst first. A failure that only results from another is reported as part of its cause.
pub fn diagnose(observations: &Observations) -> Vec<Fault> {
    let mut by_fault: BTreeMap<(Option<IpFamily>, FaultKind), Failures<'_>> = BTreeMap::new();
    for check in &observations.checks {
        let cause = root_cause(observations, check);
        let (Some(check_kind), Some(cause_kind)) =
            (fault_kind(observations, check), fault_kind(observations, cause))
        else {
            continue;
        };
        let failures = by_fault.entry((cause.path.second, cause_kind)).or_default();
        if check == cause {
            failures.roots.push(check);
        } else if check_kind != cause_kind && check.path.second == cause.path.second {
            failures.consequences.entry(check_kind).or_default().push(check);
        }
    }
    by_fault
        .into_iter()
        .map(|((secondary_family, kind), failures)| {
            // Admission changes containers. It has no say in their sandbox, its image, or the network.
            let is_of_containers = matches!(kind, FaultKind::Image | FaultKind::PodStart)
                && !failures.roots.iter().any(|failure| failure.said.starts_with(NO_SANDBOX));
            let fault = build_fault(observations, kind, secondary_family, failures);
            if is_of_containers {
                trace_to_admission(fault, &observations.mutations)
            } else {
                fault
            }
        })
        .collect()
}

/// Describes a fault as a consequence, if a change by admission is its root.
fn trace_to_admission(mut fault: Fault, mutations: &[UnmetNeed]) -> Fault {
    if let Some((need, unmet)) = find_root(mutations, &format!("{}: {}", fault.what, fault.proof)) {
        let effect = std::mem::replace(&mut fault.what, need.fault_description.clone());
        fault.follows.insert(0, effect);
        fault.proof = format!("{}; {}", unmet.proof, fault.proof);
        fault.advice = format!("{}; if that does not help, {}", need.advice, fault.advice);
    }
    fault
}

/// Builds the description of a fault for users: its symptom, evidence, consequences, affected specs, and advice.
fn build_fault(
    observations: &Observations,
    kind: FaultKind,
    secondary_family: Option<IpFamily>,
    mut failures: Failures<'_>,
) -> Fault {
    let location = FaultLocation::new(observations, &failures.roots);
    // These consequences are obvious from their cause, so they are not listed.
    let is_implied = |consequence: FaultKind| {
        matches!(
            consequence,
            FaultKind::LargePackets
                | FaultKind::Udp
                | FaultKind::Hairpin
                | FaultKind::DnsTcp
                | FaultKind::DnsDomain
        )
    };
    failures.consequences.retain(|consequence, _| {
        !is_implied(*consequence)
            && (kind, *consequence) != (FaultKind::DnsResolver, FaultKind::Dns)
    });
    let consequence_kinds: Vec<FaultKind> = failures.consequences.keys().copied().collect();
    let consequences = failures.consequences.iter().map(|(kind, failures)| {
        describe_consequence(*kind, &FaultLocation::new(observations, failures))
    });
    let is_minor = secondary_family.is_some() || kind == FaultKind::Hairpin;
    let specs = if is_minor {
        "no conformance spec needs this".to_owned()
    } else if let Some(affected) = kind.affected_specs() {
        let mut names = Vec::new();
        let others = consequence_kinds.iter().filter_map(|kind| kind.affected_specs()).flatten();
        for (name, _) in affected.iter().chain(others) {
            if !names.contains(name) {
                names.push(*name);
            }
        }
        let is_certain = location.nodes.is_empty() || kind == FaultKind::NodePorts;
        let condition = if is_certain { "" } else { " if their pods are there" };
        format!("the specs of {} fail{condition}", join_with_and(&names))
    } else {
        describe_affected_specs(kind, &location)
    };
    let family_prefix =
        secondary_family.map(|family| format!("over {family:?}, ")).unwrap_or_default();
    Fault {
        kind,
        what: format!("{family_prefix}{}", describe_fault(kind, &location, &failures.roots)),
        proof: describe_evidence(observations, kind, &failures.roots),
        follows: consequences.collect(),
        follow_kinds: consequence_kinds,
        specs,
        advice: advice_for_fault(kind, last_hop(&failures.roots)).to_owned(),
        is_minor,
        nodes: location.nodes,
    }
}

/// The most detailed output (`said`) of the failed checks, with related findings.
fn describe_evidence(
    observations: &Observations,
    kind: FaultKind,
    failures: &[&Observation],
) -> String {
    let Some(most_detailed) = failures.iter().max_by_key(|failure| failure.said.len()) else {
        return String::new();
    };
    let from = &most_detailed.path.from;
    let is_unanswered = |check: &&Observation| {
        check.path.check == Check::DnsServer
            && check.path.from == *from
            && check.outcome == Outcome::Failed
    };
    let unresponsive_nodes: Vec<_> =
        observations.checks.iter().filter(is_unanswered).map(|check| &check.path.to).collect();
    let servers = format!("no answer from its server on {}", abbreviated_list(&unresponsive_nodes));
    let mut parts = vec![most_detailed.said.as_str()];
    let other_request =
        failures.iter().find(|failure| failure.path.check != most_detailed.path.check);
    if kind == FaultKind::KubeletAccess
        && let Some(failure) = other_request
    {
        parts.push(failure.said.as_str());
    }
    parts.dedup();
    parts.extend(last_hop(failures).map(|hop| match hop {
        Hop::ApiServer => "the last hop that answers is the API server",
        Hop::Kubelet => "the last hop that answers is the kubelet, at /healthz",
        Hop::Runtime => "with SPDY, the request gets through to the container runtime",
    }));
    match kind {
        FaultKind::DnsResolver | FaultKind::DnsDomain => {
            let settings =
                observations.find(Check::Resolver, Outcome::Passed, |path| path.from == *from);
            parts.extend(settings.map(|resolver| resolver.said.as_str()));
        }
        FaultKind::Dns
            if most_detailed.path.check == Check::Dns
                && has_passed_from(observations, Check::DnsTcp, from) =>
        {
            parts.push("it works over TCP");
        }
        FaultKind::Dns
            if most_detailed.path.check == Check::Dns
                && has_passed_from(observations, Check::DnsServer, from) =>
        {
            parts.push("a DNS server answers at its own address");
        }
        FaultKind::Dns if !unresponsive_nodes.is_empty() => parts.push(&servers),
        FaultKind::Kubelet if most_detailed.outcome == Outcome::Open => {
            parts.push("it or its runtime does not answer the API server")
        }
        _ => {}
    }
    parts.join("; ")
}

/// Describes the checks that were skipped, or that were inconclusive because the cluster may only be slow.
pub fn describe_inconclusive(observations: &Observations) -> Vec<String> {
    [describe_skipped(observations), describe_undecided(observations, false)].concat()
}

/// Describes the checks that were skipped, for example for lack of permissions.
pub fn describe_skipped(observations: &Observations) -> Vec<String> {
    describe_undecided(observations, true)
}

/// Describes the checks that neither passed nor point to a fault, with one message per cluster component. `is_skipped`
/// selects either the skipped checks or the inconclusive ones.
fn describe_undecided(observations: &Observations, is_skipped: bool) -> Vec<String> {
    let is_explained = |check: &Observation| {
        check.path.check.is_diagnostic_only()
            || fault_kind(observations, root_cause(observations, check)).is_some()
    };
    let mut causes: BTreeMap<&str, Vec<&Observation>> = BTreeMap::new();
    for check in observations
        .checks
        .iter()
        .filter(|check| check.outcome != Outcome::Passed && !is_explained(check))
    {
        let cause = root_cause(observations, check);
        if (cause.outcome == Outcome::Skipped) == is_skipped {
            causes.entry(checked_component(cause.path.check)).or_default().push(cause);
        }
    }
    let describe_component = |(component, causes): (&str, Vec<&Observation>)| {
        let nodes: BTreeSet<&str> = causes.iter().map(|check| blamed_node(&check.path)).collect();
        let nodes: Vec<_> = nodes.into_iter().filter(|node| !node.is_empty()).collect();
        let location = if nodes.is_empty() {
            String::new()
        } else {
            format!(" ({})", abbreviated_list(&nodes))
        };
        let message = causes.iter().map(|check| &check.said).find(|message| !message.is_empty());
        let message = message.map(|message| format!(": {message}")).unwrap_or_default();
        if is_skipped {
            format!("cannot try {component}{location}{message}")
        } else {
            format!("cannot tell if {component}{location} is broken or slow{message}")
        }
    };
    causes.into_iter().map(describe_component).collect()
}
