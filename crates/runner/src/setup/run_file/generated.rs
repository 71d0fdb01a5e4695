//! Generates a run file from the flags of `run`, `plan`, and `list`. The text is parsed like any other run file, and
//! `--save` writes it to disk.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::secrets::replace_secrets;
use multibeam_runfile::{
    AUTO_PROCESSES, Code, Diagnostics, HumanDuration, MAX_RUN_OR_CLUSTER_NAME, Mode, is_target_name,
};
use multibeam_support::error::Findings;
use multibeam_text::shell::flag_with_value;
use multibeam_text::version::ClusterVersion;
use multibeam_text::{with_hint, with_hints};

/// The run that the flags describe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunFromFlags {
    /// The suite; `None` to use the suite of each cluster's release.
    pub(crate) suite: Option<SuiteChoice>,
    /// The registry, archive, or directory with the images.
    pub(crate) registry: Option<String>,
    /// Whether `registry` is an archive or a directory. It then supplies only the suite, not the images that specs
    /// pull.
    pub(crate) is_registry_local: bool,
    /// The named selection of specs, from `--mode`.
    pub(crate) mode: Option<Mode>,
    /// Go regular expressions for the specs to run.
    pub(crate) focus: Vec<String>,
    /// Whether `focus` comes from `--focus`, rather than from a default.
    pub(crate) has_explicit_focus: bool,
    /// Go regular expressions for the specs to skip.
    pub(crate) skip: Vec<String>,
    pub(crate) settings: VerbatimSettings,
    /// Suite processes per worker.
    pub(crate) processes: Option<u32>,
    /// The absolute paths of plugins.
    pub(crate) plugins: Vec<String>,
    /// How long each plugin may take.
    pub(crate) plugin_timeout: Option<HumanDuration>,
    /// Whether the plugins run without a suite.
    pub(crate) has_only_plugins: bool,
    /// Whether earlier failures will select the specs.
    pub(crate) is_rerun: bool,
    /// Whether flags name the clusters, which are otherwise a default.
    pub(crate) are_clusters_named: bool,
    /// The clusters; at least one.
    pub(crate) clusters: Vec<ClusterEntry>,
}

/// Keys of a run file that are written as the user gives them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct VerbatimSettings {
    /// The name of the run, and of its target if there is only one.
    pub(crate) name: Option<String>,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) label_filter: Option<String>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) seed: Option<i64>,
    pub(crate) fail_fast: Option<bool>,
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) args: Vec<String>,
}

/// A suite that the user names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SuiteChoice {
    /// The path of a test binary.
    Binary(String),
    /// The conformance suite of a release.
    Release(String),
}

/// A cluster and the version that it reported.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct ClusterEntry {
    pub(crate) name: String,
    pub(crate) kubeconfig: Option<String>,
    pub(crate) context: Option<String>,
    /// The cluster's version, if it was queried.
    pub(crate) version: Option<ClusterVersion>,
    /// The suite release for that version, such as `v1.36.2`.
    pub(crate) release: Option<String>,
}

/// A run file that was generated from flags.
#[derive(Debug, Default)]
pub(crate) struct GeneratedFile {
    lines: Vec<Line>,
}

#[derive(Debug)]
struct Line {
    /// The flag that produced this line, as shown in messages; empty if there is none.
    flag: String,
    text: String,
}

impl RunFromFlags {
    /// Groups the clusters into targets. Clusters with the same version share a target.
    pub(crate) fn clusters_by_target(&self) -> BTreeMap<String, Vec<&ClusterEntry>> {
        let mut targets: BTreeMap<String, Vec<&ClusterEntry>> = BTreeMap::new();
        for cluster in &self.clusters {
            let name = match (&cluster.version, &self.suite) {
                (Some(version), _) => version.to_string(),
                (None, Some(SuiteChoice::Release(name))) => name.clone(),
                (None, Some(SuiteChoice::Binary(path))) => target_name_for_binary(path),
                (None, None) => cluster.name.clone(),
            };
            targets.entry(name).or_default().push(cluster);
        }
        match &self.settings.name {
            Some(name) if targets.len() == 1 => {
                targets.into_values().map(|clusters| (name.clone(), clusters)).collect()
            }
            _ => targets,
        }
    }

