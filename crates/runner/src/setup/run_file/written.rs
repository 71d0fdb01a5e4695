//! The run file that stands for the flags of `run`, `plan`, and `list`. Its text is read like any other run
//! file, and `--save` keeps it.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use multibeam_runfile::{AUTO_PROCESSES, HumanDuration, MAX_PLAIN_NAME, Mode, is_target_name};
use multibeam_text::version::ClusterVersion;

/// What the flags describe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Described {
    /// The suite; `None` for that of each cluster's own release.
    pub(crate) suite: Option<Suite>,
    /// Where the images are.
    pub(crate) registry: Option<String>,
    /// Whether `registry` is an archive or a directory, which does not have the images of the specs.
    pub(crate) has_suites_only: bool,
    /// The selection, if it has a name.
    pub(crate) mode: Option<Mode>,
    /// Go regular expressions.
    pub(crate) focus: Vec<String>,
    /// Go regular expressions.
    pub(crate) skip: Vec<String>,
    pub(crate) settings: Settings,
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
    /// The clusters; at least one.
    pub(crate) clusters: Vec<Known>,
}

/// Keys of a run file that are written as the user gives them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    /// The name of the run, and of its target if there is only one.
    pub(crate) name: Option<String>,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) label_filter: Option<String>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) seed: Option<i64>,
    pub(crate) fail_fast: bool,
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) args: Vec<String>,
}

/// A suite that the user names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Suite {
    /// The path of a test binary.
    Binary(String),
    /// The conformance suite of a release.
    Release(String),
}

/// A cluster, and what it said about itself.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Known {
    pub(crate) name: String,
    pub(crate) kubeconfig: Option<String>,
    pub(crate) context: Option<String>,
    /// What it runs, if it was asked.
    pub(crate) version: Option<ClusterVersion>,
    /// The release of the suite for that, such as `v1.36.2`.
    pub(crate) release: Option<String>,
}

// === impl Described ===

