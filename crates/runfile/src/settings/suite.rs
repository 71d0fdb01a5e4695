//! The run file's `suite` key: the suite to run. It is written once for all targets; a target can override parts of it.

use std::collections::BTreeMap;

use multibeam_document::diagnostic::DiagnosticSink;
use multibeam_document::human::HumanDuration;
use multibeam_document::table::{KeyRule, Object, Ty, UserDefinedKeys, optional};
use multibeam_document::yaml::{Node, Spanned};
use multibeam_model::run::{DEFAULT_SUITE_TIMEOUT, SuiteSpec};
use serde::{Deserialize, Serialize};

use super::{
    TEXT_TY, read_duration_or_size, read_template, read_template_list, read_template_map, read_u32,
};
use crate::template::{ReferenceScope, Template};

pub(super) static ENV_ENTRIES: UserDefinedKeys = UserDefinedKeys {
    keys: KeyRule {
        what: "an environment variable",
        pattern: "^[A-Za-z_][A-Za-z0-9_]{0,127}$",
        rule: "letters, digits, and underscores, not starting with a digit",
        allows: crate::name::is_env_var_name,
    },
    value: Ty::Scalar,
};

static ENV_MAP: Object = Object {
    name: "env",
    doc: "More environment variables for the suite processes. MULTIBEAM_TARGET and MULTIBEAM_CLUSTER are set to the names of the target and the cluster, unless they are set here.",
    fields: &[],
    extra: Some(&ENV_ENTRIES),
};

pub(crate) static SUITE: Object = Object {
    name: "suite",
    doc: "The suite to run. A target's own suite overrides the run's key by key, and env variable by variable.",
    fields: &[
        optional(
            "binary",
            Ty::Text,
            "Path of the suite, a Ginkgo v2 test binary such as Kubernetes' e2e.test. Relative to the run file.",
        ),
        optional(
            "release",
            Ty::Scalar,
            "Instead of binary: a release of Kubernetes, such as v1.36.2. Its e2e.test and kubectl are taken from the official conformance image. Default: the release of the target's clusters.",
        ),
        optional(
            "registry",
            Ty::Text,
            "Where the conformance image of release is: a registry such as localhost:5000/k8s, an image archive, or a directory with e2e.test and kubectl. Default registry.k8s.io.",
        ),
        optional(
            "sha256",
            Ty::Text,
            "SHA-256 of the binary: 64 hexadecimal digits, as sha256sum prints them. Workers with a different binary are refused. Default: that of the binary on the host where the run is submitted or, if it is not there, of the binary that most workers have.",
        ),
        optional(
            "args",
            Ty::List { item: &TEXT_TY, min: 0 },
            "More arguments for the binary, such as --provider=skeleton. Flags that have a key in this file are refused.",
        ),
        optional(
            "env",
            Ty::Object(&ENV_MAP),
            "More environment variables for the suite processes. MULTIBEAM_TARGET and MULTIBEAM_CLUSTER are set to the names of the target and the cluster, unless they are set here.",
        ),
        optional(
            "focus",
            Ty::List { item: &TEXT_TY, min: 0 },
            "Go regular expressions, such as '\\[Conformance\\]'. A spec is selected if any of them matches its full name.",
        ),
        optional(
            "skip",
            Ty::List { item: &TEXT_TY, min: 0 },
            "Go regular expressions. A spec is skipped if any of them matches its full name. Not allowed in a certified run.",
        ),
        optional("labelFilter", Ty::Text, "Ginkgo's label filter, such as 'sig-network && !Slow'."),
        optional(
            "spec",
            Ty::List { item: &TEXT_TY, min: 0 },
            "Names of specs, or parts of names. Only these specs and those of specList run, if the other filters select them. Not allowed in a certified run.",
        ),
        optional(
            "specList",
            Ty::List { item: &TEXT_TY, min: 0 },
            "Files with the whole names of specs to run, one in each line. Relative to the run file. Not allowed in a certified run.",
        ),
        optional(
            "skipList",
            Ty::List { item: &TEXT_TY, min: 0 },
            "Files with the whole names of specs to leave out, one in each line. Relative to the run file. Not allowed in a certified run.",
        ),
        optional(
            "flakeAttempts",
            Ty::Int { min: 1, max: u32::MAX as i64 },
            "How often a failing spec is run at most.",
        )
        .with_default(|| SuiteSpec::default().flake_attempts.to_string()),
        optional(
            "timeout",
            Ty::Duration {
                min: HumanDuration::from_secs(1),
                max: HumanDuration::from_secs(30 * 86_400),
            },
            "Time limit for the whole suite, per process.",
        )
        .with_default(|| HumanDuration(DEFAULT_SUITE_TIMEOUT).to_string()),
        optional(
            "workdir",
            Ty::Text,
            "Working directory of the suite processes. Relative to the run file. Default: the directory of the binary.",
        ),
    ],
    extra: None,
};

