//! Decides what earlier runs have left. No clock, no I/O.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Namespace;

use super::tool::Tool;
use super::{Leftover, Survey};
use crate::cleanup::others::Other;
use crate::cleanup::{
    Action, E2E_RUN, Entry, Kind, Lists, NodeState, Object, Snapshot, Step, Why, is_suite,
    is_test_key, named,
};
use crate::mark::SuiteMark;

/// Never removed, whoever claims them.
const PROTECTED: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];

/// Suites create a namespace for each spec, and few specs take longer than this. If the last namespace is older, the
/// suite has probably ended.
const RECENT: SignedDuration = SignedDuration::from_mins(60);

/// A namespace that takes longer than this to go is probably stuck.
const DELETION: SignedDuration = SignedDuration::from_mins(5);

/// What the decision is based on.
#[derive(Debug, Default)]
pub(super) struct Looked {
    state: Snapshot,
    others: Vec<Other>,
    /// Namespaces in which programs run suites.
    tools: Vec<ToolNamespace>,
    /// When objects were made, by UID.
    ages: BTreeMap<String, Timestamp>,
    /// The UIDs of the objects that suites have surely made.
    made_by_suites: BTreeSet<String>,
    /// The UIDs of the namespaces whose deletion has just begun.
    going: BTreeSet<String>,
    /// Whether to believe that a suite is Kubernetes' own because of its name.
    by_name: bool,
    /// Suites that may still be running.
    recent: Vec<String>,
    now: Timestamp,
}

/// A namespace that a program uses for running suites.
#[derive(Debug)]
struct ToolNamespace {
    tool: Tool,
    name: String,
    uid: String,
    /// Whether the program has made it, and not only used it.
    own: bool,
}

impl Looked {
    pub(super) fn of(lists: Lists, others: Vec<Other>, by_name: bool) -> Self {
        let mut ages = lists.ages();
        ages.extend(
            others
                .iter()
                .filter_map(|other| Some((other.object.uid.clone(), other.made.as_ref()?.0))),
        );
        let made_by_suites = lists.made_by_suites();
        let roles = || {
            others.iter().filter_map(|other| {
                let tool = Tool::of_role(&other.name, &other.labels)?;
                Some((tool, other))
            })
        };
        let tool = |namespace: &Namespace| {
            let (name, object) = named(&namespace.metadata);
            if PROTECTED.contains(&name.as_str()) {
                return None;
            }
            let labels = namespace.metadata.labels.clone().unwrap_or_default();
            let maker = object.creator.as_deref().and_then(Tool::of_creator);
            let (tool, own) = if let Some(tool) = maker {
                (tool, true)
            } else if let Some(tool) = Tool::of_labels(&labels) {
                (tool, !is_prepared(&object))
            } else {
                let (tool, _) = roles().find(|(_, role)| is_for(role, &name))?;
                (tool, tool.usual_namespace() == Some(name.as_str()))
            };
            Some(ToolNamespace { tool, name, uid: object.uid, own })
        };
        let tools = lists.namespaces.iter().filter_map(tool).collect();
        let now = lists.taken.as_ref().map(|time| time.0).unwrap_or_default();
        let recent = recent(&lists.namespaces, now);
        let going = lists.namespaces.iter().filter_map(|Namespace { metadata, .. }| {
            let since = metadata.deletion_timestamp.as_ref()?.0;
            metadata.uid.clone().filter(|_| now.duration_since(since) < DELETION)
        });
        let going = going.collect();
        let state = Snapshot::of(lists);
        Self { tools, others, ages, made_by_suites, going, by_name, recent, now, state }
    }

