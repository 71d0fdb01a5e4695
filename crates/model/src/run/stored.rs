//! The form of a suite in ledgers and on the wire, where the options of its workers are among its variables.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{ProbeMode, SuiteSpec, WorkerOptions};

const PROBE_VARIABLE: &str = "MULTIBEAM_PROBE";
const SKIP_IDLE_WAITS_VARIABLE: &str = "MULTIBEAM_SKIP_IDLE_WAITS";
const AS_GINKGO_VARIABLE: &str = "MULTIBEAM_AS_GINKGO";

const PROBE_VALUES: [(ProbeMode, &str); 2] =
    [(ProbeMode::Off, "off"), (ProbeMode::Require, "require")];

/// Accompanies names of specs. A service that drops the names, because it does not know them, passes this flag to the
/// suite. The suite refuses it, instead of running specs that the names leave out.
const NAMES_GUARD: &str = "--names-of-specs-need-multibeam-0.10-on-all-services";

/// Whether a variable in a stored suite, or in its results, is an option for the worker.
pub fn is_worker_variable(variable: &str) -> bool {
    [PROBE_VARIABLE, SKIP_IDLE_WAITS_VARIABLE, AS_GINKGO_VARIABLE].contains(&variable)
}

/// The suite as it is stored or sent.
pub fn encode(mut suite: SuiteSpec) -> SuiteSpec {
    let WorkerOptions { probe, skips_idle_waits, runs_as_ginkgo } =
        std::mem::take(&mut suite.worker);
    if let Some((_, value)) = PROBE_VALUES.into_iter().find(|(mode, _)| *mode == probe) {
        suite.env.insert(PROBE_VARIABLE.to_owned(), value.to_owned());
    }
    if skips_idle_waits {
        suite.env.insert(SKIP_IDLE_WAITS_VARIABLE.to_owned(), "1".to_owned());
    }
    if runs_as_ginkgo {
        suite.env.insert(AS_GINKGO_VARIABLE.to_owned(), "1".to_owned());
    }
    if !suite.names.is_empty() {
        suite.args.insert(0, NAMES_GUARD.to_owned());
    }
    suite
}

/// Reverses [`encode`].
pub fn decode(mut suite: SuiteSpec) -> SuiteSpec {
    let probe = suite.env.remove(PROBE_VARIABLE);
    let probe = PROBE_VALUES.into_iter().find(|(_, value)| probe.as_deref() == Some(value));
    suite.worker = WorkerOptions {
        probe: probe.map(|(mode, _)| mode).unwrap_or_default(),
        skips_idle_waits: suite.env.remove(SKIP_IDLE_WAITS_VARIABLE).as_deref() == Some("1"),
        runs_as_ginkgo: suite.env.remove(AS_GINKGO_VARIABLE).is_some(),
    };
    if !suite.names.is_empty() {
        suite.args.retain(|argument| argument != NAMES_GUARD);
    }
    suite
}

impl Serialize for SuiteSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(&encode(self.clone()), serializer)
    }
}

impl<'de> Deserialize<'de> for SuiteSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::deserialize(deserializer).map(decode)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn options_are_stored_as_the_variables_of_earlier_releases() {
        let worker =
            WorkerOptions { probe: ProbeMode::Off, skips_idle_waits: true, runs_as_ginkgo: true };
        let suite = SuiteSpec { worker, ..SuiteSpec::default() };
        let stored = json!(suite);
        let expected = json!({"MULTIBEAM_AS_GINKGO": "1", "MULTIBEAM_PROBE": "off", "MULTIBEAM_SKIP_IDLE_WAITS": "1"});
        assert_eq!(stored["env"], expected);
        assert_eq!(serde_json::from_value::<SuiteSpec>(stored).unwrap(), suite);
    }

    #[test]
    fn a_suite_that_has_lost_its_names_does_not_run() {
        let mut suite = SuiteSpec::default();
        suite.names.skipped.push("evicts pods".to_owned());
        let mut stored = json!(suite);
        assert_eq!(serde_json::from_value::<SuiteSpec>(stored.clone()).unwrap(), suite);
        stored.as_object_mut().unwrap().remove("names");
        assert_eq!(serde_json::from_value::<SuiteSpec>(stored).unwrap().args, [NAMES_GUARD]);
    }
}
