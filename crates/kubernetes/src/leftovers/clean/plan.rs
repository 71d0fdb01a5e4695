//! Decides which objects of a cluster earlier runs have left behind, for `multibeam clean`. No clock, no I/O.
//!
//! A *mark* is the unique id that Multibeam puts into the field manager name of each suite process.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Namespace;
use multibeam_text::with_hint;

use super::tool::{Tool, ToolNamespace, is_multibeam_run_object, role_belongs_to};
use super::{Leftover, LeftoverScan};
use crate::leftovers::cleanup::other_kinds::DiscoveredObject;
use crate::leftovers::cleanup::{
    Action, CleanupEntry, CleanupStep, ClusterScopedObjects, E2E_RUN_LABEL, LeftoverEvidence,
    LeftoverKind, NodeState, ObjectOrigin, Snapshot, is_e2e_suite_manager, is_key_added_by_spec,
    is_spec_namespace, is_test_binary, name_and_origin,
};
use crate::leftovers::mark::SuiteMark;

/// Namespaces that are never removed, whatever their labels say.
const PROTECTED_NAMESPACES: [&str; 4] =
    ["default", "kube-node-lease", "kube-public", "kube-system"];

/// A suite is assumed to have ended if its newest namespace is older than this. Suites create a namespace for each
/// spec, and few specs take longer.
const ACTIVE_SUITE_WINDOW: SignedDuration = SignedDuration::from_mins(60);

/// A namespace that is terminating for longer than this is probably stuck.
const DELETION_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

/// The objects of a cluster, with what is known about their origin.
#[derive(Debug, Default)]
pub(super) struct Inventory {
    /// The suites' namespaces, and the nodes, webhook configurations, APIServices, and CRDs.
    state: Snapshot,
    /// Objects of the kinds that `state` does not cover.
    others: Vec<DiscoveredObject>,
    /// Namespaces used by Sonobuoy, Hydrophone, or Multibeam.
    tools: Vec<ToolNamespace>,
    /// Creation times, by UID.
    created_at: BTreeMap<String, Timestamp>,
    /// For each UID, a field manager that is neither a suite nor a controller.
    other_writers: BTreeMap<String, String>,
    /// The UIDs of the namespaces that were certainly created for specs.
    spec_namespaces: BTreeSet<String>,
    /// The UIDs of the namespaces that recently started terminating.
    terminating: BTreeSet<String>,
    /// Whether a field manager named `e2e.test` counts as Kubernetes' suite even without a mark.
    trusts_binary_name: bool,
    /// Suites that may still be running.
    active_suites: Vec<String>,
    now: Timestamp,
}

/// Whether to remove a possible leftover, with the reason.
enum RemovalDecision {
    Remove(String),
    Keep(String),
}

impl Inventory {
    pub(super) fn new(
        lists: ClusterScopedObjects,
        others: Vec<DiscoveredObject>,
        trusts_binary_name: bool,
    ) -> Self {
        let mut created_at = lists.creation_times();
        created_at.extend(
            others
                .iter()
                .filter_map(|other| Some((other.origin.uid.clone(), other.created_at.as_ref()?.0))),
        );
        let other_writers = lists.third_party_writers();
        let namespaces = || lists.namespaces.iter().filter(|namespace| !is_protected(namespace));
        let tools = namespaces().map(|namespace| ToolNamespace::new(&namespace.metadata, &others));
        let tools = tools.flatten().collect();
        let spec_namespaces =
            || namespaces().filter(|namespace| is_spec_namespace(&namespace.metadata));
        let now = lists.read_at.as_ref().map(|time| time.0).unwrap_or_default();
        let active_suites = possibly_active_suites(spec_namespaces(), now);
        let spec_namespaces =
            spec_namespaces().filter_map(|namespace| namespace.metadata.uid.clone()).collect();
        let terminating = lists.namespaces.iter().filter_map(|Namespace { metadata, .. }| {
            let since = metadata.deletion_timestamp.as_ref()?.0;
            if now.duration_since(since) < DELETION_TIMEOUT { metadata.uid.clone() } else { None }
        });
        let terminating = terminating.collect();
        let state = Snapshot::from_lists(lists);
        Self {
            tools,
            others,
            created_at,
            other_writers,
            spec_namespaces,
            terminating,
            trusts_binary_name,
            active_suites,
            now,
            state,
        }
    }

