//! Resolves the `clusters` of a run file's target, and checks them for duplicates.

use std::collections::BTreeMap;
use std::fmt;

use multibeam_document::diagnostic::Code;
use multibeam_document::render::quote;
use multibeam_document::yaml::Span;

use super::ResolveState;
use super::expand::TemplateExpander;
use crate::bounds::MAX_CLUSTERS;
use crate::mention::MentionedResource;
use crate::name::{RUN_OR_CLUSTER_NAME_RULE, is_run_or_cluster_name};
use crate::settings::cluster::{
    AUTO_PROCESSES, Cluster, DEFAULT_PROCESSES, DEFAULT_WORKERS, RawCluster,
};
use crate::settings::run::RawRun;
use crate::settings::target::RawTarget;
use crate::template::{MatrixRow, Template};

/// A kubeconfig and a context, as written.
type KubeconfigAndContext = (String, Option<String>);

/// Maps the run's cluster names to clusters. A cluster can be in several targets, but must have the same name in all of
/// them, because workers and the scheduling of serial specs both identify a cluster by its name.
#[derive(Default)]
pub(super) struct ClusterNameRegistry {
    by_name: BTreeMap<String, RegisteredCluster>,
    by_access: BTreeMap<KubeconfigAndContext, (String, Span)>,
}

/// The cluster that a name stands for, and where the name was written first.
struct RegisteredCluster {
    access: Option<KubeconfigAndContext>,
    capacity: WorkerCapacity,
    span: Span,
}

/// How many workers a cluster has, and how many processes each of them has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct WorkerCapacity {
    workers: u32,
    processes: u32,
}

/// The clusters of a target for one row of its matrix.
pub(super) fn resolve(
    raw: &RawRun,
    target: &RawTarget,
    row: &MatrixRow,
    state: &mut ResolveState,
    expander: &mut TemplateExpander<'_, '_>,
) -> Vec<Cluster> {
    let mut clusters: Vec<Cluster> = Vec::new();
    let mut names_in_target: BTreeMap<String, Span> = BTreeMap::new();
    for entry in &target.clusters {
        check_row_independent(entry, expander);
        let capacity = worker_capacity(raw, target, entry);
        for index in 1..=entry.count {
            let Some(template) = &entry.name else { continue };
            let name = expander.expand(template, row, index);
            if !is_run_or_cluster_name(&name) {
                let message = format!("a cluster cannot be named {}", quote(&name));
                expander.error_once(
                    Code::BadName,
                    template.span,
                    message,
                    Some(RUN_OR_CLUSTER_NAME_RULE.to_owned()),
                );
                continue;
            }
            let mut path = |value: &Option<Template>, key: &str| {
                let value = value.as_ref()?;
                let text = expander.expand(value, row, index);
                if text.trim().is_empty() {
                    let hint = "remove the key, or give it a value".to_owned();
                    expander.error_once(
                        Code::BadValue,
                        value.span,
                        format!("{key} is empty"),
                        Some(hint),
                    );
                }
                Some(text)
            };
            let kubeconfig = path(&entry.kubeconfig, "kubeconfig");
            let context = path(&entry.context, "context");
            if let Some(first) = names_in_target.get(&name) {
                let message = format!("the target has two clusters named {}", quote(&name));
                let hint = if first.start == template.span.start {
                    "put ${cluster.index} into the name".to_owned()
                } else {
                    format!("the other one is on line {}", first.start.line)
                };
                expander.error_once(Code::Duplicate, template.span, message, Some(hint));
                continue;
            }
            names_in_target.insert(name.clone(), template.span);
            let is_kubeconfig_valid = entry.kubeconfig.is_some() || !entry.has_kubeconfig_key;
            if is_kubeconfig_valid {
                let access = kubeconfig.clone().map(|path| (path, context.clone()));
                let is_new_name = state
                    .cluster_names
                    .register(&name, template, entry, access, capacity, expander);
                if is_new_name
                    && let Some(path) = &kubeconfig
                    && let Some(template) = &entry.kubeconfig
                {
                    let cluster = name.clone();
                    let path = path.clone();
                    let resource =
                        MentionedResource::Kubeconfig { cluster, path, context: context.clone() };
                    let context = entry.context.as_ref().map(|context| context.span);
                    state.mentions.add_with_context(resource, template.span, context);
                }
            }
            let WorkerCapacity { workers, processes } = capacity;
            clusters.push(Cluster { name, kubeconfig, context, workers, processes });
        }
    }
    if clusters.len() > MAX_CLUSTERS {
        let message = format!("the target has more than {MAX_CLUSTERS} clusters");
        expander.error_once(Code::TooLarge, target.span, message, None);
    }
    clusters
}

