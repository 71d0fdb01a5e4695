//! Whether a run probes its clusters, that is, starts a few pods to check networking, DNS, admission, and controllers.

use std::collections::BTreeMap;

/// How a run uses probes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The run does not probe its clusters.
    Off,
    /// The run warns about the faults that its probes find.
    Warn,
    /// The run warns, and ends if its first probe finds a fault.
    Require,
}

/// The variable that holds the mode.
const VARIABLE: &str = "MULTIBEAM_PROBE";

impl Mode {
    fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Warn => "warn",
            Self::Require => "require",
        }
    }

    /// Reads the mode from the environment of a suite.
    pub fn of(env: &BTreeMap<String, String>) -> Self {
        let is_selected =
            |mode: &Self| env.get(VARIABLE).is_some_and(|value| value == mode.as_str());
        [Self::Off, Self::Require].into_iter().find(is_selected).unwrap_or(Self::Warn)
    }

    /// Writes the mode into the environment of a suite.
    pub fn set(self, env: &mut BTreeMap<String, String>) {
        env.insert(VARIABLE.to_owned(), self.as_str().to_owned());
    }
}
