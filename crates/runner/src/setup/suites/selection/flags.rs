//! The table of flags: which key of the run file each stands for, and whether it replaces the file's value or adds to it.

use multibeam_runfile::{AUTO_PROCESSES, Flag, HumanDuration, Patch};
use serde_json::{Value, json};

use super::given::{Given, Registry, SuiteChoice};

/// The value of a flag; null if it is not given.
type GetValue = fn(&Given) -> Value;

#[rustfmt::skip]
const FLAGS: &[(Flag, GetValue)] = &[
    (Flag::replaces("--name", "name"), |given| json!(given.name)),
    (Flag::replaces("--fail-fast", "failFast"), |given| json!(given.fail_fast)),
    (Flag::replaces("--suite", "suite.binary").clearing(&["suite.release", "suite.sha256"]), binary),
    (Flag::replaces("--suite", "suite.release").clearing(&["suite.binary", "suite.sha256"]), release),
    (Flag::replaces("--registry", "suite.registry"), local_registry),
    (Flag::replaces("--registry", "images.mirror").clearing(&["suite.registry"]), mirror),
    (Flag::replaces("--focus", "suite.focus"), |given| unless_empty(json!(given.focus))),
    (Flag::adds_to("--skip", "suite.skip"), |given| unless_empty(json!(given.skip))),
    (Flag::replaces("--label-filter", "suite.labelFilter"), |given| json!(given.label_filter)),
    (Flag::replaces("--spec", "suite.spec").clearing(&["suite.specList"]), |given| unless_empty(json!(given.specs))),
    (Flag::replaces("--spec-list", "suite.specList").clearing(&["suite.spec"]), |given| unless_empty(json!(given.spec_lists))),
    (Flag::adds_to("--skip-list", "suite.skipList"), |given| unless_empty(json!(given.skip_lists))),
    (Flag::replaces("--flake-attempts", "suite.flakeAttempts"), |given| json!(given.flake_attempts)),
    (Flag::replaces("--timeout", "suite.timeout"), |given| json!(given.timeout.map(HumanDuration))),
    (Flag::adds_to("--env", "suite.env"), |given| unless_empty(json!(given.env))),
    (Flag::adds_to("the suite's arguments", "suite.args"), |given| unless_empty(json!(given.args))),
    (Flag::adds_to("--label", "targets[].labels"), |given| unless_empty(json!(given.labels))),
    (PROCESSES, |given| given.processes.map_or(Value::Null, processes)),
    (Flag::adds_to("--plugin", "plugins"), plugins),
    (Flag::replaces("--plugin-timeout", "plugins[].timeout"), |given| json!(given.plugin_timeout.map(HumanDuration))),
    (Flag::replaces("--seed", "seed"), |given| json!(given.options.seed)),
    (Flag::replaces("--skip-idle-waits", "skipIdleWaits"), |given| switch(given.options.skip_idle_waits)),
    (Flag::replaces("--no-probe or --require-ready", "probe"), |given| json!(given.options.probe)),
    (Flag::replaces("Run::keep_arguments", "keepArguments"), |given| switch(given.options.keep_arguments)),
    (Flag::adds_to("--in-cluster", "pods"), |given| json!(given.options.pods)),
    (Flag::replaces("--shard", "shard"), |given| json!(given.options.shard)),
    (Flag::replaces("--durations", "durations"), |given| json!(given.options.durations)),
    (Flag::replaces("--report-dir", "reportDir"), |given| json!(given.options.report_dir)),
    (Flag::replaces("--report-prefix", "reportPrefix"), |given| json!(given.options.report_prefix)),
    (Flag::replaces("--snapshot", "snapshot"), |given| switch(given.options.snapshot)),
    (Flag::replaces("--journal-pod", "journalPod"), |given| json!(given.options.journal_pod)),
    (Flag::replaces("--notes", "notes"), |given| json!(given.options.notes)),
    (Flag::replaces("--repeat", "repeat"), |given| json!(given.options.repeat)),
    (Flag::replaces("--confirm-failures", "confirmFailures"), |given| switch(given.options.confirm_failures)),
    (Flag::replaces("--confirm-specs", "confirmSpecs"), |given| json!(given.options.confirm_specs)),
    (Flag::replaces("--confirm-timeout", "confirmTimeout"), |given| json!(given.options.confirm_timeout)),
];

pub(super) const PROCESSES: Flag = Flag::replaces("--processes", "defaults.processes")
    .clearing(&["targets[].processes", "targets[].clusters[].processes"]);

impl Given {
    /// The changes that these flags make to a run file.
    pub(super) fn patch(&self) -> Patch {
        let mut patch = Patch::default();
        for (flag, get_value) in FLAGS {
            let value = get_value(self);
            if !value.is_null() {
                patch.push(*flag, value);
            }
        }
        patch
    }
}

pub(super) fn processes(number: u32) -> Value {
    if number == AUTO_PROCESSES { json!("auto") } else { json!(number) }
}

fn switch(is_on: bool) -> Value {
    if is_on { Value::Bool(true) } else { Value::Null }
}

fn unless_empty(value: Value) -> Value {
    if value == json!([]) || value == json!({}) { Value::Null } else { value }
}

fn binary(given: &Given) -> Value {
    match &given.suite {
        Some(SuiteChoice::Binary(path)) => json!(path),
        _ => Value::Null,
    }
}

fn release(given: &Given) -> Value {
    match &given.suite {
        Some(SuiteChoice::Release(release)) => json!(release),
        _ => Value::Null,
    }
}

fn local_registry(given: &Given) -> Value {
    match &given.registry {
        Some(Registry::Local(path)) => json!(path),
        _ => Value::Null,
    }
}

fn mirror(given: &Given) -> Value {
    match &given.registry {
        Some(Registry::Mirror(name)) => json!(name),
        _ => Value::Null,
    }
}

fn plugins(given: &Given) -> Value {
    unless_empty(given.plugins.iter().map(|path| json!({"path": path})).collect())
}

#[cfg(test)]
mod tests;