/// The workers and processes for each cluster of an entry. The most specific setting applies.
fn worker_capacity(raw: &RawRun, target: &RawTarget, entry: &RawCluster) -> WorkerCapacity {
    let pick =
        |from_cluster: Option<u32>,
         from_target: Option<u32>,
         from_run: Option<u32>,
         default: u32| { from_cluster.or(from_target).or(from_run).unwrap_or(default) };
    WorkerCapacity {
        workers: pick(entry.workers, target.workers, raw.workers, DEFAULT_WORKERS),
        processes: pick(entry.processes, target.processes, raw.processes, DEFAULT_PROCESSES),
    }
}

/// Runs the checks that do not depend on the matrix row.
fn check_row_independent(entry: &RawCluster, expander: &mut TemplateExpander<'_, '_>) {
    if let Some(context) = &entry.context
        && !entry.has_kubeconfig_key
    {
        let message = "context without kubeconfig".to_owned();
        let hint = "say which kubeconfig has the context, or remove it".to_owned();
        expander.error_once(Code::MissingKey, context.span, message, Some(hint));
    }
    if let Some(name) = entry.name.as_ref().filter(|t| entry.count > 1 && !t.has_cluster_index()) {
        let message = "with count, each cluster needs a different name".to_owned();
        let hint = "put ${cluster.index} into the name".to_owned();
        expander.error_once(Code::Duplicate, name.span, message, Some(hint));
    }
}

impl ClusterNameRegistry {
    /// Records which cluster a name stands for. Reports an error if the cluster already has another name, or if the
    /// name is already used with a different kubeconfig, context, or capacity. Returns `true` only for the first valid
    /// use of the name.
    fn register(
        &mut self,
        name: &str,
        template: &Template,
        entry: &RawCluster,
        access: Option<KubeconfigAndContext>,
        capacity: WorkerCapacity,
        expander: &mut TemplateExpander<'_, '_>,
    ) -> bool {
        if let Some(access) = &access {
            let span = entry.kubeconfig.as_ref().map_or(template.span, |t| t.span);
            match self.by_access.get(access) {
                Some((other, first_span)) if other != name => {
                    let message = format!(
                        "{} and {} are the same cluster: same kubeconfig and context",
                        quote(other),
                        quote(name)
                    );
                    let hint = if first_span.start == template.span.start {
                        "put ${cluster.index} or ${matrix.AXIS} into the kubeconfig or context"
                            .to_owned()
                    } else {
                        format!("the other one is on line {}", first_span.start.line)
                    };
                    expander.error_once(Code::Duplicate, span, message, Some(hint));
                    return false;
                }
                Some(_) => {}
                None => {
                    self.by_access.insert(access.clone(), (name.to_owned(), template.span));
                }
            }
        }
        let Some(RegisteredCluster { access: other, capacity: other_capacity, span: first_span }) =
            self.by_name.get(name)
        else {
            self.by_name.insert(
                name.to_owned(),
                RegisteredCluster { access, capacity, span: template.span },
            );
            return true;
        };
        let is_same_entry = first_span.start == template.span.start;
        let line = first_span.start.line;
        let (message, hint) = if *other != access {
            let message = format!("two different clusters are named {}", quote(name));
            let hint = if is_same_entry {
                "put the axis that the kubeconfig depends on into the name".to_owned()
            } else {
                format!("line {line} has a different kubeconfig or context; use another name here")
            };
            (message, hint)
        } else if *other_capacity != capacity {
            let message = format!(
                "the cluster {} has {capacity} here, but {other_capacity} on line {line}",
                quote(name)
            );
            (message, "it is the same cluster, so give it the same size everywhere".to_owned())
        } else {
            return false;
        };
        expander.error_once(Code::Duplicate, template.span, message, Some(hint));
        false
    }
}

impl fmt::Display for WorkerCapacity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |number: u32, noun| multibeam_text::count(number as usize, noun);
        let processes = match self.processes {
            AUTO_PROCESSES => "processes: auto".to_owned(),
            number => count(number, "process"),
        };
        write!(f, "{} with {processes}", count(self.workers, "worker"))
    }
}
