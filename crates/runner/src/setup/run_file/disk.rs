//! Checking the files and directories that a run file names, without starting anything.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use multibeam_runfile::{Code, Diagnostic, Mention, Mentioned, Place, Severity};
use multibeam_worker::agent::{Server, check_binary, check_kubeconfig};
use multibeam_worker::discover::inspect_blocking;

use super::findings::finding;
use super::paths::absolute;
use crate::support::error::Error;
use crate::support::files::{MAX_TEXT, read};

/// What to check on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// Suites and their working directories.
    pub suites: bool,
    /// Kubeconfigs.
    pub kubeconfigs: bool,
    /// The results directory.
    pub results: bool,
}

impl Extent {
    /// Nothing: only the run file itself.
    pub const NOTHING: Self = Self { suites: false, kubeconfigs: false, results: false };
    /// Only suites, for commands that run nothing.
    pub const SUITES: Self = Self { suites: true, ..Self::NOTHING };
    /// Everything.
    pub const EVERYTHING: Self = Self { suites: true, kubeconfigs: true, results: true };

    fn covers(self, what: &Mentioned) -> bool {
        match what {
            Mentioned::Binary { .. }
            | Mentioned::Digest { .. }
            | Mentioned::WorkDir { .. }
            | Mentioned::DockerConfig { .. } => self.suites,
            Mentioned::Kubeconfig { .. } => self.kubeconfigs,
            Mentioned::Results { .. } => self.results,
            // Its suite is fetched later.
            Mentioned::Release { .. } => false,
        }
    }
}

/// Checks what a run file names. Its relative paths begin at `directory`.
pub fn check(mentions: &[Mention], directory: &Path, extent: Extent) -> Vec<Diagnostic> {
    let mut servers = Servers::default();
    let wanted = mentions.iter().filter(|mention| extent.covers(&mention.what));
    let wrong = wanted.filter_map(|mention| {
        let (place, code, error) = mistake(mention, directory, &mut servers).err()?;
        Some(finding(place, Severity::Error, code, &error.to_string()))
    });
    wrong.collect()
}

fn mistake<'a>(
    mention: &'a Mention,
    directory: &Path,
    servers: &mut Servers,
) -> Result<(), (&'a Place, Code, Error)> {
    let Mention { what, place, context: at_context } = mention;
    let here = |code| move |error| (place, code, error);
    match what {
        Mentioned::Binary { path, .. } => check_binary(&absolute(directory, path))
            .map_err(Error::input)
            .map_err(here(Code::BadSuite)),
        Mentioned::Digest { path, sha256 } => {
            check_digest(&absolute(directory, path), sha256).map_err(here(Code::BadSuite))
        }
        Mentioned::WorkDir { path } => {
            check_work_dir(&absolute(directory, path)).map_err(here(Code::BadSuite))
        }
        Mentioned::DockerConfig { path } => {
            check_logins(&absolute(directory, path)).map_err(here(Code::BadValue))
        }
        Mentioned::Results { path } => {
            check_results(&absolute(directory, path)).map_err(here(Code::BadValue))
        }
        Mentioned::Release { .. } => Ok(()),
        Mentioned::Kubeconfig { cluster, path, context } => {
            let at_context = at_context.as_ref().unwrap_or(place);
            let path = absolute(directory, path);
            let server =
                check_kubeconfig(cluster, &path, context.as_deref()).map_err(|mistake| {
                    let place = if mistake.in_context { at_context } else { place };
                    (place, Code::BadKubeconfig, Error::input(mistake.message))
                })?;
            let added = servers.add(server, cluster, at_context.line);
            added.map_err(|error| (at_context, Code::Duplicate, error))
        }
    }
}

/// Compares digests. A binary that cannot be read is reported elsewhere.
fn check_digest(path: &Path, expected: &str) -> Result<(), Error> {
    match inspect_blocking(path) {
        Ok(found) if found.digest != expected => {
            let (path, found) = (path.display(), found.digest);
            Err(Error::input(format!("expected {path} to have this SHA-256, but it has {found}"))
                .hint("is one of them from another release?"))
        }
        _ => Ok(()),
    }
}

fn check_work_dir(path: &Path) -> Result<(), Error> {
    let expected = || format!("expected a directory at {}", path.display());
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => Ok(()),
        Ok(_) => Err(Error::input(expected() + ", but that is a file")),
        Err(error) => Err(Error::input(expected())
            .caused_by(error)
            .hint("the suite processes run in this directory")),
    }
}

/// The suite makes a secret of the file in every namespace. A cluster refuses one without `auths`.
fn check_logins(path: &Path) -> Result<(), Error> {
    let expected =
        || format!("expected a Docker config file with registry credentials at {}", path.display());
    let text = read(path, MAX_TEXT).map_err(|error| Error::input(expected()).caused_by(error))?;
    match serde_json::from_slice::<serde_json::Value>(&text) {
        Ok(config) if config["auths"].is_object() => Ok(()),
        _ => Err(Error::input(expected() + ", but it has no \"auths\"")),
    }
}

