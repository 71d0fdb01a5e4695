//! Stores the probe mode as an environment variable of the suite, which is how it reaches the workers.

mod methods;

use std::collections::BTreeMap;

use crate::mode::Mode;

/// The variable that holds the mode. Older workers ignore it.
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
    #[must_use]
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

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::diagnose::ProbeDiagnosis as Probed;
    pub use crate::diagnose::{describe_inconclusive as doubts, describe_skipped as untried};
    pub use crate::fault::FaultKind as Kind;
    pub use crate::observation::{CheckPath as Path, IpFamily as Family};
    pub use crate::topology::{ProbePodRole as Role, newest_agnhost_image as agnhost};
    pub use crate::topology::{ProbeTopology as Site, sample_nodes as sample};
    pub use crate::tracker::CheckRound as Round;
    pub use crate::tracker::CheckTracker as Board;
}
