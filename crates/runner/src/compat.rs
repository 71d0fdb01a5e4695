//! Public functions of earlier releases, kept as wrappers around their replacements.

mod methods;

use std::collections::BTreeMap;

use multibeam_model::ClusterId;
use multibeam_model::load::{Capacity, Load};
use multibeam_model::run::RunSpec;

use crate::run::estimate_auto_concurrency;
use crate::setup::suites::releases::target_releases;
use crate::support::notice::Notices;

/// Returns the concurrency settings for each cluster with `processes: auto`, from its capacity and this host's.
/// `fallback_capacity` is used for a cluster that cannot be queried.
pub async fn look_at_auto(
    run: &RunSpec,
    fallback_capacity: Option<Capacity>,
    notices: &Notices,
) -> BTreeMap<ClusterId, Load> {
    estimate_auto_concurrency(run, fallback_capacity, notices).await.loads
}

/// The Kubernetes release of each target's suite, if the suite is on this host and reports one.
pub async fn of_suites(run: &RunSpec, _: &Notices) -> Vec<Option<String>> {
    target_releases(run).await
}

// Aliases that keep code written for earlier releases compiling: each `use` exports a current item under its former
// name. They are grouped by the module that re-exports them.

pub(crate) mod root_names {
    pub use crate::run::follow::watch_run as watch;
    pub use crate::run::outcome::DetachedRun as Detached;
    pub use crate::run::resolve::ResolvedRun as Resolved;
    pub use crate::setup::run_file::clusters::ClusterSelection as Clusters;
    pub use crate::{ReportFeedItem as Piece, SpecReportFeed as Feed};
}

pub(crate) mod coverage_store_names {
    pub use crate::addons::coverage::store::COVERAGE_DB_FILE as STORE;
    pub use crate::addons::coverage::store::warn_about_unreadable_input as complain;
}

pub(crate) mod results_history_names {
    pub use crate::results::history::import_spec_durations as import;
    pub use crate::results::history::{
        DurationImport as Imported, HistoryStore as Memory, load_history_blocking as recall,
    };
}

pub(crate) mod results_page_names {
    pub use crate::results::page::{
        HtmlReport as Written, foreign_report_path as beside, read_report as written,
    };
    pub use crate::results::page::{render_run_html as text, write_html_report as write};
}

pub(crate) mod runs_conclusion_names {
    pub use crate::results::runs::conclusion::wait_for_run_files as written;
    pub use crate::results::runs::conclusion::{
        fetch_conclusion as of_service, is_run_active as is_under_way, read_conclusion as conclude,
    };
}

pub(crate) mod runs_fetch_names {
    pub use crate::results::runs::fetch::{DownloadReader as Arriving, fetch_summary as summary};
    pub use crate::results::runs::fetch::{
        fetch_all_result_files as fetch_all, parse_target_file as parse,
    };
}

pub(crate) mod runs_paste_names {
    pub use crate::results::runs::paste::format_command as command;
}

pub(crate) mod runs_read_names {
    pub use crate::results::runs::read::{read_named_run as read, send_reader_warnings as warn_of};
}

pub(crate) mod runs_status_names {
    pub use crate::results::runs::status::fetch_current_status as current;
}

pub(crate) mod runs_stored_names {
    pub use crate::results::runs::stored::OfflineLedger as Stored;
}

pub(crate) mod services_served_names {
    pub use crate::services::served::RunClient as Served;
}

pub(crate) mod setup_doctor_names {
    pub use crate::setup::doctor::{ClusterCheckReport as Examined, PodCheckPlan as Tries};
    pub use crate::setup::doctor::{ClusterDiagnoses as Examination, PodCheckOptions as Pods};
}

pub(crate) mod run_file_clusters_names {
    pub use crate::setup::run_file::clusters::{
        ChosenCluster as Chosen, ClusterSelection as Clusters, connection_settings as accesses,
        strip_cluster_prefix as without_cluster,
    };
}

pub(crate) mod run_file_disk_names {
    pub use crate::setup::run_file::disk::PathChecks as Extent;
    pub use crate::setup::run_file::disk::check_paths as check;
}

pub(crate) mod run_file_findings_names {
    pub use crate::setup::run_file::findings::diagnostic_from_text as finding;
    pub use crate::setup::run_file::findings::require_valid as usable;
}

