//! Checks the files and directories that a run file names, without starting anything.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use multibeam_runfile::{
    Code, Diagnostic, MentionedResource, ResourceMention, Severity, SourcePosition,
};
use multibeam_support::files::{MAX_TEXT, read_limited};
use multibeam_text::HintedText;
use multibeam_worker::agent::{Server, check_binary, check_kubeconfig};
use multibeam_worker::discover::inspect_blocking;

use super::findings::diagnostic_from_text;
use super::paths::resolve_path;

/// Which of the paths in a run file to check on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PathChecks {
    /// Suites and their working directories.
    pub suites: bool,
    /// Kubeconfigs.
    pub kubeconfigs: bool,
    /// The results directory.
    pub results: bool,
}

impl PathChecks {
    /// Nothing: only the run file itself.
    pub const NOTHING: Self = Self { suites: false, kubeconfigs: false, results: false };
    /// Only suites, for commands that run nothing.
    pub const SUITES: Self = Self { suites: true, ..Self::NOTHING };
    /// Everything.
    pub const EVERYTHING: Self = Self { suites: true, kubeconfigs: true, results: true };

    fn covers(self, kind: &MentionedResource) -> bool {
        match kind {
            MentionedResource::Binary { .. }
            | MentionedResource::Digest { .. }
            | MentionedResource::WorkDir { .. }
            | MentionedResource::DockerConfig { .. } => self.suites,
            MentionedResource::Kubeconfig { .. } => self.kubeconfigs,
            MentionedResource::Results { .. } => self.results,
            // These are fetched or read later.
            MentionedResource::Release { .. }
            | MentionedResource::SuiteOfClusters { .. }
            | MentionedResource::NameList { .. } => false,
        }
    }
}

/// Checks the paths that a run file mentions. Relative paths are resolved against `directory`.
pub fn check_paths(
    mentions: &[ResourceMention],
    directory: &Path,
    path_checks: PathChecks,
) -> Vec<Diagnostic> {
    let mut servers = SeenApiServers::default();
    let selected = mentions.iter().filter(|mention| path_checks.covers(&mention.what));
    let errors = selected.filter_map(|mention| {
        let (position, code, error) = check_mention(mention, directory, &mut servers).err()?;
        Some(diagnostic_from_text(position, Severity::Error, code, &error))
    });
    errors.collect()
}

/// Checks one path that the run file refers to. An error comes with the position to report it at, and a diagnostic
/// code.
fn check_mention<'a>(
    mention: &'a ResourceMention,
    directory: &Path,
    servers: &mut SeenApiServers,
) -> Result<(), (&'a SourcePosition, Code, HintedText)> {
    let ResourceMention { what: kind, place: position, context: context_position } = mention;
    let with_code = |code| move |error| (position, code, error);
    match kind {
        MentionedResource::Binary { path, .. } => {
            check_binary(&resolve_path(directory, path)).map_err(with_code(Code::BadSuite))
        }
        MentionedResource::Digest { path, sha256 } => {
            check_digest(&resolve_path(directory, path), sha256).map_err(with_code(Code::BadSuite))
        }
        MentionedResource::WorkDir { path } => {
            check_work_dir(&resolve_path(directory, path)).map_err(with_code(Code::BadSuite))
        }
        MentionedResource::DockerConfig { path } => {
            check_docker_config(&resolve_path(directory, path)).map_err(with_code(Code::BadValue))
        }
        MentionedResource::Results { path } => {
            check_results(&resolve_path(directory, path)).map_err(with_code(Code::BadValue))
        }
        MentionedResource::Release { .. }
        | MentionedResource::SuiteOfClusters { .. }
        | MentionedResource::NameList { .. } => Ok(()),
        MentionedResource::Kubeconfig { cluster, path, context } => {
            let context_position = context_position.as_ref().unwrap_or(position);
            let path = resolve_path(directory, path);
            let server =
                check_kubeconfig(cluster, &path, context.as_deref()).map_err(|mistake| {
                    let position = if mistake.in_context { context_position } else { position };
                    (position, Code::BadKubeconfig, mistake.message)
                })?;
            let added = servers.add(server, cluster, context_position.line);
            added.map_err(|error| (context_position, Code::Duplicate, error))
        }
    }
}

