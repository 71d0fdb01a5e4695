//! Reads units like systemd: systemd.unit(5), systemd.service(5), and systemd.exec(5), as far as our units
//! use them. Other features are refused, so that they are not ignored silently.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A service, possibly an instance of a template, on a host whose files are in a directory.
pub(crate) struct Unit {
    /// The assignments in its `[Service]` section, in order.
    settings: Vec<(String, String)>,
    host: PathBuf,
}

impl Unit {
    /// Reads a unit file of `host`.
    pub(crate) fn read(host: &Path, file: &Path, instance: &str) -> Self {
        let text = fs::read_to_string(file).unwrap().replace("\\\n", " ");
        let mut section = "";
        let mut settings = Vec::new();
        for line in text.lines().filter(|line| !is_comment(line)) {
            if let Some(name) = line.strip_prefix('[') {
                section = name.trim_end_matches(']');
            } else if section == "Service" {
                let (key, value) = line.split_once('=').unwrap();
                settings.push((key.to_owned(), expand_specifiers(value, instance)));
            }
        }
        Self { settings, host: host.to_owned() }
    }

    /// The words that are assigned to a key.
    fn words<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let assigned = self.settings.iter().filter(move |(name, _)| name == key);
        assigned.flat_map(|(_, value)| value.split_whitespace())
    }

    /// The service's environment. `EnvironmentFile` takes precedence over `Environment`.
    fn environment(&self) -> BTreeMap<String, String> {
        let inline = self.words("Environment").map(parse_assignment);
        let files = self.words("EnvironmentFile").map(|file| self.path(file));
        let files: Vec<String> = files.map(|file| fs::read_to_string(file).unwrap()).collect();
        let files = files.iter().flat_map(|text| text.lines()).filter(|line| !is_comment(line));
        inline.chain(files.map(parse_assignment)).collect()
    }

    /// The command of the service. This creates the directories that systemd would create, and uses the files
    /// of the host.
    pub(crate) fn start(&self) -> Command {
        for (key, parent) in [("StateDirectory", STATE), ("CacheDirectory", CACHE)] {
            for name in self.words(key) {
                fs::create_dir_all(self.path(parent).join(name)).unwrap();
            }
        }
        let variables = self.environment();
        let mut line = self.words("ExecStart").flat_map(|word| expand_variables(word, &variables));
        let program = self.path(&line.next().unwrap());
        let mut command = Command::new(program);
        command.args(line.map(|word| self.resolve_if_path(&word)));
        // The environment of the caller is not inherited, and system services start in the root directory.
        command.current_dir(&self.host).stdin(Stdio::null()).env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap());
        command.envs(variables.iter().map(|(name, value)| (name, self.resolve_if_path(value))));
        command
    }

    /// The real path of a path on the host.
    fn path(&self, path: &str) -> PathBuf {
        self.host.join(path.strip_prefix('/').unwrap())
    }

    /// The real path if the word is a path on the host, and otherwise the word.
    fn resolve_if_path(&self, word: &str) -> String {
        if word.starts_with('/') {
            self.path(word).to_str().unwrap().to_owned()
        } else {
            word.to_owned()
        }
    }
}

/// The values of `%S` and `%C` for system services.
const STATE: &str = "/var/lib";
const CACHE: &str = "/var/cache";

fn is_comment(line: &str) -> bool {
    line.is_empty() || line.starts_with(['#', ';'])
}

/// A value with its specifiers replaced.
fn expand_specifiers(value: &str, instance: &str) -> String {
    let mut parts = value.split('%');
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        let (specifier, rest) = part.split_at(1);
        text += match specifier {
            "i" => instance,
            "S" => STATE,
            "C" => CACHE,
            other => panic!("%{other} is not supported here: {value}"),
        };
        text += rest;
    }
    text
}

/// `NAME=VALUE` or `NAME="VALUE"`.
fn parse_assignment(text: &str) -> (String, String) {
    let (name, value) = text.split_once('=').unwrap();
    let unquoted = value.strip_prefix('"').map_or(Some(value), |value| value.strip_suffix('"'));
    let unquoted =
        unquoted.filter(|unquoted| !unquoted.contains(['"', '\'', '\\'])).unwrap_or_else(|| {
            panic!("quotes within a value are not supported here: {text}");
        });
    (name.to_owned(), unquoted.to_owned())
}

/// Expands a word of a command line: `${X}` is one word, and `$X` is split into words.
fn expand_variables(word: &str, variables: &BTreeMap<String, String>) -> Vec<String> {
    let value_of = |name: &str| variables.get(name).unwrap_or_else(|| panic!("no variable {name}"));
    match word.strip_prefix('$') {
        None => {
            assert!(!word.contains(['$', '"', '\'', '\\']), "this is not supported here: {word}");
            vec![word.to_owned()]
        }
        Some(name) => match name.strip_prefix('{') {
            Some(name) => vec![value_of(name.strip_suffix('}').unwrap()).clone()],
            None => value_of(name).split_whitespace().map(str::to_owned).collect(),
        },
    }
}
