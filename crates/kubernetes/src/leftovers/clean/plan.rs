//! Decides which objects of a cluster earlier runs have left, for `multibeam clean`. No clock, no I/O.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Namespace;

use super::tool::{Tool, ToolNamespace, is_for, is_of_multibeam};
use super::{Leftover, Survey};
use crate::leftovers::cleanup::others::Other;
use crate::leftovers::cleanup::{
    Action, E2E_RUN, Entry, Kind, Lists, NodeState, Object, Snapshot, Step, Why, is_spec_key,
    is_spec_namespace, is_suite, is_test_program, named,
};
use crate::leftovers::mark::SuiteMark;

/// Namespaces that are never removed, whatever their labels say.
const PROTECTED: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];

/// Suites create a namespace for each spec, and few specs take longer than this. If the last namespace is older, the
/// suite has probably ended.
const RECENT: SignedDuration = SignedDuration::from_mins(60);

/// A namespace that takes longer than this to go is probably stuck.
const DELETION_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

/// The objects of a cluster, with what is known about their origin.
#[derive(Debug, Default)]
pub(super) struct Inventory {
    state: Snapshot,
    others: Vec<Other>,
    /// Namespaces in which programs run suites.
    tools: Vec<ToolNamespace>,
    /// When objects were made, by UID.
    ages: BTreeMap<String, Timestamp>,
    /// Who has written to objects besides suites and controllers, by UID.
    other_writers: BTreeMap<String, String>,
    /// The UIDs of the namespaces that were surely made for specs.
    of_specs: BTreeSet<String>,
    /// The UIDs of the namespaces whose deletion has just begun.
    going: BTreeSet<String>,
    /// Whether to believe that a suite is Kubernetes' own because of its name.
    by_name: bool,
    /// Suites that may still be running.
    recent: Vec<String>,
    now: Timestamp,
}

/// What becomes of something that a run may have left, and why.
enum Verdict {
    Remove(String),
    Keep(String),
}

impl Inventory {
    pub(super) fn new(lists: Lists, others: Vec<Other>, by_name: bool) -> Self {
        let mut ages = lists.ages();
        ages.extend(
            others
                .iter()
                .filter_map(|other| Some((other.object.uid.clone(), other.made.as_ref()?.0))),
        );
        let other_writers = lists.other_writers();
        let namespaces = || lists.namespaces.iter().filter(|namespace| !is_protected(namespace));
        let tools = namespaces().map(|namespace| ToolNamespace::new(&namespace.metadata, &others));
        let tools = tools.flatten().collect();
        let of_specs = || namespaces().filter(|namespace| is_spec_namespace(&namespace.metadata));
        let now = lists.taken.as_ref().map(|time| time.0).unwrap_or_default();
        let recent = recent(of_specs(), now);
        let of_specs = of_specs().filter_map(|namespace| namespace.metadata.uid.clone()).collect();
        let going = lists.namespaces.iter().filter_map(|Namespace { metadata, .. }| {
            let since = metadata.deletion_timestamp.as_ref()?.0;
            metadata.uid.clone().filter(|_| now.duration_since(since) < DELETION_TIMEOUT)
        });
        let going = going.collect();
        let state = Snapshot::from_lists(lists);
        Self { tools, others, ages, other_writers, of_specs, going, by_name, recent, now, state }
    }

    /// The programs that run suites in pods, each with its namespace.
    pub(super) fn tools(&self) -> impl Iterator<Item = (Tool, &str)> {
        // The pods of Multibeam in a namespace that is not its own show their run by the lock.
        let tools = self
            .tools
            .iter()
            .filter(|namespace| namespace.own || namespace.tool != Tool::Multibeam);
        tools.map(|namespace| (namespace.tool, namespace.name.as_str()))
    }

