//! Whether a run probes its clusters.

use std::collections::BTreeMap;

/// The variable in the environment of a suite that has the mode. So it is stored with the run, and reaches all
/// workers, of which older ones ignore it.
const VARIABLE: &str = "MULTIBEAM_PROBE";

/// What a run does about probes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It makes none.
    Off,
    /// It shows what they find.
    Warn,
    /// It also ends if the first one finds a fault.
    Require,
}

impl Mode {
    fn word(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Warn => "warn",
            Self::Require => "require",
        }
    }

    /// That of a suite with this environment.
    #[must_use]
    pub fn of(env: &BTreeMap<String, String>) -> Self {
        let is_named = |mode: &Self| env.get(VARIABLE).is_some_and(|word| word == mode.word());
        [Self::Off, Self::Require].into_iter().find(is_named).unwrap_or(Self::Warn)
    }

    /// Writes it into the environment of a suite.
    pub fn set(self, env: &mut BTreeMap<String, String>) {
        env.insert(VARIABLE.to_owned(), self.word().to_owned());
    }
}