pub(crate) mod run_file_load_names {
    pub use crate::setup::run_file::load::{LoadedRunFile as Loaded, TargetRelease as OfRelease};
    pub use crate::setup::run_file::load::{
        SourceFile as Source, load_run_file as load, validate_run_file as examine,
    };
}

pub(crate) mod suites_discovery_names {
    pub use crate::setup::suites::discovery::FIXED_SEED as SEED;
    pub use crate::setup::suites::discovery::{
        SuiteWithTargets as Shared, discover_catalogs as catalogs,
        group_targets_by_suite as distinct,
    };
}

pub(crate) mod suites_images_names {
    pub use crate::setup::suites::images::download_suite as download;
    pub use crate::setup::suites::images::{
        SuiteImageList as Needed, fetch_suite as get, list_suite_images as needed,
        query_suite_release as release, suite_source as source,
    };
}

pub(crate) mod suites_pulls_names {
    pub use crate::setup::suites::pulls::{
        images_by_cluster as of_clusters, images_from_flags as named,
    };
    pub use crate::setup::suites::pulls::{
        pull_secret_of_run_file as secret_of, read_pull_secret as secret,
    };
}

pub(crate) mod suites_releases_names {
    pub use crate::setup::suites::releases::fetch_release_suites as fetch;
    pub use crate::setup::suites::releases::suite_release_for_cluster as of_cluster;
}

pub(crate) mod suites_required_names {
    pub use crate::setup::suites::required::{
        release_too_old_finding as too_old, required_test_lists as known,
    };
}

pub(crate) mod suites_selection_names {
    pub use crate::setup::suites::selection::nothing_to_run_error as nothing_named;
}

pub(crate) mod support_error_names {
    pub use crate::support::error::combine_results as both;
    pub use crate::support::error::format_error_chain as with_causes;
}

pub(crate) mod support_files_names {
    pub use crate::support::files::{
        for_each_archive_file as each_in_archive, read_limited as read,
    };
    pub use crate::support::files::{write_creating_dirs as write_whole, write_error as unwritten};
}

pub(crate) mod coverage_collect_names {
    pub use crate::addons::coverage::collect::collect_api_coverage as collect;
}

pub(crate) mod addons_plugins_names {
    pub use crate::addons::plugins::PluginOptions as Plugins;
}

pub(crate) mod addons_shards_names {
    pub use crate::addons::shards::ShardSettings as Settings;
}

pub(crate) mod addons_snapshot_names {
    pub use crate::addons::snapshot::{JournalAccess as Journals, take_snapshots as take};
}

pub(crate) mod runs_export_names {
    pub use crate::results::runs::export::write_testgrid_build as testgrid_build;
}

pub(crate) mod runs_files_names {
    pub use crate::results::runs::files::fetch_worker_files as fetch;
}

pub(crate) mod runs_find_names {
    pub use crate::results::runs::find::find_run_directory as find;
}

pub(crate) mod runs_list_names {
    pub use crate::results::runs::list::{RunListRow as Row, list_remote_runs as list_served};
}

pub(crate) mod runs_log_names {
    pub use crate::results::runs::log::parse_header_state as state_of;
}

pub(crate) mod runs_past_names {
    pub use crate::results::runs::past::{
        ReportLinks as Pages, ensure_filter_matches as check, fetch_test_history as read_served,
        read_known_failures as notes, read_test_history as read, report_url_for_test as link,
        warn_about_unused_notes as warn_of_unused,
    };
}

pub(crate) mod runs_scrub_names {
    pub use crate::results::runs::scrub::{
        scrub_old_secrets as scrub, scrub_old_secrets_in_tree as scrub_tree,
    };
}

pub(crate) mod services_connect_names {
    pub use crate::services::connect::{
        endpoints_with_security as endpoints_by, load_security as security,
    };
}

pub(crate) mod services_server_names {
    pub use crate::services::server::server_url as url;
}

pub(crate) mod run_file_origin_names {
    pub use crate::setup::run_file::origin::RunOrigin as Origin;
}

pub(crate) mod suites_arguments_names {
    pub use crate::setup::suites::arguments::SuiteArguments as Arguments;
}

pub(crate) mod suites_conformance_names {
    pub use crate::setup::suites::conformance::is_conformance_image as is_of_conformance;
}

pub(crate) mod suites_repo_list_names {
    pub use crate::setup::suites::repo_list::{REPO_ENV as REPO, REPO_LIST_ENV as LIST};
}
