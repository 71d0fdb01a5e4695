//! Decides what to remove after a suite process was killed, by comparing the cluster with its baseline: its state at
//! the start of the run. No clock, no I/O.
//!
//! Each suite process has a unique *mark* in its field manager name, which shows who wrote an object or field.

use std::collections::{BTreeMap, BTreeSet};

use super::action::{Action, CleanupStep, LeftoverEvidence, LeftoverKind};
use super::owner::is_test_binary;
use super::state::{Baseline, NodeState, ObjectOrigin, Snapshot};
use super::upstream::{has_e2e_key_prefix, is_key_added_by_spec, is_uuid};
use crate::leftovers::mark::SuiteMark;

/// The suite processes whose leftovers a clean-up removes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CleanupScope {
    /// Marks of the processes that are known to be dead.
    pub dead: BTreeSet<SuiteMark>,
    /// `e2e-run` ids that are known to belong to dead processes, for example from a report.
    pub dead_e2e_runs: BTreeSet<String>,
    /// The subset of `dead` whose suite still has other processes running in this cluster. The running processes may
    /// still need suite-wide objects that a dead one set up, so objects created before its last spec's namespace are
    /// kept.
    pub shared: BTreeSet<SuiteMark>,
    /// Whether no suite process of the run is running in this cluster, so that all leftovers of the run can be removed.
    pub alone: bool,
}

impl CleanupScope {
    /// Whether a process certainly runs no more. The lock does not prove that for another run: `multibeam ginkgo` runs
    /// beside its holder.
    fn has_ended(&self, mark: &SuiteMark) -> bool {
        self.dead.contains(mark) || self.alone && self.is_own(mark)
    }

    fn is_own(&self, mark: &SuiteMark) -> bool {
        self.dead.iter().any(|dead| dead.is_of_same_run(mark))
    }
}

/// A new object or node change that is reported but not removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptObject {
    /// The kind of object or node property.
    pub kind: LeftoverKind,
    /// The name of the object, or the node and the key.
    pub name: String,
    /// Why it is left alone.
    pub why: String,
}

/// The steps of a clean-up, and the objects that it keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The steps, in execution order. Webhooks and APIServices come first, because they can block the deletion of
    /// namespaces once their backend is down.
    pub steps: Vec<CleanupStep>,
    /// New objects that may not belong to the suite.
    pub kept: Vec<KeptObject>,
}

/// Plans how to get from the state `now` back to `baseline`, within `scope`.
///
/// Objects that a dead process certainly created are removed even if they are in the baseline, because a replacement
/// worker takes its baseline in the middle of the run. This cannot affect another run's objects, since marks contain
/// the run's id.
pub fn plan(baseline: &Baseline, now: &Snapshot, scope: &CleanupScope) -> Plan {
    let before = baseline.state();
    // Changes without a mark may be those of another run that has started a spec since the baseline.
    let has_company = now.namespaces.iter().any(|(name, namespace)| {
        !before.namespaces.contains_key(name)
            && namespace.object.creator_mark().is_some_and(|mark| !scope.is_own(&mark))
    });
    let scope = &CleanupScope { alone: scope.alone && !has_company, ..scope.clone() };
    let mut plan = Plan::default();
    let kinds = [
        (LeftoverKind::ValidatingWebhook, &before.validating_webhooks, &now.validating_webhooks),
        (LeftoverKind::MutatingWebhook, &before.mutating_webhooks, &now.mutating_webhooks),
        (LeftoverKind::ApiService, &before.api_services, &now.api_services),
        (LeftoverKind::CustomResource, &before.custom_resources, &now.custom_resources),
    ];
    for (kind, before, now) in kinds {
        plan.plan_objects(kind, before, now, scope);
    }
    for (name, node) in &now.nodes {
        // A node that joined later has no state to go back to.
        if let Some(before) = before.nodes.get(name).filter(|before| before.uid == node.uid) {
            plan.plan_node(name, before, node, scope);
        }
    }
    plan.plan_namespaces(before, now, scope);
    plan
}

/// The decision about a new object or node change.
enum CleanupDecision {
    Remove(LeftoverEvidence),
    /// The object may belong to a running process.
    MaybeInUse,
    UnknownCreator,
}