    /// A note for the user if two clusters have versions that differ only in the vendor's build. It explains why each
    /// cluster runs all specs, and how to divide the specs between them instead.
    pub(crate) fn note_on_differing_builds(&self) -> Option<String> {
        let versions = || {
            self.clusters
                .iter()
                .filter_map(|cluster| Some((&cluster.name, cluster.version.as_ref()?)))
        };
        let mut pairs = versions().flat_map(|first| versions().map(move |second| (first, second)));
        let ((first, first_version), (second, second_version)) =
            pairs.find(|((_, first_version), (_, second_version))| {
                first_version.is_other_build_of(second_version)
            })?;
        let hint = if self.mode.is_some_and(Mode::certifies) {
            "a certificate is for one build; without `certified`, clusters in one target of a run file share the specs"
        } else {
            "to share the specs, write a run file with --save, and list the clusters in one target"
        };
        Some(with_hint(
            format!(
                "{first} and {second} are separate targets and each runs all specs, because their builds differ: \
                 {first_version} and {second_version}"
            ),
            hint,
        ))
    }

    /// The flags that select the specs, as the user has given them.
    pub(crate) fn filter_flags(&self) -> Vec<String> {
        let focus = self.focus.iter().filter(|_| self.has_explicit_focus);
        let filters = (focus.map(|pattern| flag_with_value("--focus", pattern)))
            .chain(self.skip.iter().map(|pattern| flag_with_value("--skip", pattern)))
            .chain(
                self.settings
                    .label_filter
                    .iter()
                    .map(|text| flag_with_value("--label-filter", text)),
            );
        filters.collect()
    }

    /// The same run, with each secret among the suite's arguments and variables replaced.
    pub(crate) fn with_secrets(&self, replace: impl Fn(&str) -> String) -> Self {
        let mut run = self.clone();
        let VerbatimSettings { args, env, .. } = &mut run.settings;
        replace_secrets(args, env, |_, secret| replace(secret));
        run
    }

    /// Generates the run file.
    pub(crate) fn generate_run_file(&self) -> GeneratedFile {
        let mut file = GeneratedFile::default();
        file.add("", "apiVersion: multibeam.dev/v1");
        file.add("", "kind: Run");
        if self.mode.is_some_and(Mode::certifies) {
            file.add("", "certified: true");
        }
        let VerbatimSettings { name, labels, seed, fail_fast, .. } = &self.settings;
        name.iter().for_each(|name| file.add("--name", format!("name: {}", yaml_scalar(name))));
        seed.inspect(|seed| file.add("--seed", format!("seed: {seed}")));
        if *fail_fast == Some(true) {
            file.add("--fail-fast", "failFast: true");
        }
        match self.processes {
            Some(AUTO_PROCESSES) => file.add("--processes", "defaults: {processes: auto}"),
            Some(number) => file.add("--processes", format!("defaults: {{processes: {number}}}")),
            None => {}
        }
        if let Some(mirror) = self.registry.as_ref().filter(|_| !self.is_registry_local) {
            file.add("--registry", format!("images: {{mirror: {}}}", yaml_scalar(mirror)));
        }
        let suite = self.suite_keys();
        if !suite.lines.is_empty() && !self.has_only_plugins {
            file.add("", "suite:");
            file.lines.extend(suite.lines);
        }
        if !self.plugins.is_empty() {
            file.add("--plugin", "plugins:");
        }
        for path in &self.plugins {
            // Plugin paths need no `${...}` escaping, and a JSON string is valid YAML.
            file.add("--plugin", format!("  - path: {}", serde_json::Value::from(path.as_str())));
            let timeout = self.plugin_timeout;
            timeout.inspect(|limit| file.add("--plugin-timeout", format!("    timeout: {limit}")));
        }
        file.add("", "targets:");
        for (target, clusters) in self.clusters_by_target() {
            let flag = if name.as_ref() == Some(&target) { "--name" } else { "" };
            file.add(flag, format!("  - name: {}", yaml_scalar(&target)));
            if let (None, Some(release), false) =
                (&self.suite, &clusters[0].release, self.has_only_plugins)
            {
                file.add("", format!("    suite: {{release: {}}}", yaml_scalar(release)));
            }
            file.add_map("--label", "    ", "labels", labels);
            file.add("", "    clusters:");
            for cluster in clusters {
                file.add("", format!("      - name: {}", yaml_scalar(&cluster.name)));
                let parts = [("kubeconfig", &cluster.kubeconfig), ("context", &cluster.context)];
                for (key, value) in parts {
                    if let Some(value) = value {
                        file.add(
                            format!("--{key}"),
                            format!("        {key}: {}", yaml_scalar(value)),
                        );
                    }
                }
            }
        }
        file
    }

