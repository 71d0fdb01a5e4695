//! Goes on with runs that earlier releases have begun.

use std::collections::BTreeMap;

use multibeam_model::TargetId;
use multibeam_model::compat::ASK_VERSION_VARIABLE;
use multibeam_model::run::RunSpec;

use crate::catalog::ReceivedCatalog;

/// Has workers ask a suite for its version if the run began with one. Without it, their catalogs would differ from the
/// stored one. Kubernetes' suite is always asked.
pub(crate) fn enable_version_queries(
    spec: &mut RunSpec,
    stored: &BTreeMap<TargetId, ReceivedCatalog>,
) {
    for (id, stored) in stored {
        if let Ok(catalog) = &stored.catalog
            && catalog.suite_version.is_some()
            && catalog.required_tests.is_empty()
            && let Some(target) = spec.targets.get_mut(id.0 as usize)
        {
            target.suite.env.insert(ASK_VERSION_VARIABLE.to_owned(), "1".to_owned());
        }
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod plan_names {
    pub use crate::plan::forecast_scenario as scene;
}