impl Described {
    /// The clusters of each target. Clusters of one version share one.
    pub(crate) fn targets(&self) -> BTreeMap<String, Vec<&Known>> {
        let mut targets: BTreeMap<String, Vec<&Known>> = BTreeMap::new();
        for cluster in &self.clusters {
            let name = match (&cluster.version, &self.suite) {
                (Some(version), _) => version.to_string(),
                (None, Some(Suite::Release(name))) => name.clone(),
                (None, Some(Suite::Binary(path))) => name_of(path),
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

    /// Why clusters that differ only in their vendor's build do not share the specs, and how they can.
    pub(crate) fn note_on_builds(&self) -> Option<String> {
        let asked = || {
            self.clusters
                .iter()
                .filter_map(|cluster| Some((&cluster.name, cluster.version.as_ref()?)))
        };
        let mut pairs = asked().flat_map(|one| asked().map(move |other| (one, other)));
        let ((one, own), (other, its)) =
            pairs.find(|((_, own), (_, its))| own.is_other_build_of(its))?;
        let how = if self.mode.is_some_and(Mode::certifies) {
            "a certificate is for one build; without `certified`, clusters in one target of a run file share the specs"
        } else {
            "to share the specs, write a run file with --save, and list the clusters in one target"
        };
        Some(format!(
            "{one} and {other} are separate targets and each runs all specs, because their builds differ: {own} and {its} (hint: {how})"
        ))
    }

    /// The text of the run file.
    pub(crate) fn text(&self) -> String {
        let mut out = "apiVersion: multibeam.dev/v1\nkind: Run\n".to_owned();
        let certified = self.mode.is_some_and(Mode::certifies);
        if certified {
            out += "certified: true\n";
        }
        let Settings { name, labels, label_filter, timeout, seed, fail_fast, env, args } =
            &self.settings;
        out.extend(name.iter().map(|name| format!("name: {}\n", scalar(name))));
        out.extend(seed.map(|seed| format!("seed: {seed}\n")));
        out.extend(fail_fast.then_some("failFast: true\n"));
        match self.processes {
            Some(AUTO_PROCESSES) => out += "defaults: {processes: auto}\n",
            Some(processes) => _ = writeln!(out, "defaults: {{processes: {processes}}}"),
            None => {}
        }
        let (focus, skip) = match self.mode {
            Some(mode) => (mode.focus(), mode.skip()),
            None => (self.focus.clone(), self.skip.clone()),
        };
        let mut suite = String::new();
        match &self.suite {
            Some(Suite::Binary(path)) => _ = writeln!(suite, "  binary: {}", scalar(path)),
            Some(Suite::Release(release)) => _ = writeln!(suite, "  release: {}", scalar(release)),
            None => {}
        }
        match &self.registry {
            Some(path) if self.has_suites_only => {
                let _ = writeln!(suite, "  registry: {}", scalar(path));
            }
            Some(mirror) => _ = writeln!(out, "images: {{mirror: {}}}", scalar(mirror)),
            None => {}
        }
        for (key, patterns) in [("focus", &focus), ("skip", &skip), ("args", args)] {
            if !patterns.is_empty() {
                let _ = writeln!(suite, "  {key}:");
                suite.extend(patterns.iter().map(|pattern| format!("    - {}\n", scalar(pattern))));
            }
        }
        suite.extend(label_filter.iter().map(|text| format!("  labelFilter: {}\n", scalar(text))));
        suite.extend(timeout.map(|time| format!("  timeout: {}s\n", time.as_secs().max(1))));
        suite += &map("  ", "env", env);
        if !suite.is_empty() && !self.has_only_plugins {
            let _ = write!(out, "suite:\n{suite}");
        }
        for (at, path) in self.plugins.iter().enumerate() {
            // A path has no references, and JSON is YAML.
            let path = serde_json::Value::from(path.as_str());
            let _ = writeln!(out, "{}  - path: {path}", if at == 0 { "plugins:\n" } else { "" });
            self.plugin_timeout.inspect(|limit| _ = writeln!(out, "    timeout: {limit}"));
        }
        out += "targets:\n";
        for (name, clusters) in self.targets() {
            let _ = writeln!(out, "  - name: {}", scalar(&name));
            if let (None, Some(release), false) =
                (&self.suite, &clusters[0].release, self.has_only_plugins)
            {
                let _ = writeln!(out, "    suite: {{release: {}}}", scalar(release));
            }
            out += &map("    ", "labels", labels);
            out += "    clusters:\n";
            for cluster in clusters {
                let _ = writeln!(out, "      - name: {}", scalar(&cluster.name));
                let parts = [("kubeconfig", &cluster.kubeconfig), ("context", &cluster.context)];
                for (key, value) in parts {
                    if let Some(value) = value {
                        let _ = writeln!(out, "        {key}: {}", scalar(value));
                    }
                }
            }
        }
        out
    }
}

/// A key with a map as its value; nothing for an empty one.
fn map(indent: &str, key: &str, entries: &BTreeMap<String, String>) -> String {
    let head = (!entries.is_empty()).then(|| format!("{indent}{key}:\n"));
    let line = |(name, value): (&String, &String)| {
        format!("{indent}  {}: {}\n", scalar(name), scalar(value))
    };
    head.into_iter().chain(entries.iter().map(line)).collect()
}

/// The name of a target that runs a binary: `./e2e/my.test` is `my`.
fn name_of(path: &str) -> String {
    let file = path.rsplit('/').next().unwrap_or_default();
    let stem = file.strip_suffix(".test").unwrap_or(file);
    let allowed = |c: char| if c.is_ascii_alphanumeric() || c == '-' || c == '_' { c } else { '-' };
    let name: String = stem.chars().map(allowed).take(MAX_PLAIN_NAME).collect();
    match name.trim_matches(['-', '_']) {
        "" => "suite".to_owned(),
        name if is_target_name(name) => name.to_owned(),
        // A run has a file or directory with this name.
        name => format!("{name}-suite"),
    }
}

/// A string as YAML reads it back, whatever is in it. References are not replaced.
fn scalar(text: &str) -> String {
    let text = text.replace("${", "$${");
    let plain = |c: char| c.is_ascii_alphanumeric() || "._/-".contains(c);
    let is_word = text.starts_with(|c: char| c.is_ascii_alphabetic() || "./".contains(c))
        && text.chars().all(plain)
        && !["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
            .contains(&text.to_ascii_lowercase().as_str())
        && text.chars().any(|c| c.is_ascii_alphabetic());
    if is_word {
        text
    } else if text.chars().any(char::is_control) {
        // Strings of JSON are strings of YAML.
        serde_json::Value::from(text).to_string()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cluster(name: &str, version: Option<&str>) -> Known {
        Known {
            name: name.to_owned(),
            kubeconfig: Some(format!("./{name}.yaml")),
            context: None,
            version: version.map(ClusterVersion::parse),
            release: version
                .map(|version| version.split('+').next().unwrap_or_default().to_owned()),
        }
    }

    fn read(described: &Described, mode: Option<Mode>) -> multibeam_runfile::RunFile {
        let text = described.text();
        multibeam_runfile::parse_as("flags", &text, mode)
            .unwrap_or_else(|found| panic!("{found}\n{text}"))
            .run
    }

    #[test]
    fn clusters_of_one_version_share_a_target() {
        let clusters = ["v1.36.2", "v1.35.4+k3s1", "v1.36.2"].map(Some);
        let clusters = ["east", "old", "west"].into_iter().zip(clusters);
        let described = Described {
            mode: Some(Mode::CertifiedConformance),
            clusters: clusters.map(|(name, release)| cluster(name, release)).collect(),
            ..Described::default()
        };
        let run = read(&described, None);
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
            let described = Described {
                mode: Some(mode),
                suite: Some(Suite::Release("v1.36.2".to_owned())),
                clusters: vec![cluster("a", None)],
                ..Described::default()
            };
            let (with, without) = (read(&described, Some(mode)), read(&described, None));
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
            assert_eq!(name_of(path), name, "{path}");
        }
    }

    proptest! {
        /// Whatever the flags contain is read back as it was.
        #[test]
        fn every_string_survives(text in "\\PC{1,20}|[ -~\\t\\n]{1,20}|[0-9.]{1,5}|true|~|\\$\\{x\\}") {
            prop_assume!(!text.trim().is_empty());
            let mut one = cluster("a", None);
            one.context = Some(text.clone());
            let described = Described {
                suite: Some(Suite::Binary(text.clone())),
                clusters: vec![one],
                ..Described::default()
            };
            let target = &read(&described, None).targets[0];
            prop_assert_eq!(&target.suite.binary, &text);
            prop_assert_eq!(target.clusters[0].context.as_deref(), Some(&*text));
        }
    }
}