/// The suite of a target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Suite {
    /// The binary's path as written; the caller resolves it relative to the run file. Empty if the suite comes from a
    /// release, or from the worker pods' image.
    pub binary: String,
    /// The release of Kubernetes whose suite this is, such as `v1.36.2`, if the file names no binary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// Where the conformance image of the release is, as written; `None` for the official registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registry: Option<String>,
    /// The SHA-256 of the binary in lower-case hex, if the file has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// Arguments for the binary, without those that Multibeam adds.
    pub args: Vec<String>,
    /// Environment variables, in addition to the worker's own.
    pub env: BTreeMap<String, String>,
    /// Go regular expressions. A spec must match one of them.
    pub focus: Vec<String>,
    /// Go regular expressions. A spec must match none of them.
    pub skip: Vec<String>,
    /// Ginkgo's label filter.
    pub label_filter: Option<String>,
    /// Names of specs to run, or parts of names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spec: Vec<String>,
    /// The paths of files with names of specs to run, as written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spec_list: Vec<String>,
    /// The paths of files with names of specs to leave out, as written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skip_list: Vec<String>,
    /// How often a failing spec is run at most, if the key is there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flake_attempts: Option<u32>,
    /// Time limit for the whole suite, per process.
    pub timeout: HumanDuration,
    /// The working directory as written; the caller resolves it relative to the run file.
    pub workdir: Option<String>,
}

/// A `suite` mapping with its `${...}` references unexpanded: the run's, a target's, or both merged.
#[derive(Debug, Clone, Default)]
pub(crate) struct RawSuite {
    pub(crate) binary: Option<Template>,
    pub(crate) release: Option<Template>,
    pub(crate) registry: Option<Template>,
    pub(crate) sha256: Option<Template>,
    pub(crate) args: Option<Spanned<Vec<Template>>>,
    pub(crate) env: Vec<(Spanned<String>, Template)>,
    pub(crate) focus: Option<Spanned<Vec<Template>>>,
    pub(crate) skip: Option<Spanned<Vec<Template>>>,
    pub(crate) label_filter: Option<Template>,
    pub(crate) spec: Option<Spanned<Vec<Template>>>,
    pub(crate) spec_list: Option<Spanned<Vec<Template>>>,
    pub(crate) skip_list: Option<Spanned<Vec<Template>>>,
    pub(crate) flake_attempts: Option<Spanned<u32>>,
    pub(crate) timeout: Option<HumanDuration>,
    pub(crate) workdir: Option<Template>,
    /// Whether there is a `binary` or `release` key, even if its value is invalid.
    pub(crate) has_binary_or_release: bool,
}

