//! The Ginkgo filters that select a run's specs.

use serde::Deserialize;
use serde::Serialize;

use super::{FILTER_FLAGS, SuiteOptions, parse_flag};
use crate::report::SuiteConfig;

/// The filters that decide which specs run, including any that the suite adds in its code. All processes of a run get
/// the same filters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filters {
    /// The values of `--ginkgo.focus`.
    pub focus: Vec<String>,
    /// The values of `--ginkgo.skip`.
    pub skip: Vec<String>,
    /// The values of `--ginkgo.focus-file`.
    pub focus_files: Vec<String>,
    /// The values of `--ginkgo.skip-file`.
    pub skip_files: Vec<String>,
    /// The value of `--ginkgo.label-filter`; empty for none.
    pub label_filter: String,
    /// The value of `--ginkgo.sem-ver-filter`; empty for none.
    pub sem_ver_filter: String,
}

impl From<&SuiteConfig> for Filters {
    fn from(config: &SuiteConfig) -> Self {
        Self {
            focus: config.focus_strings.clone(),
            skip: config.skip_strings.clone(),
            focus_files: config.focus_files.clone(),
            skip_files: config.skip_files.clone(),
            label_filter: config.label_filter.clone(),
            sem_ver_filter: config.sem_ver_filter.clone(),
        }
    }
}

impl SuiteOptions {
    /// Whether specs are selected by a focus, a skip, or a label filter, and by nothing else. Without any of these,
    /// Kubernetes' suite adds a skip of its own.
    pub fn selects_by_names_and_labels(&self) -> bool {
        let is_filter_flag =
            |arg: &String| parse_flag(arg).is_some_and(|(name, _)| FILTER_FLAGS.contains(&name));
        let has_patterns = !self.focus.is_empty() || !self.skip.is_empty();
        let has_labels = self.label_filter.as_ref().is_some_and(|filter| !filter.is_empty());
        (has_patterns || has_labels) && !self.args.iter().any(is_filter_flag)
    }
}