    /// The lines below the key `suite`.
    fn suite_keys(&self) -> GeneratedFile {
        let mut file = GeneratedFile::default();
        match &self.suite {
            Some(SuiteChoice::Binary(path)) => {
                file.add("--suite", format!("  binary: {}", yaml_scalar(path)))
            }
            Some(SuiteChoice::Release(tag)) => {
                file.add("--suite", format!("  release: {}", yaml_scalar(tag)))
            }
            None => {}
        }
        if let Some(path) = self.registry.as_ref().filter(|_| self.is_registry_local) {
            file.add("--registry", format!("  registry: {}", yaml_scalar(path)));
        }
        let (focus, skip) = match self.mode {
            Some(mode) => (mode.focus(), mode.skip()),
            None => (self.focus.clone(), self.skip.clone()),
        };
        let VerbatimSettings { label_filter, timeout, env, args, .. } = &self.settings;
        for (key, values) in [("focus", &focus), ("skip", &skip), ("args", args)] {
            if !values.is_empty() {
                file.add("", format!("  {key}:"));
            }
            for value in values {
                // Record the flag with its value only for filters. The value of a suite argument may be a secret, and
                // diagnostics already say which argument they are about.
                let is_filter = key != "args";
                let flag = is_filter.then(|| flag_with_value(&format!("--{key}"), value));
                file.add(flag.unwrap_or_default(), format!("    - {}", yaml_scalar(value)));
            }
        }
        if let Some(text) = label_filter {
            file.add(
                flag_with_value("--label-filter", text),
                format!("  labelFilter: {}", yaml_scalar(text)),
            );
        }
        timeout.inspect(|time| {
            file.add("--timeout", format!("  timeout: {}s", time.as_secs().max(1)))
        });
        file.add_map("--env", "  ", "env", env);
        file
    }
}

impl GeneratedFile {
    fn add(&mut self, flag: impl Into<String>, text: impl Into<String>) {
        self.lines.push(Line { flag: flag.into(), text: text.into() });
    }

    /// Adds a key with a map as its value, unless that is empty.
    fn add_map(&mut self, flag: &str, indent: &str, key: &str, map: &BTreeMap<String, String>) {
        if !map.is_empty() {
            self.add(flag, format!("{indent}{key}:"));
        }
        for (name, value) in map {
            self.add(flag, format!("{indent}  {}: {}", yaml_scalar(name), yaml_scalar(value)));
        }
    }

    pub(crate) fn text(&self) -> String {
        self.lines.iter().flat_map(|line| [&line.text, "\n"]).collect()
    }

    /// Rewrites diagnostics about the generated file, which the user has never seen, so that they name the responsible
    /// flags. The results have no file position (they are `unplaced`).
    pub(crate) fn attribute_to_flags(&self, diagnostics: &Diagnostics) -> Findings {
        let mut messages = Vec::from_iter(diagnostics.items.iter().map(|item| {
            let line = self.lines.get(item.line - 1).filter(|line| !line.flag.is_empty());
            let flag = line.map(|line| format!("{}: ", line.flag)).unwrap_or_default();
            // Replace the run file key at the start of the message with the flag. Quote the offending text, because
            // there is no line to underline.
            let key_and_text = item
                .message
                .split_once(": ")
                .filter(|(key, _)| key.starts_with("suite.") && !key.contains(' '));
            let message = key_and_text.map_or(&*item.message, |(_, text)| text);
            let marked: String =
                item.source.chars().skip(item.column - 1).take(item.length).collect();
            let excerpt = match item.code {
                Code::BadPattern | Code::BadLabelFilter => format!(", at `{marked}`"),
                _ => String::new(),
            };
            let first_line = with_hints(format!("{flag}{message}{excerpt}"), &item.hint);
            (item.severity, [&[first_line], &*item.detail].concat().join("\n"))
        }));
        messages.dedup();
        Findings { unplaced: messages, in_file: None }
    }
}

/// The name of a target that runs a binary: `./e2e/my.test` is `my`.
pub(crate) fn target_name_for_binary(path: &str) -> String {
    let file = path.rsplit('/').next().unwrap_or_default();
    let stem = file.strip_suffix(".test").unwrap_or(file);
    let sanitize =
        |c: char| if c.is_ascii_alphanumeric() || c == '-' || c == '_' { c } else { '-' };
    let name: String = stem.chars().map(sanitize).take(MAX_RUN_OR_CLUSTER_NAME).collect();
    match name.trim_matches(['-', '_']) {
        "" => "suite".to_owned(),
        name if is_target_name(name) => name.to_owned(),
        // The name is reserved for a file or directory in a run's results.
        name => format!("{name}-suite"),
    }
}