impl RawSuite {
    /// Returns this target's suite settings, with missing keys filled in from the run's `shared` settings.
    pub(crate) fn with_defaults_from(&self, shared: &RawSuite) -> RawSuite {
        let mut env = shared.env.clone();
        env.retain(|(name, _)| {
            !self.env.iter().any(|(overridden, _)| overridden.value == name.value)
        });
        env.extend(self.env.iter().cloned());
        // A target that names its own binary or release inherits none of `binary`, `release`, and `sha256`, because the
        // shared SHA-256 is that of the shared binary.
        let binary_source = if self.has_binary_or_release { self } else { shared };
        RawSuite {
            binary: binary_source.binary.clone(),
            release: binary_source.release.clone(),
            registry: self.registry.clone().or_else(|| shared.registry.clone()),
            sha256: self.sha256.clone().or_else(|| binary_source.sha256.clone()),
            args: self.args.clone().or_else(|| shared.args.clone()),
            env,
            focus: self.focus.clone().or_else(|| shared.focus.clone()),
            skip: self.skip.clone().or_else(|| shared.skip.clone()),
            label_filter: self.label_filter.clone().or_else(|| shared.label_filter.clone()),
            spec: self.spec.clone().or_else(|| shared.spec.clone()),
            spec_list: self.spec_list.clone().or_else(|| shared.spec_list.clone()),
            skip_list: self.skip_list.clone().or_else(|| shared.skip_list.clone()),
            flake_attempts: self.flake_attempts.clone().or_else(|| shared.flake_attempts.clone()),
            timeout: self.timeout.or(shared.timeout),
            workdir: self.workdir.clone().or_else(|| shared.workdir.clone()),
            has_binary_or_release: self.has_binary_or_release || shared.has_binary_or_release,
        }
    }

    /// The keys that select specs by name, each with its first value, if they have one.
    pub(crate) fn name_filters(&self) -> impl Iterator<Item = (&'static str, &Template)> {
        let lists = [
            ("suite.spec", &self.spec),
            ("suite.specList", &self.spec_list),
            ("suite.skipList", &self.skip_list),
        ];
        lists.into_iter().filter_map(|(key, list)| Some((key, list.as_ref()?.value.first()?)))
    }

    /// All string values of the suite.
    pub(crate) fn templates(&self) -> impl Iterator<Item = &Template> {
        let lists =
            [&self.args, &self.focus, &self.skip, &self.spec, &self.spec_list, &self.skip_list];
        let binary_keys = [&self.binary, &self.release, &self.registry, &self.sha256];
        let singles = binary_keys.into_iter().chain([&self.label_filter, &self.workdir]);
        singles
            .flatten()
            .chain(lists.into_iter().flatten().flat_map(|list| &list.value))
            .chain(self.env.iter().map(|(_, value)| value))
    }
}

/// Reads the `suite` of the run or of a target, if there is one.
pub(crate) fn read(parent: &Node, sink: &mut DiagnosticSink<'_>) -> RawSuite {
    let Some(node) = parent.get("suite") else {
        return RawSuite::default();
    };
    RawSuite {
        binary: read_template(node, "binary", ReferenceScope::Target, sink),
        release: node
            .get("release")
            .and_then(|value| Template::read(value, ReferenceScope::Target, sink)),
        registry: read_template(node, "registry", ReferenceScope::Target, sink),
        sha256: read_template(node, "sha256", ReferenceScope::Target, sink),
        args: read_template_list(node, "args", sink),
        env: read_template_map(node, "env", sink),
        focus: read_template_list(node, "focus", sink),
        skip: read_template_list(node, "skip", sink),
        label_filter: read_template(node, "labelFilter", ReferenceScope::Target, sink),
        spec: read_template_list(node, "spec", sink),
        spec_list: read_template_list(node, "specList", sink),
        skip_list: read_template_list(node, "skipList", sink),
        flake_attempts: node.get("flakeAttempts").and_then(|value| {
            Some(Spanned { value: read_u32(node, "flakeAttempts")?, span: value.span })
        }),
        timeout: read_duration_or_size(node, "timeout"),
        workdir: read_template(node, "workdir", ReferenceScope::Target, sink),
        has_binary_or_release: node.get("binary").is_some() || node.get("release").is_some(),
    }
}
