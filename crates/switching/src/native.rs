//! A command line of Multibeam itself.

use std::fmt;

use multibeam_model::secrets::{REDACTED, is_secret, redact_arguments};
use multibeam_text::shell::word;

/// A call of the `multibeam` program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Native {
    /// What is added to its environment.
    pub env: Vec<(&'static str, String)>,
    /// The command and its flags.
    pub words: Vec<String>,
    /// The arguments for the suite, which follow `--`.
    pub suite_args: Vec<String>,
}

impl Native {
    pub(crate) fn new(words: &[&str]) -> Self {
        Self { words: words.iter().map(|it| (*it).to_owned()).collect(), ..Self::default() }
    }

    /// Adds a flag once for each value.
    pub(crate) fn flag(&mut self, name: &str, values: impl IntoIterator<Item = impl AsRef<str>>) {
        for value in values {
            match value.as_ref() {
                value if value.starts_with('-') => self.words.push(format!("--{name}={value}")),
                value => self.words.extend([format!("--{name}"), value.to_owned()]),
            }
        }
    }

    /// All arguments of the program.
    #[must_use]
    pub fn args(&self) -> Vec<String> {
        let dashes = (!self.suite_args.is_empty()).then(|| "--".to_owned());
        self.words.iter().cloned().chain(dashes).chain(self.suite_args.clone()).collect()
    }
}

/// The line for a shell, without secrets.
impl fmt::Display for Native {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = Self { suite_args: redact_arguments(&self.suite_args), ..self.clone() };
        for (flag, setting) in self.words.iter().zip(shown.words.iter_mut().skip(1)) {
            if flag.ends_with("-env")
                && let Some((name, value)) = setting.split_once('=')
                && is_secret(name.rsplit('.').next().unwrap_or(name), value)
            {
                *setting = format!("{name}={REDACTED}");
            }
        }
        self.env.iter().try_for_each(|(name, value)| write!(f, "{name}={} ", word(value)))?;
        f.write_str("multibeam")?;
        shown.args().iter().try_for_each(|arg| write!(f, " {}", word(arg)))
    }
}