/// Quotes any string as a YAML scalar, and escapes `${...}` so that it is not expanded.
fn yaml_scalar(text: &str) -> String {
    let text = text.replace("${", "$${");
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._/-".contains(c);
    let needs_no_quotes = text.starts_with(|c: char| c.is_ascii_alphabetic() || "./".contains(c))
        && text.chars().all(is_plain)
        && !["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
            .contains(&text.to_ascii_lowercase().as_str())
        && text.chars().any(|c| c.is_ascii_alphabetic());
    if needs_no_quotes {
        text
    } else if text.chars().any(char::is_control) {
        // A JSON string is valid YAML.
        serde_json::Value::from(text).to_string()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cluster(name: &str, version: Option<&str>) -> ClusterEntry {
        ClusterEntry {
            name: name.to_owned(),
            kubeconfig: Some(format!("./{name}.yaml")),
            context: None,
            version: version.map(ClusterVersion::parse),
            release: version
                .map(|version| version.split('+').next().unwrap_or_default().to_owned()),
        }
    }

    fn read(flags: &RunFromFlags, mode: Option<Mode>) -> multibeam_runfile::RunFile {
        let text = flags.generate_run_file().text();
        multibeam_runfile::parse_bytes("flags", text.as_bytes(), mode)
            .unwrap_or_else(|diagnostics| panic!("{diagnostics}\n{text}"))
            .run
    }

    #[test]
    fn clusters_of_one_version_share_a_target() {
        let clusters = ["v1.36.2", "v1.35.4+k3s1", "v1.36.2"].map(Some);
        let clusters = ["east", "old", "west"].into_iter().zip(clusters);
        let flags = RunFromFlags {
            mode: Some(Mode::CertifiedConformance),
            clusters: clusters.map(|(name, release)| cluster(name, release)).collect(),
            ..RunFromFlags::default()
        };
        let run = read(&flags, None);
        assert!(run.certified);
        let shown = run.targets.iter().map(|target| {
            let clusters: Vec<&str> =
                target.clusters.iter().map(|cluster| cluster.name.as_str()).collect();
            (target.name.as_str(), target.suite.release.as_deref(), clusters)
        });
        let expected = [
            ("v1.35.4+k3s1", Some("v1.35.4"), vec!["old"]),
            ("v1.36.2", Some("v1.36.2"), vec!["east", "west"]),
        ];
        assert_eq!(shown.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn a_mode_is_the_same_in_the_file_and_on_the_command_line() {
        for mode in Mode::ALL {
            let flags = RunFromFlags {
                mode: Some(mode),
                suite: Some(SuiteChoice::Release("v1.36.2".to_owned())),
                clusters: vec![cluster("a", None)],
                ..RunFromFlags::default()
            };
            let (with, without) = (read(&flags, Some(mode)), read(&flags, None));
            assert_eq!(with.targets, without.targets);
            assert_eq!(with.certified, without.certified);
        }
    }

    #[test]
    fn a_target_is_named_after_its_binary() {
        for (path, name) in [
            ("./e2e/my.test", "my"),
            ("/b/e2e.test", "e2e"),
            ("_.x", "x"),
            ("ü", "suite"),
            ("run.test", "run-suite"),
        ] {
            assert_eq!(target_name_for_binary(path), name, "{path}");
        }
    }

    proptest! {
        /// Whatever the flags contain is read back as it was.
        #[test]
        fn every_string_survives(text in "\\PC{1,20}|[ -~\\t\\n]{1,20}|[0-9.]{1,5}|true|~|\\$\\{x\\}") {
            prop_assume!(!text.trim().is_empty());
            let mut one = cluster("a", None);
            one.context = Some(text.clone());
            let described = RunFromFlags {
                suite: Some(SuiteChoice::Binary(text.clone())),
                clusters: vec![one],
                ..RunFromFlags::default()
            };
            let target = &read(&described, None).targets[0];
            prop_assert_eq!(&target.suite.binary, &text);
            prop_assert_eq!(target.clusters[0].context.as_deref(), Some(&*text));
        }
    }
}
