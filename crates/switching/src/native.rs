//! Native `multibeam` command lines, which Sonobuoy and Hydrophone command lines are translated into.

use std::fmt;

use multibeam_model::secrets::{REDACTED, is_secret, redact_arguments};
use multibeam_runner::DRY_RUN_FLAGS;
use multibeam_text::shell::quote_word;

/// The environment variable that names the registry from which the suite is pulled.
pub(crate) const REGISTRY_ENV: &str = "MULTIBEAM_REGISTRY";

/// An invocation of the `multibeam` binary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NativeCommand {
    /// Additional environment variables.
    pub env: Vec<(&'static str, String)>,
    /// The command and its flags.
    pub words: Vec<String>,
    /// The arguments for the suite, which follow `--`.
    pub suite_args: Vec<String>,
}

impl NativeCommand {
    pub(crate) fn new(words: &[&str]) -> Self {
        Self { words: words.iter().map(|word| (*word).to_owned()).collect(), ..Self::default() }
    }

    /// Adds a flag once for each value.
    pub(crate) fn add_flag(
        &mut self,
        name: &str,
        values: impl IntoIterator<Item = impl AsRef<str>>,
    ) {
        for value in values {
            match value.as_ref() {
                value if value.starts_with('-') => self.words.push(format!("--{name}={value}")),
                value => self.words.extend([format!("--{name}"), value.to_owned()]),
            }
        }
    }

    /// The value of a flag, as [`Self::add_flag`] has added it.
    pub(crate) fn flag_value(&self, name: &str) -> Option<&str> {
        self.words.iter().enumerate().find_map(|(index, word)| {
            match word.strip_prefix("--")?.strip_prefix(name)? {
                "" => self.words.get(index + 1).map(String::as_str),
                rest => rest.strip_prefix('='),
            }
        })
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.suite_args.iter().any(|arg| arg.strip_prefix("--") == Some(DRY_RUN_FLAGS[0]))
    }

    /// The complete argument list.
    pub fn args(&self) -> Vec<String> {
        let dashes = (!self.suite_args.is_empty()).then(|| "--".to_owned());
        self.words.iter().cloned().chain(dashes).chain(self.suite_args.clone()).collect()
    }
}

/// Formats the command as a shell command line, with secrets redacted.
impl fmt::Display for NativeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut redacted = Self { suite_args: redact_arguments(&self.suite_args), ..self.clone() };
        for (flag, setting) in self.words.iter().zip(redacted.words.iter_mut().skip(1)) {
            if flag.ends_with("-env")
                && let Some((name, value)) = setting.split_once('=')
                && is_secret(name.rsplit('.').next().unwrap_or(name), value)
            {
                *setting = format!("{name}={REDACTED}");
            }
        }
        self.env.iter().try_for_each(|(name, value)| write!(f, "{name}={} ", quote_word(value)))?;
        f.write_str("multibeam")?;
        redacted.args().iter().try_for_each(|arg| write!(f, " {}", quote_word(arg)))
    }
}