/// Compares digests. A binary that cannot be read is reported elsewhere.
fn check_digest(path: &Path, expected: &str) -> Result<(), HintedText> {
    match inspect_blocking(path) {
        Ok(actual) if actual.digest != expected => {
            let path = path.display();
            let actual = actual.digest;
            Err(HintedText::new(
                format!("expected {path} to have this SHA-256, but it has {actual}"),
                "is one of them from another release?",
            ))
        }
        _ => Ok(()),
    }
}

fn check_work_dir(path: &Path) -> Result<(), HintedText> {
    let expected = || format!("expected a directory at {}", path.display());
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_dir() => Ok(()),
        Ok(_) => Err(HintedText::without_hint(expected() + ", but that is a file")),
        Err(error) => Err(HintedText::new(
            format!("{}: {error}", expected()),
            "the suite processes run in this directory",
        )),
    }
}

/// Checks that the file has an `auths` object. The suite creates a pull Secret from the file in every namespace, and
/// the API server rejects such a Secret without `auths`.
fn check_docker_config(path: &Path) -> Result<(), HintedText> {
    let expected =
        || format!("expected a Docker config file with registry credentials at {}", path.display());
    let text = read_limited(path, MAX_TEXT)
        .map_err(|error| HintedText::without_hint(format!("{}: {error}", expected())))?;
    match serde_json::from_slice::<serde_json::Value>(&text) {
        Ok(config) if config["auths"].is_object() => Ok(()),
        _ => Err(HintedText::without_hint(expected() + ", but it has no \"auths\"")),
    }
}

/// The results directory may be missing, because it is created, but there must not be a file in its place.
fn check_results(path: &Path) -> Result<(), HintedText> {
    let nearest_existing = path.ancestors().find_map(|part| Some((part, fs::metadata(part).ok()?)));
    match nearest_existing {
        Some((part, metadata)) if !metadata.is_dir() => {
            let message = format!("expected a directory or nothing at {}", part.display());
            Err(HintedText::new(
                message + ", but that is a file",
                "each run gets its own directory in results.dir",
            ))
        }
        _ => Ok(()),
    }
}

/// The API servers of the clusters checked so far. Each maps to the name and the run file line of the first cluster
/// that uses it.
#[derive(Debug, Default)]
struct SeenApiServers(BTreeMap<Server, (String, usize)>);

