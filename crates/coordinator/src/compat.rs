//! Compatibility for resuming runs that earlier releases started.

mod methods;

use std::collections::BTreeMap;

use multibeam_model::TargetId;
use multibeam_model::compat::ASK_VERSION_VARIABLE;
use multibeam_model::run::RunSpec;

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

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod plan_names {
    pub use crate::plan::forecast_scenario as scene;
    pub use crate::plan::{
        ConcurrencyBounds as Bounds, assumed_load_conditions as conditions,
        plan_with_built_in_limits as plan_in_run, relative_duration_spreads as target_spread,
    };
}

pub(crate) mod root_names {
    pub use crate::service::spec_filter::CatalogFilter as Narrow;
}

pub(crate) mod files_folder_names {
    pub use crate::files::folder::{
        SUITE_FILES_DIRECTORY as SUITE_FILES, TargetFileWriter as TargetFolder,
    };
}

pub(crate) mod spec_names {
    pub use crate::spec::parse_run_spec as read_spec;
}