    /// Says what can go, and what may be in use.
    pub(super) fn plan(&self) -> Survey {
        let mut survey = Survey { now: self.now, busy: self.recent.clone(), ..Survey::default() };
        let kinds = [
            (Kind::ValidatingWebhook, &self.state.validating_webhooks),
            (Kind::MutatingWebhook, &self.state.mutating_webhooks),
            (Kind::ApiService, &self.state.api_services),
            (Kind::CustomResource, &self.state.custom_resources),
        ];
        for (kind, objects) in kinds {
            for (name, object) in objects {
                self.object(&mut survey, kind, name, object);
            }
        }
        for (name, node) in &self.state.nodes {
            self.node(&mut survey, name, node);
        }
        for other in &self.others {
            let (place, name) = (other.place.clone(), other.name.clone());
            let action = Action::DeleteOther { place, name, uid: other.object.uid.clone() };
            self.apply(&mut survey, action, self.other(other));
        }
        for (name, namespace) in &self.state.namespaces {
            let (uid, id) = (&namespace.object.uid, &namespace.e2e_run);
            if self.of_specs.contains(uid) {
                let why = format!("created for a spec, labelled e2e-run={id}");
                self.delete(&mut survey, Kind::Namespace, name, uid, why);
            } else {
                let why = format!("labelled e2e-run={id}, but not as Kubernetes' suite does it");
                keep(&mut survey, Kind::Namespace, name, why);
            }
        }
        for ToolNamespace { tool, name, uid, own } in &self.tools {
            if *own {
                let why = format!("created by {tool}, which keeps results there");
                self.delete(&mut survey, Kind::Namespace, name, uid, why);
            } else {
                let why = format!("{tool} has used it, but may not have created it");
                keep(&mut survey, Kind::Namespace, name, why);
            }
        }
        survey
    }

    fn object(&self, survey: &mut Survey, kind: Kind, name: &str, object: &Object) {
        // With a definition all its objects go, so the name must be one of Kubernetes' own tests, too.
        let is_foreign = kind == Kind::CustomResource
            && object.marks.is_empty()
            && !name.ends_with(".example.com");
        let verdict = match self.by_creator(object, self.other_writers.get(&object.uid)) {
            Some(Verdict::Remove(why)) if is_foreign => Some(Verdict::Keep(perhaps(&why))),
            verdict => verdict,
        };
        let action = Action::Delete { kind, name: name.to_owned(), uid: object.uid.clone() };
        self.apply(survey, action, verdict);
    }

    fn other(&self, other: &Other) -> Option<Verdict> {
        let creator = other.object.creator.as_deref();
        let Some(tool) = Tool::from_object(other) else {
            let verdict = self.by_creator(&other.object, other.other_writer.as_ref());
            return verdict.filter(|_| !other.has_kubelet);
        };
        let is_own = match tool {
            Tool::Multibeam => is_of_multibeam(&other.labels, &other.object),
            _ => {
                creator.and_then(Tool::from_creator) == Some(tool)
                    || self
                        .tools
                        .iter()
                        .any(|namespace| namespace.own && is_for(other, &namespace.name))
            }
        };
        Some(if is_own {
            Verdict::Remove(format!("belongs to {tool}"))
        } else {
            Verdict::Keep(format!("has labels of {tool}, which may not have created it"))
        })
    }

    /// Decides about an object that a test program has made. Whoever else has written to it may need it.
    fn by_creator(&self, object: &Object, other_writer: Option<&String>) -> Option<Verdict> {
        let creator = object.creator.as_deref().filter(|creator| is_test_program(creator))?;
        Some(match (self.by_client(creator), other_writer) {
            (Verdict::Remove(why), Some(other)) => {
                Verdict::Keep(format!("{why}, but {other} has written to it too"))
            }
            (verdict, _) => verdict,
        })
    }

    /// Decides about the work of a test program.
    fn by_client(&self, client: &str) -> Verdict {
        let why = format!("made by {client}");
        if self.is_proof(client) { Verdict::Remove(why) } else { Verdict::Keep(perhaps(&why)) }
    }