/// Decides whether to remove an object or field, from the marks of the processes that wrote it. `has_spec_name` means
/// that its name or key is one that only Kubernetes' specs use.
fn decide_by_marks<'a>(
    marks: impl IntoIterator<Item = &'a SuiteMark>,
    has_spec_name: bool,
    scope: &CleanupScope,
) -> CleanupDecision {
    let marks: Vec<&SuiteMark> = marks.into_iter().collect();
    let all_dead = marks.iter().all(|mark| scope.dead.contains(*mark));
    match marks.first() {
        // All writers must be dead, because a writer that is still running may be using the object.
        Some(mark) if all_dead => {
            CleanupDecision::Remove(LeftoverEvidence::MadeBy((*mark).clone()))
        }
        Some(_) if !marks.iter().all(|mark| scope.has_ended(mark)) => CleanupDecision::MaybeInUse,
        None if !scope.alone || !has_spec_name => CleanupDecision::UnknownCreator,
        _ => CleanupDecision::Remove(LeftoverEvidence::NewAndAlone),
    }
}

impl Plan {
    fn add_step(&mut self, action: Action, why: LeftoverEvidence) {
        self.steps.push(CleanupStep { action, why });
    }

    fn keep(&mut self, kind: LeftoverKind, name: &str, owner: Option<&str>) {
        let owner = owner.unwrap_or("an unknown client");
        let why = format!("new since the run started, but created by {owner}");
        self.kept.push(KeptObject { kind, name: name.to_owned(), why });
    }

    fn plan_objects(
        &mut self,
        kind: LeftoverKind,
        before: &BTreeMap<String, ObjectOrigin>,
        now: &BTreeMap<String, ObjectOrigin>,
        scope: &CleanupScope,
    ) {
        for (name, object) in now {
            let is_in_baseline = before.get(name).is_some_and(|old| old.uid == object.uid);
            if is_in_baseline && !object.is_left_by_dead_process(scope) {
                continue;
            }
            let marks =
                if object.creator_mark().is_some() { &object.marks } else { &BTreeSet::new() };
            match decide_by_marks(marks, false, scope) {
                CleanupDecision::Remove(why) => {
                    let action =
                        Action::Delete { kind, name: name.clone(), uid: object.uid.clone() };
                    self.add_step(action, why);
                }
                CleanupDecision::MaybeInUse => {}
                CleanupDecision::UnknownCreator => self.keep(kind, name, object.creator.as_deref()),
            }
        }
    }

    fn plan_namespaces(&mut self, before: &Snapshot, now: &Snapshot, scope: &CleanupScope) {
        // Each process has one `e2e-run` id. So one marked namespace reveals the creator of all namespaces with that
        // id.
        let mut dead_ids: BTreeSet<&str> = scope.dead_e2e_runs.iter().map(String::as_str).collect();
        let mut running_ids: BTreeSet<&str> = BTreeSet::new();
        for namespace in now.namespaces.values() {
            for mark in &namespace.object.marks {
                if !scope.dead.contains(mark) {
                    running_ids.insert(&namespace.e2e_run);
                } else if namespace.object.creator_mark().is_some() {
                    dead_ids.insert(&namespace.e2e_run);
                }
            }
        }
        for (name, namespace) in &now.namespaces {
            let object = &namespace.object;
            let id = namespace.e2e_run.as_str();
            let old = before.namespaces.get(name);
            // A namespace that is in the baseline needs stronger evidence than its `e2e-run` label, which a user may
            // have copied.
            if old.is_some_and(|old| old.object.uid == object.uid)
                && !object.is_left_by_dead_process(scope)
            {
                continue;
            }
            let is_created_by_test_binary = object.creator.as_deref().is_some_and(is_test_binary);
            if running_ids.contains(id) && !scope.alone {
                continue;
            }
            let evidence = match object.creator_mark() {
                Some(mark) if scope.dead.contains(&mark) => LeftoverEvidence::MadeBy(mark),
                Some(mark) if scope.has_ended(&mark) => LeftoverEvidence::NewAndAlone,
                None if is_created_by_test_binary && is_uuid(id) && dead_ids.contains(id) => {
                    LeftoverEvidence::E2eRun(id.to_owned())
                }
                _ => {
                    self.keep(LeftoverKind::Namespace, name, object.creator.as_deref());
                    continue;
                }
            };
            let name = name.clone();
            let uid = object.uid.clone();
            self.add_step(Action::Delete { kind: LeftoverKind::Namespace, name, uid }, evidence);
        }
    }