    /// The programs that run suites in pods, each with its namespace.
    pub(super) fn tools(&self) -> impl Iterator<Item = (Tool, &str)> {
        self.tools.iter().map(|it| (it.tool, it.name.as_str()))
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
            let tool = Tool::of_role(&other.name, &other.labels);
            let why = match (tool, &other.object.creator) {
                (Some(Tool::Multibeam), _) if is_prepared(&other.object) => continue,
                (Some(tool), _) => format!("belongs to {tool}"),
                (None, Some(creator)) if other.is_made_by_suite && !other.has_kubelet => {
                    if !self.is_proof(creator) {
                        let entry = other.place.name(&other.name);
                        let why = format!("{}, perhaps that of another project", made_by(creator));
                        survey.kept.push(Entry { kind: Kind::Other, name: entry, why });
                        continue;
                    }
                    made_by(creator)
                }
                _ => continue,
            };
            let (place, name) = (other.place.clone(), other.name.clone());
            let uid = other.object.uid.clone();
            self.remove(&mut survey, Action::DeleteOther { place, name, uid }, why);
        }
        for (name, namespace) in &self.state.namespaces {
            let why = format!("made for a spec, labelled e2e-run={}", namespace.e2e_run);
            self.delete(&mut survey, Kind::Namespace, name, &namespace.object.uid, why);
        }
        for ToolNamespace { tool, name, uid, own } in &self.tools {
            if *own {
                let why = format!("made by {tool}, which keeps results there");
                self.delete(&mut survey, Kind::Namespace, name, uid, why);
            } else {
                keep(
                    &mut survey,
                    Kind::Namespace,
                    name,
                    format!("{tool} has used it, but may not have made it"),
                );
            }
        }
        survey
    }

    fn object(&self, survey: &mut Survey, kind: Kind, name: &str, object: &Object) {
        let Some(creator) = &object.creator else { return };
        // With a definition all its objects go, so the name must be one of Kubernetes' own tests, too.
        let certain = kind != Kind::CustomResource
            || !object.marks.is_empty()
            || name.ends_with(".example.com");
        let certain = certain && self.made_by_suites.contains(&object.uid);
        if self.is_proof(creator) && certain {
            self.delete(survey, kind, name, &object.uid, made_by(creator));
        } else if creator.ends_with(".test") || is_suite(creator) {
            keep(survey, kind, name, format!("made by {creator}, perhaps for another purpose"));
        }
    }

    fn node(&self, survey: &mut Survey, name: &str, node: &NodeState) {
        let node_name = || name.to_owned();
        for key in node.labels.keys() {
            let owner = node.label_owners.get(key).filter(|owner| self.is_proof(owner));
            let is_standard = key.split('/').next().is_some_and(|domain| {
                domain.ends_with("kubernetes.io") || domain.ends_with("k8s.io")
            });
            let why = match owner {
                _ if is_of_specs(key) => "the key is one of Kubernetes' specs".to_owned(),
                Some(owner) if !is_standard => made_by(owner),
                _ => continue,
            };
            let action = Action::RestoreLabel { node: node_name(), key: key.clone(), value: None };
            self.remove(survey, action, why);
        }
        for taint in node.taints.iter().filter(|taint| is_test_key(&taint.key)) {
            let action = Action::RemoveTaint { node: node_name(), taint: taint.clone() };
            if is_of_specs(&taint.key) {
                self.remove(survey, action, "the key is one of Kubernetes' specs".to_owned());
            } else {
                let why = "the key may be yours; `kubectl taint` removes it".to_owned();
                keep(survey, Kind::NodeTaint, &action.name(), why);
            }
        }
        for (key, owner) in node.resources.iter().filter(|(_, owner)| self.is_proof(owner)) {
            let action = Action::RemoveResource { node: node_name(), key: key.clone() };
            self.remove(survey, action, made_by(owner));
        }
        if let Some(owner) = node.unschedulable_owner.as_ref().filter(|owner| self.is_proof(owner))
            && node.unschedulable
        {
            self.remove(survey, Action::Uncordon { node: node_name() }, made_by(owner));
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

/// Suites that may still be running. Those of Multibeam mark what they make, and reserve their cluster.
fn recent(namespaces: &[Namespace], now: Timestamp) -> Vec<String> {
    let mut newest: BTreeMap<&str, (Timestamp, &str)> = BTreeMap::new();
    for Namespace { metadata, .. } in namespaces {
        let run = metadata.labels.as_ref().and_then(|labels| labels.get(E2E_RUN));
        let (Some(run), Some(made), Some(name)) =
            (run, &metadata.creation_timestamp, &metadata.name)
        else {
            continue;
        };
        // One that is stuck in its deletion shows nothing.
        if metadata.deletion_timestamp.is_none() && named(metadata).1.marks.is_empty() {
            let newest = newest.entry(run).or_insert((made.0, name));
            *newest = (*newest).max((made.0, name));
        }
    }
    let recent = newest.into_values().filter_map(|(made, name)| {
        let age = now.duration_since(made);
        let seconds = age.as_secs().max(0);
        (age < RECENT).then(|| format!("a suite that made the namespace {name} {seconds} s ago"))
    });
    recent.collect()
}

fn keep(survey: &mut Survey, kind: Kind, name: &str, why: String) {
    survey.kept.push(Entry { kind, name: name.to_owned(), why });
}

fn made_by(creator: &str) -> String {
    format!("made by {creator}")
}

/// Whether an administrator has created an object, so that runs can use it.
fn is_prepared(object: &Object) -> bool {
    object.creator.as_deref().is_some_and(|creator| creator.starts_with("kubectl"))
}

/// Whether a role is for a program in this namespace: Sonobuoy uses a label, and Hydrophone the role's name.
fn is_for(role: &Other, namespace: &str) -> bool {
    let in_name = role.name.rsplit_once(':').map(|(_, end)| end);
    role.labels.get("namespace").map(String::as_str).or(in_name) == Some(namespace)
}

/// Whether only Kubernetes' own specs use a key: their domains belong to nobody else.
fn is_of_specs(key: &str) -> bool {
    let Some((domain, name)) = key.split_once('/') else { return false };
    name.starts_with("e2e-")
        && (domain == "kubernetes.io"
            || domain == "example.com"
            || domain.ends_with(".example.com"))
}
