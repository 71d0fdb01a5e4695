//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod bundle_names {
    pub use crate::bundle::SubmissionOutcome as Made;
}

pub(crate) mod evidence_names {
    pub use crate::evidence::{
        check_urls as ask, conformance_results as of_conformance, result_paths as places,
    };
}

pub(crate) mod lists_names {
    pub use crate::lists::{
        load_list_by_name as named, load_list_from_file as any_file,
        require_single_release as of_one_release,
    };
}

pub(crate) mod releases_names {
    pub use crate::releases::resolve_latest_release as latest;
}
