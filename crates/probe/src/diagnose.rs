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
    /// When it ended, in milliseconds since 1970.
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
    for it in &seen.checks {
        let cause = first(seen, it);
        let (Some(own), Some(of_cause)) = (kind(seen, it), kind(seen, cause)) else { continue };
        let failures = all.entry((cause.path.second, of_cause)).or_default();
        if it == cause {
            failures.first.push(it);
        } else if own != of_cause && it.path.second == cause.path.second {
            failures.following.entry(own).or_default().push(it);
        }
    }
    all.into_iter().map(|((second, kind), failures)| fault(seen, kind, second, failures)).collect()
}

fn fault(seen: &Observations, kind: Kind, second: Option<Family>, mut all: Failures<'_>) -> Fault {
    let place = Place::of(seen, &all.first);
    // Their causes say enough.
    let is_implied = |it: Kind| {
        matches!(
            it,
            Kind::LargePackets | Kind::Udp | Kind::Hairpin | Kind::DnsTcp | Kind::DnsDomain
        )
    };
    all.following.retain(|it, _| !is_implied(*it) && (kind, *it) != (Kind::DnsResolver, Kind::Dns));
    let follow_kinds: Vec<Kind> = all.following.keys().copied().collect();
    let follows = all.following.iter().map(|(kind, all)| follower(*kind, &Place::of(seen, all)));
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
    let Some(it) = failures.iter().max_by_key(|it| it.said.len()) else { return String::new() };
    let from = &it.path.from;
    let is_silent = |it: &&Observation| {
        it.path.check == Check::DnsServer && it.path.from == *from && it.outcome == Outcome::Failed
    };
    let silent = Vec::from_iter(seen.checks.iter().filter(is_silent).map(|it| &it.path.to));
    let servers = format!("no answer from its server on {}", some(&silent));
    let mut parts = vec![it.said.as_str()];
    match kind {
        Kind::DnsResolver | Kind::DnsDomain => {
            let settings = seen.find(Check::Resolver, Outcome::Passed, |path| path.from == *from);
            parts.extend(settings.map(|it| it.said.as_str()));
        }
        Kind::Dns if it.path.check == Check::Dns && passed(seen, Check::DnsTcp, from) => {
            parts.push("it works over TCP");
        }
        Kind::Dns if it.path.check == Check::Dns && passed(seen, Check::DnsServer, from) => {
            parts.push("a DNS server answers at its own address");
        }
        Kind::Dns if !silent.is_empty() => parts.push(&servers),
        Kind::Kubelet if it.outcome == Outcome::Open => {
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
    let is_explained =
        |it: &Observation| it.path.check.only_explains() || kind(seen, first(seen, it)).is_some();
    let mut all: BTreeMap<&str, Vec<&Observation>> = BTreeMap::new();
    for it in seen.checks.iter().filter(|it| it.outcome != Outcome::Passed && !is_explained(it)) {
        let cause = first(seen, it);
        if (cause.outcome == Outcome::Skipped) == is_skipped {
            all.entry(subject(cause.path.check)).or_default().push(cause);
        }
    }
    let doubt = |(subject, all): (&str, Vec<&Observation>)| {
        let nodes: BTreeSet<&str> = all.iter().map(|it| node_of(&it.path)).collect();
        let nodes = Vec::from_iter(nodes.into_iter().filter(|it| !it.is_empty()));
        let at = if nodes.is_empty() { String::new() } else { format!(" ({})", some(&nodes)) };
        let said = all.iter().map(|it| &it.said).find(|said| !said.is_empty());
        let said = said.map(|said| format!(": {said}")).unwrap_or_default();
        match is_skipped {
            true => format!("cannot try {subject}{at}{said}"),
            false => format!("cannot tell if {subject}{at} is broken or slow{said}"),
        }
    };
    all.into_iter().map(doubt).collect()
}