impl SeenApiServers {
    /// Adds a cluster's API server. Fails if another cluster has the same server and credentials, because the suite
    /// would then run on it twice at once. Other duplicates are detected when workers read their UIDs.
    fn add(&mut self, server: Server, cluster: &str, line: usize) -> Result<(), HintedText> {
        let Some((first, first_line)) = self.0.get(&server) else {
            self.0.insert(server, (cluster.to_owned(), line));
            return Ok(());
        };
        let hint = if *first_line == line {
            "each name needs its own cluster".to_owned()
        } else {
            format!("the other one is on line {first_line}")
        };
        let message =
            format!("{first:?} and {cluster:?} are the same cluster: both are at {server}");
        Err(HintedText::new(message, hint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KUBECONFIG: &str = "
current-context: one
contexts:
- {name: one, context: {cluster: c1, user: me}}
- {name: admin, context: {cluster: c1, user: me}}
- {name: two, context: {cluster: c2, user: me}}
- {name: half, context: {cluster: nowhere, user: me}}
clusters:
- {name: c1, cluster: {server: 'https://one:6443'}}
- {name: c2, cluster: {server: 'https://two:6443'}}
users:
- {name: me, user: {token: secret}}
";

    /// Checks a run file with this results directory and one target with these clusters. Returns each finding's line,
    /// column, and text, including its code.
    fn check_run_file(
        results: &str,
        clusters: &[&str],
        path_checks: PathChecks,
    ) -> Vec<(usize, usize, String)> {
        let scratch = tempfile::tempdir().unwrap();
        fs::write(scratch.path().join("kube"), KUBECONFIG).unwrap();
        fs::create_dir(scratch.path().join("runs")).unwrap();
        let clusters: String = clusters.iter().map(|cluster| format!("- {cluster}\n")).collect();
        let text = format!(
            "apiVersion: multibeam.dev/v1\nkind: Run\nresults: {{dir: {results}}}\nsuite: {{binary: no/suite}}\n\
             targets:\n- name: t\n  clusters:\n{}",
            clusters.replace("- ", "  - ")
        );
        let file = multibeam_runfile::read("run.yaml", text.as_bytes(), None, &Default::default());
        assert!(file.run.is_some(), "{}", file.found);
        let findings = check_paths(&file.mentions, scratch.path(), path_checks).into_iter();
        let directory = scratch.path().to_string_lossy().into_owned();
        let rows = findings.map(|finding| {
            let text = format!(
                "{:?} {} {}",
                finding.code,
                finding.message,
                finding.hint.unwrap_or_default()
            );
            (finding.line, finding.column, text.replace(&directory, "HERE"))
        });
        rows.collect()
    }

    const KUBECONFIGS_ONLY: PathChecks = PathChecks { kubeconfigs: true, ..PathChecks::NOTHING };

    #[test]
    fn the_results_path_must_be_a_directory_or_absent() {
        let findings_for = |results| {
            check_run_file(
                results,
                &["{name: a}"],
                PathChecks { results: true, ..KUBECONFIGS_ONLY },
            )
        };
        for good in ["runs", "runs/more/and/more", "new", "."] {
            assert_eq!(findings_for(good), [], "{good}");
        }
        for bad in ["kube", "./kube/runs"] {
            let findings = findings_for(bad);
            let [(3, 16, text)] = &findings[..] else { panic!("{bad}: {findings:?}") };
            assert!(
                text.starts_with("BadValue expected a directory or nothing at HERE/"),
                "{text}"
            );
        }
        assert_eq!(
            check_run_file("kube", &["{name: a}"], KUBECONFIGS_ONLY),
            [],
            "they go elsewhere"
        );
    }

    #[test]
    fn a_bad_context_is_reported_at_its_position() {
        let clusters = [
            "{name: a, kubeconfig: kube, context: three}",
            "{name: b, kubeconfig: kube, context: half}",
            "{name: c, kubeconfig: nothing, context: one}",
            "{name: d, kubeconfig: kube, context: two}",
        ];
        let findings = check_run_file("runs", &clusters, KUBECONFIGS_ONLY);
        let [(8, 42, unknown), (9, 42, incomplete), (10, 27, unreadable)] = &findings[..] else {
            panic!("{findings:?}")
        };
        assert!(unknown.contains("no context `three`"), "{unknown}");
        assert!(incomplete.contains("no cluster `nowhere`"), "{incomplete}");
        assert!(unreadable.contains("cannot read the kubeconfig"), "{unreadable}");
    }

    #[test]
    fn a_cluster_with_two_names_is_detected_by_its_address() {
        let clusters = [
            "{name: a, kubeconfig: kube}",
            "{name: b, kubeconfig: kube, context: two}",
            "{name: c, kubeconfig: ./kube, context: admin}",
        ];
        let findings = check_run_file("runs", &clusters, KUBECONFIGS_ONLY);
        let duplicate = "Duplicate \"a\" and \"c\" are the same cluster: both are at https://one:6443 the other one is on line 8";
        assert_eq!(findings, [(10, 44, duplicate.to_owned())]);
    }
}
