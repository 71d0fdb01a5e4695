//! From observations to faults and doubts.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_text::list;
use serde::{Deserialize, Serialize};

use crate::causes::{first, kind, passed};
use crate::fault::{Fault, Kind};
use crate::observation::{Check, Family, Observation, Observations, Outcome};
use crate::words::{Place, advice, any_specs, follower, node_of, some, subject, what};

/// What a probe of a run has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probed {
    /// When the probe ended, in milliseconds since 1970.
    pub at: u64,
    /// See [`diagnose`].
    pub faults: Vec<Fault>,
    /// See [`doubts`].
    pub doubts: Vec<String>,
}

/// The failures that belong to one fault.
#[derive(Default)]
struct Failures<'a> {
    first: Vec<&'a Observation>,
    following: BTreeMap<Kind, Vec<&'a Observation>>,
}

/// What is proven to be broken, the worst first. What only follows is a part of its cause.
#[must_use]
pub fn diagnose(seen: &Observations) -> Vec<Fault> {
    let mut all: BTreeMap<(Option<Family>, Kind), Failures<'_>> = BTreeMap::new();
    for check in &seen.checks {
        let cause = first(seen, check);
        let (Some(own), Some(of_cause)) = (kind(seen, check), kind(seen, cause)) else { continue };
        let failures = all.entry((cause.path.second, of_cause)).or_default();
        if check == cause {
            failures.first.push(check);
        } else if own != of_cause && check.path.second == cause.path.second {
            failures.following.entry(own).or_default().push(check);
        }
    }
    all.into_iter().map(|((second, kind), failures)| fault(seen, kind, second, failures)).collect()
}

fn fault(seen: &Observations, kind: Kind, second: Option<Family>, mut all: Failures<'_>) -> Fault {
    let place = Place::new(seen, &all.first);
    // These kinds are not worth naming beside their cause.
    let is_implied = |follower: Kind| {
        matches!(
            follower,
            Kind::LargePackets | Kind::Udp | Kind::Hairpin | Kind::DnsTcp | Kind::DnsDomain
        )
    };
    all.following.retain(|follower, _| {
        !is_implied(*follower) && (kind, *follower) != (Kind::DnsResolver, Kind::Dns)
    });
    let follow_kinds: Vec<Kind> = all.following.keys().copied().collect();
    let follows = all.following.iter().map(|(kind, all)| follower(*kind, &Place::new(seen, all)));
    let is_minor = second.is_some() || kind == Kind::Hairpin;
    let specs = match kind.specs() {
        _ if is_minor => "no conformance spec needs this".to_owned(),
        Some(own) => {
            let mut names = Vec::new();
            let others = follow_kinds.iter().filter_map(|kind| kind.specs()).flatten();
            for (name, _) in own.iter().chain(others) {
                if !names.contains(name) {
                    names.push(*name);
                }
            }
            let is_certain = place.nodes.is_empty() || kind == Kind::NodePorts;
            let when = if is_certain { "" } else { " if their pods are there" };
            format!("the specs of {} fail{when}", list(&names))
        }
        None => any_specs(kind, &place),
    };
    let over = second.map(|family| format!("over {family:?}, ")).unwrap_or_default();
    Fault {
        kind,
        what: format!("{over}{}", what(kind, &place, &all.first)),
        proof: proof(seen, kind, &all.first),
        follows: follows.collect(),
        follow_kinds,
        specs,
        advice: advice(kind).to_owned(),
        is_minor,
        nodes: place.nodes,
    }
}

fn proof(seen: &Observations, kind: Kind, failures: &[&Observation]) -> String {
    let Some(worst) = failures.iter().max_by_key(|failure| failure.said.len()) else {
        return String::new();
    };
    let from = &worst.path.from;
    let is_silent = |check: &&Observation| {
        check.path.check == Check::DnsServer
            && check.path.from == *from
            && check.outcome == Outcome::Failed
    };
    let silent = Vec::from_iter(seen.checks.iter().filter(is_silent).map(|check| &check.path.to));
    let servers = format!("no answer from its server on {}", some(&silent));
    let mut parts = vec![worst.said.as_str()];
    match kind {
        Kind::DnsResolver | Kind::DnsDomain => {
            let settings = seen.find(Check::Resolver, Outcome::Passed, |path| path.from == *from);
            parts.extend(settings.map(|resolver| resolver.said.as_str()));
        }
        Kind::Dns if worst.path.check == Check::Dns && passed(seen, Check::DnsTcp, from) => {
            parts.push("it works over TCP");
        }
        Kind::Dns if worst.path.check == Check::Dns && passed(seen, Check::DnsServer, from) => {
            parts.push("a DNS server answers at its own address");
        }
        Kind::Dns if !silent.is_empty() => parts.push(&servers),
        Kind::Kubelet if worst.outcome == Outcome::Open => {
            parts.push("it or its runtime does not answer the API server")
        }
        _ => {}
    }
    parts.join("; ")
}

/// What could not be tried, or was too slow to tell.
#[must_use]
pub fn doubts(seen: &Observations) -> Vec<String> {
    [untried(seen), unknown(seen, false)].concat()
}

/// Only what could not be tried, for example without the rights.
#[must_use]
pub fn untried(seen: &Observations) -> Vec<String> {
    unknown(seen, true)
}

fn unknown(seen: &Observations, is_skipped: bool) -> Vec<String> {
    let is_explained = |check: &Observation| {
        check.path.check.only_explains() || kind(seen, first(seen, check)).is_some()
    };
    let mut all: BTreeMap<&str, Vec<&Observation>> = BTreeMap::new();
    for check in
        seen.checks.iter().filter(|check| check.outcome != Outcome::Passed && !is_explained(check))
    {
        let cause = first(seen, check);
        if (cause.outcome == Outcome::Skipped) == is_skipped {
            all.entry(subject(cause.path.check)).or_default().push(cause);
        }
    }
    let doubt = |(subject, all): (&str, Vec<&Observation>)| {
        let nodes: BTreeSet<&str> = all.iter().map(|check| node_of(&check.path)).collect();
        let nodes = Vec::from_iter(nodes.into_iter().filter(|node| !node.is_empty()));
        let at = if nodes.is_empty() { String::new() } else { format!(" ({})", some(&nodes)) };
        let said = all.iter().map(|check| &check.said).find(|said| !said.is_empty());
        let said = said.map(|said| format!(": {said}")).unwrap_or_default();
        if is_skipped {
            format!("cannot try {subject}{at}{said}")
        } else {
            format!("cannot tell if {subject}{at} is broken or slow{said}")
        }
    };
    all.into_iter().map(doubt).collect()
}