    fn node(&self, survey: &mut Survey, name: &str, node: &NodeState) {
        let node_name = || name.to_owned();
        let by_owner = |owner: Option<&str>| {
            owner.filter(|owner| is_test_program(owner)).map(|owner| self.by_client(owner))
        };
        for key in node.labels.keys() {
            let owner = node.label_owners.get(key).map(String::as_str);
            // A suite may have changed the value of a label that the node needs.
            let is_standard = key.split('/').next().is_some_and(|domain| {
                domain.ends_with("kubernetes.io") || domain.ends_with("k8s.io")
            });
            let verdict = match (by_key(key, owner), by_owner(owner).filter(|_| !is_standard)) {
                (Some(Verdict::Keep(_)) | None, Some(by_owner)) => Some(by_owner),
                (by_key, _) => by_key,
            };
            let action = Action::RestoreLabel { node: node_name(), key: key.clone(), value: None };
            self.apply(survey, action, verdict);
        }
        for taint in &node.taints {
            let action = Action::RemoveTaint { node: node_name(), taint: taint.clone() };
            self.apply(survey, action, by_key(&taint.key, node.taints_owner.as_deref()));
        }
        for (key, owner) in &node.resources {
            let action = Action::RemoveResource { node: node_name(), key: key.clone() };
            self.apply(survey, action, by_owner(Some(owner)));
        }
        let owner = node.unschedulable_owner.as_deref().filter(|_| node.unschedulable);
        self.apply(survey, Action::Uncordon { node: node_name() }, by_owner(owner));
    }

    fn apply(&self, survey: &mut Survey, action: Action, verdict: Option<Verdict>) {
        match verdict {
            Some(Verdict::Remove(why)) => self.remove(survey, action, why),
            Some(Verdict::Keep(why)) => keep(survey, action.kind(), &action.name(), why),
            None => {}
        }
    }

    /// Whether a client is Kubernetes' suite. Multibeam marks its processes. Otherwise the tests of every Go package
    /// called `e2e` have the same name.
    fn is_proof(&self, client: &str) -> bool {
        SuiteMark::of_manager(client).is_some() || (self.by_name && is_suite(client))
    }

    fn delete(&self, survey: &mut Survey, kind: Kind, name: &str, uid: &str, why: String) {
        let action = Action::Delete { kind, name: name.to_owned(), uid: uid.to_owned() };
        self.remove(survey, action, why);
    }

    fn remove(&self, survey: &mut Survey, action: Action, why: String) {
        let made = match &action {
            Action::Delete { uid, .. } | Action::DeleteOther { uid, .. } => self.ages.get(uid),
            _ => None,
        };
        let is_going = matches!(&action, Action::Delete { uid, .. } if self.going.contains(uid));
        let step = Step { action, why: Why::Leftover(why) };
        survey.leftovers.push(Leftover { made: made.copied(), is_going, step });
    }
}

/// Describes the suites that may still be running. Multibeam's own are left out, because the run lock shows them.
fn recent<'a>(namespaces: impl Iterator<Item = &'a Namespace>, now: Timestamp) -> Vec<String> {
    let mut newest: BTreeMap<&str, (Timestamp, &str)> = BTreeMap::new();
    for Namespace { metadata, .. } in namespaces {
        let run = metadata.labels.as_ref().and_then(|labels| labels.get(E2E_RUN));
        let (Some(run), Some(made), Some(name)) =
            (run, &metadata.creation_timestamp, &metadata.name)
        else {
            continue;
        };
        // A namespace that is stuck in its deletion is no sign of life.
        if metadata.deletion_timestamp.is_none() && named(metadata).1.marks.is_empty() {
            let newest = newest.entry(run).or_insert((made.0, name));
            *newest = (*newest).max((made.0, name));
        }
    }
    let recent = newest.into_values().filter_map(|(made, name)| {
        let age = now.duration_since(made);
        let seconds = age.as_secs().max(0);
        (age < RECENT).then(|| format!("a suite that created the namespace {name} {seconds} s ago"))
    });
    recent.collect()
}

fn is_protected(namespace: &Namespace) -> bool {
    namespace.metadata.name.as_deref().is_some_and(|name| PROTECTED.contains(&name))
}

fn keep(survey: &mut Survey, kind: Kind, name: &str, why: String) {
    survey.kept.push(Entry { kind, name: name.to_owned(), why });
}

fn perhaps(why: &str) -> String {
    format!("{why}, perhaps for another purpose")
}

/// Decides about a node's label or taint by its key.
fn by_key(key: &str, owner: Option<&str>) -> Option<Verdict> {
    if is_spec_key(key, owner) {
        return Some(Verdict::Remove("the key is one of Kubernetes' specs".to_owned()));
    }
    let is_similar = key.rsplit('/').next().is_some_and(|name| name.starts_with("e2e-"));
    is_similar.then(|| Verdict::Keep("the key may be yours; kubectl can remove it".to_owned()))
}
