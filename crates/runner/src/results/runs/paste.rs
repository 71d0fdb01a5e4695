//! Commands that users can paste into a shell.

use std::path::{Path, PathBuf};

use multibeam_results::RunJson;
use multibeam_runfile::DEFAULT_RESULTS_DIR;
use multibeam_text::shell::{with_value, word};

use crate::support::location::Location;

/// Where a command finds a run.
#[derive(Clone, Copy, Debug)]
pub enum RunAt<'a> {
    /// In a results directory.
    Here(&'a Path),
    /// At a coordinator service, reached like this.
    There(&'a Location),
}

impl<'a> RunAt<'a> {
    /// Where the runs of a location are.
    #[must_use]
    pub fn of(location: &'a Location) -> Self {
        match location.endpoint {
            Some(_) => Self::There(location),
            None => Self::Here(location.results()),
        }
    }
}

/// A `multibeam` command about a run. It says where the run is, unless the command would look there anyway.
pub fn command(words: &[&str], place: RunAt<'_>) -> String {
    let variable = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let flags = match place {
        RunAt::Here(results) => {
            let usual = variable("MULTIBEAM_RESULTS").unwrap_or_else(|| DEFAULT_RESULTS_DIR.into());
            let here = std::env::current_dir().unwrap_or_default();
            Vec::from_iter(directory(&here.join(results), &here.join(usual), &here))
        }
        RunAt::There(location) => coordinator(location, variable),
    };
    let flags = flags.iter().map(|(flag, value)| match value.as_str() {
        "" => format!(" {flag}"),
        value => format!(" {}", with_value(flag, value)),
    });
    shell(words) + &flags.collect::<String>()
}

/// A flag and its value. The value of a switch is empty.
type Flag = (&'static str, String);

fn directory(results: &Path, usual: &Path, here: &Path) -> Option<Flag> {
    let shown = results.strip_prefix(here).unwrap_or(results);
    let shown = if shown.as_os_str().is_empty() { Path::new(".") } else { shown };
    (results != usual).then(|| ("--results", shown.to_string_lossy().into_owned()))
}

/// The flags that reach a coordinator, except for those that the environment sets already.
fn coordinator(location: &Location, variable: impl Fn(&str) -> Option<PathBuf>) -> Vec<Flag> {
    let urls = location.endpoint.as_ref().map(|urls| urls.join(",").into());
    let tls = &location.tls;
    let mut flags = Vec::new();
    for (flag, value, name) in [
        ("--endpoint", &urls, "MULTIBEAM_ENDPOINT"),
        ("--ca", &tls.ca, "MULTIBEAM_CA"),
        ("--cert", &tls.cert, "MULTIBEAM_CERT"),
        ("--key", &tls.key, "MULTIBEAM_KEY"),
    ] {
        if let Some(value) = value.as_ref().filter(|value| variable(name).as_ref() != Some(value)) {
            flags.push((flag, value.to_string_lossy().into_owned()));
        }
    }
    if tls.plaintext {
        flags.push(("--plaintext", String::new()));
    }
    flags
}

/// Flags whose values are names that users choose, and so may begin with a dash.
const NAMED: [&str; 4] = ["--spec", "--run", "--resume", "--rerun-failed"];

/// The program and its words as a shell reads them.
fn shell(words: &[&str]) -> String {
    let (mut text, mut words) = ("multibeam".to_owned(), words.iter());
    while let Some(first) = words.next() {
        let value = NAMED.contains(first).then(|| words.next()).flatten();
        text +=
            &format!(" {}", value.map_or_else(|| word(first), |value| with_value(first, value)));
    }
    text
}

/// The words of the command that runs the failures of the run in a directory again. A merged run has no settings, so
/// the user has to fill in a cluster for Kubernetes' suite, or else a run file.
#[doc(hidden)]
#[must_use]
pub fn rerun_words<'a>(run: &'a RunJson, directory: &Path) -> Vec<&'a str> {
    let mut words = vec!["run", "--rerun-failed", &run.run];
    if directory.join(multibeam_shards::MERGED_JSON).exists() {
        let is_kubernetes = run
            .targets
            .iter()
            .flat_map(|target| &target.suite)
            .any(|suite| suite.version.is_some());
        words.extend([if is_kubernetes { "--kubeconfig" } else { "--file" }, "FILE"]);
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::location::Tls;

    #[test]
    fn the_directory_is_named_where_it_matters() {
        let of = |results: &str| {
            let (usual, here) = (Path::new("/here/results"), Path::new("/here"));
            directory(Path::new(results), usual, here).map(|(_, value)| value)
        };
        assert_eq!(of("/here/results"), None);
        assert_eq!(of("/here/demo/my results").as_deref(), Some("demo/my results"));
        assert_eq!(of("/data").as_deref(), Some("/data"));
        assert_eq!(of("/here").as_deref(), Some("."));
    }

    #[test]
    fn a_coordinator_is_reached_in_the_same_way() {
        let urls = vec!["https://a:1".to_owned(), "https://b:1".to_owned()];
        let tls = Tls { ca: Some("ca.pem".into()), plaintext: true, ..Tls::default() };
        let location = Location { results: None, endpoint: Some(urls), tls };
        let set = |name: &str| (name == "MULTIBEAM_CA").then(|| "ca.pem".into());
        let flags = coordinator(&location, set);
        let urls = "https://a:1,https://b:1".to_owned();
        assert_eq!(flags, [("--endpoint", urls), ("--plaintext", String::new())]);
    }
}
