//! Continues runs whose catalogs were stored by releases up to 0.3.0, which always asked a suite for its version.

use std::collections::BTreeMap;

use multibeam_model::TargetId;
use multibeam_model::run::RunSpec;
use multibeam_model::worker_options::ASK_VERSION_VARIABLE;

use crate::catalog::ReceivedCatalog;

/// Makes workers query the suite's version if the stored catalog (list of specs) includes a version. Otherwise the
/// workers' catalogs would not match the stored one. Kubernetes' suite is always queried.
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
