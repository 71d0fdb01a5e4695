//! The suite-level fields of the reports that a Ginkgo process sends.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::go_json::null_is_default;
use crate::report::SuiteConfig;
use crate::version::GinkgoVersion;

/// Spec counts from before the run: Ginkgo's `types.PreRunStats`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PreRunStats {
    /// All specs of the suite.
    #[serde(deserialize_with = "null_is_default")]
    pub total_specs: u32,
    /// How many specs the filters select.
    #[serde(deserialize_with = "null_is_default")]
    pub specs_that_will_run: u32,
}

/// A `types.Report` without its spec reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuiteHeader {
    /// Working directory of the process.
    pub suite_path: String,
    /// First argument of RunSpecs().
    pub suite_description: String,
    /// Labels of the suite.
    pub suite_labels: Vec<String>,
    /// False if anything failed.
    pub suite_succeeded: bool,
    /// Whether the source focuses specs, for example with `FIt`.
    pub suite_has_programmatic_focus: bool,
    /// Why the suite failed, apart from its specs.
    pub special_suite_failure_reasons: Vec<String>,
    /// Counts from before the run.
    pub pre_run_stats: PreRunStats,
    /// The configuration, including what the suite sets itself.
    pub suite_config: SuiteConfig,
    /// The Ginkgo version, inferred from which keys the report contains.
    pub ginkgo: GinkgoVersion,
}

impl<'de> Deserialize<'de> for SuiteHeader {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error as _;

        #[derive(Default, Deserialize)]
        #[serde(rename_all = "PascalCase", default)]
        struct Fields {
            #[serde(deserialize_with = "null_is_default")]
            suite_path: String,
            #[serde(deserialize_with = "null_is_default")]
            suite_description: String,
            #[serde(deserialize_with = "null_is_default")]
            suite_labels: Vec<String>,
            #[serde(deserialize_with = "null_is_default")]
            suite_succeeded: bool,
            #[serde(deserialize_with = "null_is_default")]
            suite_has_programmatic_focus: bool,
            #[serde(deserialize_with = "null_is_default")]
            special_suite_failure_reasons: Vec<String>,
            #[serde(deserialize_with = "null_is_default")]
            pre_run_stats: PreRunStats,
            suite_config: Option<Box<RawValue>>,
            // Only whether the key exists matters, even if it is `null`.
            #[serde(deserialize_with = "present")]
            suite_component_sem_ver_constraints: bool,
        }

        let fields = Fields::deserialize(deserializer)?;
        let config = fields.suite_config.as_deref().map_or("{}", RawValue::get);
        // Parsed twice: once for the keys, and once for the values.
        let keys: BTreeMap<String, serde::de::IgnoredAny> =
            serde_json::from_str(config).map_err(D::Error::custom)?;
        let ginkgo = GinkgoVersion::from_keys(|key| match key {
            "SuiteComponentSemVerConstraints" => fields.suite_component_sem_ver_constraints,
            key => keys.contains_key(key),
        });
        Ok(Self {
            suite_path: fields.suite_path,
            suite_description: fields.suite_description,
            suite_labels: fields.suite_labels,
            suite_succeeded: fields.suite_succeeded,
            suite_has_programmatic_focus: fields.suite_has_programmatic_focus,
            special_suite_failure_reasons: fields.special_suite_failure_reasons,
            pre_run_stats: fields.pre_run_stats,
            suite_config: serde_json::from_str(config).map_err(D::Error::custom)?,
            ginkgo,
        })
    }
}

/// Deserializes any value as `true`, to detect that its key exists.
fn present<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    serde::de::IgnoredAny::deserialize(deserializer).map(|_| true)
}