    /// The tools whose pods may indicate an active run, each with its namespace.
    pub(super) fn tool_namespaces(&self) -> impl Iterator<Item = (Tool, &str)> {
        // Skip namespaces that Multibeam uses but did not create. The cluster's run lock shows whether a run is active
        // there.
        let tools = self
            .tools
            .iter()
            .filter(|namespace| namespace.is_created_by_tool || namespace.tool != Tool::Multibeam);
        tools.map(|namespace| (namespace.tool, namespace.name.as_str()))
    }

    /// Sorts the objects into leftovers to remove and objects to keep. The namespaces `with_results` are kept, with
    /// the roles that identify them.
    pub(super) fn classify(&self, with_results: &[&str]) -> LeftoverScan {
        let mut scan = LeftoverScan {
            now: self.now,
            busy: self.active_suites.clone(),
            ..LeftoverScan::default()
        };
        let kinds = [
            (LeftoverKind::ValidatingWebhook, &self.state.validating_webhooks),
            (LeftoverKind::MutatingWebhook, &self.state.mutating_webhooks),
            (LeftoverKind::ApiService, &self.state.api_services),
            (LeftoverKind::CustomResource, &self.state.custom_resources),
        ];
        for (kind, objects) in kinds {
            for (name, object) in objects {
                self.plan_object(&mut scan, kind, name, object);
            }
        }
        for (name, node) in &self.state.nodes {
            self.plan_node(&mut scan, name, node);
        }
        let has_results = |role| with_results.iter().any(|name| role_belongs_to(role, name));
        for other in self.others.iter().filter(|other| !has_results(other)) {
            let collection = other.collection.clone();
            let name = other.name.clone();
            let action =
                Action::DeleteOther { place: collection, name, uid: other.origin.uid.clone() };
            self.record_decision(&mut scan, action, self.decide_for_other_kind(other));
        }
        for (name, namespace) in &self.state.namespaces {
            let uid = &namespace.object.uid;
            let id = &namespace.e2e_run;
            if self.spec_namespaces.contains(uid) {
                let reason = format!("created for a spec, labelled e2e-run={id}");
                self.plan_deletion(&mut scan, LeftoverKind::Namespace, name, uid, reason);
            } else {
                let reason = format!("labelled e2e-run={id}, but not as Kubernetes' suite does it");
                record_kept(&mut scan, LeftoverKind::Namespace, name, reason);
            }
        }
        for ToolNamespace { tool, name, uid, is_created_by_tool } in &self.tools {
            if *is_created_by_tool && with_results.contains(&&**name) {
                let reason = with_hint(
                    format!("{tool} keeps results there"),
                    "retrieve them, and add --by-name",
                );
                record_kept(&mut scan, LeftoverKind::Namespace, name, reason);
            } else if *is_created_by_tool {
                let reason = format!("created by {tool}");
                self.plan_deletion(&mut scan, LeftoverKind::Namespace, name, uid, reason);
            } else {
                let reason = format!("{tool} has used it, but may not have created it");
                record_kept(&mut scan, LeftoverKind::Namespace, name, reason);
            }
        }
        scan
    }

    fn plan_object(
        &self,
        scan: &mut LeftoverScan,
        kind: LeftoverKind,
        name: &str,
        object: &ObjectOrigin,
    ) {
        // Deleting a CRD deletes all its objects, so be stricter: a CRD without a mark is removed only if it is in an
        // `example.com` group, like the CRDs of Kubernetes' tests.
        let may_be_users_crd = kind == LeftoverKind::CustomResource
            && object.marks.is_empty()
            && !name.ends_with(".example.com");
        let decision = match self.decide_by_creator(object, self.other_writers.get(&object.uid)) {
            Some(RemovalDecision::Remove(reason)) if may_be_users_crd => {
                Some(RemovalDecision::Keep(with_purpose_caveat(&reason)))
            }
            decision => decision,
        };
        let action = Action::Delete { kind, name: name.to_owned(), uid: object.uid.clone() };
        self.record_decision(scan, action, decision);
    }

