//! Backward-compatible aliases for public items that have been renamed. The contents of each `*_names` module are
//! re-exported from the module that had the old names.

pub(crate) mod bundle_names {
    pub use crate::bundle::SubmissionOutcome as Made;
    pub use crate::bundle::{
        create_submissions as bundle, warn_about_example_values as note_example,
    };
}

pub(crate) mod evidence_names {
    pub use crate::evidence::{
        check_urls as ask, expand_result_paths as places,
        keep_conformance_results as of_conformance,
    };
}

pub(crate) mod lists_names {
    pub use crate::lists::{
        load_list_by_name as named, load_list_from_file as any_file,
        require_single_release as of_one_release,
    };
    pub use crate::lists::{
        load_user_supplied_list as named_list, test_lists_for_results as lists_for,
    };
}

pub(crate) mod releases_names {
    pub use crate::releases::resolve_latest_release as latest;
}