/// The results directory may be missing, because it is created, but there must not be a file in its place.
fn check_results(path: &Path) -> Result<(), Error> {
    let there = path.ancestors().find_map(|part| Some((part, fs::metadata(part).ok()?)));
    match there {
        Some((part, found)) if !found.is_dir() => {
            let what = format!("expected a directory or nothing at {}", part.display());
            Err(Error::input(what + ", but that is a file")
                .hint("each run gets its own directory in results.dir"))
        }
        _ => Ok(()),
    }
}

/// The API servers of the kubeconfigs so far, each with the name and line of its first cluster.
#[derive(Debug, Default)]
struct Servers(BTreeMap<Server, (String, usize)>);

impl Servers {
    /// Refuses a cluster that has two names, because two sessions would use it at once. Two addresses of the
    /// same cluster are found only when workers ask for its identity.
    fn add(&mut self, server: Server, cluster: &str, line: usize) -> Result<(), Error> {
        let Some((first, of_first)) = self.0.get(&server) else {
            self.0.insert(server, (cluster.to_owned(), line));
            return Ok(());
        };
        let hint = if *of_first == line {
            "each name needs its own cluster".to_owned()
        } else {
            format!("the other one is on line {of_first}")
        };
        let what = format!("{first:?} and {cluster:?} are the same cluster: both are at {server}");
        Err(Error::input(what).hint(hint))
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

    /// What is found in a run file with these results and clusters of its only target: line, column,
    /// code, and text.
    fn found(results: &str, clusters: &[&str], extent: Extent) -> Vec<(usize, usize, String)> {
        let scratch = tempfile::tempdir().unwrap();
        fs::write(scratch.path().join("kube"), KUBECONFIG).unwrap();
        fs::create_dir(scratch.path().join("runs")).unwrap();
        let clusters: String = clusters.iter().map(|cluster| format!("- {cluster}\n")).collect();
        let text = format!(
            "apiVersion: multibeam.dev/v1\nkind: Run\nresults: {{dir: {results}}}\nsuite: {{binary: no/suite}}\n\
             targets:\n- name: t\n  clusters:\n{}",
            clusters.replace("- ", "  - ")
        );
        let file = multibeam_runfile::examine("run.yaml", text.as_bytes(), None);
        assert!(file.run.is_some(), "{}", file.found);
        let found = check(&file.mentions, scratch.path(), extent).into_iter();
        let here = scratch.path().to_string_lossy().into_owned();
        let shown = found.map(|finding| {
            let text = format!(
                "{:?} {} {}",
                finding.code,
                finding.message,
                finding.hint.unwrap_or_default()
            );
            (finding.line, finding.column, text.replace(&here, "HERE"))
        });
        shown.collect()
    }

    const CLUSTERS: Extent = Extent { kubeconfigs: true, ..Extent::NOTHING };

    #[test]
    fn results_need_a_directory_or_nothing_in_their_way() {
        let of = |results| found(results, &["{name: a}"], Extent { results: true, ..CLUSTERS });
        for good in ["runs", "runs/more/and/more", "new", "."] {
            assert_eq!(of(good), [], "{good}");
        }
        for bad in ["kube", "./kube/runs"] {
            let found = of(bad);
            let [(3, 16, text)] = &found[..] else { panic!("{bad}: {found:?}") };
            assert!(
                text.starts_with("BadValue expected a directory or nothing at HERE/"),
                "{text}"
            );
        }
        assert_eq!(found("kube", &["{name: a}"], CLUSTERS), [], "they go elsewhere");
    }

    #[test]
    fn a_context_is_wrong_where_it_stands() {
        let clusters = [
            "{name: a, kubeconfig: kube, context: three}",
            "{name: b, kubeconfig: kube, context: half}",
            "{name: c, kubeconfig: nothing, context: one}",
            "{name: d, kubeconfig: kube, context: two}",
        ];
        let found = found("runs", &clusters, CLUSTERS);
        let [(8, 42, unknown), (9, 42, incomplete), (10, 27, unreadable)] = &found[..] else {
            panic!("{found:?}")
        };
        assert!(unknown.contains("no context `three`"), "{unknown}");
        assert!(incomplete.contains("no cluster `nowhere`"), "{incomplete}");
        assert!(unreadable.contains("cannot read the kubeconfig"), "{unreadable}");
    }

    #[test]
    fn one_cluster_under_two_names_shows_in_its_address() {
        let clusters = [
            "{name: a, kubeconfig: kube}",
            "{name: b, kubeconfig: kube, context: two}",
            "{name: c, kubeconfig: ./kube, context: admin}",
        ];
        let found = found("runs", &clusters, CLUSTERS);
        let twin = "Duplicate \"a\" and \"c\" are the same cluster: both are at https://one:6443 the other one is on line 8";
        assert_eq!(found, [(10, 44, twin.to_owned())]);
    }
}