    fn plan_node(&mut self, name: &str, before: &NodeState, now: &NodeState, scope: &CleanupScope) {
        for (key, value) in &now.labels {
            let owner = now.label_owners.get(key).map(String::as_str);
            let is_in_baseline = before.labels.get(key) == Some(value);
            // A label with its baseline value is a leftover only if the dead process already owned it in the baseline.
            // If the owner has changed since, the process merely restored the original value.
            let is_leftover = is_dead_process(owner, scope)
                && before.label_owners.get(key) == now.label_owners.get(key);
            if is_in_baseline && !is_leftover {
                continue;
            }
            let value = if is_in_baseline { None } else { before.labels.get(key).cloned() };
            let action = Action::RestoreLabel { node: name.to_owned(), key: key.clone(), value };
            match decide_by_owner(owner, is_key_added_by_spec(key, owner), scope) {
                CleanupDecision::Remove(why) => self.add_step(action, why),
                // Report a kept label only if a spec may have set it. Cluster components relabel nodes all the time.
                CleanupDecision::UnknownCreator
                    if has_e2e_key_prefix(key) || owner.is_some_and(may_be_spec_client) =>
                {
                    self.keep(LeftoverKind::NodeLabel, &action.name(), owner);
                }
                CleanupDecision::UnknownCreator | CleanupDecision::MaybeInUse => {}
            }
        }
        let taints_owner = now.taints_owner.as_deref();
        for taint in now.taints.iter().filter(|taint| !is_controller_taint(&taint.key)) {
            // All taints of a node are one field, so the owner is merely the last writer of the list. Therefore only
            // taints with the keys of specs are removed. Left in place, they would keep every suite from starting.
            let has_spec_name = is_key_added_by_spec(&taint.key, taints_owner);
            let is_in_baseline = before.taints.contains(taint);
            if is_in_baseline && !(has_spec_name && is_dead_process(taints_owner, scope)) {
                continue;
            }
            let action = Action::RemoveTaint { node: name.to_owned(), taint: taint.clone() };
            if !has_spec_name {
                // Unless this process is alone, the taint may belong to a running one.
                if scope.alone {
                    self.keep(LeftoverKind::NodeTaint, &action.name(), None);
                }
                continue;
            }
            match decide_by_owner(taints_owner, true, scope) {
                CleanupDecision::Remove(why) => self.add_step(action, why),
                CleanupDecision::MaybeInUse => {}
                CleanupDecision::UnknownCreator => {
                    self.keep(LeftoverKind::NodeTaint, &action.name(), taints_owner)
                }
            }
        }
        for (key, owner) in &now.resources {
            // Skip extended resources whose owner has no mark, because they may predate the run.
            let Some(mark) = SuiteMark::from_field_manager(owner) else { continue };
            if let CleanupDecision::Remove(why) = decide_by_marks([&mark], false, scope) {
                self.add_step(
                    Action::RemoveResource { node: name.to_owned(), key: key.clone() },
                    why,
                );
            }
        }
        let owner = now.unschedulable_owner.as_deref();
        let is_leftover =
            is_dead_process(owner, scope) && before.unschedulable_owner == now.unschedulable_owner;
        if now.unschedulable && (!before.unschedulable || is_leftover) {
            match decide_by_owner(owner, false, scope) {
                CleanupDecision::Remove(why) => {
                    self.add_step(Action::Uncordon { node: name.to_owned() }, why)
                }
                CleanupDecision::MaybeInUse => {}
                CleanupDecision::UnknownCreator => self.keep(LeftoverKind::NodeCordon, name, owner),
            }
        }
    }
}

impl ObjectOrigin {
    /// The marked process that created the object.
    fn creator_mark(&self) -> Option<SuiteMark> {
        self.creator.as_deref().and_then(SuiteMark::from_field_manager)
    }

    /// Whether a dead process certainly created the object, and no running process has written to it.
    fn is_left_by_dead_process(&self, scope: &CleanupScope) -> bool {
        self.made_by_marked && self.marks.iter().all(|mark| scope.dead.contains(mark))
    }
}

/// Whether a dead process was the last to set a field.
fn is_dead_process(owner: Option<&str>, scope: &CleanupScope) -> bool {
    owner.and_then(SuiteMark::from_field_manager).is_some_and(|mark| scope.dead.contains(&mark))
}

fn decide_by_owner(
    owner: Option<&str>,
    has_spec_name: bool,
    scope: &CleanupScope,
) -> CleanupDecision {
    decide_by_marks(&owner.and_then(SuiteMark::from_field_manager), has_spec_name, scope)
}

/// Whether a spec may have written through this field manager: a test binary, or kubectl, which some specs run.
fn may_be_spec_client(manager: &str) -> bool {
    is_test_binary(manager) || manager.starts_with("kubectl")
}

/// Whether Kubernetes' controllers add and remove this taint automatically, as they do for a cordoned or unready node.
pub(crate) fn is_controller_taint(key: &str) -> bool {
    key.starts_with("node.kubernetes.io/") || key.starts_with("node.cloudprovider.kubernetes.io/")
}

#[cfg(test)]
mod tests;