    /// Decides whether to remove an object from `others`. Returns `None` if it does not look like a leftover.
    fn decide_for_other_kind(&self, other: &DiscoveredObject) -> Option<RemovalDecision> {
        let creator = other.origin.creator.as_deref();
        let Some(tool) = Tool::from_object(other) else {
            let decision = self.decide_by_creator(&other.origin, other.third_party_writer.as_ref());
            return if other.has_kubelet { None } else { decision };
        };
        let belongs_to_tool = match tool {
            Tool::Multibeam => is_multibeam_run_object(&other.labels, &other.origin),
            _ => {
                creator.and_then(Tool::from_creator) == Some(tool)
                    || self.tools.iter().any(|namespace| {
                        namespace.is_created_by_tool && role_belongs_to(other, &namespace.name)
                    })
            }
        };
        Some(if belongs_to_tool {
            RemovalDecision::Remove(format!("belongs to {tool}"))
        } else {
            RemovalDecision::Keep(format!("has labels of {tool}, which may not have created it"))
        })
    }

    /// Decides whether to remove an object, or returns `None` unless a test binary created it. The object is kept if
    /// another client has also written to it.
    fn decide_by_creator(
        &self,
        object: &ObjectOrigin,
        other_writer: Option<&String>,
    ) -> Option<RemovalDecision> {
        let creator = object.creator.as_deref().filter(|creator| is_test_binary(creator))?;
        Some(match (self.decide_by_client(creator), other_writer) {
            (RemovalDecision::Remove(reason), Some(other)) => {
                RemovalDecision::Keep(format!("{reason}, but {other} has written to it too"))
            }
            (decision, _) => decision,
        })
    }

    /// Decides whether to undo a change that the test binary with the field manager name `client` made.
    fn decide_by_client(&self, client: &str) -> RemovalDecision {
        let reason = format!("made by {client}");
        if self.is_kubernetes_suite(client) {
            RemovalDecision::Remove(reason)
        } else {
            RemovalDecision::Keep(with_purpose_caveat(&reason))
        }
    }

    fn plan_node(&self, scan: &mut LeftoverScan, name: &str, node: &NodeState) {
        let node_name = || name.to_owned();
        let by_owner = |owner: Option<&str>| {
            owner.filter(|owner| is_test_binary(owner)).map(|owner| self.decide_by_client(owner))
        };
        for key in node.labels.keys() {
            let owner = node.label_owners.get(key).map(String::as_str);
            // Never remove a standard Kubernetes label merely because a suite wrote it last. The suite may only have
            // changed its value, and the node needs the label.
            let is_standard = key.split('/').next().is_some_and(|domain| {
                domain.ends_with("kubernetes.io") || domain.ends_with("k8s.io")
            });
            let decision = match (decide_by_key(key, owner), by_owner(owner)) {
                (Some(RemovalDecision::Keep(_)) | None, Some(by_owner)) if !is_standard => {
                    Some(by_owner)
                }
                (by_key, _) => by_key,
            };
            let action = Action::RestoreLabel { node: node_name(), key: key.clone(), value: None };
            self.record_decision(scan, action, decision);
        }
        for taint in &node.taints {
            let action = Action::RemoveTaint { node: node_name(), taint: taint.clone() };
            self.record_decision(
                scan,
                action,
                decide_by_key(&taint.key, node.taints_owner.as_deref()),
            );
        }
        for (key, owner) in &node.resources {
            let action = Action::RemoveResource { node: node_name(), key: key.clone() };
            self.record_decision(scan, action, by_owner(Some(owner)));
        }
        let owner = if node.unschedulable { node.unschedulable_owner.as_deref() } else { None };
        self.record_decision(scan, Action::Uncordon { node: node_name() }, by_owner(owner));
    }

