//! Formats `multibeam` commands for hints, ready to paste into a shell.

use std::path::{Path, PathBuf};

use multibeam_html_report::commands::Commands;
use multibeam_run_format::layout::MERGED_JSON;
use multibeam_run_format::summary::Summary;
use multibeam_runfile::DEFAULT_RESULTS_DIR;
use multibeam_support::location::Location;
use multibeam_text::shell::{flag_with_value, quote_word};

/// Where a command finds a run.
#[derive(Clone, Copy, Debug)]
pub enum RunAt<'a> {
    /// In this local results directory.
    Here(&'a Path),
    /// On a coordinator service, with these connection settings.
    There(&'a Location),
}

impl<'a> RunAt<'a> {
    /// The coordinator of `location` if it has an endpoint, or else its results directory.
    pub fn from_location(location: &'a Location) -> Self {
        match location.endpoint {
            Some(_) => Self::There(location),
            None => Self::Here(location.results_dir()),
        }
    }
}

/// Formats a `multibeam` command for a run, with flags for the run's location unless that is the default.
pub fn format_command(args: &[&str], run_at: RunAt<'_>) -> String {
    shell_command(args) + &location_flags(run_at)
}

/// The commands for the failures of the run in `directory`. A merged run stores no settings, so its rerun gets a `FILE`
/// placeholder: a kubeconfig for Kubernetes' suite, or a run file for any other suite.
pub fn commands_for(summary: &Summary<'_>, directory: &Path, run_at: RunAt<'_>) -> Commands {
    let mut rerun = vec!["run", "--rerun-failed", &summary.run];
    if directory.join(MERGED_JSON).exists() {
        let targets = summary.record.iter().flat_map(|run| &run.targets);
        let is_kubernetes =
            targets.flat_map(|target| &target.suite).any(|suite| suite.version.is_some());
        rerun.extend([if is_kubernetes { "--kubeconfig" } else { "--file" }, "FILE"]);
    }
    Commands {
        rerun: shell_command(&rerun),
        logs: shell_command(&["logs", &summary.run]),
        location: location_flags(run_at),
    }
}

/// The flags for a run's location, each after a space.
fn location_flags(run_at: RunAt<'_>) -> String {
    let env_var = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let flags = match run_at {
        RunAt::Here(results) => {
            let default_dir =
                env_var("MULTIBEAM_RESULTS").unwrap_or_else(|| DEFAULT_RESULTS_DIR.into());
            let current_dir = std::env::current_dir().unwrap_or_default();
            Vec::from_iter(results_flag(
                &current_dir.join(results),
                &current_dir.join(default_dir),
                &current_dir,
            ))
        }
        RunAt::There(location) => coordinator_flags(location, env_var),
    };
    let flags = flags.iter().map(|(flag, value)| match value.as_str() {
        "" => format!(" {flag}"),
        value => format!(" {}", flag_with_value(flag, value)),
    });
    flags.collect()
}

/// A flag and its value. The value of a switch is empty.
type Flag = (&'static str, String);

fn results_flag(results: &Path, default_dir: &Path, current_dir: &Path) -> Option<Flag> {
    let relative = results.strip_prefix(current_dir).unwrap_or(results);
    let relative = if relative.as_os_str().is_empty() { Path::new(".") } else { relative };
    (results != default_dir).then(|| ("--results", relative.to_string_lossy().into_owned()))
}

/// The flags to connect to a coordinator, except those that the environment already sets.
fn coordinator_flags(location: &Location, env_var: impl Fn(&str) -> Option<PathBuf>) -> Vec<Flag> {
    let urls = location.endpoint.as_ref().map(|urls| urls.join(",").into());
    let tls = &location.tls;
    let mut flags = Vec::new();
    for (flag, value, name) in [
        ("--endpoint", &urls, "MULTIBEAM_ENDPOINT"),
        ("--ca", &tls.ca, "MULTIBEAM_CA"),
        ("--cert", &tls.cert, "MULTIBEAM_CERT"),
        ("--key", &tls.key, "MULTIBEAM_KEY"),
    ] {
        if let Some(value) = value.as_ref().filter(|value| env_var(name).as_ref() != Some(value)) {
            flags.push((flag, value.to_string_lossy().into_owned()));
        }
    }
    if tls.plaintext {
        flags.push(("--plaintext", String::new()));
    }
    flags
}

/// Flags whose values are user-chosen names, which may start with a dash.
const NAME_FLAGS: [&str; 4] = ["--spec", "--run", "--resume", "--rerun-failed"];

/// Formats `multibeam` and its arguments with shell quoting.
fn shell_command(args: &[&str]) -> String {
    let mut text = "multibeam".to_owned();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let value = NAME_FLAGS.contains(arg).then(|| args.next()).flatten();
        text += &format!(
            " {}",
            value.map_or_else(|| quote_word(arg), |value| flag_with_value(arg, value))
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use multibeam_support::location::Tls;

    #[test]
    fn the_results_flag_is_added_only_for_a_non_default_directory() {
        let flag_for = |results: &str| {
            let (default_dir, current_dir) = (Path::new("/here/results"), Path::new("/here"));
            results_flag(Path::new(results), default_dir, current_dir).map(|(_, value)| value)
        };
        assert_eq!(flag_for("/here/results"), None);
        assert_eq!(flag_for("/here/demo/my results").as_deref(), Some("demo/my results"));
        assert_eq!(flag_for("/data").as_deref(), Some("/data"));
        assert_eq!(flag_for("/here").as_deref(), Some("."));
    }

    #[test]
    fn commands_repeat_the_coordinator_connection_flags() {
        let urls = vec!["https://a:1".to_owned(), "https://b:1".to_owned()];
        let tls = Tls { ca: Some("ca.pem".into()), plaintext: true, ..Tls::default() };
        let location = Location { results: None, endpoint: Some(urls), tls };
        let variable = |name: &str| (name == "MULTIBEAM_CA").then(|| "ca.pem".into());
        let flags = coordinator_flags(&location, variable);
        let urls = "https://a:1,https://b:1".to_owned();
        assert_eq!(flags, [("--endpoint", urls), ("--plaintext", String::new())]);
    }
}
