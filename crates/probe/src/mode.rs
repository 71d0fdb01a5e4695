//! Whether a run probes its clusters.

use std::collections::BTreeMap;

/// The variable in the environment of a suite that has the mode. So it is stored with the run, and reaches all
/// workers, of which older ones ignore it.
const VARIABLE: &str = "MULTIBEAM_PROBE";

/// What a run does about probes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The run makes no probe.
    Off,
    /// The run warns of what its probes find.
    Warn,
    /// The run warns, and ends if its first probe finds a fault.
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

    /// Reads the mode from the environment of a suite.
    #[must_use]
    pub fn of(env: &BTreeMap<String, String>) -> Self {
        let is_named = |mode: &Self| env.get(VARIABLE).is_some_and(|word| word == mode.word());
        [Self::Off, Self::Require].into_iter().find(is_named).unwrap_or(Self::Warn)
    }

    /// Writes the mode into the environment of a suite.
    pub fn set(self, env: &mut BTreeMap<String, String>) {
        env.insert(VARIABLE.to_owned(), self.word().to_owned());
    }
}