    fn record_decision(
        &self,
        scan: &mut LeftoverScan,
        action: Action,
        decision: Option<RemovalDecision>,
    ) {
        match decision {
            Some(RemovalDecision::Remove(reason)) => self.plan_removal(scan, action, reason),
            Some(RemovalDecision::Keep(reason)) => {
                record_kept(scan, action.kind(), &action.name(), reason)
            }
            None => {}
        }
    }

    /// Whether a field manager counts as Kubernetes' suite. A mark proves that it is. The name `e2e.test` counts only
    /// with `trusts_binary_name`, because the test binary of any Go package called `e2e` has that name.
    fn is_kubernetes_suite(&self, client: &str) -> bool {
        SuiteMark::from_field_manager(client).is_some()
            || (self.trusts_binary_name && is_e2e_suite_manager(client))
    }

    fn plan_deletion(
        &self,
        scan: &mut LeftoverScan,
        kind: LeftoverKind,
        name: &str,
        uid: &str,
        reason: String,
    ) {
        let action = Action::Delete { kind, name: name.to_owned(), uid: uid.to_owned() };
        self.plan_removal(scan, action, reason);
    }

    fn plan_removal(&self, scan: &mut LeftoverScan, action: Action, reason: String) {
        let created = match &action {
            Action::Delete { uid, .. } | Action::DeleteOther { uid, .. } => {
                self.created_at.get(uid)
            }
            _ => None,
        };
        let is_terminating =
            matches!(&action, Action::Delete { uid, .. } if self.terminating.contains(uid));
        let step = CleanupStep { action, why: LeftoverEvidence::Leftover(reason) };
        scan.leftovers.push(Leftover { made: created.copied(), is_terminating, step });
    }
}

/// Describes the suites that may still be running. Omits suites that Multibeam started, because their Leases
/// already show whether those are running.
fn possibly_active_suites<'a>(
    namespaces: impl Iterator<Item = &'a Namespace>,
    now: Timestamp,
) -> Vec<String> {
    let mut newest: BTreeMap<&str, (Timestamp, &str)> = BTreeMap::new();
    for Namespace { metadata, .. } in namespaces {
        let run = metadata.labels.as_ref().and_then(|labels| labels.get(E2E_RUN_LABEL));
        let (Some(run), Some(created), Some(name)) =
            (run, &metadata.creation_timestamp, &metadata.name)
        else {
            continue;
        };
        // A terminating namespace does not indicate a running suite.
        if metadata.deletion_timestamp.is_none() && name_and_origin(metadata).1.marks.is_empty() {
            let newest = newest.entry(run).or_insert((created.0, name));
            *newest = (*newest).max((created.0, name));
        }
    }
    let recent = newest.into_values().filter_map(|(created, name)| {
        let age = now.duration_since(created);
        let seconds = age.as_secs().max(0);
        (age < ACTIVE_SUITE_WINDOW)
            .then(|| format!("a suite that created the namespace {name} {seconds} s ago"))
    });
    recent.collect()
}

fn is_protected(namespace: &Namespace) -> bool {
    namespace.metadata.name.as_deref().is_some_and(|name| PROTECTED_NAMESPACES.contains(&name))
}

fn record_kept(scan: &mut LeftoverScan, kind: LeftoverKind, name: &str, reason: String) {
    scan.kept.push(CleanupEntry { kind, name: name.to_owned(), why: reason });
}

fn with_purpose_caveat(reason: &str) -> String {
    format!("{reason}, perhaps for another purpose")
}

/// Decides about a node's label or taint by its key.
fn decide_by_key(key: &str, owner: Option<&str>) -> Option<RemovalDecision> {
    if is_key_added_by_spec(key, owner) {
        return Some(RemovalDecision::Remove("the key is one of Kubernetes' specs".to_owned()));
    }
    let is_similar = key.rsplit('/').next().is_some_and(|name| name.starts_with("e2e-"));
    is_similar
        .then(|| RemovalDecision::Keep("the key may be yours; kubectl can remove it".to_owned()))
}
